// Index: a disk's RocksDB (schema.h). Every commit is one atomic, synced batch; the store groups them.
//
// An index whose log has lost rows is opened for reading only, with every row that is whole, and nothing in its folder changes:
// what a lost row said (a block's place, or that it was erased) can be said by nobody else.
//
// All calls block: on an offload thread, or before the service begins. Thread-safe.
#pragma once

#include <atomic>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <vector>
#include "blocks/messages.h"
#include "blocks/schema.h"
#include "blocks/store/index_log.h"
#include "core/base/result.h"

namespace rocksdb {
class DB;
class ColumnFamilyHandle;
} // namespace rocksdb

namespace skua::blocks {

struct IndexChange {
    std::string key;
    std::optional<std::string> value; // none: erased
    bool small = false;               // in the table `small`
};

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

    Result<> commit(std::span<const IndexChange> changes); // ReadOnly: rows were lost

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
    LoggedRows salvaged_; // newer than those in db_; none without damage
    std::unique_ptr<rocksdb::DB> db_;
    std::vector<rocksdb::ColumnFamilyHandle*> tables_; // default, small
};

} // namespace skua::blocks
