// Lists a bucket in S3's order, by a depth-first walk in which the name of a directory ends with '/'.
//
// Shards give names in the order of their hashes. So each page reads the whole of every directory that it enters, and keeps only
// the names that can be on the page. A page that has entered kMostDirectories ends early.
#pragma once

#include "s3/protocol/page.h"
#include "s3/store/tree.h"

namespace skua::s3 {

inline constexpr u32 kMostDirectories = 5000;

struct ListedObject {
    std::string key;
    Attributes attributes;
    std::string etag;
};
struct Listed {
    Page page;
    std::vector<ListedObject> objects;
};
Task<Outcome<Listed>> listObjects(Tree& tree, std::string bucket, Listing listing);

} // namespace skua::s3
