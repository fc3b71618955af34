// rm: names, and trees; kept for `undelete` while retention lasts.
#include "client/cli/all.h"
#include "client/tree/remove.h"
#include "client/vfs/paths/path_error.h"

namespace skua::cli {

namespace {

struct RmFlags {
    std::vector<std::string> paths;
    bool recursive = false, now = false, force = false, directory = false;
};

Task<Result<>> rm(FileSystem& fs, std::string path, const RmFlags& flags) {
    Result<> done = Ok{};
    if (flags.recursive) {
        auto removed = co_await client::removeTree(fs, path, flags.now);
        if (!removed) done = removed.error();
    } else {
        done = co_await fs.unlink(path, flags.now);
        if (done.code() == Code::IsDirectory && flags.directory) done = co_await fs.rmdir(path, flags.now);
        if (done.code() == Code::IsDirectory)
            co_return client::pathError(done.code(), path + "; use -r to remove it with everything in it, or -d if it is empty");
    }
    if (done.code() == Code::NotFound && flags.force) co_return Ok{};
    co_return done;
}

} // namespace

void addRm(Commands& all) {
    auto o = std::make_shared<RmFlags>();
    Flags& f =
        all.add("rm", "Removes files and directories; `skua undelete` restores them for some time", "skua rm -r /old", [&all, o] {
            return forEachPath(all.settings, o->paths,
                               [&](FileSystem& fs, std::string path) { return rm(fs, std::move(path), *o); });
        });
    f.positional("PATH", o->paths, "Paths in SkuaFS");
    f.flag("-r,--recursive", o->recursive, "Remove directories with everything in them");
    f.flag("-d,--dir", o->directory, "Remove empty directories");
    f.flag("-f,--force", o->force, "Ignore paths that do not exist");
    f.flag("--now", o->now, "Keep no past version: the data is gone after 30 minutes");
}

} // namespace skua::cli
