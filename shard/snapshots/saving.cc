#include "shard/snapshots/saving.h"

#include <map>
#include "shard/snapshots/kept_spans.h"
#include "shard/snapshots/view.h"

namespace skua::shard::snapshots {

namespace {

// The place where the old value of one key goes.
class Slot {
public:
    Slot(Context& ctx, InodeId volume, std::string key)
        : ctx_(ctx),
          history_(Histories::get(ctx.rows, {volume}).value_or(HistoryRow{})),
          change_{volume, history_.newest, std::move(key)} {}

    // The volume has a snapshot.
    bool exists() const { return history_.newest != SnapshotId{}; }
    // The newest snapshot still reads the current row.
    bool isFree() const { return exists() && !has(history_.newest) && !isPassing(); }

    void fill(const SavedRow& row) {
        putSaved(ctx_, change_, row);
        countKept(ctx_, change_.volume, row.bytes());
    }

    // The row is gone. If it has come only since the newest snapshot, nothing is left of it. True: a saved row was erased.
    bool forgetIfTransient() {
        const auto saved = SavedRows::get(ctx_.rows, SavedKey::of(change_.volume, change_.key, change_.snapshot));
        if (!saved || saved->value || isPassing()) return false;
        eraseSaved(ctx_, change_);
        return true;
    }

private:
    bool has(SnapshotId snapshot) const { return SavedRows::has(ctx_.rows, SavedKey::of(change_.volume, change_.key, snapshot)); }
    bool isPassing() const {
        return std::ranges::any_of(history_.passing, [this](SnapshotId later) { return has(later); });
    }

    Context& ctx_;
    const HistoryRow history_;
    const ChangeKey change_;
};

template <class Row>
SavedRow savedAs(const std::optional<Row>& row) {
    return {row ? std::optional(Bytes{bytesOfRow(*row)}) : std::nullopt, {}, 0};
}

bool hasRowsOfItsOwn(const Inode& row) { return !row.content.none() && !row.inline_bytes; }

void saveInode(Context& ctx, Slot& slot, InodeId id, const std::optional<Inode>& before) {
    SavedRow saved = savedAs(before);
    if (before && hasRowsOfItsOwn(*before)) {
        saved.keeps = before->content;
        KeptContentRow kept =
            KeptContents::get(ctx.rows, {saved.keeps}).value_or(KeptContentRow{id, before->volume, 0, 0, {}, 0});
        kept.inodes++;
        kept.rows++;
        KeptContents::put(ctx.rows, {saved.keeps}, kept);
    }
    slot.fill(saved);
}

// Returns the inode's volume. `fresh`: its id was never used before, so it has neither an old row nor a saved one.
InodeId inodeChanged(Context& ctx, InodeId id, bool fresh) {
    const auto oldRow = [&] { return fresh ? std::nullopt : Inodes::get(ctx.rows.base(), {id}); };
    const std::optional<Inode> new_row = Inodes::get(ctx.rows, {id});
    const auto saveIn = [&](InodeId volume) {
        Slot slot(ctx, volume, Inodes::at({id}));
        if (fresh ? slot.exists() : slot.isFree()) {
            const std::optional<Inode> before = shown(volume, id, oldRow());
            if (before != shown(volume, id, new_row)) saveInode(ctx, slot, id, before);
        } else if (!shown(volume, id, new_row)) {
            slot.forgetIfTransient();
        }
    };
    const std::optional<Inode> last_row = new_row ? std::nullopt : oldRow();
    if (!new_row && !last_row) return {};
    const InodeId volume = new_row ? new_row->volume : last_row->volume;
    saveIn(volume);
    if (volume == id) saveIn({}); // The root volume shows the top directories of the others.
    return volume;
}

// `volumes` has those of the directories that the log entry has changed.
void entryChanged(Context& ctx, const EntryKey& key, const std::map<InodeId, InodeId>& volumes) {
    const std::optional<Entry> before = shown(Entries::get(ctx.rows.base(), key)), after = shown(Entries::get(ctx.rows, key));
    if (before == after) return;
    // A directory dies only long after its last entry has gone.
    const InodeId volume =
        volumes.contains(key.dir) ? volumes.at(key.dir) : Inodes::get(ctx.rows, {key.dir}).value_or(Inode{}).volume;
    Slot slot(ctx, volume, Entries::at(key));
    if (slot.isFree()) slot.fill(savedAs(before));
    else if (!after) slot.forgetIfTransient();
}

struct Written {
    std::string key;
    bool there, fresh; // It has a row now; it has never had one before.
};

// What the entry has written in these tables.
std::vector<Written> writtenIn(const Context& ctx, std::string_view tables) {
    std::vector<Written> keys;
    for (const store::RowView& row : ctx.rows.writes())
        if (const std::string_view key = row.key.substr(ctx.rows.prefix().size()); tables.contains(key[0]))
            keys.push_back({std::string(key), row.value.has_value(), row.fresh});
    return keys;
}

} // namespace

void putSaved(Context& ctx, const ChangeKey& change, const SavedRow& row) {
    SavedRows::put(ctx.rows, SavedKey::of(change.volume, change.key, change.snapshot), row);
    ChangedKeys::put(ctx.rows, change, {});
}

void eraseSaved(Context& ctx, const ChangeKey& change) {
    SavedRows::erase(ctx.rows, SavedKey::of(change.volume, change.key, change.snapshot));
    ChangedKeys::erase(ctx.rows, change);
}

void countKept(Context& ctx, InodeId volume, u64 bytes) {
    if (bytes == 0) return;
    HistoryRow history = Histories::get(ctx.rows, {volume}).value_or(HistoryRow{});
    history.kept_bytes += bytes;
    Histories::put(ctx.rows, {volume}, history);
}

void saveNames(Context& ctx) {
    if (!inUse(ctx.rows)) return;
    const std::vector<Written> written = writtenIn(ctx, "ie");
    std::map<InodeId, InodeId> volumes;
    for (const Written& one : written)
        if (const auto key = keyIn<Inodes>(one.key)) {
            const InodeId volume = inodeChanged(ctx, key->inode, one.fresh);
            if (one.there && key->inode.isDirectory()) volumes.emplace(key->inode, volume);
        }
    for (const Written& one : written)
        if (const auto entry = keyIn<Entries>(one.key)) entryChanged(ctx, *entry, volumes);
}

void keepContentOf(Context& ctx, InodeId id) {
    if (!inUse(ctx.rows)) return;
    const std::optional<Inode> row = Inodes::get(ctx.rows.base(), {id});
    if (!row || !hasRowsOfItsOwn(*row)) return;
    const std::optional<Inode> before = shown(row->volume, id, row);
    if (Slot slot(ctx, row->volume, Inodes::at({id})); before && slot.isFree()) saveInode(ctx, slot, id, before);
}

bool outlives(Context& ctx, ContentId content, u64 stored) {
    std::optional<KeptContentRow> kept = inUse(ctx.rows) ? KeptContents::get(ctx.rows, {content}) : std::nullopt;
    if (!kept) return false;
    kept->ended = stored;
    KeptContents::put(ctx.rows, {content}, *kept);
    countKept(ctx, kept->volume, stored);
    return true;
}

ContentSaver::ContentSaver(Context& ctx, InodeId id, const Inode& inode)
    : ctx_(ctx), content_(inode.content), volume_(inode.volume) {
    if (!inUse(ctx.rows)) return;
    keepContentOf(ctx, id);
    kept_ = KeptContents::get(ctx.rows, {content_}).value_or(KeptContentRow{}).inodes > 0;
}

void ContentSaver::saveSpan(const SpanRecord& old) {
    if (!kept_) return;
    Slot slot(ctx_, volume_, SpanRows::at({content_, old.offset}));
    if (!slot.isFree()) return;
    KeptContentRow kept = KeptContents::get(ctx_.rows, {content_}).value_or(KeptContentRow{});
    SpanRecord bare = old;
    bare.blocks.clear();
    bare.repeats = false;
    slot.fill({Bytes{bytesOfRow(bare)}, content_, keepSpan(ctx_, content_, kept, old)});
    kept.rows++;
    KeptContents::put(ctx_.rows, {content_}, kept);
}

void ContentSaver::finish() {
    if (!kept_) return;
    KeptContentRow kept = KeptContents::get(ctx_.rows, {content_}).value_or(KeptContentRow{});
    const std::string own = SmallContents::at({content_}).substr(1); // The keys of all these tables begin with the content.
    for (const auto& [key, there, _] : writtenIn(ctx_, "sPWfB")) {
        const auto span = keyIn<SpanRows>(key);
        if (key.compare(1, own.size(), own) != 0 || (span && isKept(span->offset))) continue;
        Slot slot(ctx_, volume_, key);
        if (!slot.isFree()) {
            if (!there && slot.forgetIfTransient()) kept.rows--;
            continue;
        }
        // saveSpan() has saved the erased rows with blocks. Of this one, only `repeats` has changed.
        if (span && !SpanRows::get(ctx_.rows.base(), *span).value_or(SpanRecord{}).geometry.hole()) continue;
        std::optional<std::string> before = ctx_.rows.base().get(key);
        if (before == ctx_.rows.get(key)) continue;
        slot.fill({before ? std::optional(Bytes{std::move(*before)}) : std::nullopt, content_, 0});
        kept.rows++;
    }
    KeptContents::put(ctx_.rows, {content_}, kept);
}

} // namespace skua::shard::snapshots
