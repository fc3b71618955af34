#include "client/admin/check/fsck.h"

#include <fmt/format.h>
#include "client/admin/calls.h"
#include "client/admin/check/fsck_join.h"
#include "client/tree/snapshots/snapshots.h"
#include "core/wire/print.h"

namespace skua::admin {

namespace {

constexpr int kLooks = 3; // what is under way when it is looked at is not so a second later, twice

std::string shardName(ShardId s) { return "shard " + std::to_string(s.value); }

// None: who leads the group does not know the request yet, so `what` is not judged.
template <class R>
Task<Result<std::optional<typename R::Reply>>> askNewer(Client& client, GroupId group, R request, std::string what, Fsck& found) {
    std::optional<typename R::Reply> known;
    auto reply = co_await client.metadata.caller.query(group, request);
    if (reply) known = std::move(*reply);
    else if (reply.code() != Code::Invalid) co_return reply.error();
    else found.unjudged.insert(what + ": its server runs an older release");
    co_return known;
}

// The shard checks its own rows, and tells what crosses groups.
Task<Result<>> look(Client& client, ShardId s, bool volumes, FsckJoin& join, std::set<std::string>& problems) {
    const GroupId group = groupOf(s);
    shard::Check check{{}, volumes};
    do {
        CO_TRY(auto reply, co_await client.metadata.caller.query(group, check));
        for (const auto& problem : reply.problems)
            if (problems.size() < FsckJoin::kMostFindings) problems.insert(shardName(s) + ": " + problem);
        for (const auto& fact : reply.facts)
            if (!join.take(fact))
                co_return Error(Code::Invalid, shardName(s) + " runs another release, whose answer this one does not know");
        check.cursor = reply.cursor;
    } while (!check.cursor.value.empty());
    co_return Ok{};
}

// The coordinator's own rows; and what was locked by transactions that have ended by now, so that it must not be any more.
Task<Result<>> askCoordinator(Client& client, const std::map<TxnId, Findings>& locks, Findings& outlived, Fsck& found) {
    const std::string what = "the coordinator, and locks of finished operations";
    auto next = locks.begin();
    do {
        cdc::Check check;
        for (; next != locks.end() && check.txns.size() < cdc::kMaxChecked; ++next) check.txns.push_back(next->first);
        CO_TRY(const auto reply, co_await askNewer(client, kCoordinatorGroup, check, what, found));
        if (!reply) break;
        for (const auto& problem : reply->problems) found.problems.insert("coordinator: " + problem);
        for (const TxnId txn : reply->ended)
            if (const auto locked = locks.find(txn); locked != locks.end())
                outlived.insert(locked->second.begin(), locked->second.end());
    } while (next != locks.end());
    co_return Ok{};
}

Task<Result<>> askRegistry(Client& client, Fsck& found) {
    registry::Check check;
    const std::string what = "the registry";
    CO_TRY(const auto reply, co_await askNewer(client, kRegistryGroup, check, what, found));
    if (!reply) co_return Ok{};
    for (const auto& problem : reply->problems) found.problems.insert("registry: " + problem);
    co_return Ok{};
}

Task<Result<>> judgeSnapshots(Client& client, Fsck& found) {
    CO_TRY(const auto volumes, co_await client::allVolumes(client));
    for (const client::VolumeRef& volume : volumes) {
        CO_TRY(const client::SnapshotList list, co_await client::listSnapshots(client, volume));
        if (list.snapshots.empty()) continue;
        CO_TRY(const client::SnapshotState state, co_await client::inspectSnapshots(client, volume));
        for (const client::SnapshotInfo& one : state.list.snapshots)
            if (state.incomplete.contains(one.id))
                found.problems.insert("the snapshot " + one.name + " of " + volume.path + " is missing in a shard; delete it");
    }
    co_return Ok{};
}

// Are the totals of a shard what its rows add up to? False: it changed while they were counted.
Task<Result<bool>> judgeTotals(Client& client, ShardId s, bool volumes, Fsck& found) {
    shard::TotalsRow counted;
    const GroupId group = groupOf(s);
    const std::string what = "the totals of " + shardName(s);
    shard::CheckTotals check{{}, volumes};
    u64 changes = 0, of_volumes = 0;
    for (;;) {
        CO_TRY(const auto reply, co_await askNewer(client, group, check, what, found));
        if (!reply) co_return true;
        const bool first = check.cursor.value.empty(), last = reply->cursor.value.empty();
        if (first) changes = reply->changes;
        if (!(first && last) && (changes == 0 || reply->changes != changes)) co_return false;
        counted += reply->counted;
        of_volumes += reply->counted_volumes;
        if (last) {
            if (!(counted == reply->kept))
                found.problems.insert(shardName(s) + ": totals say " + wire::toString(reply->kept) + ", there are " +
                                      wire::toString(counted));
            if (of_volumes != reply->kept_volumes)
                found.problems.insert(shardName(s) + ": the totals of a volume differ from what it has");
            co_return true;
        }
        check.cursor = reply->cursor;
    }
}

Task<Result<>> judgeTotalsPatiently(Client& client, ShardId s, bool volumes, Fsck& found) {
    for (int n = 0; n < kLooks; n++) {
        if (n > 0) co_await sleepFor(client.clock, kSecond);
        CO_TRY(const bool judged, co_await judgeTotals(client, s, volumes, found));
        if (judged) co_return Ok{};
    }
    found.unjudged.insert("the totals of " + shardName(s) + ": the shard is too busy");
    co_return Ok{};
}

} // namespace

Task<Result<Fsck>> fsck(Client& client) {
    Fsck found;
    CO_TRY_OK(co_await askRegistry(client, found));
    const auto levels = co_await askGroup<registry::GetLevels>(client, kRegistryGroup);
    const bool volumes = levels && levels->ready >= levelFor(Feature::kVolumes);
    Findings suspicious;
    std::set<std::string> own; // what the shards say of their own rows
    for (int n = 0; n < kLooks; n++) {
        if (n > 0) co_await sleepFor(client.clock, kSecond);
        FsckJoin join(n == 0 ? nullptr : &suspicious);
        std::set<std::string> now_own;
        const ShardWork lookAt = [&](ShardId s) { return look(client, s, volumes, join, now_own); };
        CO_TRY_OK(co_await forEachShard(client, lookAt));
        const bool all_own = now_own.size() < FsckJoin::kMostFindings;
        if (n == 0) own = std::move(now_own);
        else std::erase_if(own, [&](const std::string& problem) { return !now_own.contains(problem); });
        Findings now = join.findings();
        CO_TRY_OK(join.outcome());
        if (!all_own || !join.complete())
            found.unjudged.insert(fmt::format("all but the first {} inconsistencies: the cluster is very busy, or badly damaged",
                                              FsckJoin::kMostFindings));
        if (n == 0) {
            CO_TRY_OK(co_await askCoordinator(client, join.locks(), now, found));
            suspicious = std::move(now);
        } else {
            for (const auto& [_, locked] : join.locks()) now.insert(locked.begin(), locked.end());
            keepCommon(suspicious, now);
        }
        if (suspicious.empty() && (own.empty() || n > 0)) break;
    }
    found.problems.merge(own);
    for (const auto& [_, words] : suspicious) found.problems.insert(words);
    const ShardWork totals = [&](ShardId s) { return judgeTotalsPatiently(client, s, volumes, found); };
    CO_TRY_OK(co_await forEachShard(client, totals));
    if (levels && levels->ready >= levelFor(Feature::kSnapshots)) {
        const auto judged = co_await judgeSnapshots(client, found);
        if (!judged) found.unjudged.insert("whether all shards have all snapshots: " + judged.error().message());
    }
    found.endangered = co_await findEndangered(client, 0);
    for (const auto& shard : found.endangered.unjudged) found.unjudged.insert("files that miss blocks, on " + shard);
    co_return found;
}

} // namespace skua::admin
