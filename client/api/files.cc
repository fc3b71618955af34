// The calls of skua.h on open files.
#include "client/api/connection.h"

namespace skua::api {

namespace {

// The program's thread copies each step, so that the engine can go on meanwhile.
constexpr std::size_t kReadStep = 4u << 20, kWriteStep = vfs::Memory::kPooled;

Task<Result<>> openFile(Request& request, std::string path, skua_file number, int flags, u32 mode) {
    const Use handle = request.session->add(number, path);
    handle->readable = (flags & O_ACCMODE) != O_WRONLY;
    handle->writable = (flags & O_ACCMODE) != O_RDONLY;
    co_return co_await request.paths->open(handle->file, path, flags, mode);
}

Result<Use> useForWriting(Request& request, skua_file number) {
    TRY(Use handle, request.session->useFile(request, number));
    if (!handle->writable) return request.refuse(EBADF, "the file is not open for writing");
    return handle;
}

Task<Result<std::vector<Buffer>>> readStep(Request& request, skua_file number, u64 offset, u64 size) {
    CO_TRY(const Use handle, request.session->useForReading(request, number));
    CO_TRY(auto pieces, co_await handle->file.pread(request, offset, size));
    co_return forAnyThread(handle->file, std::move(pieces));
}

Task<Result<>> writeStep(Request& request, skua_file number, u64 offset, Buffer bytes, bool continues) {
    CO_TRY(const Use handle, useForWriting(request, number));
    if (bytes.empty()) co_return Ok{};
    co_return co_await handle->file.pwrite(request, offset, bytes.span(), continues);
}

Task<Result<>> truncateFile(Request& request, skua_file number, u64 size) {
    CO_TRY(const Use handle, useForWriting(request, number));
    co_return co_await handle->file.truncate(request, size);
}

Task<Result<>> syncFile(Request& request, skua_file number) {
    CO_TRY(const Use handle, request.session->useFile(request, number));
    co_return co_await handle->file.sync(request);
}

Task<Result<>> lockFile(Request& request, skua_file number, FileLock wanted, bool waits) {
    CO_TRY(const Use handle, request.session->useFile(request, number));
    wanted.owner = handle->file.number();
    wanted.pid = static_cast<u32>(request.pid());
    request.closing = &handle->closing;
    const auto done = co_await handle->file.lock(request, wanted, waits);
    if (!done && handle->closing) co_return request.refuse(EBADF, "the file was closed during the wait for a lock");
    if (done.code() == Code::Conflict) co_return request.refuse(EAGAIN, "another open file has the lock");
    if (done.code() == Code::Locked) co_return request.refuse(EDEADLK, "waiting for the lock would be a deadlock");
    if (done.code() == Code::TooLarge) co_return request.refuse(ENOLCK, done.error().detail);
    co_return done;
}

int lockAs(skua_fs* fs, skua_file file, int how, FileLock wanted) {
    const int type = how & ~SKUA_WAIT;
    if (type < SKUA_UNLOCK || type > SKUA_EXCLUSIVE) return unknownFlags();
    wanted.type = type == SKUA_UNLOCK ? LockType::kNone : type == SKUA_SHARED ? LockType::kShared : LockType::kExclusive;
    return perform(fs, lockFile, file, wanted, (how & SKUA_WAIT) != 0);
}

// A caller's negative number arrives here as a huge one.
int checkSigns(u64 offset, u64 size) {
    if (offset <= INT64_MAX && size <= INT64_MAX - offset) return 0;
    return fail(EINVAL, "an offset or a size is negative, or their sum is 2^63 or more");
}

int checkRange(u64 offset, u64 size) {
    if (const int failed = checkSigns(offset, size)) return failed;
    if (offset <= kMaxFileSize && size <= kMaxFileSize - offset) return 0;
    return fail(EFBIG, "a file has at most 2^60 bytes");
}

} // namespace

} // namespace skua::api

using namespace skua;
using namespace skua::api;

skua_file skua_open(skua_fs* fs, const char* path, int flags, uint32_t mode) {
    constexpr int kKnown = O_ACCMODE | O_CREAT | O_EXCL | O_TRUNC | O_APPEND | O_NOFOLLOW | O_NOATIME | O_SYNC | O_CLOEXEC;
    if ((flags & ~kKnown) != 0 || (flags & O_ACCMODE) == O_ACCMODE) return unknownFlags();
    return openHandle(fs, openFile, path, flags, mode);
}

int64_t skua_read(skua_fs* fs, skua_file file, void* buffer, size_t size, uint64_t offset) {
    if (!buffer && size > 0) return missingArgument();
    if (const int failed = checkSigns(offset, size)) return failed;
    offset = std::min(offset, kMaxFileSize);
    LongCall call;
    for (std::size_t done = 0;;) {
        if (const int failed = call.interrupted()) return failed;
        const std::size_t step = std::min(size - done, kReadStep), end = done + step;
        std::vector<Buffer> pieces;
        if (const int failed = performInto(pieces, fs, readStep, file, offset + done, step)) return failed;
        for (const Buffer& piece : pieces) done += piece.view().copy(static_cast<char*>(buffer) + done, end - done);
        if (done < end || done == size) return static_cast<i64>(done);
    }
}

int64_t skua_write(skua_fs* fs, skua_file file, const void* buffer, size_t size, uint64_t offset) {
    if (!buffer && size > 0) return missingArgument();
    if (const int failed = checkRange(offset, size)) return failed;
    std::size_t done = 0;
    LongCall call;
    do {
        if (const int failed = call.interrupted()) return failed;
        const std::string_view step(static_cast<const char*>(buffer) + done, std::min(size - done, kWriteStep));
        const bool continues = done + step.size() < size;
        if (const int failed =
                perform(fs, writeStep, file, offset + done, size == 0 ? Buffer() : Buffer::copyOf(step), continues))
            return failed;
        done += step.size();
    } while (done < size);
    return static_cast<i64>(size);
}

int skua_truncate(skua_fs* fs, skua_file file, uint64_t size) {
    const int failed = checkRange(size, 0);
    return failed ? failed : perform(fs, truncateFile, file, size);
}

int skua_sync(skua_fs* fs, skua_file file) { return perform(fs, syncFile, file); }

int skua_lock(skua_fs* fs, skua_file file, int how) { return lockAs(fs, file, how, {}); }

int skua_lock_range(skua_fs* fs, skua_file file, int how, uint64_t offset, uint64_t size) {
    if (const int failed = checkSigns(offset, 0)) return failed;
    if (size > INT64_MAX - offset) return fail(EOVERFLOW, "a lock must end before offset 2^63");
    FileLock wanted;
    wanted.kind = LockKind::kRange;
    wanted.from = offset;
    if (size != 0) wanted.to = offset + size;
    return lockAs(fs, file, how, wanted);
}
