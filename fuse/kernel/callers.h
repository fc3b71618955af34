// Callers: what /proc says about the processes whose requests come here. Never touches a mounted path, so
// the driver cannot wait for itself. Pids are those of threads, as requests carry them; 0: not visible here.
#pragma once

#include <sys/types.h>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>
#include "core/base/types.h"

namespace skua::fuse::callers {

// A field behind the name in the text of /proc/PID/stat, by its number in proc(5). Empty: it is missing.
std::string statField(std::string_view stat, std::size_t number);

struct Process {
    pid_t thread = 0; // the one that was asked about
    u32 pid = 0;
    std::string program; // empty: the thread is not visible here
};
// Threads may have names of their own, so the name is that of the process.
Process processOf(pid_t thread);

bool sameGroup(pid_t a, pid_t b); // threads of one process
bool ended(pid_t pid);
// The process has an open descriptor of inode `ino` of a mount like ours. False where we may not look.
bool hasDescriptor(pid_t pid, u64 ino);
bool inGroup(pid_t pid, gid_t group); // as one of its supplementary groups
// Its supplementary groups. None: we may not look, or it does not use files as `uid`.
std::optional<std::vector<u32>> groupsOf(pid_t pid, uid_t uid);
std::optional<bool> fatalSignalPending(pid_t pid); // it waits to die; none: it is not visible, or has ended
bool killed(pid_t pid);                            // it was ended by a signal

// These two wait for the process's memory map, which it may hold while it waits for the driver. Never call them on the thread
// that serves. They know inodes only by their numbers, so they may include files of other file systems.
// The inodes of which the process has shared mappings. None: it has ended, or we may not look.
std::optional<std::set<u64>> sharedMappings(pid_t pid);
// Those of `inodes` in whose shared mappings the process has dirty pages.
std::set<u64> dirtyMappings(pid_t pid, const std::set<u64>& inodes);

} // namespace skua::fuse::callers
