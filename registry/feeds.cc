#include "registry/feeds.h"

#include "core/cluster/map_client.h"

namespace skua::registry {

namespace {

constexpr std::size_t kLeastKeptBytes = 16u << 10;
constexpr u64 kLookNsPerThousandDisks = 30 * kMillisecond;

// Adds the rows that are new or different to `changed`, and returns the ids of those that are gone.
template <class Row>
auto compare(const std::vector<Row>& before, const std::vector<Row>& after, std::vector<Row>& changed) {
    std::vector<decltype(Row::id)> gone;
    auto old = before.begin();
    for (const Row& row : after) {
        for (; old != before.end() && old->id < row.id; ++old) gone.push_back(old->id);
        const bool known = old != before.end() && old->id == row.id;
        if (!known || !(*old == row)) changed.push_back(row);
        if (known) ++old;
    }
    for (; old != before.end(); ++old) gone.push_back(old->id);
    return gone;
}

bool matters(const DiskHint& a, const DiskHint& b) {
    const auto [least, most] = std::minmax(a.free, b.free);
    // A disk that takes no blocks reports no free space, whatever it holds.
    const auto [emptier, fuller] = std::minmax(a.used, b.used);
    return a.up != b.up || a.errors != b.errors || most - least > least / 256 || (most == 0 && fuller - emptier > emptier / 256);
}

bool sameButForTime(const ServerHint& a, const ServerHint& b) {
    return a.id == b.id && a.up == b.up && a.low == b.low && a.leads == b.leads;
}

} // namespace

void MapFeed::update(ClusterMap map) {
    Step step{map_.version, {}};
    ClusterMap& rows = step.change.rows;
    rows = {map.cluster, map.version, map.shards, map.local, map.policy, {}, {}, {}, map.replicas};
    step.change.gone_servers = compare(map_.servers, map.servers, rows.servers);
    step.change.gone_disks = compare(map_.disks, map.disks, rows.disks);
    const bool continues = compare(map_.groups, map.groups, rows.groups).empty() && map.version.epoch == map_.version.epoch &&
                           map_.version < map.version;
    map_ = std::move(map);
    sum_ = sumOf(map_);
    bytes_ += wire::wholeSizeOf(step.change);
    steps_.push_back(std::move(step));
    const std::size_t most = continues ? std::max(kLeastKeptBytes, wire::wholeSizeOf(map_)) : 0;
    for (; bytes_ > most; steps_.pop_front()) bytes_ -= wire::wholeSizeOf(steps_.front().change);
}

void MapFeed::answer(MapVersion since, GetChanges::Reply& reply) const {
    if (steps_.empty() || since < steps_.front().from) {
        reply.map = map_;
        return;
    }
    const auto first = std::ranges::upper_bound(steps_, since, {}, [](const Step& step) { return step.change.rows.version; });
    for (auto step = first; step != steps_.end(); ++step) reply.changes.push_back(step->change);
    reply.sum = sum_;
}

bool HintFeed::due(MapVersion version, Age now) const {
    return version != version_ || now.value >= at_.value + disks_.size() / 1000 * kLookNsPerThousandDisks;
}

void HintFeed::update(MapVersion version, Age now, std::vector<DiskHint> disks, std::vector<ServerHint> servers) {
    version_ = version;
    at_ = now;
    const u64 number = ++mark_.number;
    // New disks get the highest ids, except after a recovery of the registry.
    const auto same = [](const DiskHint& a, const DiskHint& b) { return a.id == b.id; };
    if (std::ranges::mismatch(disks_, disks, same).in1 != disks_.end()) {
        allFrom_ = number;
        noted_.clear();
    }
    const std::size_t known = noted_.size();
    noted_.resize(disks.size());
    changed_.resize(disks.size());
    for (std::size_t i = 0; i < disks.size(); i++) {
        if (i < known && (disks.size() > kExactUpTo ? !matters(noted_[i], disks[i]) : noted_[i] == disks[i])) continue;
        noted_[i] = disks[i];
        changed_[i] = number;
    }
    disks_ = std::move(disks);
    if (!std::ranges::equal(servers, servers_, sameButForTime)) serversChanged_ = number;
    servers_ = std::move(servers);
}

void HintFeed::answer(HintMark known, bool servers, GetChanges::Reply& reply) const {
    reply.mark = mark_;
    reply.all_disks = known.leader != mark_.leader || known.number < allFrom_;
    if (reply.all_disks) reply.disks = disks_;
    for (std::size_t i = 0; !reply.all_disks && i < changed_.size(); i++)
        if (changed_[i] > known.number) reply.disks.push_back(disks_[i]);
    if (servers || reply.all_disks || serversChanged_ > known.number) reply.servers = servers_;
}

} // namespace skua::registry
