// What a client needs to treat files as objects: whole paths, names in the order of their bytes, and uploads in parts. Parts of
// shard::Request (messages.h).
#pragma once

#include <algorithm>
#include "shard/read_messages.h"

namespace skua::shard {

inline constexpr std::size_t kLongestKey = 1'024; // a key is a path below some directory

struct Described {
    Attributes attributes;
    std::vector<Xattr> xattrs;
    FIELDS(attributes, xattrs)
    // Empty: the inode does not have it.
    std::string xattr(std::string_view name) const {
        const auto found = std::ranges::find(xattrs, name, &Xattr::name);
        return found == xattrs.end() ? std::string() : found->value.value;
    }
};

inline constexpr std::size_t kMostStepsAtOnce = 64;
// Follows names from an inode, as far as this shard can. It ends at a missing name, and at anything but a directory.
// NotFound: `inode` does not exist, or is a removed directory.
struct OpenPath {
    MESSAGE(53, OpenPath)
    SINCE(10)
    InodeId inode;
    std::vector<std::string> names;
    bool open = false; // the file at the end
    FIELDS(inode, names, open)
    struct Reply {
        std::vector<Described> steps; // `inode`, and then what each name refers to
        InodeId next;                 // What the next name refers to needs a request of its own, which recalls its lease.
        std::optional<Open::Reply> opened;
        FIELDS(steps, next, opened)
    };
};

struct KeyEntry {
    std::string key; // that of a directory ends with '/'
    InodeId inode;
    std::optional<Described> described; // none: ask OpenPath
    bool entered = false;               // the reply goes on inside this directory
    FIELDS(key, inode, described, entered)
};
inline constexpr u32 kMostKeysAtOnce = 2'048;
// All that is below `dir`, in the order of their keys. A directory on the way to `from` comes, too.
// It enters only the directories that it can read at once and that the sender may list; the sender asks for the others.
struct ListKeys {
    MESSAGE(54, ListKeys)
    SINCE(10)
    InodeId dir;
    std::string prefix; // of the names in `dir`
    std::string from;   // the least key
    bool deep = false;  // enter directories
    u32 limit = 0;
    std::vector<std::string> xattrs; // the only ones to tell, at most 8
    FIELDS(dir, prefix, from, deep, limit, xattrs)
    struct Reply {
        std::vector<KeyEntry> entries;
        bool end = false;
        bool ordering = false; // there are no entries, because the index of `dir` is being built; ask again
        FIELDS(entries, end, ordering)
    };
};
// The leader's own: begins to build the index of a directory (shard/names/order.h).
struct OrderDirectory {
    MESSAGE(117, OrderDirectory)
    SINCE(10)
    InodeId directory;
    FIELDS(directory)
    using Reply = Done;
};

// --- uploads (shard/content/uploads.h) ---------------------------------------------------------------------------

inline constexpr u32 kMostParts = 10'000, kMostSpansInPart = 1'024, kMostSumsOfPart = 256;
inline constexpr u64 kPartStride = u64{8} << 30;
constexpr u64 offsetOfPart(u32 number) { return (number - u64{1}) * kPartStride; }

// Every request must give all of it, and must come from a key with the same top directory as the first one did.
// NotFound otherwise.
struct UploadName {
    std::string bucket, key;
    Wall begun;
    ContentId content;
    FIELDS(bucket, key, begun, content)
    friend auto operator<=>(const UploadName&, const UploadName&) = default;
    std::string fileName() const { return key.substr(key.rfind('/') + 1); }
};
// `dir` is the directory of the key. A shard cannot verify that, because the bucket may be in another one.
struct BeginUpload {
    MESSAGE(102, BeginUpload)
    SINCE(10)
    InodeId dir;
    std::string bucket, key;
    ReservationId reservation;
    ContentId content; // from the reservation's range; the file will have the same counter
    u32 uid = 0, gid = 0;
    std::vector<Xattr> xattrs; // kept for the client that finishes it
    FIELDS(dir, bucket, key, reservation, content, uid, gid, xattrs)
    struct Reply {
        UploadName upload;
        FIELDS(upload)
    };
};
// Replaces an earlier part of that number. NotFound also if the upload is being finished.
struct AddPart {
    MESSAGE(103, AddPart)
    SINCE(10)
    UploadName upload;
    u32 number = 0; // 1..kMostParts
    ReservationId reservation;
    std::vector<SpanWithProofs> spans; // from offsetOfPart(number) on, without gaps or holes
    Bytes sums;                        // the client's own
    FIELDS(upload, number, reservation, spans, sums)
    using Reply = Done;
};
struct PartVersion {
    u32 number = 0;
    Wall added;
    FIELDS(number, added)
};
// Joins the parts and gives the file its name, as CommitFile does. A large upload needs the request several times.
// Stale: a part has changed, or an earlier request has chosen other parts.
struct FinishUpload {
    MESSAGE(104, FinishUpload)
    SINCE(10)
    UploadName upload;
    InodeId dir;                    // where the key leads now; NotFound if the upload began in another directory
    std::vector<PartVersion> parts; // in the order of their numbers
    CommitMode commit_mode{};
    std::optional<Expected> expected;
    u32 mode = 0644, uid = 0, gid = 0;
    std::vector<Xattr> xattrs;
    FIELDS(upload, dir, parts, commit_mode, expected, mode, uid, gid, xattrs)
    struct Reply {
        bool finished = false;
        FIELDS(finished)
    };
};
struct AbortUpload {
    MESSAGE(105, AbortUpload)
    SINCE(10)
    UploadName upload;
    FIELDS(upload)
    using Reply = Done;
};

struct Part {
    u32 number = 0;
    Wall added; // no two versions of a part have the same
    u64 size = 0;
    Bytes sums;
    FIELDS(number, added, size, sums)
};
enum class UploadState : u8 { kOpen = 0, kFinishing = 1, kFinished = 2 };
inline constexpr u32 kMostPartsAtOnce = 2'048;
struct GetUpload {
    MESSAGE(55, GetUpload)
    SINCE(10)
    UploadName upload;
    u32 after = 0, limit = 0; // of parts
    FIELDS(upload, after, limit)
    struct Reply {
        UploadState state{};
        InodeId dir;
        u32 uid = 0;
        std::vector<Xattr> xattrs; // BeginUpload's; the file's when it is finished
        std::vector<Part> parts;
        bool more = false;
        FIELDS(state, dir, uid, xattrs, parts, more)
    };
};
// The unfinished uploads of a bucket that this shard has, in the order of their names.
struct ListUploads {
    MESSAGE(56, ListUploads)
    SINCE(10)
    UploadName after;
    std::string prefix;       // of their keys
    std::optional<u32> owner; // only those of this user
    u32 limit = 0;
    FIELDS(after, prefix, owner, limit)
    struct Reply {
        std::vector<UploadName> uploads;
        std::optional<UploadName> last; // that it has looked at, if there are more
        FIELDS(uploads, last)
    };
};

} // namespace skua::shard
