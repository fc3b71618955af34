#include "shard/content/block_search.h"

#include <algorithm>

namespace skua::shard::contents {

namespace {

constexpr u64 kSpansOutOfOrder = 64; // A writer has many spans under way, and a block that it sends again gets a later id.
constexpr u64 kAllSpans = ~u64{0};

struct Position {
    u64 offset = 0, length = 0; // of a span
    BlockId least;              // of its blocks; repair gives later ids
};

// The first span with blocks that begins at `offset` or shortly behind it.
std::optional<Position> positionFrom(const store::Reader& rows, ContentId content, u64 offset) {
    std::optional<Position> found;
    u64 left = kSpansOutOfOrder;
    const auto look = [&](const SpanKey&, const SpanRecord& span) {
        for (const BlockRef& b : span.blocks)
            if (b.service.value != 0 && (!found || b.id < found->least))
                found = {span.offset, std::max<u64>(span.length, 1), b.id};
        return !found && --left > 0;
    };
    SpanRows::scan(rows, ContentPrefix{content}, look, SpanKey{content, offset});
    return found;
}

// The last span from `at` on that was begun before the block, if the ids rise with the offsets.
Position lastBefore(const store::Reader& rows, Position at, const BlockId& block) {
    const auto advance = [&](u64 step) {
        const auto next = step <= kMaxFileSize ? positionFrom(rows, block.content, at.offset + step) : std::nullopt;
        if (!next || block < next->least) return false;
        at = *next;
        return true;
    };
    const u64 least_step = at.length;
    u64 step = least_step;
    while (advance(step)) step *= 2;
    for (step /= 2; step >= least_step; step /= 2) advance(step);
    return at;
}

} // namespace

void findBlocks(const store::Reader& rows, BlockServiceId service, ContentId content, const std::set<BlockId>& wanted,
                const std::function<void(const SpanRecord&, const BlockId&)>& visit) {
    const auto there = OnServices::get(rows, {service, content});
    if (!there) return;
    std::set<BlockId> missing = wanted;
    std::size_t left = std::min<std::size_t>(wanted.size(), there->blocks);
    // False: it has stopped before the last span, and blocks are left.
    const auto search = [&](u64 offset, u64 spans) {
        const auto look = [&](const SpanKey&, const SpanRecord& span) {
            for (const BlockRef& b : span.blocks) {
                if (span.repeats || b.service != service || left == 0 || missing.erase(b.id) == 0) continue;
                visit(span, b.id);
                left--;
            }
            return --spans > 0 && left > 0;
        };
        SpanRows::scan(rows, ContentPrefix{content}, look, SpanKey{content, offset});
        return spans > 0 || left == 0;
    };
    if (search(0, kSpansOutOfOrder)) return;
    std::optional<Position> at = positionFrom(rows, content, 0);
    while (at && left > 0) {
        const BlockId block = *missing.begin();
        at = lastBefore(rows, *at, block);
        search(at->offset, 1);
        if (missing.contains(block))
            search(at->offset - std::min(at->offset, kSpansOutOfOrder * at->length), 2 * kSpansOutOfOrder);
        if (missing.contains(block)) break;
    }
    if (left > 0) search(0, kAllSpans);
}

} // namespace skua::shard::contents
