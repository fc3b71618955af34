// DiffSnapshots: the differences between two snapshots, at a cost that follows their number.
//
// It compares the two views at each key that has a saved row between them. It begins with the newest of those rows, because
// deleting a snapshot moves rows to older ones, and they must not pass the cursor.
#include <ranges>
#include "shard/content/contents.h"
#include "shard/names/inodes.h"
#include "shard/ops/apply.h"
#include "shard/snapshots/history.h"
#include "shard/snapshots/view.h"

namespace skua::shard {
namespace {

constexpr std::size_t kKeysAtOnce = 512;

std::optional<Inode> compared(std::optional<Inode> row) {
    if (!row) return row;
    row->atime = row->ctime = {};
    row->stored = 0; // A fold may change it.
    row->nlink = 0;  // It may follow the entries much later.
    row->quota = {};
    if (row->directory) row->directory->own = row->directory->resolved = {};
    return row;
}

class Comparison {
public:
    Comparison(const store::Reader& rows, const DiffSnapshots& op)
        : volume_(op.volume), before_(rows, op.volume, op.from), after_(rows, op.volume, op.to) {}

    void compare(const std::string& key) {
        if (const auto inode = keyIn<Inodes>(key)) compareInode(inode->inode);
        if (const auto entry = keyIn<Entries>(key)) compareEntry(*entry);
        if (const auto span = keyIn<SpanRows>(key)) compareSpan(*span);
        if (const auto page = keyIn<PatchedPages>(key); page && before_.get(key) != after_.get(key))
            reply.ranges.push_back({page->content, page->page * kPage, (page->page + 1) * kPage});
    }

    DiffSnapshots::Reply reply;

private:
    void compareInode(InodeId id) {
        const std::optional<Inode> before = Inodes::get(before_, {id}), after = Inodes::get(after_, {id});
        if (compared(before) == compared(after)) return;
        InodeChange& change = reply.inodes.emplace_back();
        change.inode = id;
        if (before) change.before = inodes::attributesOf(id, *before);
        if (after) change.after = inodes::attributesOf(id, *after);
        change.xattrs = before && after && before->xattrs != after->xattrs;
        change.foreign = (before && before->volume != volume_) || (after && after->volume != volume_);
    }

    void compareEntry(const EntryKey& key) {
        const InodeId before = Entries::get(before_, key).value_or(Entry{}).target;
        const InodeId after = Entries::get(after_, key).value_or(Entry{}).target;
        if (before != after) reply.entries.push_back({key.dir, key.name, before, after});
    }

    // A byte that has changed lies in a row of the later snapshot. Most such rows only show what is left of an older span.
    void compareSpan(const SpanKey& key) {
        const auto after = SpanRows::get(after_, key);
        if (!after) return;
        const auto before = contents::spanAt(before_, key.content, key.offset);
        const bool same = before && (after->geometry.hole() ? before->geometry.hole() : after->sameBlocks(*before));
        const u64 from = same ? before->end() : after->offset;
        if (from < after->end()) reply.ranges.push_back({key.content, from, after->end()});
    }

    const InodeId volume_;
    const snapshots::View before_, after_;
};

} // namespace

template <>
Result<DiffSnapshots::Reply> read(const Reading& r, const DiffSnapshots& op) {
    TRY_OK(snapshots::checkKnown(r.rows, op.volume, op.from));
    TRY_OK(snapshots::checkKnown(r.rows, op.volume, op.to));
    Comparison comparison(r.rows, op);
    std::vector<std::string> keys;
    const std::vector<SnapshotId> all = snapshots::snapshotsOf(r.rows, op.volume, /*deleted=*/true);
    for (const SnapshotId at : std::views::reverse(all)) {
        if (at < op.from || at >= op.to || at > op.cursor.snapshot || comparison.reply.next) continue;
        const auto take = [&](const ChangeKey& change, const Nothing&) {
            if (keys.size() == kKeysAtOnce) comparison.reply.next = {at, {change.key}};
            else keys.push_back(change.key);
            return !comparison.reply.next;
        };
        const ChangeKey first{op.volume, at, at == op.cursor.snapshot ? op.cursor.key.value : ""};
        ChangedKeys::scan(r.rows, SnapshotKey{op.volume, at}, take, first);
    }
    for (const std::string& key : keys) comparison.compare(key);
    return std::move(comparison.reply);
}

} // namespace skua::shard
