#include "fuse/privileges.h"

#include <sys/stat.h>
#include "client/vfs/paths/privileges.h"
#include "fuse/kernel/callers.h"
#include "fuse/mount.h"

namespace skua::fuse {

u32 withoutPrivileges(const Node& node, const Caller& caller) {
    const u32 mode = node.attributes.mode, group = node.attributes.gid;
    if (!(mode & (S_ISUID | S_ISGID))) return mode;
    const bool member = caller.uid == 0 || caller.gid == group || callers::inGroup(caller.pid, group);
    return client::withoutPrivileges(mode, member);
}

Task<Result<>> dropPrivileges(Mount& mount, NodePtr node, Caller caller) {
    if (withoutPrivileges(*node, caller) == node->attributes.mode) co_return Ok{};
    CO_TRY_OK(co_await mount.refreshNow(node)); // another client may have changed the mode
    const u32 mode = withoutPrivileges(*node, caller);
    if (mode == node->attributes.mode) co_return Ok{};
    shard::SetAttr set;
    set.inode = node->id;
    set.mode = mode & 07777;
    CO_TRY_OK(co_await mount.setAttributes(node, set));
    mount.caches.forgetAttributes(*node);
    co_return Ok{};
}

Task<Result<>> lockAndDropPrivileges(Mount& mount, NodePtr node, Caller caller) {
    auto turn = node->lock.acquire();
    co_await turn;
    Locked locked(node);
    auto done = co_await dropPrivileges(mount, node, caller);
    co_return done;
}

} // namespace skua::fuse
