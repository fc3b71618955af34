// PackedRows: the rows of a few hundred blocks with neighbouring ids, in order of their ids and in as few bits as they need.
//
// A row is cut into columns of integers. Each column stores the distance from its least value, in the bits that its greatest
// distance needs (a "frame of reference"). Nothing is hashed or rounded, so every id and row comes back exactly. All rows have
// the same size, so a lookup is a binary search.
//
//   row   | counter | shard | reservation | n | segment | slot | pages | bad | sum | up to 7 unused bits |
//
// It is pure, and belongs to one thread.
#pragma once

#include <array>
#include <optional>
#include <span>
#include <vector>
#include "blocks/schema.h"

namespace skua::blocks {

struct ListedBlock {
    BlockId id;
    BlockRow row; // its length is whole pages
};

class PackedRows {
public:
    static constexpr std::size_t kMostBytes = 8192, kMostRows = 512;

    // Takes as many blocks from the front as fit, and at least one. They are in order of their ids.
    explicit PackedRows(std::span<const ListedBlock> blocks);

    std::size_t size() const { return size_; }
    std::size_t heapBytes() const { return bytes_.capacity(); }
    std::optional<BlockRow> find(const BlockId& id) const;
    void appendTo(std::vector<ListedBlock>& blocks) const;

    // The id must not be here. False: there is no room, or a value lies outside its column's range; nothing has changed.
    bool insert(const ListedBlock& block);
    void erase(const BlockId& id); // an unknown id is no error

private:
    static constexpr std::size_t kColumns = 9;
    using Values = std::array<u64, kColumns>;
    static Values valuesOf(const ListedBlock& block);

    u64 valueAt(std::size_t index, std::size_t column) const;
    BlockId idAt(std::size_t index) const;
    BlockRow rowAt(std::size_t index) const;
    std::size_t lowerBound(const BlockId& id) const;
    void write(std::size_t index, const Values& values);
    void splice(std::size_t index, std::size_t removed, std::size_t added);

    Values least_{};
    std::array<u16, kColumns + 1> firstBit_{}; // of each column in a row, and the end of the last
    u16 rowBytes_ = 0, size_ = 0;
    std::vector<u8> bytes_; // the rows, and padding
};

} // namespace skua::blocks
