// What mount(8), umount(8) and /etc/fstab expect of the helpers mount.fuse.skua and umount.fuse.skua, which are links to
// skua-fuse:
//
//   mount.fuse.skua SOURCE DIR [-sfnv] [-N NAMESPACE] [-o OPTIONS] [-t TYPE]
//   umount.fuse.skua DIR [-flnrv] [-N NAMESPACE] [-t TYPE]
//
// Blocking calls, for the time before the driver has threads.
#pragma once

#include <string>
#include <vector>
#include "core/base/flags.h"

namespace skua::fuse {

// The source that stands for the configuration that `skua` would use.
inline constexpr const char* kPlainSource = "skua";

struct HelperFlags {
    bool sloppy = false, no_table = false, verbose = false;
    std::string mount_namespace, type;

    void addTo(Flags& flags); // those that both helpers have
    Result<> enterNamespace() const;
};

// A mount point as the kernel names it. A mount on it is not touched.
std::string kernelPathOf(const std::string& point);
// The configuration file that SOURCE names; empty for kPlainSource. A wrong path is an error, never a reason to search.
Result<std::string> configOfSource(const std::string& source);
// What the table of mounts shows as the source. `mount -a` skips a line of /etc/fstab only if that is the line's source.
std::string shownSource(const std::string& source, const std::vector<std::string>& options);
// A working mount of this source is there.
bool alreadyMounted(const std::string& shown, const std::string& point);
// For -s: the options that are understood. The others are named on stderr.
std::vector<std::string> understoodOptions(const std::vector<std::string>& options);
// Makes sure that umount(8) will call umount.fuse.skua (client/mounts/mount_table.h).
void announceMount(const std::string& shown, const std::string& point, const std::vector<std::string>& options, bool by_mount);

// The main function of umount.fuse.skua.
int unmountHelper(int argc, char** argv);

} // namespace skua::fuse
