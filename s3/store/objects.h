// Opens, stores and removes objects. An object is a regular file, or a directory for a key that ends with '/'.
#pragma once

#include "s3/protocol/conditions.h"
#include "s3/store/tree.h"

namespace skua::s3 {

// One state of an object.
struct Object {
    Described inode;
    Seal seal;
    Description description;
    std::unique_ptr<client::FileReader> reader; // null: it is a directory
    Monotonic hold_at{};                        // when readObject() next keeps it from being purged

    u64 size() const { return reader ? inode.attributes.size : 0; }
    Validators validators() const { return {seal.etag, inode.attributes.mtime.value / kSecond}; }
};
Seal sealOf(const Tree& tree, const Described& inode);

Task<Outcome<Object>> openObject(Tree& tree, std::string bucket, std::string key);
// The next bytes of a range, which it shortens. It fails instead of giving bytes of another state.
Task<Outcome<std::vector<Buffer>>> readObject(Tree& tree, Object& object, Range& range);
// Replaces the headers and the tags, and leaves the bytes.
Task<Outcome<>> describeObject(Tree& tree, const Object& object, Description description);

// The bytes of a new object.
class Upload {
public:
    virtual ~Upload() = default;
    // Empty: the end. Before it says so, it has verified all bytes.
    virtual Task<Outcome<Buffer>> next() = 0;
    virtual Seal seal() const = 0; // after the end
    // Before the first bytes, if they go to this writer.
    virtual void feed(client::FileWriter& /*writer*/) {}
};
Task<Outcome<std::string>> allOf(Upload& upload);

struct NewObject {
    std::string bucket, key;
    Description description;
    u64 size = 0;         // at most
    bool replaces = true; // false: PreconditionFailed if the key exists
    std::optional<std::string> if_match{};
};
// An object of up to this size is read first, so that it can be written again if another client removes its directory.
inline constexpr u64 kSmallObject = 128u << 10;
Task<Outcome<Attributes>> storeObject(Tree& tree, NewObject object, Upload& upload);

// It is no error that the key does not exist.
Task<Outcome<>> removeObject(Tree& tree, std::string bucket, std::string key, std::optional<std::string> if_match);

} // namespace skua::s3
