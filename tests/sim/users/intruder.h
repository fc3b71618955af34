// Intruder: a modified client with the key of an empty volume. It sends all kinds of requests with the ids and names that the
// workers use. Their checkers notice if it changes anything, and it checks that no answer tells it of their inodes.
#pragma once

#include "tests/common/any_request.h"
#include "tests/sim/users/worker.h"

namespace skua::sim {

class Intruder {
public:
    Intruder(Cluster& cluster, InodeId volume, const std::vector<std::unique_ptr<Arena>>& arenas, u32 level);
    ~Intruder() { end(); }
    Intruder(const Intruder&) = delete;
    void end();

private:
    Task<> work(std::shared_ptr<ClientLife> life);
    void lookAround();
    Task<> tryOne(ClientLife& life);

    Cluster& cluster_;
    const InodeId volume_;
    const std::vector<std::unique_ptr<Arena>>& arenas_;
    test::AnyRequest any_;
    std::shared_ptr<ClientLife> life_;
};

} // namespace skua::sim
