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

} // namespace

struct Memory::Window {
    ~Window() {
        if (at) munmap(at, size);
        if (fd >= 0) close(fd);
    }
    int fd = -1;
    u8* at = nullptr;
    std::size_t size = 0, given = 0;
};

Memory::Memory(u64 limit) : limit_(limit), pool_(kPooled, kPooledKept) {}

Result<Buffer> Memory::allocate(std::size_t size) {
    if (*used_ + size > limit_) return spill(size);
    return counted(size == kPooled ? pool_.take() : Buffer::allocate(size), used_);
}

Result<Buffer> Memory::spill(std::size_t size) {
    const std::size_t rounded = (size + 4095) / 4096 * 4096;
    if (!window_ || window_->size - window_->given < rounded) {
        window_.reset();
        auto window = std::make_shared<Window>();
        const std::string folder = spillFolder();
        window->fd = open(folder.c_str(), O_TMPFILE | O_RDWR | O_CLOEXEC, 0600);
        if (window->fd < 0) {
            std::string name = folder + "/skua-fuse-XXXXXX";
            window->fd = mkostemp(name.data(), O_CLOEXEC);
            if (window->fd >= 0) unlink(name.c_str());
        }
        window->size = std::max(kWindow, rounded);
        // All of it now: a full disk must be an error here, not a SIGBUS later.
        const int e = window->fd < 0 ? errno : posix_fallocate(window->fd, 0, static_cast<off_t>(window->size));
        void* at = e ? MAP_FAILED : mmap(nullptr, window->size, PROT_READ | PROT_WRITE, MAP_SHARED, window->fd, 0);
        if (at == MAP_FAILED) {
            static log::OncePerSecond often;
            if (often.allow())
                log::warn("no room for unwritten bytes folder={} error={}{}", folder, std::strerror(e ? e : errno),
                          often.skipped());
            return client::pathError(
                Code::NoSpace, folder + ": no space for changes that are not stored yet; set TMPDIR to a folder with space");
        }
        window->at = static_cast<u8*>(at);
        window_ = std::move(window);
    }
    u8* data = window_->at + window_->given;
    window_->given += rounded;
    return counted(Buffer(window_, data, size), spilled_);
}

} // namespace skua::vfs
