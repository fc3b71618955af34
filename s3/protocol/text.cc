#include "s3/protocol/text.h"

#include <fmt/format.h>
#include <openssl/evp.h>
#include <algorithm>
#include <ctime>

namespace skua::s3 {

namespace {

constexpr const char* kAmzFormat = "%Y%m%dT%H%M%SZ";

const u8* bytesOf(std::string_view text) { return reinterpret_cast<const u8*>(text.data()); }

std::string dateAs(u64 seconds, const char* format) {
    const auto time = static_cast<std::time_t>(seconds);
    std::tm parts{};
    char text[64];
    return {text, ::gmtime_r(&time, &parts) ? std::strftime(text, sizeof text, format, &parts) : 0};
}

std::optional<u64> dateFrom(std::string_view text, const char* format) {
    const std::string terminated(text);
    std::tm parts{};
    if (::strptime(terminated.c_str(), format, &parts) != terminated.c_str() + terminated.size()) return std::nullopt;
    const long offset = parts.tm_gmtoff; // timegm() clears it
    return static_cast<u64>(std::max<i64>(0, ::timegm(&parts) - offset));
}

} // namespace

std::string percentEncoded(std::string_view text, Slash slash) {
    std::string out;
    for (const char c : text) {
        const bool plain = (c >= '0' && c <= '9') || ((c | 0x20) >= 'a' && (c | 0x20) <= 'z') || c == '-' || c == '.' ||
                           c == '_' || c == '~' || (c == '/' && slash == Slash::kKeep);
        if (plain) out += c;
        else out += fmt::format("%{:02X}", static_cast<u8>(c));
    }
    return out;
}

std::optional<std::string> percentDecoded(std::string_view text) {
    std::string out;
    for (std::size_t at = 0; at < text.size(); at++) {
        if (text[at] != '%') {
            out += text[at];
            continue;
        }
        const auto byte = at + 2 < text.size() ? fromDigits(text.substr(at + 1, 2), 16) : std::nullopt;
        if (!byte) return std::nullopt;
        out += static_cast<char>(*byte);
        at += 2;
    }
    return out;
}

std::string base64Of(std::string_view bytes) {
    std::string out((bytes.size() + 2) / 3 * 4 + 1, '\0');
    out.resize(EVP_EncodeBlock(reinterpret_cast<u8*>(out.data()), bytesOf(bytes), static_cast<int>(bytes.size())));
    return out;
}

std::optional<std::string> fromBase64(std::string_view text) {
    if (text.size() % 4 != 0) return std::nullopt;
    std::string out(text.size() / 4 * 3, '\0');
    if (EVP_DecodeBlock(reinterpret_cast<u8*>(out.data()), bytesOf(text), static_cast<int>(text.size())) < 0) return std::nullopt;
    out.resize(out.size() - text.ends_with("=") - text.ends_with("=="));
    if (base64Of(out) != text) return std::nullopt; // OpenSSL passes over blanks and misplaced padding.
    return out;
}

std::string hexOf(std::string_view bytes) {
    return fmt::format("{:02x}", fmt::join(bytesOf(bytes), bytesOf(bytes) + bytes.size(), ""));
}

std::string_view withoutBlanks(std::string_view text) {
    const std::size_t first = text.find_first_not_of(" \t");
    return first == text.npos ? std::string_view("") : text.substr(first, text.find_last_not_of(" \t") - first + 1);
}

bool isUtf8(std::string_view text) {
    constexpr u32 kLeast[] = {0, 0x80, 0x800, 0x10000};
    for (std::size_t at = 0; at < text.size();) {
        u32 c = static_cast<u8>(text[at++]);
        if (c < 0x80) continue;
        const std::size_t more = c >= 0xf0 ? 3 : c >= 0xe0 ? 2 : 1;
        if (c < 0xc0 || c > 0xf4 || text.size() - at < more) return false;
        c &= 0x3fu >> more;
        for (std::size_t n = 0; n < more; n++, at++) {
            if ((text[at] & 0xc0) != 0x80) return false;
            c = c << 6 | (text[at] & 0x3f);
        }
        if (c < kLeast[more] || c > 0x10ffff || (c >= 0xd800 && c <= 0xdfff)) return false;
    }
    return true;
}

std::string httpDate(u64 seconds) { return dateAs(seconds, "%a, %d %b %Y %H:%M:%S GMT"); }
std::string isoDate(u64 seconds) { return dateAs(seconds, "%Y-%m-%dT%H:%M:%S.000Z"); }
std::string amzDate(u64 seconds) { return dateAs(seconds, kAmzFormat); }

std::optional<u64> fromHttpDate(std::string_view text) {
    for (const char* format : {"%a, %d %b %Y %H:%M:%S GMT", "%a, %d %b %Y %H:%M:%S UTC", "%a, %d %b %Y %H:%M:%S %z",
                               "%A, %d-%b-%y %H:%M:%S GMT", "%a %b %d %H:%M:%S %Y"})
        if (const auto seconds = dateFrom(text, format)) return seconds;
    return std::nullopt;
}

std::optional<u64> fromAmzDate(std::string_view text) {
    const auto seconds = dateFrom(text, kAmzFormat);
    return seconds && amzDate(*seconds) == text ? seconds : std::nullopt;
}

} // namespace skua::s3
