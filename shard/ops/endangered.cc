// Endangered: which contents miss blocks, or have several in one failure domain. The on-service rows name the candidates, so
// contents on other disks are not looked at.
#include <algorithm>
#include "shard/content/uploads.h"
#include "shard/ops/apply.h"
#include "shard/repair/candidates.h"
#include "shard/repair/crowding.h"

namespace skua::shard {
namespace {

constexpr std::size_t kMostLost = 4'096;
constexpr std::size_t kMostCandidates = 8'192; // on-service rows of one answer, shared by the services
constexpr std::size_t kMostSpans = 4'096;

} // namespace

template <>
Result<Endangered::Reply> read(const Reading& r, const Endangered& op) {
    if (op.lost.size() > kMostLost) return Error(Code::TooLarge, "at most 4096 lost disks can be asked about at once");
    std::set<BlockServiceId> lost(op.lost.begin(), op.lost.end());
    lost.insert(BlockServiceId{}); // blocks that were left out, or are bad
    const auto missing = [&](const BlockRef& b) { return b.bad || lost.contains(b.service); };
    const auto crowded = [&](const SpanRecord& span) { return r.disks && SpanDomains(span, *r.disks).surplus() > 0; };
    std::set<BlockServiceId> searched = lost;
    if (r.crowding) {
        r.crowding->follow(*r.disks);
        searched.insert(r.crowding->suspects().begin(), r.crowding->suspects().end());
    }

    Endangered::Reply reply;
    std::size_t spans = 0;
    const auto look = [&](const SpanKey& key, const SpanRecord& span) {
        if (spans++ == kMostSpans) return false;
        const auto n = std::ranges::count_if(span.blocks, missing);
        if (span.repeats || (n == 0 && !crowded(span))) return true;
        if (reply.contents.empty() || reply.contents.back().content != key.content) reply.contents.push_back({key.content});
        reply.contents.back().spans++;
        reply.contents.back().unreadable += n > span.geometry.parity;
        return true;
    };
    const std::optional<SpanKey> next = walkSpansOn(r.rows, searched, {op.content, op.offset}, kMostCandidates, look);
    // What is still being written is no file yet.
    std::erase_if(reply.contents, [&](const EndangeredContent& found) {
        return Staged::has(r.rows, {found.content}) || uploads::isUnfinished(r.rows, found.content);
    });
    reply.end = !next;
    if (next) {
        reply.content = next->content;
        reply.offset = next->offset;
    }
    return reply;
}

} // namespace skua::shard
