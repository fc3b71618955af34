// chmod: permissions, octal or as u+x,go-w; chown: owner and group.
#include "client/cli/all.h"
#include "client/cli/modes.h"
#include "client/cli/owners.h"

namespace skua::cli {

namespace {

struct AccessFlags {
    std::string wanted; // the mode or the owner
    std::vector<std::string> paths;
    bool recursive = false;
};
using TreeChange = std::function<Task<Result<>>(FileSystem&, std::string, client::Walk&)>;

int changeTrees(const Settings& settings, const AccessFlags& o, const TreeChange& change) {
    client::Walk walk = reportingWalk(o.recursive ? ~0u : 0);
    const int code = forEachPath(settings, o.paths, [&](FileSystem& fs, std::string path) { return change(fs, path, walk); });
    return code == kFine && walk.failures ? kFailed : code;
}

Result<int> runChmod(const Settings& settings, const AccessFlags& o) {
    TRY_OK(applyMode(o.wanted, 0));
    const auto modeFor = [&](u32 mode) { return *applyMode(o.wanted, mode, ourUmask()); };
    return changeTrees(settings, o, [&](FileSystem& fs, std::string path, client::Walk& walk) {
        return client::changeModes(fs, path, walk, modeFor);
    });
}

Result<int> runChown(const Settings& settings, const AccessFlags& o) {
    TRY(const Ids ids, idsOf(o.wanted));
    return changeTrees(settings, o, [&](FileSystem& fs, std::string path, client::Walk& walk) {
        return client::changeOwners(fs, path, walk, ids.uid, ids.gid);
    });
}

} // namespace

void addChmod(Commands& all) {
    auto o = std::make_shared<AccessFlags>();
    Flags& mode = all.add("chmod", "Changes permissions", "skua chmod u+x,go-w /bin/tool",
                          [&all, o] { return runChmod(all.settings, *o); });
    mode.positional("MODE", o->wanted, "Octal number, or changes such as u+x,go-w");
    Flags& owner = all.add("chown", "Changes owner and group", "skua chown alice:staff /home/alice",
                           [&all, o] { return runChown(all.settings, *o); });
    owner.positional("OWNER", o->wanted, "USER, USER:GROUP or :GROUP, as names or numbers");
    for (Flags* f : {&mode, &owner}) {
        f->positional("PATH", o->paths, "Paths in SkuaFS");
        f->flag("-R,--recursive", o->recursive, "Also change everything below directories");
    }
}

} // namespace skua::cli
