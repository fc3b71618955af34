// chown: owner and group.
#include "client/cli/all.h"
#include "client/cli/owners.h"

namespace skua::cli {

void addChown(Commands& all) {
    struct Options {
        std::string owner;
        std::vector<std::string> paths;
        bool recursive = false;
    };
    auto o = std::make_shared<Options>();
    Flags& f = all.add("chown", "Changes owner and group", "skua chown alice:staff /home/alice", [&all, o] {
        auto ids = idsOf(o->owner);
        if (!ids) return usage(ids.error().detail);
        client::Walk walk = reportingWalk(o->recursive ? ~0u : 0);
        const int code = forEachPath(all.settings, o->paths, [&](FileSystem& fs, std::string path) {
            return client::changeOwners(fs, path, walk, ids->uid, ids->gid);
        });
        return code == kFine && walk.failures ? kFailed : code;
    });
    f.positional("OWNER", o->owner, "USER, USER:GROUP or :GROUP, as names or numbers");
    f.positional("PATH", o->paths, "Paths in SkuaFS");
    f.flag("-R,--recursive", o->recursive, "Also change everything below directories");
}

} // namespace skua::cli
