#include "client/cli/setup/services.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <fmt/ranges.h>
#include <grp.h>
#include <pwd.h>
#include <spawn.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>
#include <cerrno>
#include <csignal>
#include <cstdio>
#include <cstring>
#include <map>
#include "client/cli/cluster/local_cluster.h"
#include "client/cli/setup/plan.h"
#include "core/net/sockets/address.h"

namespace skua::cli {

namespace {

constexpr const char *kServiceUser = "skua", *kTarget = "skua.target";
constexpr useconds_t kPollUs = 50'000;
constexpr unsigned kRestartSeconds = 2;

bool answers(const net::SocketAddress& at) {
    const int fd = ::socket(at.family(), SOCK_STREAM | SOCK_CLOEXEC, 0);
    const bool connected = fd >= 0 && ::connect(fd, at.get(), at.size) == 0;
    if (fd >= 0) ::close(fd);
    return connected;
}

// Signals are blocked in the parent, and a child must not inherit that.
pid_t startChild(const std::vector<std::string>& command, const std::optional<ServiceUser>& user) {
    const auto words = pointersTo(command);
    const pid_t pid = ::fork();
    if (pid != 0) return pid;
    sigset_t none;
    sigemptyset(&none);
    ::sigprocmask(SIG_SETMASK, &none, nullptr);
    const bool may =
        !user || ::geteuid() != 0 || (::setgroups(1, &user->gid) == 0 && ::setgid(user->gid) == 0 && ::setuid(user->uid) == 0);
    if (may) ::execv(words[0], words.data());
    ::_exit(127);
}

} // namespace

std::optional<ServiceUser> serviceUser() {
    const passwd* found = ::getpwnam(kServiceUser);
    return found ? std::optional(ServiceUser{found->pw_uid, found->pw_gid}) : std::nullopt;
}

Result<std::vector<std::string>> commandLine(const ServerEnv& env, Service service) {
    TRY(std::string program, findProgram(programOf(service)));
    std::vector<std::string> command{std::move(program), "--config", kSetupConfig};
    command.insert(command.end(), env.options(service).begin(), env.options(service).end());
    return command;
}

Result<> runProgram(const std::vector<std::string>& command) {
    int ends[2];
    if (::pipe2(ends, O_CLOEXEC) != 0) return Error(fromErrno(errno), std::string("no pipe: ") + std::strerror(errno));
    posix_spawn_file_actions_t files;
    posix_spawn_file_actions_init(&files);
    posix_spawn_file_actions_adddup2(&files, ends[1], 2);
    pid_t pid = -1;
    const int spawned = posix_spawnp(&pid, command[0].c_str(), &files, nullptr, pointersTo(command).data(), environ);
    posix_spawn_file_actions_destroy(&files);
    ::close(ends[1]);
    std::string said;
    char part[4096];
    for (ssize_t n; (n = ::read(ends[0], part, sizeof part)) > 0 || (n < 0 && errno == EINTR);)
        if (n > 0) said.append(part, static_cast<std::size_t>(n));
    ::close(ends[0]);
    if (spawned != 0) return Error(fromErrno(spawned), fmt::format("{}: {}", command[0], std::strerror(spawned)));
    int status = 0;
    while (::waitpid(pid, &status, 0) < 0 && errno == EINTR) {}
    if (WIFEXITED(status) && WEXITSTATUS(status) == 0) return Ok{};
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
    TRY_OK(runProgram(enable));
    if (!changed.empty()) TRY_OK(runProgram(restart));
    return runProgram(start);
}

Result<> waitListening(const ServerEnv& env, const std::vector<Service>& services, u64 limit_ms) {
    u64 waited_ms = 0;
    for (const Service service : services) {
        const std::string given = env.get(service, "--listen"), at = given.substr(0, given.find(','));
        TRY(const net::SocketAddress address, net::parseAddress({at}));
        for (; !answers(address); waited_ms += kPollUs / 1000) {
            if (waited_ms >= limit_ms)
                return Error(Code::Unavailable, fmt::format("{} does not answer at {}", programOf(service), at));
            ::usleep(kPollUs);
        }
    }
    return Ok{};
}

int runInForeground(const ServerEnv& env, const std::vector<Service>& services) {
    sigset_t heard;
    sigemptyset(&heard);
    for (const int signal : {SIGTERM, SIGINT, SIGCHLD}) sigaddset(&heard, signal);
    ::sigprocmask(SIG_BLOCK, &heard, nullptr);
    const auto user = serviceUser();
    std::map<pid_t, Service> running;
    const auto begin = [&](Service service) {
        const auto command = commandLine(env, service);
        const pid_t pid = command ? startChild(*command, user) : -1;
        if (pid > 0) running[pid] = service;
        return pid > 0;
    };
    bool ending = false;
    for (const Service service : services) ending = ending || !begin(service);
    int code = ending ? 1 : 0;
    const auto endAll = [&] {
        for (const auto& [pid, _] : running) ::kill(pid, SIGTERM);
        ending = true;
    };
    if (ending) endAll();
    while (!running.empty()) {
        int signal = 0;
        if (::sigwait(&heard, &signal) == 0 && signal != SIGCHLD && !ending) endAll();
        int status = 0;
        for (pid_t pid; (pid = ::waitpid(-1, &status, WNOHANG)) > 0;) {
            const auto ended = running.extract(pid);
            if (ended.empty() || ending) continue;
            std::fprintf(stderr, "%s has ended (%s %d), and starts again\n", programOf(ended.mapped()).c_str(),
                         WIFSIGNALED(status) ? "signal" : "status", WIFSIGNALED(status) ? WTERMSIG(status) : WEXITSTATUS(status));
            ::sleep(kRestartSeconds);
            if (!begin(ended.mapped())) code = 1, endAll();
        }
    }
    return code;
}

} // namespace skua::cli
