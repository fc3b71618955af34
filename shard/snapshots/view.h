// View: the rows of one volume as a snapshot shows them. Every read of a shard works on it as on the current rows.
//
// It has the tables of inodes, entries and contents. Other tables show their current rows, and a scan must stay within one table.
// Files without a name, removed directories and locks are left out. The top directory of another volume appears empty.
#pragma once

#include "shard/snapshots/rows.h"

namespace skua::shard::snapshots {

class View final : public store::Reader {
public:
    View(const store::Reader& rows, InodeId volume, SnapshotId snapshot)
        : Reader(std::string(rows.prefix())), rows_(rows), volume_(volume), snapshot_(snapshot) {}

    std::optional<std::string_view> find(std::string_view whole, std::string& room) const override;
    void walk(std::string_view from, std::string_view to, const store::Visit& visit) const override;
    bool failed() const override { return rows_.failed(); }
    void fail() const override { rows_.fail(); }

    // A directory may have got any number of names since the snapshot. Its scans end early after about so many saved rows.
    void limitScansOfEntries(std::size_t rows) { mostSaved_ = rows; }
    // Where a scan has ended for that reason.
    const std::optional<EntryKey>& stoppedAt() const { return stoppedAt_; }

private:
    std::optional<std::string> fromCurrent(std::string_view key, std::string_view value) const;
    std::optional<std::string> fromSaved(const SavedRow& saved) const;
    bool hides(std::string_view key) const;
    // Looks at about `most` saved rows in [from, to), adds those that it reads, and returns the key before which none is missing.
    std::string gather(std::string_view from, std::string_view to, std::size_t most, store::Batch& saved) const;

    const store::Reader& rows_;
    const InodeId volume_;
    const SnapshotId snapshot_;
    std::size_t mostSaved_ = ~std::size_t{0};
    mutable std::optional<EntryKey> stoppedAt_;
    mutable std::pair<InodeId, bool> lastDir_; // and whether its entries are hidden
};

// What snapshots of the volume show of a current row.
std::optional<Inode> shown(InodeId volume, InodeId id, std::optional<Inode> row);
std::optional<Entry> shown(std::optional<Entry> row);

// Visits the saved rows of a key from a snapshot on, while `visit` returns true.
void eachSaved(const store::Reader& rows, InodeId volume, std::string_view key, SnapshotId from,
               const std::function<bool(SnapshotId, const SavedRow&)>& visit);

// Stale: this replica does not have the snapshot.
Result<> checkKnown(const store::Reader& rows, InodeId volume, SnapshotId snapshot);

} // namespace skua::shard::snapshots
