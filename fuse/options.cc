#include "fuse/options.h"

#include <sys/mount.h>
#include <unistd.h>
#include <algorithm>
#include <functional>
#include <map>
#include "client/mounts/remount.h"
#include "core/base/config.h"
#include "core/base/machine.h"
#include "core/base/spelling.h"
#include "core/base/values.h"

namespace skua::fuse {

namespace {

constexpr u64 kLeastMaxRead = 4096, kMostMaxRead = ~u32{0}, kMostDepth = 1024;
constexpr double kLongestTimeout = 1e9; // seconds

// For mount(8), systemd or the kernel, or without a meaning here. mount(8) repeats user_id and the like for a remount.
const std::vector<std::string> kPassedOver = splitList(
    "defaults,auto,noauto,user,nouser,users,nousers,owner,noowner,group,nogroup,_netdev,nofail,comment,helper,uhelper,"
    "mand,nomand,iversion,noiversion,silent,loud,seclabel,user_id,group_id,default_permissions");
const std::vector<std::string> kLabels = {"context", "fscontext", "defcontext", "rootcontext"}; // of SELinux

// libfuse splits at commas.
std::string forLibfuse(const std::string& option) {
    std::string out;
    for (const char c : option) out += c == ',' || c == '\\' ? std::string{'\\', c} : std::string{c};
    return out;
}

Result<double> timeoutOf(const std::string& value) {
    TRY(const double seconds, parseSeconds(value));
    if (seconds >= kLongestTimeout) return Error(Code::Invalid, "the limit is 31 years");
    return seconds;
}

using Switches = std::map<std::string, std::function<void(bool)>>;
Switches switchesOf(MountOptions& o) {
    using Transport = MountOptions::Transport;
    const auto passOn = [&o](const char* name) {
        return [&o, name](bool on) {
            std::erase(o.others, name);
            if (on) o.others.push_back(name);
        };
    };
    return {
        {"io_uring", [&o](bool on) { o.transport = on ? Transport::kIoUring : Transport::kDevFuse; }},
        {"dev_fuse", [&o](bool on) { o.transport = on ? Transport::kDevFuse : Transport::kAutomatic; }},
        {"zero_copy", [](bool) {}}, // Lines in /etc/fstab may have it.
        {"pin", [&o](bool on) { o.pin = on; }},
        {"allow_other", [&o](bool on) { o.allow_other = on; }},
        {"remount", [&o](bool on) { o.remount = on; }},
        {"writeback", [](bool) {}}, // see operations.cc
        {"cached", [&o](bool on) { o.cached = on; }},
        {"async_close", [&o](bool on) { o.async_close = on; }},
        {"leases", [&o](bool on) { o.leases = on; }},
        {"noleases", [&o](bool on) { o.leases = !on; }},
        {"acl", [&o](bool on) { o.acl = on; }},
        {"noacl", [&o](bool on) { o.acl = !on; }},
        {"drop_on_kill", [&o](bool on) { o.drop_on_kill = on; }},
        {"soft", [&o](bool on) { o.soft = on; }},
        {"hard", [&o](bool on) { o.soft = !on; }},
        {"local_locks", [&o](bool on) { o.local_locks = on; }},
        {"allow_root", passOn("allow_root")},
        {"auto_unmount", passOn("auto_unmount")},
        {"debug", passOn("debug")},
    };
}

const std::vector<std::string> kWithValues = {
    "attr_timeout", "entry_timeout", "negative_timeout", "timeout", "depth", "dirty_mib", "direct_read_mib", "max_read",
    "durable",      "monitor",       "fsname",           "subtype", "loops", "names_mib", "snapshot"};

Result<> takeValue(MountOptions& o, const std::string& name, const std::string& value) {
    if (name.ends_with("timeout")) {
        TRY(const double seconds, timeoutOf(value));
        if (name == "attr_timeout") o.attr_timeout = o.watched_attr_timeout = seconds;
        else if (name == "entry_timeout") o.entry_timeout = o.watched_entry_timeout = seconds;
        else if (name == "negative_timeout") o.negative_timeout = seconds;
        else if (seconds < 1) return Error(Code::Invalid, "write at least 1s");
        else o.timeout_s = seconds;
    } else if (name == "depth") {
        TRY(const u64 depth, parseCount(value, 1, kMostDepth));
        o.depth = static_cast<unsigned>(depth);
    } else if (name == "loops") {
        TRY(const u64 loops, parseCount(value, 1, kMostLoops));
        o.loops = static_cast<unsigned>(loops);
    } else if (name == "dirty_mib") {
        TRY(o.dirty_mib, parseWhole(value, kInMib));
    } else if (name == "names_mib") {
        TRY(o.names_mib, parseWhole(value, kInMib));
        if (o.names_mib == 0) return Error(Code::Invalid, "write at least 1");
    } else if (name == "direct_read_mib") {
        TRY(o.direct_read, parseAmount(value, kInMib));
    } else if (name == "max_read") {
        TRY(const u64 bytes, parseBytes(value));
        if (bytes < kLeastMaxRead || bytes > kMostMaxRead) return Error(Code::Invalid, "write at least 4K and less than 4G");
        o.max_read = static_cast<unsigned>(bytes);
    } else if (name == "durable") {
        if (value != "close" && value != "fsync") return Error(Code::Invalid, "write durable=close or durable=fsync");
        o.async_close = value == "fsync";
    } else if (value.empty()) {
        return Error(Code::Invalid, "a value is missing; write " + name + "=VALUE");
    } else if (name == "monitor") {
        o.monitor = value;
    } else if (name == "snapshot") {
        o.snapshot = value;
    } else if (std::ranges::count(kLabels, name)) {
        o.labels.push_back(name + "=" + value);
    } else {
        o.others.push_back(name + "=" + value);
    }
    return Ok{};
}

Result<> takeOption(MountOptions& o, const client::MountWord& word) {
    const std::string& name = word.name;
    if (std::ranges::count(kPassedOver, name) || name.starts_with("x-") || name.starts_with("X-")) return Ok{};
    std::vector<std::string> known = client::kernelOptionNames();
    if (std::ranges::count(known, name)) return Ok{}; // kernelFlags() reads these
    const Switches switches = switchesOf(o);
    if (const auto found = switches.find(name); found != switches.end()) {
        TRY(const bool on, word.switchedOn());
        found->second(on);
    } else if (std::ranges::count(kWithValues, name) || std::ranges::count(kLabels, name)) {
        TRY_OK(takeValue(o, name, word.value.value_or("")));
    } else {
        for (const auto& one : switches) known.push_back(one.first);
        for (const auto* names : {&kWithValues, &kLabels, &kPassedOver}) known.insert(known.end(), names->begin(), names->end());
        const std::string hint = didYouMean(name, known);
        return Error(Code::Invalid,
                     "this option is unknown" + (hint.empty() ? ";" : hint) + " `skua-fuse --help` lists the options");
    }
    if (name != "remount") o.fixed.push_back(name);
    return Ok{};
}

} // namespace

std::string optionHelp() {
    return "Options for -o, several with commas:\n"
           "  ro                  nothing can be changed\n"
           "  snapshot=PATH       mounts only this directory of a snapshot, as /lab/.snapshots/monday; it implies ro\n"
           "  noatime             reading does not change access times (see docs/internals/consistency.md)\n"
           "  remount,ro          makes an existing mount read-only; remount,rw makes it writable again\n"
           "  allow_other         other users may use the mount (they always may if root mounts; otherwise /etc/fuse.conf must "
           "allow it)\n"
           "  attr_timeout=S      how many seconds modes, sizes and times are cached unless a server reports a change (default: "
           "10)\n"
           "  entry_timeout=S     the same for names (default: 10; directories and links at most 1);\n"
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
           "  names_mib=N         how many MiB of names and attributes are kept in memory (default: 256)\n"
           "  monitor=ADDRESS     as --monitor, for /etc/fstab\n"
           "  writeback           accepted, but without effect\n"
           "  cached              also uses the kernel's page cache for files that are being written\n"
           "  direct_read_mib=N   files of at least N MiB are read without the page cache, which is faster for reading\n"
           "                      them once in large pieces, and slower for small or repeated reads (default: off)\n"
           "  io_uring, dev_fuse  how the kernel passes requests (default: io_uring, if it is available)\n"
           "  zero_copy           accepted, but without effect\n"
           "  depth=N             requests at the same time per queue, 1 to 1024 (default: 32)\n"
           "  loops=N             event loops that move data, 1 to 64 (default: one for every two processors, at most 8)\n"
           "  pin                 keeps the driver's main thread on one processor\n"
           "  max_read=SIZE       the largest read request that the kernel sends, at least 4K\n"
           "Times and sizes may have units: 500ms, 5m, 1G. Switches also take a value: local_locks=no.\n"
           "The general options of mount(8) work: sync, dirsync, noexec, suid, dev, strictatime, nodiratime, lazytime, "
           "nosymfollow,\n"
           "context=, nofail, _netdev, user, x-... and their opposites. So do allow_root, auto_unmount and fsname= of libfuse.";
}

Result<MountOptions> parseOptions(const std::vector<std::string>& words) {
    MountOptions options;
    for (const client::MountWord& word : client::mountWords(words))
        if (const Result<> taken = takeOption(options, word); !taken) return word.refused(taken.error());
    TRY(options.flags, client::kernelFlags(MS_NOSUID | MS_NODEV, words)); // as libfuse mounts by default
    if (!options.snapshot.empty()) options.flags |= MS_RDONLY;
    options.read_only = options.flags & MS_RDONLY;
    if (options.flags & (MS_SYNCHRONOUS | MS_DIRSYNC)) options.async_close = false; // the stronger promise holds
    if (options.cached && options.direct_read) return Error(Code::Invalid, "-o cached and -o direct_read_mib exclude each other");
    return options;
}

std::string libfuseOptions(const MountOptions& options, const std::string& source) {
    std::string text = "default_permissions,subtype=skua";
    if (options.allow_other.value_or(::geteuid() == 0)) text += ",allow_other";
    if (options.read_only) text += ",ro";
    if (!(options.flags & MS_NOSUID)) text += ",suid";
    if (!(options.flags & MS_NODEV)) text += ",dev";
    if (options.flags & MS_NOEXEC) text += ",noexec";
    if (options.flags & MS_SYNCHRONOUS) text += ",sync";
    if (options.flags & MS_DIRSYNC) text += ",dirsync";
    if (options.flags & MS_NOATIME) text += ",noatime";
    if (options.max_read) text += ",max_read=" + std::to_string(options.max_read);
    for (const std::string& o : options.others) text += "," + forLibfuse(o);
    // A kernel without SELinux refuses labels. mount(8) leaves them out there, too.
    if (::access("/sys/fs/selinux/enforce", F_OK) == 0)
        for (const std::string& label : options.labels) text += "," + forLibfuse(label);
    return text + "," + forLibfuse("fsname=" + source);
}

} // namespace skua::fuse
