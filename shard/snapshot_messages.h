// Snapshots of volumes (shard/snapshots/README.md). Parts of shard::Request (messages.h). An empty `volume` is the root volume.
#pragma once

#include "shard/read_messages.h"

namespace skua::shard {

inline constexpr SnapshotId kPresent{~u64{0}}; // In place of a snapshot: the volume as it is now.
inline constexpr u64 kLongestPause = 2 * kSecond;

using SnapshotRead = std::variant<Lookup, GetAttr, ReadDir, Open, Spans, ReadLink, GetXattr, ListXattr, GetParent, GetPolicy>;

// The reply is that of `read`. Stale: the replica does not have this snapshot.
struct ReadSnapshot {
    MESSAGE(57, ReadSnapshot)
    SINCE(11)
    bool anywhere = false; // A follower may answer. The host looks at this field without decoding the others.
    InodeId volume;
    SnapshotId snapshot;
    SnapshotRead read;
    FIELDS(anywhere, volume, snapshot, read)
    using Reply = Done;
};

struct GetVolumeOf {
    MESSAGE(58, GetVolumeOf)
    SINCE(11)
    InodeId inode;
    FIELDS(inode)
    struct Reply {
        InodeId volume;
        bool snapshots = false; // This shard has some of that volume.
        FIELDS(volume, snapshots)
    };
};

struct GetSnapshots {
    MESSAGE(59, GetSnapshots)
    SINCE(11)
    InodeId volume;
    FIELDS(volume)
    struct Reply {
        std::vector<SnapshotId> snapshots; // in order, without deleted ones
        u64 kept_bytes = 0;                // that only snapshots keep
        FIELDS(snapshots, kept_bytes)
    };
};

struct EntryChange {
    InodeId dir;
    std::string name;
    InodeId before, after; // none: the name is free
    FIELDS(dir, name, before, after)
};
// More than its access and change times, its link count, its policy and its quota has changed.
struct InodeChange {
    InodeId inode;
    std::optional<Attributes> before, after;
    bool foreign = false; // It is the top directory of another volume.
    bool xattrs = false;  // Its extended attributes differ.
    FIELDS(inode, before, after, foreign, xattrs)
};
// These bytes may differ. Ranges mean something only if both snapshots show the content, and it has spans in both.
struct RangeChange {
    ContentId content;
    u64 from = 0, to = 0;
    FIELDS(content, from, to)
};
struct DiffCursor {
    SnapshotId snapshot = kPresent;
    Bytes key;
    FIELDS(snapshot, key)
};

// What has changed in this shard between a snapshot and a later one. A change may come several times.
struct DiffSnapshots {
    MESSAGE(60, DiffSnapshots)
    SINCE(11)
    InodeId volume;
    SnapshotId from, to;
    DiffCursor cursor;
    FIELDS(volume, from, to, cursor)
    struct Reply {
        std::vector<EntryChange> entries;
        std::vector<InodeChange> inodes;
        std::vector<RangeChange> ranges;
        std::optional<DiffCursor> next;
        FIELDS(entries, inodes, ranges, next)
    };
};

// --- from the coordinator (cdc/snapshots/jobs.h); all three may be repeated ---

// The leader refuses the volume's writes from now on, for at most kLongestPause.
struct Freeze {
    MESSAGE(106, Freeze)
    SINCE(11)
    InodeId volume;
    SnapshotId snapshot;
    FIELDS(volume, snapshot)
    using Reply = Done;
};

// The snapshot shows the rows as they are now. Expired: the pause has not lasted since Freeze.
struct Cut {
    MESSAGE(107, Cut)
    SINCE(11)
    InodeId volume;
    SnapshotId snapshot;
    FIELDS(volume, snapshot)
    using Reply = Done;
};

// Deletes a snapshot, or ends the attempt to take it.
struct DropSnapshot {
    MESSAGE(108, DropSnapshot)
    SINCE(11)
    InodeId volume;
    SnapshotId snapshot;
    FIELDS(volume, snapshot)
    using Reply = Done;
};

} // namespace skua::shard
