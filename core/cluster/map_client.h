// MapClient: asks the registry for what has changed in the cluster map and in the hints, and puts the changes together.
//
//   CO_TRY(auto news, co_await registry.ask(caller, map, wish));     news.map: a newer map, whole; registry.disks(): all hints
//
// The caller keeps the map, because it may refuse a new one. A registry of an earlier release is asked for everything instead.
// It belongs to the clock's thread, and several ask() may run at once. Every program links it.
#pragma once

#include <algorithm>
#include "core/cluster/registry_messages.h"
#include "core/net/group_caller.h"

namespace skua::registry {

u64 sumOf(const ClusterMap& map);

// The row with this id, or null. Maps and hints have their rows in the order of the ids.
template <class Rows, class Id>
auto* rowWithId(Rows& rows, Id id) {
    const auto at = std::ranges::lower_bound(rows, id, {}, [](const auto& row) { return row.id; });
    return at != rows.end() && at->id == id ? &*at : nullptr;
}

template <class Row>
void putRows(std::vector<Row>& rows, const std::vector<Row>& changed) {
    for (const Row& row : changed) {
        const auto at = std::ranges::lower_bound(rows, row.id, {}, &Row::id);
        if (at != rows.end() && at->id == row.id) *at = row;
        else rows.insert(at, row);
    }
}

void applyChange(ClusterMap& map, const MapChange& change);

// An earlier release answers so to a request that it does not know.
inline bool isUnknownRequest(Code code) {
    return code == Code::Invalid || code == Code::NotPermitted || code == Code::NotSupported;
}

class MapClient {
public:
    struct Wish {
        bool wait = false;    // for a newer map, some seconds at most
        bool hints = false;   // only the registry's leader has them
        bool servers = false; // the hints of servers, even if only their times have changed
    };
    struct News {
        std::optional<ClusterMap> map;
        bool hinted = false;               // disks() is up to date now
        std::vector<ServerHint> servers{}; // all, or none
    };

    explicit MapClient(Clock& clock) : clock_(clock) {}
    const std::vector<DiskHint>& disks() const { return disks_; } // removed ones, too

    // `map` outlives the call, and may change during it.
    Task<Result<News>> ask(net::GroupCaller& caller, const ClusterMap& map, Wish wish);

private:
    static constexpr u64 kOldFor = kMinute; // then the registry may have been upgraded

    Task<Result<News>> askForAll(net::GroupCaller& caller, MapVersion since, bool wait);

    // Answers can overtake each other.
    void takeHints(HintMark asked, GetChanges::Reply& reply, News& news);

    Clock& clock_;
    Monotonic oldUntil_; // the registry does not know GetChanges
    HintMark mark_;
    std::vector<DiskHint> disks_;
};

} // namespace skua::registry
