// Copier, one file into skua, from a local disk or from skua.
#include <fcntl.h>
#include <unistd.h>
#include <cerrno>
#include <cstring>
#include "client/tree/copy/copier.h"
#include "client/tree/copy/copy_out.h"
#include "client/tree/copy/local_source.h"
#include "core/base/random.h"

namespace skua::cli {

Task<Result<>> Copier::checkRemote(InodeId inode, std::string path, std::array<u64, 2> sum) {
    auto reader = co_await fs_.open(inode);
    if (!reader) co_return client::withPath(reader.error(), path);
    Sum back;
    auto read = co_await sumOf(**reader, back);
    if (!read) co_return client::withPath(read.error(), path);
    if (back.value() != sum) co_return Error(Code::Corrupt, path + ": the copy differs from the original");
    co_return Ok{};
}

// Without -r, a file that has no ACL of its own inherits from its new directory, as with cp(1).
Task<Result<Traits>> Copier::traitsInSkua(Job job) {
    CO_TRY(Traits traits, co_await traitsOf(job));
    Attributes& a = traits.attributes;
    const bool inherits = !options_.recursive && !traits.hasAcl(), keeps_group = mayUseGroup(a.gid);
    client::Owner owner{root_ ? a.uid : ourOwner().uid, keeps_group ? a.gid : ourOwner().gid};
    Attributes dir;
    if (!root_ && (inherits || !keeps_group)) {
        const auto got = co_await client_.metadata.getAttr(job.dir);
        if (!got) co_return client::withPath(got.error(), job.target);
        dir = *got;
        if (dir.mode & S_ISGID) owner.gid = dir.gid;
    }
    if (inherits && (dir.mode & S_ISGID) && a.gid != dir.gid) {
        a.gid = dir.gid;
        a.mode &= ~u32{S_ISGID};
    }
    changeOwner(traits, owner, job.target, unkept_);
    if (inherits) {
        const auto defaults = co_await client::defaultAclOf(client_.metadata, job.dir);
        if (!defaults) co_return client::withPath(defaults.error(), job.target);
        const client::Access access = client::inheritFrom(dir, *defaults, owner, a.mode, 0);
        a.mode = (a.mode & S_IFMT) | access.mode;
        traits.xattrs.insert(traits.xattrs.end(), access.acls.begin(), access.acls.end());
    }
    fitForSkua(traits, job.target, unkept_);
    co_return traits;
}

Task<Result<InodeId>> Copier::regularIn(Job job) {
    std::unique_ptr<client::FileReader> reader;
    if (job.fromSkua()) {
        auto opened = co_await fs_.open(job.attributes.inode);
        if (!opened) co_return client::withPath(opened.error(), job.source);
        reader = std::move(*opened);
        job.attributes = reader->attributes();
    }
    CO_TRY(Traits traits, co_await traitsInSkua(job));
    const Attributes& a = traits.attributes;
    client::PutOptions put;
    put.mode = a.mode;
    put.owner = {a.uid, a.gid};
    put.atime = a.atime;
    put.mtime = a.mtime;
    put.xattrs = std::move(traits.xattrs);
    Result<Attributes> made = Code::NotFound;
    std::array<u64, 2> sum{};
    if (reader) {
        client::ReaderSource bytes(*reader);
        made = co_await fs_.putFileAt(job.dir, job.name, put, bytes);
        if (made) progress_.bytes += made->size;
        if (made && options_.verify) {
            Sum again;
            const auto read = co_await sumOf(*reader, again);
            if (!read) co_return client::withPath(read.error(), job.source);
            sum = again.value();
        }
    } else {
        const int fd = ::open(job.source.c_str(), O_RDONLY | O_CLOEXEC);
        if (fd < 0) co_return Error(fromErrno(errno), job.source + ": " + std::strerror(errno));
        LocalSource bytes(process_.ring(), buffers_, fd, options_.verify);
        bytes.name = job.source;
        bytes.counter = &progress_.bytes;
        made = co_await fs_.putFileAt(job.dir, job.name, put, bytes);
        co_await bytes.close();
        ::close(fd);
        if (options_.verify) sum = bytes.sum.value();
    }
    if (!made) co_return client::withPath(made.error(), job.target);
    if (options_.verify) { CO_TRY_OK(co_await checkRemote(made->inode, job.target, sum)); }
    co_return made->inode;
}

// One that is in the way is replaced.
Task<Result<InodeId>> Copier::otherIn(Job job) {
    client::Metadata& metadata = client_.metadata;
    std::string text;
    if (S_ISSOCK(job.attributes.mode) && !job.fromSkua())
        co_return Error(Code::NotSupported, job.source + " is a socket, which cannot be copied");
    if (S_ISLNK(job.attributes.mode) && job.fromSkua()) {
        const auto read = co_await metadata.readLink(job.attributes.inode);
        if (!read) co_return client::withPath(read.error(), job.source);
        text = *read;
    } else if (S_ISLNK(job.attributes.mode)) {
        text.resize(4096);
        const ssize_t n = ::readlink(job.source.c_str(), text.data(), text.size());
        if (n <= 0) co_return Error(Code::Io, job.source + ": " + std::strerror(errno));
        text.resize(static_cast<std::size_t>(n));
    }
    CO_TRY(const Traits traits, co_await traitsInSkua(job));
    const Attributes& a = traits.attributes;
    const client::Owner owner{a.uid, a.gid};
    Result<Attributes> made = Code::Exists;
    for (int attempt = 0; attempt < 2 && made.code() == Code::Exists; attempt++) {
        if (attempt > 0) {
            const auto gone = co_await metadata.unlink(job.dir, job.name);
            if (!gone && gone.code() != Code::NotFound) co_return client::withPath(gone.error(), job.target);
        }
        if (S_ISLNK(a.mode)) made = co_await metadata.symlink(job.dir, job.name, text, owner);
        else made = co_await metadata.makeNode(job.dir, job.name, a.mode & ~077u, a.device, owner);
    }
    if (!made) co_return client::withPath(made.error(), job.target);
    const auto set = co_await setTraits(made->inode, traits);
    if (!set) co_return client::withPath(set.error(), job.target);
    co_return made->inode;
}

// All but the owner. The ACL comes before the mode.
Task<Result<>> Copier::setTraits(InodeId inode, Traits traits) {
    for (const shard::Xattr& xattr : traits.xattrs) {
        CO_TRY_OK(co_await client_.metadata.setXattr(inode, xattr.name, xattr.value.value, shard::XattrMode::kAny));
    }
    shard::SetAttr set;
    set.inode = inode;
    if (!S_ISLNK(traits.attributes.mode)) set.mode = traits.attributes.mode & 07777;
    set.atime = traits.attributes.atime;
    set.mtime = traits.attributes.mtime;
    CO_TRY_OK(co_await client_.metadata.setAttr(set));
    co_return Ok{};
}

// A file that is in the way is replaced in one step.
Task<Result<>> Copier::linkIn(Job job, InodeId first) {
    client::Metadata& metadata = client_.metadata;
    const auto linked = co_await metadata.link(first, job.dir, job.name);
    if (linked) co_return Ok{};
    if (linked.code() != Code::Exists) co_return linked.error();
    CO_TRY(const client::Entry there, co_await metadata.lookup(job.dir, job.name));
    if (there.inode == first) co_return Ok{};
    const std::string between = ".skua-" + toHex(randomFromKernel());
    CO_TRY_OK(co_await metadata.link(first, job.dir, between));
    const auto moved = co_await metadata.rename(job.dir, between, job.dir, job.name, first);
    if (moved) co_return Ok{};
    (void)co_await metadata.unlink(job.dir, between, first);
    co_return moved.error();
}

} // namespace skua::cli
