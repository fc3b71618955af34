// Editors: clients that edit one file with the real client library, and fold it at any moment.
//
// The file consists of lanes that are shorter than three pages, and each lane belongs to one editor. So editors share pages and
// spans, but each knows what its own lanes must contain. They compare what they read with a plain copy of the file.
#pragma once

#include "client/data/edit.h"
#include "tests/sim/users/worker.h"

namespace skua::sim {

class Editors {
public:
    explicit Editors(Cluster& cluster);
    ~Editors() { end(); }
    void end();

private:
    Task<> work(std::shared_ptr<ClientLife> life, u32 number);
    Task<> keepFolding(std::shared_ptr<ClientLife> life);
    Task<> makeFile(ClientLife& life);
    client::Edit drawEdit(u32 number);
    Task<> compare(ClientLife& life, u32 number);
    Task<> pause(ClientLife& life, u64 most_ns);

    World& world_;
    Random random_;
    Policy policy_;
    std::vector<std::shared_ptr<ClientLife>> lives_;
    InodeId file_;
    std::string plain_;
    u32 editing_ = 0;
};

} // namespace skua::sim
