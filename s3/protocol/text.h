// The encodings of HTTP and S3: percent, base64, hex and dates. Pure. An empty optional means malformed text.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include "core/base/text.h"

namespace skua::s3 {

enum class Slash : u8 { kEncode, kKeep };
std::string percentEncoded(std::string_view text, Slash slash);
std::optional<std::string> percentDecoded(std::string_view text);
std::string base64Of(std::string_view bytes);
std::optional<std::string> fromBase64(std::string_view text);
std::string hexOf(std::string_view bytes);

std::string_view withoutBlanks(std::string_view text); // at both ends
bool isUtf8(std::string_view text);

// Times are seconds since 1970.
std::string httpDate(u64 seconds); // Sun, 06 Nov 1994 08:49:37 GMT
std::string isoDate(u64 seconds);  // 1994-11-06T08:49:37.000Z
std::string amzDate(u64 seconds);  // 19941106T084937Z
std::optional<u64> fromHttpDate(std::string_view text);
std::optional<u64> fromAmzDate(std::string_view text);

} // namespace skua::s3
