#include "client/cli/owners.h"

#include <grp.h>
#include <pwd.h>

namespace skua::cli {

namespace {

std::optional<u32> number(const std::string& text) {
    if (text.empty() || text.size() > 9 || text.find_first_not_of("0123456789") != text.npos) return std::nullopt;
    return static_cast<u32>(std::stoul(text));
}

} // namespace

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

Result<client::Owner> ownerOf(const std::string& text) {
    const Error partial(Code::Invalid, "\"" + text + "\" is not an owner; write USER:GROUP, as 1000:1000");
    if (!text.contains(':')) return partial;
    TRY(const Ids ids, idsOf(text));
    if (!ids.uid || !ids.gid) return partial;
    return client::Owner{*ids.uid, *ids.gid};
}

} // namespace skua::cli
