// Saving: keeps the old value of each row that the newest snapshot shows and that a log entry changes.
//
// It compares the entry's writes with the rows before it, so an operation cannot forget a row. Inodes and entries are always
// saved. A saved inode keeps its content alive, and only then are the rows of that content saved, too. So removing or replacing a
// file saves none of its spans.
#pragma once

#include "shard/context.h"
#include "shard/snapshots/rows.h"

namespace skua::shard::snapshots {

inline bool inUse(const store::Reader& rows) { return AnySnapshots::has(rows, {}); }
inline bool isKeptContent(const store::Reader& rows, ContentId content) {
    return inUse(rows) && KeptContents::has(rows, {content});
}

// Called at the end of each log entry.
void saveNames(Context& ctx);
// Called before the inode's current content changes or ends.
void keepContentOf(Context& ctx, InodeId id);
// The content is about to die. True: it must stay, and dies when its last saved row goes.
bool outlives(Context& ctx, ContentId content, u64 stored);

// Saves what an edit or a fold changes. It is made before the first write.
class ContentSaver {
public:
    ContentSaver(Context& ctx, InodeId id, const Inode& inode);
    // Before a current row with blocks is erased.
    void saveSpan(const SpanRecord& old);
    // After the last write.
    void finish();

private:
    Context& ctx_;
    const ContentId content_;
    const InodeId volume_;
    bool kept_ = false;
};

// The two rows that a saved row consists of.
void putSaved(Context& ctx, const ChangeKey& change, const SavedRow& row);
void eraseSaved(Context& ctx, const ChangeKey& change);
// Adds to HistoryRow::kept_bytes, modulo 2^64.
void countKept(Context& ctx, InodeId volume, u64 bytes);

} // namespace skua::shard::snapshots
