#include "registry/growth.h"

#include <fmt/format.h>
#include "cdc/messages.h"
#include "shard/messages.h"

namespace skua::registry {

namespace {

constexpr u64 kLookForGrowthNs = 250 * kMillisecond, kSummarizedNs = 2 * kSecond;

bool newShardsWork(const store::Reader& rows, u16 from, u16 to, const Summaries& summaries, raft::Time now) {
    for (ShardId shard{from}; shard.value < to; shard.value++) {
        const raft::GroupSummary* summary = summaries.of(groupOf(shard), now.age);
        if (!summary || summary->level < now.level) return false;
        if (const auto row = Groups::get(rows, {groupOf(shard)}); !row || !row->formatted) return false;
    }
    return true;
}

std::string forgottenShards(u16 reported, u16 known) {
    if (reported <= known) return {};
    return fmt::format(
        "The cluster has {} shards, but the registry knows only {}. Stop all registry servers, and run `skua admin "
        "rebuild-registry` with the newest map.",
        reported, known);
}

} // namespace

u16 wantedShards(const store::Reader& rows, const Meta& meta) {
    return std::max(meta.config.shards, Adding::get(rows, {}).value_or(AddingRow{}).shards);
}

void Growth::lead(const store::Reader& rows, const Meta& meta, const Summaries& summaries, raft::Time now, raft::Leader& leader,
                  u64& last_token) {
    if (!now.has(Feature::kAddedShards) || now.age.value < lookedAt_.value + kLookForGrowthNs) return;
    lookedAt_ = now.age;
    const u16 shards = meta.config.shards, wanted = wantedShards(rows, meta);
    if (wanted > shards && newShardsWork(rows, shards, wanted, summaries, now))
        leader.propose(net::encodeRequest(OpenShards{wanted}));
    const auto listens = [&](GroupId group) {
        const raft::GroupSummary* summary = summaries.of(group, now.age);
        return summary && summary->shards != 0 && summary->level >= levelFor(Feature::kAddedShards) ? summary : nullptr;
    };
    u16 least = shards, most = 0; // that the shards know
    for (ShardId shard{0}; shard.value < shards; shard.value++) {
        const raft::GroupSummary* summary = listens(groupOf(shard));
        least = std::min<u16>(least, summary ? summary->shards : 0);
        most = std::max<u16>(most, summary ? summary->shards : 0);
        if (summary && summary->shards < shards)
            tell(groupOf(shard), net::encodeRequest(shard::SetShardCount{shards}), now.age, leader, last_token);
    }
    leader.trouble("forgotten shards", forgottenShards(most, wanted));
    const raft::GroupSummary* coordinator = listens(kCoordinatorGroup);
    if (!coordinator || least < shards) return;
    const cdc::SetShards set{shards, crowdedShards(summaries.inodes(shards))};
    if (coordinator->shards < shards || (coordinator->shards == shards && coordinator->crowded != set.crowded))
        tell(kCoordinatorGroup, net::encodeRequest(set), now.age, leader, last_token);
}

void Growth::tell(GroupId group, std::string body, Age now, raft::Leader& leader, u64& last_token) {
    Call& call = calls_[group];
    if (call.token != 0 || now < call.again) return;
    call.token = ++last_token;
    leader.call(group, std::move(body), call.token);
}

void Growth::heard(u64 token, Age now) {
    for (auto& [_, call] : calls_)
        if (call.token == token) call = {0, Age{now.value + kSummarizedNs}};
}

} // namespace skua::registry
