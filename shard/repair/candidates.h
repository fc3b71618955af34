// Contents that have blocks on some disks, by the on-service rows: what is not on them is not looked at.
#pragma once

#include <functional>
#include <set>
#include "shard/context.h"

namespace skua::shard {

// Visits the spans from `from` on of the contents that have blocks on these services (0: blocks that are owed or bad). It reads
// about `most_rows` on-service rows, shared by the services. Returns where to continue, which is the span itself if `visit`
// has returned false for it. None: it has reached the end.
std::optional<SpanKey> walkSpansOn(const store::Reader& rows, const std::set<BlockServiceId>& services, SpanKey from,
                                   std::size_t most_rows, const std::function<bool(const SpanKey&, const SpanRecord&)>& visit);

// The first service from number `from` on that one of the table's keys begins with.
template <class Table>
std::optional<BlockServiceId> nextServiceIn(const store::Reader& rows, u64 from) {
    if (from > ~u32{0}) return std::nullopt;
    const auto first = firstKeyIn<Table>(rows, typename Table::All{}, typename Table::Key{{static_cast<u32>(from)}, {}});
    return first ? std::optional(first->service) : std::nullopt;
}

// The services that the table's keys begin with, among 0 and those that are not Standing::kThere. It takes one step for each run
// of such disks, however many other disks and rows there are.
template <class Table>
std::vector<BlockServiceId> awayServicesIn(const store::Reader& rows, const Disks& disks) {
    std::vector<BlockServiceId> found;
    for (std::optional<BlockServiceId> away = BlockServiceId{}; away;) {
        const auto next = nextServiceIn<Table>(rows, away->value);
        if (!next) break;
        away = disks.nextAway(*next);
        if (away != next) continue;
        found.push_back(*next);
        away = next->value == ~u32{0} ? std::nullopt : disks.nextAway({next->value + 1});
    }
    return found;
}

} // namespace skua::shard
