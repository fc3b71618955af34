#include "core/data/fingerprint.h"

#include <bit>
#include <cstring>
#include "core/data/erasure.h"

namespace skua {
namespace {

constexpr std::size_t kDegree = 31, kTap = 3; // of the divisor

// With words of n bytes, this divides by the divisor's n-th power, which is x^31n + x^3n + 1 if n is a power of two.
template <class Word>
[[gnu::always_inline]] inline void divide(std::span<const u8> bytes, Word (&rest)[kDegree]) {
    std::size_t left = bytes.size() - bytes.size() % sizeof rest;
    std::memset(rest, 0, sizeof rest);
    if (left < bytes.size()) std::memcpy(rest, bytes.data() + left, bytes.size() - left);
    // Each round multiplies the rest by x^31, which is x^3 + 1, and adds the next lower words.
    while (left > 0) {
        left -= sizeof rest;
        const Word over[kTap] = {rest[kDegree - 3], rest[kDegree - 2], rest[kDegree - 1]};
#pragma GCC unroll 31
        for (std::size_t n = 1; n <= kDegree; n++) {
            const std::size_t i = kDegree - n;
            Word next;
            std::memcpy(&next, bytes.data() + left + i * sizeof next, sizeof next);
            if (i >= kTap) next ^= rest[i - kTap];
            if (i < 2 * kTap) next ^= over[i % kTap];
            rest[i] ^= next;
        }
    }
}

using Wide = u64 __attribute__((vector_size(32)));

#ifdef __x86_64__
[[gnu::target("avx2")]] void divideWithAvx2(std::span<const u8> bytes, Wide (&rest)[kDegree]) { divide(bytes, rest); }
#endif

void divideWide(std::span<const u8> bytes, Wide (&rest)[kDegree]) {
#ifdef __x86_64__
    static const bool kHasAvx2 = __builtin_cpu_supports("avx2");
    if (kHasAvx2) return divideWithAvx2(bytes, rest);
#endif
    divide(bytes, rest);
}

// Remainders whose coefficients are 0 or 1, as the bits of a number.
u32 timesX(u32 a) { return a >> (kDegree - 1) & 1 ? a << 1 ^ (1u << kDegree | 1u << kTap | 1) : a << 1; }

u32 powerOfX(u32 exponent) {
    u32 power = 1;
    for (int bit = static_cast<int>(std::bit_width(exponent)) - 1; bit >= 0; bit--) {
        u32 square = 0;
        for (std::size_t i = kDegree; i-- > 0;) square = timesX(square) ^ (power >> i & 1 ? power : 0);
        power = exponent >> bit & 1 ? timesX(square) : square;
    }
    return power;
}

void shift(u8 (&rest)[kDegree], u32 offset) {
    u8 product[2 * kDegree] = {};
    const u32 factor = powerOfX(offset);
    for (std::size_t i = 0; i < kDegree; i++)
        for (std::size_t k = 0; factor >> i & 1 && k < kDegree; k++) product[i + k] ^= rest[k];
    divide(product, rest);
}

// The field of erasure.h.
struct Logarithms {
    u8 of[256] = {}, power[2 * 255] = {};
    constexpr Logarithms() {
        u32 x = 1;
        for (u32 i = 0; i < 255; i++, x = x << 1 ^ (x & 0x80 ? 0x11d : 0)) {
            power[i] = power[i + 255] = static_cast<u8>(x);
            of[x] = static_cast<u8>(i);
        }
    }
};
constexpr Logarithms kLogarithms;

u8 quotient(u8 a, u8 b) { return a == 0 ? 0 : kLogarithms.power[kLogarithms.of[a] + 255 - kLogarithms.of[b]]; }

} // namespace

Fingerprint fingerprintOf(std::span<const u8> bytes, u32 offset) {
    Wide wide[kDegree];
    divideWide(bytes, wide);
    u8 rest[kDegree];
    divide({reinterpret_cast<const u8*>(wide), sizeof wide}, rest);
    if (offset != 0) shift(rest, offset);
    Fingerprint print{};
    std::memcpy(print.data(), rest, sizeof rest);
    return print;
}

void addTo(Fingerprint& sum, const Fingerprint& piece) {
    for (std::size_t i = 0; i < sum.size(); i++) sum[i] ^= piece[i];
}

bool parityFits(u32 data, std::span<const Fingerprint> all) {
    for (u32 row = data; row < all.size(); row++) {
        Fingerprint sum{};
        for (u32 column = 0; column < data; column++) {
            const auto divisor = static_cast<u8>(data == 1 ? 1 : row ^ column); // copies, or the Cauchy matrix
            for (std::size_t i = 0; i < sum.size(); i++) sum[i] ^= quotient(all[column][i], divisor);
        }
        if (sum != all[row]) return false;
    }
    return true;
}

Error wrongParity(u64 span_offset) {
    return {Code::Corrupt, "the client has computed wrong parity for the bytes at " + std::to_string(span_offset) +
                               ", so they were not stored; test the memory of its machine"};
}

// ISA-L supplies the fingerprints of the other cells. Only the right ones can pass parityFits().
bool computedRight(const Geometry& geometry, u64 have, u64 computed, const u8* const* cells, std::size_t bytes) {
    std::array<Fingerprint, kMaxData + kMaxParity> prints{};
    std::array<u8*, kMaxData + kMaxParity> places{};
    u64 known = computed;
    for (u32 i = 0, sources = 0; i < geometry.blocks(); i++) {
        if (have >> i & 1 && sources++ < geometry.data) known |= u64{1} << i;
        if (known >> i & 1) prints[i] = fingerprintOf({cells[i], bytes});
        places[i] = prints[i].data();
    }
    return Erasure::of(geometry.data, geometry.parity).decode(known & ~computed, ~known, places.data(), sizeof(Fingerprint)) &&
           parityFits(geometry.data, std::span(prints).first(geometry.blocks()));
}

bool parityIsKnownRight(const SpanRecord& span) {
    const auto copy = [&](const BlockRef& block) { return block.sum == span.blocks[0].sum; };
    return span.checked || span.geometry.parity == 0 || (span.geometry.data == 1 && std::ranges::all_of(span.blocks, copy));
}

} // namespace skua
