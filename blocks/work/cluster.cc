#include "blocks/work/cluster.h"

#include <algorithm>
#include "core/base/config.h"

namespace skua::blocks {

namespace {

constexpr u64 kWorkHolds = 10 * kSecond; // longer than a change of the registry's leader

net::CallerLimits limitsOf(u64 total_ns) { return {.total_ns = total_ns, .attempt_ns = std::min(total_ns, 5 * kSecond)}; }

} // namespace

Cluster::Cluster(Clock& clock, net::Transport& transport, const std::vector<std::string>& registry, std::string config)
    : clock_(clock),
      config_(std::move(config)),
      registry_(clock, transport, *this, ClientId{}, Random(randomFromKernel()), limitsOf(3 * kSecond)),
      shards_(clock, transport, *this, ClientId{}, Random(randomFromKernel()), limitsOf(10 * kSecond)),
      addresses_(registry) {}

std::vector<RebuildSource> Cluster::sourcesOf(const SpanRecord& span) const {
    std::vector<RebuildSource> sources, bad;
    for (std::size_t i = 0; i < span.blocks.size(); i++) {
        const BlockRef& b = span.blocks[i];
        if (b.service.value == 0) continue;
        const registry::DiskRow* disk = registry::rowWithId(map_.disks, b.service);
        if (!disk || disk->state == registry::DiskState::kDead) continue;
        const auto* server = registry::rowWithId(map_.servers, disk->server);
        if (server) (b.bad ? bad : sources).push_back({static_cast<u8>(i), b.service, b.id, server->address});
    }
    sources.insert(sources.end(), bad.begin(), bad.end());
    return sources;
}

Task<std::optional<registry::ClusterMap>> Cluster::newerMap() {
    const registry::MapClient::Wish only_map;
    auto news = co_await maps_.ask(registry_, map_, only_map);
    if (!news || !news->map || news->map->version <= map_.version) co_return std::nullopt;
    co_return std::move(news->map);
}

Task<bool> Cluster::askHints() {
    const registry::MapClient::Wish wish{.hints = true};
    const auto news = co_await maps_.ask(registry_, map_, wish);
    co_return news.has_value();
}

const registry::Work* Cluster::work() const { return work_ && clock_.now() < workUntil_ ? &*work_ : nullptr; }

void Cluster::setWork(std::optional<registry::Work> work) {
    work_ = std::move(work);
    workUntil_ = {clock_.now().value + kWorkHolds};
    workHeard_.pulse();
}

std::vector<net::Address> Cluster::membersOf(GroupId group) {
    std::vector<net::Address> out;
    for (const auto& row : map_.groups)
        if (row.id == group)
            for (const raft::Member& m : row.members)
                if (const auto* server = registry::rowWithId(map_.servers, m.server)) out.push_back(server->address);
    if (group == kRegistryGroup)
        for (const std::string& text : addresses_)
            if (std::ranges::count(out, text, &net::Address::text) == 0) out.push_back(net::Address{text});
    return out;
}

net::Address Cluster::addressOf(ServerId server) {
    const auto* row = registry::rowWithId(map_.servers, server);
    return row ? row->address : net::Address{};
}

// After a restart the registry's ports may be others: the configuration knows.
void Cluster::suspect(GroupId group) {
    if (group != kRegistryGroup || config_.empty()) return;
    const auto config = Config::load(config_);
    if (!config) return;
    if (const auto found = config->registry()) addresses_ = *found;
}

} // namespace skua::blocks
