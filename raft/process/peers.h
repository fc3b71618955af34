// Peers: how a metadata server reaches the other ones. It owns the connections, and knows the addresses.
//
// No map says where the registry's members are before they have a leader. The configuration's addresses do, and the server that
// answers there says which member it is (HostStatus).
//
// It belongs to the ring's thread.
#pragma once

#include <functional>
#include <map>
#include <string>
#include <vector>
#include "core/async/ring.h"
#include "core/async/sync.h"
#include "core/cluster/host_messages.h"
#include "core/net/pool.h"
#include "raft/process/directory.h"

namespace skua::raft {

class Peers {
public:
    Peers(Ring& ring, net::Credentials credentials, Directory::Addresses registry)
        : ring_(ring), pool_(ring, std::move(credentials)), directory_(std::move(registry)) {}

    Directory& directory() { return directory_; }
    net::GroupCaller makeCaller(ClientId client, net::CallerLimits limits);

    // The frame may be lost. A host that does not answer gets no more than a few at a time.
    void sendFrame(ServerId to, std::string body);
    // Sends an encoded HostRequest once, and returns the body of its answer.
    Task<Result<std::string>> askHost(net::Address address, std::string request, u64 limit_ns = 10 * kSecond);

    // Makes the registry's group, once, out of so many founders: when all of them are there they are told who the
    // members are, this one (whose store is `self`) last, by `here`; a crash on the way begins anew. The same each time: the
    // order of the names, the stores, and a time that is a constant. Ends when `formless` says no.
    Task<> formRegistry(registry::RegistryConfig config, u32 founders, u64 self, std::function<bool()> formless,
                        std::function<void(std::string)> here);
    // Looks for the registry's members whenever a frame was lost, until the process ends. After a restart of all members, with
    // other ports, the map cannot help.
    Task<> findRegistries();

private:
    struct Found {
        net::Address address;
        Member self;
        std::string name;
    };
    struct Way { // to another host
        u32 under_way = 0;
        Monotonic asked;    // for an answer
        net::Address found; // by findRegistries(); empty: the map's address counts
    };
    Task<std::vector<Found>> whoIsThere();
    Task<> carryFrame(ServerId to, net::Address address, net::Message message);

    Ring& ring_;
    net::Pool pool_;
    Directory directory_;
    std::map<ServerId, Way> ways_;
    Event lost_;
    TaskGroup tasks_;
};

} // namespace skua::raft
