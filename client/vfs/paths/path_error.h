// Errors whose detail begins with a path, which can be much longer than a detail.
#pragma once

#include "core/base/errors.h"

namespace skua::client {

// The text, or "..." and its end, in at most so many bytes. `most` is at least 8.
[[gnu::cold]] inline std::string lastBytes(std::string_view text, std::size_t most) {
    if (text.size() <= most) return std::string(text);
    text.remove_prefix(text.size() - most + 3);
    for (int i = 0; i < 3 && (text.front() & 0xc0) == 0x80; ++i) text.remove_prefix(1); // the rest of a UTF-8 character
    return "..." + std::string(text);
}

// A detail that is too long loses its beginning, so the last names and the reason remain.
[[gnu::cold]] inline Error pathError(Code code, std::string_view detail) { return {code, lastBytes(detail, kMaxDetail)}; }

} // namespace skua::client
