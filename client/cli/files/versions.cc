// versions: what a name was, and what a file contained, while retention lasts.
#include <fmt/format.h>
#include <nlohmann/json.hpp>
#include "client/cli/all.h"
#include "client/cli/mount_path.h"
#include "client/cli/times.h"
#include "client/tree/past.h"

namespace skua::cli {

namespace {

void showRemoved(const client::RemovedEntry& name, JsonList* json) {
    const bool directory = name.inode.isDirectory();
    if (json)
        json->add({{"path", name.path},
                   {"kind", directory ? "directory" : "file"},
                   {"inode", name.inode.value},
                   {"until_ns", name.until.value},
                   {"kept_until_ns", name.purge.value},
                   {"program", name.program},
                   {"exists", name.taken}});
    else
        print(fmt::format("{}  {:<15}  {}{}{}\n", exactTime(name.until), name.program.empty() ? "-" : shownName(name.program),
                          shownName(name.path), directory ? "/" : "", name.taken ? "  (exists again)" : ""));
}

Task<Result<>> removedBelow(Client& client, std::string path, bool as_json) {
    FileSystem fs(client);
    CO_TRY(const client::PastDirectory dir, co_await client::lastDirectoryAt(fs, path));
    JsonList json;
    bool any = false;
    const auto show = [&](const client::RemovedEntry& name) {
        any = true;
        showRemoved(name, as_json ? &json : nullptr);
    };
    const auto done = co_await client::listRemoved(fs, dir, show);
    if (as_json) json.end();
    else if (done && !any) print("no removed name below " + shownName(path) + " is kept\n");
    co_return done;
}

Task<Result<>> versions(Client& client, std::string path, bool as_json) {
    FileSystem fs(client);
    CO_TRY(const auto histories, co_await client::historiesOf(fs, path, client::Histories::kFirst));
    const std::vector<client::Version>& all = histories.front().versions;
    if (histories.front().dir_is_removed && !as_json)
        fail("these versions are in a removed directory that had the path " + client::parentOf(path));
    nlohmann::json json = nlohmann::json::array();
    u64 number = 0;
    if (all.empty() && !as_json) {
        const auto now = co_await fs.stat(path, client::Follow::kNotLast);
        const bool directory = now && now->inode.isDirectory();
        print(shownName(path) + " has no past versions" + (directory ? "; -r lists the names that were removed in it\n" : "\n"));
    }
    for (const client::Version& v : all) {
        number++;
        const char* kind = v.kind == client::Version::Kind::kContent ? "content" : v.directory ? "directory" : "file";
        if (as_json) {
            json.push_back({{"number", number},
                            {"kind", kind},
                            {"inode", v.inode.value},
                            {"until_ns", v.until.value},
                            {"kept_until_ns", v.purge.value},
                            {"mtime_ns", v.mtime.value},
                            {"size", v.size}});
            continue;
        }
        print(fmt::format("{:3}  {:<9} {:>12}  until {}  kept until {}\n", number, kind, humanBytes(v.size), humanTime(v.until),
                          humanTime(v.purge)));
    }
    if (as_json) print(json);
    co_return Ok{};
}

} // namespace

void addVersions(Commands& all) {
    struct Options {
        std::string path;
        bool json = false, recursive = false;
    };
    auto o = std::make_shared<Options>();
    Flags& f = all.add("versions", "Lists past versions of a file or directory, newest first", "skua versions /report.txt",
                       [&all, o]() -> Result<int> {
                           TRY(const auto path, clusterPath(o->path));
                           if (auto chosen = useClusterOf(path, all.settings); !chosen) return fail(chosen.error().detail);
                           const auto list = o->recursive ? removedBelow : versions;
                           return withClient(all.settings, [&](Client& client) { return list(client, path.path, o->json); });
                       });
    f.positional("PATH", o->path, "Path in SkuaFS or on a mount, also one that was removed");
    f.flag("-r,--recursive", o->recursive,
           "List the removed names below this directory, with the time and program of each removal");
    f.flag("--json", o->json, "Print JSON");
}

} // namespace skua::cli
