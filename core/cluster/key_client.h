// Keeps a server's list of named keys up to date (core/net/security/gate.h). It is a header alone, because every server uses it.
#pragma once

#include "core/cluster/registry_messages.h"
#include "core/net/group_caller.h"
#include "core/net/security/gate.h"

namespace skua::registry {

// It ends when it is woken and `stopping` says so. It calls `keep` after each new list, so that the server stores it. After a
// failure, the next heartbeat wakes it.
inline Task<> followKeys(net::GroupCaller& caller, net::Gate& gate, std::function<void()> keep, std::function<bool()> stopping) {
    while (!stopping()) {
        Event::Waiter behind = gate.behind().wait();
        (void)co_await behind;
        if (stopping()) break;
        gate.behind().reset();
        const GetKeys request{gate.list().version};
        auto list = co_await caller.query(kRegistryGroup, request);
        if (!list) continue;
        const net::KeyVersion version = list->version;
        gate.install(std::move(*list));
        gate.hear(version);
        if (version > request.since) keep();
    }
}

} // namespace skua::registry
