// The client's model of disks, and the choice of blocks that follows from it.
#include "client/map/load.h"

#include <gtest/gtest.h>
#include "client/data/block_choice.h"

namespace skua::client {
namespace {

constexpr u64 kMiB = 1u << 20, kMs = kMillisecond;
constexpr BlockServiceId kFast{1}, kSlow{2}, kOther{3};

struct Measured : testing::Test {
    Load load{kMiB};
    Monotonic now{kHour};
    // Sends `jobs` reads of 1 MiB at once, which the disk answers one after the other.
    void serve(BlockServiceId disk, u32 jobs, u64 each_ns) {
        for (u32 i = 0; i < jobs; i++) {
            load.plan(disk, i, kMiB);
            load.sent(disk, now);
        }
        for (u32 i = 0; i < jobs; i++) {
            now.value += each_ns;
            load.returned(disk, now);
            load.finish(disk, i, kMiB, kMiB, now);
        }
    }
    u64 msFor(BlockServiceId disk) const { return (load.timeFor(disk, kMiB, now) + kMs / 2) / kMs; }
};

TEST_F(Measured, ASuspendDuringARequestMakesNoDiskSlow) {
    serve(kFast, 8, 10 * kMs);
    serve(kFast, 1, 8 * kHour);
    EXPECT_LE(msFor(kFast), 10u);
    EXPECT_LE(msFor(kOther), 10u);
}

TEST_F(Measured, SpeedIncludesNeitherOurOwnQueueNorIdleTime) {
    serve(kFast, 8, 50 * kMs);
    now.value += kSecond;
    serve(kFast, 1, 50 * kMs);
    EXPECT_EQ(msFor(kFast), 50u);
    EXPECT_EQ(msFor(kOther), 50u) << "an unknown disk counts as typical";
    EXPECT_EQ(load.bytesIn(kOther, kSecond, now), 0u);
}

TEST_F(Measured, AJobWaitsOnlyForOlderOnes) {
    serve(kFast, 1, 50 * kMs);
    for (u64 ticket = 1; ticket <= 4; ticket++) load.plan(kFast, ticket, kMiB);
    EXPECT_EQ(load.wait(kFast, now), 200 * kMs);
    EXPECT_EQ(load.wait(kFast, now, 1), 50 * kMs);
}

TEST_F(Measured, AnOverdueDiskIsExpectedEverLater) {
    serve(kFast, 1, 50 * kMs);
    load.plan(kFast, 1, kMiB);
    load.sent(kFast, now);
    EXPECT_EQ(load.wait(kFast, Monotonic{now.value + 40 * kMs}), 10 * kMs);
    EXPECT_EQ(load.wait(kFast, Monotonic{now.value + 550 * kMs}), kSecond);
}

TEST_F(Measured, AFailureDoesNotMakeADiskSlow) {
    serve(kFast, 1, 50 * kMs);
    load.plan(kFast, 1, kMiB);
    load.sent(kFast, now);
    now.value += 5 * kSecond;
    load.returned(kFast, now);
    load.finish(kFast, 1, kMiB, 0, now);
    serve(kFast, 1, 50 * kMs);
    EXPECT_EQ(msFor(kFast), 50u);
}

TEST_F(Measured, ASlowDiskIsTriedAgainLater) {
    serve(kSlow, 1, 500 * kMs);
    serve(kFast, 100, 50 * kMs);
    EXPECT_EQ(msFor(kSlow), 500u);
    now.value += 20 * kSecond;
    EXPECT_LT(msFor(kSlow), 60u);
}

u64 choose(u64 want, u64 usable, std::vector<u64> finish) { return chooseBlocks({4, want, usable, finish, 20}); }

TEST(BlockChoice, ParityIsReadOnlyForAClearGain) {
    EXPECT_EQ(choose(0b1111, 0b111111, {100, 100, 110, 100, 95, 95}), 0b001111u);
    EXPECT_EQ(choose(0b1111, 0b111111, {100, 100, 500, 100, 200, 100}), 0b101011u);
}

TEST(BlockChoice, ASmallReadIsDecodedOnlyIfThatIsManyTimesFaster) {
    EXPECT_EQ(choose(0b1, 0b111111, {300, 100, 100, 100, 100, 100}), 0b000001u);
    EXPECT_EQ(choose(0b1, 0b111111, {900, 100, 100, 100, 100, 100}), 0b011110u);
}

TEST(BlockChoice, OnlyUsableBlocksAreChosen) {
    EXPECT_EQ(choose(0b1111, 0b101110, {0, 1, 1, 1, 0, 900}), 0b101110u);
    EXPECT_EQ(choose(0b1, 0b000011, {900, 1, 0, 0, 0, 0}), 0b000001u);
    EXPECT_EQ(choose(0b1, 0b001110, {0, 1, 1, 1, 0, 0}), 0u);
}

} // namespace
} // namespace skua::client
