#include <fstream>
#include "blocks/cache_size.h"
#include "tests/unit/support/store_world.h"

namespace skua::blocks {
namespace {

constexpr u32 kMib = 1u << 20;

// A disk whose cache has the 64 MiB of StoreOptions, and is empty.
struct Reading : testing::Test {
    void write(u32 n, u32 length) {
        ASSERT_TRUE(w.write(n, length));
        expected[n] = bytesOf(n, length);
    }
    Task<> readOne(u32 n, u32 offset, u32 length, bool& right) {
        const auto pages = co_await w.store->reader().read(blockId(n), offset, length, shared);
        right = right && pages && pages->data.view() == expected[n].view().substr(offset, length) &&
                firstBadPage(blockId(n), offset / kPage, pages->data.data(), pages->sums) == length / kPage;
    }
    bool read(u32 n, u32 offset, u32 length) {
        bool right = true;
        runBlocking(*w.ring, readOne(n, offset, length, right));
        return right;
    }
    bool readAll(u32 n) {
        bool right = true;
        const auto length = static_cast<u32>(expected[n].size());
        for (u32 at = 0; at < length; at += kMib) right = read(n, at, std::min(kMib, length - at)) && right;
        return right;
    }
    struct Range {
        u32 n, offset, length;
    };
    Task<bool> readTogether(std::vector<Range> ranges) {
        bool right = true;
        TaskGroup readers;
        for (const Range& r : ranges) readers.spawn(readOne(r.n, r.offset, r.length, right));
        co_await readers.all();
        co_return right;
    }
    void flipOnDisk(u64 at) const {
        std::fstream f(folder.path + "/segments/000001", std::ios::in | std::ios::out | std::ios::binary);
        f.seekg(static_cast<std::streamoff>(at));
        const char c = static_cast<char>(f.peek() ^ 1);
        f.seekp(static_cast<std::streamoff>(at));
        f.put(c);
    }
    CacheFigures figures() const { return w.store->reader().cacheFigures(); }

    Folder folder;
    World w{folder.path};
    std::map<u32, Buffer> expected;
    MakeBuffer shared;
};

TEST_F(Reading, ABlockUpToARunCostsOneRequestWithItsSums) {
    u32 n = 0;
    for (const u32 length : {200u << 10, 800u << 10, kMib, kMib + kPage, 4 * kMib, kRunBytes}) {
        write(++n, length);
        const CacheFigures before = figures();
        EXPECT_TRUE(readAll(n));
        EXPECT_EQ(figures().fetches - before.fetches, 1u) << length;
        EXPECT_EQ(figures().fetched_bytes - before.fetched_bytes, storedBytes(length));
    }
}

TEST_F(Reading, TheLargestBlockCostsARequestForEachRunAndOneForItsSums) {
    write(1, kMaxBlock);
    EXPECT_TRUE(readAll(1));
    EXPECT_EQ(figures().fetches, 3u);
}

TEST_F(Reading, ASmallBlockThatIsReadInPartsCostsOneRequest) {
    write(1, 200u << 10);
    EXPECT_TRUE(read(1, 0, 128u << 10) && read(1, 128u << 10, 72u << 10));
    EXPECT_EQ(figures().fetches, 1u);
}

TEST_F(Reading, ARandomPageCostsItselfAndTheSumsOnce) {
    write(1, 4 * kMib);
    for (int round = 0; round < 3; round++) EXPECT_TRUE(read(1, 2 * kMib, kPage) && read(1, 0, kPage));
    EXPECT_EQ(figures().fetched_bytes, 2 * kPage + sumsBytes(4 * kMib / kPage));
    EXPECT_EQ(figures().hit_bytes, 4 * kPage);
}

TEST_F(Reading, ReadersOfTheSamePagesShareARequestInAnyOrder) {
    write(1, 4 * kMib);
    std::vector<Range> ranges;
    for (int reader = 0; reader < 8; reader++)
        for (const u32 piece : {2, 0, 3, 1}) ranges.push_back({1, piece * kMib, kMib});
    EXPECT_TRUE(runBlocking(*w.ring, readTogether(ranges)));
    EXPECT_EQ(figures().fetches, 1u);
}

TEST_F(Reading, AnyRangesGiveTheRightBytes) {
    constexpr u32 kLength = 2 * kMib + 5 * kPage, kPages = kLength / kPage;
    write(1, kLength);
    Random random(1);
    for (int round = 0; round < 100; round++) {
        if (round % 3 == 0) w.store->reader().forget(blockId(1));
        shared = round % 2 == 0 ? MakeBuffer() : MakeBuffer(Buffer::allocate);
        std::vector<Range> ranges;
        for (int i = 0; i < 6; i++) {
            const auto first = static_cast<u32>(random.next() % kPages);
            const auto pages = static_cast<u32>(1 + random.next() % std::min(kPages - first, i % 3 == 2 ? 256u : 40u));
            ranges.push_back({1, first * kPage, pages * kPage});
        }
        ASSERT_TRUE(runBlocking(*w.ring, readTogether(ranges))) << round;
    }
}

TEST_F(Reading, SharedMemoryIsFilledByTheDiskAndNeverCached) {
    write(1, 2 * kMib);
    std::vector<Buffer> given;
    shared = [&](std::size_t size) { return given.emplace_back(Buffer::allocate(size)); };
    EXPECT_TRUE(read(1, kMib, kMib));
    EXPECT_EQ(figures().fetches, 1u) << "the sums come with the last piece";
    EXPECT_TRUE(read(1, 0, kMib));
    EXPECT_LT(figures().bytes, kMib);
    for (int round = 0; round < 3; round++) {
        for (const Buffer& buffer : given) std::memset(buffer.data(), 0, buffer.size());
        EXPECT_TRUE(readAll(1));
    }
    EXPECT_EQ(figures().fetches, 3u) << "what is read again is cached";
}

TEST_F(Reading, APageThatIsWrongInTheCacheIsNotServedTwice) {
    write(1, kMib);
    runBlocking(*w.ring, w.store->reader().read(blockId(1), 0, kMib))->data.data()[5 * kPage] ^= 1; // the cache's own bytes
    EXPECT_TRUE(read(1, 5 * kPage, kPage));

    w.store->reader().forget(blockId(1));
    flipOnDisk(100);
    EXPECT_FALSE(read(1, 0, kPage));
    flipOnDisk(100); // the fault was in the cable
    EXPECT_TRUE(read(1, 0, kPage));
    EXPECT_EQ(w.info().errors, 0u);
}

TEST_F(Reading, VerifyingReadsTheDiskAndAMarkEmptiesTheCache) {
    write(1, kMib);
    EXPECT_TRUE(readAll(1));
    flipOnDisk(100);
    EXPECT_TRUE(readAll(1));
    EXPECT_FALSE(*runBlocking(*w.ring, w.store->reader().verify(blockId(1))));
    EXPECT_EQ(figures().bytes, 0u);
    EXPECT_EQ(runBlocking(*w.ring, w.store->reader().read(blockId(1), 0, kPage)).code(), Code::Corrupt);
}

TEST_F(Reading, DamagedSumsAreNotKept) {
    write(1, kMib);
    flipOnDisk(kMib);
    EXPECT_FALSE(read(1, 0, kPage));
    flipOnDisk(kMib);
    EXPECT_TRUE(read(1, 0, kPage));
    EXPECT_EQ(w.info().errors, 0u);
}

TEST_F(Reading, PagesAreNotServedIfTheSumsAreNotTheBlocks) {
    write(1, kMib);
    flipOnDisk(kMib);
    EXPECT_EQ(runBlocking(*w.ring, w.store->reader().read(blockId(1), kPage, kPage)).code(), Code::Busy);
}

TEST_F(Reading, AFailedReadAheadDoesNotFailTheRead) {
    write(1, 4 * kMib);
    EXPECT_TRUE(read(1, 0, kPage)); // the sums are known
    std::filesystem::resize_file(folder.path + "/segments/000001", 3 * kMib);
    EXPECT_TRUE(read(1, kMib, kMib));
    EXPECT_EQ(w.info().errors, 0u);
}

TEST_F(Reading, AnErasedBlockLeavesTheCache) {
    write(1, kMib);
    EXPECT_TRUE(readAll(1));
    ASSERT_TRUE(runBlocking(*w.ring, w.store->erase({blockId(1)})));
    EXPECT_EQ(figures().bytes, 0u);
}

ExtentPtr addTo(BlockCache& cache, u32 n, u32 length) {
    const auto extent = std::make_shared<Extent>(blockId(n), 0, length);
    cache.add(extent);
    return extent;
}

TEST(BlockCache, AScanStaysWithinTheLimitAndSparesWhatIsPopular) {
    BlockCache cache(16 * kMib);
    for (u32 n = 0; n < 8; n++) cache.touch(*addTo(cache, n, kMib), true);
    for (u32 n = 100; n < 200; n++) {
        cache.touch(*addTo(cache, n, kMib), false);
        ASSERT_LE(cache.bytes(), cache.limit());
    }
    for (const u32 n : {0, 7, 199}) EXPECT_EQ(cache.find(blockId(n), 0, kPage).size(), 1u) << n;
    for (u32 n = 200; n < 300; n++) cache.touch(*addTo(cache, n, kMib), true);
    EXPECT_TRUE(cache.find(blockId(0), 0, kPage).empty()) << "what is popular now replaces what was";
    EXPECT_LE(cache.bytes(), cache.limit());
}

TEST(PieceMemory, ReusesItsBuffersAndReturnsOnlyUnusedOnes) {
    PieceMemory memory(u64{64} * kMib);
    for (int i = 0; i < 100; i++) (void)memory.take();
    EXPECT_EQ(memory.residentBytes(), kMib);
    std::vector<Buffer> held(40);
    for (Buffer& buffer : held) buffer = memory.take();
    held.resize(20);
    for (const Buffer& buffer : held) buffer.data()[0] = 1;
    memory.shrinkTo(0);
    EXPECT_EQ(memory.residentBytes(), 20 * kMib);
    for (const Buffer& buffer : held) EXPECT_EQ(buffer.data()[0], 1);
}

u32 plannedBytes(ReadPlanner& planner, u32 n, u32 piece, u64 loading_bytes = 0) {
    const ReadPlan plan = planner.plan({blockId(n), 4 * kMib, piece * kMib, kMib}, loading_bytes);
    return plan.to - plan.from;
}

TEST(ReadPlanner, StopsReadingAheadForRandomReadersAndResumesForSequentialOnes) {
    ReadPlanner planner(u64{64} * kMib);
    u32 bytes = 0;
    for (u32 n = 0; n < 200; n++) bytes += plannedBytes(planner, n, n % 4);
    EXPECT_LE(bytes, 220 * kMib);
    for (u32 n = 200; n < 204; n++)
        for (u32 piece = 0; piece < 4; piece++) plannedBytes(planner, n, piece);
    EXPECT_EQ(plannedBytes(planner, 204, 0), 4 * kMib);
    EXPECT_EQ(plannedBytes(planner, 205, 0, u64{16} * kMib), kMib) << "too much is on its way";
}

TEST(ReadPlanner, DoesNotReadAheadOnAVerySlowDisk) {
    ReadPlanner planner(u64{64} * kMib);
    planner.noteFetched(kPage, 20 * kMillisecond);
    EXPECT_EQ(plannedBytes(planner, 1, 0), 4 * kMib);
    planner.noteFetched(4 * kMib, 2 * kSecond);
    EXPECT_EQ(plannedBytes(planner, 2, 0), kMib);
    for (int i = 0; i < 8; i++) planner.noteFetched(kMib, 50 * kMillisecond);
    EXPECT_EQ(plannedBytes(planner, 3, 0), 4 * kMib);
}

TEST(CacheSize, ComesFromTheFlagTheConfigurationOrTheMemory) {
    constexpr u64 kMemory = u64{16} << 30;
    const auto bytes = [](const char* flag, const char* text) { return cacheBytes(flag, *Config::parse(text, "f"), kMemory); };
    EXPECT_EQ(*bytes("", ""), 1024 * kMib);
    EXPECT_EQ(*bytes("", "disks = 8"), 128 * kMib);
    EXPECT_EQ(*bytes("", "disks = 1"), 256 * kMib);
    EXPECT_EQ(*bytes("", "block_cache = 2G"), 2048 * kMib);
    EXPECT_EQ(*bytes("0", "block_cache = 2G"), 0u);
    EXPECT_EQ(*bytes("100", ""), 100 * kMib);
    EXPECT_TRUE(bytes("", "block_cache = much").error().detail.starts_with("f: `block_cache`: "));
    EXPECT_TRUE(bytes("1T", "").error().detail.starts_with("--cache-mib: 1 TiB is more than"));
}

TEST(CacheSize, RespectsTheLimitOfAControlGroup) {
    Folder root;
    const auto put = [&](const std::string& path, const char* text) {
        std::filesystem::create_directories(std::filesystem::path(root.path + path).parent_path());
        std::ofstream(root.path + path) << text;
    };
    put("/proc/self/cgroup", "4:memory:/old\n0::/a/b\n");
    put("/sys/fs/cgroup/a/b/memory.max", "max\n");
    put("/sys/fs/cgroup/a/memory.max", "2000000\n");
    EXPECT_EQ(usableMemory(root.path), 2'000'000u);
    put("/sys/fs/cgroup/memory/memory.limit_in_bytes", "1000000\n");
    EXPECT_EQ(usableMemory(root.path), 1'000'000u);
}

} // namespace
} // namespace skua::blocks
