// stat: all that is known of a path.
#include <fmt/format.h>
#include <nlohmann/json.hpp>
#include "client/cli/all.h"

namespace skua::cli {

namespace {

struct StatFlags {
    std::vector<std::string> paths;
    bool follow = false, json = false;
};

Task<int> stat(Client& client, const StatFlags& flags) {
    nlohmann::json json = nlohmann::json::array();
    int code = kFine;
    for (const std::string& text : flags.paths) {
        auto path = remotePath(text);
        if (!path) co_return usage(path.error().detail);
        const auto follow = flags.follow ? client::Follow::kLast : client::Follow::kNotLast;
        auto place = co_await client::resolveExisting(client.metadata, *path, follow);
        if (!place) {
            code = fail(place.error());
            continue;
        }
        const Attributes& a = *place->attributes;
        if (flags.json) {
            nlohmann::json one = toJson(client, a);
            one["path"] = place->path;
            one["shard"] = a.inode.shard().value;
            json.push_back(std::move(one));
            continue;
        }
        print(fmt::format("  path {}\n  mode {} ({:04o})   uid {}   gid {}   links {}\n", shownName(place->path),
                          modeText(a.mode), a.mode & 07777, a.uid, a.gid, a.nlink));
        const u64 inode = client.metadata.snapshots.shownNumber(a.inode.value);
        const std::string entries = a.inode.isDirectory() ? fmt::format("   entries {}", a.entries) : "";
        print(fmt::format("  size {}   stored {}{}\n inode {}   shard {}   content {}   generation {}\n", a.size, a.stored,
                          entries, inode, a.inode.shard().value, a.content.value, a.generation.value));
        print(fmt::format(" mtime {}   ctime {}   birth {}\n", humanTime(a.mtime), humanTime(a.ctime), humanTime(a.birth)));
    }
    if (flags.json) print(flags.paths.size() == 1 && json.size() == 1 ? json[0] : json);
    co_return code;
}

} // namespace

void addStat(Commands& all) {
    auto o = std::make_shared<StatFlags>();
    Flags& f = all.add("stat", "Shows the attributes of files and directories", "skua stat /photos/1.jpg",
                       [&all, o] { return withClientCode(all.settings, [&](Client& client) { return stat(client, *o); }); });
    f.positional("PATH", o->paths, "Paths in SkuaFS");
    f.flag("-L,--dereference", o->follow, "Follow symbolic links");
    f.flag("--json", o->json, "Print JSON");
}

} // namespace skua::cli
