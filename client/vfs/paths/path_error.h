// Errors whose detail begins with a path, which can be much longer than a detail.
#pragma once

#include "core/base/errors.h"

namespace skua::client {

// A detail that is too long loses its beginning, so the last names and the reason remain.
[[gnu::cold]] inline Error pathError(Code code, std::string_view detail) {
    if (detail.size() <= kMaxDetail) return {code, detail};
    detail.remove_prefix(detail.size() - kMaxDetail + 3);
    for (int i = 0; i < 3 && (detail.front() & 0xc0) == 0x80; ++i) detail.remove_prefix(1); // the rest of a UTF-8 character
    return {code, "..." + std::string(detail)};
}

} // namespace skua::client
