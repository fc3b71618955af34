#include "core/base/text_file.h"

#include <cctype>

namespace skua {

namespace {

void putUtf8(std::string& out, u32 c) {
    constexpr u32 kLead[] = {0, 0xc0, 0xe0, 0xf0}; // by the number of bytes that follow
    int more = c < 0x80 ? 0 : c < 0x800 ? 1 : c < 0x10000 ? 2 : 3;
    out += static_cast<char>(kLead[more] | c >> 6 * more);
    while (more-- > 0) out += static_cast<char>(0x80 | (c >> 6 * more & 63));
}

std::string fromUtf16(std::string_view bytes, bool big_endian) {
    const auto unit = [&](std::size_t at) {
        const u32 a = static_cast<u8>(bytes[at]), b = static_cast<u8>(bytes[at + 1]);
        return big_endian ? a << 8 | b : b << 8 | a;
    };
    std::string out;
    for (std::size_t at = 0; at + 1 < bytes.size(); at += 2) {
        u32 c = unit(at);
        if (c >= 0xd800 && c < 0xe000) {
            const u32 low = c < 0xdc00 && at + 3 < bytes.size() ? unit(at + 2) : 0;
            const bool pair = low >= 0xdc00 && low < 0xe000;
            c = pair ? 0x10000 + ((c - 0xd800) << 10) + (low - 0xdc00) : 0xfffd;
            at += pair ? 2 : 0;
        }
        putUtf8(out, c);
    }
    return out;
}

} // namespace

Result<std::string> plainText(std::string_view bytes) {
    constexpr std::string_view kMark8 = "\xef\xbb\xbf", kMarkLittle = "\xff\xfe", kMarkBig = "\xfe\xff";
    std::string text;
    if (bytes.starts_with(kMarkLittle) || bytes.starts_with(kMarkBig))
        text = fromUtf16(bytes.substr(2), bytes.starts_with(kMarkBig));
    else if (bytes.size() >= 2 && (bytes[0] == 0) != (bytes[1] == 0)) text = fromUtf16(bytes, bytes[0] == 0); // without its mark
    else text = bytes.substr(bytes.starts_with(kMark8) ? kMark8.size() : 0);
    if (text.find('\0') != text.npos) return Error(Code::Invalid, "it is no text");
    std::string out;
    out.reserve(text.size());
    for (std::size_t i = 0; i < text.size(); i++) {
        if (text[i] != '\r') out += text[i];
        else if (i + 1 == text.size() || text[i + 1] != '\n') out += '\n';
    }
    return out;
}

std::string_view trimmed(std::string_view text) {
    constexpr std::string_view kNoBreak = "\xc2\xa0";
    const auto blank = [](char c) { return std::isspace(static_cast<unsigned char>(c)) != 0; };
    for (;;) {
        if (!text.empty() && blank(text.front())) text.remove_prefix(1);
        else if (!text.empty() && blank(text.back())) text.remove_suffix(1);
        else if (text.starts_with(kNoBreak)) text.remove_prefix(kNoBreak.size());
        else if (text.ends_with(kNoBreak)) text.remove_suffix(kNoBreak.size());
        else return text;
    }
}

std::optional<std::string_view> quoted(std::string_view text) {
    constexpr std::pair<std::string_view, std::string_view> kQuotes[] = {{"\"", "\""}, {"'", "'"}, {"“", "”"}, {"‘", "’"}};
    for (const auto& [open, close] : kQuotes) {
        if (!text.starts_with(open)) continue;
        const auto end = text.find(close, open.size());
        if (end == text.npos) return std::nullopt;
        const auto rest = trimmed(text.substr(end + close.size()));
        if (!rest.empty() && rest[0] != '#') return std::nullopt;
        return text.substr(open.size(), end - open.size());
    }
    return std::nullopt;
}

std::string_view unquoted(std::string_view text) { return quoted(text).value_or(text); }

} // namespace skua
