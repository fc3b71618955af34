#include "client/tree/past.h"

#include <algorithm>
#include "client/tree/past_walk.h"
#include "client/tree/walker.h"

namespace skua::client {

namespace {

Task<Result<bool>> goOn() { co_return true; }

// A version that has ended meanwhile is no error.
Result<> countPurged(const Result<>& done, u64& count) {
    count += done.has_value();
    return done.code() == Code::NotFound ? Ok{} : done;
}

class TreePurger {
public:
    TreePurger(Metadata& metadata, u64& count) : metadata_(metadata), count_(count) {}

    Task<Result<>> purgeBelow(Walker::Directory dir) {
        Walker::Visitor living;
        living.other = [this](std::string, InodeId inode) { return purgeContents(inode); };
        living.directory = [&](std::string name, InodeId inode) { return purgeBelow(dir.below(name, inode)); };
        CO_TRY_OK(co_await walker_.eachEntry(metadata_.inodes, dir, living));
        const auto past = co_await metadata_.past.list(dir.id);
        if (past.code() == Code::NotFound) co_return Ok{};
        CO_TRY_OK(past);
        TaskGroup group;
        for (const shard::PastEntry& entry : *past) {
            if (entry.inode.isDirectory()) co_await walker_.descend(group, purgeEntry(dir, entry));
            else co_await walker_.visit(group, purgeEntry(dir, entry));
        }
        co_return co_await walker_.join(group);
    }

private:
    Task<Result<>> purgeContents(InodeId inode) {
        if (!inode.isFile()) co_return Ok{};
        CO_TRY(const auto contents, co_await metadata_.past.contentsOf(inode));
        for (const shard::PastContent& content : contents) {
            const auto done = co_await metadata_.past.purgeContent(inode, content.until);
            CO_TRY_OK(countPurged(done, count_));
        }
        co_return Ok{};
    }

    // A removed directory goes after what is in it, so that an interrupted command can still find the rest.
    Task<Result<>> purgeEntry(const Walker::Directory& dir, const shard::PastEntry& entry) {
        if (entry.inode.isDirectory()) {
            Walker::Directory below = dir.below(entry.name, entry.inode);
            CO_TRY_OK(co_await purgeBelow(std::move(below)));
        }
        const auto done = co_await metadata_.past.purgeEntry(dir.id, entry.name, entry.until);
        co_return countPurged(done, count_);
    }

    Metadata& metadata_;
    u64& count_;
    Walker walker_;
};

// Adds the removed directories that had this name.
Task<Result<>> addRemovedDirectories(Metadata& metadata, InodeId dir, std::string name, std::vector<shard::PastEntry>& found) {
    const shard::Versions request{dir, name};
    const auto past = co_await metadata.leases.query(groupOf(dir.shard()), request);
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
        const auto plain = co_await metadata.inodes.lookup(living, name);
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
            auto versions = co_await fs.metadata().past.versions(dir->inode, name);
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
    TreePurger purger(metadata, purged.count);
    for (const InodeId dir : dirs) {
        const Walker::Directory top{dir, ""};
        CO_TRY_OK(co_await purger.purgeBelow(top));
    }
    for (const History& history : histories) {
        const Place& in = history.place;
        for (const Version& version : history.versions) {
            Result<> done = Ok{};
            if (version.kind == Version::Kind::kEntry) done = co_await metadata.past.purgeEntry(in.dir, in.name, version.until);
            else done = co_await metadata.past.purgeContent(version.inode, version.until);
            if (done.code() != Code::NotFound) CO_TRY_OK_AT(in.path, done);
            purged.count++;
        }
    }
    co_return purged;
}

} // namespace skua::client
