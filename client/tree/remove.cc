#include "client/tree/remove.h"

#include "client/tree/walker.h"

namespace skua::client {

namespace {

class TreeRemover {
public:
    TreeRemover(FileSystem& fs, bool now) : fs_(fs), now_(now) {}

    Task<Result<>> empty(const Walker::Directory& dir) {
        Walker::Visitor visitor;
        visitor.other = visitor.directory = [&](std::string name, InodeId inode) { return remove(dir, std::move(name), inode); };
        co_return co_await walker_.eachEntry(fs_.metadata().inodes, dir, visitor);
    }

    u64 removed = 0;

private:
    Task<Result<>> remove(const Walker::Directory& dir, std::string name, InodeId inode) {
        Result<> gone = Ok{};
        if (inode.isDirectory()) {
            const Walker::Directory below = dir.below(name, inode);
            CO_TRY_OK(co_await empty(below));
            gone = co_await fs_.rmdirAt(dir.id, name, now_);
        } else {
            gone = co_await fs_.unlinkAt(dir.id, name, inode, now_);
        }
        removed += gone.has_value();
        if (gone.code() != Code::NotFound) CO_TRY_OK_AT(joinPath(dir.path, name), gone);
        co_return Ok{};
    }

    FileSystem& fs_;
    const bool now_;
    Walker walker_;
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
    const Walker::Directory top{place.attributes->inode, place.path};
    CO_TRY_OK(co_await remover.empty(top));
    CO_TRY_OK_AT(place.path, co_await fs.rmdirAt(place.dir, place.name, now));
    co_return remover.removed + 1;
}

} // namespace skua::client
