#include "client/tree/walk.h"

#include <sys/stat.h>

namespace skua::client {

namespace {

constexpr u64 kAtOnce = 32; // of `after`

struct Walking {
    FileSystem& fs;
    Walk& walk;
    Semaphore permits{kAtOnce};
    TaskGroup tasks{};
    Result<> result = Ok{};
};

Task<> runAfter(Walking& w, Walked at) {
    auto done = co_await w.walk.after(at);
    if (!done && w.result) w.result = done.error();
    w.permits.release();
    co_return Ok{};
}

Task<> walkInto(Walking& w, Walked at) {
    const bool go = !w.walk.enter || w.walk.enter(at);
    if (w.walk.after) {
        co_await w.permits.acquire();
        w.tasks.spawn(runAfter(w, at));
    }
    if (!at.attributes.inode.isDirectory()) co_return Ok{};
    if (go && at.depth < w.walk.depth_most) {
        auto all = co_await w.fs.listIn(at.attributes.inode, at.path);
        if (!all && all.code() != Code::NotFound) {
            if (w.walk.unreadable) w.walk.unreadable(all.error());
            w.walk.failures++;
        }
        for (std::size_t i = 0; all && i < all->size() && w.result; i++) {
            const Listed& e = (*all)[i];
            if (!e.attributes) continue;
            Walked below{joinPath(at.path, e.name), e.name, *e.attributes, at.attributes.inode, at.depth + 1, i, all->size()};
            co_await walkInto(w, std::move(below));
        }
    }
    if (w.walk.leave) w.walk.leave(at);
    co_return Ok{};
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
    Walking walking{fs, walk};
    co_await walkInto(walking, std::move(top));
    co_await walking.tasks.all();
    co_return walking.result;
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
