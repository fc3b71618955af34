#include "client/mounts/mount_table.h"

#include <fcntl.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>
#include <cstdlib>
#include <cstring>
#include <fstream>
#include <string_view>

namespace skua::client {

namespace {

bool inUtab(const std::string& point) {
    std::ifstream in("/run/mount/utab");
    for (std::string word; in >> word;)
        if (tableWord(word) == "TARGET=" + point) return true;
    return false;
}

} // namespace

std::string tableWord(std::string text) {
    for (std::size_t at = text.find('\\'); at != text.npos && at + 3 < text.size(); at = text.find('\\', at + 1))
        text.replace(at, 4, 1, static_cast<char>(std::strtol(text.substr(at + 1, 3).c_str(), nullptr, 8)));
    return text;
}

MountLine mountLineOf(const std::string& point) {
    constexpr std::string_view kOwner = ",user_id=";
    std::ifstream in("/proc/self/mounts");
    MountLine found;
    for (std::string source, at, type, rest; in >> source >> at >> type && std::getline(in, rest);) {
        if (tableWord(at) != point) continue;
        found = {tableWord(source), type};
        if (const auto owner = rest.find(kOwner); owner != rest.npos)
            found.owner = static_cast<uid_t>(std::strtoul(rest.c_str() + owner + kOwner.size(), nullptr, 10));
    }
    return found;
}

void noteInUtab(const std::string& source, const std::string& point, const std::string& options) {
    if (geteuid() != 0 || access("/sbin/umount.fuse.skua", X_OK) != 0 || inUtab(point)) return;
    runQuietly({"/bin/mount", "--fake", "-i", "-c", "-t", kMountType, "-o", options, "--", source, point});
}

void removeFromUtab(const std::string& point) {
    if (geteuid() == 0 && inUtab(point)) runQuietly({"/bin/umount", "--fake", "-i", "-c", "--", point});
}

int runQuietly(const std::vector<std::string>& command, std::string* complaint) {
    std::vector<char*> argv;
    for (const auto& word : command) argv.push_back(const_cast<char*>(word.c_str()));
    argv.push_back(nullptr);
    const int said = complaint ? memfd_create("stderr", MFD_CLOEXEC) : -1;
    const pid_t pid = fork();
    if (pid == 0) {
        const int null = ::open("/dev/null", O_RDWR);
        for (int fd : {0, 1, 2}) dup2(null, fd);
        if (said >= 0) dup2(said, 2);
        execvp(argv[0], argv.data());
        _exit(127);
    }
    int status = 0;
    if (pid > 0) waitpid(pid, &status, 0);
    if (said >= 0) {
        char text[1024] = "";
        if (::pread(said, text, sizeof text - 1, 0) > 0) complaint->assign(text, std::strcspn(text, "\n"));
        ::close(said);
    }
    return pid > 0 && WIFEXITED(status) ? WEXITSTATUS(status) : 1;
}

} // namespace skua::client
