#include "blocks/store/health.h"

#include <fcntl.h>
#include <sys/statvfs.h>
#include <unistd.h>
#include "blocks/store/owned_fd.h"
#include "core/base/log.h"

namespace skua::blocks {

namespace {

constexpr u32 kErrorsPerMinute = 3;
constexpr u64 kSlept = 30 * kSecond; // between two ticks: the machine slept, and the disk had no chance to answer

// From the disk itself: the file system may only remember what was there.
bool canRead(const std::string& path) {
    const OwnedFd file = openDirect(path, O_RDONLY);
    alignas(kPage) char page[kPage];
    return file.isOpen() && ::pread(file.get(), page, sizeof page, 0) >= 0;
}

} // namespace

u64 availableIn(const std::string& dir) {
    struct statvfs space{};
    return ::statvfs(dir.c_str(), &space) == 0 ? static_cast<u64>(space.f_bavail) * space.f_frsize : 0;
}

bool Health::stalls(Access access) const {
    // A write may have to wait for a read, for example of its file's inode.
    return !options_.only_disk && std::max(io_.waitedNs(access), io_.waitedNs(Access::kRead)) >= options_.stall_ns;
}

void Health::tick() {
    const Monotonic now = ring_.now();
    const bool slept = now.value - std::exchange(ticked_, now).value > kSlept;
    if (answered_ == Monotonic{} || (slept && present_)) answered_ = now;
    if (!std::exchange(looking_, true)) tasks_.spawn(lookAtDisk()); // on a disk that hangs it never returns
    io_.tick();
    if (onStall_ && stalls(Access::kWrite)) onStall_();
    const u64 waited = std::max(io_.waitedNs(Access::kRead), io_.waitedNs(Access::kWrite));
    const bool answers = now.value < answered_.value + options_.silent_ns && waited < options_.silent_ns;
    if ((mounted_ && answers) != present_) {
        present_ = mounted_ && answers;
        if (present_) log::info("disk is back dir={}", dir_);
        else if (mounted_) log::error("disk does not respond dir={}", dir_);
        else log::error("disk is missing, is it mounted? dir={}", dir_);
    }
}

Task<> Health::lookAtDisk() {
    struct statvfs space{};
    bool mounted = false, reads = false;
    // The read costs a disk that is at work two seeks, so it is done less often then.
    const u64 now = ring_.now().value;
    const bool spared = now < traffic_.last_use.value + kSecond && now < answered_.value + options_.silent_ns / 4;
    auto job = io_.run(Access::kRead, [&] {
        mounted = ::statvfs(dir_.c_str(), &space) == 0 && ::access((dir_ + "/FORMAT").c_str(), F_OK) == 0;
        reads = mounted && !spared && canRead(dir_ + "/FORMAT");
        return Ok{};
    });
    (void)co_await std::move(job);
    if (mounted) fileSystemFree_ = static_cast<u64>(space.f_bavail) * space.f_frsize;
    mounted_ = mounted;
    if (reads) answered_ = ring_.now();
    looking_ = false;
}

void Health::noteTrouble(const char* what, const Error& error) {
    errors_++;
    static log::OncePerSecond often;
    if (often.allow()) log::error("{} dir={} error=\"{}\"{}", what, dir_, error.message(), often.skipped());
    const Monotonic now = ring_.now();
    recentErrors_.push_back(now);
    while (recentErrors_.front().value + kMinute < now.value) recentErrors_.pop_front();
    if (recentErrors_.size() >= kErrorsPerMinute) becomeReadOnly("too many I/O errors");
}

void Health::becomeReadOnly(const std::string& why) {
    if (readOnly_) return;
    readOnly_ = true;
    log::error("read-only until a restart, check the disk dir={} why=\"{}\"", dir_, why);
}

void Health::noteDamage(const std::string& what) {
    log::error("damaged dir={} what=\"{}\"", dir_, what);
    readOnly_ = true;
    if (damage_.empty())
        damage_ = fmt::format(
            "The disk {} is damaged: {}. Undamaged blocks can be read, but it takes no new ones; nothing was removed. Restore "
            "its folder from a backup, or replace the disk.",
            dir_, what);
}

} // namespace skua::blocks
