#include "raft/process/map_file.h"

#include <algorithm>
#include "core/base/log.h"
#include "core/data/summed_file.h"

namespace skua::raft {

namespace {
constexpr u32 kUnknownServers = 1000; // at most so many have registered since the map was saved
}

void MapFile::load() {
    const auto bytes = readSummed(folder_.mapPath(), registry::kMapFile);
    if (bytes && wire::decode(*bytes, kept_)) return gate_.install(kept_.keys);
    kept_ = {};
    if (bytes.code() != Code::NotFound && folder_.format() >= levelFor(Feature::kVolumes)) gate_.lose();
}

Task<> MapFile::keep(Directory& directory) {
    const auto newKeys = [this] { return gate_.list().version > kept_.keys.version; };
    while (true) {
        const registry::ClusterMap& map = directory.map();
        const bool there = folder_.lost().empty(); // else another folder has its path, such as an unmounted disk's
        const bool newer = isNewer(map, kept_.map) || (map.version == kept_.map.version && folder_.format() != kept_.level);
        if (there && (newer || newKeys())) {
            kept_ = {folder_.format(), newer ? map : kept_.map, gate_.list()};
            const std::string bytes = wire::encode(kept_);
            Result<> done = Ok{};
            auto job = offload_.run([&] { done = writeSummed(folder_.mapPath(), registry::kMapFile, bytes); });
            co_await job;
            if (!done) log::warn("the cluster map is not kept why=\"{}\"", done.error().message());
        }
        co_await sleepFor(ring_, kSecond);
        Event::Waiter due = directory.changed().wait(ring_, kMinute);
        if (directory.map().version == kept_.map.version && !newKeys()) (void)co_await due;
    }
}

// A registry that was made by mistake, in place of a lost one, has no disks.
bool isNewer(const registry::ClusterMap& map, const registry::ClusterMap& kept) {
    if (!map.complete() || map.version <= kept.version) return false;
    return map.cluster != kept.cluster || map.version.epoch > kept.version.epoch || !map.disks.empty() || kept.disks.empty();
}

Format rebuiltRegistry(registry::KnownCluster known, const std::string& name, u64 store, Wall now) {
    registry::RebuiltConfig config;
    config.kind = registry::kRebuilt;
    // By the time, so that no two rebuilt registries have the same.
    config.epoch = std::max({known.map.version.epoch + 1, now.value / kSecond, registry::kRebuiltEpoch});
    for (const registry::ServerRow& row : known.map.servers) {
        if (row.name == name) config.member = row;
        else if (config.member.name.empty())
            config.member.id = std::max(config.member.id, ServerId{row.id.value + kUnknownServers});
    }
    config.member.name = name;
    config.member.role = registry::ServerRole::kRegistry;
    if (config.member.domain.empty()) config.member.domain = name;
    config.member.store = store;
    config.member.replaced_by = {};

    Format format;
    format.cluster = known.map.cluster;
    format.group = kRegistryGroup;
    format.members = {{config.member.id, store}};
    format.made = Wall{1};
    config.known = std::move(known);
    format.config.value = wire::encode(config);
    return format;
}

} // namespace skua::raft
