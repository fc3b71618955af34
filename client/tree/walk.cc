#include "client/tree/walk.h"

namespace skua::cli {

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
    const bool go = w.walk.enter(at);
    if (w.walk.after) {
        auto permit = w.permits.acquire();
        co_await permit;
        w.tasks.spawn(runAfter(w, at));
    }
    if (!at.attributes.inode.isDirectory()) co_return Ok{};
    if (go && at.depth < w.walk.depth_most) {
        auto all = co_await w.fs.listIn(at.attributes.inode, at.path);
        if (!all && all.code() != Code::NotFound) {
            fail(all.error());
            w.walk.failures++;
        }
        for (std::size_t i = 0; all && i < all->size() && w.result; i++) {
            const client::Listed& e = (*all)[i];
            if (!e.attributes) continue;
            Walked below;
            below.path = client::joinPath(at.path, e.name);
            below.name = e.name;
            below.depth = at.depth + 1;
            below.last = i + 1 == all->size();
            below.index = i;
            below.of = all->size();
            below.attributes = *e.attributes;
            co_await walkInto(w, std::move(below));
        }
    }
    if (w.walk.leave) w.walk.leave(at);
    co_return Ok{};
}

} // namespace

Task<Result<>> walkTree(FileSystem& fs, std::string path, Walk& walk) {
    CO_TRY(client::Place place, co_await client::resolveExisting(fs.client().metadata, path, client::Follow::kLast));
    Walked top;
    top.path = place.path;
    top.name = path;
    top.attributes = *place.attributes;
    Walking walking{fs, walk};
    co_await walkInto(walking, std::move(top));
    co_await walking.tasks.all();
    co_return walking.result;
}

Task<Result<>> changeAttributes(Client& client, std::string path, bool recursive,
                                std::function<std::optional<shard::SetAttr>(const Walked&)> change) {
    struct One {
        static Task<Result<>> set(Client& client, std::optional<shard::SetAttr> request, std::string path) {
            if (!request) co_return Ok{};
            auto done = co_await client.metadata.setAttr(*request);
            if (!done && done.code() != Code::NotFound) co_return client::withPath(done.error(), path);
            co_return Ok{};
        }
    };
    FileSystem fs(client);
    Walk walk;
    walk.depth_most = recursive ? ~0u : 0;
    walk.enter = [](const Walked&) { return true; };
    walk.after = [&](const Walked& w) { return One::set(client, change(w), w.path); };
    auto done = co_await walkTree(fs, path, walk);
    co_return done;
}

} // namespace skua::cli
