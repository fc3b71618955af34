#include "shard/snapshots/view.h"

#include <sys/stat.h>
#include "raft/replica/backup.h"
#include "shard/snapshots/kept_spans.h"

namespace skua::shard::snapshots {

namespace {

constexpr std::string_view kSavedTables = "iesPWfB";
constexpr std::size_t kFewestGathered = 2, kMostGathered = 256; // Most scans end at their first row.

bool isSaved(std::string_view key) { return !key.empty() && kSavedTables.contains(key[0]); }

template <class Row>
std::optional<Row> decoded(const store::Reader& rows, std::string_view value) {
    std::optional<Row> row(std::in_place);
    if (wire::decodeRow(value, *row)) return row;
    rows.fail();
    return std::nullopt;
}

template <class Row>
std::optional<std::string> encoded(const std::optional<Row>& row) {
    return row ? std::optional(bytesOfRow(*row)) : std::nullopt;
}

} // namespace

std::optional<Inode> shown(InodeId volume, InodeId id, std::optional<Inode> row) {
    if (!row || (row->directory ? row->directory->closed : row->nlink <= 0)) return std::nullopt;
    if (row->volume == volume) {
        row->pins = 0;
        row->lease = 0;
        if (row->directory) row->directory->order = Order::kNone;
        return row;
    }
    if (!volume.none() || row->volume != id || !row->directory) return std::nullopt;
    Inode top;
    top.mode = S_IFDIR | 0555;
    top.nlink = 2;
    top.atime = top.mtime = top.ctime = top.birth = row->birth;
    top.directory = Directory{.parent = row->directory->parent, .own{}, .resolved{}};
    top.volume = id;
    return top;
}

std::optional<Entry> shown(std::optional<Entry> row) {
    if (!row || row->target.none()) return std::nullopt;
    row->lock = {};
    return row;
}

void eachSaved(const store::Reader& rows, InodeId volume, std::string_view key, SnapshotId from,
               const std::function<bool(SnapshotId, const SavedRow&)>& visit) {
    // The end of the range is exact, so that the database does not step over the erased rows of other keys.
    const std::string first = SavedRows::at(SavedKey::of(volume, key, from));
    rows.scan(first, SavedRows::at(SavedKey::of(volume, key, kPresent)), [&](std::string_view at, std::string_view value) {
        const auto saved = decoded<SavedRow>(rows, value);
        return saved && visit(keyIn<SavedRows>(at).value_or(SavedKey{}).snapshot(), *saved);
    });
}

Result<> checkKnown(const store::Reader& rows, InodeId volume, SnapshotId snapshot) {
    if (snapshot == kPresent) return Ok{};
    const auto row = Snapshots::get(rows, {volume, snapshot});
    if (row && !row->deleted && !raft::Restoring::has(rows, {})) return Ok{};
    return Error(Code::Stale, "the snapshot was deleted, or a recovery has lost a part of it");
}

bool View::hides(std::string_view key) const {
    if (const auto span = keyIn<SpanRows>(key)) return isKept(span->offset);
    const auto entry = keyIn<Entries>(key);
    if (!entry) return false;
    if (lastDir_.first != entry->dir) {
        const auto dir = Inodes::get(*this, {entry->dir});
        lastDir_ = {entry->dir, !dir || dir->volume != volume_};
    }
    return lastDir_.second;
}

std::optional<std::string> View::fromCurrent(std::string_view key, std::string_view value) const {
    if (const auto inode = keyIn<Inodes>(key)) return encoded(shown(volume_, inode->inode, decoded<Inode>(rows_, value)));
    if (key[0] == Entries::kTable) return encoded(shown(decoded<Entry>(rows_, value)));
    if (key[0] != SpanRows::kTable) return std::string(value);
    auto span = decoded<SpanRecord>(rows_, value);
    if (span) span->repeats = false;
    return encoded(span);
}

std::optional<std::string> View::fromSaved(const SavedRow& saved) const {
    if (!saved.value) return std::nullopt;
    if (saved.place == 0) return saved.value->value;
    auto span = decoded<SpanRecord>(rows_, saved.value->value);
    const auto kept = SpanRows::get(rows_, {saved.keeps, saved.place});
    if (!span || !kept) return std::nullopt;
    span->blocks = kept->blocks;
    span->checked = kept->checked;
    return encoded(span);
}

std::optional<std::string_view> View::find(std::string_view whole, std::string& room) const {
    const std::string_view key = whole.substr(prefix().size());
    if (!isSaved(key)) return rows_.find(whole, room);
    if (hides(key)) return std::nullopt;
    std::optional<SavedRow> saved;
    if (snapshot_ != kPresent)
        eachSaved(rows_, volume_, key, snapshot_, [&](SnapshotId, const SavedRow& row) { return saved = row, false; });
    std::optional<std::string> value;
    if (saved) value = fromSaved(*saved);
    else if (const auto current = rows_.find(whole, room)) value = fromCurrent(key, *current);
    if (!value) return std::nullopt;
    return room = std::move(*value);
}

std::string View::gather(std::string_view from, std::string_view to, std::size_t most, store::Batch& saved) const {
    const std::string_view first = from.substr(prefix().size());
    const std::string range = SavedRows::at({volume_, {}});
    std::string until(to), last;
    std::size_t seen = 0;
    bool taken = false; // a row of the key `last`
    const auto take = [&](std::string_view at, std::string_view value) {
        const SavedKey key = keyIn<SavedRows>(at).value_or(SavedKey{});
        if (key.key() < first) return true;
        if (key.key() != last) {
            last = key.key();
            taken = false;
            if (seen >= most) return until = std::string(prefix()) + last, false;
        }
        seen++;
        if (key.snapshot() < snapshot_ || std::exchange(taken, true)) return true;
        const auto row = decoded<SavedRow>(rows_, value);
        if (row) saved.append(std::string(prefix()) + last, fromSaved(*row));
        return row.has_value();
    };
    rows_.scan(range + std::string(first), range + std::string(to.substr(prefix().size())), take);
    return until;
}

void View::walk(std::string_view from, std::string_view to, const store::Visit& visit) const {
    if (!isSaved(from.substr(prefix().size()))) return rows_.walk(from, to, visit);
    std::string next(from);
    bool goes_on = true;
    std::size_t gathered = 0;
    for (std::size_t most = kFewestGathered; goes_on && next < to && !failed(); most = std::min(4 * most, kMostGathered)) {
        if (const auto entry = gathered > mostSaved_ ? keyIn<Entries>(next.substr(prefix().size())) : std::nullopt) {
            stoppedAt_ = entry;
            return;
        }
        gathered += most;
        store::Batch saved;
        std::string until = snapshot_ == kPresent ? std::string(to) : gather(next, to, most, saved);
        store::walkOver(rows_, saved, next, until, [&](std::string_view whole, std::string_view value) {
            const std::string own(whole), key = own.substr(prefix().size());
            const auto row = saved.find(own) ? std::optional(std::string(value)) : fromCurrent(key, value);
            if (!row) return true;
            if (!hides(key)) return goes_on = visit(own, *row);
            // The rest of this directory or content is hidden, too, and may be long.
            until = wire::afterPrefix(own.substr(0, prefix().size() + 1 + sizeof(u64)));
            return false;
        });
        next = std::move(until);
    }
}

} // namespace skua::shard::snapshots
