#include "client/vfs/xattrs.h"

#include <sys/stat.h>
#include <sys/xattr.h>
#include "client/vfs/name_checks.h"
#include "client/vfs/vfs.h"

namespace skua::vfs {

using client::Acl;
using client::isAcl;
using client::kAccessAcl;

namespace {

constexpr u64 kNoticesLast = 30 * kSecond; // after a look at an inode (shard/sharing/watchers.h)

std::string& placeOf(Node::Acls& acls, const std::string& name) { return name == kAccessAcl ? acls.access : acls.defaults; }

// Null: the shard has to be asked. What a listing has brought is as fresh as the node's attributes, because a change moves ctime.
const std::vector<shard::Xattr>* knownXattrs(Vfs& vfs, const Node& node) {
    if (node.oursAlone()) return &node.xattrs.all();
    const bool valid = node.listed && node.listed->ctime == node.attributes.ctime && vfs.attributes.fresh(node) > 0;
    return valid ? &node.listed->xattrs : nullptr;
}

void xattrsChanged(Vfs& vfs, const NodePtr& node) {
    vfs.attributes.changed(node); // its ctime is another
    node->listed.reset();
    node->bareUntil = 0;
}

Task<Result<Node::Acls>> aclsOf(Vfs& vfs, NodePtr node) {
    Node::Acls acls;
    if (const auto* known = knownXattrs(vfs, *node)) {
        for (const shard::Xattr& xattr : *known)
            if (isAcl(xattr.name)) placeOf(acls, xattr.name) = xattr.value.value;
        co_return acls;
    }
    const u64 now = vfs.clock.now().value;
    if (now < node->bareUntil) co_return acls;
    if (now < node->acls.until) co_return node->acls;
    acls.changes = node->acls.changes;
    const client::Watches::Asking asking(vfs.client.metadata.watches, node->id.shard());
    CO_TRY(const auto names, co_await vfs.client.metadata.inodes.listXattr(node->id));
    for (const std::string& name : names) {
        if (!isAcl(name)) continue;
        auto value = co_await vfs.client.metadata.inodes.getXattr(node->id, name);
        if (value) placeOf(acls, name) = std::move(*value);
        else if (value.code() != Code::NoAttribute) co_return value.error();
    }
    // An open renews the mode, but not the ACLs. So they are kept only while the shard is sure to report their changes.
    const u64 last = vfs.attributes.last(node->id);
    acls.until = now + (client::isFrozen(node->id) ? last : std::min(last, kNoticesLast));
    if (acls.changes == node->acls.changes) node->acls = acls;
    co_return acls;
}

Task<Result<>> storeAcl(Vfs& vfs, NodePtr node, std::string name, std::string value) {
    if (node->oursAlone()) {
        if (!value.empty()) co_return node->xattrs.set(name, value);
        node->xattrs.remove(name);
        co_return Ok{};
    }
    Result<> done = Ok{};
    if (value.empty()) {
        // cp and tar remove the ACLs of everything that they make. A read is cheaper than a commit, and keeps the lease.
        const auto there = co_await vfs.client.metadata.inodes.getXattr(node->id, name);
        if (there.code() == Code::NoAttribute) co_return Ok{};
        done = co_await vfs.client.metadata.inodes.removeXattr(node->id, name);
    } else {
        done = co_await vfs.client.metadata.inodes.setXattr(node->id, name, value, shard::XattrMode::kAny);
    }
    node->acls.changes++;
    node->acls.until = 0;
    xattrsChanged(vfs, node);
    co_return done;
}

Task<Result<>> setModeOf(Vfs& vfs, NodePtr node, u32 permissions, Caller caller) {
    CO_TRY_OK(co_await vfs.attributes.refresh(node));
    const Attributes& now = node->attributes;
    u32 mode = (now.mode & 07000) | permissions;
    if ((mode & S_ISGID) && caller.uid != 0 && caller.gid != now.gid && !vfs.front.inGroup(caller.pid, now.gid))
        mode &= ~u32{S_ISGID};
    shard::SetAttr set;
    set.mode = mode;
    co_return co_await vfs.attributes.set(node, set);
}

Error malformedAcl() { return Error(Code::Invalid, "the access control list is malformed"); }

Task<Result<std::string>> getAcl(Vfs& vfs, NodePtr node, std::string name) {
    CO_TRY(Node::Acls acls, co_await aclsOf(vfs, node));
    if (placeOf(acls, name).empty()) co_return Error(Code::NoAttribute);
    std::optional<Acl> acl = Acl::parse(placeOf(acls, name));
    if (!acl) co_return malformedAcl();
    if (name == kAccessAcl) {
        CO_TRY_OK(co_await vfs.attributes.refresh(node));
        acl->setMode(node->attributes.mode);
    }
    co_return acl->bytes();
}

// The ACL comes before the mode and goes after it: without an ACL, the owning group would have all that the mask allows.
Task<Result<>> setAcl(Vfs& vfs, NodePtr node, std::string name, std::string value, Caller caller) {
    const std::optional<Acl> acl = Acl::parse(value);
    if (!acl && !value.empty()) co_return malformedAcl();
    const bool sets_mode = acl && name == kAccessAcl;
    const bool stored = acl && (!sets_mode || acl->saysMoreThanMode());
    if (stored) { CO_TRY_OK(co_await storeAcl(vfs, node, name, value)); }
    if (sets_mode) { CO_TRY_OK(co_await setModeOf(vfs, node, acl->mode(), caller)); }
    const std::string none;
    if (!stored) { CO_TRY_OK(co_await storeAcl(vfs, node, name, none)); }
    co_return Ok{};
}

Result<> checkSupported(const Vfs& vfs, const std::string& name) {
    if (vfs.options.acl && isAcl(name)) return Ok{};
    if (!isAcl(name) && client::isStoredXattr(name)) return Ok{};
    return Error(Code::NotSupported, "the extended attribute " + name);
}

// `value` is none for a removal.
Task<Result<>> changeXattr(Vfs& vfs, Call& call, NodePtr node, std::string name, std::optional<std::string> value, int flags) {
    CO_TRY_OK(checkSupported(vfs, name));
    co_await vfs.closes.earlier();
    Locked locked = co_await lock(node);
    CO_TRY_OK(co_await checkNamesUnlessOpen(vfs, call, node));
    Result<> done = Ok{};
    if (isAcl(name)) {
        const std::string acl = value.value_or("");
        done = co_await setAcl(vfs, node, name, acl, call.caller());
    } else if (node->oursAlone()) {
        const std::string* found = node->xattrs.find(name);
        if (!found && (!value || (flags & XATTR_REPLACE))) co_return Error(Code::NoAttribute);
        if (found && (flags & XATTR_CREATE)) co_return Error(Code::Exists, name);
        if (const auto& limits = vfs.client.metadata.limits(); limits && value) {
            CO_TRY_OK(shard::checkUnprivileged(*limits, shard::Xattr{name, {}}));
        }
        if (value) done = node->xattrs.set(name, *value);
        else node->xattrs.remove(name);
    } else if (value) {
        shard::XattrMode mode = shard::XattrMode::kAny;
        if (flags & XATTR_CREATE) mode = shard::XattrMode::kCreate;
        if (flags & XATTR_REPLACE) mode = shard::XattrMode::kReplace;
        done = co_await vfs.client.metadata.inodes.setXattr(node->id, name, *value, mode);
        xattrsChanged(vfs, node);
    } else {
        done = co_await vfs.client.metadata.inodes.removeXattr(node->id, name);
        xattrsChanged(vfs, node);
    }
    if (done.code() == Code::TooLarge) co_return Error(Code::NoSpace, done.error().detail);
    co_return done;
}

} // namespace

Task<Result<std::string>> getXattr(Vfs& vfs, NodePtr node, std::string name) {
    CO_TRY_OK(checkSupported(vfs, name));
    if (isAcl(name)) co_return co_await getAcl(vfs, node, name);
    if (node->oursAlone()) {
        const std::string* found = node->xattrs.find(name);
        if (!found) co_return Error(Code::NoAttribute);
        co_return *found;
    }
    // The kernel asks for security.capability before each chown, also of what was just made.
    if (vfs.clock.now().value < node->bareUntil) co_return Error(Code::NoAttribute);
    // `ls` asks every file for labels and capabilities.
    if (const auto* known = knownXattrs(vfs, *node);
        known && name.starts_with("security.") && !std::ranges::count(*known, name, &shard::Xattr::name))
        co_return Error(Code::NoAttribute);
    co_return co_await vfs.client.metadata.inodes.getXattr(node->id, name);
}

Task<Result<std::vector<std::string>>> listXattr(Vfs& vfs, NodePtr node) {
    std::vector<std::string> names;
    if (const auto* known = knownXattrs(vfs, *node)) {
        for (const auto& x : *known) names.push_back(x.name);
        std::erase(names, client::kUndeleteXattr);
    } else {
        CO_TRY(names, co_await client::xattrNamesOf(vfs.client.metadata, node->id));
    }
    if (!vfs.options.acl) std::erase_if(names, isAcl);
    co_return names;
}

Task<Result<>> setXattr(Vfs& vfs, Call& call, NodePtr node, std::string name, std::string value, int flags) {
    return changeXattr(vfs, call, std::move(node), std::move(name), std::move(value), flags);
}

Task<Result<>> removeXattr(Vfs& vfs, Call& call, NodePtr node, std::string name) {
    return changeXattr(vfs, call, std::move(node), std::move(name), std::nullopt, 0);
}

Task<Result<Inherited>> inherit(Vfs& vfs, NodePtr dir, Caller caller, u32 mode) {
    Node::Acls acls;
    if (vfs.options.acl && !S_ISLNK(mode)) { CO_TRY(acls, co_await aclsOf(vfs, dir)); }
    co_return client::inheritFrom(dir->attributes, acls.defaults, {caller.uid, caller.gid}, mode, caller.umask);
}

} // namespace skua::vfs
