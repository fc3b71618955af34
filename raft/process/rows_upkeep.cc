#include "raft/process/rows_upkeep.h"

#include "core/base/log.h"
#include "raft/rows/replica_rows.h"

namespace skua::raft {

namespace {
constexpr unsigned kFetchers = 16; // a flash disk serves so many reads at once
} // namespace

Task<> RowsUpkeep::fetch(std::function<void(const store::Reader&)> job, bool for_change) {
    std::optional<Offload>& threads = for_change ? forChanges_ : forReads_;
    if (!threads) threads.emplace(ring_, kFetchers, "fetch");
    auto done = threads->run([&] { job(*rows_.prefetcher()); });
    co_await done;
    co_return Ok{};
}

Task<> RowsUpkeep::giveBack(GroupId group) {
    if (!compactor_) compactor_.emplace(ring_, 1, "compact");
    const std::string from = prefixOf(group), to = wire::afterPrefix(from);
    bool fine = false;
    auto done = compactor_->run([&] { fine = rows_.flush() && rows_.compact(from, to); });
    co_await done;
    if (fine) log::info("the space of a group that has left is free group={}", numberOf(group));
    else log::warn("the space of a group that has left is freed only by later compactions group={}", numberOf(group));
    co_return Ok{};
}

} // namespace skua::raft
