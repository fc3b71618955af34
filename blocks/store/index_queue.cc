#include "blocks/store/index_queue.h"

namespace skua::blocks {

Result<> IndexQueue::open() {
    TRY(index_, Index::open(dir_, options_.new_disk ? Index::For::kNewDisk : Index::For::kServing, options_.open_index_files));
    if (lostRows()) health_.noteDamage("its index has lost rows: " + index_->damage());
    return Ok{};
}

Task<Result<>> IndexQueue::commit(std::vector<IndexChange> changes) {
    if (lostRows()) co_return Error(Code::ReadOnly, dir_ + " has lost rows of its index, so nothing on it is changed");
    Commit mine;
    mine.changes = std::move(changes);
    commits_.push_back(&mine);
    if (!std::exchange(committing_, true)) tasks_.spawn(commitLoop());
    auto done = mine.done.wait();
    (void)co_await done;
    co_return mine.result;
}

// In the order of asking, as many as there are in one batch with one sync.
Task<> IndexQueue::commitLoop() {
    constexpr std::size_t kCommitsTogether = 256;
    while (!commits_.empty()) {
        std::vector<Commit*> group;
        std::vector<IndexChange> changes;
        while (!commits_.empty() && group.size() < kCommitsTogether) {
            Commit* c = commits_.front();
            commits_.pop_front();
            group.push_back(c);
            std::move(c->changes.begin(), c->changes.end(), std::back_inserter(changes));
        }
        auto job = io_.run(Access::kWrite, [&] { return index_->commit(changes); });
        const Result<> result = co_await std::move(job);
        if (!result && !io_.closed()) {
            health_.noteTrouble("index failed", result.error());
            health_.becomeReadOnly("the index cannot be written");
        }
        for (Commit* c : group) {
            c->result = result;
            c->done.set();
        }
    }
    committing_ = false;
    co_return Ok{};
}

Task<Result<std::vector<BlockInfo>>> IndexQueue::list(BlockId after, u32 limit) {
    std::vector<BlockInfo> out;
    auto job = io_.run(Access::kRead, [&]() -> Result<> {
        TRY(out, index_->list(after, limit));
        return Ok{};
    });
    CO_TRY_OK(co_await std::move(job));
    co_return out;
}

} // namespace skua::blocks
