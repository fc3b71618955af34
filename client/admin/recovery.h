// What `admin recover-group` does: of one group (admin_recover.cc), and of all that have lost their majority (recover_all.cc).
#pragma once

#include <map>
#include <set>
#include <string>
#include <vector>
#include "client/cli/admin/admin.h"
#include "core/net/keys.h"
#include "raft/messages.h"

namespace skua::cli {

struct Recover {
    std::string group, keep;
    bool damaged = false;
    std::set<u64>* left_behind = nullptr; // gets the stores that were shut out, instead of sentences about them
};
// Both print what became of it; the exit code.
int recoverByMap(client::Process& process, const net::Credentials& credentials, net::Pool& pool, const Recover& o, GroupId group);
// Without the registry there is no map: its members are at the configuration's addresses.
int recoverRegistry(const Commands& all, Ring& ring, const net::Credentials& credentials, net::Pool& pool, const Recover& o,
                    const std::vector<std::string>& addresses);
Task<Result<raft::HostStatus::Reply>> hostStatusOf(net::Pool& pool, net::Address address);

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

int recoverAll(const Commands& all, const std::vector<std::string>& keep, bool yes);

} // namespace skua::cli
