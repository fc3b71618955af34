#include "core/store/kv_rocksdb.h"

#include <rocksdb/cache.h>
#include <rocksdb/db.h>
#include <rocksdb/filter_policy.h>
#include <rocksdb/perf_level.h>
#include <rocksdb/slice_transform.h>
#include <rocksdb/table.h>
#include <rocksdb/write_batch.h>
#include <atomic>
#include <cerrno>
#include <cstring>
#include <utility>
#include "core/base/check.h"
#include "core/store/rocksdb_log.h"
#include "core/store/rocksdb_scan.h"
#include "core/store/room_files.h"

namespace skua::store {

namespace {
constexpr std::size_t kTablePrefix = 5; // a group's number and a table's letter

// RocksDB gives the error of fcntl() only as text. A file system without locks answers with neither of these two.
bool isLockedByAnother(const rocksdb::Status& status) {
    const std::string said = status.ToString();
    return said.contains(" lock file: ") && (said.ends_with(std::strerror(EAGAIN)) || said.ends_with(std::strerror(EACCES)));
}
} // namespace

struct KvRocksdb::Database {
    Database(const std::string& dir, RocksdbOptions o) : options(o), files(dir) {}
    ~Database() { files.end(); }
    Database(const Database&) = delete;

    const RocksdbOptions options;
    RoomFiles files; // outlives db
    std::unique_ptr<rocksdb::DB> db;
    std::atomic<std::size_t> written = 0; // since it waits for room
};

void KvRocksdb::prepareThread() { rocksdb::SetPerfLevel(rocksdb::PerfLevel::kDisable); }

Result<std::unique_ptr<KvRocksdb>> KvRocksdb::open(const std::string& dir, RocksdbOptions options) {
    prepareThread();
    rocksdb::Options o;
    o.create_if_missing = true;
    o.write_buffer_size = options.memtable_bytes;
    o.max_write_buffer_number = 3;
    o.max_background_jobs = 2;
    // Half of what an operation looks up is not there: the filter answers that without a walk through the memtable.
    o.memtable_prefix_bloom_size_ratio = 0.05;
    o.memtable_whole_key_filtering = true;
    // A turn's rows come sorted: each is looked for from where the last one of its table went.
    o.memtable_insert_with_hint_prefix_extractor.reset(rocksdb::NewFixedPrefixTransform(kTablePrefix));
    o.allow_concurrent_memtable_write = options.several_writers;
    o.statistics = RocksdbScan::missCounter();
    o.max_open_files = static_cast<int>(options.open_files);
    o.max_manifest_file_size = kManifestBytes;
    o.keep_log_file_num = 2;
    o.info_log_level = rocksdb::WARN_LEVEL;
    o.max_log_file_size = 4u << 20;
    o.compression = rocksdb::kLZ4Compression;
    o.level_compaction_dynamic_level_bytes = true;
    // New rows lie all over the keys, so each compaction of level 0 rewrites the whole level below. That one is therefore kept as
    // small as level 0 is. Small files let the next compactions pass over old inodes; deeper levels have larger ones.
    o.max_bytes_for_level_base = options.memtable_bytes;
    o.target_file_size_base = options.memtable_bytes / 8;
    o.target_file_size_multiplier = 2;
    // The bytes of small files: beside the tree, which compactions write anew again and again.
    o.enable_blob_files = true;
    o.min_blob_size = 8u << 10;
    o.blob_file_size = 64u << 20;
    o.blob_compression_type = rocksdb::kLZ4Compression;
    o.enable_blob_garbage_collection = true;
    o.blob_garbage_collection_age_cutoff = 0.25;
    o.blob_garbage_collection_force_threshold = 0.5; // what was removed gives its room back, though nothing else is written
    o.avoid_flush_during_shutdown = true;            // the log has it; stopping is quick
    rocksdb::BlockBasedTableOptions table;
    // Index and filters are cut into pieces of 4 KiB: a whole one (megabytes) is larger than a shard of the cache, and
    // would be read and decompressed anew by every lookup (measured: creates fell from 10,000 to 1,600 a second).
    table.block_cache = rocksdb::NewLRUCache(options.cache_bytes, 3);
    o.blob_cache = table.block_cache;
    // Each false hit of a filter is a read of the disk. With 16 bits for a key, it is one lookup in a thousand.
    table.filter_policy.reset(rocksdb::NewBloomFilterPolicy(16));
    table.prepopulate_block_cache = rocksdb::BlockBasedTableOptions::PrepopulateBlockCache::kFlushOnly;
    table.cache_index_and_filter_blocks = true;
    table.index_type = rocksdb::BlockBasedTableOptions::kTwoLevelIndexSearch;
    table.partition_filters = true;
    table.metadata_block_size = 4096;
    table.pin_l0_filter_and_index_blocks_in_cache = true;
    table.pin_top_level_index_and_filter = true;
    table.enable_index_compression = false;
    table.format_version = 5;
    o.table_factory.reset(rocksdb::NewBlockBasedTableFactory(table));
    TRY_OK(checkRocksdbFiles(dir));
    auto database = std::make_shared<Database>(dir, options);
    o.env = database->files.env();
    rocksdb::DB* db = nullptr;
    const rocksdb::Status s = rocksdb::DB::Open(o, dir, &db);
    if (isLockedByAnother(s)) return Error(Code::Busy, "the rows in " + dir + " cannot be locked: " + s.ToString());
    if (s.IsCorruption() || s.IsPathNotFound())
        return Error(Code::Corrupt,
                     "a file in " + dir +
                         " is missing or damaged, so the database cannot be opened; put the file "
                         "back, or move the server's whole folder away if other servers have its data. RocksDB says: " +
                         s.ToString());
    if (!s.ok()) return Error(s.IsNoSpace() ? Code::NoSpace : Code::Io, "rows in " + dir + ": " + s.ToString());
    database->db.reset(db);
    database->files.arm();
    return std::unique_ptr<KvRocksdb>(new KvRocksdb(std::move(database), RocksdbScan(*db)));
}

KvRocksdb::KvRocksdb(std::shared_ptr<Database> database, RocksdbScan scan)
    : database_(std::move(database)), db_(database_->db.get()), scan_(std::make_unique<RocksdbScan>(std::move(scan))) {}
KvRocksdb::~KvRocksdb() = default;

std::unique_ptr<KvRocksdb> KvRocksdb::forAnotherThread() const {
    return std::unique_ptr<KvRocksdb>(new KvRocksdb(database_, scan_->forAnotherThread()));
}

rocksdb::ReadOptions KvRocksdb::readOptions() const {
    rocksdb::ReadOptions options;
    if (cachedOnly_) options.read_tier = rocksdb::kBlockCacheTier;
    return options;
}

void KvRocksdb::noteFailure(const rocksdb::Status& status) const {
    if (cachedOnly_) missed_ = true; // a real error shows again when the read is repeated
    else trouble_ = status.ToString();
    fail();
}

std::optional<std::string_view> KvRocksdb::find(std::string_view key, std::string& room) const {
    if (missed_) return fail(), std::nullopt;
    // If Get() may not read the disk, it returns an empty value for a row that only may exist. A scan tells the difference.
    room.clear();
    const rocksdb::Status s = db_->Get(readOptions(), key, &room);
    if (s.ok() && cachedOnly_ && room.empty()) {
        bool found = false;
        walk(key, std::string(key) + '\0', [&](std::string_view, std::string_view value) {
            room = value;
            return found = true;
        });
        return found ? std::optional<std::string_view>(room) : std::nullopt;
    }
    if (s.ok()) return room;
    if (!s.IsNotFound()) noteFailure(s);
    return std::nullopt;
}

void KvRocksdb::walk(std::string_view from, std::string_view to, const Visit& visit) const {
    if (missed_) return fail();
    if (const rocksdb::Status s = scan_->scan(readOptions(), from, to, visit); !s.ok()) noteFailure(s);
}

bool KvRocksdb::write(std::span<const RowView> rows) {
    rocksdb::WriteBatch all;
    return give(all, rows);
}

// A tombstone for the whole range: what lies under it is not looked at any more.
bool KvRocksdb::replace(std::string_view from, std::string_view to, const Batch& batch) {
    // A longer one has a hint for its place in the memtable, which RocksDB would take for that of rows.
    CHECK(from.size() < kTablePrefix);
    rocksdb::WriteBatch all;
    return all.DeleteRange(from, to).ok() && give(all, batch.all());
}

u64 KvRocksdb::bytesOnDisk() const {
    std::uint64_t tables = 0, blobs = 0;
    (void)db_->GetIntProperty(rocksdb::DB::Properties::kLiveSstFilesSize, &tables);
    (void)db_->GetIntProperty(rocksdb::DB::Properties::kLiveBlobFileSize, &blobs);
    return tables + blobs;
}

bool KvRocksdb::give(rocksdb::WriteBatch& all, std::span<const RowView> rows) {
    refusedForRoom_ = full();
    if (refusedForRoom_) return false;
    for (const auto& [key, value, fresh] : rows) {
        const rocksdb::Status s = value ? all.Put(key, *value) : all.Delete(key);
        if (!s.ok()) return false;
        if (value) scan_->wrote(key);
    }
    rocksdb::WriteOptions options;
    options.disableWAL = true;
    // Writers that meet in RocksDB get one hint for each batch instead of one for each table. It cannot serve range tombstones,
    // too.
    options.memtable_insert_hint_per_batch = database_->options.several_writers && !all.HasDeleteRange();
    // The bytes count before they are written, because all threads may have passed full() together.
    refusedForRoom_ = waitsForRoom() && database_->written.fetch_add(all.GetDataSize()) >= database_->options.memtable_bytes / 2;
    if (refusedForRoom_) return false;
    const rocksdb::Status s = db_->Write(options, &all);
    if (!s.ok()) trouble_ = s.ToString();
    return s.ok();
}

bool KvRocksdb::waitsForRoom() const { return database_->files.waiting(); }

// One memtable may be switched meanwhile; with the next ones RocksDB would let the writer wait.
bool KvRocksdb::full() const {
    if (database_->written != 0 && !waitsForRoom()) database_->written = 0;
    return database_->written >= database_->options.memtable_bytes / 2;
}

bool KvRocksdb::flush() {
    rocksdb::FlushOptions options;
    options.wait = true;
    options.allow_write_stall = true;
    return db_->Flush(options).ok();
}

bool KvRocksdb::compact(std::string_view from, std::string_view to) {
    rocksdb::CompactRangeOptions options;
    options.exclusive_manual_compaction = false;
    options.bottommost_level_compaction = rocksdb::BottommostLevelCompaction::kForceOptimized;
    const rocksdb::Slice first = from, end = to;
    return db_->CompactRange(options, &first, &end).ok();
}

namespace {

// Looks rows up in RocksDB itself, and may wait for the disk.
class DirectReader : public Reader {
public:
    std::optional<std::string_view> find(std::string_view key, std::string& room) const override {
        const rocksdb::Status s = db_.Get(options_, key, &room);
        if (s.ok()) return room;
        if (!s.IsNotFound()) fail();
        return std::nullopt;
    }

protected:
    explicit DirectReader(rocksdb::DB& db) : db_(db) {}
    rocksdb::DB& db_;
    rocksdb::ReadOptions options_;
};

class Prefetcher final : public DirectReader {
public:
    explicit Prefetcher(rocksdb::DB& db) : DirectReader(db) { KvRocksdb::prepareThread(); }
    void walk(std::string_view from, std::string_view to, const Visit& visit) const override {
        rocksdb::ReadOptions options;
        const rocksdb::Slice end = to;
        if (!to.empty()) options.iterate_upper_bound = &end;
        options.max_skippable_internal_keys = kMostSkipped;
        const std::unique_ptr<rocksdb::Iterator> it(db_.NewIterator(options));
        for (it->Seek(from); it->Valid(); it->Next())
            if (!visit(it->key().ToStringView(), it->value().ToStringView())) return;
        if (!it->status().ok()) fail();
    }

private:
    static constexpr u64 kMostSkipped = 4096; // it does not know the gaps that RocksdbScan jumps over
};

// Reads through RocksDB's own snapshot.
class SnapshotReader final : public DirectReader {
public:
    SnapshotReader(rocksdb::DB& db, RocksdbScan& scan) : DirectReader(db), scan_(scan) { options_.snapshot = db.GetSnapshot(); }
    ~SnapshotReader() override { db_.ReleaseSnapshot(options_.snapshot); }
    SnapshotReader(const SnapshotReader&) = delete;
    void walk(std::string_view from, std::string_view to, const Visit& visit) const override {
        rocksdb::ReadOptions options = options_;
        options.fill_cache = false;
        if (!scan_.scan(options, from, to, visit).ok()) fail();
    }

private:
    RocksdbScan& scan_;
};

} // namespace

std::unique_ptr<Reader> KvRocksdb::prefetcher() const { return std::make_unique<Prefetcher>(*db_); }
std::unique_ptr<Reader> KvRocksdb::snapshot() const { return std::make_unique<SnapshotReader>(*db_, *scan_); }

} // namespace skua::store
