#include "client/tree/remove.h"

#include <algorithm>
#include "client/vfs/paths/path_error.h"

namespace skua::client {

namespace {

constexpr u32 kMaxDepth = 65'536; // deeper than that there is a loop
constexpr u32 kPage = 1'024;      // names of a directory that are in memory

class TreeRemover {
public:
    TreeRemover(FileSystem& fs, bool now) : fs_(fs), now_(now) {}

    // Returns the number of names that were removed so far, or the first error in the whole tree.
    Task<Result<u64>> removeBelow(InodeId dir, std::string path, u32 depth) {
        if (depth > kMaxDepth) co_return pathError(Code::TooLarge, path + ": directories are nested too deeply");
        u64 cookie = 0;
        for (bool end = false; !end;) {
            std::vector<Doomed> directories;
            TaskGroup tasks;
            { // The page is freed before the walk goes deeper.
                CO_TRY_AT(path, const auto some, co_await fs_.metadata().readDir(dir, cookie, kPage));
                end = some.end || some.entries.empty();
                for (const auto& entry : some.entries) {
                    cookie = std::max(cookie, entry.cookie);
                    Doomed doomed{dir, entry.inode, entry.name};
                    if (entry.inode.isDirectory()) {
                        directories.push_back(std::move(doomed));
                        continue;
                    }
                    co_await permits_.acquire();
                    tasks.spawn(removeName(std::move(doomed), joinPath(path, entry.name)));
                }
            }
            co_await tasks.all();
            for (const Doomed& doomed : directories) {
                if (!result_) break;
                if (lanes_.free() > 0) {
                    co_await lanes_.acquire();
                    tasks.spawn(removeSubtree(doomed, joinPath(path, doomed.name), depth + 1, true));
                } else {
                    co_await removeSubtree(doomed, joinPath(path, doomed.name), depth + 1, false);
                }
            }
            co_await tasks.all();
            CO_TRY_OK(result_);
        }
        co_return removed_;
    }

private:
    struct Doomed {
        InodeId dir, inode;
        std::string name;
    };

    // The caller has acquired the permit. A directory is empty by now.
    Task<> removeName(Doomed doomed, std::string path) {
        Result<> gone = Ok{};
        if (doomed.inode.isDirectory()) gone = co_await fs_.rmdirAt(doomed.dir, doomed.name, now_);
        else gone = co_await fs_.unlinkAt(doomed.dir, doomed.name, doomed.inode, now_);
        permits_.release();
        removed_ += gone.has_value();
        if (!gone && gone.code() != Code::NotFound && result_) result_ = withPath(gone.error(), path);
        co_return Ok{};
    }

    Task<> removeSubtree(Doomed doomed, std::string path, u32 depth, bool lane) {
        const auto below = co_await removeBelow(doomed.inode, path, depth);
        if (lane) lanes_.release();
        if (!below && result_) result_ = below.error();
        if (!below) co_return Ok{};
        co_await permits_.acquire();
        co_return co_await removeName(doomed, path);
    }

    FileSystem& fs_;
    const bool now_;
    Semaphore permits_{32}; // requests at a time
    Semaphore lanes_{32};   // directories that are emptied beside others
    u64 removed_ = 0;
    Result<> result_ = Ok{};
};

} // namespace

Task<Result<u64>> removeTree(FileSystem& fs, std::string path, bool now) {
    CO_TRY(const Place place, co_await resolveExisting(fs.metadata(), path, Follow::kNotLast));
    if (!place.isDirectory()) {
        CO_TRY_OK_AT(place.path, co_await fs.unlinkAt(place.dir, place.name, place.attributes->inode, now));
        co_return 1;
    }
    if (place.name.empty()) co_return Error(Code::NotPermitted, "the root directory cannot be removed");
    TreeRemover remover(fs, now);
    CO_TRY(const u64 below, co_await remover.removeBelow(place.attributes->inode, place.path, 0));
    CO_TRY_OK_AT(place.path, co_await fs.rmdirAt(place.dir, place.name, now));
    co_return below + 1;
}

} // namespace skua::client
