// df: what there is room for.
#include <fmt/format.h>
#include <nlohmann/json.hpp>
#include "client/admin/repairs.h"
#include "client/cli/all.h"
#include "client/cli/status/status_text.h"

namespace skua::cli {

namespace {

struct DfFlags {
    std::string path = "/";
    bool json = false;
};

// What limits new files in a directory.
struct DirectoryLimits {
    client::FullSpan span;
    std::optional<shard::Quota> quota;
};

// As with df(1), a file stands for its directory.
Task<Result<DirectoryLimits>> limitsAt(Client& client, std::string path) {
    CO_TRY(const client::Place place, co_await client::resolveExisting(client.metadata, path, client::Follow::kLast));
    const InodeId dir = place.isDirectory() ? place.attributes->inode : place.dir;
    const auto policy = co_await client.metadata.policyOf(dir, true);
    if (!policy) co_return client::withPath(policy.error(), path);
    DirectoryLimits limits{client::FullSpan(*policy), {}};
    if (!policy->quota_root.none()) { CO_TRY(limits.quota, co_await client.metadata.quotas().get(policy->quota_root)); }
    co_return limits;
}

std::string sizesRow(const std::string& name, u64 size, u64 used, u64 free) {
    return fmt::format("{:<22} {:>12} {:>12} {:>12}", name, humanBytes(size), humanBytes(used), humanBytes(free));
}

Task<int> df(Client& client, std::string path, bool as_json) {
    const auto limits = co_await limitsAt(client, path);
    if (!limits) co_return fail(limits.error());
    const std::optional<client::FullSpan> span = limits->span;
    auto s = co_await client::askSpace(client, span);
    if (!s) co_return fail(s.error());
    // As in `skua status`, a dead disk no longer counts once repair has replaced its blocks.
    registry::ClusterMap map = client.cluster.map();
    if (const auto leaving = admin::disksToEmpty(map); !leaving.empty()) {
        const admin::RepairReport repairs = co_await admin::askRepairs(client, leaving);
        s->disks -= static_cast<u32>(admin::forgetLost(map, repairs, client.cluster).size());
    }
    const client::WaitingSpace waiting = co_await client::askWaitingSpace(client);
    nlohmann::json out = {{"capacity", s->capacity},
                          {"used", s->used},
                          {"free", s->free},
                          {"capacity_logical", s->capacity_logical},
                          {"free_logical", s->free_logical},
                          {"inodes", s->inodes},
                          {"files", s->files},
                          {"directories", s->directories},
                          {"bytes", s->bytes},
                          {"past_bytes", s->past_bytes},
                          {"disks", s->disks},
                          {"disks_up", s->disks_up},
                          {"disks_full", s->disks_full}};
    const Geometry& scheme = span->geometry;
    out["scheme"] = {{"data", scheme.data}, {"parity", scheme.parity}};
    const u64 quota = limits->quota ? limits->quota->limit.bytes : 0, used = quota ? limits->quota->used.bytes : 0;
    const u64 left = std::min(s->free_logical, quota - std::min(quota, used));
    if (quota) out["quota"] = {{"bytes", quota}, {"used_bytes", used}, {"free_bytes", left}};
    admin::addWaitingSpace(out, *s, waiting);
    if (as_json) {
        print(out);
        co_return kFine;
    }
    const double part = s->capacity ? 100.0 * static_cast<double>(s->used) / static_cast<double>(s->capacity) : 0;
    print(fmt::format("{:<22} {:>12} {:>12} {:>12} {:>5}\n", "", "size", "used", "free", "use"));
    print(sizesRow("raw, all disks", s->capacity, s->used, s->free) + fmt::format(" {:4.0f}%\n", part));
    const std::string files = fmt::format("files (scheme {}+{})", scheme.data, scheme.parity);
    print(sizesRow(files, s->capacity_logical, s->bytes, s->free_logical) + "\n");
    if (quota) print(sizesRow("quota", quota, used, left) + "\n");
    print(std::to_string(s->files) + " files, " + std::to_string(s->directories) +
          (s->directories == 1 ? " directory, " : " directories, ") + humanBytes(s->past_bytes) + " in past versions, " +
          std::to_string(s->disks_up) + " of " + std::to_string(s->disks) + " disks up" +
          (s->disks_full ? ", " + std::to_string(s->disks_full) + " full" : std::string()) + "\n");
    print(waitingSpaceText(out));
    co_return kFine;
}

} // namespace

void addDf(Commands& all) {
    auto o = std::make_shared<DfFlags>();
    Flags& f = all.add("df", "Shows used and free space", "skua df /photos", [&all, o] {
        const auto path = remotePath(o->path);
        if (!path) return usage(path.error().detail);
        return withClientCode(all.settings, [&](Client& client) { return df(client, *path, o->json); });
    });
    f.positional("DIR", o->path, "Directory in SkuaFS whose scheme and quota decide what fits (default: /)", false);
    f.flag("--json", o->json, "Print JSON");
}

} // namespace skua::cli
