#include "client/vfs/commit/new_home.h"

#include <sys/stat.h>
#include "client/vfs/paths/path_error.h"
#include "client/vfs/vfs.h"
#include "client/vfs/xattrs.h"

namespace skua::vfs {

namespace {

constexpr int kTries = 100; // while other clients change the same names
constexpr u64 kTryAgain = 20 * kMillisecond;

bool mayStandFor(const Attributes& now, const Attributes& was) {
    const u32 more = now.mode & ~was.mode & 077;
    return now.inode.isDirectory() && now.uid == was.uid && more == 0 && (now.gid == was.gid || !(now.mode & S_IRWXG));
}

// With an access control list, the mode does not say who has access.
Task<Result<bool>> hasSameAcl(Vfs& vfs, InodeId now, NodePtr was) {
    const std::string name = client::kAccessAcl;
    const auto acl = co_await vfs.client.metadata.inodes.getXattr(now, name);
    if (!acl && acl.code() != Code::NoAttribute) co_return acl.error();
    co_return (acl ? *acl : std::string()) == was->acls.access;
}

// The past version has the directory's policy and extended attributes, too.
Task<Result<InodeId>> bringBack(Vfs& vfs, NodePtr dir, InodeId parent, std::string name) {
    client::Metadata& metadata = vfs.client.metadata;
    Result<std::vector<client::Version>> past = Error(Code::NotFound);
    if (!dir->dir.none()) past = co_await metadata.past.versions(dir->dir, dir->name);
    for (std::size_t i = 0; past && i < past->size(); i++) {
        if ((*past)[i].inode != dir->id) continue;
        auto back = co_await metadata.past.undelete(dir->dir, dir->name, (*past)[i].until, dir->id, parent, name);
        if (back || back.code() == Code::Exists) co_return back;
    }
    Inherited is{{dir->attributes.uid, dir->attributes.gid}, dir->attributes.mode & 07777, {}};
    // The bits of the group may be the mask of an access control list that this client does not know.
    if (dir->acls.until == 0 && !dir->acls.any()) is.mode &= ~u32{S_IRWXG};
    if (!dir->acls.access.empty()) is.acls.push_back({client::kAccessAcl, {dir->acls.access}});
    if (!dir->acls.defaults.empty()) is.acls.push_back({client::kDefaultAcl, {dir->acls.defaults}});
    CO_TRY(const Attributes made, co_await metadata.names.mkdir(parent, name, is.modeAtFirst(), is.owner));
    (void)co_await client::passOn(metadata, is, made); // if this fails, only the owner has access
    co_return made.inode;
}

// The directory in `parent` that takes the place of the removed `dir`. Conflict: another client is changing the name.
Task<Result<Name>> successorOf(Vfs& vfs, NodePtr dir, Name parent) {
    std::vector<std::string> names{recoveredName(dir->name.empty() ? "directory" : dir->name, dir->id)};
    if (!dir->name.empty()) names.insert(names.begin(), dir->name);
    for (const std::string& name : names) {
        const auto there = co_await vfs.client.metadata.inodes.lookup(parent.dir, name);
        Result<InodeId> found = there ? Result<InodeId>(there->inode) : Result<InodeId>(there.error());
        if (there.code() == Code::NotFound) found = co_await bringBack(vfs, dir, parent.dir, name);
        if (found.code() == Code::Exists || found.code() == Code::NotFound || (there && there->attributes.nlink == 0))
            co_return Error(Code::Conflict, "other clients keep changing the directory " + name);
        if (!found) co_return found.error();
        if (there && there->inode != dir->id) {
            if (!mayStandFor(there->attributes, dir->attributes)) continue;
            const auto same = co_await hasSameAcl(vfs, there->inode, dir);
            if (same.code() == Code::NotFound)
                co_return Error(Code::Conflict, "other clients keep changing the directory " + name);
            CO_TRY_OK(same);
            if (!*same) continue;
        }
        vfs.attributes.changedDir(parent.dir);
        vfs.attributes.changed(dir);
        co_return Name{*found, parent.name + "/" + name};
    }
    co_return client::pathError(Code::NotFound, "the directory " + dir->name + " was removed, and its name is taken");
}

// `path` begins with the file's directory.
Task<Result<Name>> restore(Vfs& vfs, const std::vector<NodePtr>& path) {
    Name home{vfs.nodes.root(), ""};
    std::size_t removed = 0;
    for (; removed < path.size(); removed++) {
        const auto is = co_await vfs.client.metadata.inodes.getAttr(path[removed]->id);
        if (!is && is.code() != Code::NotFound) co_return is.error();
        if (!is || is->nlink == 0) continue;
        home = {path[removed]->id, vfs.nodes.pathOf(path[removed])};
        break;
    }
    while (removed > 0) { CO_TRY(home, co_await successorOf(vfs, path[--removed], home)); }
    co_return home;
}

} // namespace

std::string recoveredName(const std::string& name, InodeId inode) {
    const std::string suffix = ".recovered-" + std::to_string(inode.counter() & ~InodeId::kByShard);
    return name.substr(0, kMaxName - suffix.size()) + suffix;
}

Task<Result<Name>> newHomeOf(Vfs& vfs, NodePtr file) {
    const std::vector<NodePtr> path = file->draft.above;
    for (int attempt = 1;; attempt++) {
        auto home = co_await restore(vfs, path);
        if (home.code() != Code::Conflict || attempt == kTries) co_return home;
        co_await sleepFor(vfs.clock, kTryAgain);
    }
}

} // namespace skua::vfs
