#include "client/tree/copy/sum.h"

#include <xxhash.h>
#include <algorithm>
#include <vector>

namespace skua::client {

// Pieces of this size have sums of their own; those that are all zero are left out.
constexpr u64 kSumPiece = 1u << 20;

Sum::Sum() : all_(XXH3_createState()), piece_(XXH3_createState()) {
    XXH3_128bits_reset(all_);
    XXH3_128bits_reset(piece_);
}

Sum::~Sum() {
    XXH3_freeState(all_);
    XXH3_freeState(piece_);
}

void Sum::endPiece() {
    if (!zero_) {
        const XXH128_hash_t h = XXH3_128bits_digest(piece_);
        const u64 row[] = {size_ / kSumPiece, h.high64, h.low64};
        XXH3_128bits_update(all_, row, sizeof row);
    }
    XXH3_128bits_reset(piece_);
    zero_ = true;
}

void Sum::add(std::span<const u8> bytes) {
    while (!bytes.empty()) {
        const std::span<const u8> part = bytes.first(std::min<u64>(bytes.size(), kSumPiece - size_ % kSumPiece));
        zero_ = zero_ && std::ranges::all_of(part, [](u8 b) { return b == 0; });
        XXH3_128bits_update(piece_, part.data(), part.size());
        size_ += part.size();
        if (size_ % kSumPiece == 0) endPiece();
        bytes = bytes.subspan(part.size());
    }
}

void Sum::addZeros(u64 count) {
    static const std::vector<u8> zeros(kSumPiece);
    while (count > 0) {
        if (size_ % kSumPiece == 0 && count >= kSumPiece) { // whole pieces
            size_ += count / kSumPiece * kSumPiece;
            count %= kSumPiece;
            continue;
        }
        const u64 some = std::min(count, kSumPiece - size_ % kSumPiece);
        add({zeros.data(), static_cast<std::size_t>(some)});
        count -= some;
    }
}

Sum::Value Sum::value() const {
    const XXH128_hash_t all = XXH3_128bits_digest(all_), piece = XXH3_128bits_digest(piece_);
    const u64 rows[] = {size_, all.high64, all.low64, piece.high64, piece.low64};
    const XXH128_hash_t h = XXH3_128bits(rows, sizeof rows);
    return {h.high64, h.low64};
}

Task<Result<Sum::Value>> sumOf(Source& source) {
    for (Sum sum;;) {
        CO_TRY(const Source::Some some, co_await source.next());
        if (some.hole == 0 && some.bytes.empty()) co_return sum.value();
        sum.add(some);
    }
}

} // namespace skua::client
