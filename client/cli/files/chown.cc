// chown: owner and group.
#include <grp.h>
#include <pwd.h>
#include "client/cli/all.h"

namespace skua::cli {

namespace {

struct Ids {
    std::optional<u32> uid, gid;
};

std::optional<u32> number(const std::string& text) {
    if (text.empty() || text.size() > 9 || text.find_first_not_of("0123456789") != text.npos) return std::nullopt;
    return static_cast<u32>(std::stoul(text));
}

// "user", "user:group", ":group", by name or number.
Result<Ids> idsOf(const std::string& text) {
    Ids ids;
    const auto colon = text.find(':');
    const std::string user = text.substr(0, colon), group_name = colon == text.npos ? "" : text.substr(colon + 1);
    if (!user.empty() && !(ids.uid = number(user))) {
        const passwd* p = getpwnam(user.c_str());
        if (!p) return Error(Code::Invalid, "there is no user " + user + " on this machine");
        ids.uid = p->pw_uid;
    }
    if (!group_name.empty() && !(ids.gid = number(group_name))) {
        const group* g = getgrnam(group_name.c_str());
        if (!g) return Error(Code::Invalid, "there is no group " + group_name + " on this machine");
        ids.gid = g->gr_gid;
    }
    if (!ids.uid && !ids.gid) return Error(Code::Invalid, "\"" + text + "\" is not an owner; write USER, USER:GROUP or :GROUP");
    return ids;
}

} // namespace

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
        return forEachPath(all.settings, o->paths, [&](FileSystem& fs, std::string path) {
            return client::changeOwners(fs, path, walk, ids->uid, ids->gid);
        });
    });
    f.positional("OWNER", o->owner, "USER, USER:GROUP or :GROUP, as names or numbers");
    f.positional("PATH", o->paths, "Paths in SkuaFS");
    f.flag("-R,--recursive", o->recursive, "Also change everything below directories");
}

} // namespace skua::cli
