#include "client/local/local_cluster.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/file.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>
#include <algorithm>
#include <cerrno>
#include <csignal>
#include <cstring>
#include <filesystem>
#include <fstream>
#include <sstream>
#include "client/host/files.h"
#include "core/base/config.h"
#include "core/base/durable.h"
#include "core/net/sockets/address.h"

namespace skua::local {

namespace fs = std::filesystem;

std::string valueAfter(const host::Command& command, const std::string& flag) {
    const auto at = std::find(command.begin(), command.end(), flag);
    return at == command.end() || at + 1 == command.end() ? std::string() : *(at + 1);
}

// As raft/process/presence.cc says it.
bool wasLockedOut(const std::string& last_log_line) {
    return last_log_line.find("this server was locked out by recover-group") != std::string::npos;
}

namespace {

constexpr u64 kOthersMs = 30'000; // until another command has started the same process
constexpr u64 kHeldMs = 2'000;    // until a folder is let go that nobody we know of has
constexpr u64 kListenMs = 10'000; // until a daemon listens

// The same port again, if nobody took it meanwhile: clients and servers that know it go on at once.
constexpr const char* kAnyPort = "127.0.0.1:0";

bool canListen(const std::string& address) {
    const auto at = net::parseAddress({address});
    if (!at || !address.starts_with("127.0.0.1:")) return false;
    const int fd = ::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0), on = 1;
    setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on);
    const bool fine = ::bind(fd, at->get(), at->size) == 0 && ::listen(fd, 1) == 0;
    ::close(fd);
    return fine;
}

} // namespace

LocalCluster LocalCluster::of(const std::string& config) {
    const std::string dir = fs::path(config).parent_path();
    return LocalCluster(dir.empty() && !config.empty() ? "." : dir);
}

bool LocalCluster::exists() const { return access(configPath().c_str(), R_OK) == 0; }

Result<> LocalCluster::lock() const {
    TRY_OK(durable::makeFolders(dir_, durable::kSharedFolder)); // others may use its skua.conf
    TRY_OK(makeOwnFolders());
    const std::string at = path("LOCK");
    const int fd = ::open(at.c_str(), O_RDWR | O_CREAT | O_CLOEXEC, 0600);
    if (fd < 0) return Error(Code::Io, at + ": " + std::strerror(errno));
    if (flock(fd, LOCK_EX | LOCK_NB) != 0)
        return Error(Code::Busy, dir_ + " is in use by process " + host::firstLine(at) + "; wait until it is done");
    const std::string pid = std::to_string(getpid()) + "\n";
    (void)!ftruncate(fd, 0);
    (void)!pwrite(fd, pid.data(), pid.size(), 0);
    return Ok{}; // kept open, and locked, until we end
}

Result<> LocalCluster::makeOwnFolders() const {
    for (const char* below : {"run", "logs"}) TRY_OK(durable::makeFolders(path(below)));
    for (const char* own : {"run", "logs", "LOCK"}) durable::makePrivate(path(own));
    return Ok{};
}

std::vector<std::string> LocalCluster::names() const {
    std::vector<std::string> all;
    std::error_code ec;
    for (const auto& entry : fs::directory_iterator(path("run"), ec))
        if (entry.path().extension() == ".cmd") all.push_back(entry.path().stem());
    std::sort(all.begin(), all.end(), [](const std::string& a, const std::string& b) {
        return a.size() != b.size() && a.substr(0, 6) == b.substr(0, 6) ? a.size() < b.size() : a < b;
    });
    return all;
}

void LocalCluster::remember(const std::string& name, int pid) const {
    (void)durable::writeFile(runPath(name, ".pid"), ProcessMark::of(pid).text());
}

void LocalCluster::forget(const std::string& name) const { ::unlink(runPath(name, ".pid").c_str()); }

void LocalCluster::remove(const std::string& name) const {
    for (const char* kind : {".pid", ".cmd", ".point", ".transport", ".addr", ".waiting", ".lost", ".clean"})
        ::unlink(runPath(name, kind).c_str());
}

Result<> LocalCluster::retire(const std::string& name) const {
    TRY_OK(durable::writeFile(runPath(name, ".retired"), ""));
    remove(name);
    return Ok{};
}

bool LocalCluster::retired(const std::string& name) const { return access(runPath(name, ".retired").c_str(), F_OK) == 0; }

ProcessMark LocalCluster::markOf(const std::string& name) const {
    return ProcessMark::parse(host::readWhole(runPath(name, ".pid")));
}

std::optional<int> LocalCluster::running(const std::string& name) const {
    const ProcessMark mark = markOf(name);
    return lifeOf(mark) == Life::kRuns ? std::optional(mark.pid) : std::nullopt;
}

std::optional<int> LocalCluster::pidOf(const std::string& name) const {
    const ProcessMark mark = markOf(name);
    return lifeOf(mark) != Life::kGone ? std::optional(mark.pid) : std::nullopt;
}

Result<host::Command> LocalCluster::commandOf(const std::string& name) const {
    const std::string text = host::readWhole(runPath(name, ".cmd"));
    std::istringstream in(text);
    host::Command command;
    // Zeros are left by a power cut, where the file was not synced.
    for (std::string line; text.find('\0') == text.npos && std::getline(in, line);) command.push_back(line);
    if (command.empty())
        return Error(Code::NotFound, "there is no process " + name + " in " + dir_ + "; `skua cluster status` lists them");
    return command;
}

std::string LocalCluster::optionOf(const std::string& name, const std::string& flag) const {
    const auto command = commandOf(name);
    return command ? valueAfter(*command, flag) : std::string();
}

Result<> LocalCluster::rememberCommand(const LocalProcess& process) const {
    std::string text;
    for (const auto& word : process.command) text += word + "\n";
    return durable::writeFile(runPath(process.name, ".cmd"), text);
}

Result<> LocalCluster::start(const LocalProcess& process) const {
    if (running(process.name)) return Ok{};
    TRY_OK(rememberCommand(process));
    const std::string out_path = logPath(process.name); // the daemon appends to it, too
    const int out = ::open(out_path.c_str(), O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0600);
    if (out < 0) return Error(Code::Io, out_path + ": " + std::strerror(errno));
    const int null = ::open("/dev/null", O_RDONLY | O_CLOEXEC);
    const std::vector<char*> argv = host::pointersTo(process.command);
    // Twice forked: the daemon is nobody's child, so nobody leaves a zombie of it.
    int tell[2];
    if (pipe2(tell, O_CLOEXEC) != 0) return Error(Code::Io, "pipe");
    const pid_t between = fork();
    if (between == 0) {
        setsid();
        const pid_t pid = fork();
        if (pid != 0) {
            (void)!::write(tell[1], &pid, sizeof pid);
            _exit(0);
        }
        umask(077);
        dup2(null, 0);
        dup2(out, 1);
        dup2(out, 2);
        (void)!chdir("/");
        execv(argv[0], argv.data());
        const std::string why = std::string(argv[0]) + ": " + std::strerror(errno) + "\n";
        (void)!::write(2, why.data(), why.size());
        _exit(127);
    }
    ::close(out);
    ::close(null);
    ::close(tell[1]);
    pid_t pid = 0;
    const bool told = ::read(tell[0], &pid, sizeof pid) == sizeof pid;
    ::close(tell[0]);
    waitpid(between, nullptr, 0);
    if (!told) return Error(Code::Io, "cannot start " + process.name);
    remember(process.name, pid);
    return Ok{};
}

Result<> LocalCluster::signal(const std::string& name, int number) const {
    const auto sent = signalTo(markOf(name), number);
    if (sent.code() == Code::NotFound) {
        TRY_OK(commandOf(name));
        return Error(Code::NotFound, name + " does not run; `skua cluster start " + name + "` starts it");
    }
    if (!sent) return Error(Code::Io, name + ": " + sent.error().detail);
    return Ok{};
}

std::string LocalCluster::lastLogLine(const std::string& name) const {
    std::ifstream in(logPath(name), std::ios::binary | std::ios::ate);
    if (!in) return {};
    const std::streamoff size = in.tellg(), from = std::max<std::streamoff>(size - 8192, 0);
    in.seekg(from);
    std::string text(static_cast<std::size_t>(size - from), '\0');
    in.read(text.data(), size - from);
    while (!text.empty() && text.back() == '\n') text.pop_back();
    return text.substr(text.rfind('\n') == text.npos ? 0 : text.rfind('\n') + 1);
}

std::string LocalCluster::address(const std::string& name) const { return host::firstLine(addressPath(name)); }

std::string LocalCluster::registryAddresses() const {
    std::string all;
    for (const std::string& name : names())
        if (const std::string at = address(name); name.starts_with("registry-") && !at.empty())
            all += (all.empty() ? "" : ", ") + at;
    return all;
}

Result<> LocalCluster::configure(const std::string& key, const std::string& value) const {
    Config config;
    if (exists()) { TRY(config, Config::load(configPath())); }
    config.set(key, value);
    return writeConfig(config);
}

Result<> LocalCluster::writeConfig(const Config& config) const {
    struct stat st;
    const bool there = ::stat(configPath().c_str(), &st) == 0;
    return durable::writeFile(configPath(), "# Written by `skua cluster up`; ports change at restarts.\n" + config.text(),
                              there ? st.st_mode & 0777 : durable::kShared);
}

Result<> LocalCluster::mayStart(const LocalProcess& process) const {
    const std::string& name = process.name;
    if (!waitUntil(kSignalMs, [&] { return life(name) != Life::kEnding; }))
        return Error(Code::Busy, fmt::format("{0} was told to end, but still runs (pid {1}); `skua cluster kill {0}` ends it",
                                             name, pidOf(name).value_or(0)));
    if (running(name)) return Ok{};
    // Its pid file may be lost, or of another machine: the lock on its data tells.
    const std::string folder = valueAfter(process.command, "--dir");
    int holder = 0;
    if (folder.empty() || waitUntil(kHeldMs, [&] { return (holder = holderOf(folder)) == 0; })) return Ok{};
    return Error(Code::Busy,
                 fmt::format("the folder {} of {} is in use by process {}; end that process first", folder, name, holder));
}

Result<std::string> LocalCluster::setAside(const LocalProcess& process) const {
    TRY(const FileLock others, FileLock::take(runPath(process.name, ".lock"), kOthersMs));
    TRY_OK(mayStart(process));
    if (running(process.name)) return Error(Code::Busy, process.name + " runs again; another command has started it");
    std::error_code ec;
    const std::string folder = path(process.name);
    if (!fs::exists(folder, ec)) return std::string();
    const std::string aside = host::unusedPath(folder + ".lost");
    fs::rename(folder, aside, ec);
    if (!ec) return aside;
    return Error(Code::Io,
                 fmt::format("{} cannot be moved to {}: {}; move its content elsewhere, then run `skua cluster start {}`", folder,
                             aside, ec.message(), process.name));
}

LocalProcess LocalCluster::daemon(const std::string& name, const std::string& program, const host::Command& options) const {
    host::Command command{program, "--config", configPath(), "--log", logPath(name)};
    command.insert(command.end(), {"--listen", kAnyPort, "--address-file", addressPath(name)});
    command.insert(command.end(), options.begin(), options.end());
    return {name, command};
}

Result<Started> LocalCluster::serve(LocalProcess process, u64 watch_ms) const {
    waitUntil(watch_ms, [&] { return !running(process.name); });
    TRY(const FileLock others, FileLock::take(runPath(process.name, ".lock"), kOthersMs));
    TRY_OK(mayStart(process));
    if (auto pid = running(process.name)) return Started{*pid, true};
    TRY(process.command[0], host::findProgram(fs::path(process.command[0]).filename()));
    const std::string before = address(process.name);
    // The kernel lets go of a killed process's sockets a moment after it is gone (io_uring ends in the background).
    std::string listen = !before.empty() && waitUntil(300, [&] { return canListen(before); }) ? before : kAnyPort;
    // The old address goes aside: if the start fails, the next one tries it again.
    const std::string kept = addressPath(process.name) + ".old";
    if (!before.empty()) std::rename(addressPath(process.name).c_str(), kept.c_str());
    do { // Another process may take the old port before the server has opened it.
        for (std::size_t i = 0; i + 1 < process.command.size(); i++)
            if (process.command[i] == "--listen") process.command[i + 1] = listen;
        TRY_OK(start(process));
        if (!waitUntil(kListenMs, [&] { return !address(process.name).empty() || !running(process.name); }))
            return Error(Code::Unavailable,
                         process.name + " runs, but does not accept connections: " + lastLogLine(process.name));
    } while (address(process.name).empty() && lastLogLine(process.name).contains(before + " is in use") &&
             std::exchange(listen, kAnyPort) != kAnyPort);
    if (address(process.name).empty()) {
        std::rename(kept.c_str(), addressPath(process.name).c_str());
        return Error(Code::Unavailable, process.name + " ended while it started: " + lastLogLine(process.name));
    }
    ::unlink(kept.c_str());
    if (process.name.starts_with("registry-")) {
        TRY(const FileLock alone, FileLock::take(path("run/configure.lock"), kOthersMs)); // several may start at once
        TRY_OK(configure("registry", registryAddresses()));
    }
    return stillRuns(process.name);
}

Result<Started> LocalCluster::stillRuns(const std::string& name) const {
    if (const auto pid = running(name)) return Started{*pid, false};
    const std::string last = lastLogLine(name);
    if (!wasLockedOut(last)) return Error(Code::Unavailable, name + " ended soon after its start: " + last);
    return Error(Code::Stale,
                 fmt::format("recover-group has locked out {0}, so it ended again; `skua admin replace-server {0}` starts it "
                             "with a copy of the others' data",
                             name));
}

bool LocalCluster::waitGone(const std::string& name, u64 limit_ms) const {
    return waitUntil(limit_ms, [&] { return gone(name); });
}

} // namespace skua::local
