#include "client/data/edit_plan.h"

namespace skua::client {

namespace {

constexpr u64 kBridgedGap = 32u << 10, kShortSpan = 1u << 20;
constexpr std::size_t kMostPiecesInAWindow = 256;
constexpr u64 kWindow = shard::kPatchWindow;

using DataRows = std::vector<SpanRecord>; // in order, without holes

Task<Result<DataRows>> dataRowsIn(FileReader& base, const Ranges& ranges) {
    DataRows rows;
    u64 at = 0;
    for (const auto& range : ranges)
        for (at = std::max(at, range.first); at < std::min(range.second, base.size());) {
            CO_TRY(const SpanRecord* span, co_await base.spanAt(at));
            if (!span->geometry.hole()) rows.push_back(span->cut(rows.empty() ? 0 : rows.back().end(), base.size()));
            at = span->end();
        }
    co_return rows;
}

// An edit of up to 64 spans is one commit (docs/internals/consistency.md), at however many places it changes them.
void joinForOneCommit(EditPlan& plan) {
    Ranges spans;
    for (const auto& [from, to] : plan.changed) spans.add(from / plan.full_span, (to - 1) / plan.full_span + 1);
    if (spans.bytes() > kMaxSpansPerCommit) return;
    for (u64 gap = kBridgedGap; plan.changed.count() > shard::kMostSpansPerEdit / 2; gap += gap / 4) plan.changed.bridge(gap);
}

void addShortTail(EditPlan& plan, const DataRows& rows) {
    if (plan.changed.count() == 0 || std::prev(plan.changed.end())->second != plan.size) return;
    const u64 tail = std::prev(plan.changed.end())->first;
    for (const SpanRecord& row : rows)
        if (row.offset < tail && row.end() >= tail && row.end() < plan.size && row.length <= kShortSpan)
            plan.changed.add(row.offset, tail);
}

void addFragmentedWindows(EditPlan& plan, const DataRows& rows) {
    std::map<u64, std::size_t> pieces; // by window; only those in which a change begins
    for (const auto& [from, _] : plan.changed) pieces[from / kWindow] += 2;
    for (const SpanRecord& row : rows)
        if (const auto at = pieces.find(row.offset / kWindow); at != pieces.end()) at->second += row.bytes() < plan.full_span;
    for (const SpanRecord& row : rows)
        for (auto at = pieces.lower_bound(row.offset / kWindow); at != pieces.end() && at->first * kWindow < row.end(); ++at)
            if (at->second > kMostPiecesInAWindow)
                plan.changed.add(std::max(row.offset, at->first * kWindow), std::min(row.end(), (at->first + 1) * kWindow));
}

void addHiddenSpans(EditPlan& plan, const DataRows& rows) {
    struct Share {
        u64 before = 0, after = 0;
    };
    const auto idOf = [](const SpanRecord& row) { return std::ranges::max(row.blocks, {}, &BlockRef::id).id; };
    std::map<BlockId, Share> visible;
    for (const SpanRecord& row : rows) {
        const u64 end = std::clamp(plan.size, row.offset, row.end());
        visible[idOf(row)].before += row.bytes();
        visible[idOf(row)].after += end - row.offset - plan.changed.bytesIn(row.offset, end);
    }
    for (const SpanRecord& row : rows)
        if (const Share share = visible[idOf(row)]; share.after < share.before && (!plan.cuts || share.after < row.length / 2))
            plan.changed.add(row.offset, row.end());
}

} // namespace

Task<Result<Ranges>> rangesToWrite(FileReader& base, EditPlan plan) {
    plan.changed.bridge(kBridgedGap);
    joinForOneCommit(plan);
    Ranges around;
    const auto addWindowAt = [&](u64 offset) { around.add(offset / kWindow * kWindow, (offset / kWindow + 1) * kWindow); };
    for (const auto& range : plan.changed) {
        addWindowAt(range.first);
        addWindowAt(range.second - 1);
    }
    if (plan.size < base.size()) addWindowAt(plan.size);
    CO_TRY(DataRows rows, co_await dataRowsIn(base, around));
    for (const SpanRecord& row : rows) around.add(row.origin(), row.origin() + row.length);
    CO_TRY(rows, co_await dataRowsIn(base, around));
    addShortTail(plan, rows);
    if (plan.cuts) addFragmentedWindows(plan, rows);
    addHiddenSpans(plan, rows);
    plan.changed.remove(plan.size, kMaxFileSize);
    co_return std::move(plan.changed);
}

} // namespace skua::client
