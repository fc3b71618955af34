#include "fuse/options.h"

#include <cstdlib>
#include <set>
#include "core/base/config.h"

namespace skua::fuse {

std::string optionHelp() {
    return "Options for -o, several with commas:\n"
           "  ro                  nothing can be changed\n"
           "  noatime             reading does not change access times (see docs/consistency.md)\n"
           "  remount,ro          makes an existing mount read-only; remount,rw makes it writable again\n"
           "  allow_other         other users may use the mount (they always may if root mounts; otherwise /etc/fuse.conf must "
           "allow it)\n"
           "  attr_timeout=S      how many seconds modes, sizes and times are cached unless a server reports a change (default: "
           "10)\n"
           "  entry_timeout=S     the same for names (default: 10; directories and links at most 0.1);\n"
           "                      open() always asks the server\n"
           "  negative_timeout=S  how many seconds it is cached that a name does not exist (default: 0)\n"
           "  durable=close       close(), mkdir() and the others return when the change is durable (the default)\n"
           "  durable=fsync       they may return earlier; fsync and umount wait and report errors, sync(1) does not\n"
           "  async_close         the same as durable=fsync\n"
           "  noleases            the servers decide every name, also in directories that this mount has just made\n"
           "  noacl               access control lists are neither enforced nor inherited\n"
           "  drop_on_kill        if a program is killed while it writes a new file, the file is removed instead of kept "
           "incomplete\n"
           "  local_locks         file locks hold between programs on this mount only, and are faster\n"
           "  hard                calls wait while servers do not respond; the program can be killed (the default)\n"
           "  soft                calls fail with EIO if servers do not respond for `timeout` seconds\n"
           "  timeout=S           for soft, in seconds (default: 30)\n"
           "  dirty_mib=N         how many MiB of unstored changes are kept in memory (default: 256)\n"
           "  monitor=ADDRESS     as --monitor, for /etc/fstab\n"
           "  writeback           accepted, but without effect\n"
           "  cached              also uses the kernel's page cache for files that are being written\n"
           "  direct_read_mib=N   files of at least N MiB are read without the page cache, which is faster for reading\n"
           "                      them once in large pieces, and slower for small or repeated reads (default: off)\n"
           "  io_uring, dev_fuse  how the kernel passes requests (default: io_uring, if it is available)\n"
           "  depth=N             requests at the same time per queue, 1 to 1024 (default: 32)\n"
           "  pin                 keeps the driver's thread on one processor\n"
           "Options of mount(8) and fstab (defaults, noauto, _netdev, nofail, user, x-...) are accepted. All others are passed "
           "to "
           "libfuse.";
}

Result<MountOptions> parseOptions(const std::vector<std::string>& words) {
    static const std::set<std::string> ignored = {"rw",    "defaults", "auto",    "noauto", "user",     "nouser",
                                                  "users", "owner",    "_netdev", "nofail", "relatime", "default_permissions"};
    MountOptions options;
    for (const std::string& word : words)
        for (const std::string& option : splitList(word)) {
            const std::size_t equals = option.find('=');
            const std::string name = option.substr(0, equals), value = equals == option.npos ? "" : option.substr(equals + 1);
            char* end = nullptr;
            const double number = std::strtod(value.c_str(), &end);
            const bool is_number = !value.empty() && *end == 0 && number >= 0 && number < 1e9;
            const std::set<std::string> numbers = {"depth",   "attr_timeout", "entry_timeout",  "negative_timeout",
                                                   "timeout", "dirty_mib",    "direct_read_mib"};
            if (numbers.contains(name) && !is_number)
                return Error(Code::Invalid, "-o " + option + ": write a number, such as " + name + "=1");
            if (name.empty() || ignored.contains(name) || name.starts_with("x-") || name.starts_with("comment")) continue;
            if (name == "io_uring") options.transport = MountOptions::Transport::kIoUring;
            else if (name == "dev_fuse") options.transport = MountOptions::Transport::kDevFuse;
            else if (name == "depth" && number >= 1 && number <= 1024) options.depth = static_cast<unsigned>(number);
            else if (name == "pin") options.pin = true;
            else if (name == "attr_timeout") options.attr_timeout = options.watched_attr_timeout = number;
            else if (name == "entry_timeout") options.entry_timeout = options.watched_entry_timeout = number;
            else if (name == "negative_timeout") options.negative_timeout = number;
            else if (name == "allow_other") options.allow_other = true;
            else if (name == "ro") options.read_only = true;
            else if (name == "remount") options.remount = true;
            else if (name == "writeback") continue; // see operations.cc
            else if (name == "cached") options.cached = true;
            else if (name == "async_close" || option == "durable=fsync") options.async_close = true;
            else if (option == "durable=close") options.async_close = false;
            else if (name == "durable") return Error(Code::Invalid, "-o " + option + ": write durable=close or durable=fsync");
            else if (name == "leases" || name == "noleases") options.leases = name == "leases";
            else if (name == "acl" || name == "noacl") options.acl = name == "acl";
            else if (name == "drop_on_kill") options.drop_on_kill = true;
            else if (name == "soft") options.soft = true;
            else if (name == "local_locks") options.local_locks = true;
            else if (name == "hard") options.soft = false;
            else if (name == "monitor" && !value.empty()) options.monitor = value;
            else if (name == "timeout" && number >= 1) options.timeout_s = static_cast<u64>(number);
            else if (name == "dirty_mib") options.dirty_mib = static_cast<u64>(number);
            else if (name == "direct_read_mib") options.direct_read = static_cast<u64>(number * (1u << 20));
            else if (numbers.contains(name)) return Error(Code::Invalid, "-o " + option + ": out of range");
            else options.others.push_back(option);
        }
    if (options.cached && options.direct_read) return Error(Code::Invalid, "-o cached and -o direct_read_mib exclude each other");
    return options;
}

std::string libfuseOptions(const MountOptions& options) {
    std::string text = "default_permissions,fsname=skua,subtype=skua";
    if (options.allow_other) text += ",allow_other";
    if (options.read_only) text += ",ro";
    for (const std::string& o : options.others) text += "," + o;
    return text;
}

} // namespace skua::fuse
