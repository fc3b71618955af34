// Options of a mount, as -o gives them: ours, and those that libfuse or the kernel take.
#pragma once

#include <optional>
#include <string>
#include <vector>
#include "client/vfs/options.h"
#include "core/base/result.h"

namespace skua::fuse {

struct MountOptions : vfs::Options {
    enum class Transport : u8 { kAutomatic, kIoUring, kDevFuse } transport{};
    unsigned depth = 32; // requests in flight per queue
    unsigned loops = 0;  // as in ProcessOptions
    u64 names_mib = 256; // node_limit.h
    bool pin = false;    // the main loop, to one CPU
    double entry_timeout = 1, negative_timeout = 0;
    bool remount = false;            // a mount that is there gets other flags of the kernel's (remount.h)
    std::optional<bool> allow_other; // none: only if root mounts
    bool cached = false;             // also new files go through the kernel's pages
    bool soft = false;
    bool local_locks = false; // between programs of this mount only, as the kernel does it
    double timeout_s = 30;    // soft: how long a server may be away
    // This is not the default: the mount must choose at open, and direct reads of 4 KiB reach only 50 to 140 MB/s.
    std::optional<u64> direct_read;  // readers of files with at least so many bytes bypass the page cache
    std::string snapshot;            // the path of a directory in one, if only that is mounted
    std::string monitor;             // address for metrics (core/net/monitoring/monitor.h)
    std::vector<std::string> others; // for libfuse
    std::vector<std::string> labels; // context= and the like, for SELinux
    unsigned long flags = 0;         // MS_NOEXEC, MS_NOATIME, ... of mount(2)
    unsigned max_read = 0;           // bytes; 0: the kernel's limit
    std::vector<std::string> fixed;  // names of the given options that a remount cannot change
};

// `words`: as given, each a list with commas. Options that only mount(8) and fstab know are left out. Of two that
// contradict each other the later one counts. An Error names the option.
Result<MountOptions> parseOptions(const std::vector<std::string>& words);
// What each of ours means, for --help.
std::string optionHelp();
// What to tell libfuse: "default_permissions,subtype=skua,...". `source` is what the table of mounts shows.
std::string libfuseOptions(const MountOptions& options, const std::string& source);

} // namespace skua::fuse
