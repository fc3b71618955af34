// chmod: permissions, octal or as u+x,go-w.
#include <cstdlib>
#include "client/cli/all.h"
#include "client/cli/each.h"
#include "client/tree/walk.h"
#include "client/cli/modes.h"

namespace skua::cli {

namespace {

Task<Result<>> chmod(Client& client, std::string path, std::string text, bool recursive) {
    const auto change = [text](const Walked& w) -> std::optional<shard::SetAttr> {
        const auto mode = applyMode(text, w.attributes.mode, ourUmask()); // it was checked
        if (!mode || (w.depth > 0 && modeText(w.attributes.mode)[0] == 'l')) return std::nullopt;
        shard::SetAttr set;
        set.inode = w.attributes.inode;
        set.mode = *mode;
        return set;
    };
    auto done = co_await changeAttributes(client, path, recursive, change);
    co_return done;
}

} // namespace

void addChmod(Commands& all) {
    struct Options {
        std::string mode;
        std::vector<std::string> paths;
        bool recursive = false;
    };
    auto o = std::make_shared<Options>();
    Flags& f = all.add("chmod", "Changes permissions", "skua chmod u+x,go-w /bin/tool", [&all, o] {
        if (auto fine = applyMode(o->mode, 0); !fine) return usage(fine.error().detail);
        return forEachPath(all.settings, o->paths, [&](Client& client, std::string path) {
            return chmod(client, std::move(path), o->mode, o->recursive);
        });
    });
    f.positional("MODE", o->mode, "Octal number, or changes such as u+x,go-w");
    f.positional("PATH", o->paths, "Paths in SkuaFS");
    f.flag("-R,--recursive", o->recursive, "Also change everything below directories");
}

} // namespace skua::cli
