#include "shard/repair/candidates.h"

#include <algorithm>

namespace skua::shard {

std::optional<SpanKey> walkSpansOn(const store::Reader& rows, const std::set<BlockServiceId>& services, SpanKey from,
                                   std::size_t most_rows, const std::function<bool(const SpanKey&, const SpanRecord&)>& visit) {
    const std::size_t each = std::max<std::size_t>(2, most_rows / std::max<std::size_t>(1, services.size()));
    std::set<ContentId> contents;
    std::optional<ContentId> more_after; // A service has more behind this one, so `contents` is complete only up to it.
    for (const BlockServiceId service : services) {
        std::size_t seen = 0;
        ContentId last;
        const auto take = [&](const OnServiceKey& key, const OnService&) {
            if (more_after && key.content > *more_after) return false;
            if (seen++ == each) {
                more_after = last;
                return false;
            }
            contents.insert(last = key.content);
            return true;
        };
        OnServices::scan(rows, ServicePrefix{service}, take, OnServiceKey{service, from.content});
    }
    if (more_after) contents.erase(contents.upper_bound(*more_after), contents.end());
    std::optional<SpanKey> stopped;
    const auto look = [&](const SpanKey& key, const SpanRecord& span) {
        if (!visit(key, span)) stopped = key;
        return !stopped;
    };
    for (const ContentId content : contents) {
        SpanRows::scan(rows, ContentPrefix{content}, look, SpanKey{content, content == from.content ? from.offset : 0});
        if (stopped) return stopped;
    }
    if (!more_after) return std::nullopt;
    return SpanKey{{more_after->value + 1}, 0};
}

} // namespace skua::shard
