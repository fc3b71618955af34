// Owners as people write them.
#pragma once

#include "client/meta/metadata.h"

namespace skua::cli {

struct Ids {
    std::optional<u32> uid, gid;
};
// "user", "user:group", ":group", by name or number.
Result<Ids> idsOf(const std::string& text);
// "user:group", with both parts.
Result<client::Owner> ownerOf(const std::string& text);

} // namespace skua::cli
