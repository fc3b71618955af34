// Changes: what differs between two snapshots of a volume, by real ids. Finding them costs what has changed. They are kept in a
// Kv. Access times, change times, link counts, policies and quotas do not count.
#pragma once

#include "client/data/ranges.h"
#include "client/tree/snapshots/scratch_rows.h"
#include "client/tree/snapshots/snapshots.h"

namespace skua::client {

// In place of a snapshot. Changes that happen during a comparison with it may be missing.
inline const SnapshotInfo kPresentState{"", shard::kPresent, {}, kMostShards, "", ""};

// A directory that is new may lie on a shard that was added in between. Then its own entry is here, but not what is in it.
class Changes {
public:
    static constexpr u8 kSlots = 3;
    // It uses kSlots slots of `kv` (scratch_rows.h).
    explicit Changes(store::Kv& kv, u8 first_slot = 0);

    // Once. `from` may be the later one.
    Task<Result<>> find(Client& client, VolumeRef volume, SnapshotInfo from, SnapshotInfo to);

    ScratchRows<shard::EntryChange>::Cursor entries() const { return entries_.scan(); } // by directory and name
    ScratchRows<shard::InodeChange>::Cursor inodes() const { return inodes_.scan(); }
    std::optional<shard::InodeChange> of(InodeId inode) const;
    // The bytes of `after` that may differ. None: all may.
    std::optional<Ranges> editedIn(const shard::InodeChange& change) const;
    // An inode may still vanish after its last name has gone.
    bool empty() const;
    // Io: the Kv has failed, so some changes may have been left out.
    Result<> intact() const;

private:
    Task<> addShard(Client& client, ShardId shard, shard::DiffSnapshots request, bool backwards, Result<>& outcome);

    ScratchRows<shard::EntryChange> entries_;
    ScratchRows<shard::InodeChange> inodes_;
    ScratchRows<shard::RangeChange> ranges_;
};

struct ChangedPath {
    enum class Kind : u8 { kAdded, kRemoved, kRenamed, kModified } kind{};
    std::string path;     // below the volume's top, beginning with '/'
    std::string old_path; // of a renamed one
    InodeId inode;
};
// In the order of the paths. Inodes do not know their names, so it walks the tree if files were modified.
Task<Result<std::vector<ChangedPath>>> pathsOfChanges(const SnapshotTree& from, const SnapshotTree& to, const Changes& changes);

} // namespace skua::client
