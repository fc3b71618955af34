// Copier, one file into skua, from a local disk or from skua.
#include <fcntl.h>
#include <cerrno>
#include <cstring>
#include "client/tree/copy/copier.h"
#include "client/vfs/paths/path_error.h"
#include "core/base/config.h"
#include "core/base/random.h"

namespace skua::client {

Task<Result<>> Copier::checkRemote(InodeId inode, std::string path, Sum::Value sum) {
    CO_TRY_AT(path, const auto reader, co_await fs_.open(inode));
    ReaderSource back(*reader);
    CO_TRY_AT(path, const Sum::Value found, co_await sumOf(back));
    if (found != sum) co_return pathError(Code::Corrupt, path + ": the copy differs from the original");
    co_return Ok{};
}

// Without -r, a file that has no ACL of its own inherits from its new directory, as with cp(1).
Task<Result<Traits>> Copier::traitsInSkua(Job job) {
    CO_TRY(Traits traits, co_await traitsOf(job));
    Attributes& a = traits.attributes;
    const bool inherits = !options_.recursive && !traits.hasAcl(), keeps_group = mayUseGroup(a.gid);
    Owner owner{root_ ? a.uid : options_.creator.owner.uid, keeps_group ? a.gid : options_.creator.owner.gid};
    Attributes dir;
    if (!root_ && (inherits || !keeps_group)) {
        CO_TRY_AT(job.target, dir, co_await metadata_.inodes.getAttr(job.dir));
        if (dir.mode & S_ISGID) owner.gid = dir.gid;
    }
    if (inherits && (dir.mode & S_ISGID) && a.gid != dir.gid) {
        a.gid = dir.gid;
        a.mode &= ~u32{S_ISGID};
    }
    changeOwner(traits, owner, job.target, unkept_);
    if (inherits) {
        CO_TRY_AT(job.target, const auto defaults, co_await defaultAclOf(metadata_, job.dir));
        const Access access = inheritFrom(dir, defaults, owner, a.mode, 0);
        a.mode = (a.mode & S_IFMT) | access.mode;
        traits.xattrs.insert(traits.xattrs.end(), access.acls.begin(), access.acls.end());
    }
    fitForSkua(traits, job.target, unkept_);
    co_return traits;
}

[[gnu::noinline]] Task<Result<InodeId>> Copier::regularIn(Job job) {
    std::unique_ptr<FileReader> reader;
    if (job.fromSkua()) {
        CO_TRY_AT(job.source, reader, co_await fs_.open(job.attributes.inode));
        job.attributes = reader->attributes();
    }
    CO_TRY(Traits traits, co_await traitsInSkua(job));
    const Attributes& a = traits.attributes;
    PutOptions put;
    put.mode = a.mode;
    put.owner = {a.uid, a.gid};
    put.atime = a.atime;
    put.mtime = a.mtime;
    put.xattrs = std::move(traits.xattrs);
    Result<Attributes> made = Code::NotFound;
    Sum::Value sum{};
    if (reader) {
        ReaderSource bytes(*reader);
        made = co_await fs_.putFileAt(job.dir, job.name, put, bytes);
        if (made) tally_.bytes += made->size;
        if (made && options_.verify) {
            ReaderSource again(*reader);
            CO_TRY_AT(job.source, sum, co_await sumOf(again));
        }
    } else {
        const int fd = ::open(job.source.c_str(), O_RDONLY | O_CLOEXEC);
        if (fd < 0) co_return localError(job.source);
        LocalSource bytes(ring_, buffers_, fd, options_.verify);
        bytes.name = job.source;
        bytes.counter = &tally_.bytes;
        made = co_await fs_.putFileAt(job.dir, job.name, put, bytes);
        co_await bytes.close();
        ::close(fd);
        if (options_.verify) sum = bytes.sum.value();
    }
    if (!made) co_return withPath(made.error(), job.target);
    if (options_.verify) { CO_TRY_OK(co_await checkRemote(made->inode, job.target, sum)); }
    co_return made->inode;
}

// One that is in the way is replaced.
[[gnu::noinline]] Task<Result<InodeId>> Copier::otherIn(Job job) {
    std::string text;
    if (S_ISSOCK(job.attributes.mode) && !job.fromSkua())
        co_return pathError(Code::NotSupported, job.source + " is a socket, which cannot be copied");
    if (S_ISLNK(job.attributes.mode) && job.fromSkua()) {
        CO_TRY_AT(job.source, text, co_await metadata_.inodes.readLink(job.attributes.inode));
    } else if (S_ISLNK(job.attributes.mode)) {
        text.resize(4096);
        const ssize_t n = ::readlink(job.source.c_str(), text.data(), text.size());
        if (n <= 0) co_return pathError(Code::Io, job.source + ": " + std::strerror(errno));
        text.resize(static_cast<std::size_t>(n));
    }
    CO_TRY(const Traits traits, co_await traitsInSkua(job));
    const Attributes& a = traits.attributes;
    const Owner owner{a.uid, a.gid};
    Result<Attributes> made = Code::Exists;
    for (int attempt = 0; attempt < 2 && made.code() == Code::Exists; attempt++) {
        if (attempt > 0) {
            const auto gone = co_await metadata_.names.unlink(job.dir, job.name);
            if (!gone && gone.code() != Code::NotFound) co_return withPath(gone.error(), job.target);
        }
        if (S_ISLNK(a.mode)) made = co_await metadata_.names.symlink(job.dir, job.name, text, owner);
        else made = co_await metadata_.names.makeNode(job.dir, job.name, a.mode & ~077u, a.device, owner);
    }
    if (!made) co_return withPath(made.error(), job.target);
    CO_TRY_OK_AT(job.target, co_await setTraits(made->inode, traits));
    co_return made->inode;
}

// All but the owner. The ACL comes before the mode.
Task<Result<>> Copier::setTraits(InodeId inode, Traits traits) {
    for (const Xattr& xattr : traits.xattrs) CO_TRY_OK(co_await storeXattr(metadata_, inode, xattr.name, xattr.value));
    shard::SetAttr set;
    set.inode = inode;
    if (!S_ISLNK(traits.attributes.mode)) set.mode = traits.attributes.mode & 07777;
    set.atime = traits.attributes.atime;
    set.mtime = traits.attributes.mtime;
    CO_TRY_OK(co_await metadata_.inodes.setAttr(set));
    co_return Ok{};
}

// A file that is in the way is replaced in one step.
Task<Result<>> Copier::linkIn(Job job, InodeId first) {
    const auto linked = co_await metadata_.names.link(first, job.dir, job.name);
    if (linked) co_return Ok{};
    if (linked.code() != Code::Exists) co_return linked.error();
    CO_TRY(const Entry there, co_await metadata_.inodes.lookup(job.dir, job.name));
    if (there.inode == first) co_return Ok{};
    const std::string between = ".skua-" + toHex(randomFromKernel());
    CO_TRY_OK(co_await metadata_.names.link(first, job.dir, between));
    const auto moved = co_await metadata_.names.rename(job.dir, between, job.dir, job.name, first);
    if (moved) co_return Ok{};
    (void)co_await metadata_.names.unlink(job.dir, between, first);
    co_return moved.error();
}

} // namespace skua::client
