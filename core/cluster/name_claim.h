// NameClaim: a server asks this before it registers, so that it does not take the name of another server that still runs.
//
// The name is free if the registry does not know it, or knows it at this server's address. It is also free if the address in the
// map refuses connections, or if the registry has not heard from its holder for five seconds. So a restart on the same machine
// does not wait, and a machine that replaces another one waits five seconds at most.
//
// The new server decides, not the registry, because it can try the holder's address, and because a new leader of the registry
// does not know yet which servers run. Belongs to the ring's thread.
#pragma once

#include <optional>
#include <string>
#include "core/async/ring.h"
#include "core/net/group_caller.h"

namespace skua::registry {

class NameClaim {
public:
    NameClaim(Ring& ring, std::string name, net::Address address)
        : ring_(ring), name_(std::move(name)), address_(std::move(address)) {}

    // Ok: the server may register. Exists: another one has the name, and the detail says what to do. Any other error: ask again.
    Task<Result<>> check(net::GroupCaller& caller);
    // Another process has registered under this name after this one. Only its silence frees the name now: its address may lead
    // elsewhere from here, as 127.0.0.1 does.
    void displaced() { displaced_ = true; }

private:
    struct Holder {
        net::Address address;
        bool up = false;
        u64 silent_ms = 0; // ~0: the registry's leader has not heard from it yet
    };
    Task<Result<>> judge(std::optional<Holder> holder);
    Task<bool> refusesConnections(net::Address address);
    Result<> granted();

    Ring& ring_;
    const std::string name_;
    const net::Address address_;
    bool displaced_ = false;
    Monotonic contestedSince_; // the first look at which the name seemed taken; 0: it did not
    Monotonic unheardSince_;   // likewise, at which the registry had not heard from the holder
    bool taken_ = false;       // the holder has sent heartbeats since contestedSince_
};

} // namespace skua::registry
