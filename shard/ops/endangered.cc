// Endangered: which contents miss blocks, or have several in one failure domain. The on-service rows name the candidates, so
// contents on other disks are not looked at.
#include <algorithm>
#include "shard/content/contents.h"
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

    const Candidates next = contentsOn(r.rows, searched, op.content, kMostCandidates);
    Endangered::Reply reply;
    std::size_t spans = 0;
    for (const ContentId content : next.contents) {
        EndangeredContent found{content};
        bool whole = true;
        SpanRows::scan(
            r.rows, ContentPrefix{content},
            [&](const SpanKey& key, const SpanRecord& span) {
                if (spans++ == kMostSpans) {
                    reply.content = content;
                    reply.offset = key.offset;
                    whole = false;
                    return false;
                }
                if (span.repeats) return true;
                const auto n = std::count_if(span.blocks.begin(), span.blocks.end(), missing);
                found.spans += n > 0 || crowded(span);
                found.unreadable += n > span.geometry.parity;
                return true;
            },
            SpanKey{content, content == op.content ? op.offset : 0});
        // What is still being written is no file yet.
        if (found.spans > 0 && !Staged::has(r.rows, {content}) && !uploads::isUnfinished(r.rows, content))
            reply.contents.push_back(found);
        if (!whole) return reply;
    }
    if (next.more_after) reply.content = {next.more_after->value + 1};
    else reply.end = true;
    return reply;
}

} // namespace skua::shard
