#include "client/vfs/commit/memory.h"

#include <fcntl.h>
#include <sys/mman.h>
#include <sys/vfs.h>
#include <unistd.h>
#include <cerrno>
#include <cstdlib>
#include <cstring>
#include "client/vfs/paths/path_error.h"
#include "core/base/log.h"

namespace skua::vfs {

namespace {
constexpr std::size_t kPooledKept = 256;
constexpr std::size_t kWindow = 64u << 20;
constexpr long kFuseMagic = 0x65735546;

// Never on a file system in user space: that might be ourselves.
std::string spillFolder() {
    const char* const candidates[] = {std::getenv("TMPDIR"), "/var/tmp", "/tmp"};
    for (const char* candidate : candidates) {
        struct statfs about;
        if (candidate && statfs(candidate, &about) == 0 && static_cast<long>(about.f_type) != kFuseMagic) return candidate;
    }
    return "/tmp";
}
// The same bytes, which count towards `total` until their last holder releases them.
Buffer counted(Buffer buffer, std::shared_ptr<u64> total) {
    struct Share {
        std::shared_ptr<u64> total;
        Buffer buffer;
        ~Share() { *total -= buffer.size(); }
    };
    const std::span<u8> bytes = buffer.span();
    *total += bytes.size();
    return Buffer(std::shared_ptr<Share>(new Share{std::move(total), std::move(buffer)}), bytes.data(), bytes.size());
}

// A new temporary file, which lives as long as its mapping.
Result<Buffer> mapTemporaryFile(std::size_t size) {
    const std::string folder = spillFolder();
    int fd = open(folder.c_str(), O_TMPFILE | O_RDWR | O_CLOEXEC, 0600);
    if (fd < 0) {
        std::string name = folder + "/skua-fuse-XXXXXX";
        fd = mkostemp(name.data(), O_CLOEXEC);
        if (fd >= 0) unlink(name.c_str());
    }
    // All of it now: a full disk must be an error here, not a SIGBUS later.
    const int e = fd < 0 ? errno : posix_fallocate(fd, 0, static_cast<off_t>(size));
    void* at = e ? MAP_FAILED : mmap(nullptr, size, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
    const int error = e ? e : errno;
    if (fd >= 0) close(fd);
    if (at == MAP_FAILED) {
        static log::OncePerSecond often;
        if (often.allow())
            log::warn("no room for unwritten bytes folder={} error={}{}", folder, std::strerror(error), often.skipped());
        return client::pathError(Code::NoSpace,
                                 folder + ": no space for changes that are not stored yet; set TMPDIR to a folder with space");
    }
    return Buffer(std::shared_ptr<void>(at, [size](void* mapping) { munmap(mapping, size); }), static_cast<u8*>(at), size);
}

} // namespace

Memory::Memory(u64 limit) : limit_(limit), pool_(kPooled, kPooledKept) {}

Result<Buffer> Memory::allocate(std::size_t size) {
    if (*used_ + size > limit_) return spill(size);
    return counted(size == kPooled ? pool_.take() : Buffer::allocate(size), used_);
}

Result<Buffer> Memory::spill(std::size_t size) {
    const std::size_t rounded = (size + 4095) / 4096 * 4096;
    if (window_.size() < rounded) {
        window_ = Buffer();
        TRY(window_, mapTemporaryFile(std::max(kWindow, rounded)));
    }
    Buffer bytes = window_.slice(0, size);
    window_ = window_.slice(rounded, window_.size() - rounded);
    return counted(std::move(bytes), spilled_);
}

} // namespace skua::vfs
