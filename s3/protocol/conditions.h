// The conditions and ranges of reads, by RFC 9110. Pure.
#pragma once

#include "s3/protocol/message.h"

namespace skua::s3 {

struct Validators {
    std::string etag; // with its quotes
    u64 modified = 0; // seconds since 1970
};

// `list` is "*", or ETags with or without their quotes. A weak one matches only if that is allowed.
bool hasEtag(std::string_view list, std::string_view etag, bool weak_too = false);

enum class Verdict : u8 { kRead, kNotModified, kFailed };
// By the headers PREFIXif-match, PREFIXif-none-match, PREFIXif-modified-since and PREFIXif-unmodified-since.
Verdict judge(const Pairs& headers, const std::string& prefix, const Validators& object);
Fault conditionFailed();

struct Range {
    u64 offset = 0, length = 0;
};
// By Range and If-Range. None: the whole object, which S3 also sends for a malformed header and for several ranges.
Outcome<std::optional<Range>> rangeOf(const Pairs& headers, u64 size, const Validators& object);

} // namespace skua::s3
