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

// Adds the removed directories that had this name.
Task<Result<>> addRemovedDirectories(Metadata& metadata, InodeId dir, std::string name, std::vector<shard::PastEntry>& found) {
    const shard::Versions request{dir, name};
    const auto past = co_await metadata.leases().query(groupOf(dir.shard()), request);
    if (past.code() == Code::NotFound) co_return Ok{}; // it was purged meanwhile
    CO_TRY_OK(past);
    for (const shard::PastEntry& entry : past->entries)
        if (entry.inode.isDirectory()) found.push_back(entry);
    co_return Ok{};
}

// The removed directories that had the path of these names, the last one first.
Task<Result<std::vector<shard::PastEntry>>> removedDirectoriesAt(Metadata& metadata, std::vector<std::string> names) {
    std::vector<shard::PastEntry> removed;
    InodeId living = metadata.root(); // none: the path so far names no directory now
    std::string path = "/";
    for (const std::string& name : names) {
        path = joinPath(path, name);
        std::vector<shard::PastEntry> below;
        if (name == "..") removed.clear();
        for (const shard::PastEntry& dir : removed) CO_TRY_OK(co_await addRemovedDirectories(metadata, dir.inode, name, below));
        removed = std::move(below);
        if (living.none()) continue;
        Result<Place> place = Code::NotFound;
        const auto plain = co_await metadata.lookup(living, name);
        if (plain && plain->inode.isDirectory()) place = Place{living, name, plain->attributes, path};
        else place = co_await resolve(metadata, path, Follow::kLast);
        living = place && place->isDirectory() ? place->attributes->inode : InodeId{};
        if (place && !place->name.empty()) CO_TRY_OK(co_await addRemovedDirectories(metadata, place->dir, place->name, removed));
    }
    std::ranges::sort(removed, std::greater(), &shard::PastEntry::until);
    co_return removed;
}

Task<Result<History>> ownHistory(FileSystem& fs, std::string path) {
    History own;
    CO_TRY(own.versions, co_await fs.versions(path));
    CO_TRY(own.place, co_await resolve(fs.metadata(), path, Follow::kNotLast));
    co_return own;
}

} // namespace

Task<Result<std::vector<History>>> historiesOf(FileSystem& fs, std::string path, Histories wanted) {
    const Result<History> own = co_await ownHistory(fs, path);
    if (!own && own.code() != Code::NotFound && own.code() != Code::NotDirectory) co_return own.error();
    std::vector<History> found;
    if (own && !own->versions.empty()) found.push_back(*own);
    const auto enough = [&] { return wanted == Histories::kFirst && !found.empty(); };
    CO_TRY(std::vector<std::string> names, splitPath(path));
    if (!enough() && names.size() > 1 && names.back() != "..") {
        const std::string name = names.back();
        names.pop_back();
        CO_TRY_AT(path, const auto removed, co_await removedDirectoriesAt(fs.metadata(), std::move(names)));
        for (auto dir = removed.begin(); dir != removed.end() && !enough(); ++dir) {
            auto versions = co_await fs.metadata().versions(dir->inode, name);
            if (!versions && versions.code() != Code::NotFound) co_return withPath(versions.error(), path);
            if (versions && !versions->empty()) found.push_back({{dir->inode, name, {}, path}, std::move(*versions), true});
        }
    }
    if (found.empty() && !own) co_return own.error();
    if (found.empty()) found.push_back(*own);
    co_return found;
}

Task<Result<PastDirectory>> lastDirectoryAt(FileSystem& fs, std::string path) {
    const auto place = co_await resolve(fs.metadata(), path, Follow::kNotLast);
    if (place && place->isDirectory()) co_return PastDirectory{place->attributes->inode, place->path};
    CO_TRY(const auto histories, co_await historiesOf(fs, path, Histories::kAll));
    for (const History& history : histories)
        if (const auto last = std::ranges::find_if(history.versions, &Version::directory); last != history.versions.end())
            co_return PastDirectory{last->inode, history.place.path};
    const History& first = histories.front();
    co_return Error(first.versions.empty() && !first.place.exists() ? Code::NotFound : Code::NotDirectory, first.place.path);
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
    const auto place = co_await resolve(metadata, path, Follow::kNotLast);
    Purged purged{0, place && place->isDirectory()};
    std::vector<InodeId> dirs;
    if (recursive && purged.directory) dirs.push_back(place->attributes->inode);
    std::vector<History> histories;
    if (dirs.empty() || !place->name.empty()) { CO_TRY(histories, co_await historiesOf(fs, path, Histories::kAll)); }
    // Nothing in a removed directory could be reached once the directory is purged.
    for (const History& history : histories)
        for (const Version& version : history.versions)
            if (version.directory) dirs.push_back(version.inode);
    CO_TRY_OK(co_await purgeBelow(metadata, std::move(dirs), purged.count));
    for (const History& history : histories) {
        const Place& in = history.place;
        for (const Version& version : history.versions) {
            Result<> done = Ok{};
            if (version.kind == Version::Kind::kEntry) done = co_await metadata.purgeEntry(in.dir, in.name, version.until);
            else done = co_await metadata.purgeContent(version.inode, version.until);
            if (done.code() != Code::NotFound) CO_TRY_OK_AT(in.path, done);
            purged.count++;
        }
    }
    co_return purged;
}

} // namespace skua::client
