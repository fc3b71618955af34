#include "shard/check/snapshot_rows.h"

#include <fmt/format.h>
#include "shard/content/contents.h"
#include "shard/content/small_contents.h"
#include "shard/snapshots/kept_spans.h"
#include "shard/snapshots/view.h"

namespace skua::shard::invariants {

namespace {

// It looks at the first and the last span only, because a step is bounded.
bool hasItsBytes(const store::Reader& view, const Inode& file) {
    if (small::is(file)) return small::bytesOf(view, file).has_value();
    if (file.size == 0) return true;
    const auto last = contents::spanAt(view, file.content, file.size - 1);
    return SpanRows::has(view, {file.content, 0}) && last && last->end() == file.size &&
           contents::generationOf(view, file.content) == file.generation;
}

} // namespace

void checkRow(const store::Reader& rows, const SavedKey& key, const SavedRow& row, Problems& out) {
    const auto bad = [&](std::string_view why) {
        out.push_back(fmt::format("snapshot {}: a saved row of table {} {}", key.snapshot().value, key.key().substr(0, 1), why));
    };
    const auto snapshot = Snapshots::get(rows, {key.volume, key.snapshot()});
    if (!snapshot) return bad("has outlived its snapshot");
    if (!ChangedKeys::has(rows, {key.volume, key.snapshot(), std::string(key.key())})) bad("is not listed as a change");
    if (!row.keeps.none() && !KeptContents::has(rows, {row.keeps})) bad(fmt::format("has lost content {}", row.keeps.value));
    if (row.place != 0 && !SpanRows::has(rows, {row.keeps, row.place})) bad("has lost its blocks");
    const auto inode = keyIn<Inodes>(key.key());
    if (!inode || !inode->inode.isFile() || snapshot->deleted) return;
    const snapshots::View view(rows, key.volume, key.snapshot());
    if (const auto file = Inodes::get(view, *inode); file && !hasItsBytes(view, *file))
        bad(fmt::format("lacks the bytes of inode {}", inode->inode.value));
}

void checkRow(const store::Reader& rows, const ChangeKey& key, const Nothing& /*row*/, Problems& out) {
    if (!SavedRows::has(rows, SavedKey::of(key.volume, key.key, key.snapshot)))
        out.push_back(fmt::format("snapshot {} lists a change, and has not saved the row", key.snapshot.value));
}

void checkRow(const store::Reader& rows, const KeptSpanKey& key, const KeptSpanRow& row, Problems& out) {
    std::optional<SpanRecord> span = SpanRows::get(rows, {key.content, key.place});
    bool fine = span && span->repeats == row.current && KeptContents::has(rows, {key.content});
    if (fine) {
        span->offset = key.origin;
        fine = row.current == !rowsOfBlocks(rows, key.content, *span).empty();
    }
    if (!fine)
        out.push_back(
            fmt::format("content {}: the blocks that snapshots keep at {} are not counted once", key.content.value, key.origin));
}

} // namespace skua::shard::invariants
