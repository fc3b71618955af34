// KvRocksdb: a Kv on RocksDB, one column family, RocksDB's own log off: the replicated log is the only
// write-ahead log, and after a crash it is replayed from the applied index that the rows have.
//
// write() goes to memory and is quick (it may wait when flushes cannot keep up); flush() waits for the disk, also for room on it,
// and may be called from another thread than the one that writes. Everything flushed is a prefix of what was
// written: one memtable, one order. A read error marks the reader failed(), see kv.h.
#pragma once

#include <memory>
#include "core/base/result.h"
#include "core/store/kv.h"

namespace rocksdb {
class DB;
class Status;
struct ReadOptions;
class WriteBatch;
} // namespace rocksdb

namespace skua::store {

struct RocksdbOptions {
    std::size_t memtable_bytes = 32u << 20;
    std::size_t cache_bytes = 64u << 20;
    u64 open_files = 512;
    bool several_writers = false; // forAnotherThread() will be used
};

class RocksdbScan;

class KvRocksdb final : public Kv {
public:
    // Opens or makes it. The Error names the directory and what RocksDB said. Corrupt: files that it needs are missing or
    // damaged, and nothing was changed.
    static Result<std::unique_ptr<KvRocksdb>> open(const std::string& dir, RocksdbOptions options = {});
    ~KvRocksdb() override;
    // The same database, for a thread that reads and writes beside the others. No two of them may use the same keys.
    std::unique_ptr<KvRocksdb> forAnotherThread() const;
    // Stops RocksDB from counting every comparison of keys on this thread.
    static void prepareThread();

    std::optional<std::string_view> find(std::string_view key, std::string& room) const override;
    void walk(std::string_view from, std::string_view to, const Visit& visit) const override;
    using Kv::write;
    bool write(std::span<const RowView> rows) override;
    bool replace(std::string_view from, std::string_view to, const Batch& batch) override;
    bool flush() override;
    // Writes go to memory for a while yet where the disk is full; then they are refused.
    bool full() const override;
    bool refusedForRoom() const override { return refusedForRoom_; }
    // Something waits for room on the disk: a flush, say.
    bool waitsForRoom() const;
    std::unique_ptr<Reader> snapshot() const override;
    // A reader for another thread, whose purpose is to bring rows into the cache. It may leave out rows that cannot be read.
    std::unique_ptr<Reader> prefetcher() const;
    // Gives the disk back the space of rows in [from, to) that are gone. It takes long, and may be called from another thread.
    bool compact(std::string_view from, std::string_view to);
    u64 bytesOnDisk() const;
    // The last refusal in RocksDB's words.
    std::string trouble() const { return trouble_; }

private:
    struct Database;
    rocksdb::ReadOptions readOptions() const;
    void noteFailure(const rocksdb::Status& status) const;
    KvRocksdb(std::shared_ptr<Database> database, RocksdbScan scan);
    bool give(rocksdb::WriteBatch& all, std::span<const RowView> rows);
    mutable std::string trouble_;
    bool refusedForRoom_ = false;
    const std::shared_ptr<Database> database_;
    rocksdb::DB* const db_;
    const std::unique_ptr<RocksdbScan> scan_;
};

} // namespace skua::store
