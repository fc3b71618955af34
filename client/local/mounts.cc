#include "client/local/mounts.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <poll.h>
#include <sys/stat.h>
#include <sys/vfs.h>
#include <unistd.h>
#include <algorithm>
#include <cerrno>
#include <csignal>
#include <cstring>
#include <filesystem>
#include <fstream>
#include <sstream>
#include "client/host/files.h"
#include "client/mounts/driver_link.h"
#include "client/mounts/mount_table.h"
#include "core/base/config.h"
#include "core/base/durable.h"

namespace skua::local {

namespace fs = std::filesystem;

namespace {

constexpr int kReadyMs = 60'000; // until the driver serves
constexpr std::size_t kShownUsers = 5;

// The kernel has let go of the driver, or never had one.
bool hungUp(int wrong) { return wrong == ENOTCONN || wrong == ECONNABORTED; }

// `ended`: the driver that we know to have been there is gone. stat() is no proof: the kernel answers from what it
// remembers for a second more.
Result<> usable(const std::string& point, bool ended) {
    struct stat st;
    struct statfs fs_now;
    const auto gone = [](int r) { return r != 0 && hungUp(errno); };
    const bool dead = gone(stat(point.c_str(), &st)) || (ended && gone(::statfs(point.c_str(), &fs_now)));
    if (dead && mountedType(point).starts_with("fuse.skua") && !client::detachMount(point, {.lazy = true}))
        return Error(Code::Exists, fmt::format("the driver of the mount {} has died; `skua umount --force {}` removes the mount",
                                               point, client::shellQuoted(point)));
    if (stat(point.c_str(), &st) != 0)
        return Error(fromErrno(errno), point + ": " + std::strerror(errno) + "; create it with mkdir -p " + point);
    if (!S_ISDIR(st.st_mode)) return Error(Code::NotDirectory, point + " is not a directory");
    if (const std::string type = mountedType(point); !type.empty())
        return Error(Code::Exists,
                     fmt::format("a file system of type {} is already mounted on {}{}", type, point,
                                 type.starts_with("fuse.skua") ? "; `skua umount " + client::shellQuoted(point) + "` unmounts it"
                                                               : std::string()));
    std::error_code ec;
    if (!fs::is_empty(point, ec))
        return Error(Code::NotEmpty, fmt::format("{0} is not empty; mount on an empty directory, such as {0}-skua", point));
    if (access("/dev/fuse", F_OK) != 0)
        return Error(Code::NotSupported,
                     "/dev/fuse does not exist; load it with modprobe fuse, or in a container use docker run --device /dev/fuse "
                     "--cap-add SYS_ADMIN");
    if (access("/dev/fuse", R_OK | W_OK) != 0)
        return Error(
            Code::Denied,
            fmt::format("/dev/fuse cannot be used: {}; in a container, use docker run --device /dev/fuse --cap-add SYS_ADMIN",
                        std::strerror(errno)));
    return Ok{};
}

// One line from the driver, or what it managed to say.
std::string await(int fd) {
    std::string line;
    char c;
    pollfd p{fd, POLLIN, 0};
    while (line.size() < 1000 && poll(&p, 1, kReadyMs) > 0 && ::read(fd, &c, 1) == 1 && c != '\n') line += c;
    return line;
}

// A driver outlives its mount while it serves a copy in another mount namespace, a bind mount, or files that were open at a
// lazy unmount. Its directory is free for another mount then.
bool servesElsewhere(const LocalCluster& keeper, const MountPoint& mount) {
    const auto pid = keeper.running(mount.name);
    if (!pid) return false;
    if (const auto here = client::DriverLink::toMount(mount.point); here && here->pid() == *pid) return false;
    auto link = client::DriverLink::toProcess(*pid);
    return link && link->awaitCommits(kCommitMs).state == client::DriverState::kServes;
}

// The programs that keep files or a folder of the mount open: "bash (pid 12)".
std::vector<std::string> usersOf(const std::string& point) {
    std::vector<std::string> found;
    std::error_code ec;
    for (const auto& entry : fs::directory_iterator("/proc", ec)) {
        const std::string pid = entry.path().filename();
        if (pid.find_first_not_of("0123456789") != pid.npos) continue;
        bool uses = false;
        auto look = [&](const fs::path& link) {
            std::error_code ignored;
            const std::string target = fs::read_symlink(link, ignored).string();
            uses = uses || target == point || target.starts_with(point + "/");
        };
        for (const char* link : {"cwd", "root", "exe"}) look(entry.path() / link);
        std::error_code inner;
        for (const auto& fd : fs::directory_iterator(entry.path() / "fd", inner)) look(fd.path());
        if (uses) found.push_back(host::firstLine(entry.path() / "comm") + " (pid " + pid + ")");
    }
    return found;
}

Error inUse(const std::string& point) {
    const std::string who = admin::someOf(usersOf(point), kShownUsers);
    return Error(
        Code::Busy,
        fmt::format("{} is in use{}; close these programs, or use `skua umount --force {}`, which leaves their files open", point,
                    who.empty() ? "" : " by " + who, client::shellQuoted(point)));
}

LocalCluster keeperOfUser() { return LocalCluster(homeFolder() + "/.local/state/skua"); }

// True: this driver serves the mount point, and the wish needs nothing more. False: it is ending, or has lost the mount.
Result<bool> servesAlready(const LocalCluster& keeper, const std::string& name, const MountWish& wish, const Tell& warn) {
    const std::string& point = wish.point;
    if (!keeper.running(name) || !mountedType(point).starts_with("fuse.skua")) return false;
    if (struct stat st; stat(point.c_str(), &st) != 0) {
        if (hungUp(errno)) return false;
        return Error(fromErrno(errno), fmt::format("{} is already mounted, but does not work: {}", point, std::strerror(errno)));
    }
    const std::string command = host::readWhole(keeper.runPath(name, ".cmd")), used = keeper.optionOf(name, "--config");
    if (std::error_code ec; !used.empty() && !wish.config.empty() && !fs::equivalent(used, wish.config, ec))
        return Error(Code::Exists, fmt::format("{} is already mounted with {}; `skua umount {}` unmounts it", point, used,
                                               client::shellQuoted(point)));
    if (!std::ranges::all_of(wish.options, [&](const std::string& o) { return command.contains("\n" + o + "\n"); }))
        warn(point + " is already mounted, and keeps its options; unmount it first to change them");
    return true;
}

Result<> startDriver(const LocalCluster& keeper, const std::string& name, const MountWish& wish) {
    if (geteuid() == 0)
        if (std::ofstream on("/sys/module/fuse/parameters/enable_uring"); on) on << "1\n";
    TRY(const std::string program, host::findProgram("skua-fuse"));
    int ready[2];
    if (pipe(ready) != 0) return Error(Code::Io, "pipe");
    fcntl(ready[0], F_SETFD, FD_CLOEXEC);
    host::Command command{program, "--ready-fd", std::to_string(ready[1]), "--log", keeper.logPath(name)};
    for (const std::string kind : {"waiting", "lost", "clean"}) {
        const std::string file = keeper.runPath(name, "." + kind);
        ::unlink(file.c_str());
        command.insert(command.end(), {"--" + kind + "-file", file});
    }
    if (std::error_code ec; !wish.config.empty())
        command.insert(command.end(), {"--config", fs::absolute(wish.config, ec).string()});
    for (const auto& o : wish.options) command.insert(command.end(), {"-o", o});
    command.push_back(wish.point);
    const auto started = keeper.start({name, command});
    ::close(ready[1]);
    const std::string line = started ? await(ready[0]) : started.error().message();
    ::close(ready[0]);
    if (!line.starts_with("ok")) {
        (void)keeper.signal(name, SIGTERM);
        (void)keeper.waitGone(name, 5000);
        const std::string why = line.empty() ? keeper.lastLogLine(name) : line;
        keeper.remove(name);
        return wholeError(Code::Io, wish.point + " could not be mounted: " +
                                        (why.empty() ? "the reason may be in " + keeper.logPath(name) : why));
    }
    TRY_OK(durable::writeFile(keeper.runPath(name, ".point"), wish.point + "\n"));
    return durable::writeFile(keeper.runPath(name, ".transport"), line + "\n");
}

} // namespace

std::string absolutePoint(const std::string& point) {
    std::error_code ec;
    std::string text = fs::absolute(point, ec).lexically_normal().string();
    while (text.size() > 1 && text.back() == '/') text.pop_back();
    const auto parent = fs::canonical(fs::path(text).parent_path(), ec);
    return ec ? text : (parent / fs::path(text).filename()).string();
}

std::string mountedType(const std::string& point) { return client::mountLineOf(point).type; }

LocalCluster keeperOf(const std::string& config) {
    const fs::path dir = fs::path(config).parent_path();
    std::error_code ec;
    // Another user may use the configuration, and keeps their mounts in their own folder.
    if (!config.empty() && fs::exists(dir / "run", ec) && access((dir / "run").c_str(), W_OK | X_OK) == 0)
        return LocalCluster::of(config);
    return keeperOfUser();
}

std::vector<MountPoint> mountsOf(const LocalCluster& keeper) {
    std::vector<MountPoint> all;
    for (const auto& name : keeper.names()) {
        if (!isMount(name)) continue;
        const std::string line = host::firstLine(keeper.runPath(name, ".transport"));
        const auto equals = line.find("transport=");
        MountPoint& m = all.emplace_back();
        m.name = name;
        m.point = host::firstLine(keeper.runPath(name, ".point"));
        if (equals != line.npos) m.transport = line.substr(equals + 10);
        m.lost = host::firstLine(keeper.runPath(name, ".lost"));
        std::istringstream waiting(keeper.running(name) ? host::readWhole(keeper.runPath(name, ".waiting")) : "");
        for (MountPoint::Waiting w; waiting >> w.since >> std::ws && std::getline(waiting, w.what, ':');) { // fuse/waiting.h
            std::getline(waiting >> std::ws, w.which);
            m.waiting.push_back(w);
        }
    }
    return all;
}

Result<> mountNow(MountWish wish, const Tell& warn) {
    const std::string point = wish.point = absolutePoint(wish.point);
    const LocalCluster keeper = keeperOf(wish.config);
    TRY_OK(keeper.makeOwnFolders());
    std::string name = "mount";
    std::vector<MountPoint> known = mountsOf(keeper);
    for (MountPoint& m : known)
        if (m.point == point && servesElsewhere(keeper, m)) m.point.clear();
    auto taken = [&](const std::string& n) {
        return std::ranges::any_of(known, [&](const MountPoint& m) {
            return m.name == n && m.point != point && (!keeper.gone(m.name) || mountedType(m.point).starts_with("fuse.skua"));
        });
    };
    bool ended = false;
    for (int i = 1; taken(name); i++) name = "mount-" + std::to_string(i);
    for (const MountPoint& m : known) {
        if (m.point != point) continue;
        name = m.name;
        TRY(const bool serves, servesAlready(keeper, name, wish, warn));
        if (serves) return Ok{};
        // It is ending; or the mount was taken away, and it commits what it has.
        if (!keeper.waitGone(name, kCommitMs))
            return Error(Code::Busy, fmt::format("the previous driver of {} still runs (pid {}); its log is {}", point,
                                                 keeper.pidOf(name).value_or(0), keeper.logPath(name)));
        ended = true;
        if (auto clean = forgetMount(keeper, name); !clean) warn(clean.error().detail + "; mounting it again");
    }
    TRY_OK(usable(point, ended));
    return startDriver(keeper, name, wish);
}

Result<client::Unmounted> unmountNow(const std::string& config, const std::string& wanted, bool lazily) {
    const std::string point = absolutePoint(wanted);
    const std::string type = mountedType(point);
    std::vector<LocalCluster> keepers{keeperOfUser(), LocalCluster(defaultClusterFolder())};
    if (auto found = Config::find(config); found && !found->file().empty())
        keepers.push_back(keeperOf(fs::absolute(found->file())));
    // The driver's own command says which cluster it is of.
    auto driver = client::DriverLink::toMount(point);
    LocalCluster* keeper = nullptr;
    std::string name;
    for (auto& k : keepers)
        for (const auto& m : mountsOf(k))
            if (m.point == point && (!driver || k.recordedPid(m.name) == driver->pid())) {
                keeper = &k;
                name = m.name;
            }
    if (type.empty() && !keeper) return Error(Code::Invalid, point + " is not a mount point");
    if (!type.empty() && !type.starts_with("fuse.skua"))
        return Error(Code::Invalid, fmt::format("{} is not a SkuaFS mount, but has type {}", point, type));
    if (!keeper) { // /etc/fstab or another user has mounted it
        const auto done = client::unmountCommitted(point, {.lazy = lazily});
        return done.code() == Code::Busy ? inUse(point) : done;
    }
    // Without a type it was taken away by somebody else, and its driver may still commit.
    if (!type.empty()) {
        const auto detached = client::detachMount(point, {.lazy = lazily});
        if (!detached) return detached.code() == Code::Busy ? inUse(point) : detached.error();
    }
    u64 wait_ms = lazily ? 10'000 : kCommitMs;
    if (driver && !lazily) {
        const client::DriverAnswer answer = driver->awaitCommits(kCommitMs);
        if (answer.state == client::DriverState::kServes) {
            if (answer.uncommitted.empty()) return client::Unmounted::kStillServes;
            return Error(Code::Io, point + " is unmounted, but " + answer.uncommitted);
        }
        if (answer.state == client::DriverState::kCommits) wait_ms = 0;
    }
    if (!keeper->waitGone(name, wait_ms))
        return Error(
            Code::Unavailable,
            fmt::format("{} is unmounted, but its driver still stores changes or serves open files (pid {}); its log is {}",
                        point, keeper->pidOf(name).value_or(0), keeper->logPath(name)));
    TRY_OK(forgetMount(*keeper, name));
    return client::Unmounted::kEnded;
}

Result<> forgetMount(const LocalCluster& keeper, const std::string& name) {
    const std::string point = host::firstLine(keeper.runPath(name, ".point"));
    const bool clean = access(keeper.runPath(name, ".clean").c_str(), F_OK) == 0;
    const std::string lost = host::firstLine(keeper.runPath(name, ".lost"));
    keeper.remove(name);
    if (clean) return Ok{};
    return wholeError(Code::Io,
                      fmt::format("{} is unmounted, but {}; its log is {}", point,
                                  lost.empty() ? "its driver was killed, and changes that were not stored yet are lost" : lost,
                                  keeper.logPath(name)));
}

} // namespace skua::local
