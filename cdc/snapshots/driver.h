// Driver: what the coordinator's leader does for snapshots. It asks the shards, ends the phases of jobs (jobs.h), and follows the
// schedules. All of it is memory: a new leader begins each job's phase again.
#pragma once

#include <map>
#include "cdc/snapshots/jobs.h"

namespace skua::cdc::snapshots {

inline constexpr std::size_t kMostJobs = 1024, kMostJobsOfAVolume = 32; // Further requests are answered Busy.

class Driver {
public:
    void rowsChanged() { stale_ = true; }
    // No transaction is below `lowest`. `last_token` is the coordinator's counter of calls.
    void lead(const store::Reader& rows, raft::Time now, TxnId lowest, raft::Leader& leader, u64& last_token);
    void heard(const store::Reader& rows, u64 token, const Result<std::string>& reply, raft::Leader& leader);
    // As of the last lead().
    bool holdsBack(TxnId id, const Txn& txn) const;
    bool hasRoomFor(const Request& request) const;

private:
    struct Running {
        Job job;
        bool asked = false, ended = false; // in this phase
        u16 unanswered = 0;
        u64 kept_bytes = 0;
        Error error{};
        Age again{}; // of a deletion that was refused
    };
    struct Call {
        TxnId job;
        Phase phase{};
        ShardId shard;
    };
    void load(const store::Reader& rows);
    void askShards(TxnId id, Running& running, raft::Leader& leader, u64& last_token);
    static void end(TxnId id, Running& running, const Error& error, raft::Leader& leader);
    void followSchedules(const store::Reader& rows, raft::Time now, raft::Leader& leader);

    std::map<TxnId, Running> jobs_;
    std::map<u64, Call> calls_; // by token
    TxnId first_;               // No job is below it.
    bool stale_ = true, scheduled_ = true;
    Age looked_;
    std::map<InodeId, Age> tried_; // when each schedule last began an attempt
};

} // namespace skua::cdc::snapshots
