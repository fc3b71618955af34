// Editing and folding the current content.
//
//   before   |  A  |   B   |     C     |  hole   |        size
//   puts           [   X   ]   [ Y ]     [ Z ]
//   after    |  A  |   X   | C | Y | C |h| Z | h |        B waits kSafeAge, then it is garbage
//
// A put span takes the place of the spans and patches that it covers. What is beyond the new size goes. Blocks are replaced when
// their last row is gone.
#include <algorithm>
#include "core/base/probe.h"
#include "core/data/geometry.h"
#include "shard/content/contents.h"
#include "shard/content/patches.h"
#include "shard/content/reservations.h"
#include "shard/content/small_contents.h"
#include "shard/content/span_rows.h"
#include "shard/snapshots/kept_spans.h"
#include "shard/snapshots/saving.h"

namespace skua::shard::contents {
namespace {

struct Range {
    u64 from = 0, to = 0;
};

// What of `whole` is not in any of the puts, which are in order and do not overlap.
std::vector<Range> without(Range whole, const std::vector<SpanWithProofs>& puts) {
    std::vector<Range> left;
    auto p = std::partition_point(puts.begin(), puts.end(), [&](const SpanWithProofs& s) { return s.span.end() <= whole.from; });
    for (; p != puts.end() && p->span.offset < whole.to; ++p) {
        if (p->span.offset > whole.from) left.push_back({whole.from, p->span.offset});
        whole.from = p->span.end();
    }
    if (whole.from < whole.to) left.push_back(whole);
    return left;
}

// Adds the old spans that overlap [from, to); false: too many.
bool touch(const store::Reader& rows, ContentId content, Range range, std::map<u64, SpanRecord>& touched) {
    if (range.from >= range.to) return true;
    const auto first = spanAt(rows, content, range.from);
    const u64 start = first ? first->offset : range.from;
    SpanRows::scan(
        rows, ContentPrefix{content},
        [&](const SpanKey& key, const SpanRecord& s) {
            if (key.offset >= range.to) return false;
            touched.emplace(key.offset, s);
            return touched.size() <= kMostReplaced;
        },
        SpanKey{content, start});
    return touched.size() <= kMostReplaced;
}

// What an edit or a fold does to the spans of a content.
struct Reshape {
    ContentId content;
    ReservationId reservation;
    const std::vector<SpanWithProofs>& puts;
    u64 old_end = 0, new_end = 0; // of the spans
    bool cuts = false;
};

Result<> checkPuts(const Reshape& change) {
    if (change.puts.size() > (change.cuts ? kMostSpansPerEdit : kMaxSpansPerCommit))
        return Error(Code::Invalid, "too many spans in one request: edit in steps");
    u64 end = 0;
    for (const SpanWithProofs& s : change.puts) {
        TRY_OK(checkSpan(change.content, change.reservation, s.span));
        if (s.span.offset < end) return Error(Code::Invalid, "the spans to put are not in order, or overlap");
        end = s.span.end();
    }
    if (end > change.new_end) return Error(Code::Invalid, "a span to put goes beyond the new size");
    if (change.new_end > change.old_end && !without({change.old_end, change.new_end}, change.puts).empty())
        return Error(Code::Invalid, "bytes between the old end and the new size are in no span: put a hole");
    return Ok{};
}

Result<> useNewBlocks(Context& ctx, const Reshape& change) {
    const std::vector<BlockId> ids = idsOf(change.puts);
    if (ids.empty()) return Ok{};
    TRY_OK(reservations::use(ctx, change.reservation));
    return reservations::useBlocks(ctx, change.reservation, change.content, ids);
}

// Each of `gone` was the row that counted its blocks. The first row that still has them takes over, or a snapshot; else they are
// replaced.
void handOver(Context& ctx, ContentId content, const std::vector<SpanRecord>& gone, SpanRowsOf& rows) {
    std::vector<BlockRef> replaced;
    u64 bytes = 0;
    for (const SpanRecord& old : gone) {
        std::vector<SpanRecord> left = old.partial() ? rowsOfBlocks(ctx.rows, content, old) : std::vector<SpanRecord>();
        if (left.empty()) {
            if (snapshots::takeOver(ctx, content, old)) continue;
            addPresent(old, replaced);
            bytes += geometry::storedBytes(old.geometry, old.length);
            continue;
        }
        rows.erase(left.front());
        left.front().repeats = false;
        rows.put(left.front());
    }
    deferErasure(ctx, content, replaced, bytes);
}

// Returns by how many bytes the spans with data have grown, modulo 2^64.
Result<u64> reshape(Context& ctx, const Reshape& change, snapshots::ContentSaver& saver) {
    TRY_OK(checkPuts(change));
    std::map<u64, SpanRecord> touched;
    bool bounded = touch(ctx.rows, change.content, {change.new_end, change.old_end}, touched);
    for (const SpanWithProofs& s : change.puts)
        bounded = bounded && touch(ctx.rows, change.content, {s.span.offset, std::min(s.span.end(), change.old_end)}, touched);
    if (!bounded) return Error(Code::TooLarge, "replaces too many spans at once: cut the file in steps, or write a new content");

    SpanRowsOf rows(ctx, change.content);
    std::vector<SpanRecord> gone;
    for (auto& [offset, old] : touched) {
        const bool has_data = !old.geometry.hole();
        if (has_data) saver.saveSpan(old);
        rows.erase(old);
        for (const Range& rest : without({old.offset, std::min(old.end(), change.new_end)}, change.puts)) {
            if (rest.from >= rest.to) continue;
            if (has_data && !change.cuts)
                return Error(Code::Invalid,
                             "the span at " + std::to_string(offset) + " is covered in part: put all of it, cut at the new size");
            rows.put(old.cut(rest.from, rest.to));
            old.repeats = has_data;
        }
        if (has_data && !old.repeats) gone.push_back(old);
    }
    TRY_OK(useNewBlocks(ctx, change));
    for (const SpanWithProofs& s : change.puts) rows.put(s.span);
    handOver(ctx, change.content, gone, rows);
    rows.finish();
    return rows.stored();
}

Error editedMeanwhile() {
    PROBE("an edit's base is not current any more");
    return Error(Code::Conflict, "the file was edited meanwhile: read it again and lay your bytes over");
}

// A recovery may have lost edits, so a number from before it says nothing about the edits after it.
bool comesBefore(const Context& ctx, Generation earlier, Generation current) {
    const Generation least = Raised::get(ctx.rows, {}).value_or(RaisedRow{}).least;
    return earlier <= current && (earlier >= least || current < least);
}

Generation nextGeneration(const Context& ctx, const Inode& inode) {
    return std::max(Generation{inode.generation.value + 1}, Raised::get(ctx.rows, {}).value_or(RaisedRow{}).least);
}

// Appends come by the thousands, so they share one hole.
void growByHole(Context& ctx, ContentId content, u64 old_size, u64 new_size) {
    SpanRecord hole;
    hole.offset = old_size;
    if (const auto last = old_size > 0 ? spanAt(ctx.rows, content, old_size - 1) : std::nullopt; last && last->geometry.hole())
        hole.offset = last->offset;
    hole.hole_length = new_size - hole.offset;
    SpanRows::put(ctx.rows, {content, hole.offset}, hole);
}

Result<> patchSmall(Context& ctx, const EditContent& op, u64 size, Inode& inode) {
    if (size > kMaxInline) return Error(Code::TooLarge, "more inline bytes than 64 KiB: write blocks");
    TRY(std::optional<Bytes> bytes, small::bytesOf(ctx.rows, inode));
    bytes->value.resize(size);
    for (const Patch& patch : op.patches) bytes->value.replace(patch.offset, patch.bytes.value.size(), patch.bytes.value);
    inode.generation = nextGeneration(ctx, inode);
    inode.size = inode.stored = size;
    small::set(ctx, inode, bytes);
    return Ok{};
}

Result<EditContent::Reply> editByPatches(Context& ctx, const EditContent& op, Inode& inode) {
    const u64 size = op.keeps_size ? inode.size : op.size;
    const bool current = op.base == inode.generation;
    if (!current && (!op.keeps_size || small::is(inode) || !comesBefore(ctx, op.base, inode.generation)))
        return editedMeanwhile();
    PatchesOf patches(ctx, inode);
    if (!current && !patches.onlyPatchedSince(op.base)) return editedMeanwhile();
    if (op.inline_bytes || !op.spans.empty() || size < inode.size)
        return Error(Code::Invalid, "an edit with patches cannot also replace spans or shorten the file");
    TRY_OK(checkPatches(op.patches, size));
    if (small::is(inode)) {
        TRY_OK(patchSmall(ctx, op, size, inode));
        return EditContent::Reply{};
    }
    inode.generation = nextGeneration(ctx, inode);
    TRY(const u32 fullest, patches.add(op.patches, op.base));
    if (size > inode.size) growByHole(ctx, op.content, inode.size, size);
    inode.size = size;
    patches.finish(0);
    return EditContent::Reply{{}, patches.pages(), fullest};
}

Result<EditContent::Reply> editBySpans(Context& ctx, const EditContent& op, Inode& inode, snapshots::ContentSaver& saver) {
    if (op.inline_bytes) {
        if (!op.spans.empty()) return Error(Code::Invalid, "inline bytes and spans at once");
        TRY_OK(checkInline(*op.inline_bytes, op.size));
    }
    const bool was_small = small::is(inode);
    const u64 old_end = was_small ? 0 : inode.size, new_end = op.inline_bytes ? 0 : op.size;
    PatchesOf patches(ctx, inode);
    const Reshape change{op.content, op.reservation, op.spans, old_end, new_end, op.cuts || patches.any()};
    TRY(const u64 more, reshape(ctx, change, saver));
    inode.generation = nextGeneration(ctx, inode);
    inode.size = op.size;
    for (const SpanWithProofs& s : op.spans) patches.remove(s.span.offset, s.span.end(), inode.generation);
    patches.remove(new_end, old_end, inode.generation);
    patches.reshaped();
    // Readers of spans name the generation; readers of inline bytes do not.
    if (!op.inline_bytes || !was_small) patches.finish(more);
    if (op.inline_bytes) inode.stored = op.size;
    small::set(ctx, inode, op.inline_bytes);
    return EditContent::Reply{};
}

} // namespace

Result<EditContent::Reply> edit(Context& ctx, const EditContent& op, Inode& inode) {
    if (inode.content != op.content || (op.patches.empty() && inode.generation != op.base)) return editedMeanwhile();
    if (op.size > kMaxFileSize) return Error(Code::TooLarge, "a file has at most 2^60 bytes");
    snapshots::ContentSaver saver(ctx, op.inode, inode);
    auto reply = op.patches.empty() ? editBySpans(ctx, op, inode, saver) : editByPatches(ctx, op, inode);
    if (reply) saver.finish();
    return reply;
}

Result<> fold(Context& ctx, const FoldContent& op, Inode& inode) {
    if (op.spans.empty()) return Error(Code::Invalid, "a fold needs spans");
    if (inode.content != op.content || small::is(inode) || !comesBefore(ctx, op.seen, inode.generation)) return editedMeanwhile();
    PatchesOf patches(ctx, inode);
    if (!patches.onlyPatchedSince(op.seen, op.spans.front().span.offset, op.spans.back().span.end())) return editedMeanwhile();
    const Reshape change{op.content, op.reservation, op.spans, inode.size, inode.size, true};
    snapshots::ContentSaver saver(ctx, op.inode, inode);
    TRY(const u64 more, reshape(ctx, change, saver));
    for (const SpanWithProofs& s : op.spans) patches.remove(s.span.offset, s.span.end(), op.seen);
    patches.folded(op.seen);
    patches.finish(more);
    saver.finish();
    return Ok{};
}

} // namespace skua::shard::contents
