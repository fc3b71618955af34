// Values as people type them: one parser for each kind, for options, policies and configuration files alike.
//
//   switch     yes no true false on off 1 0
//   count      0 16 4096                          parseLargeCount also takes 10K and 1M
//   size       4096 64K 1.5G 100Gi 100gb 2 TiB    every unit is 1024 times the one before it
//   duration   30 500ms 90s 5m 12h 7d 1w 1h30m    units may be spelt out: 5min, 7 days
//
// Case does not matter, except that 1M is no duration: it could be a month. Numbers are decimal with a point, and are computed
// exactly; 1e9 and 0x1000 are accepted too. An Error quotes the text and says what to write. The caller adds the option's name.
// Pure.
#pragma once

#include <string>
#include <string_view>
#include "core/base/result.h"

namespace skua {

// What a number without a unit counts in an option such as --scrub-days.
struct Unit {
    enum class Kind : u8 { kSize, kDuration } kind;
    u64 factor;       // in bytes or nanoseconds
    const char* name; // for messages
};
inline constexpr Unit kInBytes{Unit::Kind::kSize, 1, "bytes"}, kInKib{Unit::Kind::kSize, 1u << 10, "KiB"},
    kInMib{Unit::Kind::kSize, 1u << 20, "MiB"};
inline constexpr Unit kInMicroseconds{Unit::Kind::kDuration, kMicrosecond, "microseconds"},
    kInSeconds{Unit::Kind::kDuration, kSecond, "seconds"}, kInHours{Unit::Kind::kDuration, kHour, "hours"},
    kInDays{Unit::Kind::kDuration, kDay, "days"};

Result<bool> parseSwitch(std::string_view text);
Result<u64> parseCount(std::string_view text, u64 least = 0, u64 most = ~u64{0});
Result<u64> parseLargeCount(std::string_view text);
// 1.1G is rounded down to whole bytes. 0.5 and 1.5B are refused, and so is everything else that would become 0.
Result<u64> parseBytes(const std::string& text);
// In nanoseconds, at most 285 years. A number without a unit counts seconds.
Result<u64> parseDuration(const std::string& text);
Result<double> parseSeconds(const std::string& text); // the same, in seconds
// In bytes or nanoseconds. A number without a unit counts `unit`.
Result<u64> parseAmount(std::string_view text, const Unit& unit);
// The same as a whole number of `unit`: with kInDays, 7 and 1w give 7, and 12h is refused.
Result<u64> parseWhole(std::string_view text, const Unit& unit);

// Exact, so the parsers read them back: "1.5 GiB", "1000 bytes"; "90s", "7d".
std::string bytesText(u64 bytes);
std::string durationText(u64 ns);

} // namespace skua
