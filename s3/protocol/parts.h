// The list of parts that completes an upload, and the ETag and checksum of the object that they make. Pure.
#pragma once

#include "s3/protocol/description.h"

namespace skua::s3 {

inline constexpr u64 kLeastPart = 5u << 20, kLargestPart = u64{5} << 30; // The last part may be smaller.

// The checksum that CreateMultipartUpload asks for, without a digest. Its `parts` is 1 for the type COMPOSITE.
Outcome<std::optional<Checksum>> checksumWantedBy(const Pairs& headers);

struct NamedPart {
    u64 number = 0;
    std::string etag; // without its quotes
    std::optional<Checksum> checksum;
};
Outcome<std::vector<NamedPart>> partsIn(const Element& completion);
std::string etagOfParts(const std::vector<NamedPart>& named);

struct StoredPart {
    u64 size = 0;
    std::optional<Seal> seal; // none: there is no such part
};
// Checks the client's list against what it has uploaded under those numbers.
Outcome<Seal> sealOfParts(const std::vector<NamedPart>& named, const std::vector<StoredPart>& stored,
                          std::optional<Checksum> wanted);
// Checks what the headers of CompleteMultipartUpload say about the whole object.
Outcome<> checkWhole(const Pairs& headers, const Seal& seal, std::optional<u64> size);

} // namespace skua::s3
