// Tree: the buckets and directories of one key, as S3 sees them.
//
// It never follows a symbolic link. Servers enforce the key's limits; the tree checks mode bits and ACLs for a squashed key's
// user, as the kernel does on a mount. It belongs to its client's thread.
#pragma once

#include <map>
#include "client/vfs/paths/keys.h"
#include "client/vfs/paths/uploads.h"
#include "s3/protocol/description.h"
#include "s3/protocol/names.h"

namespace skua::s3 {

using client::Described;

inline constexpr u32 kMayRead = 4, kMayWrite = 2, kMaySearch = 1;

enum class Kind : u8 {
    kPlain,    // from mkdir: it is an object while it is empty
    kImplicit, // made for a key below it: it is no object, and goes when it is empty
    kMarker,   // from `PUT dir/`: it is an object
};
Kind kindOf(const Described& dir);
inline bool isObject(const Described& dir) {
    return kindOf(dir) == Kind::kMarker || (kindOf(dir) == Kind::kPlain && dir.attributes.entries == 0);
}

// The bucket, and the directories that lead from it towards a key.
struct Trail {
    struct Step {
        std::string name;
        Described dir;
    };
    std::vector<Step> steps;
    bool whole = false;                           // all the directories exist
    std::optional<Described> found{};             // what has the next name: the key's own, or one that should be a directory's
    std::unique_ptr<client::FileReader> reader{}; // of the key's file, if that was wanted
    const Described& last() const { return steps.back().dir; }
    InodeId dir() const { return last().attributes.inode; }
};

class Tree {
public:
    explicit Tree(client::Client& of) : client(of), files(of), uploads(of) {}

    Outcome<> need(const Described& inode, u32 rights) const;
    // To remove or replace this entry of `dir`.
    Outcome<> needToRemove(const Described& dir, const Attributes& entry) const;
    Task<Outcome<Described>> root();
    Task<Outcome<std::optional<Described>>> find(Described dir, std::string name);
    // An empty value removes it.
    Task<Outcome<>> setXattr(InodeId inode, const char* name, std::string value);

    // As far as the directories exist. It remembers a bucket's directory for a second.
    Task<Outcome<Trail>> follow(std::string bucket, KeyPath path, bool open = false);
    Task<Outcome<Described>> bucket(std::string name);
    // Makes the missing ones, as implicit directories.
    Task<Outcome<Trail>> make(std::string bucket, KeyPath path);
    // None: the name is taken.
    Task<Outcome<std::optional<Described>>> makeDirectory(Described parent, std::string name, Kind kind);
    Task<Outcome<>> setKind(InodeId dir, Kind kind);
    // Removes empty implicit directories from the trail's end. Any that remain after a failure are not listed.
    Task<> prune(const Trail& trail);
    // Removes a directory that has nothing in it but implicit directories. False: it has more, or uploads.
    Task<Outcome<bool>> removeIfBare(Described parent, std::string name, Described dir);
    // Whether it would, if there were no uploads.
    Task<Outcome<bool>> isBare(InodeId dir);

    // Between these calls, this client does not remove the directory. hold() keeps other clients from it, for a while.
    void beginWriting(InodeId dir) { writing_[dir]++; }
    Task<Result<>> hold(InodeId inode) { return client.metadata.inodes.hold(inode); }
    Task<> endWriting(InodeId dir);

    client::Owner owner() const; // of new files; root, unless the key is squashed
    ClusterId cluster() const { return client.cluster.map().cluster; }

    client::Client& client;
    client::FileSystem files;
    client::Uploads uploads;

private:
    Task<Outcome<client::Reached>> reach(std::string bucket, std::vector<std::string> names, bool open);
    Task<Outcome<>> extend(Trail& trail, const std::vector<std::string>& directories);

    std::map<InodeId, u32> writing_;
    std::map<std::string, InodeId> buckets_;
    Monotonic bucketsUntil_;
};

} // namespace skua::s3
