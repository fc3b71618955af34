#include "fuse/permissions.h"

#include <sys/stat.h>
#include "fuse/kernel/callers.h"
#include "fuse/mount.h"

namespace skua::fuse {

using client::Acl;
using client::kAccessAcl;

namespace {

std::string& placeOf(Node::Acls& acls, const std::string& name) { return name == kAccessAcl ? acls.access : acls.defaults; }

Task<Result<Node::Acls>> aclsOf(Mount& mount, NodePtr node) {
    Node::Acls acls;
    if (node->pending || node->dropped) {
        for (const shard::Xattr& xattr : node->xattrs)
            if (isAcl(xattr.name)) placeOf(acls, xattr.name) = xattr.value.value;
        co_return acls;
    }
    const u64 now = mount.clock.now().value;
    if (now < node->bareUntil) co_return acls;
    if (now < node->acls.until) co_return node->acls;
    acls.changes = node->acls.changes;
    const client::Watches::Asking asking(mount.client.metadata.watches(), node->id.shard());
    CO_TRY(const auto names, co_await mount.client.metadata.listXattr(node->id));
    for (const std::string& name : names) {
        if (!isAcl(name)) continue;
        auto value = co_await mount.client.metadata.getXattr(node->id, name);
        if (value) placeOf(acls, name) = std::move(*value);
        else if (value.code() != Code::NoAttribute) co_return value.error();
    }
    acls.until = now + mount.caches.attributesLast(node->id);
    if (acls.changes == node->acls.changes) node->acls = acls;
    co_return acls;
}

Task<Result<>> storeAcl(Mount& mount, NodePtr node, std::string name, std::string value) {
    if (node->pending || node->dropped) {
        if (!value.empty()) co_return node->setXattr(name, value);
        std::erase_if(node->xattrs, [&](const shard::Xattr& xattr) { return xattr.name == name; });
        co_return Ok{};
    }
    Result<> done = Ok{};
    if (value.empty()) {
        // cp and tar remove the ACLs of everything that they make. A read is cheaper than a commit, and keeps the lease.
        const auto there = co_await mount.client.metadata.getXattr(node->id, name);
        if (there.code() == Code::NoAttribute) co_return Ok{};
        done = co_await mount.client.metadata.removeXattr(node->id, name);
    } else {
        done = co_await mount.client.metadata.setXattr(node->id, name, value, shard::XattrMode::kAny);
    }
    node->acls.changes++;
    node->heardAt = node->bareUntil = node->acls.until = 0;
    co_return done;
}

Task<Result<>> setModeOf(Mount& mount, NodePtr node, u32 permissions, Caller caller) {
    CO_TRY_OK(co_await mount.refresh(node));
    const Attributes& now = node->attributes;
    u32 mode = (now.mode & 07000) | permissions;
    if ((mode & S_ISGID) && caller.uid != 0 && caller.gid != now.gid && !callers::inGroup(caller.pid, now.gid))
        mode &= ~u32{S_ISGID};
    shard::SetAttr set;
    set.inode = node->id;
    set.mode = mode;
    auto done = co_await mount.setAttributes(node, set);
    co_return done;
}

Error malformedAcl() { return Error(Code::Invalid, "the access control list is malformed"); }

} // namespace

Task<Result<std::string>> getAcl(Mount& mount, NodePtr node, std::string name) {
    CO_TRY(Node::Acls acls, co_await aclsOf(mount, node));
    if (placeOf(acls, name).empty()) co_return Error(Code::NoAttribute);
    std::optional<Acl> acl = Acl::parse(placeOf(acls, name));
    if (!acl) co_return malformedAcl();
    if (name == kAccessAcl) {
        CO_TRY_OK(co_await mount.refresh(node));
        acl->setMode(node->attributes.mode);
    }
    co_return acl->bytes();
}

// The ACL comes before the mode and goes after it: without an ACL, the owning group would have all that the mask allows.
Task<Result<>> setAcl(Mount& mount, NodePtr node, std::string name, std::string value, Caller caller) {
    const std::optional<Acl> acl = Acl::parse(value);
    if (!acl && !value.empty()) co_return malformedAcl();
    const bool sets_mode = acl && name == kAccessAcl;
    const bool stored = acl && (!sets_mode || acl->saysMoreThanMode());
    if (stored) { CO_TRY_OK(co_await storeAcl(mount, node, name, value)); }
    if (sets_mode) { CO_TRY_OK(co_await setModeOf(mount, node, acl->mode(), caller)); }
    const std::string none;
    if (!stored) { CO_TRY_OK(co_await storeAcl(mount, node, name, none)); }
    co_return Ok{};
}

Task<Result<Inherited>> inherit(Mount& mount, NodePtr dir, Caller caller, u32 mode) {
    Node::Acls acls;
    if (mount.options.acl && !S_ISLNK(mode)) { CO_TRY(acls, co_await aclsOf(mount, dir)); }
    co_return client::inheritFrom(dir->attributes, acls.defaults, {caller.uid, caller.gid}, mode, caller.umask);
}

Task<Result<Attributes>> passOn(Mount& mount, const Inherited& inherited, Attributes made) {
    return client::passOn(mount.client.metadata, inherited, made);
}

} // namespace skua::fuse
