#include "core/data/time_name.h"

#include <fmt/chrono.h>

namespace skua {

std::string timeName(const std::string& prefix, Wall when) {
    return fmt::format("{}-{:%Y%m%d-%H%M%S}", prefix, fmt::gmtime(static_cast<std::time_t>(when.value / kSecond)));
}

} // namespace skua
