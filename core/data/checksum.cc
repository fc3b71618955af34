#include "core/data/checksum.h"

#include <xxhash.h>
#include "core/data/checksum_vector.h"

namespace skua {

// The library itself uses what every processor of its kind has: SSE2 on x86-64, and NEON on ARM64.
u64 plainSum(const void* bytes, std::size_t size) {
#ifdef __x86_64__
    static const auto widest = __builtin_cpu_supports("avx512f") ? sumWithAvx512
                               : __builtin_cpu_supports("avx2")  ? sumWithAvx2
                                                                 : nullptr;
    if (widest) return widest(bytes, size);
#endif
    return XXH3_64bits(bytes, size);
}

BlockMix::BlockMix(const BlockId& id) {
    u64 z = id.content.value * 0x9E3779B97F4A7C15ull;
    for (const u64 part : {static_cast<u64>(id.reservation.value), static_cast<u64>(id.n)}) {
        z = (z ^ z >> 29 ^ part) * 0xBF58476D1CE4E5B9ull;
        z = (z ^ z >> 32) * 0x94D049BB133111EBull;
    }
    base_ = z ^ z >> 31;
}

void makePageSums(const BlockId& id, u32 first, const u8* data, std::span<u64> sums) {
    const BlockMix mix(id);
    for (std::size_t i = 0; i < sums.size(); i++) sums[i] = plainSum(data + i * kPage, kPage) ^ mix(first + static_cast<u32>(i));
}

std::size_t firstBadPage(const BlockId& id, u32 first, const u8* data, std::span<const u64> sums) {
    const BlockMix mix(id);
    for (std::size_t i = 0; i < sums.size(); i++)
        if (sums[i] != (plainSum(data + i * kPage, kPage) ^ mix(first + static_cast<u32>(i)))) return i;
    return sums.size();
}

void BlockSummer::add(u32 first, std::span<const u64> page_sums) {
    if (plain_.size() < first + page_sums.size()) plain_.resize(first + page_sums.size());
    for (std::size_t i = 0; i < page_sums.size(); i++) plain_[first + i] = page_sums[i] ^ mix_(first + static_cast<u32>(i));
}

u64 BlockSummer::sum() const { return plainSum(plain_.data(), plain_.size() * sizeof(u64)); }

std::vector<u64> BlockSummer::pageSums() const {
    std::vector<u64> out(plain_);
    for (std::size_t i = 0; i < out.size(); i++) out[i] ^= mix_(static_cast<u32>(i));
    return out;
}

u64 blockSum(const BlockId& id, std::span<const u64> page_sums) {
    BlockSummer summer(id);
    summer.add(0, page_sums);
    return summer.sum();
}

} // namespace skua
