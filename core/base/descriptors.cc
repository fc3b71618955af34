#include "core/base/descriptors.h"

#include <fmt/format.h>
#include <sys/eventfd.h>
#include <sys/resource.h>
#include <unistd.h>
#include <atomic>
#include <cerrno>
#include <chrono>

namespace skua {

namespace {
constexpr std::chrono::seconds kShortageRemembered{30};
std::atomic<std::chrono::steady_clock::time_point> shortage_until;
} // namespace

u64 descriptorLimit() {
    rlimit limit{};
    return ::getrlimit(RLIMIT_NOFILE, &limit) == 0 ? limit.rlim_cur : 1024;
}

void noteNoDescriptor() { shortage_until = std::chrono::steady_clock::now() + kShortageRemembered; }

std::string descriptorTrouble() {
    const int probe = ::eventfd(0, EFD_CLOEXEC);
    if (probe >= 0) ::close(probe);
    else if (errno == EMFILE || errno == ENFILE) noteNoDescriptor();
    if (std::chrono::steady_clock::now() >= shortage_until.load()) return {};
    return fmt::format(
        "{} and connections (its limit is {}), so requests fail. Raise the limit "
        "(LimitNOFILE, or ulimit -n), and restart it.",
        kNoDescriptors, descriptorLimit());
}

} // namespace skua
