#include "client/host/programs.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <spawn.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>
#include <cerrno>
#include <cstring>
#include <filesystem>

namespace skua::host {

namespace fs = std::filesystem;

Result<std::string> findProgram(const std::string& name) {
    std::error_code ec;
    const fs::path self = fs::read_symlink("/proc/self/exe", ec);
    for (const fs::path& at : {self.parent_path() / name, self.parent_path() / "../libexec/skua" / name})
        if (access(at.c_str(), X_OK) == 0) return at.string();
    return Error(Code::NotFound,
                 fmt::format("the program {} is missing; it belongs next to {}, or into ../libexec/skua", name, self.string()));
}

std::vector<char*> pointersTo(const Command& command) {
    std::vector<char*> out;
    for (const std::string& word : command) out.push_back(const_cast<char*>(word.c_str()));
    out.push_back(nullptr);
    return out;
}

Result<Finished> runProgram(const Command& command, const Streams& streams) {
    const int output = streams.captured < 0 ? -1 : ::memfd_create("output", MFD_CLOEXEC);
    posix_spawn_file_actions_t files;
    posix_spawn_file_actions_init(&files);
    if (output >= 0) posix_spawn_file_actions_adddup2(&files, output, streams.captured);
    for (const int fd : streams.to_file)
        posix_spawn_file_actions_addopen(&files, fd, streams.file.c_str(), O_RDWR | O_CREAT | O_TRUNC | O_APPEND, 0600);
    pid_t pid = -1;
    const int refused = posix_spawnp(&pid, command[0].c_str(), &files, nullptr, pointersTo(command).data(), environ);
    posix_spawn_file_actions_destroy(&files);
    int status = 0;
    while (refused == 0 && ::waitpid(pid, &status, 0) < 0 && errno == EINTR) {}
    Finished finished{WIFEXITED(status) ? WEXITSTATUS(status) : 1, {}};
    if (output >= 0) {
        char part[4096];
        for (ssize_t n; (n = ::pread(output, part, sizeof part, std::ssize(finished.captured))) > 0;)
            finished.captured.append(part, static_cast<std::size_t>(n));
        ::close(output);
    }
    if (refused != 0) return Error(fromErrno(refused), fmt::format("{}: {}", command[0], std::strerror(refused)));
    return finished;
}

} // namespace skua::host
