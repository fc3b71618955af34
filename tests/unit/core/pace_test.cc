// Which disks and servers are named as slow, and which are not.
#include <gtest/gtest.h>
#include "core/base/backoff.h"
#include "core/data/slow.h"

namespace skua {
namespace {

// A device that does one operation after the other, while `queue` of them are under way.
struct Device {
    void work(u64 for_ns, u64 each_ns, u64 queue = 1, u64 peer = 0) {
        const u64 began = now.value;
        while (now.value < began + for_ns) {
            now.value += each_ns;
            meter.add({std::max(began, now.value - queue * each_ns)}, now, 10 * kMillisecond, peer);
        }
    }
    u32 permille() const { return meter.pace(now).permille; }
    PaceMeter meter;
    Monotonic now{kHour};
};

TEST(Pace, NeitherALongQueueNorIdleTimeMakesADeviceSlow) {
    Device queued, rested;
    queued.work(10 * kSecond, 10 * kMillisecond, 100);
    for (int i = 0; i < 100; i++) {
        rested.work(20 * kMillisecond, 10 * kMillisecond);
        rested.now.value += 300 * kMillisecond;
    }
    EXPECT_EQ(queued.permille(), 1000);
    EXPECT_EQ(rested.permille(), 1000);
    EXPECT_EQ(rested.meter.busyNs(), 2 * kSecond);
}

TEST(Pace, OneStallIsIgnoredButALastingChangeShowsWithinSeconds) {
    Device d;
    d.work(kMinute, 10 * kMillisecond);
    d.work(30 * kSecond, 30 * kSecond);
    EXPECT_EQ(d.permille(), 1000);
    d.work(5 * kSecond, 100 * kMillisecond);
    EXPECT_EQ(d.permille(), 10'000);
    d.work(5 * kSecond, 10 * kMillisecond);
    EXPECT_EQ(d.permille(), 1000);
}

TEST(Pace, LittleWorkAndOldWorkSayNothing) {
    Device d;
    d.work(2 * kSecond, 100 * kMillisecond);
    EXPECT_EQ(d.permille(), 0);
    d.work(5 * kSecond, 100 * kMillisecond);
    EXPECT_EQ(d.permille(), 10'000);
    d.now.value += PaceMeter::kMemoryNs;
    EXPECT_EQ(d.permille(), 0);
}

TEST(Pace, NamesThePeerOnlyIfItCausedMostOfTheWork) {
    Device one, many;
    for (u64 i = 0; i < 200; i++) {
        one.work(50 * kMillisecond, 10 * kMillisecond, 1, i % 10 == 0 ? 8 : 7);
        many.work(50 * kMillisecond, 10 * kMillisecond, 1, 1 + i % 3);
    }
    EXPECT_EQ(one.meter.pace(one.now).peer, 7);
    EXPECT_EQ(many.meter.pace(many.now).peer, 0);
}

std::vector<u32> slowDisks(const std::vector<std::pair<std::string, u32>>& disks) {
    std::map<std::string, Paces> servers;
    u32 id = 0;
    for (const auto& [disk_class, permille] : disks) servers["s"].disks.push_back({{++id}, disk_class, {permille}});
    std::vector<u32> slow;
    for (const SlowPart& part : slowParts(servers)) slow.push_back(part.disk.value);
    return slow;
}

TEST(Slow, ADiskIsComparedWithTheOthersOfItsClass) {
    using Ids = std::vector<u32>;
    EXPECT_EQ(slowDisks({{"", 1000}, {"", 9000}, {"", 1200}, {"", 3900}, {"", 0}}), Ids{2});
    EXPECT_EQ(slowDisks({{"", 1000}, {"", 9000}, {"", 0}}), Ids{}) << "two disks are too few";
    EXPECT_EQ(slowDisks({{"", 9000}, {"", 9000}, {"", 8000}}), Ids{}) << "all are slow";
    EXPECT_EQ(slowDisks({{"ssd", 100}, {"ssd", 100}, {"ssd", 100}, {"smr", 3000}}), Ids{});
    EXPECT_EQ(slowDisks({{"", 10}, {"", 10}, {"", 400}}), Ids{}) << "flash with another kind of work";
}

TEST(Slow, ASlowClientAccusesNoServer) {
    std::map<std::string, Paces> servers;
    for (const char* name : {"a", "b", "c", "d"}) servers[name].link = {100, 1};
    servers["d"].link = {1000, 2};
    EXPECT_TRUE(slowParts(servers).empty());
    servers["d"].link.peer = 1;
    const auto slow = slowParts(servers);
    ASSERT_EQ(slow.size(), 1);
    EXPECT_EQ(slow[0].server, "d");
    EXPECT_TRUE(slow[0].text().starts_with("It needs 10 times as long")) << slow[0].text();
}

TEST(Backoff, DoublesItsPausesUpToTheLimitAndNeverOverflows) {
    Backoff pauses(3, 20);
    for (const u64 expected : {3, 6, 12, 20, 20}) EXPECT_EQ(pauses.next(), expected);
    pauses.reset();
    EXPECT_EQ(pauses.next(), 3u);
    for (const u64 failures : {62, 63, 64, 1'000}) EXPECT_EQ(pauses.after(failures), 20u);
}

} // namespace
} // namespace skua
