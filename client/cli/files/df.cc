// df: what there is room for.
#include <fmt/format.h>
#include <nlohmann/json.hpp>
#include "client/admin/repairs.h"
#include "client/cli/all.h"
#include "client/cli/status/status_text.h"
#include "client/tree/policy.h"

namespace skua::cli {

namespace {

struct DfFlags {
    std::string path = "/";
    bool json = false;
};

// What limits new files in a directory.
struct DirectoryLimits {
    client::FullSpan span;
    client::QuotaUse quota;
};

// As with df(1), a file stands for its directory.
Task<Result<DirectoryLimits>> limitsAt(Client& client, std::string path) {
    CO_TRY(const client::Place place, co_await client::resolveExisting(client.metadata, path, client::Follow::kLast));
    const InodeId dir = place.isDirectory() ? place.attributes->inode : place.dir;
    CO_TRY_AT(path, const auto policy, co_await client.metadata.policies.of(dir, true));
    DirectoryLimits limits{client::FullSpan(policy), {}};
    if (!policy.quota_root.none()) { CO_TRY(limits.quota, co_await client::quotaUse(client.metadata, policy.quota_root)); }
    co_return limits;
}

std::string sizesRow(const std::string& name, u64 size, u64 used, u64 free) {
    return fmt::format("{:<22} {:>12} {:>12} {:>12}", name, humanBytes(size), humanBytes(used), humanBytes(free));
}

Task<Result<>> df(Client& client, std::string path, bool as_json) {
    CO_TRY(const DirectoryLimits limits, co_await limitsAt(client, path));
    const std::optional<client::FullSpan> span = limits.span;
    CO_TRY(client::FsSpace s, co_await client::askSpace(client, span));
    // As in `skua status`, a dead disk no longer counts once repair has replaced its blocks.
    registry::ClusterMap map = client.cluster.map();
    if (const auto leaving = admin::disksToEmpty(map); !leaving.empty()) {
        const admin::RepairReport repairs = co_await admin::askRepairs(client, leaving);
        s.disks -= static_cast<u32>(admin::forgetLost(map, repairs, client.cluster).size());
    }
    const client::WaitingSpace waiting = co_await client::askWaitingSpace(client);
    nlohmann::json out = admin::spaceJson(s, waiting);
    out.update({{"capacity_logical", s.capacity_logical}, {"inodes", s.inodes}});
    out.update({{"disks", s.disks}, {"disks_up", s.disks_up}, {"disks_full", s.disks_full}});
    const Geometry& scheme = span->geometry;
    out["scheme"] = {{"data", scheme.data}, {"parity", scheme.parity}};
    const u64 quota = limits.quota.bytes_most, used = limits.quota.bytes;
    const u64 left = std::min(s.free_logical, quota - std::min(quota, used));
    if (quota) out["quota"] = {{"bytes", quota}, {"used_bytes", used}, {"free_bytes", left}};
    if (as_json) {
        print(out);
        co_return Ok{};
    }
    const double part = s.capacity ? 100.0 * static_cast<double>(s.used) / static_cast<double>(s.capacity) : 0;
    print(fmt::format("{:<22} {:>12} {:>12} {:>12} {:>5}\n", "", "size", "used", "free", "use"));
    print(sizesRow("raw, all disks", s.capacity, s.used, s.free) + fmt::format(" {:4.0f}%\n", part));
    const std::string files = fmt::format("files (scheme {}+{})", scheme.data, scheme.parity);
    print(sizesRow(files, s.capacity_logical, s.bytes, s.free_logical) + "\n");
    if (quota) print(sizesRow("quota", quota, used, left) + "\n");
    print(fmt::format("{} files, {} director{}, {} in past versions, {} of {} disks up{}\n", s.files, s.directories,
                      s.directories == 1 ? "y" : "ies", humanBytes(s.past_bytes), s.disks_up, s.disks,
                      s.disks_full ? fmt::format(", {} full", s.disks_full) : ""));
    print(waitingSpaceText(out));
    co_return Ok{};
}

} // namespace

void addDf(Commands& all) {
    auto o = std::make_shared<DfFlags>();
    Flags& f = all.add("df", "Shows used and free space", "skua df /photos", [&all, o] {
        return forPath(all.settings, o->path, [&](FileSystem& fs, std::string path) { return df(fs.client(), path, o->json); });
    });
    f.positional("DIR", o->path, "Directory in SkuaFS whose scheme and quota decide what fits (default: /)", false);
    f.flag("--json", o->json, "Print JSON");
}

} // namespace skua::cli
