// How long a writer waits on full disks.
#include "client/space/space_wait.h"
#include "tests/unit/support/client_world.h"

namespace skua::client {
namespace {

constexpr u64 kMuch = 1u << 30;

class FullDisks : public testing::Test {
protected:
    // Returns the seconds until the writer gives up. The shards report `first` for `seconds`, and `later` afterwards.
    u64 waits(SpaceOutlook first, u64 seconds = ~0ull, SpaceOutlook later = {}) {
        const Monotonic since = now;
        for (u64 waited = 0; waited < 1000; waited++, now.value += kSecond) {
            patience.hear(now, waited < seconds ? first : later);
            if (!patience.worthWaiting(since, now)) return waited;
        }
        return ~0ull;
    }
    SpacePatience patience{~0ull};
    Monotonic now{kMinute};
};

TEST_F(FullDisks, AWriterFailsAtOnceIfNextToNothingCanBeFreed) {
    EXPECT_EQ(waits({}), 0u);
    EXPECT_EQ(waits({5000, 0, true}), 0u);
}

TEST_F(FullDisks, PastVersionsThatStayDelayOnlyOneWriterInAMinute) {
    EXPECT_EQ(waits({kMuch, 0, false}), 15u);
    EXPECT_EQ(waits({kMuch, 0, false}), 0u);
    now.value += kMinute;
    EXPECT_EQ(waits({kMuch, 0, false}), 15u);
}

TEST_F(FullDisks, RemovingFilesAfterAFailureMakesWritersWaitAgainButAtMostTwoMinutes) {
    EXPECT_EQ(waits({}), 0u);
    EXPECT_EQ(waits({kMuch, 0, true}), 120u);
    EXPECT_EQ(waits({kMuch, 0, true}), 0u);
}

TEST_F(FullDisks, AWriterWaitsForTheDisksAfterTheLastVersionWasPurged) { EXPECT_EQ(waits({kMuch, 0, false}, 10), 30u); }

TEST_F(FullDisks, ADiskThatReturnsMakesWritersWaitAgain) {
    EXPECT_EQ(waits({kMuch, 0, false, 5}), 15u);
    EXPECT_EQ(waits({kMuch, 0, false, 6}), 15u);
}

TEST_F(FullDisks, ErasedBlocksCountAsProgress) { EXPECT_EQ(waits({kMuch, 900, false}, 10, {kMuch, 500, false}), 30u); }

TEST_F(FullDisks, AllSpansOfASoftMountGiveUpTogether) {
    SpacePatience soft(5 * kSecond);
    soft.hear(now, {kMuch, 0, true});
    const Monotonic later{now.value + 5 * kSecond};
    EXPECT_TRUE(soft.worthWaiting(now, now));
    EXPECT_FALSE(soft.worthWaiting(now, later));
    EXPECT_FALSE(soft.worthWaiting(later, later));
}

// Five disks have room from the seventh second on, and the last one eight seconds later.
Task<> freeDisks(test::World& w) {
    Sleep first(w.clock, 7 * kSecond);
    co_await first;
    for (u32 disk = 1; disk <= 5; disk++) w.fault(disk).full = false;
    Sleep second(w.clock, 8 * kSecond);
    co_await second;
    w.fault(6).full = false;
}

TEST(SpaceWait, AWriterThatWaitedStoresAllParityAndBlamesNoDisk) {
    test::World w(6);
    const std::string data = test::World::bytes(4u << 20);
    ASSERT_TRUE(w.put("/gone", data));
    ASSERT_TRUE(w.run(w.client.metadata.names.unlink(kRoot, "gone")));
    auto hints = w.transport.map.disks;
    for (registry::DiskHint& hint : hints) hint.free = 1, hint.used = kMuch, w.fault(hint.id.value).full = true;
    w.shardDisks->hear(hints);
    w.client.services.background().spawn(freeDisks(w));
    ASSERT_TRUE(w.put("/new", data));
    EXPECT_EQ(w.client.services.stats.left_out, 0u);
    EXPECT_EQ(w.client.services.stats.failures, 0u);
    EXPECT_TRUE(w.get("/new").value() == data);
}

} // namespace
} // namespace skua::client
