#include "registry/summaries.h"

#include "registry/ops/apply.h"

namespace skua::registry {

void Summaries::hear(const raft::GroupSummary& summary, Age now) {
    if (summary.group == kCoordinatorGroup) coordinator_ = {summary, now};
    const u16 number = numberOf(summary.group);
    if (kindOf(summary.group) != GroupKind::kShard || number >= kMostShards) return;
    if (number >= shards_.size()) shards_.resize(number + 1u);
    shards_[number] = {summary, now};
}

const raft::GroupSummary* Summaries::of(GroupId group, Age now) const {
    if (group != kCoordinatorGroup && numberOf(group) >= shards_.size()) return nullptr;
    const Heard& heard = group == kCoordinatorGroup ? coordinator_ : shards_[numberOf(group)];
    return heard.at != Age{} && now.value <= heard.at.value + kUpWithin ? &heard.summary : nullptr;
}

Work Summaries::work(u16 shards, Age now) const {
    Work work;
    for (ShardId shard{0}; shard.value < shards; shard.value++) {
        const raft::GroupSummary* summary = of(groupOf(shard), now);
        if (!summary || summary->garbage) work.garbage.push_back(shard);
        if (!summary || summary->repairs) work.repairs.push_back(shard);
    }
    return work;
}

std::vector<u64> Summaries::inodes(u16 shards) const {
    std::vector<u64> all;
    for (std::size_t i = 0; i < shards; i++) {
        if (i >= shards_.size() || shards_[i].at == Age{}) return {};
        all.push_back(shards_[i].summary.inodes);
    }
    return all;
}

} // namespace skua::registry
