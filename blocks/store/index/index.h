// Index: a disk's RocksDB (schema.h). Every commit is one atomic, synced batch; the store groups them.
//
// Rows that are durable in the journal are staged: they stay in memory, where all reads see them, until the next commit.
//
// An index whose log has lost rows is opened for reading only, with every row that is whole, and nothing in its folder changes:
// what a lost row said (a block's place, or that it was erased) can be said by nobody else.
//
// All calls but those for staging block: on an offload thread, or before the service begins. Thread-safe.
#pragma once

#include <atomic>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <span>
#include <string>
#include <vector>
#include "blocks/messages.h"
#include "blocks/schema.h"
#include "blocks/store/index/index_log.h"
#include "core/base/result.h"

namespace rocksdb {
class DB;
class ColumnFamilyHandle;
} // namespace rocksdb

namespace skua::blocks {

// An upper bound for the memory of a staged row, and for its bytes in the journal.
inline std::size_t stagedBytesOf(const IndexChange& c) { return c.key.size() + (c.value ? c.value->size() : 0) + 128; }

// What a small block uses in the index's files: its data, and an upper bound for its sums, key and record header.
constexpr u32 smallBytesOf(u32 length) { return length + 80; }

class Index {
public:
    enum class For {
        kNewDisk, // makes it if it is not there
        kServing, // of a disk that had one
        kLooking, // changes nothing
    };
    static constexpr u32 kOpenFiles = 256, kLeastOpenFiles = 20; // RocksDB does not accept fewer
    // Corrupt: it cannot be read at all; nothing was changed.
    static Result<std::unique_ptr<Index>> open(const std::string& dir, For use = For::kNewDisk, u32 open_files = kOpenFiles);
    ~Index();
    // No call may be under way, and only damage() and cancelCompaction() may follow.
    void close();

    // Where rows were lost; empty: nowhere.
    const std::string& damage() const { return damage_; }

    void noteDamage(std::string where); // rows of the journal were lost; before other threads use the index

    // The calls of these three do not overlap.
    Result<> commit(std::span<const IndexChange> changes); // with the staged rows; ReadOnly: rows were lost
    void stage(std::vector<IndexChange> changes);
    u64 stagedBytes() const { return stagedBytes_; }
    Result<std::optional<JournalRow>> journalRow();

    struct Loader {
        std::function<Result<>(u32 segment, const SegmentRow&)> segment;
        std::function<Result<>(const BlockId&, const BlockRow&)> block;
        std::function<void(const BlockId&, u8 steps)> unsettled;
    };
    // All rows; segments first.
    Result<> load(const Loader& loader);

    // The size of the files with small blocks, erased ones included.
    u64 smallFileBytes();
    // Rewrites those files without the erased blocks. It needs room for a copy of the others.
    Result<> compactSmall();
    void cancelCompaction() { cancelled_ = true; } // and all later ones; does not block

    // `data` has the block's length, `sums` its number of pages.
    Result<> readSmall(const BlockId& id, std::span<u8> data, std::span<u64> sums);
    Result<std::vector<BlockInfo>> list(const BlockId& after, u32 limit);

private:
    Index();
    Result<> scan(char table, const std::string& from,
                  const std::function<Result<bool>(std::string_view key, std::string_view value)>& visit);
    std::atomic<bool> cancelled_ = false;
    std::string damage_;
    // Newer than those in db_: staged, or salvaged from a damaged log. A reader looks here first, and then at db_.
    LoggedRows newer_;
    std::mutex newerLock_; // never held during I/O
    u64 stagedBytes_ = 0;
    std::unique_ptr<rocksdb::DB> db_;
    std::vector<rocksdb::ColumnFamilyHandle*> tables_; // default, small
};

} // namespace skua::blocks
