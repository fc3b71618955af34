// fatal() logs an error and ends the process at once, with exit code 1. No destructor runs: the next start replays the log.
#pragma once

#include <unistd.h>
#include <utility>
#include "core/base/log.h"

namespace skua::raft {

template <class... A>
[[noreturn]] void fatal(fmt::format_string<A...> format, A&&... arguments) {
    log::error(format, std::forward<A>(arguments)...);
    ::_exit(1);
}

} // namespace skua::raft
