// How long a writer waits on full disks.
#include "client/space_wait.h"
#include <gtest/gtest.h>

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
    SpacePatience patience;
    Monotonic now{kMinute};
};

TEST_F(FullDisks, AWriterFailsAtOnceIfNextToNothingCanBeFreed) {
    EXPECT_EQ(waits({}), 0u);
    EXPECT_EQ(waits({5000, 0, true}), 0u);
}

TEST_F(FullDisks, PastVersionsThatStayDelayOnlyOneWriterInFiveMinutes) {
    EXPECT_EQ(waits({kMuch, 0, false}), 20u);
    EXPECT_EQ(waits({kMuch, 0, false}), 0u);
    now.value += 5 * kMinute;
    EXPECT_EQ(waits({kMuch, 0, false}), 20u);
}

TEST_F(FullDisks, RemovingFilesAfterAFailureMakesWritersWaitAgainButAtMostTwoMinutes) {
    EXPECT_EQ(waits({}), 0u);
    EXPECT_EQ(waits({kMuch, 0, true}), 120u);
    EXPECT_EQ(waits({kMuch, 0, true}), 0u);
}

TEST_F(FullDisks, AWriterWaitsForTheDisksAfterTheLastVersionWasPurged) { EXPECT_EQ(waits({kMuch, 0, false}, 15), 35u); }

} // namespace
} // namespace skua::client
