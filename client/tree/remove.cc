// The part of FileSystem that goes down trees, and lists and purges past versions.
#include <algorithm>
#include "client/vfs/paths/files.h"

namespace skua::client {

namespace {
constexpr u32 kMaxDepth = 65'536; // deeper than that there is a loop
constexpr u32 kPage = 1'024;      // names of a directory that are in memory
} // namespace

// The caller has acquired the permit.
Task<> FileSystem::removeName(InodeId dir, std::string name, InodeId inode, std::string path, Removing& removing) {
    const Remover us = remover();
    auto gone = co_await client_.metadata.unlinkEntry(dir, name, inode, false, us);
    if (gone && removing.now) {
        auto purged = co_await client_.metadata.purgeEntry(dir, name, gone->until);
        if (!purged && purged.code() != Code::NotFound && removing.error.code == Code::Ok)
            removing.error = withPath(purged.error(), path);
    }
    removing.permits.release();
    if (gone) {
        removing.done++;
        if (removing.progress) removing.progress(removing.done);
    } else if (gone.code() != Code::NotFound && removing.error.code == Code::Ok) {
        removing.error = withPath(gone.error(), path);
    }
    co_return Ok{};
}

Task<Result<>> FileSystem::removeDirectory(InodeId dir, std::string name, bool now) {
    const Remover us = remover();
    CO_TRY_OK(co_await client_.metadata.rmdir(dir, name, us));
    if (!now) co_return Ok{};
    CO_TRY(auto past, co_await client_.metadata.versions(dir, name));
    for (auto& v : past)
        if (v.directory) {
            auto purged = co_await client_.metadata.purgeEntry(dir, name, v.until);
            if (!purged && purged.code() != Code::NotFound) co_return purged.error();
            break;
        }
    co_return Ok{};
}

// A directory with all below it. The first error stays; what is beside it goes on.
Task<> FileSystem::removeSubtree(InodeId dir, std::string name, InodeId inode, std::string path, Removing& removing, u32 depth,
                                 bool lane) {
    auto below = co_await removeBelow(inode, path, removing, depth + 1);
    if (lane) removing.lanes.release();
    if (!below) {
        if (removing.error.code == Code::Ok) removing.error = below.error();
        co_return Ok{};
    }
    auto permit = removing.permits.acquire();
    co_await permit;
    auto gone = co_await removeDirectory(dir, name, removing.now);
    removing.permits.release();
    if (!gone && gone.code() != Code::NotFound) {
        if (removing.error.code == Code::Ok) removing.error = withPath(gone.error(), path);
        co_return Ok{};
    }
    removing.done++;
    if (removing.progress) removing.progress(removing.done);
    co_return Ok{};
}

Task<Result<>> FileSystem::removeBelow(InodeId dir, std::string path, Removing& removing, u32 depth) {
    if (depth > kMaxDepth) co_return Error(Code::TooLarge, path + ": directories are nested too deeply");
    u64 cookie = 0;
    for (;;) {
        std::vector<Subdirectory> directories;
        bool end = false;
        {
            auto some = co_await client_.metadata.readDir(dir, cookie, kPage);
            if (!some) co_return withPath(some.error(), path);
            end = some->end || some->entries.empty();
            TaskGroup names;
            for (auto& e : some->entries) {
                cookie = std::max(cookie, e.cookie);
                if (e.inode.isDirectory()) {
                    directories.push_back({std::move(e.name), e.inode});
                    continue;
                }
                auto permit = removing.permits.acquire();
                co_await permit;
                names.spawn(removeName(dir, e.name, e.inode, joinPath(path, e.name), removing));
            }
            co_await names.all();
        }
        if (removing.error.code != Code::Ok) co_return removing.error;
        TaskGroup trees;
        for (const Subdirectory& d : directories) {
            const bool beside = removing.lanes.free() > 0;
            if (beside) {
                auto lane = removing.lanes.acquire();
                co_await lane;
                trees.spawn(removeSubtree(dir, d.name, d.inode, joinPath(path, d.name), removing, depth, true));
            } else {
                co_await removeSubtree(dir, d.name, d.inode, joinPath(path, d.name), removing, depth, false);
            }
            if (removing.error.code != Code::Ok) break;
        }
        co_await trees.all();
        if (removing.error.code != Code::Ok) co_return removing.error;
        if (end) break;
    }
    co_return Ok{};
}

Task<Result<u64>> FileSystem::removeTree(std::string path, bool now, std::function<void(u64)> progress) {
    CO_TRY(Place place, co_await resolveExisting(client_.metadata, path, Follow::kNotLast));
    if (!place.isDirectory()) {
        CO_TRY_OK(co_await unlink(path, now));
        co_return 1;
    }
    if (place.name.empty()) co_return Error(Code::NotPermitted, "the root directory cannot be removed");
    Removing removing;
    removing.now = now;
    removing.progress = std::move(progress);
    CO_TRY_OK(co_await removeBelow(place.attributes->inode, place.path, removing, 0));
    auto gone = co_await removeDirectory(place.dir, place.name, now);
    if (!gone) co_return withPath(gone.error(), place.path);
    co_return removing.done + 1;
}

// --- the past -----------------------------------------------------------------------------------------------

Task<Result<std::vector<Version>>> FileSystem::versions(std::string path) {
    CO_TRY(Place place, co_await resolve(client_.metadata, path, Follow::kNotLast));
    if (place.name.empty()) co_return Error(Code::Invalid, "the root directory has no past versions");
    auto all = co_await client_.metadata.versions(place.dir, place.name);
    if (!all) co_return withPath(all.error(), place.path);
    co_return all;
}

Task<Result<u64>> FileSystem::purge(std::string path) {
    CO_TRY(Place place, co_await resolve(client_.metadata, path, Follow::kNotLast));
    if (place.name.empty()) co_return Error(Code::Invalid, "the root directory has no past versions");
    auto all = co_await client_.metadata.versions(place.dir, place.name);
    if (!all) co_return withPath(all.error(), place.path);
    u64 done = 0;
    for (const Version& v : *all) {
        Result<> purged = Ok{};
        if (v.kind == Version::Kind::kEntry) {
            purged = co_await client_.metadata.purgeEntry(place.dir, place.name, v.until);
        } else {
            purged = co_await client_.metadata.purgeContent(v.inode, v.until);
        }
        if (!purged && purged.code() != Code::NotFound) co_return withPath(purged.error(), place.path);
        done++;
    }
    co_return done;
}

} // namespace skua::client
