// Rights: what a client's key is enough for.
//
// Each role lists those requests (clientsMayAsk() of registry/, shard/, cdc/; blocks/service.cc). Everything else changes the
// cluster or speaks for a server, and needs the cluster's key: also a request that is added later, until somebody lists it.
// Groups are checked in one place, raft/host/server.cc:arrive, before a request is read, logged or answered.
#pragma once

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

} // namespace skua::net
