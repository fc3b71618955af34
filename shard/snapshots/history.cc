#include "shard/snapshots/history.h"

#include "core/data/geometry.h"
#include "shard/content/contents.h"
#include "shard/names/expiry.h"
#include "shard/snapshots/kept_spans.h"
#include "shard/snapshots/saving.h"
#include "shard/snapshots/view.h"

namespace skua::shard::snapshots {

namespace {

constexpr u32 kRowsPerStep = 128, kBulkPerRow = 8;

const Error kOver(Code::Expired, "this attempt to take a snapshot is over");

// After a change of the volume's rows in Snapshots; `more` is their difference in number, modulo 2^64.
void recount(Context& ctx, InodeId volume, u64 more) {
    HistoryRow history = historyOf(ctx.rows, volume);
    history.newest = {};
    history.passing.clear();
    forEachRow<Snapshots>(ctx.rows, VolumeKey{volume}, [&](const SnapshotKey& key, const SnapshotRow& row) {
        if (row.deleted) history.passing.push_back(key.snapshot);
        else history.newest = key.snapshot, history.passing.clear();
    });
    Histories::put(ctx.rows, {volume}, history);
    const u64 all = AnySnapshots::get(ctx.rows, {}).value_or(AnySnapshotsRow{}).snapshots + more;
    if (all == 0) AnySnapshots::erase(ctx.rows, {});
    else AnySnapshots::put(ctx.rows, {}, {all});
}

// A name that an undelete has brought back may still be waiting to count at the shard of its inode.
bool owesLinks(const store::Reader& rows) {
    const auto adds_link = [](const OutboxKey&, const OutboxRow& row) { return std::get<CountLinks>(row.message).nlink > 0; };
    return anyRow<Outbox>(rows, Outbox::All{}, adds_link);
}

// One bounded step of a deletion.
class Deletion {
public:
    Deletion(Context& ctx, const SnapshotKey& deleted) : ctx_(ctx), volume_(deleted.volume) {
        for (const SnapshotId other : snapshotsOf(ctx.rows, volume_))
            if (other < deleted.snapshot) older_ = other;
    }

    void passOnOrErase(const ChangeKey& change) {
        const auto saved = SavedRows::get(ctx_.rows, SavedKey::of(volume_, change.key, change.snapshot));
        const bool needed = saved && olderReads(change) && (change.key[0] == Inodes::kTable || olderShow(saved->keeps));
        eraseSaved(ctx_, change);
        if (needed) putSaved(ctx_, {volume_, older_, change.key}, *saved);
        else if (saved) release(change.key, *saved);
    }

    // A reader of the current file may still know these blocks, so they wait.
    void finish() {
        for (const auto& [content, freed] : freed_) deferErasure(ctx_, content, freed.blocks, freed.bytes);
    }

private:
    struct Freed {
        std::vector<BlockRef> blocks;
        u64 bytes = 0;
    };

    bool olderReads(const ChangeKey& change) const {
        if (older_ == SnapshotId{}) return false;
        SnapshotId first;
        eachSaved(ctx_.rows, volume_, change.key, older_, [&](SnapshotId at, const SavedRow&) { return first = at, false; });
        return first == change.snapshot;
    }

    // Whether a saved inode that older snapshots read names the content. The rows of a content change only after its inode is
    // saved, so the current inode does not count.
    bool olderShow(ContentId content) {
        if (content.none()) return true;
        if (std::exchange(lastContent_, content) == content) return lastShown_;
        lastShown_ = false;
        const InodeId inode = KeptContents::get(ctx_.rows, {content}).value_or(KeptContentRow{}).inode;
        eachSaved(ctx_.rows, volume_, Inodes::at({inode}), {}, [&](SnapshotId at, const SavedRow& row) {
            lastShown_ = row.keeps == content;
            return !lastShown_ && at < older_;
        });
        return lastShown_;
    }

    void release(const std::string& key, const SavedRow& saved) {
        countKept(ctx_, volume_, -saved.bytes());
        if (SpanRecord span; saved.place != 0 && saved.value && wire::decodeRow(saved.value->value, span))
            if (const auto last = releaseSpan(ctx_, {saved.keeps, span.origin(), saved.place})) {
                addPresent(*last, freed_[saved.keeps].blocks);
                freed_[saved.keeps].bytes += geometry::storedBytes(last->geometry, last->length);
                countKept(ctx_, volume_, -u64{last->length});
            }
        auto kept = saved.keeps.none() ? std::nullopt : KeptContents::get(ctx_.rows, {saved.keeps});
        if (!kept) return;
        kept->inodes -= key[0] == Inodes::kTable ? 1 : 0;
        if (--kept->rows > 0) return KeptContents::put(ctx_.rows, {saved.keeps}, *kept);
        KeptContents::erase(ctx_.rows, {saved.keeps});
        if (!kept->ended) return;
        countKept(ctx_, volume_, -*kept->ended);
        SmallContents::erase(ctx_.rows, {saved.keeps});
        contents::abandon(ctx_, saved.keeps);
    }

    Context& ctx_;
    const InodeId volume_;
    SnapshotId older_; // the next older snapshot that is not deleted
    ContentId lastContent_;
    bool lastShown_ = false;
    std::map<ContentId, Freed> freed_;
};

void fileStep(Context& ctx, const SnapshotKey& key) {
    expiry::file(ctx, Due::at(ctx.now.age), ExpiryKind::kDeletedSnapshot, key.volume.value, key.snapshot.value);
}

} // namespace

void continueDeletion(Context& ctx, const SnapshotKey& key) {
    const auto row = Snapshots::get(ctx.rows, key);
    if (!row) return;
    if (ctx.bulk >= kMostBulk) return fileStep(ctx, key);
    const ChangeKey next{key.volume, key.snapshot, row->next.value};
    const auto changes = collectRows<ChangedKeys>(ctx.rows, key, {.from = next, .most = kRowsPerStep});
    ctx.bulk += kBulkPerRow * static_cast<u32>(1 + changes.size());
    Deletion deletion(ctx, key);
    for (const auto& [change, _] : changes) deletion.passOnOrErase(change);
    deletion.finish();
    if (changes.size() == kRowsPerStep) {
        Snapshots::put(ctx.rows, key, {true, {changes.back().first.key}});
        return fileStep(ctx, key);
    }
    Snapshots::erase(ctx.rows, key);
    recount(ctx, key.volume, -u64{1});
}

std::vector<SnapshotId> snapshotsOf(const store::Reader& rows, InodeId volume, bool deleted) {
    std::vector<SnapshotId> all;
    forEachRow<Snapshots>(rows, VolumeKey{volume}, [&](const SnapshotKey& key, const SnapshotRow& row) {
        if (deleted || !row.deleted) all.push_back(key.snapshot);
    });
    return all;
}

Result<> freeze(Context& ctx, const Freeze& op) {
    HistoryRow history = historyOf(ctx.rows, op.volume);
    if (op.snapshot == history.attempt && history.frozen) return Ok{};
    if (op.snapshot <= history.attempt || op.snapshot == kPresent) return kOver;
    if (!op.volume.none() && isHere(ctx.config, op.volume) && !shown(op.volume, op.volume, Inodes::get(ctx.rows, {op.volume})))
        return Error(Code::NotFound, "there is no such volume");
    if (owesLinks(ctx.rows)) return Error(Code::Conflict, "a file that was undeleted has not been counted yet");
    history.attempt = op.snapshot;
    history.frozen = true;
    Histories::put(ctx.rows, {op.volume}, history);
    return Ok{};
}

Result<> cut(Context& ctx, const Cut& op) {
    if (Snapshots::has(ctx.rows, {op.volume, op.snapshot})) return Ok{};
    HistoryRow history = historyOf(ctx.rows, op.volume);
    if (op.snapshot != history.attempt || !std::exchange(history.frozen, false)) return kOver;
    Histories::put(ctx.rows, {op.volume}, history);
    Snapshots::put(ctx.rows, {op.volume, op.snapshot}, {});
    recount(ctx, op.volume, 1);
    return Ok{};
}

void drop(Context& ctx, const DropSnapshot& op) {
    if (HistoryRow history = historyOf(ctx.rows, op.volume); op.snapshot >= history.attempt) {
        history.attempt = op.snapshot;
        history.frozen = false;
        Histories::put(ctx.rows, {op.volume}, history);
    }
    const SnapshotKey key{op.volume, op.snapshot};
    if (const auto row = Snapshots::get(ctx.rows, key); !row || row->deleted) return;
    Snapshots::put(ctx.rows, key, {true, {}});
    recount(ctx, op.volume, 0);
    fileStep(ctx, key);
}

} // namespace skua::shard::snapshots
