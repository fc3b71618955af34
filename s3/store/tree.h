// Tree: the buckets and directories of one key, as S3 sees them.
//
// It never follows a symbolic link. Servers enforce the key's limits; the tree checks mode bits and ACLs for a squashed key's
// user, as the kernel does on a mount. It belongs to its client's thread.
#pragma once

#include <map>
#include "client/vfs/paths/files.h"
#include "s3/protocol/description.h"
#include "s3/protocol/names.h"

namespace skua::s3 {

inline constexpr u32 kMayRead = 4, kMayWrite = 2, kMaySearch = 1;

enum class Kind : u8 {
    kPlain,    // from mkdir: it is an object while it is empty
    kImplicit, // made for a key below it: it is no object, and goes when it is empty
    kMarker,   // from `PUT dir/`: it is an object
};
Kind kindIn(std::string_view xattr);
inline bool isObject(Kind kind, const Attributes& dir) {
    return kind == Kind::kMarker || (kind == Kind::kPlain && dir.entries == 0);
}

// The bucket, and the directories that lead from it towards a key.
struct Trail {
    struct Step {
        std::string name;
        Attributes dir;
    };
    std::vector<Step> steps;
    bool whole = false; // all the directories exist
    const Attributes& last() const { return steps.back().dir; }
};

class Tree {
public:
    explicit Tree(client::Client& of) : client(of), files(of) {}

    Task<Outcome<>> need(Attributes inode, u32 rights);
    // To remove or replace this entry of `dir`.
    Task<Outcome<>> needToRemove(Attributes dir, Attributes entry);
    Task<Outcome<Attributes>> root();
    Task<Outcome<std::optional<Attributes>>> find(Attributes dir, std::string name);
    // Empty: the inode does not have it, or is gone.
    Task<Outcome<std::string>> xattr(InodeId inode, const char* name);
    // An empty value removes it.
    Task<Outcome<>> setXattr(InodeId inode, const char* name, std::string value);

    // As far as the directories exist.
    Task<Outcome<Trail>> follow(std::string bucket, std::vector<std::string> directories);
    // Makes the missing ones, as implicit directories.
    Task<Outcome<Trail>> make(std::string bucket, std::vector<std::string> directories);
    // None: the name is taken.
    Task<Outcome<std::optional<Attributes>>> makeDirectory(Attributes parent, std::string name, Kind kind);
    Task<Outcome<>> setKind(InodeId dir, Kind kind);
    // Removes empty implicit directories from the trail's end. Any that remain after a failure are not listed.
    Task<> prune(Trail trail);
    // Removes a directory that has nothing in it but implicit directories. False: it has more.
    Task<Outcome<bool>> removeIfBare(Attributes parent, std::string name, Attributes dir);

    // Between these calls, this client does not remove the directory. hold() keeps other clients from it, for a while.
    void beginWriting(InodeId dir) { writing_[dir]++; }
    Task<Result<>> hold(InodeId inode) { return client.metadata.hold(inode); }
    Task<> endWriting(InodeId dir);

    client::Creator creator() const { return {user().value_or(client::Owner{})}; }
    ClusterId cluster() const { return client.cluster.map().cluster; }

    client::Client& client;
    client::FileSystem files;

private:
    std::optional<client::Owner> user() const; // none: root
    Task<Outcome<>> extend(Trail& trail, const std::vector<std::string>& directories);

    std::map<InodeId, u32> writing_;
};

} // namespace skua::s3
