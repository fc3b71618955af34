// Fingerprints show whether parity belongs to its data.
#include "core/data/fingerprint.h"
#include <gtest/gtest.h>
#include <cstring>
#include "core/data/erasure.h"
#include "tests/unit/support/seeded_bytes.h"

namespace skua {
namespace {

std::span<const u8> bytesOf(const std::string& text) { return {reinterpret_cast<const u8*>(text.data()), text.size()}; }

// The definition, byte by byte.
Fingerprint remainderOf(std::string bytes) {
    bytes.resize(std::max<std::size_t>(bytes.size(), 31));
    for (std::size_t i = bytes.size() - 1; i >= 31; i--) {
        bytes[i - 31] = static_cast<char>(bytes[i - 31] ^ bytes[i]);
        bytes[i - 28] = static_cast<char>(bytes[i - 28] ^ bytes[i]);
    }
    Fingerprint rest{};
    std::memcpy(rest.data(), bytes.data(), 31);
    return rest;
}

struct Stripe {
    Stripe(u8 data, u8 parity, std::size_t bytes) : geometry{data, parity, kPage} {
        for (u32 i = 0; i < geometry.blocks(); i++) cells.push_back(test::seededBytes(bytes, i + 1));
        encode();
    }
    void encode() {
        const std::vector<u8*> all = places();
        Erasure::of(geometry.data, geometry.parity).encode(all.data(), all.data() + geometry.data, cells[0].size());
    }
    std::vector<u8*> places() {
        std::vector<u8*> all;
        all.reserve(cells.size());
        for (std::string& cell : cells) all.push_back(reinterpret_cast<u8*>(cell.data()));
        return all;
    }
    bool fits() const {
        std::vector<Fingerprint> prints;
        prints.reserve(cells.size());
        for (const std::string& cell : cells) prints.push_back(fingerprintOf(bytesOf(cell)));
        return parityFits(geometry.data, prints);
    }

    Geometry geometry;
    std::vector<std::string> cells;
};

TEST(Fingerprint, IsTheRemainderOfTheBytesWhereverTheyAreCut) {
    for (const std::size_t size : {0u, 1u, 31u, 991u, 992u, 993u, 4096u, 70'001u}) {
        const std::string bytes = test::seededBytes(size, size);
        EXPECT_EQ(fingerprintOf(bytesOf(bytes)), remainderOf(bytes)) << size;
        const auto cut = static_cast<u32>(size / 3);
        Fingerprint sum = fingerprintOf(bytesOf(bytes).subspan(cut), cut);
        addTo(sum, fingerprintOf(bytesOf(bytes).first(cut)));
        EXPECT_EQ(sum, remainderOf(bytes)) << size;
    }
}

TEST(Fingerprint, RightParityFitsInEveryScheme) {
    for (u8 data = 1; data <= kMaxData; data++)
        for (u8 parity = 0; parity <= kMaxParity; parity++)
            EXPECT_TRUE(Stripe(data, parity, kPage).fits()) << +data << "+" << +parity;
}

TEST(Fingerprint, OneWrongBitInAnyBlockDoesNotFit) {
    Stripe stripe(4, 2, 2 * std::size_t{kPage});
    for (std::string& cell : stripe.cells)
        for (std::size_t at = 0; at < cell.size(); at += 61) {
            const char right = cell[at];
            cell[at] = static_cast<char>(right ^ 1 << at % 8);
            ASSERT_FALSE(stripe.fits()) << at;
            cell[at] = right;
        }
}

TEST(Fingerprint, TheSameFaultInEveryPageDoesNotCancelOut) {
    Stripe stripe(4, 2, 16 * std::size_t{kPage});
    for (std::size_t at = 7; at < stripe.cells[5].size(); at += kPage) stripe.cells[5][at] ^= 0x10;
    EXPECT_FALSE(stripe.fits());
    stripe.encode();
    std::swap(stripe.cells[0], stripe.cells[1]);
    EXPECT_FALSE(stripe.fits()) << "blocks in the wrong order";
}

TEST(Fingerprint, ComputedCellsAreVerifiedAgainstTheirSources) {
    Stripe stripe(4, 3, kPage);
    const u64 have = 0b1111100, computed = 0b0000010;
    EXPECT_TRUE(computedRight(stripe.geometry, have, computed, stripe.places().data(), kPage));
    stripe.cells[1][100] ^= 1;
    EXPECT_FALSE(computedRight(stripe.geometry, have, computed, stripe.places().data(), kPage));
}

} // namespace
} // namespace skua
