// chmod: permissions, octal or as u+x,go-w.
#include "client/cli/all.h"
#include "client/cli/modes.h"

namespace skua::cli {

void addChmod(Commands& all) {
    struct Options {
        std::string mode;
        std::vector<std::string> paths;
        bool recursive = false;
    };
    auto o = std::make_shared<Options>();
    Flags& f = all.add("chmod", "Changes permissions", "skua chmod u+x,go-w /bin/tool", [&all, o] {
        if (auto fine = applyMode(o->mode, 0); !fine) return usage(fine.error().detail);
        client::Walk walk = reportingWalk(o->recursive ? ~0u : 0);
        const auto modeFor = [&](u32 mode) { return *applyMode(o->mode, mode, ourUmask()); };
        return forEachPath(all.settings, o->paths,
                           [&](FileSystem& fs, std::string path) { return client::changeModes(fs, path, walk, modeFor); });
    });
    f.positional("MODE", o->mode, "Octal number, or changes such as u+x,go-w");
    f.positional("PATH", o->paths, "Paths in SkuaFS");
    f.flag("-R,--recursive", o->recursive, "Also change everything below directories");
}

} // namespace skua::cli
