// A scan of RocksDB's rows is whole, or says that it is not, whichever file cannot be read.
#include <gtest/gtest.h>
#include <rocksdb/db.h>
#include <unistd.h>
#include <filesystem>
#include <fstream>
#include "blocks/store/index/index.h"
#include "core/base/random.h"
#include "core/store/erased_ranges.h"
#include "core/store/kv_rocksdb.h"

namespace skua::store {
namespace {

using Rows = std::map<std::string, std::string>;

// Of three groups: a, b from 300 on, c from 400 on.
std::string key(int i) { return (i < 300 ? "a" : i < 400 ? "b" : "c") + std::to_string(100'000 + i); }

std::vector<std::filesystem::path> filesOf(const std::string& dir) {
    std::vector<std::filesystem::path> all;
    for (const auto& file : std::filesystem::directory_iterator(dir))
        if (file.path().extension() == ".sst") all.push_back(file.path());
    return all;
}
void flip(const std::filesystem::path& path, u64 at) {
    std::fstream file(path, std::ios::in | std::ios::out | std::ios::binary);
    file.seekg(static_cast<std::streamoff>(at));
    const int was = file.get();
    file.seekp(static_cast<std::streamoff>(at));
    file.put(static_cast<char>(was ^ 1));
}

class RocksdbScans : public testing::Test {
protected:
    RocksdbScans() : dir(testing::TempDir() + "/rocksdb_scan_" + std::to_string(::getpid())) {
        std::filesystem::remove_all(dir);
        rocksdb::Options o;
        o.create_if_missing = true;
        o.target_file_size_base = 32 << 10; // a level of several files without a gigabyte of rows
        o.compression = rocksdb::kNoCompression;
        rocksdb::DB* db = nullptr;
        EXPECT_TRUE(rocksdb::DB::Open(o, dir, &db).ok());
        const std::unique_ptr<rocksdb::DB> closed(db);
        for (int i = 0; i < kRows; i++) EXPECT_TRUE(db->Put({}, key(i), std::string(400, 'v')).ok());
        EXPECT_TRUE(db->Flush({}).ok());
        rocksdb::CompactRangeOptions anew; // and not only moved down
        anew.bottommost_level_compaction = rocksdb::BottommostLevelCompaction::kForce;
        EXPECT_TRUE(db->CompactRange(anew, nullptr, nullptr).ok());
    }
    ~RocksdbScans() override { std::filesystem::remove_all(dir); }

    static Rows read(const Reader& rows, const std::string& from = {}, const std::string& to = {}) {
        Rows all;
        rows.scan(from, to, [&](std::string_view k, std::string_view v) { return all.emplace(k, v), true; });
        return all;
    }

    static constexpr int kRows = 1000;
    const std::string dir;
};

TEST_F(RocksdbScans, AFileThatCannotBeReadIsToldWhereverItStandsInItsLevel) {
    {
        auto kv = KvRocksdb::open(dir);
        ASSERT_TRUE((*kv)->replace("b", "c", {{key(350), "new"}}));
        ASSERT_TRUE((*kv)->flush());
    }
    Rows whole;
    {
        auto kv = KvRocksdb::open(dir);
        whole = read(**kv);
        ASSERT_FALSE((*kv)->failed());
    }
    ASSERT_EQ(whole.size(), kRows - 99u);
    const auto all = filesOf(dir);
    ASSERT_GT(all.size(), 8u);
    int told = 0;
    for (const auto& file : all)
        for (const u64 at : {u64{20}, std::filesystem::file_size(file) / 2, std::filesystem::file_size(file) - 1200}) {
            flip(file, at);
            if (auto kv = KvRocksdb::open(dir)) { // else it has been told
                const Rows rows = read(**kv);
                told += (*kv)->failed();
                EXPECT_TRUE((*kv)->failed() || rows == whole) << file << " at " << at << ": " << rows.size() << " rows";
                const auto snapshot = (*kv)->snapshot();
                const Rows part = read(*snapshot, key(250), key(900));
                EXPECT_TRUE(snapshot->failed() || part == Rows(whole.lower_bound(key(250)), whole.lower_bound(key(900))))
                    << file << " at " << at << ": " << part.size() << " rows";
            }
            flip(file, at);
        }
    EXPECT_GT(told, 16);
}

// Long runs are erased, and rows are written into them again. Every other read may use only the cache.
TEST_F(RocksdbScans, JumpsOverErasedRowsAndCachedReadsNeverChangeAnAnswer) {
    const auto kv = std::move(KvRocksdb::open(dir, {.memtable_bytes = 64 << 10, .cache_bytes = 256 << 10}).value());
    Rows expected = read(*kv);
    Random random(1);
    int missed = 0, cached = 0;
    for (int step = 0; step < 3000; step++) {
        Batch batch;
        const auto first = static_cast<int>(random.below(kRows)),
                   count = static_cast<int>(random.oneIn(20) ? random.below(400) : 1);
        const bool erases = random.oneIn(2);
        for (int i = first; i < std::min(kRows, first + count); i++) {
            if (erases) batch.erase(key(i)), expected.erase(key(i));
            else batch.put(key(i), expected[key(i)] = std::string(random.oneIn(50) ? 9000 : random.below(3) * 200, 'w'));
        }
        ASSERT_TRUE(kv->write(batch));
        const auto [low, high] =
            std::minmax({key(static_cast<int>(random.below(kRows))), key(static_cast<int>(random.below(kRows)))});
        if (step % 2 == 0) kv->beginCachedOnly();
        const std::optional<std::string> one = kv->get(low);
        const Rows some = step % 4 == 0 ? Rows() : read(*kv, low, high);
        const bool miss = kv->endCachedOnly();
        ASSERT_FALSE(kv->failed());
        missed += miss;
        cached += !miss && step % 2 == 0;
        if (miss) continue;
        ASSERT_EQ(one, expected.contains(low) ? std::optional(expected[low]) : std::nullopt) << step;
        ASSERT_TRUE(step % 4 == 0 || some == Rows(expected.lower_bound(low), expected.lower_bound(high))) << step;
    }
    EXPECT_GT(missed, 20);
    EXPECT_GT(cached, 20);
}

// While a snapshot is open, replaced rows stay in one file with their tombstone.
TEST_F(RocksdbScans, ACachedScanOverReplacedRowsIsWholeOrMisses) {
    const auto kv = std::move(KvRocksdb::open(dir).value());
    Batch before, after;
    for (int i = 0; i < 1000; i++) before.put("d" + key(i), std::string(400, 'o'));
    for (int i = 0; i < 1000; i += 100) after.put("d" + key(i), "new");
    ASSERT_TRUE(kv->write(before));
    const auto snapshot = kv->snapshot();
    ASSERT_TRUE(kv->replace("d", "e", after) && kv->flush());
    ASSERT_TRUE(kv->get("d" + key(0)));
    kv->beginCachedOnly();
    const Rows found = read(*kv, "d", "e");
    EXPECT_TRUE(kv->endCachedOnly() || found.size() == 10) << found.size();
    EXPECT_EQ(read(*kv, "d", "e").size(), 10u);
}

TEST_F(RocksdbScans, AMissingTableIsRefusedWithAdvice) {
    const auto isTable = [](const std::filesystem::path& file) { return file.extension() == ".sst"; };
    const std::vector<std::filesystem::path> files(std::filesystem::directory_iterator(dir), {});
    std::filesystem::remove(*std::ranges::find_if(files, isTable));
    const auto kv = KvRocksdb::open(dir);
    ASSERT_EQ(kv.code(), Code::Corrupt);
    EXPECT_TRUE(kv.error().detail.contains("put the file back")) << kv.error().detail;
}

TEST_F(RocksdbScans, TheSizeOnDiskCountsLargeValuesToo) {
    const auto kv = std::move(KvRocksdb::open(dir).value());
    const u64 before = kv->bytesOnDisk();
    Random random(1);
    std::string noise(60'000, '\0');
    for (char& byte : noise) byte = static_cast<char>(random.next());
    ASSERT_TRUE(kv->write(Batch{{"large", noise}}) && kv->flush());
    EXPECT_GT(before, 0u);
    EXPECT_GE(kv->bytesOnDisk(), before + noise.size());
}

TEST_F(RocksdbScans, APrefetchBringsRowsIntoTheCache) {
    const auto kv = std::move(KvRocksdb::open(dir).value());
    const auto misses = [&] {
        kv->beginCachedOnly();
        (void)kv->get(key(500));
        return kv->endCachedOnly();
    };
    EXPECT_TRUE(misses());
    EXPECT_TRUE(misses());
    EXPECT_TRUE(kv->prefetcher()->get(key(500)));
    EXPECT_FALSE(misses());
}

TEST(ErasedRanges, AreBoundedAndKeepTheGapThatScansUse) {
    ErasedRanges ranges;
    ranges.add("q0", "r");
    for (std::size_t i = 0; i < 3 * ErasedRanges::kMost; i++) {
        ranges.wrote("q" + std::to_string(5'000'000 + i));
        ASSERT_EQ(ranges.skip("q1"), "q5000000");
        ASSERT_LE(ranges.size(), ErasedRanges::kMost);
    }
    EXPECT_EQ(ranges.skip("q5000001"), "q5000001");
}

TEST_F(RocksdbScans, RowsAreWholeWhileFilesComeAndGo) {
    auto kv = KvRocksdb::open(dir, {.memtable_bytes = 64 << 10});
    ASSERT_TRUE(kv) << kv.error().message();
    for (int i = 0; i < kRows; i += 3) {
        ASSERT_TRUE((*kv)->write({{key(i), "v" + std::to_string(i) + std::string(300, 'x')}, {key(kRows + i), "w"}}));
        if (i % 60 == 0) EXPECT_TRUE((*kv)->flush());
        if (i % 9 == 0) EXPECT_EQ(read(**kv, key(100), key(kRows)).size(), kRows - 100u) << i;
    }
    std::size_t rows = 0;
    (*kv)->scan({}, {}, [&](std::string_view k, std::string_view) { // others are looked up, and files change, in the middle of it
        if (++rows % 100 != 0) return true;
        EXPECT_TRUE((*kv)->write({{std::string(k), "again"}}) && (*kv)->flush());
        EXPECT_EQ(read(**kv, key(100), key(200)).size(), 100u);
        return true;
    });
    EXPECT_EQ(rows, kRows + (kRows + 2) / 3u);
    EXPECT_FALSE((*kv)->failed()) << (*kv)->trouble();
}

// A block that the index forgets is one whose slot is given away.
TEST(BlockIndex, AFileThatCannotBeReadIsToldWhereverItStandsInItsLevel) {
    const std::string dir = testing::TempDir() + "/block_index_" + std::to_string(::getpid());
    std::filesystem::remove_all(dir);
    std::filesystem::create_directories(dir);
    constexpr u32 kBlocks = 3000;
    {
        auto index = blocks::Index::open(dir);
        ASSERT_TRUE(index) << index.error().message();
        std::vector<blocks::IndexChange> all;
        for (u32 i = 0; i < kBlocks; i++) {
            BlockId id;
            id.n = i + 1;
            all.push_back({blocks::blockKey(blocks::kBlockTable, id), wire::encode(blocks::BlockRow{}), false});
        }
        ASSERT_TRUE((*index)->commit(all));
    }
    {
        rocksdb::ColumnFamilyOptions o;
        o.target_file_size_base = 16 << 10;
        o.compression = rocksdb::kNoCompression;
        std::vector<rocksdb::ColumnFamilyHandle*> tables;
        rocksdb::DB* db = nullptr;
        ASSERT_TRUE(
            rocksdb::DB::Open({}, dir + "/index", {{rocksdb::kDefaultColumnFamilyName, o}, {"small", o}}, &tables, &db).ok());
        const std::unique_ptr<rocksdb::DB> closed(db);
        rocksdb::CompactRangeOptions anew;
        anew.bottommost_level_compaction = rocksdb::BottommostLevelCompaction::kForce;
        ASSERT_TRUE(db->CompactRange(anew, tables[0], nullptr, nullptr).ok());
        for (auto* table : tables) ASSERT_TRUE(db->DestroyColumnFamilyHandle(table).ok());
    }
    const auto files = filesOf(dir + "/index");
    ASSERT_GT(files.size(), 3u);
    int told = 0;
    for (const auto& file : files) {
        flip(file, 20);
        if (auto index = blocks::Index::open(dir, blocks::Index::For::kLooking)) {
            const auto found = (*index)->list({}, ~0u);
            told += !found;
            EXPECT_TRUE(!found || found->size() == kBlocks) << file << ": " << found->size() << " blocks";
        }
        flip(file, 20);
    }
    EXPECT_GT(told, 0) << "no listing has met the damage";
    std::filesystem::remove_all(dir);
}

} // namespace
} // namespace skua::store
