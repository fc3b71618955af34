// Patches: small edits that the shard keeps as rows, over the spans of a content (docs/internals/architecture.md, "How a file is
// edited").
//
//   patches        xx     x xxx                xxxx      one row for each page that has any
//   spans     |     A       |    B    |     hole     |   always cover 0..size
//   windows   |         16 MiB        |  ...             one row for each that has patched pages
//
// A patch is any range of bytes, so a client reads nothing to make one. Clients fold patches into spans (client/data/folds.h).
#pragma once

#include "shard/context.h"

namespace skua::shard {

// Changes the patches of an inode's current content. finish() stores its EditedRow, and sets `stored` in the inode.
class PatchesOf {
public:
    // The caller gives the inode its new generation before it calls add(), and its new size before finish().
    PatchesOf(Context& ctx, Inode& inode);

    u32 pages() const { return row_.patched_pages; }
    bool any() const { return pages() > 0 || row_.folded != Generation{}; } // it has patches, or has had them
    // Every change after that generation is a patch that is still there: in the whole content, or in [from, to).
    bool onlyPatchedSince(Generation seen) const;
    bool onlyPatchedSince(Generation seen, u64 from, u64 to) const;

    // Returns the pages of the fullest window that it has touched. Conflict: one of the pages was patched after `base`.
    Result<u32> add(const std::vector<Patch>& patches, Generation base);
    // Spans have replaced [from, to) as of generation `seen`. Pages that were patched later stay.
    void remove(u64 from, u64 to, Generation seen);
    void reshaped() { row_.reshaped = {}; }
    void folded(Generation seen) { row_.folded = std::max(row_.folded, seen); }
    void finish(u64 more_span_bytes);

private:
    Context& ctx_;
    Inode& inode_;
    EditedRow row_;
};

// Of a request: in order, not empty, within the file, and at most kMostPagesPerEdit pages.
Result<> checkPatches(const std::vector<Patch>& patches, u64 size);
// Patches may lie over data or over holes, and only a fold finds out which. Until then, this may be too much for a sparse file.
inline u64 storedWithPatches(const EditedRow& row, u64 size) { return std::min(size, row.span_bytes + row.patch_bytes); }
// Returns the patches over `spans`, around and behind `from`. Cuts `spans` to what about `pages` pages cover, and then sets
// `more`.
std::vector<Patch> readPatches(const store::Reader&, ContentId, u64 from, u32 pages, std::vector<SpanRecord>& spans, bool& more);
// No patch is in a page of a hole that has no patches yet.
bool onlyOverwrite(const store::Reader&, ContentId, const std::vector<Patch>&);
// Removes some patches of a content whose spans are gone. True: more are left.
bool erasePatches(Context&, ContentId);

} // namespace skua::shard
