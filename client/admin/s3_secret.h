// The secret with which S3 clients sign for a named key (docs/using/s3.md). It has a purpose of its own, so it cannot serve for a
// mount.
#pragma once

#include <fmt/format.h>
#include "core/net/security/keys.h"

namespace skua::admin {

// 40 hex digits: as long as the secrets of S3.
inline std::string s3SecretOf(const net::Generation& generation, std::string_view name, u32 version) {
    const MacKey secret = deriveKey(generation.secret(), fmt::format("s3 {} {}", name, version));
    return fmt::format("{:02x}", fmt::join(std::span(secret).first(20), ""));
}

} // namespace skua::admin
