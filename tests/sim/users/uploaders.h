// Uploaders: two clients that write the parts of one upload after the other, also the same part at once.
//
// One of them finishes it with some of the parts, and compares the file, before and after an edit and a fold. The other one
// begins by filling the directory, and has its index built while names come and go. The shards' invariants check that index.
#pragma once

#include "client/vfs/paths/uploads.h"
#include "tests/sim/users/worker.h"

namespace skua::sim {

class Uploaders {
public:
    explicit Uploaders(Cluster& cluster);
    ~Uploaders() { end(); }
    Uploaders(const Uploaders&) = delete;
    void end();

private:
    Task<> lead(std::shared_ptr<ClientLife> life);
    Task<> help(std::shared_ptr<ClientLife> life);
    Task<Result<>> uploadOne(ClientLife& life, std::string name);
    Task<> addPart(ClientLife& life);
    Task<Result<>> compare(ClientLife& life, InodeId file, std::string expected);
    Task<Result<>> removeAndRestore(ClientLife& life, std::string name);
    Task<> restore(ClientLife& life, client::Version gone, std::string name, u32& restored);
    Task<> makeNames(ClientLife& life, u32 first);
    Task<> pause(ClientLife& life);

    World& world_;
    Random random_;
    std::vector<std::shared_ptr<ClientLife>> lives_;
    InodeId dir_;
    std::optional<client::UploadInfo> upload_;
};

} // namespace skua::sim
