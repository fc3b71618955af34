#include "client/setup/services.h"

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <grp.h>
#include <pwd.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>
#include <algorithm>
#include <cerrno>
#include <csignal>
#include <cstring>
#include <filesystem>
#include <map>
#include "client/setup/plan.h"
#include "core/net/sockets/address.h"

namespace skua::setup {

namespace {

constexpr const char *kServiceUser = "skua", *kTarget = "skua.target";
constexpr useconds_t kPollUs = 50'000;
constexpr u64 kListenLimitMs = 20'000;
constexpr unsigned kRestartSeconds = 2;

bool answers(const net::SocketAddress& at) {
    const int fd = ::socket(at.family(), SOCK_STREAM | SOCK_CLOEXEC, 0);
    const bool connected = fd >= 0 && ::connect(fd, at.get(), at.size) == 0;
    if (fd >= 0) ::close(fd);
    return connected;
}

// Signals are blocked in the parent, and a child must not inherit that.
pid_t startChild(const std::vector<std::string>& command, const passwd* user) {
    const auto words = host::pointersTo(command);
    const pid_t pid = ::fork();
    if (pid != 0) return pid;
    sigset_t none;
    sigemptyset(&none);
    ::sigprocmask(SIG_SETMASK, &none, nullptr);
    const bool may = !user || ::geteuid() != 0 ||
                     (::setgroups(1, &user->pw_gid) == 0 && ::setgid(user->pw_gid) == 0 && ::setuid(user->pw_uid) == 0);
    if (may) ::execv(words[0], words.data());
    ::_exit(127);
}

} // namespace

Result<> giveToServers(const std::string& path, bool fresh) {
    const passwd* user = ::getpwnam(kServiceUser);
    struct stat st{};
    if (!user || ::stat(path.c_str(), &st) != 0 || (st.st_uid == user->pw_uid && !fresh)) return Ok{};
    std::error_code ec;
    if (S_ISDIR(st.st_mode))
        for (const auto& entry : std::filesystem::recursive_directory_iterator(path, ec))
            if (::lchown(entry.path().c_str(), user->pw_uid, user->pw_gid) != 0)
                return Error(fromErrno(errno), fmt::format("{}: {}", entry.path().string(), std::strerror(errno)));
    if (ec || ::chown(path.c_str(), user->pw_uid, user->pw_gid) != 0)
        return Error(fromErrno(errno), fmt::format("{}: {}", path, ec ? ec.message() : std::strerror(errno)));
    return Ok{};
}

Result<host::Command> commandLine(const ServerEnv& env, Service service) {
    TRY(std::string program, host::findProgram(programOf(service)));
    std::vector<std::string> command{std::move(program), "--config", kSetupConfig};
    command.insert(command.end(), env.options(service).begin(), env.options(service).end());
    return command;
}

Result<> runChecked(const host::Command& command) {
    TRY(host::Finished finished, host::runProgram(command, {.captured = 2}));
    if (finished.code == 0) return Ok{};
    std::string& said = finished.captured;
    while (said.ends_with('\n')) said.pop_back();
    return Error(Code::Io, said.empty() ? fmt::format("`{}` failed", fmt::join(command, " ")) : said);
}

bool systemdRuns() { return ::access("/run/systemd/system", F_OK) == 0; }

Result<> startUnits(const std::vector<Service>& runs, const std::vector<Service>& changed) {
    std::vector<std::string> enable{"systemctl", "--quiet", "enable", kTarget}, restart{"systemctl", "restart"},
        start{"systemctl", "start", kTarget};
    for (const Service service : runs)
        for (auto* command : {&enable, &start}) command->push_back(programOf(service) + ".service");
    for (const Service service : changed) restart.push_back(programOf(service) + ".service");
    TRY_OK(runChecked(enable));
    if (!changed.empty()) TRY_OK(runChecked(restart));
    return runChecked(start);
}

Result<> waitListening(const ServerEnv& env, const std::vector<Service>& services) {
    u64 waited_ms = 0;
    for (const Service service : services) {
        const std::string given = env.get(service, "--listen"), at = given.substr(0, given.find(','));
        TRY(const net::SocketAddress address, net::parseAddress({at}));
        for (; !answers(address); waited_ms += kPollUs / 1000) {
            if (waited_ms >= kListenLimitMs)
                return Error(Code::Unavailable, fmt::format("{} does not answer at {}", programOf(service), at));
            ::usleep(kPollUs);
        }
    }
    return Ok{};
}

bool runInForeground(const ServerEnv& env, const std::vector<Service>& services, const admin::Tell& tell) {
    sigset_t heard;
    sigemptyset(&heard);
    for (const int signal : {SIGTERM, SIGINT, SIGCHLD}) sigaddset(&heard, signal);
    ::sigprocmask(SIG_BLOCK, &heard, nullptr);
    const passwd* user = ::getpwnam(kServiceUser); // valid as long as nothing here looks up another user
    std::map<pid_t, Service> running;
    const auto begin = [&](Service service) {
        const auto command = commandLine(env, service);
        const pid_t pid = command ? startChild(*command, user) : -1;
        if (pid > 0) running[pid] = service;
        return pid > 0;
    };
    bool fine = std::ranges::all_of(services, begin);
    bool ending = false;
    const auto endAll = [&] {
        for (const auto& [pid, _] : running) ::kill(pid, SIGTERM);
        ending = true;
    };
    if (!fine) endAll();
    while (!running.empty()) {
        int signal = 0;
        if (::sigwait(&heard, &signal) == 0 && signal != SIGCHLD && !ending) endAll();
        int status = 0;
        for (pid_t pid; (pid = ::waitpid(-1, &status, WNOHANG)) > 0;) {
            const auto ended = running.extract(pid);
            if (ended.empty() || ending) continue;
            tell(fmt::format("{} has ended ({} {}), and starts again", programOf(ended.mapped()),
                             WIFSIGNALED(status) ? "signal" : "status",
                             WIFSIGNALED(status) ? WTERMSIG(status) : WEXITSTATUS(status)));
            ::sleep(kRestartSeconds);
            if (!begin(ended.mapped())) fine = false, endAll();
        }
    }
    return fine;
}

} // namespace skua::setup
