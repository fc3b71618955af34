#include "shard/content/patches.h"

#include <algorithm>
#include <map>
#include "core/base/probe.h"
#include "shard/content/contents.h"
#include "shard/content/small_contents.h"

namespace skua::shard {

namespace {

constexpr u32 kFewestPagesRead = 16, kMostPagesRead = 256, kPagesErasedAtOnce = 64;

PageKey pageAt(ContentId content, u64 offset) { return {content, offset / kPatchWindow, offset / kPage}; }

// The first windows that overlap [from, to).
Rows<Windows> windowsIn(const store::Reader& rows, ContentId content, u64 from, u64 to, std::size_t most) {
    const auto within = [&](const WindowKey& key) { return key.window * kPatchWindow < to; };
    const WindowKey first{content, from / kPatchWindow};
    return collectRowsWhile<Windows>(rows, ContentPrefix{content}, within, {.from = first, .most = most});
}

// Visits the patched pages of one window that overlap [from, to), while `visit` returns true.
template <class Visit>
void eachPage(const store::Reader& rows, WindowKey window, u64 from, u64 to, const Visit& visit) {
    const auto within = [&](const PageKey& key, const PatchedPage& page) { return key.page * kPage < to && visit(key, page); };
    PatchedPages::scan(rows, window, within, PageKey{window.content, window.window, from / kPage});
}

void appendPatch(std::vector<Patch>& to, Patch patch) {
    if (!to.empty() && to.back().end() == patch.offset) to.back().bytes.value += patch.bytes.value;
    else to.push_back(std::move(patch));
}

void appendWithin(std::vector<Patch>& out, const std::vector<Patch>& patches, u64 from, u64 to) {
    for (const Patch& patch : patches)
        if (patch.offset < to && patch.end() > from) appendPatch(out, patch.cut(from, to));
}

// The page has `with`, or no patch, in [from, to) from now on. Returns how many bytes it has more, modulo 2^64.
u64 replaceIn(PatchedPage& page, u64 from, u64 to, const Patch* with) {
    std::vector<Patch> after;
    appendWithin(after, page.patches, 0, from);
    if (with) appendPatch(after, with->cut(from, to));
    appendWithin(after, page.patches, to, kMaxFileSize);
    u64 more = 0;
    for (const Patch& patch : after) more += patch.bytes.value.size();
    for (const Patch& patch : page.patches) more -= patch.bytes.value.size();
    page.patches = std::move(after);
    return more;
}

} // namespace

PatchesOf::PatchesOf(Context& ctx, Inode& inode) : ctx_(ctx), inode_(inode), row_{inode.generation} {
    if (small::is(inode)) return;
    row_ = Edited::get(ctx.rows, {inode.content}).value_or(row_);
    if (pages() == 0) row_.span_bytes = inode.stored;
}

bool PatchesOf::onlyPatchedSince(Generation seen) const { return row_.lastReshaped() <= seen && row_.folded <= seen; }

bool PatchesOf::onlyPatchedSince(Generation seen, u64 from, u64 to) const {
    if (onlyPatchedSince(seen)) return true;
    if (from / kPatchWindow != (to - 1) / kPatchWindow) return false;
    const auto window = Windows::get(ctx_.rows, {inode_.content, from / kPatchWindow});
    return window && window->since <= seen;
}

Result<u32> PatchesOf::add(const std::vector<Patch>& patches, Generation base) {
    const Generation now = inode_.generation;
    // After a recovery, readers may have generations that were lost.
    row_.reshaped = now.value == row_.generation.value + 1 ? row_.lastReshaped() : Generation{};
    std::map<u64, u32> new_pages; // by window
    for (const Patch& patch : patches)
        for (u64 at = patch.offset, end = 0; at < patch.end(); at = end) {
            const PageKey key = pageAt(inode_.content, at);
            end = std::min(patch.end(), (key.page + 1) * kPage);
            PatchedPage page = PatchedPages::get(ctx_.rows, key).value_or(PatchedPage{});
            if (page.generation > base && page.generation != now)
                return Error(Code::Conflict, "another edit has changed the same page of the file");
            new_pages[key.window] += page.patches.empty();
            page.generation = now;
            row_.patch_bytes += replaceIn(page, at, end, &patch);
            PatchedPages::put(ctx_.rows, key, page);
        }
    u32 fullest = 0;
    for (const auto& [number, added] : new_pages) {
        WindowRow window = Windows::get(ctx_.rows, {inode_.content, number}).value_or(WindowRow{0, now});
        window.pages += added;
        row_.patched_pages += added;
        if (added > 0) Windows::put(ctx_.rows, {inode_.content, number}, window);
        fullest = std::max(fullest, window.pages);
    }
    if (pages() > kMostPatchedPages) return Error(Code::TooLarge, "the file has too many patches; write blocks instead");
    return fullest;
}

void PatchesOf::remove(u64 from, u64 to, Generation seen) {
    if (pages() == 0 || from >= to) return;
    for (auto& [at, window] : windowsIn(ctx_.rows, inode_.content, from, to, kMostPatchedPages)) {
        std::vector<std::pair<PageKey, PatchedPage>> changed;
        eachPage(ctx_.rows, at, from, to, [&](const PageKey& key, const PatchedPage& page) {
            if (page.generation <= seen) row_.patch_bytes += replaceIn(changed.emplace_back(key, page).second, from, to, nullptr);
            else PROBE("a fold keeps a later patch");
            return true;
        });
        for (const auto& [key, page] : changed) {
            if (page.patches.empty()) PatchedPages::erase(ctx_.rows, key);
            else PatchedPages::put(ctx_.rows, key, page);
            window.pages -= page.patches.empty();
            row_.patched_pages -= page.patches.empty();
        }
        window.since = std::max(window.since, seen);
        if (window.pages == 0) Windows::erase(ctx_.rows, at);
        else Windows::put(ctx_.rows, at, window);
    }
}

void PatchesOf::finish(u64 more_span_bytes) {
    row_.generation = inode_.generation;
    row_.span_bytes += more_span_bytes;
    inode_.stored = storedWithPatches(row_, inode_.size);
    if (pages() == 0) row_.span_bytes = 0;
    Edited::put(ctx_.rows, {inode_.content}, row_);
}

Result<> checkPatches(const std::vector<Patch>& patches, u64 size) {
    u64 end = 0, pages = 0;
    for (const Patch& patch : patches) {
        if (patch.bytes.value.empty() || patch.offset < end || patch.offset > size || patch.end() > size)
            return Error(Code::Invalid, "patches must be in order, not empty, and within the file");
        end = patch.end();
        pages += (end - 1) / kPage - patch.offset / kPage + 1;
    }
    if (pages > kMostPagesPerEdit) return Error(Code::TooLarge, "an edit patches at most 64 pages; write blocks instead");
    return Ok{};
}

std::vector<Patch> readPatches(const store::Reader& rows, ContentId content, u64 from, u32 pages, std::vector<SpanRecord>& spans,
                               bool& more) {
    std::vector<Patch> patches;
    if (spans.empty() || Edited::get(rows, {content}).value_or(EditedRow{}).patched_pages == 0) return patches;
    // Beginning a little earlier helps programs that read backwards. The fewest pages still reach `from`.
    constexpr u64 kAround = u64{kFewestPagesRead} * kPage;
    from = std::max(from / kAround * kAround, spans.front().offset);
    u64 to = spans.back().end();
    u32 left = std::clamp(pages, kFewestPagesRead, kMostPagesRead);
    // The first window may have no page behind `from`, and one more page shows where to cut.
    for (const auto& [window, _] : windowsIn(rows, content, from, to, left + 2)) {
        if (window.window * kPatchWindow >= to) break;
        eachPage(rows, window, from, to, [&](const PageKey& key, const PatchedPage& page) {
            if (left == 0) {
                to = key.page * kPage;
                more = true;
                return false;
            }
            left--;
            appendWithin(patches, page.patches, from, to);
            return true;
        });
    }
    while (spans.back().offset >= to) spans.pop_back();
    spans.front() = spans.front().cut(from, to);
    spans.back() = spans.back().cut(from, to);
    return patches;
}

bool onlyOverwrite(const store::Reader& rows, ContentId content, const std::vector<Patch>& patches) {
    for (const Patch& patch : patches)
        for (u64 at = patch.offset; at < patch.end(); at = (at / kPage + 1) * kPage) {
            const auto span = contents::spanAt(rows, content, at);
            if (!span || (span->geometry.hole() && !PatchedPages::has(rows, pageAt(content, at)))) return false;
        }
    return true;
}

bool erasePatches(Context& ctx, ContentId content) {
    const auto windows = windowsIn(ctx.rows, content, 0, kMaxFileSize, kPagesErasedAtOnce);
    std::size_t left = kPagesErasedAtOnce;
    for (const auto& [window, _] : windows) {
        left -= eraseRows<PatchedPages>(ctx.rows, window, left);
        if (left == 0) return true;
        Windows::erase(ctx.rows, window);
    }
    return windows.size() == kPagesErasedAtOnce;
}

} // namespace skua::shard
