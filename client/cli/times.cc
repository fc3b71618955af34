#include "client/cli/times.h"

#include <fmt/format.h>
#include <ctime>
#include "client/cli/command.h"
#include "client/vfs/paths/file_time.h"
#include "core/base/text.h"

namespace skua::cli {

namespace {

constexpr u64 kSecondsMost = 9'223'372'035; // in 2262

// These functions remove from the front of `rest` what they have read.
bool skip(std::string_view& rest, char c) {
    if (!rest.starts_with(c)) return false;
    rest.remove_prefix(1);
    return true;
}

std::string takeDigits(std::string_view& rest) {
    const std::string digits(rest.substr(0, rest.find_first_not_of("0123456789")));
    rest.remove_prefix(digits.size());
    return digits;
}

// A number of exactly `count` digits.
bool takeField(std::string_view& rest, std::size_t count, int& to) {
    const std::string digits = takeDigits(rest);
    to = static_cast<int>(fromDigits(digits).value_or(0));
    return digits.size() == count;
}

// ".25" as nanoseconds; digits after the ninth do not count. False: a point without digits.
bool takeFraction(std::string_view& rest, u64& ns) {
    if (!skip(rest, '.')) return true;
    const std::string digits = takeDigits(rest);
    ns = *fromDigits((digits + "000000000").substr(0, 9));
    return !digits.empty();
}

// The day and, if it is there, the time of day. mktime would take the 31st of February: the caller compares.
bool takeCalendar(std::string_view& rest, std::tm& tm, u64& ns) {
    if (!takeField(rest, 4, tm.tm_year) || !skip(rest, '-') || !takeField(rest, 2, tm.tm_mon) || !skip(rest, '-') ||
        !takeField(rest, 2, tm.tm_mday))
        return false;
    tm.tm_year -= 1900;
    tm.tm_mon -= 1;
    if (!skip(rest, 'T') && !skip(rest, ' ')) return true;
    if (!takeField(rest, 2, tm.tm_hour) || !skip(rest, ':') || !takeField(rest, 2, tm.tm_min)) return false;
    return !skip(rest, ':') || (takeField(rest, 2, tm.tm_sec) && takeFraction(rest, ns));
}

std::string localTime(Wall wall, const char* format) {
    const auto seconds = static_cast<std::time_t>(wall.value / kSecond);
    std::tm tm{};
    char text[32];
    return {text, std::strftime(text, sizeof text, format, localtime_r(&seconds, &tm))};
}

} // namespace

Result<Wall> parseTime(const std::string& text) {
    const Error wrong(Code::Invalid, "\"" + text + "\" is not a time; write @1700000000, 2026-11-22 or 2026-11-22T13:05:07Z");
    u64 seconds = 0, ns = 0;
    std::string_view rest = text;
    if (skip(rest, '@')) {
        const std::string number = takeDigits(rest);
        if (number.empty() || number.size() > 10 || !takeFraction(rest, ns)) return wrong;
        seconds = *fromDigits(number);
    } else {
        std::tm tm{};
        if (!takeCalendar(rest, tm, ns)) return wrong;
        std::tm normal = tm;
        normal.tm_isdst = -1;
        const std::time_t t = skip(rest, 'Z') ? timegm(&normal) : mktime(&normal);
        // The hour may differ where clocks were put forward; the day may not.
        if (t < 0 || normal.tm_mday != tm.tm_mday || normal.tm_mon != tm.tm_mon || tm.tm_hour > 23 || tm.tm_min > 59 ||
            tm.tm_sec > 59)
            return wrong;
        seconds = static_cast<u64>(t);
    }
    if (!rest.empty() || seconds > kSecondsMost) return wrong;
    return client::wallOf({static_cast<time_t>(seconds), static_cast<long>(ns)});
}

std::string humanTime(Wall wall) { return localTime(wall, "%Y-%m-%d %H:%M"); }

std::string exactTime(Wall wall) { return fmt::format("{}.{:09}", localTime(wall, "%Y-%m-%dT%H:%M:%S"), wall.value % kSecond); }

} // namespace skua::cli
