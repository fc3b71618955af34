#include "fuse/kernel/guard.h"

#include <fcntl.h>
#include <poll.h>
#include <spawn.h>
#include <sys/mount.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>
#include <algorithm>
#include <cerrno>
#include <csignal>
#include <cstdlib>
#include <cstring>
#include <fstream>
#include "core/base/log.h"
#include "core/base/text.h"
#include "fuse/kernel/callers.h"

namespace skua::fuse {

namespace {

// The guard's descriptors: a pipe that the driver holds open, the connection's `abort`, and the driver's /proc/PID/stat.
constexpr int kLifelineFd = 3, kAbortFd = 4, kStatFd = 5;
constexpr int kLookEveryMs = 250;
constexpr u64 kEndingFlags = 0x4 | 0x200 | 0x400; // PF_EXITING, PF_DUMPCORE and PF_SIGNALED of include/linux/sched.h

// Containers often have no fusectl in /sys. Root can then mount one that appears nowhere.
int openAbortFile(const std::string& number) {
    const std::string file = number.substr(number.find(':') + 1) + "/abort";
    if (const int fd = ::open(("/sys/fs/fuse/connections/" + file).c_str(), O_WRONLY | O_CLOEXEC); fd >= 0) return fd;
    const int context = static_cast<int>(syscall(SYS_fsopen, "fusectl", FSOPEN_CLOEXEC)); // glibc has these only since 2.36
    if (context < 0) return -1;
    const bool made = syscall(SYS_fsconfig, context, FSCONFIG_CMD_CREATE, nullptr, nullptr, 0) == 0;
    const int root = made ? static_cast<int>(syscall(SYS_fsmount, context, FSMOUNT_CLOEXEC, 0)) : -1;
    const int fd = root < 0 ? -1 : ::openat(root, file.c_str(), O_WRONLY | O_CLOEXEC);
    if (root >= 0) ::close(root);
    ::close(context);
    return fd;
}

// Returns 0 or an error number.
int spawnGuard(pid_t& pid, int lifeline, int abort, int stat) {
    posix_spawn_file_actions_t files;
    posix_spawn_file_actions_init(&files);
    // By way of higher numbers, so that no descriptor is overwritten before it is copied.
    const int from[] = {lifeline, abort, stat}, to[] = {kLifelineFd, kAbortFd, kStatFd};
    const int spare = std::max({lifeline, abort, stat, kStatFd}) + 1;
    for (int i = 0; i < 3; i++) posix_spawn_file_actions_adddup2(&files, from[i], spare + i);
    for (int i = 0; i < 3; i++) posix_spawn_file_actions_adddup2(&files, spare + i, to[i]);
    posix_spawn_file_actions_addclosefrom_np(&files, kStatFd + 1);
    for (int fd : {0, 1, 2}) posix_spawn_file_actions_addopen(&files, fd, "/dev/null", O_RDWR, 0);
    posix_spawn_file_actions_addchdir_np(&files, "/");
    posix_spawnattr_t how;
    posix_spawnattr_init(&how);
    sigset_t all;
    sigfillset(&all);
    posix_spawnattr_setsigmask(&how, &all);
    posix_spawnattr_setflags(&how, POSIX_SPAWN_SETSIGMASK | POSIX_SPAWN_SETSID);
    char* const argv[] = {const_cast<char*>(Guard::kName), nullptr};
    const int error = posix_spawn(&pid, "/proc/self/exe", &files, &how, argv, environ);
    posix_spawnattr_destroy(&how);
    posix_spawn_file_actions_destroy(&files);
    return error;
}

// The flags also show a crash, whose core dump waits for the blocked thread before any thread has ended.
bool driverEnds() {
    char text[2048];
    const ssize_t n = ::pread(kStatFd, text, sizeof text, 0);
    if (n <= 0) return n < 0 && errno == ESRCH;
    const std::string_view stat(text, static_cast<std::size_t>(n));
    const u64 flags = fromDigits(callers::statField(stat, 9)).value_or(0);
    const u64 pending_signals = fromDigits(callers::statField(stat, 31)).value_or(0);
    return (flags & kEndingFlags) || (pending_signals >> (SIGKILL - 1) & 1);
}

} // namespace

Guard::Guard(const std::string& number) : abort_(openAbortFile(number)) {
    if (abort_ < 0) {
        log::warn(
            "if this driver is killed, its programs may hang; to prevent that: mount -t fusectl none /sys/fs/fuse/connections");
        return;
    }
    int line[2] = {-1, -1};
    const int stat = ::open("/proc/self/stat", O_RDONLY | O_CLOEXEC);
    const int error = stat < 0 || pipe2(line, O_CLOEXEC) != 0 ? errno : spawnGuard(pid_, line[0], abort_, stat);
    if (error)
        log::warn("if this driver is killed, its programs may hang: {} did not start error=\"{}\"", kName, std::strerror(error));
    lifeline_ = line[1];
    for (const int fd : {line[0], stat})
        if (fd >= 0) ::close(fd);
}

Guard::~Guard() {
    abortConnection();
    for (const int fd : {abort_, lifeline_})
        if (fd >= 0) ::close(fd);
    if (pid_ <= 0) return;
    ::kill(pid_, SIGKILL);
    waitpid(pid_, nullptr, 0);
}

void Guard::abortConnection() const {
    if (abort_ >= 0) (void)!::write(abort_, "1", 1);
}

int Guard::run() {
    prctl(PR_SET_NAME, kName);
    std::ofstream("/proc/self/oom_score_adj") << "-1000\n"; // only root may
    pollfd lifeline{kLifelineFd, POLLIN, 0};
    while (::poll(&lifeline, 1, kLookEveryMs) <= 0 && !driverEnds()) {}
    return ::write(kAbortFd, "1", 1) == 1 ? 0 : 1;
}

} // namespace skua::fuse
