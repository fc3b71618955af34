// admin drain, undrain, remove: a disk is emptied while it works, and then taken out.
#include <fmt/format.h>
#include "client/cli/admin/admin.h"
#include "client/cli/admin/uncommitted.h"
#include "client/cli/all.h"
#include "client/cli/cluster/cluster_disks.h"
#include "client/admin/repairs.h"
#include "core/data/geometry.h"

namespace skua::cli {

namespace {

using registry::DiskState;

Task<Result<>> set(Client& client, BlockServiceId disk, DiskState state) {
    registry::SetDisk request;
    request.id = disk;
    request.state = state;
    CO_TRY_OK(co_await client.metadata.caller().mutate(kRegistryGroup, request));
    co_return Ok{};
}

// If the root's shard is away, the map's scheme is used instead. That one can be a few seconds old.
Task<> learnRootPolicy(Client& client) {
    const net::CallerLimits usual = client.metadata.caller().limits();
    net::CallerLimits brief = usual;
    brief.total_ns = 3 * kSecond;
    client.metadata.caller().setLimits(brief);
    (void)co_await client.metadata.policyOf(kRoot, true);
    client.metadata.caller().setLimits(usual);
    co_return Ok{};
}

// A drain must leave enough failure domains to write files with the root directory's policy.
Result<> checkDomainsLeft(Client& client, const std::vector<NamedDisk>& leaving) {
    std::set<std::string> before, after;
    for (const auto& [id, disk] : client.cluster.services()) {
        if (disk.state != DiskState::kUp) continue;
        before.insert(disk.domain);
        if (std::ranges::count(leaving, id, [](const NamedDisk& d) { return d.row.id.value; }) == 0) after.insert(disk.domain);
    }
    const Policy& policy = client.metadata.lastPolicyOf(kRoot);
    const Geometry g = geometry::choose(policy, geometry::maxSpan(policy));
    if (after == before || after.size() >= g.blocks()) return Ok{};
    const std::string left = fmt::format("the scheme {}+{} needs {} failure domains, and this drain leaves {}", g.data, g.parity,
                                         g.blocks(), after.size());
    if (after.size() < client::leastDomains(g))
        return Error(Code::NotPermitted, left + ", so no file could be written; add a disk first");
    print(fmt::format("warning: {}; until you add a disk, the drain cannot finish and new files miss blocks\n", left));
    return Ok{};
}

Task<Result<>> drain(Client& client, std::string text) {
    CO_TRY_OK(co_await client.cluster.refresh());
    CO_TRY(const auto disks, disksNamed(client.cluster.map(), text));
    co_await learnRootPolicy(client);
    CO_TRY_OK(checkDomainsLeft(client, disks));
    for (const NamedDisk& disk : disks) {
        if (disk.row.state == DiskState::kDead) {
            print(fmt::format("{} is dead and needs no drain: the cluster rebuilds its blocks on other disks\n", disk.text));
            continue;
        }
        CO_TRY_OK(co_await set(client, disk.row.id, DiskState::kDraining));
        print(
            fmt::format("{}: its blocks move to other disks, and it takes no new ones; `skua status` says how far it is, and "
                        "when it can be taken out\n",
                        disk.text));
    }
    co_return Ok{};
}

Task<Result<>> undrain(Client& client, std::string text) {
    CO_TRY_OK(co_await client.cluster.refresh());
    CO_TRY(const auto disks, disksNamed(client.cluster.map(), text));
    for (const NamedDisk& disk : disks) {
        if (disk.row.state != DiskState::kDraining) {
            print(disk.text + " is not being drained\n");
            continue;
        }
        CO_TRY_OK(co_await set(client, disk.row.id, DiskState::kUp));
        print(disk.text + ": takes blocks again, and keeps those that it has\n");
    }
    co_return Ok{};
}

Task<Result<>> remove(Client& client, std::string text) {
    CO_TRY_OK(co_await client.cluster.refresh());
    CO_TRY(const auto disks, disksNamed(client.cluster.map(), text));
    std::vector<BlockServiceId> ids;
    for (const NamedDisk& disk : disks) {
        ids.push_back(disk.row.id);
        if (disk.row.state != DiskState::kDraining && disk.row.state != DiskState::kDead)
            co_return Error(
                Code::NotPermitted,
                fmt::format("{} is in use: `skua admin drain {}` first, and wait until it is empty", disk.text, text));
    }
    // Writers come first: what they commit meanwhile shows up in the shards' answers below.
    for (const NamedDisk& disk : disks)
        if (disk.row.state == DiskState::kDraining) { CO_TRY_OK(co_await checkNoUncommittedBlocks(client, disk.row.id)); }
    const RepairReport repairs = co_await askRepairs(client, std::move(ids));
    if (!repairs.known)
        co_return Error(Code::Unavailable,
                        "not every shard says whether it has blocks there: one is away, or runs an earlier release; try again");
    for (const NamedDisk& disk : disks)
        if (repairs.referred.contains(disk.row.id.value))
            co_return Error(Code::NotPermitted,
                            disk.text + " still has blocks of files: `skua status` says how far it is, and what it waits for");
    for (const NamedDisk& disk : disks) {
        CO_TRY_OK(co_await set(client, disk.row.id, DiskState::kRemoved));
        // The folder of a dead disk may hold its replacement by now.
        if (disk.row.state == DiskState::kDead) print(disk.text + ": removed.\n");
        else print(disk.text + ": removed. To use it again, empty its folder and format it anew: `skua-blocks format`\n");
    }
    co_return Ok{};
}

// Servers of which no disk is left when the named ones are gone.
std::vector<std::string> emptied(const registry::ClusterMap& map, const std::string& text) {
    const auto named = disksNamed(map, text);
    std::vector<std::string> names;
    for (const auto& server : map.servers) {
        u64 disks = 0, gone = 0;
        for (const auto& disk : map.disks) disks += disk.server == server.id;
        if (named)
            for (const NamedDisk& disk : *named) gone += disk.row.server == server.id;
        if (gone > 0 && gone == disks) names.push_back(server.name);
    }
    return names;
}

} // namespace

int removeDisks(client::Process& process, const std::string& text) {
    const registry::ClusterMap before = process.client().cluster.map();
    const int code = withClusterKey(process, [&](Client& client, net::Pool&) { return remove(client, text); });
    if (code != kFine) return code;
    for (const std::string& server : emptied(before, text)) {
        const auto said = retireServer(process.config().file(), server);
        if (!said) return fail(said.error());
        if (!said->empty()) print(*said + "\n");
    }
    return kFine;
}

Result<std::vector<NamedDisk>> disksNamed(const registry::ClusterMap& map, const std::string& text) {
    std::vector<NamedDisk> found;
    for (const auto& d : map.disks)
        for (const auto& s : map.servers)
            if (d.server == s.id && (std::to_string(d.id.value) == text || s.name == text))
                found.push_back({d, fmt::format("disk {} of {}", d.id.value, s.name)});
    if (found.empty())
        return Error(Code::Invalid,
                     "there is no disk or server " + text + ": `skua admin servers` lists servers and their disks");
    return found;
}

void addAdminDrain(Commands& all) {
    struct Verb {
        const char *name, *help;
        Task<Result<>> (*run)(Client&, std::string);
    };
    for (const Verb& v :
         {Verb{"admin drain", "Moves all blocks of a disk to others, so that it can be taken out", drain},
          Verb{"admin undrain", "A disk that is being drained stays after all", undrain},
          Verb{"admin remove", "Forgets a disk that is dead or drained, and that nothing needs any more", nullptr}}) {
        auto disk = std::make_shared<std::string>();
        const auto run = v.run;
        Flags& f = all.add(v.name, v.help, std::string("skua ") + v.name + " 3", [&all, disk, run] {
            return withProcess(all.settings, [&](client::Process& process) {
                if (!run) return removeDisks(process, *disk);
                return withClusterKey(process, [&](Client& client, net::Pool&) { return run(client, *disk); });
            });
        });
        f.positional("DISK", *disk, "Its number, as in `skua admin servers`; or a server: all its disks");
    }
}

} // namespace skua::cli
