#include "blocks/store/unsettled.h"

namespace skua::blocks {

bool Unsettled::add(const BlockId& id, u8 steps) {
    if (!blocks_.emplace(id, Asked{ring_.now(), false, steps, {}}).second) return false;
    askQueue_.push_back(id);
    return true;
}

Task<Result<>> Unsettled::settle(std::vector<BlockId> ids) {
    std::vector<IndexChange> changes;
    for (const BlockId& id : ids)
        if (blocks_.erase(id)) changes.push_back({blockKey(kUnsettledTable, id), std::nullopt, false});
    if (changes.empty()) co_return Ok{};
    co_return co_await index_.commit(std::move(changes));
}

Task<Result<>> Unsettled::unsettleAll() {
    constexpr u32 kTogether = 10'000;
    BlockId after;
    for (;;) {
        CO_TRY(const auto part, co_await index_.list(after, kTogether));
        if (part.empty()) co_return Ok{};
        after = part.back().id;
        std::vector<IndexChange> changes;
        std::vector<BlockId> ids;
        for (const BlockInfo& block : part) {
            if (!catalog_.find(block.id) || !add(block.id)) continue;
            changes.push_back({blockKey(kUnsettledTable, block.id), std::string(), false});
            ids.push_back(block.id);
        }
        if (changes.empty()) continue;
        const auto done = co_await index_.commit(std::move(changes));
        if (done) continue;
        for (const BlockId& id : ids) blocks_.erase(id); // so that they are written the next time
        co_return done.error();
    }
}

Task<Result<std::vector<BlockId>>> Unsettled::unclaimed(std::vector<BlockId> ids, u64 keep_ns) {
    constexpr u8 kUnclaimedSteps = 30;
    std::vector<BlockId> over;
    std::vector<IndexChange> changes;
    const Monotonic now = ring_.now();
    for (const BlockId& id : ids) {
        const auto it = blocks_.find(id);
        if (it == blocks_.end()) continue;
        Asked& a = it->second;
        if (a.counted.value == 0) {
            a.counted = now;
        } else if (now.value - a.counted.value >= keep_ns / kUnclaimedSteps) { // one step, however long the machine slept
            a.counted = now;
            a.steps++;
            changes.push_back({blockKey(kUnsettledTable, id), std::string(1, static_cast<char>(a.steps)), false});
        }
        if (keep_ns > 0 && a.steps < kUnclaimedSteps) continue;
        a.steps = kUnclaimedSteps - 1; // should it not be erased now
        over.push_back(id);
    }
    if (!changes.empty()) { CO_TRY_OK(co_await index_.commit(std::move(changes))); }
    co_return over;
}

std::vector<BlockId> Unsettled::all() const {
    std::vector<BlockId> ids;
    ids.reserve(blocks_.size());
    for (const auto& [id, _] : blocks_) ids.push_back(id);
    return ids;
}

std::vector<BlockId> Unsettled::toAsk(u64 first_after_ns, u64 again_after_ns, std::size_t limit) {
    std::vector<BlockId> out;
    const u64 now = ring_.now().value;
    for (std::size_t left = askQueue_.size(); left > 0 && out.size() < limit; left--) {
        const BlockId id = askQueue_.front();
        const auto it = blocks_.find(id);
        if (it == blocks_.end()) { // settled or erased since
            askQueue_.pop_front();
            continue;
        }
        Asked& a = it->second;
        const bool due = now >= a.since.value + (a.asked ? again_after_ns : first_after_ns);
        // Kept in order of asking, so those behind wait too; but not behind one that was asked before.
        if (!due && !a.asked) break;
        askQueue_.pop_front();
        askQueue_.push_back(id);
        if (!due) continue;
        a.since = Monotonic{now};
        a.asked = true;
        out.push_back(id);
    }
    return out;
}

} // namespace skua::blocks
