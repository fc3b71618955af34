// HostRows: the database of a metadata server, with a buffer for each of its event loops (group_loops.h) and their threads.
//
// Work that waits for the disk runs on further threads. All threads start when they first get work. It belongs to the ring's
// thread.
#pragma once

#include <condition_variable>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <vector>
#include "core/async/loops.h"
#include "core/async/offload.h"
#include "core/async/task.h"
#include "core/store/kv_rocksdb.h"
#include "core/store/row_buffer.h"
#include "raft/shared/effects.h"
#include "raft/shared/group_loops.h"

namespace skua::raft {

class HostRows {
public:
    // `loops` includes the ring's own.
    static Result<std::unique_ptr<HostRows>> open(Ring& ring, const std::string& dir, u64 cache_bytes, unsigned loops);

    // It lacks what has not been settled.
    store::KvRocksdb& database() { return *parts_.front().below; }
    store::Kv& ofMainLoop() { return parts_.front().buffer; }
    GroupLoops::Others ofOtherLoops();

    bool wantsSettling() const;
    // Hands what all loops have gathered down to the database. False: it has no room just now. If the disk refuses the rows for
    // another reason, the process ends.
    bool settle();
    // Without rows there is no answer to give. A restart replays what was applied.
    [[noreturn]] void endProcess() const;

    // Makes what is settled durable; false if that fails.
    Task<bool> flush(Offload& offload);
    // Runs the job, whose group is on that loop. Changes have threads of their own, so that they do not wait behind many reads.
    Task<> fetch(Effects::Fetch fetch, std::size_t loop);
    // Gives the disk back the space of a group whose rows were dropped. Groups take turns.
    Task<> giveBack(GroupId group);

private:
    struct Part {
        explicit Part(std::unique_ptr<store::KvRocksdb> kv) : below(std::move(kv)), buffer(*below) {}
        std::unique_ptr<store::KvRocksdb> below;
        store::RowBuffer buffer;
    };
    enum class Settled : u8 { kYes, kNoRoom, kRefused };
    HostRows(Ring& ring, std::string dir, unsigned loops)
        : ring_(ring), dir_(std::move(dir)), threads_(ring, loops - 1, "group loop") {}
    Settled settle(std::size_t loop);
    void runAll(std::span<const GroupLoops::Job> jobs);

    Ring& ring_;
    const std::string dir_;
    std::vector<Part> parts_;
    std::mutex lock_;
    std::condition_variable ended_;
    std::size_t running_ = 0; // guarded by lock_
    Loops threads_;
    std::optional<Offload> forReads_, forChanges_, compactor_;
};

} // namespace skua::raft
