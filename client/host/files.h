// Small questions about the files of this machine. A file that cannot be read counts as empty. Blocking calls.
#pragma once

#include <string>
#include "core/base/types.h"

namespace skua::host {

std::string readWhole(const std::string& path);
std::string firstLine(const std::string& path);
// `path` if nothing has that name, or else the first free one of path-2, path-3 and so on.
std::string unusedPath(const std::string& path);
u64 freeBytes(const std::string& path); // of its file system

} // namespace skua::host
