// purge: ends the retention of what a name was.
#include <fmt/format.h>
#include <nlohmann/json.hpp>
#include "client/cli/all.h"

namespace skua::cli {

namespace {

// A version that has ended meanwhile is no error.
Result<> countPurged(const Result<>& done, u64& count) {
    count += done.has_value();
    return done.code() == Code::NotFound ? Ok{} : done;
}

// The past contents of the files in a directory. Adds its subdirectories to `below`.
Task<Result<>> purgeLiving(Client& client, InodeId dir, std::vector<InodeId>& below, u64& count) {
    for (u64 cookie = 0;;) {
        const auto some = co_await client.metadata.readDir(dir, cookie, 1024);
        if (some.code() == Code::NotFound) co_return Ok{}; // a removed directory
        CO_TRY_OK(some);
        for (const shard::DirEntry& entry : some->entries) {
            cookie = entry.cookie;
            if (entry.inode.isDirectory()) below.push_back(entry.inode);
            if (!entry.inode.isFile()) continue;
            const shard::PastContents ask{entry.inode};
            CO_TRY(const auto past, co_await client.metadata.caller().query(groupOf(entry.inode.shard()), ask));
            for (const shard::PastContent& content : past.contents) {
                const auto done = co_await client.metadata.purgeContent(entry.inode, content.until);
                CO_TRY_OK(countPurged(done, count));
            }
        }
        if (some->end || some->entries.empty()) co_return Ok{};
    }
}

// Removed directories go after what is in them, so that an interrupted command can still find the rest.
Task<Result<>> purgeBelow(Client& client, std::vector<InodeId> dirs, u64& count) {
    std::vector<std::pair<InodeId, shard::PastEntry>> removed_dirs;
    while (!dirs.empty()) {
        const InodeId dir = dirs.back();
        dirs.pop_back();
        CO_TRY_OK(co_await purgeLiving(client, dir, dirs, count));
        const auto past = co_await client.metadata.listPast(dir);
        if (past.code() == Code::NotFound) continue;
        CO_TRY_OK(past);
        for (const shard::PastEntry& entry : *past) {
            if (entry.inode.isDirectory()) {
                dirs.push_back(entry.inode);
                removed_dirs.emplace_back(dir, entry);
                continue;
            }
            const auto done = co_await client.metadata.purgeEntry(dir, entry.name, entry.until);
            CO_TRY_OK(countPurged(done, count));
        }
    }
    for (auto at = removed_dirs.rbegin(); at != removed_dirs.rend(); ++at) {
        const auto done = co_await client.metadata.purgeEntry(at->first, at->second.name, at->second.until);
        CO_TRY_OK(countPurged(done, count));
    }
    co_return Ok{};
}

Task<Result<>> purge(Client& client, std::string path, bool recursive, bool as_json) {
    CO_TRY(const client::Place place, co_await client::resolve(client.metadata, path, client::Follow::kNotLast));
    std::vector<InodeId> dirs;
    if (recursive && place.isDirectory()) dirs.push_back(place.attributes->inode);
    // Nothing in a removed directory could be reached once the directory is purged.
    if (!place.name.empty()) {
        CO_TRY(const auto versions, co_await client.metadata.versions(place.dir, place.name));
        for (const client::Version& version : versions)
            if (version.directory) dirs.push_back(version.inode);
    }
    u64 count = 0;
    CO_TRY_OK(co_await purgeBelow(client, std::move(dirs), count));
    if (!recursive || !place.name.empty()) {
        FileSystem fs(client);
        CO_TRY(const u64 own, co_await fs.purge(path));
        count += own;
    }
    if (as_json) print(nlohmann::json{{"purged", count}});
    else if (count == 0)
        print(fmt::format("{} has no past versions{}\n", path,
                          place.isDirectory() && !recursive ? "; -r purges those below it" : ""));
    else
        print(fmt::format("{} past version{} of {} given up; the space is free within 30 minutes\n", count, count == 1 ? "" : "s",
                          path));
    co_return Ok{};
}

} // namespace

void addPurge(Commands& all) {
    struct Options {
        std::string path;
        bool json = false, recursive = false;
    };
    auto o = std::make_shared<Options>();
    Flags& f =
        all.add("purge", "Gives up all past versions of a path; their space is free after 30 minutes", "skua purge /secret.txt",
                [&all, o] {
                    auto path = remotePath(o->path);
                    if (!path) return usage(path.error().detail);
                    return withClient(all.settings, [&](Client& client) { return purge(client, *path, o->recursive, o->json); });
                });
    f.positional("PATH", o->path, "Path in SkuaFS, also one that was removed");
    f.flag("-r,--recursive", o->recursive, "Also give up all past versions below this directory");
    f.flag("--json", o->json, "Print JSON");
}

} // namespace skua::cli
