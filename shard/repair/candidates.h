// Contents that have blocks on some disks, by the on-service rows: what is not on them is not looked at.
#pragma once

#include <set>
#include "shard/context.h"

namespace skua::shard {

struct Candidates {
    std::set<ContentId> contents;
    std::optional<ContentId> more_after; // a service has more, behind this one
};

// The next contents from `from` on that have blocks on these services (0: blocks that are owed or bad). Reads about
// `most_rows`, shared by the services; complete up to `more_after`.
Candidates contentsOn(const store::Reader& rows, const std::set<BlockServiceId>& services, ContentId from, std::size_t most_rows);

// The first service from number `from` on that one of the table's keys begins with.
template <class Table>
std::optional<BlockServiceId> nextServiceIn(const store::Reader& rows, u64 from) {
    std::optional<BlockServiceId> found;
    if (from > ~u32{0}) return found;
    const auto first = [&](const typename Table::Key& key, const typename Table::Row&) {
        found = key.service;
        return false;
    };
    Table::scan(rows, typename Table::All{}, first, typename Table::Key{{static_cast<u32>(from)}, {}});
    return found;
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
