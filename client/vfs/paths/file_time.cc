#include "client/vfs/paths/file_time.h"

#include <algorithm>

namespace skua::client {

namespace {
constexpr u64 kFirst = 1;
constexpr i64 kLastSecond = static_cast<i64>(~0ull / kSecond) - 1;
} // namespace

Wall wallOf(const timespec& time) {
    if (time.tv_sec < 0) return Wall{kFirst};
    const u64 seconds = static_cast<u64>(std::min<i64>(time.tv_sec, kLastSecond));
    return Wall{std::max(kFirst, seconds * kSecond + static_cast<u64>(time.tv_nsec))};
}

timespec timeOf(Wall wall) {
    if (wall.value <= kFirst) return {0, 0};
    return {static_cast<time_t>(wall.value / kSecond), static_cast<long>(wall.value % kSecond)};
}

} // namespace skua::client
