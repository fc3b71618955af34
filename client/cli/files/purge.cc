// purge: ends the retention of what a name was.
#include <fmt/format.h>
#include <nlohmann/json.hpp>
#include "client/cli/all.h"
#include "client/tree/past.h"
#include "client/tree/snapshots/snapshots.h"

namespace skua::cli {

namespace {

Task<Result<>> purge(FileSystem& fs, std::string path, bool recursive, bool as_json) {
    CO_TRY(const client::Purged purged, co_await client::purgeVersions(fs, path, recursive));
    const u64 count = purged.count;
    if (as_json) print(nlohmann::json{{"purged", count}});
    else if (count == 0)
        print(
            fmt::format("{} has no past versions{}\n", path, purged.directory && !recursive ? "; -r purges those below it" : ""));
    else print(admin::counted(count, "past version") + " of " + path + " given up; the space is free within 30 minutes\n");
    const bool kept = co_await client::hasSnapshots(fs.metadata(), path);
    if (kept) fail("this volume has snapshots, which keep their files until `skua snapshot delete` deletes them");
    co_return Ok{};
}

} // namespace

void addPurge(Commands& all) {
    struct Options {
        std::string path;
        bool json = false, recursive = false;
    };
    auto o = std::make_shared<Options>();
    Flags& f = all.add("purge", "Gives up all past versions of a path; their space is free after 30 minutes",
                       "skua purge /secret.txt", [&all, o] {
                           return forPath(all.settings, o->path, [&](FileSystem& fs, std::string path) {
                               return purge(fs, path, o->recursive, o->json);
                           });
                       });
    f.positional("PATH", o->path, "Path in SkuaFS, also one that was removed");
    f.flag("-r,--recursive", o->recursive, "Also give up all past versions below this directory");
    f.flag("--json", o->json, "Print JSON");
}

} // namespace skua::cli
