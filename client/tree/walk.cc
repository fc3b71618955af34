#include "client/tree/walk.h"

#include <sys/stat.h>
#include "client/tree/listings_ahead.h"
#include "client/tree/walker.h"

namespace skua::client {

namespace {

struct Walking {
    Walk& walk;
    ListingsAhead listings;
    Walker walker{};
    TaskGroup changes{};
};

// It keeps `at` for as long as the callback's task runs.
Task<Result<>> runAfter(Walk& walk, Walked at) { co_return co_await walk.after(at); }

Task<> walkInto(Walking& w, Walked at) {
    const bool go = !w.walk.enter || w.walk.enter(at);
    if (w.walk.after) co_await w.walker.visit(w.changes, runAfter(w.walk, at));
    if (!at.attributes.inode.isDirectory()) co_return;
    if (at.depth < w.walk.depth_most) {
        Result<std::vector<shard::DirEntry>> all = Code::NotFound;
        if (go) all = co_await w.listings.take();
        else w.listings.skip();
        if (!all && all.code() != Code::NotFound) {
            if (w.walk.unreadable) w.walk.unreadable(withPath(all.error(), at.path));
            w.walk.failures++;
        }
        for (std::size_t i = 0; all && i < all->size() && w.walker.outcome(); i++) {
            const shard::DirEntry& e = (*all)[i];
            Walked below{joinPath(at.path, e.name), e.name, *e.attributes, at.attributes.inode, at.depth + 1, i, all->size()};
            co_await walkInto(w, std::move(below));
        }
    }
    if (w.walk.leave) w.walk.leave(at);
}

// An inode that has vanished meanwhile is no error.
Task<Result<>> awaitChange(Task<Result<Attributes>> change, std::string path) {
    const auto done = co_await std::move(change);
    if (!done && done.code() != Code::NotFound) co_return withPath(done.error(), path);
    co_return Ok{};
}

Task<Result<>> noChange() { co_return Ok{}; }

} // namespace

Task<Result<>> walkTree(FileSystem& fs, std::string path, Walk& walk) {
    CO_TRY(Place place, co_await resolveExisting(fs.metadata(), path, Follow::kLast));
    Walked top{place.path, path, *place.attributes, place.dir};
    Walking walking{walk, {fs.metadata().inodes, top.attributes.inode, walk.depth_most}};
    co_await walkInto(walking, std::move(top));
    co_await walking.listings.stopped();
    co_return co_await walking.walker.join(walking.changes);
}

Task<Result<>> changeModes(FileSystem& fs, std::string path, Walk& walk, std::function<u32(u32)> modeFor) {
    walk.after = [&fs, modeFor](const Walked& w) {
        const Attributes& a = w.attributes;
        return S_ISLNK(a.mode) ? noChange() : awaitChange(fs.chmod(a.inode, modeFor(a.mode)), w.path);
    };
    return walkTree(fs, std::move(path), walk);
}

Task<Result<>> changeOwners(FileSystem& fs, std::string path, Walk& walk, std::optional<u32> uid, std::optional<u32> gid) {
    walk.after = [&fs, uid, gid](const Walked& w) { return awaitChange(fs.chown(w.attributes, uid, gid), w.path); };
    return walkTree(fs, std::move(path), walk);
}

} // namespace skua::client
