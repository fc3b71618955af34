#include "client/host/files.h"

#include <sys/statvfs.h>
#include <unistd.h>
#include <fstream>
#include <sstream>

namespace skua::host {

std::string readWhole(const std::string& path) {
    std::ifstream in(path, std::ios::binary);
    std::ostringstream out;
    out << in.rdbuf();
    return out.str();
}

std::string firstLine(const std::string& path) {
    const std::string text = readWhole(path);
    return text.substr(0, text.find('\n'));
}

std::string unusedPath(const std::string& path) {
    std::string unused = path;
    for (int i = 2; ::access(unused.c_str(), F_OK) == 0; i++) unused = path + "-" + std::to_string(i);
    return unused;
}

u64 freeBytes(const std::string& path) {
    struct statvfs v;
    return statvfs(path.c_str(), &v) == 0 ? static_cast<u64>(v.f_bavail) * v.f_frsize : 0;
}

} // namespace skua::host
