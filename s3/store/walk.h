// Lists a bucket in S3's order, by a depth-first walk in which the name of a directory ends with '/'.
//
// A shard walks its own directories. The gateway goes on in those that the shard has left out, and asks for several at once.
// A page that has looked into kMostDirectories ends early.
#pragma once

#include "s3/protocol/description.h"
#include "s3/protocol/page.h"
#include "s3/store/tree.h"

namespace skua::s3 {

inline constexpr u32 kMostDirectories = 5000;

struct ListedObject {
    std::string key;
    Attributes attributes;
    Seal seal;
};
struct Listed {
    Page page;
    std::vector<ListedObject> objects;
};
Task<Outcome<Listed>> listObjects(Tree& tree, std::string bucket, Listing listing);

} // namespace skua::s3
