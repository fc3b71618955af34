// Catalog: the published blocks of a disk. It is the copy in memory of their rows, so that a read need not ask the index.
//
// It is pure: its callers commit the rows. A block is added after its row is durable. It is erased in two steps: hide() before
// the commit, and then countErased(), or unhide() if the commit has failed. It belongs to one thread.
#pragma once

#include <set>
#include "blocks/store/block_table.h"
#include "blocks/store/part.h"
#include "blocks/store/slots.h"

namespace skua::blocks {

inline Place placeOf(const BlockRow& row) { return {row.segment, row.slot}; } // segment 0: a small block

class Catalog {
public:
    std::optional<BlockRow> find(const BlockId& id) const { return blocks_.find(id); }
    std::size_t size() const { return blocks_.size(); }
    const std::set<BlockId>& bad() const { return bad_; }
    u64 usedBytes() const { return usedBytes_; }
    u64 smallBytes() const { return smallBytes_; } // what small blocks use in the index
    u64 erased() const { return erased_; }

    void add(const BlockId& id, const BlockRow& row) {
        blocks_.put(id, row);
        usedBytes_ += row.length;
        if (row.segment == 0) smallBytes_ += smallBytesOf(row.length);
        if (row.bad) bad_.insert(id);
    }
    void mark(const BlockId& id, bool bad) {
        BlockRow row = blocks_.find(id).value();
        row.bad = bad;
        blocks_.put(id, row);
        if (bad) bad_.insert(id);
        else bad_.erase(id);
    }
    void hide(const BlockId& id) { blocks_.erase(id); }
    void unhide(const BlockId& id, const BlockRow& row) {
        if (!find(id)) blocks_.put(id, row);
    }
    void countErased(const BlockId& id, const BlockRow& row) {
        usedBytes_ -= row.length;
        if (row.segment == 0) smallBytes_ -= smallBytesOf(row.length);
        bad_.erase(id);
        erased_++;
    }

private:
    BlockTable blocks_;
    std::set<BlockId> bad_;
    u64 usedBytes_ = 0, smallBytes_ = 0, erased_ = 0;
};

} // namespace skua::blocks
