// Presence: a process registers by its name, then beats once a second: that it lives, what it leads, and the members of
// groups that the map does not have yet. Ends the process when another one has its name, or its copy was abandoned.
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
#include "raft/process/directory.h"

namespace skua::raft {

class Presence {
public:
    Presence(Ring& ring, net::GroupCaller& registrar, const Directory& directory, net::Gate& gate)
        : ring_(ring), registrar_(registrar), directory_(directory), gate_(gate) {}

    // For ever. `dir` is named when the process must end; `anew` is called when it shall begin again with an empty store.
    Task<> keep(registry::Register self, std::string dir, const Server& server, std::function<void()> anew);
    // Whoever asks the registry shall know at once who leads; and the log tells it, for who has to explain a pause.
    void note(const Server& server);
    Event& changed() { return changed_; }
    // As the registry knows this process; server 0: it does not yet.
    ServerId id() const { return id_; }
    Incarnation incarnation() const { return incarnation_; }

private:
    std::vector<registry::GroupRow> otherThanMapped(const Server& server) const;
    void tellLed(const Server& server);

    Ring& ring_;
    net::GroupCaller& registrar_;
    const Directory& directory_;
    net::Gate& gate_;
    ServerId id_;
    Incarnation incarnation_;
    Event changed_;
    std::size_t leads_ = 0;
    std::map<GroupId, Term> told_; // of the groups that we led when their number changed last
};

} // namespace skua::raft
