// df: what there is room for.
#include <cstdio>
#include <nlohmann/json.hpp>
#include "client/cli/all.h"
#include "client/cli/repairs.h"
#include "client/cli/waiting_space.h"

namespace skua::cli {

namespace {

Task<int> df(Client& client, bool as_json) {
    FileSystem fs(client);
    auto s = co_await fs.space();
    if (!s) co_return fail(s.error());
    // As in `skua status`, a dead disk no longer counts once repair has replaced its blocks.
    registry::ClusterMap map = client.cluster.map();
    if (const auto leaving = disksToEmpty(map); !leaving.empty()) {
        const RepairReport repairs = co_await askRepairs(client, leaving);
        s->disks -= static_cast<u32>(forgetLost(map, repairs, client.cluster).size());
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
    addWaitingSpace(out, *s, waiting);
    if (as_json) {
        print(out);
        co_return kFine;
    }
    char text[512];
    const double part = s->capacity ? 100.0 * static_cast<double>(s->used) / static_cast<double>(s->capacity) : 0;
    std::snprintf(text, sizeof text, "%-22s %12s %12s %12s %5s\n%-22s %12s %12s %12s %4.0f%%\n%-22s %12s %12s %12s\n", "", "size",
                  "used", "free", "use", "raw, all disks", humanBytes(s->capacity).c_str(), humanBytes(s->used).c_str(),
                  humanBytes(s->free).c_str(), part, "files (by the default)", humanBytes(s->capacity_logical).c_str(),
                  humanBytes(s->bytes).c_str(), humanBytes(s->free_logical).c_str());
    print(text);
    print(std::to_string(s->files) + " files, " + std::to_string(s->directories) +
          (s->directories == 1 ? " directory, " : " directories, ") + humanBytes(s->past_bytes) + " in past versions, " +
          std::to_string(s->disks_up) + " of " + std::to_string(s->disks) + " disks up" +
          (s->disks_full ? ", " + std::to_string(s->disks_full) + " full" : std::string()) + "\n");
    print(waitingSpaceText(out));
    co_return kFine;
}

} // namespace

void addDf(Commands& all) {
    auto json = std::make_shared<bool>(false);
    Flags& f = all.add("df", "Shows used and free space", "skua df",
                       [&all, json] { return withClientCode(all.settings, [&](Client& client) { return df(client, *json); }); });
    f.flag("--json", *json, "Print JSON");
}

} // namespace skua::cli
