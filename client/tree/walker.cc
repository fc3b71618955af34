#include "client/tree/walker.h"

#include "client/vfs/paths/path.h"

namespace skua::client {

Result<> checkDepth(u32 depth) {
    constexpr u32 kDeepest = 65'536;
    if (depth > kDeepest) return Error(Code::TooLarge, "directories are nested too deeply");
    return Ok{};
}

Walker::Directory Walker::Directory::below(const std::string& name, InodeId inode) const {
    return {inode, path.empty() ? "" : joinPath(path, name), depth + 1};
}

Task<> Walker::run(Work work, Semaphore* turn) {
    if (outcome_) {
        const Result<> done = co_await std::move(work);
        if (outcome_) outcome_ = done;
    }
    if (turn) turn->release();
}

Task<> Walker::descend(TaskGroup& group, Work work) {
    if (directories_.free() == 0) {
        co_await run(std::move(work), nullptr);
        co_return;
    }
    co_await directories_.acquire();
    group.spawn(run(std::move(work), &directories_));
}

Task<> Walker::visit(TaskGroup& group, Work work) {
    co_await others_.acquire();
    group.spawn(run(std::move(work), &others_));
}

Task<Result<>> Walker::join(TaskGroup& group) {
    co_await group.all();
    co_return outcome_;
}

Walker::Work Walker::eachEntry(InodeRequests& inodes, const Directory& dir, const Visitor& visitor) {
    constexpr u32 kPage = 1'024;
    CO_TRY_OK_AT(dir.path, checkDepth(dir.depth));
    for (DirectoryPages pages(inodes, dir.id, Detail::kNames, kPage); !pages.ended();) {
        std::vector<std::pair<std::string, InodeId>> directories;
        TaskGroup group;
        { // The page is freed before the walk goes deeper.
            const auto entries = co_await pages.next();
            if (entries.code() == Code::NotFound) break;
            CO_TRY_OK_AT(dir.path, entries);
            if (visitor.page) { CO_TRY_OK(co_await visitor.page(*entries)); }
            for (const shard::DirEntry& entry : *entries) {
                if (entry.inode.isDirectory()) directories.emplace_back(entry.name, entry.inode);
                else if (visitor.other) co_await visit(group, visitor.other(entry.name, entry.inode));
            }
        }
        for (const auto& below : directories)
            if (visitor.directory) co_await descend(group, visitor.directory(below.first, below.second));
        CO_TRY_OK(co_await join(group));
    }
    co_return Ok{};
}

} // namespace skua::client
