// BlockTable: an exact map from the id of a block to its row, in 12 to 22 bytes for each block. Eight of them are its sum.
//
// The rows lie in order of their ids, in leaves of PackedRows. The highest ids wait in a short, unpacked tail until they fill a
// leaf. The index returns its rows in that order, so a start packs each row once. It is pure, and belongs to one thread.
#pragma once

#include <map>
#include "blocks/store/packed_rows.h"

namespace skua::blocks {

class BlockTable {
public:
    std::optional<BlockRow> find(const BlockId& id) const;
    void put(const BlockId& id, const BlockRow& row); // replaces the row that the id had
    void erase(const BlockId& id);                    // an unknown id is no error

    std::size_t size() const { return size_; }
    u64 memoryBytes() const; // it visits every leaf

private:
    using Leaves = std::map<BlockId, PackedRows>; // no id in a leaf is below its key, or reaches the next key

    bool belongsToTail(const BlockId& id) const { return !packedUpTo_ || *packedUpTo_ < id; }
    std::size_t addLeaf(std::span<const ListedBlock> blocks);
    void addLeaves(std::span<const ListedBlock> blocks);
    void takeLeaf(Leaves::iterator leaf, std::vector<ListedBlock>& blocks);

    Leaves leaves_;
    std::optional<BlockId> packedUpTo_; // the highest id that has left the tail
    std::vector<ListedBlock> tail_;     // in order; fewer than PackedRows::kMostRows
    std::size_t size_ = 0;
};

} // namespace skua::blocks
