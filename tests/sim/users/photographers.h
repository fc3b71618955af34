// Photographers: a client that takes, compares, mirrors and deletes snapshots while anything fails.
//
// Each snapshot of its own volume must show one moment of its creation. Three writers make that visible:
//
//   a diary    (tests/common/diary.h) takes one step meanwhile, and the snapshot equals the tree before or after it
//   a counter  makes the names 0, 1, 2 and so on, in directories of all shards, and the snapshot has them without a gap
//   a mover    moves one name between those directories, and the snapshot has it once
//
// It also takes snapshots of the workers' volume, whose trees must be whole. All snapshots must stay as they are.
#pragma once

#include "core/store/kv_memory.h"
#include "tests/common/diary.h"
#include "tests/sim/users/worker.h"

namespace skua::sim {

class Photographers {
public:
    explicit Photographers(Cluster& cluster);
    ~Photographers() { end(); }
    Photographers(const Photographers&) = delete;

    // It changes nothing more.
    void rest() { resting_ = true; }
    // When nothing fails any more: compares all snapshots and the mirror, and deletes the snapshots.
    void conclude();
    void end();

private:
    struct Taken {
        client::VolumeRef volume;
        std::string name;
        test::Tree tree;
    };

    Task<> work();
    Task<Result<>> prepare();
    Task<Result<>> makeDirectory(std::string path);
    Task<Result<>> takeOwn();
    Task<Result<>> takeWorkers();
    Task<Result<test::Tree>> read(client::VolumeRef volume, std::string name);
    Task<Result<>> compare(Taken taken);
    Task<Result<>> mirror();
    Task<Result<>> concludeNow();
    Task<> concludeInto(std::optional<Result<>>& outcome);
    Task<> stepInto(test::Tree tree, Result<>& outcome);
    Task<> count();
    Task<> move();
    void judgeRace(const test::Tree& snapshot, u32 counted_before) const;
    Task<> pause(u64 most_ns);

    Cluster& cluster_;
    World& world_;
    Random random_;
    std::shared_ptr<ClientLife> life_;
    client::FileSystem fs_;
    test::Diary diary_;
    client::VolumeRef own_, copy_, workers_;
    store::KvMemory mirrorState_;
    std::vector<Taken> taken_;
    u32 names_ = 0, counted_ = 0, movedTo_ = 0;
    bool racing_ = false, resting_ = false, working_ = true;
};

} // namespace skua::sim
