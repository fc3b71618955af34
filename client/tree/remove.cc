#include "client/tree/remove.h"

#include "client/tree/walker.h"
#include "client/vfs/paths/removable.h"

namespace skua::client {

namespace {

class TreeRemover {
public:
    TreeRemover(FileSystem& fs, bool now) : fs_(fs), now_(now) {}

    Task<Result<>> remove(const Walker::Directory& dir, std::string name, InodeId inode) {
        Result<> gone = Ok{};
        if (inode.isDirectory()) {
            const Walker::Directory below = dir.below(name, inode);
            Walker::Visitor visitor;
            visitor.other =
                visitor.directory = [&](std::string entry, InodeId its) { return remove(below, std::move(entry), its); };
            CO_TRY_OK(co_await walker_.eachEntry(fs_.metadata().inodes, below, visitor));
            gone = co_await fs_.rmdirAt(dir.id, name, now_);
        } else {
            gone = co_await fs_.unlinkAt(dir.id, name, inode, now_);
        }
        removed += gone.has_value();
        if (gone.code() != Code::NotFound) CO_TRY_OK_AT(joinPath(dir.path, name), gone);
        co_return Ok{};
    }

    u64 removed = 0;

private:
    FileSystem& fs_;
    const bool now_;
    Walker walker_;
};

} // namespace

Task<Result<u64>> removeTree(FileSystem& fs, std::string path, bool now) {
    CO_TRY(const Place place, co_await resolveRemovable(fs.metadata(), path));
    TreeRemover remover(fs, now);
    const Walker::Directory parent{place.dir, parentOf(place.path)};
    CO_TRY_OK(co_await remover.remove(parent, place.name, place.attributes->inode));
    co_return remover.removed;
}

} // namespace skua::client
