// The extended attribute in which a file keeps its S3 ETag (docs/internals/formats.md). Its value begins with the state of the
// file that it describes, and counts for nothing in any other state. So shards and mounts need not know about it.
#pragma once

#include <fmt/format.h>
#include "core/base/types.h"

namespace skua {

inline constexpr const char* kEtagXattr = "user.s3.etag";

// With the space that follows it in the value.
inline std::string etagState(ClusterId cluster, ContentId content, Generation generation) {
    return fmt::format("{:x}.{:x}.{:x} ", cluster.value, content.value, generation.value);
}

} // namespace skua
