// The client on slow disks and links, in virtual time: it keeps all disks busy, and does not take slow for dead.
#include "tests/unit/support/slow_world.h"

namespace skua::test {
namespace {

constexpr u64 kMiB = SlowWorld::kMiB, kLarge = 1024 * kMiB;

void expectNoFailure(SlowWorld& w) {
    EXPECT_EQ(w.client.services.stats.failures, 0u);
    EXPECT_EQ(w.client.services.stats.left_out, 0u);
}

class Streams : public testing::TestWithParam<u32> {};
TEST_P(Streams, KeepAllDisksBusyAndMoveNothingTwice) {
    SlowWorld w;
    EXPECT_GE(w.write("/f", kLarge, GetParam()), 0.85 * 160);
    EXPECT_EQ(w.sent.bytes, kLarge / 4 * 6);
    EXPECT_GE(w.read("/f", kLarge, GetParam()), 0.8 * 239);
    EXPECT_LE(w.received.bytes, kLarge + kLarge / 100);
    EXPECT_LE(w.seeks, kLarge / (4 * kMiB) + 16 * (GetParam() - 1)); // streams disturb each other while their windows grow
    expectNoFailure(w);
}
INSTANTIATE_TEST_SUITE_P(Speed, Streams, testing::Values(1, 8));

TEST(Speed, AReaderGoesAroundASlowDiskOrLink) {
    SlowWorld w;
    w.write("/f", kLarge);
    const double even = w.read("/f", kLarge);
    for (const bool link : {false, true}) {
        w.settle(); // the client forgets the speeds
        w.drives[8].pipe.mb_s = link ? 20 : 2;
        w.setLink(4, link ? 4.78 : 47.8);
        EXPECT_GE(w.read("/f", kLarge), 0.8 * even) << link;
        const u64 before = w.received.bytes;
        w.settle();
        EXPECT_LE(w.received.bytes - before, 4 * kMiB) << "unwanted answers";
    }
    expectNoFailure(w);
}

TEST(Speed, AWriterSendsNothingTwiceOverASlowLink) {
    for (const u32 streams : {1u, 8u}) {
        SlowWorld w;
        w.setLink(4, 4.78);
        EXPECT_GE(w.write("/f", 256 * kMiB, streams), 17);
        w.settle();
        EXPECT_EQ(w.machines[4].in.pipe.bytes, 64 * kMiB);
        expectNoFailure(w);
    }
}

TEST(Speed, AWriterPrefersTheOtherDiskOfAMachineToASlowOne) {
    SlowWorld w;
    w.drives[8].pipe.mb_s = 2;
    EXPECT_GE(w.write("/f", 512 * kMiB), 0.8 * 88); // the two disks of that machine allow 88 MB/s
    expectNoFailure(w);
}

TEST(Speed, ABlockThatWaitsForItsDiskGoesToAnotherDiskOfTheSameMachine) {
    SlowWorld w;
    w.drives[8].pipe.mb_s = 0.05;
    for (u32 i = 0; w.drives[8].pipe.bytes == 0; i++) EXPECT_GE(w.write("/f" + std::to_string(i), kMiB), 0.7); // 0.2 if it waits
    expectNoFailure(w);
}

TEST(Speed, ServersThatAreAllSlowAreWaitedFor) {
    SlowWorld w;
    for (u32 machine = 0; machine < SlowWorld::kMachines; machine++) w.setLink(machine, 0.3);
    w.write("/f", 64 * kMiB);
    EXPECT_EQ(w.sent.bytes, 96 * kMiB);
    w.read("/f", 64 * kMiB);
    EXPECT_LE(w.received.bytes, 80 * kMiB);
    expectNoFailure(w);
}

TEST(Speed, AServerThatDiesDelaysAStreamByLessThanASecondAndIsNoticed) {
    SlowWorld w;
    w.write("/f", 128 * kMiB);
    const double before = w.read("/f", 128 * kMiB);
    w.fault(1).silent = w.fault(2).silent = true;
    const double seconds = 128.0 * kMiB / 1e6 / w.read("/f", 128 * kMiB);
    EXPECT_LT(seconds, 128.0 * kMiB / 1e6 / before + 1);
    w.pass(5 * kSecond);
    EXPECT_TRUE(w.client.services.doubtful(BlockServiceId{1}) || w.client.services.doubtful(BlockServiceId{2}));
}

TEST(ReadAhead, AProgramThatReadsLittleCausesLittleToBeRead) {
    SlowWorld w;
    w.write("/f", 256 * kMiB);
    w.read("/f", 64 * kMiB); // the client knows that the disks are slow
    w.settle();
    w.received.bytes = 0;
    w.step = 64u << 10;
    w.read("/f", 512u << 10);
    w.settle();
    EXPECT_LE(w.received.bytes, 5 * kMiB);
}

TEST(ReadAhead, AShortReadAcrossTwoSpansGetsOnlyItsOwnPages) {
    SlowWorld w;
    w.transport.only_zeros = false;
    const std::string data = w.bytes(24 * kMiB, 1);
    ASSERT_TRUE(w.put("/f", data));
    const auto reader = w.run(w.fs.open("/f"));
    w.received.bytes = 0;
    std::string got(100'000, 0);
    ASSERT_TRUE(w.run((*reader)->read(16 * kMiB - 50'000, {reinterpret_cast<u8*>(got.data()), got.size()})));
    w.settle();
    EXPECT_TRUE(got == data.substr(16 * kMiB - 50'000, got.size()));
    EXPECT_LE(w.received.bytes, got.size() + 2 * kPage);
}

TEST(ReadAhead, WhatAClosedFileHasNotSentIsNeverSent) {
    SlowWorld w;
    w.write("/f", 256 * kMiB);
    w.read("/f", 64 * kMiB);
    const u64 before = w.received.bytes;
    w.settle();
    EXPECT_LE(w.received.bytes - before, 36 * kMiB); // 3 MiB for each disk, of more than 100 that were planned
    EXPECT_TRUE(w.client.readAheadBudget.has(w.client.options.read_ahead_budget));
}

TEST(ReadAhead, ALocalClusterGetsANarrowWindowAndNoDecoding) {
    SlowWorld w(geometry::defaultPolicy(6), "127.0.0.1");
    for (auto& drive : w.drives) drive.pipe.mb_s = 200;
    for (u32 machine = 0; machine < SlowWorld::kMachines; machine++) w.setLink(machine, 2000);
    w.sent.mb_s = w.received.mb_s = 2000;
    w.write("/f", 256 * kMiB, 8);
    w.read("/f", 256 * kMiB, 8);
    EXPECT_EQ(w.client.services.stats.degraded, 0u);
    EXPECT_EQ(w.client.services.transfers().window(client::Way::kRead), 0u);
    EXPECT_EQ(w.client.services.transfers().window(client::Way::kWrite), 0u);
}

TEST(SmallFiles, AreReadWithFewRequests) {
    for (const auto& [bytes, requests] : {std::pair<u64, u64>{200'000, 1}, {1'000'000, 4}}) {
        SlowWorld w;
        w.write("/f", bytes);
        w.step = 128u << 10;
        w.read("/f", bytes);
        EXPECT_EQ(w.reads, requests);
    }
}

} // namespace
} // namespace skua::test
