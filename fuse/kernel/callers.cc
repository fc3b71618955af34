#include "fuse/kernel/callers.h"

#include <dirent.h>
#include <fcntl.h>
#include <unistd.h>
#include <algorithm>
#include <csignal>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <fstream>
#include <iterator>
#include <sstream>
#include <string>
#include "core/base/text.h"

namespace skua::fuse::callers {

namespace {
std::string procPath(pid_t pid, const char* what) { return "/proc/" + std::to_string(pid) + what; }

// Up to 8 KiB of it; "" if it cannot be read.
std::string contents(const std::string& path) {
    const int fd = open(path.c_str(), O_RDONLY | O_CLOEXEC);
    if (fd < 0) return "";
    char buffer[8192];
    const ssize_t n = read(fd, buffer, sizeof buffer);
    close(fd);
    return n > 0 ? std::string(buffer, static_cast<std::size_t>(n)) : "";
}

u64 numberBehind(const std::string& text, const char* key, int base) {
    const std::size_t at = text.find(key);
    return at == text.npos ? 0 : std::strtoull(text.c_str() + at + std::strlen(key), nullptr, base);
}

// The numbers in one line of /proc/PID/status. None: the line is missing, or cut off.
std::optional<std::vector<u32>> numbersBehind(const std::string& text, const char* key) {
    const std::size_t at = text.find(key), end = text.find('\n', at + 1);
    if (at == text.npos || end == text.npos) return std::nullopt;
    std::istringstream line(text.substr(at, end - at).substr(std::strlen(key)));
    return std::vector<u32>(std::istream_iterator<u32>(line), std::istream_iterator<u32>());
}

// Of a line of /proc/PID/maps: the inode of a shared mapping, or 0 for a private one. None: it is another kind of line.
std::optional<u64> sharedInode(const std::string& line) {
    char sharing = 0;
    unsigned long long ino = 0;
    if (std::sscanf(line.c_str(), "%*x-%*x %*3c%c %*x %*s %llu", &sharing, &ino) != 2) return std::nullopt;
    return sharing == 's' ? ino : 0;
}

u64 bit(int number) { return 1ull << (number - 1); }
} // namespace

std::string statField(std::string_view stat, std::size_t number) {
    const std::size_t name_end = stat.rfind(')'); // The name is the second field, and may contain anything.
    if (name_end == stat.npos) return "";
    const auto fields = splitAt(stat.substr(name_end, stat.find('\n', name_end) - name_end), ' ');
    return std::string(number - 2 < fields.size() ? fields[number - 2] : "");
}

Process processOf(pid_t thread) {
    const auto pid = static_cast<u32>(numberBehind(contents(procPath(thread, "/status")), "\nTgid:", 10));
    const std::string name = contents(procPath(static_cast<pid_t>(pid), "/comm"));
    return {thread, pid, name.substr(0, name.find('\n'))};
}

bool sameGroup(pid_t a, pid_t b) {
    if (a == b || a == 0 || b == 0) return true;
    return access((procPath(a, "/task/") + std::to_string(b)).c_str(), F_OK) == 0;
}

bool ended(pid_t pid) {
    if (pid == 0) return true;
    const std::string state = statField(contents(procPath(pid, "/stat")), 3);
    return state.empty() || state == "Z" || state == "X";
}

bool hasDescriptor(pid_t pid, u64 ino) {
    if (pid == 0) return false;
    const std::string folder = procPath(pid, "/fdinfo");
    DIR* dir = opendir(folder.c_str());
    if (!dir) return false;
    bool found = false;
    while (const dirent* entry = readdir(dir)) {
        found = entry->d_name[0] != '.' && numberBehind(contents(folder + "/" + entry->d_name), "\nino:\t", 10) == ino;
        if (found) break;
    }
    closedir(dir);
    return found;
}

bool inGroup(pid_t pid, gid_t group) {
    const auto groups = numbersBehind(contents(procPath(pid, "/status")), "\nGroups:");
    return groups && std::ranges::count(*groups, group) > 0;
}

std::optional<std::vector<u32>> groupsOf(pid_t pid, uid_t uid) {
    const std::string status = contents(procPath(pid, "/status"));
    const auto uids = numbersBehind(status, "\nUid:"); // the last one is for files
    if (!uids || uids->empty() || uids->back() != uid) return std::nullopt;
    return numbersBehind(status, "\nGroups:");
}

std::optional<bool> fatalSignalPending(pid_t pid) {
    const std::string status = contents(procPath(pid, "/status"));
    if (status.empty()) return std::nullopt;
    const auto signals = [&](const char* which) { return numberBehind(status, which, 16); };
    const u64 pending = signals("\nSigPnd:\t") | signals("\nShdPnd:\t");
    // Most signals that end a process are pending as SIGKILL in each of its threads. Those that leave a core (SIGQUIT,
    // SIGABRT) are not, until the thread that has them runs on.
    if (pending & bit(SIGKILL)) return true;
    u64 harmless = 0;
    for (const int s : {SIGCHLD, SIGCONT, SIGURG, SIGWINCH, SIGSTOP, SIGTSTP, SIGTTIN, SIGTTOU}) harmless |= bit(s);
    return (pending & ~(harmless | signals("\nSigBlk:\t") | signals("\nSigIgn:\t") | signals("\nSigCgt:\t"))) != 0;
}

bool killed(pid_t pid) {
    const u64 exit_code = fromDigits(statField(contents(procPath(pid, "/stat")), 52)).value_or(0);
    return (exit_code & 0x7f) != 0;
}

std::optional<std::set<u64>> sharedMappings(pid_t pid) {
    std::ifstream maps(procPath(pid, "/maps"));
    if (!maps) return std::nullopt;
    std::set<u64> inodes;
    for (std::string line; std::getline(maps, line);)
        if (const u64 ino = sharedInode(line).value_or(0)) inodes.insert(ino);
    return inodes;
}

std::set<u64> dirtyMappings(pid_t pid, const std::set<u64>& inodes) {
    std::set<u64> dirty;
    // For smaps, the kernel walks all page tables of the process.
    const auto mapped = sharedMappings(pid);
    if (!mapped || std::ranges::none_of(*mapped, [&](u64 ino) { return inodes.contains(ino); })) return dirty;
    std::ifstream smaps(procPath(pid, "/smaps"));
    u64 ino = 0;
    for (std::string line; std::getline(smaps, line);) {
        ino = sharedInode(line).value_or(ino);
        if (inodes.contains(ino) && numberBehind(line, "_Dirty:", 10) > 0) dirty.insert(ino);
    }
    return dirty;
}

} // namespace skua::fuse::callers
