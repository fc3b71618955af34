#include "core/net/local/shared_payloads.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>
#include <atomic>
#include <filesystem>
#include "core/base/random.h"

namespace skua::net {
namespace {

constexpr std::size_t kHugePage = 2u << 20, kSlotsPerHugePage = kHugePage / SharedPayloads::kSlotBytes;
constexpr std::size_t kSharedBytes = SharedPayloads::kSlots * SharedPayloads::kSlotBytes + 4096;
constexpr int kSeals = F_SEAL_SHRINK | F_SEAL_GROW | F_SEAL_SEAL;
constexpr int kAdviseCollapse = 25; // MADV_COLLAPSE of Linux 6.1, which glibc 2.36 does not name

std::atomic<std::size_t> slots_of_server{0};

std::string memoryName(u64 token) { return fmt::format("skua-payloads-{:016x}", token); }

// Behind a tunnel or in a container, the offered numbers mean some other file. O_PATH finds that out without opening the file.
// None of these calls waits for a file system, a lease or the writer of a pipe.
int openOffered(const MemoryOffer& offer) {
    const int found = ::open(fmt::format("/proc/{}/fd/{}", offer.process, offer.fd).c_str(), O_PATH | O_CLOEXEC);
    if (found < 0) return -1;
    const std::string link = fmt::format("/proc/self/fd/{}", found);
    std::error_code ignored;
    struct statx file{};
    const bool right =
        std::filesystem::read_symlink(link, ignored) == fmt::format("/memfd:{} (deleted)", memoryName(offer.token)) &&
        ::statx(found, "", AT_EMPTY_PATH | AT_STATX_DONT_SYNC, STATX_TYPE, &file) == 0 && S_ISREG(file.stx_mode);
    const int fd = right ? ::open(link.c_str(), O_RDWR | O_NONBLOCK | O_CLOEXEC) : -1;
    ::close(found);
    return fd;
}

} // namespace

struct SharedPayloads::Control {
    std::atomic<u32> attached;
    std::atomic<u32> held[kSlots];
};

SharedPayloads::Control& SharedPayloads::control() const { return *reinterpret_cast<Control*>(slotAt(kSlots)); }

SharedPayloads::~SharedPayloads() {
    slots_of_server -= taken_.size();
    if (reserved_) ::munmap(reserved_, kSharedBytes + kHugePage);
    closeFile();
}

void SharedPayloads::closeFile() {
    if (fd_ >= 0) ::close(std::exchange(fd_, -1));
}

bool SharedPayloads::map() {
    std::size_t room = kSharedBytes + kHugePage;
    void* at = ::mmap(nullptr, room, PROT_NONE, MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);
    if (at == MAP_FAILED) return false;
    reserved_ = at;
    memory_ = static_cast<u8*>(std::align(kHugePage, kSharedBytes, at, room));
    return ::mmap(memory_, kSharedBytes, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_FIXED, fd_, 0) != MAP_FAILED;
}

std::shared_ptr<SharedPayloads> SharedPayloads::make() {
    // `ulimit -f` applies to a memfd, too, and the kernel kills a process that exceeds it.
    if (rlimit limit{}; ::getrlimit(RLIMIT_FSIZE, &limit) != 0 || kSharedBytes > limit.rlim_cur) return nullptr;
    auto made = std::make_shared<SharedPayloads>();
    const u64 token = randomFromKernel() | 1;
    const int fd = made->fd_ = ::memfd_create(memoryName(token).c_str(), MFD_CLOEXEC | MFD_ALLOW_SEALING);
    if (fd < 0 || ::ftruncate(fd, kSharedBytes) != 0 || ::fcntl(fd, F_ADD_SEALS, kSeals) != 0 || !made->map()) return nullptr;
    if (::madvise(&made->control(), sizeof(Control), MADV_POPULATE_WRITE) != 0) return nullptr;
    made->offer_ = {token, static_cast<u32>(::getpid()), static_cast<u32>(fd)};
    return made;
}

// Disks move data several times faster with a huge page. The kernel makes one only around a page that exists.
// All pages are allocated now, because a lack of memory during a transfer would look like an error of the disk.
bool SharedPayloads::addSlots() {
    if (taken_.size() == kSlots || slots_of_server >= kSlotsPerServer) return false;
    u8* const page = slotAt(taken_.size());
    if (::madvise(page, 1, MADV_POPULATE_WRITE) == 0) ::madvise(page, kHugePage, kAdviseCollapse);
    if (::madvise(page, kHugePage, MADV_POPULATE_WRITE) != 0) return false;
    taken_.resize(taken_.size() + kSlotsPerHugePage);
    slots_of_server += kSlotsPerHugePage;
    return true;
}

Buffer SharedPayloads::take(std::size_t size) {
    if (size > kSlotBytes || control().attached == 0) return {};
    closeFile();
    std::size_t slot = 0;
    while (slot < taken_.size() && (!taken_[slot].expired() || control().held[slot] != 0)) slot++;
    if (slot == taken_.size() && !addSlots()) return {};
    const auto owner = std::make_shared<std::shared_ptr<SharedPayloads>>(shared_from_this());
    taken_[slot] = owner;
    return {owner, slotAt(slot), size};
}

SharedPayload SharedPayloads::handOver(const Buffer& payload) {
    for (u32 slot = 0; slot < taken_.size() && !payload.empty(); slot++) {
        if (payload.data() != slotAt(slot)) continue;
        control().held[slot] = 1;
        return {slot, static_cast<u32>(payload.size())};
    }
    return {};
}

std::shared_ptr<SharedPayloads> SharedPayloads::attach(const MemoryOffer& offer) {
    auto found = std::make_shared<SharedPayloads>();
    const int fd = found->fd_ = openOffered(offer);
    const int seals = fd < 0 ? -1 : ::fcntl(fd, F_GET_SEALS);
    if (seals < 0 || (seals & kSeals) != kSeals || ::lseek(fd, 0, SEEK_END) != off_t{kSharedBytes} || !found->map())
        return nullptr;
    found->closeFile();
    found->control().attached = 1;
    return found;
}

Result<Buffer> SharedPayloads::receive(SharedPayload payload) {
    if (payload.slot >= kSlots || payload.length > kSlotBytes || control().held[payload.slot] == 0)
        return Error(Code::Corrupt, "a reply refers to shared memory that the server has not handed over");
    const auto release = [self = shared_from_this(), slot = payload.slot](void*) { self->control().held[slot] = 0; };
    u8* const bytes = slotAt(payload.slot);
    return Buffer(std::shared_ptr<void>(bytes, release), bytes, payload.length);
}

} // namespace skua::net
