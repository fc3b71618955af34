// rmdir: empty directories.
#include "client/cli/all.h"

namespace skua::cli {

void addRmdir(Commands& all) {
    auto paths = std::make_shared<std::vector<std::string>>();
    Flags& f = all.add("rmdir", "Removes empty directories", "skua rmdir /photos/old", [&all, paths] {
        return forEachPath(all.settings, *paths, [](FileSystem& fs, std::string path) { return fs.rmdir(std::move(path)); });
    });
    f.positional("PATH", *paths, "Paths in SkuaFS");
}

} // namespace skua::cli
