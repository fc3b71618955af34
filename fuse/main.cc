// skua-fuse: mounts a SkuaFS cluster.
//
//   skua-fuse [--config F] [-o OPTIONS] [-f] MOUNTPOINT
//
// Goes into the background once it serves, unless -f or --ready-fd. `skua mount` calls it with --ready-fd N and
// reads one line there: "ok transport=io_uring", or why not. As mount.fuse.skua it takes "SOURCE MOUNTPOINT".
// Under the names umount.fuse.skua (system_mount.h) and skua-guard (guard.h), it does other jobs.
#include <fcntl.h>
#include <sched.h>
#include <sys/mount.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <sys/wait.h>
#include <unistd.h>
#include <cerrno>
#include <csignal>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <filesystem>
#include <fstream>
#include <thread>
#include "client/budgets.h"
#include "client/mounts/key_end.h"
#include "client/mounts/mount_table.h"
#include "client/mounts/remount.h"
#include "client/process.h"
#include "client/tree/snapshots/snapshots.h"
#include "client/tree/volumes.h"
#include "client/vfs/commit/leaving.h"
#include "client/vfs/locks/locks.h"
#include "core/async/signals.h"
#include "core/base/config.h"
#include "core/base/flags.h"
#include "core/base/log.h"
#include "core/base/machine.h"
#include "core/base/version.h"
#include "fuse/cache/notifier.h"
#include "fuse/control.h"
#include "fuse/kernel/guard.h"
#include "fuse/kernel/operations.h"
#include "fuse/metrics.h"
#include "fuse/mount.h"
#include "fuse/system_mount.h"
#include "fuse/waiting.h"

namespace skua::fuse {
namespace {

constexpr unsigned kTellers = 16;          // threads: each may wait for one file
constexpr u64 kUsersGrace = kSecond;       // told to go, and all is committed, while somebody has files open
constexpr u64 kSoonGrace = 5 * kSecond;    // for what is not committed when told to go
constexpr u64 kCommitGrace = 55 * kSecond; // and in the end: `umount` takes a minute at most
constexpr u64 kNameEvery = kSecond;        // meanwhile, what is not
constexpr u64 kLastGrace = 5 * kSecond;    // for what still runs when all is committed
constexpr u64 kLookEvery = kSecond;        // whether anybody is there who waits for servers

struct Settings {
    Common common;
    std::vector<std::string> options, places;
    bool foreground = false;
    HelperFlags helper;
    std::string source = kPlainSource; // what the table of mounts shows
    bool background = false;           // and nobody reads what we print
    i64 ready_fd = -1;
    std::string waiting_file, lost_file, clean_file;
    std::string monitor;
    MountOptions mount;
    std::string mountpoint;
};

// Whoever started us waits for this line.
void tell(Settings& settings, const std::string& line) {
    if (settings.ready_fd < 0) return;
    const std::string text = line + "\n";
    (void)!::write(static_cast<int>(settings.ready_fd), text.data(), text.size());
    ::close(static_cast<int>(settings.ready_fd));
    settings.ready_fd = -1;
}

int fail(Settings& settings, const Error& error) {
    const std::string text = error.detail.empty() ? error.message() : error.detail;
    if (settings.ready_fd < 0) std::fprintf(stderr, "skua-fuse: %s\n", text.c_str());
    log::error("ended error={}", text);
    tell(settings, text);
    return 1;
}

// The caller may wait until nobody can write to its output any more, as ssh and `$(...)` do. What is logged without --log
// goes to the system's log from here on: a datagram a line.
void leaveCallersOutput() {
    (void)!::chdir("/");
    const int null = ::open("/dev/null", O_RDWR | O_CLOEXEC), log = ::socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    sockaddr_un to{};
    to.sun_family = AF_UNIX;
    std::strcpy(to.sun_path, "/dev/log");
    const bool logs = log >= 0 && ::connect(log, reinterpret_cast<const sockaddr*>(&to), sizeof to) == 0;
    if (null >= 0) dup2(null, STDOUT_FILENO);
    if (logs || null >= 0) dup2(logs ? log : null, STDERR_FILENO);
    if (null >= 0) ::close(null);
    if (log >= 0) ::close(log);
}

// A missing or used mount point is refused with the way out; a dead one is cleared by `skua mount`.
Result<> checkMountpoint(const std::string& point) {
    struct stat st;
    if (stat(point.c_str(), &st) != 0) {
        if (errno == ENOTCONN)
            return Error(Code::Io, point + ": its driver has died; remove the mount with skua umount --force " + point);
        return Error(Code::NotFound, point + ": " + std::strerror(errno) + "; create it with mkdir -p " + point);
    }
    if (!S_ISDIR(st.st_mode)) return Error(Code::NotDirectory, point + " is not a directory");
    if (const auto there = client::mountLineOf(point); there.type == client::kMountType)
        return Error(Code::Exists, point + " is already mounted, from " + there.source + "; unmount it first");
    return Ok{};
}

// The kernel reads ahead 128 KiB, or what is said here.
void raiseReadAhead(const Session& session) {
    std::ofstream("/sys/class/bdi/" + session.number() + "/read_ahead_kb") << "1024\n";
}

void pinHere() {
    cpu_set_t one;
    CPU_ZERO(&one);
    CPU_SET(static_cast<unsigned>(std::max(0, sched_getcpu())), &one);
    if (sched_setaffinity(0, sizeof one, &one) != 0) log::warn("not pinned error={}", std::strerror(errno));
}

struct Life {
    Ring& ring;
    Session& session;
    Mount& mount;
    Signals& signals;
    Waiting& waiting;
    const Settings& settings;
    net::Monitor& monitor;
    Guard& guard;
    Control& control;
    Event told{};       // to go
    std::string lost{}; // what was not committed in the end
};

// Before it is known to be in vain, too: whoever ends this process now finds it.
void nameUncommitted(Life& life) {
    life.lost = vfs::uncommitted(life.mount.vfs);
    leaveWord(life.settings.lost_file, life.lost.empty() ? "" : life.lost + "\n");
}

// The last word. Who finds none knows that this process ended before it could say.
void sayHowItEnded(Life& life) {
    nameUncommitted(life);
    if (life.lost.empty()) leaveMark(life.settings.clean_file);
    life.control.end(life.lost);
}

Task<> watchWaiting(Life& life) {
    for (bool told = false; !told;) {
        if (std::string lost = life.mount.vfs.losses.sentence(); lost != life.lost) { // for `skua status`
            life.lost = std::move(lost);
            leaveWord(life.settings.lost_file, life.lost + "\n");
        }
        life.waiting.space(life.mount.vfs.client.spaceWait.writersWait());
        if (life.waiting.any()) life.waiting.anybody(life.session.handled() > 0 || vfs::anyDue(life.mount.vfs));
        auto next = life.told.wait(life.ring, kLookEvery);
        told = co_await next;
    }
}

Task<> tellWatchers(Life& life) {
    for (bool told = false; !told;) {
        life.monitor.publish(observed(life.session, life.mount, life.waiting));
        auto next = life.told.wait(life.ring, net::kObserveNs);
        told = co_await next;
    }
}

Task<> awaitSignal(Life& life) {
    const int which = co_await life.signals.wait();
    std::signal(SIGTERM, SIG_IGN); // a shutdown sends several, and none may cut the commits short
    if (which > 0) log::info("leaving signal={}", which);
    life.told.set();
}

Task<> awaitEnd(Life& life) {
    auto ended = life.session.ended().wait();
    (void)co_await ended;
    life.mount.client.metadata.watches.stop(); // the kernel takes no more notices
    life.control.stopListening();
    life.told.set();
}

// True: all that there was is committed, or was refused. False: a server is away for longer than that.
Task<bool> commitWithin(Life& life, u64 limit_ns) {
    auto done = std::make_shared<Event>();
    life.mount.start(vfs::commitAll(life.mount.vfs, done));
    const u64 end = life.ring.now().value + limit_ns;
    bool in_time = false;
    for (u64 now = 0; !in_time && (now = life.ring.now().value) < end;) {
        auto waiting = done->wait(life.ring, std::min(kNameEvery, end - now));
        in_time = co_await waiting;
        nameUncommitted(life);
    }
    if (!in_time) log::error("not everything is committed: a server is away seconds={}", limit_ns / kSecond);
    co_return in_time;
}

// An unmount discards the RELEASE requests that wait behind reads.
void releaseLocksOfClosedFiles(Mount& mount) {
    for (const auto& [number, handle] : mount.openFiles.all())
        if (handle->flushed) mount.start(vfs::releaseLocksOfHandle(mount.vfs, handle->node(), number, handle->opener()));
}

// Until the kernel hangs up or a signal comes; then everything is committed.
Task<> live(Life& life) {
    TaskGroup all;
    all.spawn(awaitSignal(life));
    all.spawn(awaitEnd(life));
    all.spawn(watchWaiting(life));
    all.spawn(life.control.serve());
    if (!life.settings.mount.monitor.empty()) all.spawn(tellWatchers(life));
    auto told = life.told.wait();
    (void)co_await told;
    std::thread unmounting;
    if (!life.session.ended().isSet()) {
        (void)co_await commitWithin(life, kSoonGrace); // whatever comes later, this much is safe
        unmounting = std::thread([&session = life.session] { session.unmount(); });
        auto ended = life.session.ended().wait(life.ring, kUsersGrace);
        const bool gone = co_await ended;
        if (!gone) {
            vfs::tellWhoIsLeft(life.mount.vfs);
            life.guard.abortConnection(); // programs get errors from now on, so the next commit is the last
            auto aborted = life.session.ended().wait(life.ring, kUsersGrace);
            (void)co_await aborted;
        }
    }
    const bool committed = co_await commitWithin(life, kCommitGrace);
    bool finished = false;
    if (committed && life.session.ended().isSet()) {
        auto answered = life.session.finished().wait(life.ring, kUsersGrace);
        finished = co_await answered;
    }
    if (finished) {
        releaseLocksOfClosedFiles(life.mount);
        auto done = std::make_shared<Event>();
        all.spawn(life.mount.vfs.finish(done));
        auto ending = done->wait(life.ring, kLastGrace);
        finished = co_await ending;
    }
    if (finished) {
        if (unmounting.joinable()) unmounting.join();
        life.signals.dismiss();
        sayHowItEnded(life);
        (void)co_await all.all();
        co_return;
    }
    // A request still waits for a server.
    life.guard.abortConnection();
    sayHowItEnded(life);
    log::warn("left unanswered={} {}", life.session.handled(), life.lost);
    std::fflush(nullptr);
    std::_Exit(life.lost.empty() ? 0 : 1);
}

int serveMount(Settings& settings) {
    client::ProcessOptions options;
    options.config = settings.common.config;
    options.registry = settings.common.registry;
    options.ring.sqe128 = true;
    options.ring.entries = 1024;
    options.ring.spin_ns = 100 * kMicrosecond; // long enough for a woken program to make its next call
    const MountOptions& wanted = settings.mount;
    options.loops = wanted.loops;
    client::fitBudgets(options.client, usableMemory(), wanted.dirty_mib << 20);
    options.client.limits.total_ns = wanted.soft ? wanted.timeout_s * kSecond : 0;
    const u64 patience = wanted.soft ? wanted.timeout_s * kSecond : 10 * kSecond;
    options.client.patience = {patience, patience, wanted.soft ? patience : 5 * kSecond, !wanted.soft};
    if (wanted.soft) options.client.space_wait_ns = patience;
    net::Monitor monitor;
    if (!wanted.monitor.empty()) {
        const Result<> started = monitor.start(wanted.monitor);
        if (started.code() == Code::Invalid) return fail(settings, started.error());
        if (!started) log::error("nobody can watch this mount why=\"{}\"", started.error().detail); // no reason not to mount
    }
    Waiting waiting(settings.waiting_file); // outlives the client, which tells it
    auto process = client::Process::make(options);
    if (!process) return fail(settings, process.error());
    if (const auto& limits = (*process)->client().metadata.limits(); limits && !limits->has(net::Right::kWrite)) {
        log::info("mounts read-only, because its key lacks the right 'write' key={}", limits->key);
        settings.mount.read_only = true;
        settings.mount.flags |= MS_RDONLY;
    }
    if (auto there = (*process)->run(client::checkOwnVolume((*process)->client().metadata)); !there)
        return fail(settings, there.error());
    if (!wanted.snapshot.empty()) {
        const auto top = (*process)->run(client::directoryInSnapshot((*process)->client().metadata, wanted.snapshot));
        if (!top) return fail(settings, Error(top.code(), top.error().message()));
        settings.mount.root = *top;
    }
    Ring& ring = (*process)->ring();
    Signals signals(ring);
    (void)(*process)->loops().start(); // now, so that they are not pinned; the mount also works with fewer
    if (wanted.pin) pinHere();

    Offload telling(ring, kTellers, "pages"); // outlives the mount's tasks
    Mount mount((*process)->client(), wanted);
    const SessionOptions how{.mountpoint = settings.mountpoint,
                             .libfuse = libfuseOptions(wanted, settings.source),
                             .io_uring = wanted.transport != MountOptions::Transport::kDevFuse,
                             .depth = wanted.depth};
    auto session = Session::make(ring, (*process)->loops(), operations(), &mount, how);
    if (!session) return fail(settings, session.error());
    if (auto set = client::completeMount(settings.mountpoint, wanted.flags); !set) return fail(settings, set.error());
    if (wanted.transport == MountOptions::Transport::kIoUring && !(*session)->overIoUring())
        log::warn("io_uring is not available for FUSE; switch it on with: echo 1 > /sys/module/fuse/parameters/enable_uring");
    Notifier notifier(mount, **session, telling);
    mount.notifier = &notifier;
    mount.directIo = (*session)->directIo() && !wanted.cached;
    if (wanted.direct_read && !mount.directIo) log::warn("-o direct_read_mib has no effect, because it needs Linux 6.6");
    mount.vfs.accessTimes.flags = [point = settings.mountpoint] {
        const auto mounted = client::mountedAt(point);
        return mounted ? mounted->flags : 0;
    };
    raiseReadAhead(**session);
    Guard guard((*session)->number());
    Control control(ring, mount, **session);
    if (settings.background) leaveCallersOutput();
    log::info("mounted at={} transport={} version={}", settings.mountpoint, (*session)->transport(), kRelease);
    tell(settings, std::string("ok transport=") + (*session)->transport());
    mount.startBackground();
    const client::KeyWarnings key_warnings(**process);
    (*process)->client().services.setWaiting([&waiting](const std::string& missing) { waiting.disks(missing); });
    (*process)->client().metadata.caller.setWaiting([&waiting](GroupId group, bool waits) { waiting.group(group, waits); });
    mount.interrupts.serversMissing = [&waiting] { return waiting.any(); };
    Life life{ring, **session, mount, signals, waiting, settings, monitor, guard, control};
    (void)(*process)->run(live(life));
    log::info("unmounted at={} {}", settings.mountpoint, (*session)->asked());
    return life.lost.empty() ? 0 : 1;
}

// The parent waits for the line and passes it on; true in the child.
bool intoBackground(Settings& settings, int& result) {
    int line[2];
    if (pipe2(line, O_CLOEXEC) != 0) return true;
    const pid_t child = fork();
    if (child < 0) return true;
    if (child == 0) {
        ::close(line[0]);
        setsid();
        // Nothing of the caller's stays in use, as a lock that it holds. Its output and its folder go as soon as we serve.
        const auto kept = static_cast<unsigned>(line[1]);
        if (kept > 3) close_range(3, kept - 1, 0);
        close_range(kept + 1, ~0u, 0);
        const int null = ::open("/dev/null", O_RDWR | O_CLOEXEC);
        if (null >= 0) dup2(null, 0);
        if (null > 2) ::close(null);
        settings.background = true;
        settings.ready_fd = line[1];
        return true;
    }
    ::close(line[1]);
    std::string text;
    char c;
    while (::read(line[0], &c, 1) == 1) text += c;
    result = text.starts_with("ok") ? 0 : 1;
    if (result != 0)
        std::fprintf(stderr, "skua-fuse: %s", text.empty() ? "the driver ended before the mount worked\n" : text.c_str());
    return false;
}

} // namespace
} // namespace skua::fuse

int main(int argc, char** argv) {
    using namespace skua;
    using namespace skua::fuse;
    const std::string name = argc > 0 ? std::filesystem::path(argv[0]).filename().string() : "";
    if (name == Guard::kName) return Guard::run();
    if (name.starts_with("umount.")) return unmountHelper(argc, argv);
    const bool by_mount = name.starts_with("mount."); // mount(8) calls it mount.fuse.skua
    ::umask(077);                                     // its log and notes; modes of files in the mount come with each request
    Settings settings;
    Flags flags("skua-fuse", "Mounts a SkuaFS cluster. `skua mount` does this with fewer options.");
    flags.option("--config", settings.common.config, "Configuration file of the cluster (default: searched as by skua)");
    flags.option("--registry", settings.common.registry, "Addresses of registry servers, instead of those in the configuration");
    flags.option("--log", settings.common.log_file, "Log file (default: stderr; in the background, the system log)");
    flags.option("--log-level", settings.common.log_level, "How much to log: debug, info, warn or error");
    flags.repeated("-o", settings.options, "Mount options, such as ro,attr_timeout=5; see below");
    flags.option("--monitor", settings.monitor, net::kMonitorHelp);
    flags.flag("-f", settings.foreground, "Stay in the foreground; for mount(8): check everything, but do not mount");
    flags.option("--ready-fd", settings.ready_fd,
                 "Write a line to this descriptor when the mount works, and stay in the foreground");
    flags.option("--waiting-file", settings.waiting_file,
                 "This file exists while programs wait for servers: since when (Unix time), and for which");
    flags.option("--lost-file", settings.lost_file, "This file is written at the end if changes were lost: which");
    flags.option("--clean-file", settings.clean_file, "This file is written at the end if no change was lost");
    flags.flag("-s", settings.helper.sloppy, "For mount(8): skip options that are not understood, with a warning");
    settings.helper.addTo(flags);
    flags.positional("MOUNTPOINT", settings.places, "Mount point; mount(8) writes SOURCE MOUNTPOINT");
    flags.note(optionHelp());
    flags.example("skua-fuse --config skua.conf ~/skua");
    flags.parse(argc, argv);
    const bool fake = by_mount && settings.foreground; // to mount(8), -f is --fake
    if (settings.places.empty() || settings.places.size() > 2) {
        std::fprintf(stderr, "skua-fuse: name one mount point\n");
        return 2;
    }
    if (auto entered = settings.helper.enterNamespace(); !entered) return skua::fuse::fail(settings, entered.error());
    if (settings.helper.sloppy) settings.options = understoodOptions(settings.options);
    auto parsed = parseOptions(settings.options);
    if (!parsed) return skua::fuse::fail(settings, parsed.error());
    settings.mount = std::move(*parsed);
    if (!settings.monitor.empty()) settings.mount.monitor = settings.monitor;
    for (std::string* file : {&settings.waiting_file, &settings.lost_file, &settings.clean_file, &settings.common.log_file})
        if (!file->empty()) *file = std::filesystem::absolute(*file).string();
    settings.mountpoint = kernelPathOf(settings.places.back());

    if (settings.mount.remount) {
        if (settings.places.size() == 1) // mount(8) names a source too, and repeats the options of fstab
            for (const std::string& name : settings.mount.fixed)
                std::fprintf(stderr, "skua-fuse: a remount does not change %s; unmount first to change it\n", name.c_str());
        if (fake) return 0;
        auto done = client::remount(settings.mountpoint, settings.options);
        return done ? 0 : skua::fuse::fail(settings, done.error());
    }
    if (settings.places.size() == 2 && settings.common.config.empty()) {
        auto config = configOfSource(settings.places[0]);
        if (!config) return skua::fuse::fail(settings, config.error());
        settings.common.config = *config;
    }
    settings.source = shownSource(settings.places.size() == 2 ? settings.places[0] : kPlainSource, settings.options);
    // One that is found from this folder is found again from another.
    std::error_code ec;
    if (auto found = Config::find(settings.common.config); found) settings.common.config = found->file();
    if (!settings.common.config.empty()) settings.common.config = std::filesystem::absolute(settings.common.config, ec).string();

    int result = 0;
    if (by_mount && alreadyMounted(settings.source, settings.mountpoint)) return 0;
    if (auto usable = checkMountpoint(settings.mountpoint); !usable) return skua::fuse::fail(settings, usable.error());
    if (fake) return 0;
    if (!settings.helper.no_table) announceMount(settings.source, settings.mountpoint, settings.options, by_mount);
    if (settings.ready_fd >= 0) fcntl(static_cast<int>(settings.ready_fd), F_SETFD, FD_CLOEXEC);
    else if (!settings.foreground && !intoBackground(settings, result)) {
        if (result == 0 && settings.helper.verbose)
            std::printf("%s is mounted on %s\n", settings.source.c_str(), settings.mountpoint.c_str());
        return result;
    }
    // Before there are threads, so that all have it; Signals takes them from here.
    sigset_t stops;
    sigemptyset(&stops);
    for (int s : {SIGTERM, SIGINT}) sigaddset(&stops, s);
    sigprocmask(SIG_BLOCK, &stops, nullptr);
    std::signal(SIGHUP, SIG_IGN);
    std::signal(SIGPIPE, SIG_IGN);
    raiseFileLimit();
    log::Options logging;
    logging.path = settings.common.log_file;
    logging.name = "skua-fuse";
    if (auto level = log::levelOf(settings.common.log_level)) logging.level = *level;
    if (auto started = log::start(logging); !started) return skua::fuse::fail(settings, started.error());
    return serveMount(settings);
}
