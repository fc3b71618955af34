// What is mounted on a directory, and the note that lets umount(8) find our helper. Reads /proc and /run, never the mount, so it
// works while the driver hangs or is dead. Blocking calls. A `point` is an absolute path without symbolic links.
//
// For `umount /an/absolute/path`, libmount takes the type from statfs(), which says only "fuse", and so does not call
// umount.fuse.skua. It reads the full type from the kernel's table only if its own table, /run/mount/utab, has a line for the
// path. mount(8) writes such a line for some options, such as _netdev. noteInUtab() writes it for the other mounts.
#pragma once

#include <sys/types.h>
#include <string>
#include <vector>

namespace skua::client {

inline constexpr const char* kMountType = "fuse.skua";

struct MountLine {
    std::string device;      // "0:52"
    std::string root, point; // `root` is the directory of the file system that is seen at `point`
    std::string options;     // of this mount
    std::string type, source;
    std::string shared_options; // of the file system, wherever it is mounted
    uid_t owner = 0;            // the user who has mounted a FUSE file system
};
// A mount comes after those that it covers.
std::vector<MountLine> mountTable();
// The topmost mount on `point`. Its type is empty if nothing is mounted.
MountLine mountLineOf(const std::string& point);

// Only root can write the table. Nothing is written if the helper is not installed, or if the line exists. Call it before
// mounting: mount(8) may look at the directory.
void noteInUtab(const std::string& source, const std::string& point, const std::string& options);
void removeFromUtab(const std::string& point);

} // namespace skua::client
