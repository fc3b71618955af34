// Copier, directories.
#include <dirent.h>
#include <algorithm>
#include <cerrno>
#include <cstring>
#include "client/tree/copy/copier.h"
#include "client/vfs/paths/path_error.h"

namespace skua::client {

namespace {

constexpr u32 kMaxDepth = 1024;

// Sorted, without "." and "..".
Result<std::vector<std::string>> namesIn(const std::string& dir) {
    std::vector<std::string> names;
    DIR* d = ::opendir(dir.c_str());
    if (!d) return localError(dir);
    errno = 0; // the end and an error look the same otherwise
    while (const dirent* e = ::readdir(d)) {
        if (std::strcmp(e->d_name, ".") != 0 && std::strcmp(e->d_name, "..") != 0) names.emplace_back(e->d_name);
        errno = 0;
    }
    const int why = errno;
    ::closedir(d);
    if (why != 0) return pathError(fromErrno(why), dir + " cannot be read completely: " + std::strerror(why));
    std::sort(names.begin(), names.end());
    return names;
}

} // namespace

Task<Result<>> Copier::tree(Job job, u32 depth) {
    if (depth > kMaxDepth) co_return pathError(Code::TooLarge, job.source + " is nested too deeply");
    InodeId made;
    if (job.toSkua()) {
        CO_TRY(made, co_await makeRemoteDir(job));
    } else {
        CO_TRY_OK(co_await makeLocalDir(job));
    }
    CO_TRY(auto jobs, co_await jobsIn(job, made));
    for (Job& below : jobs) {
        if (hopeless_) break;
        if (!below.fromSkua()) {
            struct stat st;
            if (lstat(below.source.c_str(), &st) != 0) {
                failures_.emplace_back(below.source + ": " + std::strerror(errno));
                continue;
            }
            below.takeSource(st);
        }
        co_await start(std::move(below), depth + 1);
    }
    co_return Ok{};
}

// Sorted by name. Local sources have no attributes yet. `made`: the directory's copy, if it is in skua.
Task<Result<std::vector<Copier::Job>>> Copier::jobsIn(Job job, InodeId made) {
    std::vector<Job> jobs;
    const auto add = [&](const std::string& name) -> Job& {
        Job& below = jobs.emplace_back();
        below.source = joinPath(job.source, name);
        below.target = joinPath(job.target, name);
        below.dir = made;
        below.name = name;
        return below;
    };
    if (job.fromSkua()) {
        CO_TRY(const auto all, co_await fs_.listIn(job.attributes.inode, job.source));
        for (const Listed& e : all)
            if (e.attributes) add(e.name).takeSource(*e.attributes); // else it vanished meanwhile
    } else {
        CO_TRY(const auto names, namesIn(job.source));
        for (const std::string& name : names) add(name);
    }
    if (!options_.update || !job.toSkua()) co_return jobs;
    CO_TRY(const auto there, co_await fs_.listIn(made, job.target));
    for (Job& below : jobs) {
        const auto found = std::ranges::lower_bound(there, below.name, {}, &Listed::name);
        if (found != there.end() && found->name == below.name) below.there = found->attributes;
    }
    co_return jobs;
}

// Makes it, or finds it there.
Task<Result<InodeId>> Copier::makeRemoteDir(Job job) {
    if (job.name.empty()) co_return metadata_.root();
    CO_TRY(const Traits traits, co_await traitsInSkua(job));
    const Attributes& a = traits.attributes;
    const Access access{{a.uid, a.gid}, a.mode & 07777, traits.xattrs};
    auto made = co_await makeDirectory(metadata_, job.dir, job.name, access);
    if (made.code() == Code::Exists) {
        CO_TRY_AT(job.target, const auto there, co_await metadata_.inodes.lookup(job.dir, job.name));
        if (!there.inode.isDirectory()) co_return pathError(Code::NotDirectory, job.target + " exists, but is not a directory");
        CO_TRY_OK_AT(job.target, co_await mergeRemoteDir(job, traits, there.attributes));
        made = there.attributes;
    }
    if (!made) co_return withPath(made.error(), job.target);
    late_.push_back({made->inode, job.target, {a, {}}});
    co_return made->inode;
}

// A directory that exists may have other files, to which nobody must gain access. So it keeps its owner and ACLs, and only
// loses the rights that the source does not give. An empty one has nothing to protect but its mode.
Task<Result<>> Copier::mergeRemoteDir(Job job, Traits traits, Attributes there) {
    CO_TRY(const auto has, co_await xattrsOf(metadata_, there));
    const Attributes& wanted = traits.attributes;
    const auto lacking = [&](const Xattr& xattr) { return std::ranges::find(has, xattr) == has.end(); };
    const auto acls = [](Xattrs xattrs) {
        std::erase_if(xattrs, [](const Xattr& xattr) { return !isAcl(xattr.name); });
        std::ranges::sort(xattrs, {}, &Xattr::name);
        return xattrs;
    };
    const bool same_users = wanted.uid == there.uid && wanted.gid == there.gid && acls(has) == acls(traits.xattrs);
    const bool adopts = there.entries == 0 && acls(has).empty() && !(there.mode & S_ISGID) && (root_ || there.uid == wanted.uid);
    for (const Xattr& xattr : traits.xattrs) {
        if (isAcl(xattr.name) || !lacking(xattr)) continue;
        const auto set = co_await storeXattr(metadata_, there.inode, xattr.name, xattr.value);
        if (set.code() != Code::NoSpace) CO_TRY_OK(set);
        else unkept_.add(job.target, "the extended attribute " + xattr.name, "the directory's other attributes leave no room");
    }
    shard::SetAttr set;
    set.inode = there.inode;
    const u32 allowed = same_users || adopts ? wanted.mode : traits.modeWithoutAcl();
    const bool may_change = root_ || there.uid == ::geteuid();
    const u32 mode = (may_change ? (there.mode & (allowed | 07700)) | (adopts ? wanted.mode & 07000 : 0) : there.mode) & 07777;
    if (adopts && !same_users) {
        set.mode = mode & ~077u;
        set.uid = wanted.uid;
        set.gid = wanted.gid;
        CO_TRY_OK(co_await metadata_.inodes.setAttr(set));
        Traits adopted{wanted, acls(traits.xattrs)};
        adopted.attributes.mode = S_IFDIR | mode;
        CO_TRY_OK(co_await setTraits(there.inode, adopted));
    } else if (mode != (there.mode & 07777)) {
        set.mode = mode;
        CO_TRY_OK(co_await metadata_.inodes.setAttr(set));
    }
    if (mode != (wanted.mode & 07777) || !(same_users || adopts))
        unkept_.add(job.target, "the owner, mode or ACL", "the directory exists, and a copy gives nobody more access to it");
    co_return Ok{};
}

// Until finishDirs(), only its owner has access to a new one, and nobody has more access to an old one than to the source.
Task<Result<>> Copier::makeLocalDir(Job job) {
    CO_TRY(Traits traits, co_await traitsOf(job));
    if (::mkdir(job.target.c_str(), 0700) != 0) {
        struct stat st;
        if (errno != EEXIST || (job.top ? stat : lstat)(job.target.c_str(), &st) != 0) co_return localError(job.target);
        if (!S_ISDIR(st.st_mode)) co_return pathError(Code::NotDirectory, job.target + " exists, but is not a directory");
        if (!root_ && st.st_uid != ::geteuid()) {
            unkept_.add(job.target, "the owner, mode or ACL", "the directory exists, and belongs to another user");
            co_return Ok{};
        }
        const u32 mode = (st.st_mode & (traits.modeWithoutAcl() | 07000)) | 0700;
        if (mode != (st.st_mode & 07777) && ::chmod(job.target.c_str(), mode) != 0) co_return localError(job.target);
    }
    late_.push_back({InodeId{}, job.top ? joinPath(job.target, "") : job.target, std::move(traits)});
    co_return Ok{};
}

Task<> Copier::finishDirs() {
    // Deepest first, so that setting the times and modes of what is above comes last.
    for (std::size_t i = late_.size(); i > 0; i--) {
        const LateDir& dir = late_[i - 1];
        if (dir.inode.none()) {
            if (auto done = applyLocally(dir.traits, {dir.path, dir.path}, unkept_); !done) failed(done.error());
        } else if (!hopeless_) {
            co_await walker_.visit(tasks_, goOnAfter(finishDir(i - 1)));
        }
    }
    co_await tasks_.all();
}

Task<Result<>> Copier::finishDir(std::size_t n) {
    const Attributes& a = late_[n].traits.attributes;
    CO_TRY_OK_AT(late_[n].path, co_await fs_.utimes(late_[n].inode, a.atime, a.mtime));
    co_return Ok{};
}

} // namespace skua::client
