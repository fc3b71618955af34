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

// The services that a table's keys begin with, found by one step each, however many rows there are.
template <class Table>
std::vector<BlockServiceId> servicesIn(const store::Reader& rows) {
    std::vector<BlockServiceId> found;
    for (bool more = true; more;) {
        const BlockServiceId next{found.empty() ? 0 : found.back().value + 1};
        more = false;
        Table::scan(
            rows, typename Table::All{},
            [&](const typename Table::Key& key, const typename Table::Row&) {
                found.push_back(key.service);
                more = key.service.value != ~0u;
                return false;
            },
            typename Table::Key{next, {}});
    }
    return found;
}

} // namespace skua::shard
