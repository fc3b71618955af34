// What S3 adds to a file, as the values of extended attributes (docs/internals/formats.md). Users can write these on a mount, so
// the readers pass over all that is malformed. Pure.
#pragma once

#include "core/data/etag.h"
#include "core/data/rows.h"
#include "s3/protocol/checksums.h"
#include "s3/protocol/xml.h"

namespace skua::s3 {

inline constexpr const char *kHeadersXattr = "user.s3.headers", *kTagsXattr = "user.s3.tags", *kKindXattr = "user.s3.kind",
                            *kCorsXattr = "user.s3.cors";
// An inode has 4 KiB for attributes. The rest is for the ETag. The largest set of ASCII tags has 3,859 bytes.
inline constexpr std::size_t kMostUserMetadata = 2048, kMostDescribed = 3900, kMostTags = 10;

struct Description {
    Pairs headers; // user metadata, Content-Type and the like
    Pairs tags;

    static Outcome<Description> of(const Pairs& request_headers);
    static Description stored(std::string_view headers_value, std::string_view tags_value);
    std::string headersValue() const;
    std::string tagsValue() const { return queryText(tags); }
    Outcome<> check() const;
};
Outcome<Pairs> tagsOf(const Element& tagging);
// Content-Type, Cache-Control and the others that a GET can override, by their names in lower case.
bool isContentHeader(std::string_view name);

// The sums of one state of a file.
struct Seal {
    std::string etag; // with its quotes
    std::optional<Checksum> checksum{};

    static Seal ofMd5(std::string_view digest);
    // If the attribute describes other bytes, the ETag is derived from the file's state, and does not look like an MD5.
    static Seal stored(std::string_view value, ClusterId cluster, const Attributes& file);
    std::string value(ClusterId cluster, ContentId content) const; // for a new content
    // The same without a state, as a part keeps it. None: the text is malformed.
    static std::optional<Seal> parse(std::string_view text);
    std::string text() const;
};

} // namespace skua::s3
