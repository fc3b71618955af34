// skua-scale: one part of the simulation of a large cluster, printed as JSON. tests/scale/scale.py runs them all.
//
//   skua-scale control|disk|machine|fill|placement MACHINES [DATA PARITY]
//
// Shards, shard servers and clients are in proportion to the machines: 1,024, 30 and 100,000 for 300.
#include <fmt/format.h>
#include <ctime>
#include "core/base/log.h"
#include "core/base/values.h"
#include "core/data/geometry.h"
#include "tests/scale/large_cluster.h"

namespace skua::scale {

registry::ClusterMap mapOf(const Size& size) {
    registry::ClusterMap map;
    map.shards = static_cast<u16>(size.shards);
    map.replicas = 3;
    map.policy = geometry::defaultPolicy(size.machines);
    const auto addServer = [&](u32 id, registry::ServerRole role) {
        const std::string name = fmt::format("server-{}", id), address = fmt::format("10.0.{}.{}:4711", id / 256, id % 256);
        map.servers.push_back({{id}, name, role, {address}, name, {1}, id, {}});
    };
    const auto addGroup = [&](GroupId id, u32 first, u32 count) {
        registry::GroupRow& group = map.groups.emplace_back();
        group.id = id;
        group.formatted = true;
        for (u32 i = 0; i < map.replicas; i++) {
            const u32 server = first + (numberOf(id) + i) % count;
            group.members.push_back({{server}, server});
        }
    };
    for (u32 i = 0; i < map.replicas; i++) addServer(Size::kCoordinator + i, registry::ServerRole::kCoordinator);
    for (u32 i = 0; i < size.shard_servers; i++) addServer(Size::kFirstShardServer + i, registry::ServerRole::kShard);
    for (u32 i = 0; i < size.machines; i++) addServer(Size::kFirstBlockServer + i, registry::ServerRole::kBlocks);
    for (u32 id = 1; id <= size.disks(); id++) map.disks.push_back({{id}, size.serverOf({id}), "hdd", kDiskBytes, {}, {1}});
    addGroup(kCoordinatorGroup, Size::kCoordinator, map.replicas);
    for (u16 shard = 0; shard < map.shards; shard++)
        addGroup(groupOf(ShardId{shard}), Size::kFirstShardServer, size.shard_servers);
    return map;
}

std::vector<Candidate> candidatesOf(const registry::ClusterMap& map) {
    std::vector<Candidate> all;
    all.reserve(map.disks.size());
    for (const registry::DiskRow& disk : map.disks)
        all.push_back({disk.id, fmt::format("server-{}", disk.server.value), disk.capacity, true, 0, disk.disk_class});
    return all;
}

double threadSeconds() {
    timespec now{};
    ::clock_gettime(CLOCK_THREAD_CPUTIME_ID, &now);
    return static_cast<double>(now.tv_sec) + static_cast<double>(now.tv_nsec) / 1e9;
}

namespace {

Result<nlohmann::json> simulate(const std::vector<std::string>& words) {
    if (words.size() != 2 && words.size() != 4) return Error(Code::Invalid, "name a part and a number of machines");
    TRY(const u64 machines, parseCount(words[1], 20, 1000));
    TRY(const u64 data, parseCount(words.size() == 4 ? words[2] : "4", 1, 10));
    TRY(const u64 parity, parseCount(words.size() == 4 ? words[3] : "2", 1, 4));
    const Size full;
    const auto share = [&](u32 of_full) { return std::max(3u, static_cast<u32>(of_full * machines / full.machines)); };
    Size size{share(full.machines),      full.disks_each,          share(full.shards),
              share(full.shard_servers), share(full.idle_clients), share(full.writing_clients)};
    size.follower_away = words[0] == "degraded";
    if (words[0] == "control" || size.follower_away) return simulateControl(size);
    if (words[0] == "fill") return simulateFill(size);
    if (words[0] == "placement") return measurePlacement(size);
    if (words[0] != "disk" && words[0] != "machine") return Error(Code::Invalid, "there is no part " + words[0]);
    return simulateRepair(size, static_cast<u8>(data), static_cast<u8>(parity), words[0] == "disk" ? 1 : size.disks_each);
}

} // namespace
} // namespace skua::scale

int main(int argc, char** argv) { // NOLINT(bugprone-exception-escape)
    skua::log::setLevel(skua::log::Level::kError);
    const auto figures = skua::scale::simulate({argv + 1, argv + argc});
    if (figures) fmt::print("{}\n", figures->dump());
    else fmt::print(stderr, "skua-scale: {}\n", figures.error().detail);
    return figures ? 0 : 2;
}
