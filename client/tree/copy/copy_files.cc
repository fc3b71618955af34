// Copier, one file out of skua.
#include <fcntl.h>
#include <fmt/format.h>
#include <cerrno>
#include <climits>
#include <cstdlib>
#include "client/tree/copy/copier.h"
#include "client/tree/copy/copy_out.h"
#include "client/vfs/paths/path_error.h"
#include "core/base/random.h"

namespace skua::client {

namespace {

// "/d/.name.skua-1f3a", of a name that may be as long as names get.
std::string temporaryFor(const std::string& local) {
    const std::size_t name = local.rfind('/') + 1; // 0 if there is no slash
    return fmt::format("{}.{}.skua-{:04x}", local.substr(0, name), local.substr(name, 240), randomFromKernel() & 0xffff);
}

} // namespace

[[gnu::noinline]] Task<Result<>> Copier::fileOut(Job job) {
    if (job.target == "-") co_return co_await streamOut(job);
    if (!S_ISREG(job.attributes.mode)) co_return co_await otherOut(job);
    struct stat there;
    const bool exists = lstat(job.target.c_str(), &there) == 0;
    if (exists && S_ISDIR(there.st_mode)) co_return Error(Code::IsDirectory, job.target);
    if (exists && S_ISLNK(there.st_mode)) { // as cp: what it leads to is written
        char real[PATH_MAX];
        if (!::realpath(job.target.c_str(), real) || ::stat(real, &there) != 0) co_return localError(job.target);
        job.target = real;
    }
    if (exists && !S_ISREG(there.st_mode)) co_return co_await streamOut(job);
    co_return co_await regularOut(job, exists);
}

// Devices, FIFOs and stdout: in place, in order.
Task<Result<>> Copier::streamOut(Job job) {
    const std::string &source = job.source, &local = job.target;
    if (options_.verify) co_return pathError(Code::Invalid, local + " is not a regular file, so --verify cannot read it back");
    CO_TRY_AT(source, const auto reader, co_await fs_.open(job.attributes.inode));
    const int fd = local == "-" ? ::dup(1) : ::open(local.c_str(), O_WRONLY | O_CLOEXEC);
    if (fd < 0) co_return localError(local);
    const OutOptions out{.fd = fd, .counter = &tally_.bytes, .pipeClosed = options_.pipeClosed};
    auto copied = co_await copyOut(ring_, *reader, out);
    const bool closed = ::close(fd) == 0;
    if (!copied) co_return withPath(copied.error(), source + " to " + local);
    if (!closed) co_return localError(local);
    co_return Ok{};
}

// Under another name first; with its own when it is whole.
Task<Result<>> Copier::regularOut(Job job, bool exists) {
    const std::string &source = job.source, &local = job.target;
    CO_TRY_AT(source, const auto reader, co_await fs_.open(job.attributes.inode));
    job.attributes = reader->attributes();
    CO_TRY(const Traits traits, co_await traitsOf(job));
    std::unique_ptr<Temporary> temporary;
    int fd = -1;
    for (int attempt = 0; attempt < 16 && fd < 0; attempt++) {
        temporary = std::make_unique<Temporary>(temporaryFor(local));
        fd = ::open(temporary->path().c_str(), O_RDWR | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
        if (fd < 0 && errno != EEXIST) break;
    }
    if (fd < 0) {
        temporary->keep(); // it is not ours
        co_return localError(local);
    }
    Sum sum;
    const OutOptions out{.fd = fd, .positioned = true, .counter = &tally_.bytes, .sum = options_.verify ? &sum : nullptr};
    Result<> done = co_await copyOut(ring_, *reader, out);
    if (!done) done = withPath(done.error(), source + " to " + local);
    if (done && options_.verify) done = co_await checkLocal(fd, local, sum.value());
    if (done) done = applyLocally(traits, {temporary->path(), local, fd}, unkept_);
    if (done && exists) { // a power cut must not leave an empty file where there was one
        Operation sync = ring_.sync(fd);
        const auto synced = co_await sync;
        if (!synced) done = withPath(synced.error(), local);
    }
    if (::close(fd) != 0 && done) done = localError(local);
    if (done && ::rename(temporary->path().c_str(), local.c_str()) != 0) done = localError(local);
    if (!done) co_return done.error();
    temporary->keep();
    co_return Ok{};
}

// All was written by position, so the descriptor is still at the start.
Task<Result<>> Copier::checkLocal(int fd, std::string path, Sum::Value sum) {
    LocalSource back(ring_, buffers_, fd);
    back.name = path;
    const auto found = co_await sumOf(back);
    co_await back.close();
    CO_TRY_OK_AT(path, found);
    if (*found != sum) co_return pathError(Code::Corrupt, path + ": the copy differs from the original");
    co_return Ok{};
}

// A symlink, FIFO or device; one that is in the way is replaced.
Task<Result<>> Copier::otherOut(Job job) {
    const Attributes& a = job.attributes;
    CO_TRY(const Traits traits, co_await traitsOf(job));
    std::string text;
    if (S_ISLNK(a.mode)) { CO_TRY_AT(job.source, text, co_await metadata_.inodes.readLink(a.inode)); }
    const char* const path = job.target.c_str();
    ::unlink(path);
    if ((S_ISLNK(a.mode) ? ::symlink(text.c_str(), path) : ::mknod(path, (a.mode & S_IFMT) | 0600, a.device)) != 0)
        co_return localError(job.target);
    co_return applyLocally(traits, {job.target, job.target}, unkept_);
}

// A file that is in the way is replaced in one step.
Result<> Copier::linkOut(const Job& job, const std::string& first) {
    const int follow = S_ISREG(job.attributes.mode) ? AT_SYMLINK_FOLLOW : 0; // the first one was written through a symlink
    Temporary temporary(temporaryFor(job.target));
    if (::linkat(AT_FDCWD, first.c_str(), AT_FDCWD, temporary.path().c_str(), follow) != 0) {
        temporary.keep(); // it is not ours
        return localError(job.target);
    }
    // If both names have this inode already, rename() leaves the temporary one, which then goes with `temporary`.
    if (::rename(temporary.path().c_str(), job.target.c_str()) != 0) return localError(job.target);
    return Ok{};
}

} // namespace skua::client
