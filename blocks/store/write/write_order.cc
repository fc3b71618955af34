#include "blocks/store/write/write_order.h"

#include <algorithm>

namespace skua::blocks {

void WriteOrder::add(u64 block, u32 offset, Buffer piece) {
    Block& b = blocks_[block];
    b.bytes += static_cast<u32>(piece.size());
    bytes_ += piece.size();
    CHECK(b.pieces.emplace(offset, std::move(piece)).second);
}

void WriteOrder::complete(u64 block) {
    const auto it = blocks_.find(block);
    if (it == blocks_.end()) return;
    it->second.complete = true;
    if (it->second.pieces.empty()) blocks_.erase(it);
}

WriteOrder::Blocks::iterator WriteOrder::choose(Disk disk) {
    const auto none = blocks_.end(), current = current_ ? blocks_.find(*current_) : none;
    if (current != none && current->second.continues()) return current;
    const auto complete = std::ranges::find_if(blocks_, [](const auto& b) { return b.second.complete; });
    if (complete != none) return complete;
    if (current == none) {
        const auto oldest = std::ranges::find_if(blocks_, [](const auto& b) { return b.second.continues(); });
        if (oldest != none) return oldest;
    }
    if (disk == Disk::kBusy || bytes_ == 0) return none;
    const auto fullest = std::ranges::max_element(blocks_, {}, [](const auto& b) { return b.second.bytes; });
    return disk == Disk::kCrowded || fullest->second.bytes >= kWorthASeek ? fullest : none;
}

std::optional<WriteOrder::Run> WriteOrder::next(Disk disk) {
    const auto chosen = choose(disk);
    if (chosen == blocks_.end()) return std::nullopt;
    Block& b = chosen->second;
    Run run{chosen->first, b.pieces.begin()->first, 0, {}};
    for (auto it = b.pieces.begin(); it != b.pieces.end() && it->first == run.offset + run.bytes; it = b.pieces.erase(it)) {
        const bool last = b.complete && b.pieces.size() == 1; // the sums
        if (run.bytes >= kRunBytes && !last) break;
        run.bytes += static_cast<u32>(it->second.size());
        run.pieces.push_back(std::move(it->second));
    }
    b.end = run.offset + run.bytes;
    b.bytes -= run.bytes;
    bytes_ -= run.bytes;
    current_ = run.block;
    if (b.complete && b.pieces.empty()) blocks_.erase(chosen);
    return run;
}

} // namespace skua::blocks
