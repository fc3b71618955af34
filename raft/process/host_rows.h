// HostRows: the database of a metadata server, with a buffer for each of its event loops (group_loops.h) and their threads.
//
// The threads start when they first get work. It belongs to the ring's thread.
#pragma once

#include <condition_variable>
#include <memory>
#include <mutex>
#include <string>
#include <vector>
#include "core/async/loops.h"
#include "core/store/kv_rocksdb.h"
#include "core/store/row_buffer.h"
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
    enum class Settled : u8 { kYes, kNoRoom, kRefused };
    // Hands down what all loops have gathered.
    Settled settle();
    // The same for one loop.
    Settled settle(std::size_t loop);
    // The last refusal, in RocksDB's words.
    std::string trouble() const;

private:
    struct Part {
        explicit Part(std::unique_ptr<store::KvRocksdb> kv) : below(std::move(kv)), buffer(*below) {}
        std::unique_ptr<store::KvRocksdb> below;
        store::RowBuffer buffer;
    };
    HostRows(Ring& ring, unsigned loops) : threads_(ring, loops - 1, "group loop") {}
    void runAll(std::span<const GroupLoops::Job> jobs);

    std::vector<Part> parts_;
    std::mutex lock_;
    std::condition_variable ended_;
    std::size_t running_ = 0; // guarded by lock_
    Loops threads_;
};

} // namespace skua::raft
