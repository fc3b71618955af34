// What a shard keeps for snapshots (README.md). schema.h has the other tables.
//
//   letter key                          row                     written by
//   Z                                   AnySnapshotsRow         history.cc
//   V  volume                           HistoryRow              history.cc, saving.cc
//   X  volume snapshot                  SnapshotRow             history.cc
//   S  volume key NUL snapshot          SavedRow                saving.cc
//   G  volume snapshot key              Nothing                 saving.cc
//   F  content                          KeptContentRow          saving.cc
//   H  content origin place             KeptSpanRow             kept_spans.cc
#pragma once

#include "shard/schema.h"

namespace skua::shard {

// Without this row, a write need not look at any of the others.
struct AnySnapshotsRow {
    u64 snapshots = 0; // rows in Snapshots
    FIELDS(snapshots)
};
using AnySnapshots = store::Table<'Z', OnlyKey, AnySnapshotsRow>;

// It outlives the volume's snapshots, so that late requests of the coordinator are refused.
struct HistoryRow {
    SnapshotId attempt;              // the highest number that this shard has heard of
    bool frozen = false;             // That attempt may still be cut.
    SnapshotId newest;               // that is not deleted; rows are saved under it
    std::vector<SnapshotId> passing; // deleted ones after it, whose rows have not all been passed on yet
    u64 kept_bytes = 0;              // of saved rows, of spans that only they show, and of ended contents
    FIELDS(attempt, frozen, newest, passing, kept_bytes)
};
using Histories = store::Table<'V', VolumeKey, HistoryRow>;

struct SnapshotKey {
    InodeId volume;
    SnapshotId snapshot;
    FIELDS(volume, snapshot)
};
struct SnapshotRow {
    bool deleted = false;
    Bytes next; // Its changes before this key are dealt with.
    FIELDS(deleted, next)
};
using Snapshots = store::Table<'X', SnapshotKey, SnapshotRow>;

// `rest` is the saved row's own key, a NUL and the snapshot. So saved rows have the order of their keys, then that of time.
struct SavedKey {
    static constexpr std::size_t kEnding = 1 + sizeof(SnapshotId);
    InodeId volume;
    std::string rest;
    FIELDS(volume, rest)

    static SavedKey of(InodeId volume, std::string_view key, SnapshotId snapshot) {
        SavedKey made{volume, std::string(key) + '\0'};
        wire::putKey(made.rest, snapshot);
        return made;
    }
    std::string_view key() const { return std::string_view(rest).substr(0, rest.size() - std::min(rest.size(), kEnding)); }
    SnapshotId snapshot() const {
        SnapshotId number;
        return rest.size() > kEnding && wire::decodeKey(rest.substr(rest.size() - sizeof number), number) ? number : SnapshotId{};
    }
};
struct SavedRow {
    std::optional<Bytes> value; // none: there was no such row
    ContentId keeps;            // whose KeptContentRow counts this row
    u64 place = 0;              // of the kept span that has the blocks; `value` lacks them
    FIELDS(value, keeps, place)
    u64 bytes() const { return value ? value->value.size() : 0; }
};
using SavedRows = store::Table<'S', SavedKey, SavedRow>;

// One for each saved row.
struct ChangeKey {
    InodeId volume;
    SnapshotId snapshot;
    std::string key;
    FIELDS(volume, snapshot, key)
};
using ChangedKeys = store::Table<'G', ChangeKey, Nothing>;

// A content does not die while it has this row.
struct KeptContentRow {
    InodeId inode, volume;
    u32 inodes = 0;           // saved rows of that inode that name the content
    u64 rows = 0;             // those, and its own saved rows
    std::optional<u64> ended; // Nothing else names it any more; these are its bytes.
    u64 kept = 0;             // Its next kept span comes so many bytes after kKeptFrom.
    FIELDS(inode, volume, inodes, rows, ended, kept)
};
using KeptContents = store::Table<'F', ContentKey, KeptContentRow>;

struct KeptSpanKey {
    ContentId content;
    u64 origin = 0, place = 0; // where the span was written, and the offset of its row in SpanRows
    FIELDS(content, origin, place)
};
struct KeptSpanRow {
    u32 rows = 0;        // saved ones that show it
    bool current = true; // The content shows it, too.
    FIELDS(rows, current)
};
using KeptSpans = store::Table<'H', KeptSpanKey, KeptSpanRow>;

// The key of a row of this table; none: it is of another one.
template <class Table>
std::optional<typename Table::Key> keyIn(std::string_view key) {
    std::optional<typename Table::Key> decoded;
    if (key.starts_with(Table::kTable) && !wire::decodeKey(key.substr(1), decoded.emplace())) decoded.reset();
    return decoded;
}

// As Table::put encodes it.
template <class Row>
std::string bytesOfRow(const Row& row) {
    std::string bytes(wire::wholeSizeOf(row), '\0');
    wire::putWhole(reinterpret_cast<u8*>(bytes.data()), row);
    return bytes;
}

} // namespace skua::shard
