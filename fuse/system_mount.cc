#include "fuse/system_mount.h"

#include <fcntl.h>
#include <sched.h>
#include <sys/stat.h>
#include <sys/vfs.h>
#include <unistd.h>
#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <cstring>
#include <filesystem>
#include "client/mounts/mount_table.h"
#include "client/mounts/remount.h"
#include "client/mounts/unmount.h"
#include "core/base/config.h"
#include "fuse/options.h"

namespace skua::fuse {

namespace {

constexpr int kUnmountFailed = 32; // as umount(8)

std::vector<std::string> singleOptions(const std::vector<std::string>& lists) {
    std::vector<std::string> all;
    for (const client::MountWord& word : client::mountWords(lists))
        all.push_back(word.value ? word.name + "=" + *word.value : word.name);
    return all;
}

int sayUnmount(const std::string& text, int code) {
    std::fprintf(stderr, "umount.fuse.skua: %s\n", text.c_str());
    return code;
}

} // namespace

void HelperFlags::addTo(Flags& flags) {
    flags.flag("-n", no_table, "For mount(8): write nothing to /run/mount/utab");
    flags.flag("-v", verbose, "For mount(8): say what was done");
    flags.option("-N", mount_namespace, "For mount(8): work in this mount namespace, such as /proc/1/ns/mnt");
    flags.option("-t", type, "For mount(8): the type, which is always fuse.skua");
}

Result<> HelperFlags::enterNamespace() const {
    if (mount_namespace.empty()) return Ok{};
    const int fd = ::open(mount_namespace.c_str(), O_RDONLY | O_CLOEXEC);
    const int error = fd < 0 || setns(fd, CLONE_NEWNS) != 0 ? errno : 0;
    if (fd >= 0) ::close(fd);
    if (error)
        return Error(Code::Invalid, "the mount namespace " + mount_namespace + " cannot be entered: " + std::strerror(error));
    return Ok{};
}

std::string kernelPathOf(const std::string& point) {
    namespace fs = std::filesystem;
    std::error_code ec;
    fs::path path = fs::absolute(point, ec).lexically_normal();
    if (!path.has_filename()) path = path.parent_path();
    if (const auto above = fs::canonical(path.parent_path(), ec); !ec && path.has_filename()) path = above / path.filename();
    if (!client::mountLineOf(path).type.empty()) return path; // its driver may be dead
    const auto real = fs::canonical(path, ec);
    return ec ? path : real;
}

Result<std::string> configOfSource(const std::string& source) {
    struct stat st;
    const bool label = source.find_first_of("/.") == source.npos && (::stat(source.c_str(), &st) != 0 || S_ISDIR(st.st_mode));
    if (source == kPlainSource || label) return std::string();
    const bool readable = ::stat(source.c_str(), &st) == 0 && access(source.c_str(), R_OK) == 0;
    if (readable && !S_ISDIR(st.st_mode)) return source;
    return Error(Code::NotFound,
                 "the configuration " + source + " cannot be read: " + std::strerror(readable ? EISDIR : errno) +
                     "; the source of a mount is the path of a cluster's skua.conf, or `skua` for the default one");
}

std::string shownSource(const std::string& source, const std::vector<std::string>& options) {
    std::string shown = source;
    for (const std::string& option : singleOptions(options))
        if (option.starts_with("fsname=")) shown = option.substr(option.find('=') + 1);
    return shown;
}

bool alreadyMounted(const std::string& shown, const std::string& point) {
    const client::MountLine there = client::mountLineOf(point);
    struct statfs space; // unlike stat(), this always reaches the driver
    return there.type == client::kMountType && there.source == shown && ::statfs(point.c_str(), &space) == 0;
}

std::vector<std::string> understoodOptions(const std::vector<std::string>& options) {
    std::vector<std::string> understood;
    for (const std::string& option : singleOptions(options)) {
        if (const auto parsed = parseOptions({option})) understood.push_back(option);
        else std::fprintf(stderr, "skua-fuse: skipped because of -s: %s\n", parsed.error().detail.c_str());
    }
    return understood;
}

void announceMount(const std::string& shown, const std::string& point, const std::vector<std::string>& options, bool by_mount) {
    // With _netdev, systemd orders the mount like one of NFS. For a line of /etc/fstab, that line decides.
    if (!by_mount) client::noteInUtab(shown, point, "_netdev");
    else if (std::ranges::count(singleOptions(options), "_netdev") == 0) client::noteInUtab(shown, point, "x-skua");
}

int unmountHelper(int argc, char** argv) {
    Flags flags("umount.fuse.skua", "Unmounts a SkuaFS cluster after its closed files are committed. umount(8) calls it.");
    HelperFlags helper;
    client::UnmountOptions how;
    bool else_read_only = false;
    std::string point;
    helper.addTo(flags);
    flags.flag("-l", how.lazy, "Unmount at once; open files keep working");
    flags.flag("-f", how.force, "End the connection to the driver at once; open files fail");
    flags.flag("-r", else_read_only, "If the mount is in use, make it read-only");
    flags.positional("DIR", point, "The mount point");
    flags.parse(argc, argv);
    if (auto entered = helper.enterNamespace(); !entered) return sayUnmount(entered.error().detail, kUnmountFailed);
    point = kernelPathOf(point);
    if (client::mountLineOf(point).type != client::kMountType)
        return sayUnmount(point + " is not a SkuaFS mount", kUnmountFailed);

    const auto done = client::unmountCommitted(point, how);
    if (done.code() == Code::Busy) {
        if (else_read_only && client::remount(point, {"ro"})) return sayUnmount(point + " is busy, and is read-only now", 0);
        return sayUnmount(point + ": target is busy; `fuser -vm " + point + "` names the programs", kUnmountFailed);
    }
    if (!done) return sayUnmount(done.error().detail, kUnmountFailed);
    if (*done == client::Unmounted::kUnconfirmed)
        return sayUnmount(point + " is unmounted, but its driver could not be asked whether all changes are committed", 0);
    if (helper.verbose) std::printf("%s is unmounted, and its closed files are committed\n", point.c_str());
    return 0;
}

} // namespace skua::fuse
