#include "client/mounts/mount_table.h"

#include <unistd.h>
#include <cstdlib>
#include <fstream>
#include <sstream>
#include <string_view>
#include "client/host/programs.h"

namespace skua::client {

namespace {

// Undoes the escapes of the mount tables, which write a space as "\040".
std::string tableWord(std::string text) {
    for (std::size_t at = text.find('\\'); at != text.npos && at + 3 < text.size(); at = text.find('\\', at + 1))
        text.replace(at, 4, 1, static_cast<char>(std::strtol(text.substr(at + 1, 3).c_str(), nullptr, 8)));
    return text;
}

bool inUtab(const std::string& point) {
    std::ifstream in("/run/mount/utab");
    for (std::string word; in >> word;)
        if (tableWord(word) == "TARGET=" + point) return true;
    return false;
}

void runQuietly(const host::Command& command) { (void)host::runProgram(command, {.to_file = {0, 1, 2}}); }

} // namespace

std::vector<MountLine> mountTable() {
    constexpr std::string_view kOwner = ",user_id=";
    std::vector<MountLine> all;
    std::ifstream table("/proc/self/mountinfo");
    for (std::string text; std::getline(table, text);) {
        MountLine& line = all.emplace_back();
        std::istringstream words(text);
        std::string skipped;
        words >> skipped >> skipped >> line.device >> line.root >> line.point >> line.options;
        while (words >> skipped && skipped != "-") {}
        words >> line.type >> line.source >> line.shared_options;
        for (std::string* path : {&line.root, &line.point, &line.source}) *path = tableWord(*path);
        if (const auto owner = line.shared_options.find(kOwner); owner != std::string::npos)
            line.owner = static_cast<uid_t>(std::strtoul(&line.shared_options[owner + kOwner.size()], nullptr, 10));
    }
    return all;
}

MountLine mountLineOf(const std::string& point) {
    MountLine found;
    for (const MountLine& line : mountTable())
        if (line.point == point) found = line;
    return found;
}

void noteInUtab(const std::string& source, const std::string& point, const std::string& options) {
    if (geteuid() != 0 || access("/sbin/umount.fuse.skua", X_OK) != 0 || inUtab(point)) return;
    runQuietly({"/bin/mount", "--fake", "-i", "-c", "-t", kMountType, "-o", options, "--", source, point});
}

void removeFromUtab(const std::string& point) {
    if (geteuid() == 0 && inUtab(point)) runQuietly({"/bin/umount", "--fake", "-i", "-c", "--", point});
}

} // namespace skua::client
