// Presence: what a metadata server says to the registry, and hears from it.
//
// The process registers by its name, then beats once a second: that it lives, what it leads, and the members of groups that the
// map does not have yet. It ends when another process has its name, or its copy was abandoned. It follows the map and the named
// keys. It announces what its release can do, writes a new level into its folder, and lets the groups that it leads rise once all
// servers have done so (registry/levels.h).
//
// Belongs to the ring's thread.
#pragma once

#include <functional>
#include <map>
#include <string>
#include <vector>
#include "core/async/ring.h"
#include "core/async/sync.h"
#include "core/async/task.h"
#include "core/net/group_caller.h"
#include "core/net/security/gate.h"
#include "raft/host/server.h"
#include "raft/process/data_dir.h"
#include "raft/process/peers.h"

namespace skua::raft {

class Presence {
public:
    Presence(Ring& ring, Offload& offload, Peers& peers, DataDir& dir, net::Gate& gate);

    // From now on, it runs until the process ends. It calls `anew` when the process must begin again with an empty store.
    void start(registry::Register self, Server& server, std::function<void()> anew);
    // Reports changes of leadership to the registry at once, and to the log.
    void note(const Server& server);
    Event& changed() { return changed_; }

private:
    Task<> keep(registry::Register self, const Server& server, std::function<void()> anew);
    std::vector<registry::GroupRow> otherThanMapped(const Server& server) const;
    void tellLed(const Server& server);
    Task<> followLevel(Server& server);
    Task<bool> storeLevel(registry::Announce::Reply told); // True: there is something new to announce.

    Ring& ring_;
    Offload& offload_;
    Directory& directory_;
    DataDir& dir_;
    net::Gate& gate_;
    net::GroupCaller registrar_;
    ServerId id_; // 0: the registry does not know this process yet
    Incarnation incarnation_;
    Event changed_;
    std::size_t leads_ = 0;
    std::map<GroupId, Term> told_; // of the groups that we led when their number changed last
};

} // namespace skua::raft
