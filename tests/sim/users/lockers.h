// Lockers: clients that take turns at the locks of a few files, with the production library. They die, and they are stopped while
// they have a lock. From outside one sees what no client can: while one may rely on its lock, nobody else gets it.
#pragma once

#include "tests/sim/users/worker.h"

namespace skua::sim {

class Lockers {
public:
    explicit Lockers(Cluster& cluster);
    ~Lockers() { end(); }
    void begin();
    void end();

private:
    using Life = std::shared_ptr<ClientLife>;
    void live(u32 number);
    Task<> work(Life life, u32 number);
    Task<> makeFiles(ClientLife& life);
    Task<> take(Life life, u32 number, InodeId file);
    Task<> rest(Life life, u64 ns);
    void got(const Life& life, u32 number, InodeId file);

    Cluster& cluster_;
    World& world_;
    Random random_; // of its own: other things go as they would without this
    std::vector<Life> lives_;
    std::vector<u32> nodes_;
    std::vector<InodeId> files_;
    struct Holder {
        Life life;
        u32 number = 0;
    };
    std::map<InodeId, Holder> holders_;
    bool making_ = false, ended_ = false;
};

} // namespace skua::sim
