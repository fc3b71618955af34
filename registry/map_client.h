// MapClient: asks the registry for what has changed in the cluster map and in the hints, and puts the changes together.
//
//   CO_TRY(auto news, co_await registry.ask(caller, map, wish));     news.map: a newer map, whole; registry.disks(): all hints
//
// The caller keeps the map, because it may refuse a new one. A registry of an earlier release is asked for everything instead.
// It belongs to the clock's thread, and several ask() may run at once. It is a header alone, because every program uses it.
#pragma once

#include <algorithm>
#include "core/data/checksum.h"
#include "core/net/group_caller.h"
#include "registry/messages.h"

namespace skua::registry {

inline u64 sumOf(const ClusterMap& map) {
    const std::string bytes = wire::encode(map);
    return plainSum(bytes.data(), bytes.size());
}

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

inline void applyChange(ClusterMap& map, const MapChange& change) {
    ClusterMap next = change.rows;
    next.servers = std::move(map.servers);
    next.disks = std::move(map.disks);
    next.groups = std::move(map.groups);
    putRows(next.servers, change.rows.servers);
    putRows(next.disks, change.rows.disks);
    putRows(next.groups, change.rows.groups);
    const auto drop = [](auto& rows, const auto& gone) {
        if (!gone.empty()) std::erase_if(rows, [&](const auto& row) { return std::ranges::binary_search(gone, row.id); });
    };
    drop(next.servers, change.gone_servers);
    drop(next.disks, change.gone_disks);
    map = std::move(next);
}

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
    Task<Result<News>> ask(net::GroupCaller& caller, const ClusterMap& map, Wish wish) {
        if (clock_.now() < oldUntil_) co_return co_await askForAll(caller, map.version, wish.wait);
        GetChanges request{.since = map.version, .wait = wish.wait, .servers = wish.servers};
        if (wish.hints) request.hints = mark_;
        auto reply = co_await caller.query(kRegistryGroup, request, wish.wait);
        if (isUnknownRequest(reply.code())) {
            oldUntil_ = {clock_.now().value + kOldFor};
            co_return co_await askForAll(caller, map.version, wish.wait);
        }
        CO_TRY_OK(reply);
        News news{std::move(reply->map)};
        if (!reply->changes.empty() && map.version < reply->changes.back().rows.version) {
            ClusterMap& next = news.map.emplace(map);
            for (const MapChange& change : reply->changes)
                if (next.version < change.rows.version) applyChange(next, change);
            // The changes are of another history, such as that of a registry that was made anew.
            if (sumOf(next) != reply->sum) co_return co_await askForAll(caller, MapVersion(), false);
        }
        if (request.hints) takeHints(*request.hints, *reply, news);
        co_return news;
    }

private:
    static constexpr u64 kOldFor = kMinute; // then the registry may have been upgraded

    Task<Result<News>> askForAll(net::GroupCaller& caller, MapVersion since, bool wait) {
        const GetMap request{since, wait};
        CO_TRY(auto reply, co_await caller.query(kRegistryGroup, request, wait));
        mark_ = {};
        disks_ = std::move(reply.disks);
        co_return News{std::move(reply.map), true, std::move(reply.servers)};
    }

    // Answers can overtake each other.
    void takeHints(HintMark asked, GetChanges::Reply& reply, News& news) {
        const bool same_leader = reply.mark.leader == mark_.leader;
        if (same_leader && reply.mark.number < mark_.number) return;
        if (reply.all_disks) disks_ = std::move(reply.disks);
        else if (same_leader && asked.number <= mark_.number) putRows(disks_, reply.disks);
        else return;
        mark_ = reply.mark;
        news.hinted = true;
        news.servers = std::move(reply.servers);
    }

    Clock& clock_;
    Monotonic oldUntil_; // the registry does not know GetChanges
    HintMark mark_;
    std::vector<DiskHint> disks_;
};

} // namespace skua::registry
