// Balance: which disks take blocks of which others, and when they stop.
#include "blocks/work/balance.h"

#include <gtest/gtest.h>

namespace skua::blocks {
namespace {

Fill fill(u32 disk, u64 percent, u64 capacity = 1000) { return {{disk}, capacity * percent / 100, capacity}; }

TEST(Balance, ADiskTakesBlocksOnlyOfClearlyFullerOnes) {
    EXPECT_TRUE(wantedBy(fill(1, 40), {fill(1, 40), fill(2, 50)}, false).from.empty());
    const Wanted wanted = wantedBy(fill(1, 40), {fill(1, 40), fill(2, 44), fill(3, 52), fill(4, 60)}, false);
    ASSERT_EQ(wanted.from.size(), 2);
    EXPECT_EQ(wanted.from[0].service, BlockServiceId{4});
    EXPECT_EQ(wanted.from[0].longest, 100) << "then both are half full";
    EXPECT_EQ(wanted.from[1].service, BlockServiceId{3});
}

TEST(Balance, LargeDisksAreKeptWithinFourPoints) {
    constexpr u64 kLarge = 20'000'000'000'000;
    EXPECT_TRUE(wantedBy(fill(1, 47, kLarge), {fill(2, 50, kLarge)}, false).from.empty());
    EXPECT_EQ(wantedBy(fill(1, 45, kLarge), {fill(2, 50, kLarge)}, false).from.size(), 1);
}

TEST(Balance, ADiskIsComparedWithAsManyOthersInAnyLargeCluster) {
    for (const u32 disks : {90u, 900u}) {
        std::vector<Fill> all = {{{1000}, 1, 1000, "ssd"}};
        for (u32 i = 0; i < disks; i++) all.push_back({{i + 1}, i * 7 % disks * (900 / disks), 1000});
        const std::vector<Fill> fullest = fullestOf(all);
        EXPECT_EQ(fullest.size(), 17);
        EXPECT_EQ(wantedBy(all[1], fullest, false).from, wantedBy(all[1], all, false).from);
    }
}

TEST(Balance, OnlyDisksOfOneClassAreCompared) {
    Fill flash = fill(2, 90);
    flash.disk_class = "ssd";
    EXPECT_TRUE(wantedBy(fill(1, 10), {flash}, true).from.empty());
}

TEST(Balance, ADiskThatHasBegunGoesOnUntilTheDifferenceIsSmall) {
    const std::vector<Fill> others = {fill(2, 50), fill(3, 50)};
    EXPECT_TRUE(wantedBy(fill(1, 42), others, false).from.empty());
    EXPECT_EQ(wantedBy(fill(1, 42), others, true).from.size(), 2);
    EXPECT_TRUE(wantedBy(fill(1, 46), others, true).from.empty());
}

// Disks of several sizes look at the same figures at the same time, and all take what they want.
TEST(Balance, AllDisksBecomeEquallyFullAndThenRest) {
    std::vector<Fill> disks = {fill(1, 70), fill(2, 65, 4000), fill(3, 30), fill(4, 0), fill(5, 0, 2000), fill(6, 5)};
    std::vector<bool> filling(disks.size());
    int rounds = 0;
    for (bool any = true; any; rounds++) {
        ASSERT_LT(rounds, 100);
        any = false;
        const std::vector<Fill> seen = disks;
        for (std::size_t i = 0; i < disks.size(); i++) {
            const Wanted wanted = wantedBy(seen[i], seen, filling[i]);
            filling[i] = !wanted.from.empty();
            any = any || filling[i];
            for (u64 moved = 0; filling[i] && moved < wanted.bytes;)
                for (const auto& from : wanted.from) {
                    disks[from.service.value - 1].used--;
                    disks[i].used++;
                    moved++;
                }
        }
    }
    for (const Fill& a : disks)
        for (const Fill& b : disks) EXPECT_LT(a.share() - b.share(), 0.101);
}

} // namespace
} // namespace skua::blocks
