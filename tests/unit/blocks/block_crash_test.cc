// Power cuts: a store and its RocksDB run on a file system that loses and tears unsynced writes. Each image of a crash must open
// without damage, have all acknowledged blocks, and have no erased or partial ones.
//
// SEED=n chooses other operations and losses. The order in which threads reach the disk is not part of the seed.
// EVERY_SYNC=1 cuts the power before every sync, and not only before some.
#include <fmt/format.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>
#include <atomic>
#include <fstream>
#include "core/store/kv_rocksdb.h"
#include "tests/unit/support/store_world.h"
#include "tests/unit/support/volatile_fs.h"

namespace skua::blocks {
namespace {

constexpr u32 kWriters = 4, kBlocks = 160;
constexpr u64 kTightCapacity = 19u << 20; // 3 MiB besides the reserve, so slots are reused and trimmed all the time
constexpr u64 kSyncsPerCrash = 6;
constexpr u32 kCounted = 256u << 10; // the length of blocks whose syncs are counted

enum class Promise : u8 { kAbsent, kEither, kPresent };
using Promises = std::array<std::atomic<Promise>, kBlocks>; // in memory that the processes share

u32 lengthOf(u32 n) {
    constexpr u32 kPages[] = {1, 2, 3, 4, 17, 20, 33, 70, 129, 256};
    return kPages[Random(n).below(std::size(kPages))] * kPage;
}

Task<> writeAndErase(Store& store, Promises& promises, u32 first, u32 end, Random random) {
    std::vector<u32> mine;
    for (u32 n = first; n < end; n += kWriters) {
        const BlockId id = blockId(n);
        const Buffer data = bytesOf(n, lengthOf(n));
        const std::vector<u64> sums = sumsOf(id, data, 0, lengthOf(n));
        promises[n] = Promise::kEither;
        Result<Stored> stored = Stored{};
        if (n % 3 == 0 && lengthOf(n) > kPage) stored = co_await writeInHalves(store, n, lengthOf(n));
        else stored = co_await store.writer().write(id, sumOf(id, data), data, sums, 1);
        CHECK(stored || stored.code() == Code::NoSpace);
        promises[n] = stored ? Promise::kPresent : Promise::kAbsent;
        if (stored) mine.push_back(n);
        while (mine.size() > 1 + random.below(3)) {
            const u32 victim = mine[random.below(mine.size())];
            std::erase(mine, victim);
            const std::vector<BlockId> ids{blockId(victim)};
            promises[victim] = Promise::kEither;
            const auto erased = co_await store.erase(ids);
            CHECK(erased.has_value());
            promises[victim] = Promise::kAbsent;
        }
    }
}

Task<> runWriters(World& w, Promises& promises, u32 first, u32 end, u64 seed) {
    TaskGroup writers;
    for (u32 n = first; n < first + kWriters; n++)
        writers.spawn(writeAndErase(*w.store, promises, n, end, Random(seed * kBlocks + n)));
    co_await writers.all();
    co_await sleepFor(*w.ring, 150 * kMillisecond); // the idle disk compacts
}

// Returns the first broken promise, or nothing.
std::string examine(const std::string& image, const std::vector<Promise>& promises) {
    World w(image, 0, kCapacity, false);
    if (!w.started) return w.trouble;
    if (auto trouble = w.store->health().damage() + w.store->health().notice(); !trouble.empty()) return trouble;
    for (u32 n = kBlocks; n < kBlocks + 4; n++) // they must not overwrite the others
        if (const auto stored = w.write(n, lengthOf(n)); !stored) return stored.error().message();
    for (u32 n = 0; n < kBlocks; n++) {
        const bool found = w.store->catalog().find(blockId(n)).has_value();
        if (found && promises[n] == Promise::kAbsent) return fmt::format("block {} is back", n);
        if (!found && promises[n] != Promise::kPresent) continue;
        if (const std::string wrong = w.check(n, lengthOf(n)); !wrong.empty()) return fmt::format("block {}: {}", n, wrong);
    }
    return "";
}

class PowerCut : public testing::Test {
protected:
    void SetUp() override {
        ASSERT_NE(shared_, MAP_FAILED);
        ASSERT_TRUE(fs_.mounted() || !std::getenv("SKUA_REQUIRE_MOUNT"));
        if (!fs_.mounted()) GTEST_SKIP() << "FUSE cannot be mounted here";
    }
    void TearDown() override { ::munmap(shared_, sizeof(Promises)); }

    // Returns how many images there are. With `blocks` half done, the store restarts.
    std::size_t takeImages(u32 blocks, u32 format = kFormat) {
        const char* const given = std::getenv("SEED");
        const u64 seed = given ? std::stoull(given) : 1;
        const u64 syncs_per_crash = std::getenv("EVERY_SYNC") ? 1 : kSyncsPerCrash;
        Promises& promises = *new (shared_) Promises();
        const auto user = [&] {
            std::ofstream(point_.path + "/FORMAT").put('\n');
            for (const u32 first : {0u, blocks / 2}) {
                World w(point_.path, kMaxPiece, kTightCapacity, true, format);
                if (rises_ && first > 0) w.store->index().allowJournal();
                runBlocking(*w.ring, runWriters(w, promises, first, first + blocks / 2, seed));
            }
            return true;
        };
        Random random(seed);
        bool begun = false; // a disk that crashes while its index is made has not registered, and starts as a new one
        EXPECT_TRUE(fs_.serve(user, [&] {
            begun |= promises[0] != Promise::kAbsent;
            if (!begun || random.below(syncs_per_crash) != 0) return;
            fs_.writeCrashImage(imagePath(promised_.size()), random);
            promised_.emplace_back(promises.begin(), promises.end());
        }));
        return promised_.size();
    }

    // Runs in a child, because RocksDB's threads would not survive the fork of the next test.
    [[noreturn]] void examineImages() const {
        for (std::size_t i = 0; i < promised_.size(); i++)
            if (const std::string wrong = examine(imagePath(i), promised_[i]); !wrong.empty()) {
                fmt::print(stderr, "image {}: {}\n", i, wrong);
                ::_exit(1);
            }
        ::_exit(0);
    }
    std::string imagePath(std::size_t i) const { return fmt::format("{}/{}", images_.path, i); }

    // Of a store that has written one block already.
    u32 syncsOf(const std::function<bool(World&)>& work) {
        std::atomic<bool>& counting = *new (shared_) std::atomic<bool>(false);
        const auto user = [&] {
            World w(point_.path);
            counting = w.write(0, kCounted).has_value();
            const bool done = counting && work(w);
            counting = false;
            return done;
        };
        u32 syncs = 0;
        EXPECT_TRUE(fs_.serve(user, [&] { syncs += counting; }));
        return syncs;
    }

    bool rises_ = false; // the format, after the restart
    Folder point_, images_;
    test::VolatileFs fs_{point_.path};
    void* shared_ = ::mmap(nullptr, sizeof(Promises), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    std::vector<std::vector<Promise>> promised_; // at the moment of each image
};

TEST_F(PowerCut, KeepsAcknowledgedBlocksAndNoPartialOnes) {
    EXPECT_GE(takeImages(kBlocks), 20u);
    EXPECT_EXIT(examineImages(), testing::ExitedWithCode(0), "");
}

TEST_F(PowerCut, KeepsThemWithoutAJournalAndWhileItIsMade) {
    rises_ = true;
    EXPECT_GE(takeImages(kBlocks, kJournalFormat - 1), 20u);
    EXPECT_EXIT(examineImages(), testing::ExitedWithCode(0), "");
}

TEST_F(PowerCut, ABlockOfOnePieceCostsOneSync) {
    EXPECT_EQ(syncsOf([](World& w) { return w.write(1, kCounted) && w.write(2, kCounted) && w.write(3, kPage); }), 3u);
}

TEST_F(PowerCut, CommitsThatComeTogetherShareOneSync) {
    struct Many {
        static Task<bool> run(Store& store) {
            TaskGroup all;
            for (u32 n = 1; n <= 16; n++) all.spawn(one(store, n));
            co_await all.all();
            co_return store.catalog().size() == 17;
        }
        static Task<> one(Store& store, u32 n) {
            const Buffer data = bytesOf(n, kPage);
            const std::vector<u64> sums = sumsOf(blockId(n), data, 0, kPage);
            (void)co_await store.writer().write(blockId(n), sumOf(blockId(n), data), data, sums, 1);
        }
    };
    EXPECT_EQ(syncsOf([](World& w) { return runBlocking(*w.ring, Many::run(*w.store)); }), 1u);
}

TEST_F(PowerCut, AMissingSyncOfTheJournalIsDetected) {
    fs_.ignoreSyncsOf("journal");
    takeImages(kBlocks / 4);
    EXPECT_EXIT(examineImages(), testing::ExitedWithCode(1), "image");
}

TEST_F(PowerCut, AMissingSyncOfDataIsDetected) {
    fs_.ignoreSyncsOf("segments/");
    takeImages(kBlocks / 4);
    EXPECT_EXIT(examineImages(), testing::ExitedWithCode(1), "image");
}

TEST_F(PowerCut, AMissingSyncOfTheIndexIsDetected) {
    fs_.ignoreSyncsOf(".log");
    takeImages(kBlocks / 4);
    EXPECT_EXIT(examineImages(), testing::ExitedWithCode(1), "image");
}

std::size_t manifestsIn(const std::string& folder) {
    std::size_t count = 0;
    for (const auto& file : std::filesystem::directory_iterator(folder))
        count += file.path().filename().string().starts_with("MANIFEST");
    return count;
}

// A flush adds a record to the MANIFEST. Long keys make that record span several sectors, so that a power cut can tear it.
class PowerCutDuringFlush : public PowerCut {
protected:
    static constexpr u32 kFlushes = 3;
    static std::string keyOf(u32 n) { return std::string(2000, 'k') + std::to_string(n); }

    // `use` sets its argument once the database exists. `opens` gets each image from then on.
    void check(u32 per_sync, const std::function<bool(std::atomic<bool>&)>& use,
               const std::function<Result<>(const std::string&)>& opens) {
        std::atomic<bool>& made = *new (shared_) std::atomic<bool>(false);
        Random random(1);
        std::size_t images = 0;
        const auto crash = [&] {
            for (u32 i = 0; made && i < per_sync; i++) fs_.writeCrashImage(imagePath(images++), random);
        };
        ASSERT_TRUE(fs_.serve([&] { return use(made); }, crash)) << "a write failed, or old MANIFEST files stayed";
        ASSERT_GE(images, kFlushes * per_sync);
        const auto openAll = [&] {
            for (std::size_t i = 0; i < images; i++)
                if (const auto opened = opens(imagePath(i)); !opened) {
                    fmt::print(stderr, "image {}: {}\n", i, opened.error().message());
                    ::_exit(1);
                }
            ::_exit(0);
        };
        EXPECT_EXIT(openAll(), testing::ExitedWithCode(0), "");
    }
};

TEST_F(PowerCutDuringFlush, TheIndexOfADiskOpens) {
    const auto use = [&](std::atomic<bool>& made) {
        auto index = Index::open(point_.path);
        bool fine = made = index.has_value();
        for (u32 n = 0; fine && n < kFlushes; n++) {
            const std::vector<IndexChange> changes{{keyOf(n), "value", false}};
            fine = (*index)->commit(changes) && (*index)->compactSmall(); // it flushes both tables
        }
        return fine && manifestsIn(point_.path + "/index") <= 2;
    };
    check(2, use, [](const std::string& image) -> Result<> {
        TRY(const auto index, Index::open(image, Index::For::kServing));
        if (!index->damage().empty()) return Error(Code::Corrupt, index->damage());
        return Ok{};
    });
}

TEST_F(PowerCutDuringFlush, TheRowsOfAMetadataServerOpen) {
    const auto use = [&](std::atomic<bool>& made) {
        auto kv = store::KvRocksdb::open(point_.path + "/rows");
        bool fine = made = kv.has_value();
        for (u32 n = 0; fine && n < kFlushes; n++) fine = (*kv)->write({{keyOf(n), "value"}}) && (*kv)->flush();
        return fine && manifestsIn(point_.path + "/rows") <= 2;
    };
    check(4, use, [](const std::string& image) -> Result<> {
        TRY_OK(store::KvRocksdb::open(image + "/rows"));
        return Ok{};
    });
}

} // namespace
} // namespace skua::blocks
