#include "client/tree/past_walk.h"

#include <algorithm>
#include "client/client.h"
#include "client/vfs/paths/path.h"
#include "core/data/name_order.h"

namespace skua::client {

namespace {

constexpr u32 kDeepestPast = 65'536; // deeper than that there is a loop
constexpr u32 kPastPage = 1'024;

class PastWalker {
public:
    PastWalker(Metadata& metadata, PastWalk& walk) : metadata_(metadata), walk_(walk) {}

    Task<> directory(InodeId dir, std::string path, u32 depth, bool lane) {
        Directory here{dir, std::move(path), {}, {}};
        Result<> done = Ok{};
        if (depth > kDeepestPast) done = Error(Code::TooLarge, "directories are nested too deeply");
        if (done) done = co_await listPresent(here);
        if (done) done = co_await listPast(here);
        if (!done && done.code() != Code::NotFound && result) result = withPath(done.error(), here.path);
        here.present = {};
        TaskGroup trees;
        for (const auto& [name, inode] : here.below) {
            if (!result) break;
            const std::string below = joinPath(here.path, name);
            if (lanes_.free() > 0) {
                co_await lanes_.acquire();
                trees.spawn(directory(inode, below, depth + 1, true));
            } else {
                co_await directory(inode, below, depth + 1, false);
            }
        }
        co_await trees.all();
        if (lane) lanes_.release();
        co_return Ok{};
    }

    Result<> result = Ok{};

private:
    struct Directory {
        InodeId id;
        std::string path;
        std::vector<u64> present; // hashes of the names that exist, sorted
        std::vector<std::pair<std::string, InodeId>> below;
    };

    Task<Result<>> listPresent(Directory& here) {
        for (u64 cookie = 0;;) {
            const auto some = co_await metadata_.readDir(here.id, cookie, kPastPage);
            if (some.code() == Code::NotFound) break; // a removed directory
            CO_TRY_OK(some);
            for (const shard::DirEntry& entry : some->entries) {
                cookie = std::max(cookie, entry.cookie);
                here.present.push_back(hashOfName(entry.name));
                if (entry.inode.isDirectory()) here.below.emplace_back(entry.name, entry.inode);
            }
            if (some->end || some->entries.empty()) break;
        }
        std::ranges::sort(here.present);
        co_return Ok{};
    }

    // The versions of a name stand together, the newest first, and may go on in the next page.
    Task<Result<>> listPast(Directory& here) {
        shard::ListPast request{here.id, "", {}, kPastPage, true};
        TaskGroup visits;
        Result<> listed = Ok{};
        std::optional<PastName> chosen;
        for (bool end = false; !end && result;) {
            auto some = co_await pastPage(metadata_, request);
            if (!some) {
                listed = some.error();
                break;
            }
            end = some->end || some->entries.empty();
            if (end) some->entries.emplace_back(); // no name is empty, so this ends the last one
            for (shard::PastEntry& entry : some->entries) {
                if (entry.name != request.after_name && !request.after_name.empty()) {
                    const bool taken = std::ranges::binary_search(here.present, hashOfName(request.after_name));
                    walk_.passed += !chosen && !taken;
                    if (chosen) {
                        chosen->taken = taken;
                        co_await permits_.acquire();
                        visits.spawn(visit(here, std::move(*chosen)));
                        chosen.reset();
                    }
                }
                if (entry.name.empty()) break;
                request.after_name = entry.name;
                request.after_until = entry.until;
                if (walk_.choose(entry, chosen.has_value()))
                    chosen = PastName{here.id, joinPath(here.path, entry.name), entry, {}};
                else if (chosen && chosen->previous == Wall{}) chosen->previous = entry.until;
            }
        }
        co_await visits.all();
        co_return listed;
    }

    // The caller has acquired the permit.
    Task<> visit(Directory& here, PastName name) {
        const auto enter = co_await walk_.visit(name);
        permits_.release();
        if (!enter && result) result = withPath(enter.error(), name.path);
        if (enter && *enter && name.version.inode.isDirectory()) here.below.emplace_back(name.version.name, name.version.inode);
        co_return Ok{};
    }

    Metadata& metadata_;
    PastWalk& walk_;
    Semaphore permits_{32}; // visits at a time
    Semaphore lanes_{32};   // directories beside others
};

} // namespace

Task<Result<shard::ListPast::Reply>> pastPage(Metadata& metadata, shard::ListPast& request) {
    const GroupId group = groupOf(request.dir.shard());
    auto some = co_await metadata.leases().query(group, request);
    if (request.endings && (some.code() == Code::NotSupported || some.code() == Code::Invalid)) { // an earlier release
        request.endings = false;
        some = co_await metadata.leases().query(group, request);
    }
    co_return some;
}

Task<Result<>> walkPast(Metadata& metadata, InodeId dir, std::string path, PastWalk& walk) {
    PastWalker walker(metadata, walk);
    co_await walker.directory(dir, std::move(path), 0, false);
    co_return walker.result;
}

} // namespace skua::client
