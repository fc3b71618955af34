// TreeSync: makes a volume equal to a snapshot, for a mirror or a restore. It runs once.
//
// Given the changes since the state that the target has, it works in four steps:
//
//   1. Names that are no longer wanted go. Directories, and files that the snapshot has elsewhere, move into a staging directory.
//      The volume has one, and so has each directory with a quota, because names cannot leave those.
//   2. New names are created, linked, or moved into place. Only wanted names are left, so no order can make a loop.
//   3. Changed files get their bytes and attributes.
//   4. The staging directories are removed, and directories get their attributes.
//
// Without changes it does the same for every directory, from the top. Each step compares before it acts, so an interrupted sync
// can run again with the same snapshot. Its memory grows neither with the changes nor with the directories.
#pragma once

#include "client/tree/snapshots/changes.h"
#include "client/tree/snapshots/file_copies.h"
#include "client/tree/snapshots/images.h"
#include "client/tree/walker.h"

namespace skua::client {

struct SyncOptions {
    SnapshotId round;               // the same if the sync is repeated, and another one otherwise
    std::string staging;            // the name of the staging directories; likewise
    const Changes* begun = nullptr; // in the target, since it had the earlier state; a repeated sync needs them
    bool verify = false;            // Without changes: it compares the bytes of files that seem equal.
    u64 bytes_per_s = 0;
    SyncSizes sizes;
};

class TreeSync {
public:
    static constexpr u8 kSlot = 100; // that it uses in `scratch`
    TreeSync(const SnapshotTree& source, Client& target, VolumeRef volume, Images& images, store::Kv& scratch,
             SyncOptions options, Tally& tally);

    // `changes` may be null, and outlives the task.
    Task<Result<>> run(const Changes* changes);
    // Afterwards: `copy` is a snapshot of the target, and `made` is how it differs from the one before the sync.
    // Conflict: somebody else has made some of these changes.
    Task<Result<>> check(const SnapshotTree& copy, const Changes& made);
    u64 mended() const { return mended_; } // files whose bytes were wrong, with `verify`

private:
    using Entry = shard::DirEntry;
    // A name in a directory of the target, with what the snapshot has there and what the target has.
    struct Pair {
        InodeId dir;
        std::string name;
        std::optional<Entry> wanted, there;
        FIELDS(dir, name, wanted, there)
    };

    Task<> startPlacing(TaskGroup& group, Pair pair);
    Task<Result<>> applyChanges();
    Task<Result<>> syncDirectory(Entry from, InodeId to, bool empty);
    Task<Result<>> syncNames(InodeId from, InodeId to, bool empty, TaskGroup& placing);
    Task<Result<std::map<std::string, Pair>>> clearPage(InodeId dir, PairedPages::Page page);
    Task<Result<>> lookAndClear(Pair pair, InodeId wanted);
    Task<Result<>> clear(Pair& pair);
    Task<Result<>> place(Pair pair);
    Task<Result<>> placeFile(Pair pair);
    Task<Result<>> placeDirectory(Pair pair);
    Task<Result<>> update(InodeId dir, Entry from, Entry to);
    Task<Result<Attributes>> copyBytes(InodeId dir, Image image, Entry from, Entry to);
    Task<Result<>> updateInode(InodeId source);
    Task<Result<>> moveDirectory(InodeId moved, InodeId dir, std::string name);
    Task<Result<InodeId>> stagingFor(InodeId dir);
    Task<Result<>> removeStaging();
    Task<Result<>> checkEntry(shard::EntryChange change);
    Task<Result<>> checkInode(Attributes copied, InodeId alias);
    std::optional<Ranges> rangesToCopy(const Image& image, const Entry& from, const Entry& to) const;
    Task<Result<std::optional<Entry>>> inTarget(InodeId inode);
    bool isLarge(u64 bytes) const { return bytes > options_.sizes.large_file; }
    bool fits(const Entry& wanted, const Entry& there);
    shard::ContentVersion versionOf(const Entry& wanted) const;

    const SnapshotTree& source_;
    FileSystem target_;
    const VolumeRef volume_;
    Images& images_;
    const SyncOptions options_;
    FileCopies copies_;
    ScratchRows<Pair> toPlace_; // between steps 1 and 2
    const Changes* changes_ = nullptr;
    Walker walker_{32, 256};
    Semaphore makingStaging_{1};
    std::map<InodeId, InodeId> staging_;                // by its parent
    std::map<InodeId, std::shared_ptr<Event>> placing_; // files with several names
    u64 mended_ = 0;
};

} // namespace skua::client
