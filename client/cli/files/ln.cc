// ln: more names for a file, or a symlink.
#include "client/cli/all.h"

namespace skua::cli {

namespace {

Task<Result<>> ln(FileSystem& fs, std::string target, std::string path, bool symbolic) {
    CO_TRY(const client::Place place, co_await client::resolve(fs.metadata(), path, client::Follow::kLast));
    if (place.isDirectory()) path = client::joinPath(path, client::lastName(target));
    if (!symbolic) co_return co_await fs.link(target, path);
    CO_TRY_OK(co_await fs.symlink(target, path, ourOwner()));
    co_return Ok{};
}

} // namespace

void addLn(Commands& all) {
    struct Options {
        std::string target, path;
        bool symbolic = false;
    };
    auto o = std::make_shared<Options>();
    Flags& f = all.add("ln", "Gives a file another name, or makes a symbolic link", "skua ln -s 2026 /photos/newest",
                       [&all, o]() -> Result<int> {
                           TRY(const auto path, remotePath(o->path));
                           std::string target = o->target;
                           if (!o->symbolic || isRemote(target)) { TRY(target, remotePath(target)); }
                           return forPath(all.settings, path,
                                          [&](FileSystem& fs, std::string at) { return ln(fs, target, at, o->symbolic); });
                       });
    f.positional("TARGET", o->target, "The existing file, or the text of a symbolic link");
    f.positional("PATH", o->path, "New path in SkuaFS");
    f.flag("-s,--symbolic", o->symbolic, "Make a symbolic link to TARGET, which is stored as written");
}

} // namespace skua::cli
