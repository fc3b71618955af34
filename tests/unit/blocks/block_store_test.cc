#include <fcntl.h>
#include <signal.h>
#include <sys/wait.h>
#include <unistd.h>
#include <cstring>
#include <fstream>
#include "blocks/tools.h"
#include "tests/unit/support/store_world.h"

namespace skua::blocks {
namespace {

TEST(Slots, ClassesAreFourPerDoubling) {
    EXPECT_EQ(classOf(1), 0u);
    EXPECT_EQ(classOf(64u << 10), kSmallClasses);
    EXPECT_EQ(classData(classOf((64u << 10) + 1)), 80u << 10);
    EXPECT_EQ(classData(classOf(4u << 20)), 4u << 20);
    EXPECT_EQ(classOf(kMaxBlock), kClasses - 1);
    for (u32 c = kSmallClasses + 1; c < kClasses; c++) EXPECT_LE(classData(c) * 4, classData(c - 1) * 5);
}

TEST(Slots, NoneIsGivenTwiceAndReleasedOnesAreReady) {
    Slots slots(17u << 20);
    const u32 c = classOf(1u << 20);
    slots.addSegment(1, c, 0);
    slots.addSegment(2, c, 17u << 20);
    std::set<Place> given;
    for (const bool ready : {true, false})
        while (const auto p = slots.findFree(c, ready)) {
            EXPECT_EQ(p->segment, ready ? 2u : 1u);
            ASSERT_TRUE(given.insert(*p).second && slots.take(*p, slotBytes(c)));
            slots.setBacked(*p, slotBytes(c));
        }
    EXPECT_EQ(given.size(), slots.slotsOf(c) * 2);
    for (const auto& p : given) slots.release(p);
    EXPECT_EQ(slots.readyBytes(c), slots.slotsOf(c) * 2u * classData(c));
    EXPECT_EQ(slots.spareBytes(), slots.occupiedBytes());
}

TEST(Slots, ATrimHidesItsSegmentAndIsNotRepeatedIfItFreesNothing) {
    Slots slots(17u << 20);
    slots.addSegment(1, 0, 17u << 20);
    ASSERT_TRUE(slots.take({1, 1}, 2 * kPage));
    const auto unused = slots.beginTrim(1);
    ASSERT_EQ(unused.size(), 2u);
    EXPECT_EQ(unused[0].length, slotBytes(0));
    EXPECT_EQ(unused[1].offset, slotBytes(0) + 2 * kPage);
    EXPECT_FALSE(slots.findFree(0, true));
    slots.endTrim(1, false, 17u << 20);
    EXPECT_FALSE(slots.segmentWithMostSpare());
    EXPECT_TRUE(slots.findFree(0, true));
    slots.release({1, 1});
    EXPECT_EQ(slots.spareBytes(), 17u << 20) << "an empty file can be removed";
}

TEST(Store, GivesBackWhatWasWrittenInEverySize) {
    Folder folder;
    const std::vector<u32> lengths{4096,     8192,     12288, 20480, 65536, 65536 + 4096, 1u << 20, (1u << 20) + 4096,
                                   4u << 20, kMaxBlock};
    {
        World w(folder.path);
        for (u32 i = 0; i < lengths.size(); i++) {
            auto r = w.write(i, lengths[i]);
            ASSERT_TRUE(r) << r.error().message();
            EXPECT_EQ(w.check(i, lengths[i]), "");
        }
    }
    World again(folder.path);
    for (u32 i = 0; i < lengths.size(); i++) {
        EXPECT_EQ(again.check(i, lengths[i]), "");
        EXPECT_TRUE(*runBlocking(*again.ring, again.store->reader().verify(blockId(i))));
    }
    EXPECT_EQ(again.info().blocks, lengths.size());
    EXPECT_EQ(again.info().unsettled, lengths.size());
}

TEST(Store, ARepeatedWriteIsTheSameBlockAndOtherBytesAreRefused) {
    Folder folder;
    World w(folder.path);
    auto first = w.write(1, 1u << 20), second = w.write(1, 1u << 20);
    ASSERT_TRUE(first && second);
    EXPECT_EQ(first->sum, second->sum);
    const BlockId id = blockId(1);
    EXPECT_EQ(runBlocking(*w.ring, w.store->writer().finish(id, 1u << 20, first->sum ^ 1)).code(), Code::Exists);
    EXPECT_EQ(w.check(1, 1u << 20), "");
}

TEST(Store, PiecesMayComeInAnyOrderAndTwice) {
    Folder folder;
    World w(folder.path);
    const BlockId id = blockId(3);
    const u32 length = 3u << 20;
    const Buffer data = bytesOf(3, length);
    ASSERT_TRUE(runBlocking(*w.ring, w.store->writer().open(id, length, 1)));
    for (const u32 at : {2u << 20, 0u, 2u << 20, 1u << 20})
        ASSERT_TRUE(
            runBlocking(*w.ring, w.store->writer().piece(id, at, data.slice(at, kMaxPiece), sumsOf(id, data, at, kMaxPiece))));
    // The same place with other bytes is a mistake of the writer's.
    const Buffer other = bytesOf(4, kMaxPiece);
    std::vector<u64> sums(kMaxPiece / kPage);
    makePageSums(id, 0, other.data(), sums);
    EXPECT_EQ(runBlocking(*w.ring, w.store->writer().piece(id, 0, other, sums)).code(), Code::Invalid);
    ASSERT_TRUE(runBlocking(*w.ring, w.store->writer().finish(id, length, sumOf(id, data))));
    EXPECT_EQ(w.check(3, length), "");
}

TEST(Store, RefusesWhatDoesNotFitItsSums) {
    Folder folder;
    World w(folder.path);
    const BlockId id = blockId(1);
    const Buffer data = bytesOf(1, 1u << 20);
    auto sums = sumsOf(id, data, 0, 1u << 20);
    ASSERT_TRUE(runBlocking(*w.ring, w.store->writer().open(id, 1u << 20, 1)));
    EXPECT_EQ(runBlocking(*w.ring, w.store->writer().piece(blockId(2), 0, data, sums)).code(), Code::NotFound); // not open
    EXPECT_EQ(runBlocking(*w.ring, w.store->writer().piece(id, 4096, data, sums)).code(), Code::Invalid);       // beyond `most`
    EXPECT_EQ(runBlocking(*w.ring, w.store->writer().piece(id, 100, data, sums)).code(), Code::Invalid);
    sums[17] ^= 1;
    EXPECT_EQ(runBlocking(*w.ring, w.store->writer().piece(id, 0, data, sums)).code(), Code::Corrupt);
    sums[17] ^= 1;
    ASSERT_TRUE(runBlocking(*w.ring, w.store->writer().piece(id, 0, data, sums)));
    EXPECT_EQ(runBlocking(*w.ring, w.store->writer().finish(id, 2u << 20, 5)).code(), Code::Invalid);
    EXPECT_EQ(runBlocking(*w.ring, w.store->writer().finish(id, 1u << 20, 5)).code(), Code::Corrupt);
    EXPECT_EQ(runBlocking(*w.ring, w.store->writer().finish(id, 1u << 20, 5)).code(), Code::NotFound); // dropped
    EXPECT_EQ(runBlocking(*w.ring, w.store->writer().open(id, kMaxBlock + 1, 1)).code(), Code::Invalid);
    EXPECT_EQ(runBlocking(*w.ring, w.store->writer().open(BlockId{}, 4096, 1)).code(), Code::Invalid);
    EXPECT_EQ(w.info().blocks, 0u);
    EXPECT_EQ(w.info().open, 0u);
}

TEST(Store, AFullDiskTakesNoMoreAndGoesOnServingAndErasingGivesTheRoomBack) {
    Folder folder;
    World w(folder.path);
    u32 n = 0;
    Result<Stored> last = Stored{};
    while ((last = w.write(n, 4u << 20))) ASSERT_LT(++n, 100u);
    EXPECT_EQ(last.code(), Code::NoSpace);
    EXPECT_GE(u64{n} * (4u << 20), kCapacity * 7 / 10); // most of the disk is data
    EXPECT_EQ(w.check(0, 4u << 20), "");
    EXPECT_TRUE(w.write(1000, 4096)); // the small ones may still find room, or not; others are unharmed
    std::vector<BlockId> all;
    for (u32 i = 0; i < n; i++) all.push_back(blockId(i));
    ASSERT_TRUE(runBlocking(*w.ring, w.store->erase(all)));
    EXPECT_EQ(runBlocking(*w.ring, w.store->reader().read(blockId(0), 0, 4096)).code(), Code::NotFound);
    // The same room serves another class.
    for (u32 i = 0; i < 60; i++) ASSERT_TRUE(w.write(2000 + i, 1u << 20)) << i;
    EXPECT_EQ(w.check(2059, 1u << 20), "");
    EXPECT_FALSE(w.store->health().readOnly());
}

TEST(Store, AnErasedBlocksSlotIsNotReusedWhileItIsRead) {
    Folder folder;
    World w(folder.path);
    const u32 length = 1u << 20;
    ASSERT_TRUE(w.write(1, length));
    for (u32 round = 0; round < 20; round++) {
        // A read and the erasure are under way together; then another block takes the next slot.
        struct Both {
            static Task<bool> run(Store& store, u32 n) {
                bool good = false;
                TaskGroup group;
                group.spawn(readIt(store, n, good));
                std::vector<BlockId> ids{blockId(n)};
                (void)co_await store.erase(ids);
                const BlockId next = blockId(n + 1);
                const Buffer data = bytesOf(n + 1, 1u << 20);
                std::vector<u64> sums = sumsOf(next, data, 0, 1u << 20);
                const auto written = co_await store.writer().write(next, sumOf(next, data), data, sums, 1);
                co_await group.all();
                co_return good&& written;
            }
            static Task<> readIt(Store& store, u32 n, bool& good) {
                const auto r = co_await store.reader().read(blockId(n), 0, 1u << 20);
                good = r && firstBadPage(blockId(n), 0, r->data.data(), r->sums) == r->sums.size();
            }
        };
        ASSERT_TRUE(runBlocking(*w.ring, Both::run(*w.store, 1 + round)));
    }
    EXPECT_EQ(w.check(21, length), "");
}

TEST(Store, ManyBlocksShareTheirSyncs) {
    Folder folder;
    World w(folder.path, 8u << 20);
    struct Many {
        static Task<bool> run(Store& store, u32 count) {
            TaskGroup group;
            u32 good = 0;
            for (u32 i = 0; i < count; i++) group.spawn(one(store, i, good));
            co_await group.all();
            co_return good == count;
        }
        static Task<> one(Store& store, u32 n, u32& good) {
            const u32 length = n % 3 == 0 ? 8192 : 128u << 10;
            const Buffer data = bytesOf(n, length);
            std::vector<u64> sums = sumsOf(blockId(n), data, 0, length);
            const auto r = co_await store.writer().write(blockId(n), sumOf(blockId(n), data), data, sums, 1);
            good += r.has_value();
        }
    };
    ASSERT_TRUE(runBlocking(*w.ring, Many::run(*w.store, 200)));
    for (u32 n = 0; n < 200; n++) ASSERT_EQ(w.check(n, n % 3 == 0 ? 8192 : 128u << 10), "");
}

TEST(Store, AskedAboutUntilItsFateIsKnown) {
    Folder folder;
    {
        World w(folder.path);
        for (u32 n = 0; n < 4; n++) ASSERT_TRUE(w.write(n, 4096));
        EXPECT_TRUE(w.store->unsettled().toAsk(kHour, kHour, 10).empty());
        EXPECT_EQ(w.store->unsettled().toAsk(0, kHour, 10).size(), 4u);
        EXPECT_TRUE(w.store->unsettled().toAsk(0, kHour, 10).empty()); // asked: not again for an hour
        EXPECT_EQ(w.store->unsettled().toAsk(0, 0, 2).size(), 2u);
        ASSERT_TRUE(runBlocking(*w.ring, w.store->unsettled().settle({blockId(0), blockId(1)})));
        EXPECT_EQ(w.store->unsettled().toAsk(0, 0, 10).size(), 2u);
    }
    World again(folder.path);
    EXPECT_EQ(again.info().unsettled, 2u);
    ASSERT_TRUE(runBlocking(*again.ring, again.store->erase({blockId(2), blockId(3), blockId(77)})));
    EXPECT_EQ(again.info().unsettled, 0u);
    EXPECT_EQ(again.info().blocks, 2u);
}

TEST(Store, ABitThatRotsIsFoundAndItsPageAnsweredAsCorrupt) {
    Folder folder;
    {
        World w(folder.path);
        ASSERT_TRUE(w.write(1, 1u << 20));
    }
    {
        std::fstream f(folder.path + "/segments/000001", std::ios::in | std::ios::out | std::ios::binary);
        f.seekp(70'000);
        const char c = static_cast<char>(f.peek() ^ 1);
        f.seekp(70'000);
        f.put(c);
    }
    World w(folder.path);
    EXPECT_FALSE(*runBlocking(*w.ring, w.store->reader().verify(blockId(1))));
    EXPECT_EQ(runBlocking(*w.ring, w.store->reader().read(blockId(1), 70'000 / kPage * kPage, kPage)).code(), Code::Corrupt);
    EXPECT_TRUE(runBlocking(*w.ring, w.store->reader().read(blockId(1), 0, kPage))) << "whoever needs the rest can have it";
    EXPECT_EQ(w.info().bad, 1u);
}

// A child writes blocks and says which are durable; it is killed in the middle; what it said is there, whole,
// and whatever else is there is whole too.
TEST(Store, KilledAtAnyMomentItKeepsWholeBlocksOrNone) {
    for (int round = 0; round < 6; round++) {
        Folder folder;
        int pipe_fds[2];
        ASSERT_EQ(pipe(pipe_fds), 0);
        auto lengthOf = [](u32 n) { return n % 4 == 0 ? 8192u : n % 4 == 1 ? 256u << 10 : n % 4 == 2 ? 1u << 20 : 2u << 20; };
        const pid_t child = fork();
        if (child == 0) {
            close(pipe_fds[0]);
            World w(folder.path, 8u << 20);
            for (u32 n = 0; n < 100'000; n++) {
                if (!w.write(n, lengthOf(n))) _exit(1);
                if (::write(pipe_fds[1], &n, sizeof n) != sizeof n) _exit(1);
                if (n >= 20 && !runBlocking(*w.ring, w.store->erase({blockId(n - 20)}))) _exit(1);
            }
            _exit(0);
        }
        close(pipe_fds[1]);
        u32 last = 0;
        const u32 until = 10 + static_cast<u32>(round) * 13;
        while (last < until) ASSERT_EQ(::read(pipe_fds[0], &last, sizeof last), static_cast<ssize_t>(sizeof last));
        kill(child, SIGKILL);
        waitpid(child, nullptr, 0);
        for (u32 n; ::read(pipe_fds[0], &n, sizeof n) == sizeof n;) last = n;
        close(pipe_fds[0]);

        World w(folder.path);
        for (u32 n = last >= 19 ? last - 19 : 0; n <= last; n++)
            ASSERT_EQ(w.check(n, lengthOf(n)), "") << "block " << n << " of " << last;
        auto all = runBlocking(*w.ring, w.store->index().list(BlockId{}, 4096));
        ASSERT_TRUE(all);
        EXPECT_LE(all->size(), 22u);
        for (const auto& b : *all) ASSERT_EQ(w.check(b.id.n, b.length), "");
        for (u32 n = 0; n < 30; n++) ASSERT_TRUE(w.write(1'000'000 + n, 1u << 20)); // and goes on
    }
}

TEST(Disk, IsNeverMadeByOpeningIt) {
    Folder folder;
    const auto opened = Disk::open(folder.path, kCluster);
    ASSERT_FALSE(opened);
    EXPECT_NE(opened.error().detail.find("skua-blocks format"), std::string::npos);
}

TEST(Disk, IsRefusedToAnotherClusterAndToASecondProcessByNames) {
    Folder folder;
    ASSERT_TRUE(Disk::format(folder.path, kCluster, kCapacity));
    EXPECT_EQ(Disk::format(folder.path, kCluster, kCapacity).code(), Code::Exists);
    const auto foreign = Disk::open(folder.path, ClusterId{0x99});
    ASSERT_FALSE(foreign);
    EXPECT_NE(foreign.error().detail.find("0000000000001234"), std::string::npos);
    EXPECT_NE(foreign.error().detail.find("0000000000000099"), std::string::npos);
    auto mine = Disk::open(folder.path, kCluster);
    ASSERT_TRUE(mine);
    const auto second = Disk::open(folder.path, kCluster);
    ASSERT_EQ(second.code(), Code::Busy);
    EXPECT_NE(second.error().detail.find(std::to_string(getpid())), std::string::npos);
}

TEST(Inspect, KeepsItsFindingsOutOfTheJson) {
    Folder folder;
    ASSERT_TRUE(Disk::format(folder.path, kCluster, kCapacity));
    {
        const auto index = Index::open(folder.path);
        ASSERT_TRUE(index);
        const std::vector<IndexChange> stray{{blockKey(kUnsettledTable, blockId(1)), std::string(), false}};
        ASSERT_TRUE((*index)->commit(stray));
    }
    for (const bool json : {false, true}) {
        testing::internal::CaptureStdout();
        testing::internal::CaptureStderr();
        const int status = inspect({.dir = folder.path, .json = json});
        const std::string err = testing::internal::GetCapturedStderr(), out = testing::internal::GetCapturedStdout();
        EXPECT_EQ(status, 1);
        EXPECT_TRUE(out.starts_with(json ? "{" : "wrong: ")) << out;
        EXPECT_TRUE(out.ends_with(json ? "\"wrong\": 1}\n" : "wrong=1\n")) << out;
        EXPECT_EQ(err.contains("wrong: "), json) << err;
    }
}

TEST(Disk, KeepsItsIdentity) {
    Folder folder;
    ASSERT_TRUE(Disk::format(folder.path, kCluster, kCapacity));
    u64 uuid = 0;
    {
        auto disk = Disk::open(folder.path, kCluster);
        ASSERT_TRUE(disk);
        uuid = disk->info().uuid;
        DiskFormat format = disk->info();
        format.service = BlockServiceId{9};
        format.incarnation = Incarnation{2};
        ASSERT_TRUE(disk->write(format));
    }
    auto disk = Disk::open(folder.path, kCluster);
    ASSERT_TRUE(disk);
    EXPECT_EQ(disk->info().service, BlockServiceId{9});
    EXPECT_EQ(disk->info().incarnation, Incarnation{2});
    EXPECT_EQ(disk->info().uuid, uuid);
    EXPECT_EQ(disk->info().capacity, kCapacity);
}

TEST(Disk, OpensEveryFormatSinceTheFirstReleaseAndKeepsItsNumberUntilItIsRaised) {
    Folder folder;
    ASSERT_TRUE(Disk::format(folder.path, kCluster, kCapacity));
    for (u32 level = kOldestLevel; level <= kLevel; level++) {
        auto disk = Disk::open(folder.path, kCluster);
        ASSERT_TRUE(disk) << disk.error().message();
        EXPECT_EQ(disk->info().version, std::max(kOldestLevel, level - 1)) << "the disk is new, or was raised before";
        DiskFormat format = disk->info();
        format.version = level;
        ASSERT_TRUE(disk->write(format));
    }
    auto disk = Disk::open(folder.path, kCluster);
    ASSERT_TRUE(disk) << disk.error().message();
    EXPECT_EQ(disk->info().version, kLevel);
    DiskFormat future = disk->info();
    future.version++;
    EXPECT_FALSE(disk->write(future)) << "this process could not open it again";
}

TEST(Disk, AFolderWithOtherThingsIsNotFormattedAndAFutureFormatIsRefused) {
    Folder folder;
    std::ofstream(folder.path + "/thesis.txt") << "dear";
    EXPECT_EQ(Disk::format(folder.path, kCluster, kCapacity).code(), Code::NotEmpty);
    std::filesystem::remove(folder.path + "/thesis.txt");
    ASSERT_TRUE(Disk::format(folder.path, kCluster, kCapacity));
    std::filesystem::remove(folder.path + "/LOCK");
    std::ofstream(folder.path + "/FORMAT") << "kind = skua-blocks\nversion = " << kLevel + 1 << "\n";
    const auto opened = Disk::open(folder.path, kCluster);
    ASSERT_FALSE(opened);
    EXPECT_NE(opened.error().detail.find("has format " + std::to_string(kLevel + 1)), std::string::npos) << opened.error().detail;
    EXPECT_NE(opened.error().detail.find("formats 2 to " + std::to_string(kLevel)), std::string::npos) << opened.error().detail;
    EXPECT_FALSE(std::filesystem::exists(folder.path + "/LOCK")) << "nothing in it changes";
    std::ofstream(folder.path + "/FORMAT") << "kind = skua-shard\nversion = 1\n";
    EXPECT_FALSE(Disk::open(folder.path, kCluster));
}

} // namespace
} // namespace skua::blocks
