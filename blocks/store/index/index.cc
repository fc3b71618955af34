#include "blocks/store/index/index.h"

#include <rocksdb/cache.h>
#include <rocksdb/db.h>
#include <rocksdb/filter_policy.h>
#include <rocksdb/table.h>
#include <cerrno>
#include <cstring>
#include "core/base/descriptors.h"
#include "core/store/rocksdb_log.h"

namespace skua::blocks {
namespace {

Error errorOf(const std::string& what, const rocksdb::Status& s) {
    if (s.IsIOError() && s.ToString().find(std::strerror(EMFILE)) != std::string::npos) { // RocksDB has no code for it
        noteNoDescriptor();
        return Error(Code::Unavailable, what + ": " + s.ToString());
    }
    const Code code = s.IsNoSpace()      ? Code::NoSpace
                      : s.IsCorruption() ? Code::Corrupt
                      : s.IsNotFound()   ? Code::NotFound
                                         : Code::Io;
    return Error(code, what + ": " + s.ToString());
}

rocksdb::ColumnFamilyOptions tableOptions(bool small) {
    static const auto cache = rocksdb::NewLRUCache(16u << 20); // of all disks of the process
    rocksdb::ColumnFamilyOptions o;
    rocksdb::BlockBasedTableOptions table;
    table.block_cache = cache;
    if (small) table.filter_policy.reset(rocksdb::NewBloomFilterPolicy(10)); // the other table is only scanned
    o.table_factory.reset(rocksdb::NewBlockBasedTableFactory(table));
    o.write_buffer_size = small ? 16u << 20 : 8u << 20;
    o.compression = rocksdb::kNoCompression;
    o.enable_blob_files = small;
    o.min_blob_size = 0;
    o.enable_blob_garbage_collection = small;
    o.blob_garbage_collection_age_cutoff = 0.5;
    o.blob_file_size = 64u << 20;
    return o;
}

Error damagedRow(const std::string& of) { return {Code::Corrupt, "index: a row of " + of + " does not read"}; }

std::atomic<int> indexes_of_process;

} // namespace

// All indexes share RocksDB's threads. Each runs at most one flush and two compactions (its own, and compactSmall()). With that
// many threads for each index, disks that hang cannot take the threads of the others.
Index::Index() {
    const int indexes = ++indexes_of_process;
    rocksdb::Env::Default()->IncBackgroundThreadsIfNeeded(indexes, rocksdb::Env::HIGH);
    rocksdb::Env::Default()->IncBackgroundThreadsIfNeeded(2 * indexes, rocksdb::Env::LOW);
}

Result<std::unique_ptr<Index>> Index::open(const std::string& dir, For use, u32 open_files) {
    const std::string path = dir + "/index";
    TRY_OK(store::checkRocksdbFiles(path, use != For::kNewDisk));
    rocksdb::DBOptions o;
    o.create_if_missing = use == For::kNewDisk;
    o.create_missing_column_families = use != For::kLooking;
    o.max_background_jobs = 2;
    o.max_open_files = static_cast<int>(open_files);
    o.table_cache_numshardbits = 1; // each shard of that cache keeps at least one file open, whatever the limit is
    o.max_manifest_file_size = store::kManifestBytes;
    o.max_total_wal_size = 64u << 20;
    o.allow_fallocate = false; // It would take 22 MiB of an empty disk. Space keeps room for the index.
    o.info_log_level = rocksdb::WARN_LEVEL;
    o.keep_log_file_num = 2;
    o.max_log_file_size = 4u << 20;
    const std::vector<rocksdb::ColumnFamilyDescriptor> tables{{rocksdb::kDefaultColumnFamilyName, tableOptions(false)},
                                                              {"small", tableOptions(true)}};
    std::unique_ptr<Index> index(new Index);
    const auto openTables = [&](bool writable) -> Result<> {
        rocksdb::DB* db = nullptr;
        const auto s = writable ? rocksdb::DB::Open(o, path, tables, &index->tables_, &db)
                                : rocksdb::DB::OpenForReadOnly(o, path, tables, &index->tables_, &db);
        if (!s.ok()) return errorOf(path, s);
        index->db_.reset(db);
        return Ok{};
    };
    if (use != For::kNewDisk || hasLog(path)) {
        TRY(std::string damage, findLostRows(path, 0));
        if (!damage.empty()) {
            // Opened as usual, it would keep the rows before the damage and remove the log with all others.
            o.wal_recovery_mode = rocksdb::WALRecoveryMode::kSkipAnyCorruptedRecords;
            TRY_OK(openTables(false));
            u64 first = 0; // older logs are of no use any more, and may have gaps
            index->db_->GetIntProperty(rocksdb::DB::Properties::kMinLogNumberToKeep, &first);
            TRY(index->damage_, findLostRows(path, first, &index->newer_));
            if (!index->damage_.empty()) return index;
            index.reset(new Index);
            o.wal_recovery_mode = rocksdb::WALRecoveryMode::kPointInTimeRecovery;
        }
    }
    TRY_OK(openTables(use != For::kLooking));
    return index;
}

Index::~Index() {
    close();
    indexes_of_process--;
}

void Index::close() {
    if (!db_) return;
    for (auto* t : tables_) (void)db_->DestroyColumnFamilyHandle(t);
    (void)db_->Close();
    db_.reset();
}

Result<> Index::commit(std::span<const IndexChange> changes) {
    if (!damage_.empty()) return Error(Code::ReadOnly, "the index has lost rows: " + damage_);
    rocksdb::WriteBatch batch;
    const auto add = [&](bool small, const std::string& key, const std::optional<std::string>& value) -> Result<> {
        auto* table = tables_[small ? 1 : 0];
        const auto s = value ? batch.Put(table, key, *value) : batch.Delete(table, key);
        if (!s.ok()) return errorOf("index", s);
        return Ok{};
    };
    for (const bool small : {false, true})
        for (const auto& [key, value] : newer_[small]) TRY_OK(add(small, key, value));
    for (const IndexChange& c : changes) TRY_OK(add(c.small, c.key, c.value));
    rocksdb::WriteOptions durable;
    durable.sync = true;
    const auto s = db_->Write(durable, &batch);
    if (!s.ok()) return errorOf("index", s);
    const std::lock_guard hold(newerLock_);
    for (auto& rows : newer_) rows.clear();
    stagedBytes_ = 0;
    return Ok{};
}

void Index::stage(std::vector<IndexChange> changes) {
    const std::lock_guard hold(newerLock_);
    for (IndexChange& c : changes) {
        stagedBytes_ += stagedBytesOf(c);
        newer_[c.small].insert_or_assign(std::move(c.key), std::move(c.value));
    }
}

void Index::noteDamage(std::string where) {
    if (damage_.empty()) damage_ = std::move(where);
}

Result<std::optional<JournalRow>> Index::journalRow() {
    std::optional<JournalRow> row;
    TRY_OK(scan(kJournalTable, std::string(1, kJournalTable), [&](std::string_view, std::string_view value) -> Result<bool> {
        if (!wire::decodeRow(value, row.emplace())) return damagedRow("the journal");
        return false;
    }));
    return row;
}

Result<> Index::scan(char table, const std::string& from,
                     const std::function<Result<bool>(std::string_view, std::string_view)>& visit) {
    std::unique_lock hold(newerLock_);
    const std::vector<std::pair<std::string, std::optional<std::string>>> newer_rows(
        newer_[0].lower_bound(from), newer_[0].lower_bound(std::string(1, static_cast<char>(table + 1))));
    hold.unlock();
    rocksdb::ReadOptions o;
    o.readahead_size = 256u << 10; // for each file, and all disks are scanned together at a start
    o.fill_cache = false;
    // Else RocksDB 7.8 may forget a read error between two files, and blocks with it (core/store/rocksdb_scan.h). There are none.
    o.ignore_range_deletions = true;
    const std::unique_ptr<rocksdb::Iterator> it(db_->NewIterator(o, tables_[0]));
    it->Seek(from);
    for (auto newer = newer_rows.begin();;) {
        const bool one = it->Valid() && it->key()[0] == table;
        if (!it->status().ok()) return errorOf("index", it->status());
        if (newer != newer_rows.end() && (!one || newer->first <= it->key().ToStringView())) {
            if (one && newer->first == it->key().ToStringView()) it->Next();
            const auto& [key, value] = *newer++;
            if (!value) continue;
            TRY(const bool more, visit(key, *value));
            if (!more) return Ok{};
            continue;
        }
        if (!one) return Ok{};
        TRY(const bool more, visit(it->key().ToStringView(), it->value().ToStringView()));
        if (!more) return Ok{};
        it->Next();
    }
}

Result<> Index::load(const Loader& loader) {
    TRY_OK(scan(kSegmentTable, std::string(1, kSegmentTable), [&](std::string_view key, std::string_view value) -> Result<bool> {
        u32 segment = 0;
        SegmentRow row;
        if (!wire::decodeKey(key.substr(1), segment) || !wire::decodeRow(value, row)) return damagedRow("a segment");
        TRY_OK(loader.segment(segment, row));
        return true;
    }));
    TRY_OK(scan(kBlockTable, std::string(1, kBlockTable), [&](std::string_view key, std::string_view value) -> Result<bool> {
        BlockId id;
        BlockRow row;
        if (!wire::decodeKey(key.substr(1), id) || !wire::decodeRow(value, row)) return damagedRow("a block");
        TRY_OK(loader.block(id, row));
        return true;
    }));
    return scan(kUnsettledTable, std::string(1, kUnsettledTable),
                [&](std::string_view key, std::string_view value) -> Result<bool> {
                    BlockId id;
                    if (!wire::decodeKey(key.substr(1), id)) return damagedRow("an unsettled block");
                    loader.unsettled(id, value.empty() ? 0 : static_cast<u8>(value[0]));
                    return true;
                });
}

u64 Index::smallFileBytes() {
    u64 bytes = 0;
    db_->GetIntProperty(tables_[1], rocksdb::DB::Properties::kTotalBlobFileSize, &bytes);
    return bytes;
}

Result<> Index::compactSmall() {
    rocksdb::CompactRangeOptions o;
    o.bottommost_level_compaction = rocksdb::BottommostLevelCompaction::kForce;
    o.blob_garbage_collection_policy = rocksdb::BlobGarbageCollectionPolicy::kForce;
    o.blob_garbage_collection_age_cutoff = 1;
    o.canceled = &cancelled_;
    // The log has the blocks too, and RocksDB keeps it until both tables are flushed.
    auto s = db_->Flush(rocksdb::FlushOptions(), tables_);
    if (s.ok()) s = db_->CompactRange(o, tables_[1], nullptr, nullptr);
    if (!s.ok()) return errorOf("index", s);
    return Ok{};
}

Result<> Index::readSmall(const BlockId& id, std::span<u8> data, std::span<u64> sums) {
    rocksdb::PinnableSlice value;
    std::unique_lock hold(newerLock_);
    if (const auto newer = newer_[1].find(smallKey(id)); newer != newer_[1].end()) {
        if (!newer->second) return Error(Code::NotFound, "a small block");
        value.PinSelf(*newer->second);
    } else {
        hold.unlock();
        const auto s = db_->Get(rocksdb::ReadOptions(), tables_[1], smallKey(id), &value);
        if (!s.ok()) return errorOf("a small block", s);
    }
    if (value.size() != data.size() + sums.size_bytes())
        return Error(Code::Corrupt, "a small block has another size than its row says");
    std::memcpy(data.data(), value.data(), data.size());
    std::memcpy(sums.data(), value.data() + data.size(), sums.size_bytes());
    return Ok{};
}

Result<std::vector<BlockInfo>> Index::list(const BlockId& after, u32 limit) {
    std::vector<BlockInfo> out;
    std::string from = blockKey(kBlockTable, after);
    if (after != BlockId{}) from.push_back('\0'); // the first key behind it
    TRY_OK(scan(kBlockTable, from, [&](std::string_view key, std::string_view value) -> Result<bool> {
        BlockId id;
        BlockRow row;
        if (!wire::decodeKey(key.substr(1), id) || !wire::decodeRow(value, row)) return damagedRow("a block");
        out.push_back({.id = id, .length = row.length, .sum = row.sum, .bad = row.bad});
        return out.size() < limit;
    }));
    return out;
}

} // namespace skua::blocks
