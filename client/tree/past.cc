#include "client/tree/past.h"

#include <algorithm>
#include "client/tree/past_walk.h"

namespace skua::client {

namespace {

Task<Result<bool>> goOn() { co_return true; }

// A version that has ended meanwhile is no error.
Result<> countPurged(const Result<>& done, u64& count) {
    count += done.has_value();
    return done.code() == Code::NotFound ? Ok{} : done;
}

// The past contents of the files in a directory. Adds its subdirectories to `below`.
Task<Result<>> purgeLiving(Metadata& metadata, InodeId dir, std::vector<InodeId>& below, u64& count) {
    for (u64 cookie = 0;;) {
        const auto some = co_await metadata.readDir(dir, cookie, 1024);
        if (some.code() == Code::NotFound) co_return Ok{}; // a removed directory
        CO_TRY_OK(some);
        for (const shard::DirEntry& entry : some->entries) {
            cookie = entry.cookie;
            if (entry.inode.isDirectory()) below.push_back(entry.inode);
            if (!entry.inode.isFile()) continue;
            const shard::PastContents ask{entry.inode};
            CO_TRY(const auto past, co_await metadata.caller().query(groupOf(entry.inode.shard()), ask));
            for (const shard::PastContent& content : past.contents) {
                const auto done = co_await metadata.purgeContent(entry.inode, content.until);
                CO_TRY_OK(countPurged(done, count));
            }
        }
        if (some->end || some->entries.empty()) co_return Ok{};
    }
}

// Removed directories go after what is in them, so that an interrupted command can still find the rest.
Task<Result<>> purgeBelow(Metadata& metadata, std::vector<InodeId> dirs, u64& count) {
    std::vector<std::pair<InodeId, shard::PastEntry>> removed_dirs;
    while (!dirs.empty()) {
        const InodeId dir = dirs.back();
        dirs.pop_back();
        CO_TRY_OK(co_await purgeLiving(metadata, dir, dirs, count));
        const auto past = co_await metadata.listPast(dir);
        if (past.code() == Code::NotFound) continue;
        CO_TRY_OK(past);
        for (const shard::PastEntry& entry : *past) {
            if (entry.inode.isDirectory()) {
                dirs.push_back(entry.inode);
                removed_dirs.emplace_back(dir, entry);
                continue;
            }
            const auto done = co_await metadata.purgeEntry(dir, entry.name, entry.until);
            CO_TRY_OK(countPurged(done, count));
        }
    }
    for (auto at = removed_dirs.rbegin(); at != removed_dirs.rend(); ++at) {
        const auto done = co_await metadata.purgeEntry(at->first, at->second.name, at->second.until);
        CO_TRY_OK(countPurged(done, count));
    }
    co_return Ok{};
}

} // namespace

Task<Result<PastDirectory>> lastDirectoryAt(FileSystem& fs, std::string path) {
    CO_TRY(const Place place, co_await resolve(fs.metadata(), path, Follow::kNotLast));
    if (place.isDirectory()) co_return PastDirectory{place.attributes->inode, place.path};
    CO_TRY(const auto all, co_await fs.versions(path));
    const auto last = std::ranges::find_if(all, &Version::directory);
    if (last == all.end()) co_return Error(all.empty() && !place.exists() ? Code::NotFound : Code::NotDirectory, place.path);
    co_return PastDirectory{last->inode, place.path};
}

Task<Result<>> listRemoved(FileSystem& fs, PastDirectory dir, std::function<void(const RemovedEntry&)> each) {
    PastWalk walk;
    walk.choose = [](const shard::PastEntry&, bool has_one) { return !has_one; };
    walk.visit = [&](const PastName& name) {
        const shard::PastEntry& version = name.version;
        each({name.path, version.inode, version.until, version.purge, version.ending.remover.program, name.taken});
        return goOn();
    };
    co_return co_await walkPast(fs.metadata(), dir.inode, dir.path, walk);
}

Task<Result<Purged>> purgeVersions(FileSystem& fs, std::string path, bool recursive) {
    Metadata& metadata = fs.metadata();
    CO_TRY(const Place place, co_await resolve(metadata, path, Follow::kNotLast));
    std::vector<InodeId> dirs;
    if (recursive && place.isDirectory()) dirs.push_back(place.attributes->inode);
    // Nothing in a removed directory could be reached once the directory is purged.
    if (!place.name.empty()) {
        CO_TRY(const auto versions, co_await metadata.versions(place.dir, place.name));
        for (const Version& version : versions)
            if (version.directory) dirs.push_back(version.inode);
    }
    Purged purged{0, place.isDirectory()};
    CO_TRY_OK(co_await purgeBelow(metadata, std::move(dirs), purged.count));
    if (recursive && place.name.empty()) co_return purged;
    if (place.name.empty()) co_return Error(Code::Invalid, "the root directory has no past versions");
    CO_TRY_AT(place.path, const auto own, co_await metadata.versions(place.dir, place.name));
    for (const Version& version : own) {
        Result<> done = Ok{};
        if (version.kind == Version::Kind::kEntry) done = co_await metadata.purgeEntry(place.dir, place.name, version.until);
        else done = co_await metadata.purgeContent(version.inode, version.until);
        if (done.code() != Code::NotFound) CO_TRY_OK_AT(place.path, done);
        purged.count++;
    }
    co_return purged;
}

} // namespace skua::client
