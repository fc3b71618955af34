// Rights: what a client's key is enough for.
//
// Each role lists the requests that clients may send (clientsMayAsk() of registry/, shard/, cdc/; blocks/service.cc). Everything
// else changes the cluster or speaks for a server, and needs the cluster's key: also a request that is added later, until
// somebody lists it. Groups are checked in one place, raft/host/server.cc:arrive, before a request is read, logged or answered.
//
// A named key (key_list.h) may have Limits on top of that. They travel with each of its requests, into the log, too. A key
// without any has no Limits at all, and servers treat it like an unnamed one.
#pragma once

#include <array>
#include <memory>
#include <optional>
#include <string_view>
#include "core/base/result.h"

namespace skua::net {

// A request's bytes begin with its tag.
template <class... Requests>
bool isOneOf(std::string_view body) {
    return !body.empty() && ((static_cast<u8>(body[0]) == Requests::kTag) || ...);
}

inline Error needsClusterKey() {
    return Error(Code::NotPermitted, "this needs the cluster's key: `cluster_key` in skua.conf, or SKUA_CLUSTER_KEY, names it");
}

// The bits of Limits::rights. They are stored.
enum class Right : u8 { kWrite = 1, kPurge = 2, kPolicy = 4, kQuota = 8 };
inline constexpr std::array kRights{Right::kWrite, Right::kPurge, Right::kPolicy, Right::kQuota};
inline constexpr u8 kAllRights = 15;
const char* nameOf(Right right);

struct Squash {
    u32 uid = 0, gid = 0;
    FIELDS(uid, gid)
};

struct Limits {
    std::string key; // its name
    InodeId volume;  // the only one that it reaches; none: all
    u8 rights = kAllRights;
    std::optional<Squash> squash; // the owner of all that it makes
    FIELDS(key, volume, rights, squash)

    bool any() const { return confined() || rights != kAllRights || squash; }
    bool confined() const { return !volume.none(); }
    bool has(Right right) const { return rights & static_cast<u8>(right); }
    // These return ReadOnly or Denied, with the key's name.
    Result<> need(Right right) const;
    Result<> needAllVolumes() const;
    Error refusal(std::string_view why) const;
    // The id under which servers know a client of this key. The client cannot choose it, so it cannot act as another one.
    ClientId idOf(ClientId chosen) const;
    u64 print() const; // differs between keys that a running client cannot swap; 0: there are no limits
};
using LimitsPtr = std::shared_ptr<const Limits>; // null: there are none

} // namespace skua::net
