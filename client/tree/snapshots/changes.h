// Changes: what differs between two snapshots of a volume, by real ids. Finding them costs what has changed, and so does their
// memory. Access times, change times, link counts, policies and quotas do not count.
#pragma once

#include "client/data/ranges.h"
#include "client/tree/snapshots/snapshots.h"

namespace skua::client {

// In place of a snapshot. Changes that happen during a comparison with it may be missing.
inline const SnapshotInfo kPresentState{"", shard::kPresent, {}, kMostShards, "", ""};

// A directory that is new may lie on a shard that was added in between. Then its own entry is here, but not what is in it.
struct Changes {
    std::map<std::pair<InodeId, std::string>, shard::EntryChange> entries;
    std::map<InodeId, shard::InodeChange> inodes;
    std::map<ContentId, Ranges> ranges;

    // An inode may still vanish after its last name has gone.
    bool empty() const {
        return entries.empty() &&
               std::ranges::none_of(inodes, [](const auto& one) { return one.second.before && one.second.after; });
    }
    // The bytes of `after` that may differ. None: all may.
    std::optional<Ranges> editedIn(const shard::InodeChange& change) const;
};
// `from` may be the later one.
Task<Result<Changes>> changesBetween(Client& client, VolumeRef volume, SnapshotInfo from, SnapshotInfo to);

struct ChangedPath {
    enum class Kind : u8 { kAdded, kRemoved, kRenamed, kModified } kind{};
    std::string path;     // below the volume's top, beginning with '/'
    std::string old_path; // of a renamed one
    InodeId inode;
};
// In the order of the paths. Inodes do not know their names, so it walks the tree if files were modified.
Task<Result<std::vector<ChangedPath>>> pathsOfChanges(const SnapshotTree& from, const SnapshotTree& to, const Changes& changes);

} // namespace skua::client
