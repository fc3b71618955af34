#include "blocks/store/block_table.h"

#include <algorithm>

namespace skua::blocks {

namespace {

constexpr std::size_t kFewRows = 48; // a leaf with fewer is joined with the next one

auto positionIn(auto& blocks, const BlockId& id) { return std::ranges::lower_bound(blocks, id, {}, &ListedBlock::id); }

// The only leaf that can have the id, or the end.
auto leafOf(auto& leaves, const BlockId& id) {
    const auto behind = leaves.upper_bound(id);
    return behind == leaves.begin() ? leaves.end() : std::prev(behind);
}

} // namespace

std::optional<BlockRow> BlockTable::find(const BlockId& id) const {
    if (belongsToTail(id)) {
        const auto at = positionIn(tail_, id);
        return at != tail_.end() && at->id == id ? std::optional(at->row) : std::nullopt;
    }
    const auto leaf = leafOf(leaves_, id);
    return leaf == leaves_.end() ? std::nullopt : leaf->second.find(id);
}

void BlockTable::put(const BlockId& id, const BlockRow& row) {
    const bool highest = belongsToTail(id) && (tail_.empty() || tail_.back().id < id);
    if (!highest) erase(id);
    size_++;
    if (belongsToTail(id)) {
        tail_.insert(highest ? tail_.end() : positionIn(tail_, id), {id, row});
        if (tail_.size() < PackedRows::kMostRows) return;
        const std::size_t packed = addLeaf(tail_);
        packedUpTo_ = tail_[packed - 1].id;
        tail_.erase(tail_.begin(), tail_.begin() + static_cast<std::ptrdiff_t>(packed));
        return;
    }
    auto leaf = leafOf(leaves_, id);
    if (leaf != leaves_.end() && leaf->second.insert({id, row})) return;
    if (leaf == leaves_.end()) leaf = leaves_.begin();
    std::vector<ListedBlock> blocks;
    if (leaf != leaves_.end()) takeLeaf(leaf, blocks);
    blocks.insert(positionIn(blocks, id), {id, row});
    addLeaves(blocks);
}

void BlockTable::erase(const BlockId& id) {
    if (!find(id)) return;
    size_--;
    if (belongsToTail(id)) {
        tail_.erase(positionIn(tail_, id));
        return;
    }
    const auto leaf = leafOf(leaves_, id), next = std::next(leaf);
    leaf->second.erase(id);
    if (leaf->second.size() >= kFewRows) return;
    std::vector<ListedBlock> blocks;
    takeLeaf(leaf, blocks);
    if (next != leaves_.end()) takeLeaf(next, blocks);
    addLeaves(blocks);
}

// Returns how many of the blocks the new leaf has taken.
std::size_t BlockTable::addLeaf(std::span<const ListedBlock> blocks) {
    return leaves_.emplace_hint(leaves_.end(), blocks.front().id, PackedRows(blocks))->second.size();
}

// Blocks that do not fit into one leaf are halved, so that both leaves have room for more.
void BlockTable::addLeaves(std::span<const ListedBlock> blocks) {
    if (blocks.empty()) return;
    const std::size_t share = PackedRows(blocks).size() == blocks.size() ? blocks.size() : (blocks.size() + 1) / 2;
    while (!blocks.empty()) blocks = blocks.subspan(addLeaf(blocks.first(std::min(share, blocks.size()))));
}

void BlockTable::takeLeaf(Leaves::iterator leaf, std::vector<ListedBlock>& blocks) {
    leaf->second.appendTo(blocks);
    leaves_.erase(leaf);
}

u64 BlockTable::memoryBytes() const {
    constexpr u64 kNodeBytes = 4 * sizeof(void*) + sizeof(Leaves::value_type);
    u64 bytes = tail_.capacity() * sizeof(ListedBlock);
    for (const auto& [_, leaf] : leaves_) bytes += kNodeBytes + leaf.heapBytes();
    return bytes;
}

} // namespace skua::blocks
