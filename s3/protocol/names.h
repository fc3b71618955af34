// The names of buckets, and keys as paths. Pure.
#pragma once

#include <vector>
#include "s3/protocol/fault.h"

namespace skua::s3 {

inline constexpr std::size_t kLongestKey = 1024;

struct KeyPath {
    std::vector<std::string> directories;
    std::string name; // empty: the key ends with '/', and stands for the last of the directories
};
// Refuses every key that is not exactly one path below its bucket.
Outcome<KeyPath> pathOf(std::string_view key);

// Any directory can be used as a bucket, but a new bucket needs a name that S3 allows.
Outcome<> checkBucketName(std::string_view name);
Outcome<> checkNewBucketName(std::string_view name);

} // namespace skua::s3
