#include "shard/repair/candidates.h"

#include <algorithm>

namespace skua::shard {

Candidates contentsOn(const store::Reader& rows, const std::set<BlockServiceId>& services, ContentId from,
                      std::size_t most_rows) {
    const std::size_t each = std::max<std::size_t>(2, most_rows / std::max<std::size_t>(1, services.size()));
    Candidates next;
    for (const BlockServiceId service : services) {
        std::size_t seen = 0;
        ContentId last;
        OnServices::scan(
            rows, ServicePrefix{service},
            [&](const OnServiceKey& key, const OnService&) {
                if (next.more_after && key.content > *next.more_after) return false;
                if (seen++ == each) {
                    next.more_after = last;
                    return false;
                }
                next.contents.insert(last = key.content);
                return true;
            },
            OnServiceKey{service, from});
    }
    if (next.more_after) next.contents.erase(next.contents.upper_bound(*next.more_after), next.contents.end());
    return next;
}

} // namespace skua::shard
