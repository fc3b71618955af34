#include "client/tree/copy/sum.h"

#include <xxhash.h>
#include <algorithm>
#include <vector>

namespace skua::cli {

// Pieces of 1 MiB have sums of their own; those that are all zero are left out.
struct Sum::Inner {
    static constexpr u64 kPiece = 1u << 20;
    XXH3_state_t *all = XXH3_createState(), *piece = XXH3_createState();
    u64 size = 0;
    bool zero = true; // the piece, so far
    Inner() {
        XXH3_128bits_reset(all);
        XXH3_128bits_reset(piece);
    }
    ~Inner() {
        XXH3_freeState(all);
        XXH3_freeState(piece);
    }
    void endPiece() {
        if (!zero) {
            const XXH128_hash_t h = XXH3_128bits_digest(piece);
            const u64 row[] = {size / kPiece, h.high64, h.low64};
            XXH3_128bits_update(all, row, sizeof row);
        }
        XXH3_128bits_reset(piece);
        zero = true;
    }
};
Sum::Sum() : inner_(std::make_unique<Inner>()) {}
Sum::~Sum() = default;

void Sum::add(std::span<const u8> bytes) {
    Inner& in = *inner_;
    while (!bytes.empty()) {
        const std::span<const u8> part = bytes.first(std::min<u64>(bytes.size(), Inner::kPiece - in.size % Inner::kPiece));
        in.zero = in.zero && std::ranges::all_of(part, [](u8 b) { return b == 0; });
        XXH3_128bits_update(in.piece, part.data(), part.size());
        in.size += part.size();
        if (in.size % Inner::kPiece == 0) in.endPiece();
        bytes = bytes.subspan(part.size());
    }
}

void Sum::addZeros(u64 count) {
    static const std::vector<u8> zeros(Inner::kPiece);
    while (count > 0) {
        if (inner_->size % Inner::kPiece == 0 && count >= Inner::kPiece) { // whole pieces
            inner_->size += count / Inner::kPiece * Inner::kPiece;
            count %= Inner::kPiece;
            continue;
        }
        const u64 some = std::min(count, Inner::kPiece - inner_->size % Inner::kPiece);
        add({zeros.data(), static_cast<std::size_t>(some)});
        count -= some;
    }
}

std::array<u64, 2> Sum::value() const {
    const XXH128_hash_t all = XXH3_128bits_digest(inner_->all), piece = XXH3_128bits_digest(inner_->piece);
    const u64 rows[] = {inner_->size, all.high64, all.low64, piece.high64, piece.low64};
    const XXH128_hash_t h = XXH3_128bits(rows, sizeof rows);
    return {h.high64, h.low64};
}

} // namespace skua::cli
