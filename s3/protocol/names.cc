#include "s3/protocol/names.h"

#include "core/data/names.h"
#include "s3/protocol/text.h"

namespace skua::s3 {

Outcome<KeyPath> pathOf(std::string_view key) {
    if (key.size() > kLongestKey) return Fault(Why::KeyTooLongError, "A key has at most 1,024 bytes.");
    if (!isUtf8(key)) return Fault(Why::InvalidURI, "A key must be valid UTF-8.");
    const auto segments = splitAt(key, '/');
    KeyPath path{{segments.begin(), segments.end() - 1}, std::string(segments.back())};
    for (std::size_t n = 0; n < segments.size() - key.ends_with('/'); n++)
        if (const Result<> valid = checkName(segments[n]); !valid)
            return Fault(valid.code() == Code::NameTooLong ? Why::KeyTooLongError : Why::InvalidArgument,
                         "A key is the path of a file, with names between its slashes, but " + valid.error().detail + ".");
    return path;
}

Outcome<> checkBucketName(std::string_view name) {
    if (checkName(name) && isUtf8(name)) return Ok{};
    return Fault(Why::InvalidBucketName, "A bucket's name must be valid as the name of a directory.");
}

Outcome<> checkNewBucketName(std::string_view name) {
    bool valid =
        name.size() >= 3 && name.size() <= 63 && name.find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789.-") == name.npos;
    const auto labels = splitAt(name, '.');
    for (const std::string_view label : labels) valid = valid && !label.empty() && label.front() != '-' && label.back() != '-';
    const bool address = labels.size() == 4 && name.find_first_not_of("0123456789.") == name.npos;
    if (valid && !address) return Ok{};
    return Fault(Why::InvalidBucketName,
                 "A new bucket's name has 3 to 63 small letters, digits, dots and hyphens, like the name of a host.");
}

} // namespace skua::s3
