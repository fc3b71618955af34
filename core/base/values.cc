#include "core/base/values.h"

#include <fmt/format.h>
#include <algorithm>
#include <cctype>
#include <charconv>
#include <optional>
#include "core/base/text.h"
#include "core/base/text_file.h"

namespace skua {

namespace {

using Wide = unsigned __int128;

constexpr u64 kMostBytes = ~u64{0}, kMostNs = 9'000'000'000'000'000'000u;
constexpr u64 kMostDigits = 10'000'000'000'000'000'000u; // one more digit, times the largest unit, fits into Wide
constexpr std::size_t kLongestValue = 100, kLongestShown = 40;
constexpr std::string_view kMultiples = "kmgtpe";

struct TimeUnit {
    u64 ns;
    std::string_view letter, brief, word;
};
constexpr TimeUnit kTimeUnits[] = {
    {7 * kDay, "w", "wk", "week"},
    {kDay, "d", "day", "day"},
    {kHour, "h", "hr", "hour"},
    {kMinute, "m", "min", "minute"},
    {kSecond, "s", "sec", "second"},
    {kMillisecond, "ms", "msec", "millisecond"},
    {kMicrosecond, "us", "usec", "microsecond"},
    {1, "ns", "nsec", "nanosecond"},
};

// digits * 10^exponent
struct Decimal {
    Wide digits = 0;
    int exponent = 0;
    bool cut = false; // digits that are not 0 were dropped at its end
};

// A number and the letters after it.
struct Term {
    Decimal number;
    std::string_view unit;
};

struct Product {
    u64 whole = 0;
    bool fraction = false;
};

bool decimalDigit(char c) { return c >= '0' && c <= '9'; }

Error badValue(std::string_view text, std::string_view why) {
    return Error(Code::Invalid,
                 fmt::format("\"{}{}\" {}", text.substr(0, kLongestShown), text.size() > kLongestShown ? "..." : "", why));
}

// The functions named take... remove what they have read from the front of `text`.
std::optional<Decimal> takeHex(std::string_view& text) {
    u64 value = 0;
    const auto [end, error] = std::from_chars(text.data() + 2, text.data() + text.size(), value, 16);
    if (error != std::errc()) return std::nullopt;
    text.remove_prefix(static_cast<std::size_t>(end - text.data()));
    return Decimal{value, 0, false};
}

// The E of 1E is a unit, and that of 1E3 begins an exponent.
int takeExponent(std::string_view& text) {
    if (!text.starts_with('e') && !text.starts_with('E')) return 0;
    const bool negative = text.substr(1).starts_with('-');
    std::size_t at = negative || text.substr(1).starts_with('+') ? 2 : 1;
    if (at >= text.size() || !decimalDigit(text[at])) return 0;
    int exponent = 0;
    for (; at < text.size() && decimalDigit(text[at]); at++) exponent = std::min(1000, exponent * 10 + (text[at] - '0'));
    text.remove_prefix(at);
    return negative ? -exponent : exponent;
}

std::optional<Decimal> takeDecimal(std::string_view& text) {
    if (text.starts_with("0x") || text.starts_with("0X")) return takeHex(text);
    Decimal number;
    bool any = false, point = false;
    for (; !text.empty() && (decimalDigit(text[0]) || (text[0] == '.' && !point)); text.remove_prefix(1)) {
        if (text[0] == '.') {
            point = true;
            continue;
        }
        any = true;
        if (number.digits < kMostDigits) {
            number.digits = number.digits * 10 + static_cast<unsigned>(text[0] - '0');
            number.exponent -= point;
        } else {
            number.cut = number.cut || text[0] != '0';
            number.exponent += !point;
        }
    }
    if (!any) return std::nullopt;
    number.exponent += takeExponent(text);
    return number;
}

std::optional<Term> takeTerm(std::string_view& text) {
    const auto number = takeDecimal(text);
    if (!number) return std::nullopt;
    text = trimmed(text);
    std::size_t letters = 0;
    while (letters < text.size() && std::isalpha(static_cast<unsigned char>(text[letters]))) letters++;
    const Term term{*number, text.substr(0, letters)};
    text = trimmed(text.substr(letters));
    return term;
}

// Empty if the text is too long to be a value.
std::string_view withoutPlus(std::string_view text) {
    text = text.size() > kLongestValue ? std::string_view() : trimmed(text);
    return text.starts_with('+') ? text.substr(1) : text;
}

std::optional<Term> onlyTerm(std::string_view text) {
    text = withoutPlus(text);
    const auto term = takeTerm(text);
    return text.empty() ? term : std::nullopt;
}

// None: it is more than `most`.
std::optional<Product> multiplied(const Decimal& number, u64 factor, u64 most) {
    Wide value = number.digits * factor;
    bool fraction = number.cut;
    for (int e = number.exponent; e > 0 && value <= most; e--) value *= 10;
    for (int e = number.exponent; e < 0; e++) {
        fraction = fraction || value % 10 != 0;
        value /= 10;
    }
    if (value > most) return std::nullopt;
    return Product{static_cast<u64>(value), fraction};
}

// 1024 for "k" and "ki", and so on; 0 for other text.
u64 multipleOf(std::string_view unit) {
    if (unit.size() == 2 && unit[1] == 'i') unit.remove_suffix(1);
    const auto at = unit.size() == 1 ? kMultiples.find(unit[0]) : kMultiples.npos;
    return at == kMultiples.npos ? 0 : u64{1} << (10 * (at + 1));
}

u64 bytesPer(std::string_view typed) {
    std::string unit = lowered(typed);
    if (unit == "b" || unit == "byte" || unit == "bytes") return 1;
    if (unit.ends_with('b')) unit.pop_back();
    return multipleOf(unit);
}

u64 nanosecondsPer(std::string_view typed) {
    if (typed == "M") return 0;
    const std::string unit = lowered(typed);
    const std::string_view singular = std::string_view(unit).substr(0, unit.size() - unit.ends_with('s'));
    for (const TimeUnit& known : kTimeUnits)
        if (unit == known.letter || singular == known.brief || singular == known.word) return known.ns;
    return 0;
}

Result<u64> readSize(std::string_view text, u64 bare) {
    const auto term = onlyTerm(text);
    const u64 factor = !term ? 0 : term->unit.empty() ? bare : bytesPer(term->unit);
    if (factor == 0) return badValue(text, "is not a size; write 4096, 64K or 1.5G");
    const auto bytes = multiplied(term->number, factor, kMostBytes);
    if (!bytes) return badValue(text, "is too large");
    if (bytes->fraction && (factor == 1 || bytes->whole == 0))
        return badValue(text, "is not a whole number of bytes; write 4096, 64K or 1.5G");
    return bytes->whole;
}

Result<u64> readDuration(std::string_view text, u64 bare) {
    std::string_view rest = withoutPlus(text);
    u64 sum = 0, previous = ~u64{0};
    do {
        const bool first = previous == ~u64{0};
        const auto term = takeTerm(rest);
        const u64 factor = !term ? 0 : !term->unit.empty() ? nanosecondsPer(term->unit) : first && rest.empty() ? bare : 0;
        if (factor == 0 || factor >= previous) return badValue(text, "is not a duration; write 90s, 5m, 12h, 7d or 1w");
        const auto ns = multiplied(term->number, factor, kMostNs - sum);
        if (!ns) return badValue(text, "is too long; the limit is 285 years");
        if (ns->fraction && ns->whole == 0) return badValue(text, "is less than a nanosecond");
        sum += ns->whole;
        previous = factor;
    } while (!rest.empty());
    return sum;
}

} // namespace

Result<bool> parseSwitch(std::string_view text) {
    const std::string word = lowered(trimmed(text));
    for (const char* yes : {"yes", "y", "true", "t", "on", "enable", "1"})
        if (word == yes) return true;
    for (const char* no : {"no", "n", "false", "f", "off", "disable", "0"})
        if (word == no) return false;
    return badValue(text, "is neither yes nor no; write yes, no, true, false, on, off, 1 or 0");
}

Result<u64> parseCount(std::string_view text, u64 least, u64 most) {
    const auto term = onlyTerm(text);
    const bool number = term && term->unit.empty();
    const auto count = number ? multiplied(term->number, 1, most) : std::nullopt;
    if (count && !count->fraction && count->whole >= least) return count->whole;
    if (number && !count) return badValue(text, fmt::format("is too large; the limit is {}", most));
    return badValue(text, fmt::format("is not a whole number of {} or more", least));
}

Result<u64> parseLargeCount(std::string_view text) {
    const auto term = onlyTerm(text);
    if (term && term->unit.empty()) return parseCount(text);
    if (!term || multipleOf(lowered(term->unit)) == 0) return badValue(text, "is not a count; write 5000, 10K or 1M");
    const auto count = multiplied(term->number, multipleOf(lowered(term->unit)), ~u64{0});
    if (!count) return badValue(text, "is too large");
    if (count->fraction && count->whole == 0) return badValue(text, "is less than 1");
    return count->whole;
}

Result<u64> parseBytes(const std::string& text) { return parseAmount(text, kInBytes); }
Result<u64> parseDuration(const std::string& text) { return parseAmount(text, kInSeconds); }

Result<double> parseSeconds(const std::string& text) {
    TRY(const u64 ns, parseDuration(text));
    return static_cast<double>(ns) / kSecond;
}

Result<u64> parseAmount(std::string_view text, const Unit& unit) {
    return unit.kind == Unit::Kind::kSize ? readSize(text, unit.factor) : readDuration(text, unit.factor);
}

Result<u64> parseWhole(std::string_view text, const Unit& unit) {
    TRY(const u64 amount, parseAmount(text, unit));
    if (amount % unit.factor != 0) return badValue(text, fmt::format("is not a whole number of {}", unit.name));
    return amount / unit.factor;
}

std::string bytesText(u64 bytes) {
    for (std::size_t i = kMultiples.size(); i > 0; i--) {
        const u64 factor = u64{1} << (10 * i), quarter = factor / 4;
        if (bytes < factor || bytes % quarter != 0) continue;
        constexpr const char* kQuarters[] = {"", ".25", ".5", ".75"};
        return fmt::format("{}{} {}iB", bytes / factor, kQuarters[bytes % factor / quarter], "KMGTPE"[i - 1]);
    }
    return fmt::format("{} byte{}", bytes, bytes == 1 ? "" : "s");
}

std::string durationText(u64 ns) {
    for (const TimeUnit& unit : kTimeUnits)
        if (unit.ns <= kDay && ns >= unit.ns && ns % unit.ns == 0) return fmt::format("{}{}", ns / unit.ns, unit.letter);
    return "0s";
}

} // namespace skua
