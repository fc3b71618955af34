#include "client/tree/past_walk.h"

#include <algorithm>
#include "client/tree/walker.h"
#include "client/vfs/paths/path.h"
#include "core/data/name_order.h"

namespace skua::client {

namespace {

constexpr u32 kPastPage = 1'024;

class PastWalker {
public:
    PastWalker(Metadata& metadata, PastWalk& walk) : metadata_(metadata), walk_(walk) {}

    Task<Result<>> directory(Walker::Directory dir) {
        Directory here{dir, {}, {}};
        Walker::Visitor living;
        living.page = [&here](const std::vector<shard::DirEntry>& entries) { return notePresent(here, entries); };
        CO_TRY_OK(co_await walker_.eachEntry(metadata_.inodes, dir, living));
        std::ranges::sort(here.present);
        const auto listed = co_await listPast(here);
        if (listed.code() != Code::NotFound) CO_TRY_OK_AT(dir.path, listed);
        here.present = {};
        TaskGroup trees;
        for (const auto& below : here.below) {
            Walker::Work work = directory(dir.below(below.first, below.second));
            co_await walker_.descend(trees, std::move(work));
        }
        co_return co_await walker_.join(trees);
    }

private:
    struct Directory {
        const Walker::Directory& dir;
        std::vector<u64> present; // hashes of the names that exist, sorted
        std::vector<std::pair<std::string, InodeId>> below;
    };

    static Task<Result<>> notePresent(Directory& here, const std::vector<shard::DirEntry>& entries) {
        for (const shard::DirEntry& entry : entries) {
            here.present.push_back(hashOfName(entry.name));
            if (entry.inode.isDirectory()) here.below.emplace_back(entry.name, entry.inode);
        }
        co_return Ok{};
    }

    // The versions of a name stand together, the newest first, and may go on in the next page.
    Task<Result<>> listPast(Directory& here) {
        shard::ListPast request{here.dir.id, "", {}, kPastPage, true};
        TaskGroup visits;
        Result<> listed = Ok{};
        std::optional<PastName> chosen;
        for (bool end = false; !end && walker_.outcome();) {
            auto some = co_await metadata_.past.page(request);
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
                        co_await walker_.visit(visits, visit(here, std::move(*chosen)));
                        chosen.reset();
                    }
                }
                if (entry.name.empty()) break;
                request.after_name = entry.name;
                request.after_until = entry.until;
                if (walk_.choose(entry, chosen.has_value()))
                    chosen = PastName{here.dir.id, joinPath(here.dir.path, entry.name), entry, {}};
                else if (chosen && chosen->previous == Wall{}) chosen->previous = entry.until;
            }
        }
        co_await visits.all();
        co_return listed;
    }

    Task<Result<>> visit(Directory& here, PastName name) {
        CO_TRY_AT(name.path, const bool enter, co_await walk_.visit(name));
        if (enter && name.version.inode.isDirectory()) here.below.emplace_back(name.version.name, name.version.inode);
        co_return Ok{};
    }

    Metadata& metadata_;
    PastWalk& walk_;
    Walker walker_;
};

} // namespace

Task<Result<>> walkPast(Metadata& metadata, InodeId dir, std::string path, PastWalk& walk) {
    PastWalker walker(metadata, walk);
    const Walker::Directory top{dir, std::move(path)};
    co_return co_await walker.directory(top);
}

} // namespace skua::client
