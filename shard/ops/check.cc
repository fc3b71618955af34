// Check: some rows against the invariants, for `skua admin fsck`, which asks until the cursor is empty.
#include <fmt/format.h>
#include "shard/check/invariants.h"
#include "shard/ops/apply.h"
#include "shard/repair/repairs.h"

namespace skua::shard {
namespace {

// A problem names disks and no span, because a disk that has moved may have millions. If there are too few failure domains, the
// span breaks no invariant, and is only endangered.
void checkDomains(const Reading& r, const SpanRecord& span, std::set<std::string>& problems) {
    const SpanDomains domains(span, *r.disks);
    const std::optional<u8> crowded = domains.mostCrowded();
    if (!crowded) return;
    if (r.crowding) r.crowding->see(span, *r.disks);
    if (!hasTaker(span, *r.disks)) return;
    std::set<u32> together;
    for (std::size_t i = 0; i < span.blocks.size(); i++)
        if (domains.of(i) == domains.of(*crowded)) together.insert(span.blocks[i].service.value);
    problems.insert(fmt::format("disks {} are in one failure domain, and have blocks of the same spans; repair moves these apart",
                                fmt::join(together, " and ")));
}

} // namespace

template <>
Result<Check::Reply> read(const Reading& r, const Check& op) {
    constexpr u32 kRows = 2'000; // some ms
    std::set<std::string> of_domains;
    const auto each_span = [&](const SpanRecord& span) {
        if (r.disks) checkDomains(r, span, of_domains);
    };
    TRY(Check::Reply reply, invariants::checkPart(r.rows, op, kRows, each_span));
    reply.problems.insert(reply.problems.end(), of_domains.begin(), of_domains.end());
    return reply;
}

} // namespace skua::shard
