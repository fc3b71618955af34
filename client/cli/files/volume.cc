// volume create, list and remove.
#include <fmt/format.h>
#include <nlohmann/json.hpp>
#include "client/cli/all.h"
#include "client/cli/modes.h"
#include "client/cli/owners.h"
#include "client/tree/volumes.h"

namespace skua::cli {

namespace {

struct VolumeOptions {
    std::string path, owner, mode, quota, entries;
    bool json = false;
};

Result<client::NewVolume> wishOf(const VolumeOptions& o, const Commands& all) {
    TRY(const std::optional<u32> mode, givenMode(all, o.mode));
    client::NewVolume wish{mode.value_or(0755), ourOwner(), {}};
    if (all.given("--owner")) { TRY(wish.owner, ownerOf(o.owner)); }
    if (all.given("--quota")) { TRY(wish.quota.bytes, ofOption("--quota", parseBytes(o.quota))); }
    if (all.given("--quota-entries")) { TRY(wish.quota.inodes, ofOption("--quota-entries", parseLargeCount(o.entries))); }
    return wish;
}

Task<Result<>> createVolume(Client& client, std::string path, client::NewVolume wish) {
    CO_TRY_OK(co_await client::makeVolume(client, path, wish));
    print(fmt::format("{0} is a volume now; `skua admin key add NAME --volume {0}` makes a key for it\n", shellQuoted(path)));
    co_return Ok{};
}

Task<Result<>> printVolumes(Client& client, bool as_json) {
    CO_TRY(const std::vector<client::Volume> volumes, co_await client::listVolumes(client));
    const auto shown = [](i64 n) { return static_cast<u64>(std::max<i64>(n, 0)); };
    const auto limit = [](u64 n) { return n == 0 ? nlohmann::json() : nlohmann::json(n); };
    constexpr const char* kRow = "{:>12} {:>12} {:>12} {:>12}  {}\n";
    nlohmann::json all = nlohmann::json::array();
    if (!as_json && volumes.empty()) print("there are no volumes; `skua volume create PATH` makes one\n");
    else if (!as_json) print(fmt::format(kRow, "files", "used", "past", "quota", "path"));
    for (const client::Volume& v : volumes) {
        const auto& t = v.totals;
        all.push_back({{"path", v.path},
                       {"id", v.id.value},
                       {"files", shown(t.files)},
                       {"directories", shown(t.directories)},
                       {"bytes", shown(t.bytes)},
                       {"past_bytes", shown(t.past_bytes)},
                       {"quota_bytes", limit(v.quota.bytes)},
                       {"quota_entries", limit(v.quota.inodes)}});
        if (as_json) continue;
        print(fmt::format(kRow, shown(t.files), humanBytes(shown(t.bytes)), humanBytes(shown(t.past_bytes)),
                          v.quota.bytes == 0 ? "-" : humanBytes(v.quota.bytes), shownName(v.path)));
    }
    if (as_json) print(all);
    co_return Ok{};
}

} // namespace

void addVolume(Commands& all) {
    auto o = std::make_shared<VolumeOptions>();
    const auto create = [&all, o]() -> Result<int> {
        TRY(const client::NewVolume wish, wishOf(*o, all));
        return forPath(all.settings, o->path,
                       [&](FileSystem& fs, std::string path) { return createVolume(fs.client(), path, wish); });
    };
    Flags& f = all.add("volume create", "Makes a volume: a new directory to which keys can be confined",
                       "skua volume create /lab --owner 1000:1000 --quota 10T", create);
    f.positional("PATH", o->path, "A new directory outside of other volumes");
    f.option("--owner", o->owner, "USER:GROUP of that directory (default: you)");
    f.option("-m,--mode", o->mode, "Its permissions as an octal number (default: 755)");
    f.option("--quota", o->quota, "How many bytes its files may have, as 10T; `skua policy set` changes it later");
    f.option("--quota-entries", o->entries, "How many files and directories it may have");

    all.add("volume list", "Lists the volumes and their usage", "skua volume list",
            [&all, o] { return withClient(all.settings, [&](Client& client) { return printVolumes(client, o->json); }); })
        .flag("--json", o->json, "Print JSON");

    const auto remove = [](FileSystem& fs, std::string path) { return client::removeVolume(fs.metadata(), std::move(path)); };
    all.add("volume remove", "Removes an empty volume; its keys reach its removed files until you revoke them",
            "skua volume remove /lab", [&all, o, remove] { return forPath(all.settings, o->path, remove); })
        .positional("PATH", o->path, "The volume");
}

} // namespace skua::cli
