#include "core/net/shared_memory.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>
#include <filesystem>
#include <utility>
#include "core/base/random.h"

namespace skua::net {
namespace {

constexpr int kSeals = F_SEAL_SHRINK | F_SEAL_GROW | F_SEAL_SEAL;
constexpr int kAdviseCollapse = 25; // MADV_COLLAPSE of Linux 6.1, which glibc 2.36 does not name

std::string memoryName(std::string_view purpose, u64 token) { return fmt::format("skua-{}-{:016x}", purpose, token); }

// Behind a tunnel or in a container, the offered numbers mean some other file. O_PATH finds that out without opening the file.
// None of these calls waits for a file system, a lease or the writer of a pipe.
int openOffered(std::string_view purpose, const MemoryOffer& offer, SharedMemory::Access access) {
    const int found = ::open(fmt::format("/proc/{}/fd/{}", offer.process, offer.fd).c_str(), O_PATH | O_CLOEXEC);
    if (found < 0) return -1;
    const std::string link = fmt::format("/proc/self/fd/{}", found);
    const bool writes = access == SharedMemory::Access::kReadWrite;
    std::error_code ignored;
    struct statx file{};
    const bool right =
        std::filesystem::read_symlink(link, ignored) == fmt::format("/memfd:{} (deleted)", memoryName(purpose, offer.token)) &&
        ::statx(found, "", AT_EMPTY_PATH | AT_STATX_DONT_SYNC, STATX_TYPE | STATX_UID, &file) == 0 && S_ISREG(file.stx_mode) &&
        (writes || file.stx_uid == ::geteuid());
    const int fd = right ? ::open(link.c_str(), (writes ? O_RDWR : O_RDONLY) | O_NONBLOCK | O_CLOEXEC) : -1;
    ::close(found);
    return fd;
}

// `ulimit -f` applies to a memfd, too, and the kernel kills a process that exceeds it.
bool withinFileSizeLimit(std::size_t size) {
    rlimit limit{};
    return ::getrlimit(RLIMIT_FSIZE, &limit) == 0 && size <= limit.rlim_cur;
}

} // namespace

SharedMemory::~SharedMemory() {
    if (reserved_) ::munmap(reserved_, size_ + kHugePage);
    withdrawOffer();
}

void SharedMemory::withdrawOffer() {
    if (fd_ >= 0) ::close(std::exchange(fd_, -1));
}

bool SharedMemory::map(Access access) {
    std::size_t room = size_ + kHugePage;
    void* at = ::mmap(nullptr, room, PROT_NONE, MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);
    if (at == MAP_FAILED) return false;
    reserved_ = at;
    data_ = static_cast<u8*>(std::align(kHugePage, size_, at, room));
    const int protection = access == Access::kReadWrite ? PROT_READ | PROT_WRITE : PROT_READ;
    return ::mmap(data_, size_, protection, MAP_SHARED | MAP_FIXED, fd_, 0) != MAP_FAILED;
}

bool SharedMemory::make() {
    if (!withinFileSizeLimit(size_)) return false;
    const u64 token = randomFromKernel() | 1;
    fd_ = ::memfd_create(memoryName(purpose_, token).c_str(), MFD_CLOEXEC | MFD_ALLOW_SEALING);
    if (fd_ < 0 || ::ftruncate(fd_, static_cast<off_t>(size_)) != 0 || ::fcntl(fd_, F_ADD_SEALS, kSeals) != 0) return false;
    offer_ = {token, static_cast<u32>(::getpid()), static_cast<u32>(fd_)};
    return map(Access::kReadWrite);
}

bool SharedMemory::attach(const MemoryOffer& offer, Access access) {
    fd_ = openOffered(purpose_, offer, access);
    const int seals = fd_ < 0 ? -1 : ::fcntl(fd_, F_GET_SEALS);
    const bool mapped =
        seals >= 0 && (seals & kSeals) == kSeals && std::cmp_equal(::lseek(fd_, 0, SEEK_END), size_) && map(access);
    withdrawOffer();
    return mapped;
}

// Disks move data several times faster with a huge page. The kernel makes one only around a page that exists.
// All pages are allocated now, because a lack of memory during a transfer would look like an error of the disk.
bool SharedMemory::allocate(std::size_t offset) {
    u8* const page = data_ + offset;
    if (::madvise(page, 1, MADV_POPULATE_WRITE) == 0) ::madvise(page, kHugePage, kAdviseCollapse);
    return ::madvise(page, kHugePage, MADV_POPULATE_WRITE) == 0;
}

} // namespace skua::net
