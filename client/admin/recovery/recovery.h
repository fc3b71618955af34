// Lets a group whose majority is gone for good continue with the copy of one member. An administrator decides this: what only the
// other members had is lost, and their folders must never be served again. Pools must show the cluster's key.
// Every function can be called again after an error, and then does what is left.
#pragma once

#include "client/admin/calls.h"

namespace skua::admin {

struct Recover {
    std::string group, keep; // as groupNamed() takes it, and the name of the server whose copy continues
    bool damaged = false;    // the only copy has a damaged log: all groups of its server continue with what can be read
};
struct Recovered {
    ServerId kept;
    std::string last_entry;    // of the kept copy: "entry 7 of term 2"
    std::vector<u64> shut_out; // the stores of the other members
};
// For any group but the registry. If the server refuses after the other members were locked out, and that cannot be undone,
// `still_locked_out` receives the reason.
Task<Result<Recovered>> recoverGroup(Client& client, net::Pool& pool, Recover o, std::optional<Error>& still_locked_out);
// Without the registry there is no map: its members are at the configuration's addresses. Unless the copy was damaged, the caller
// must then start a client and call lockOutRegistries().
Task<Result<Recovered>> recoverRegistry(Clock& clock, net::Pool& pool, Recover o, std::vector<std::string> addresses);
Task<Result<>> lockOutRegistries(Client& client, net::Pool& pool, Recovered done);

struct RegistryState {
    bool lost = false; // it has no majority
    std::string keep;  // of the servers that were named, the one that is a member of it
};
// Whether the registry has a majority, as its members at these addresses say.
Task<RegistryState> lookAtRegistry(net::Pool& pool, std::vector<std::string> addresses, std::vector<std::string> keep);
// What those members of groups say that answer.
Task<std::map<ServerId, raft::HostStatus::Reply>> askMembers(net::Pool& pool, registry::ClusterMap map);

// One group that has no majority, and whose copy it goes on with.
struct PlannedRecovery {
    GroupId group;
    std::string keep;              // empty: nobody's, see `refused`
    std::vector<std::string> gone; // members that do not answer, or whose copy is down
    std::string refused;
};
// `hosts`: what the servers that answer say, by id. Of those named in `keep` the copy goes on that has most of the log.
std::vector<PlannedRecovery> planRecovery(const registry::ClusterMap& map,
                                          const std::map<ServerId, raft::HostStatus::Reply>& hosts,
                                          const std::vector<std::string>& keep);
// "shard:0 to shard:63 (64 groups): shard-0 and shard-2 do not work; will continue with the copy of shard-1", a line for each
// set.
std::string planText(const std::vector<PlannedRecovery>& plan);
// "registry and shard:0 to shard:5 (7 groups)". In their order.
std::string groupsText(const std::vector<GroupId>& groups);

} // namespace skua::admin
