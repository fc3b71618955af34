// mkdir: directories.
#include "client/cli/all.h"
#include "client/cli/modes.h"

namespace skua::cli {

namespace {

Task<Result<>> mkdir(FileSystem& fs, std::string path, client::Creator creator, bool parents) {
    CO_TRY_OK(co_await fs.mkdir(path, creator, parents));
    co_return Ok{};
}

} // namespace

void addMkdir(Commands& all) {
    struct Options {
        std::vector<std::string> paths;
        bool parents = false;
        std::string mode;
    };
    auto o = std::make_shared<Options>();
    Flags& f = all.add("mkdir", "Makes directories", "skua mkdir -p /photos/2026/11", [&all, o]() -> Result<int> {
        TRY(const auto mode, givenMode(all, o->mode));
        return forEachPath(all.settings, o->paths, [&](FileSystem& fs, std::string path) {
            return mkdir(fs, std::move(path), ourCreator(mode), o->parents);
        });
    });
    f.positional("PATH", o->paths, "Paths in SkuaFS");
    f.flag("-p,--parents", o->parents, "Also make missing parents; existing directories are no error");
    f.option("-m,--mode", o->mode,
             "Permissions as an octal number (default: as the parent's default ACL says, or 755 less the umask)");
}

} // namespace skua::cli
