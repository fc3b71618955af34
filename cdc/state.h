// The coordinator: what touches two directories, as durable steps (docs/internals/architecture.md, "Operations on two
// directories").
//
// A transaction is a row from its Begin (the client's own request, logged) to its end; its answers come as
// logged StepDone entries, and a step is sent only when the entry that decides it is applied. So a new
// leader goes on from the rows alone: it sends each transaction's current step again, and the shard
// answers what it answered before. The coordinator never gives a step up: it waits for the shard's answer.
//
// A name that is locked late may hold a file that was written after the client gave up. So the transaction turns back, and is
// answered Locked, which a client that still waits takes as a reason to ask again (cdc/veto.h).
//
//   request ─apply─► Txn row ─(earlier ones of its entries ended)─► phase 0, 1, 2 … ─► answer, row gone
//                                    an error before the point of no return: … 2, 1, 0 backwards ─► error
//                                    an error after it: the same phase again, later, with a new step number
//
// Threads: the host's one. Rows: cdc/schema.h. Scripts of the kinds: cdc/ops/.
#pragma once

#include <map>
#include <set>
#include "cdc/messages.h"
#include "cdc/ops/script.h"
#include "cdc/schema.h"
#include "cdc/snapshots/driver.h"
#include "raft/state_machine.h"

namespace skua::cdc {

// One after the other of a transaction; the leader waits this long (age) before it asks again after an
// unexpected answer past the point of no return.
inline constexpr u64 kRetryNs = 100 * kMillisecond, kRetryMostNs = 10 * kSecond;
// A lock is late after this time since the request was logged, or if an earlier leader has logged the request: a group's age
// does not count the time without a leader.
inline constexpr u64 kLockWithin = kMinute;
inline constexpr u32 kMaxRunning = 10'000; // more are answered Busy before they are logged
inline constexpr std::size_t kMaxStepReply = 64u << 10;
inline constexpr u32 kMaxDepth = 4096; // of a walk: paths have at most 4,096 bytes

class Coordinator final : public raft::StateMachine {
public:
    Class classify(std::string_view body) const override;
    bool frees(std::string_view body) const override;
    bool clientsMayAsk(std::string_view body) const override;
    Result<> admit(const store::Reader& r, raft::Time now, const raft::Command& c) override;
    void apply(store::Transaction& t, raft::Time now, const raft::Command& c, raft::Outcome& out) override;
    std::optional<raft::Answer> query(const store::Reader& r, raft::Time now, const raft::Command& c, bool last) override;
    void started(const store::Reader& r, raft::Time now, raft::Leader& leader) override;
    void stopped() override;
    void lead(const store::Reader& r, raft::Time now, raft::Leader& leader) override;
    void heard(const store::Reader& r, raft::Time now, u64 token, const Result<std::string>& reply,
               raft::Leader& leader) override;
    void summarize(const store::Reader& r, raft::GroupSummary& summary) const override;
    void format(store::Transaction& t, raft::Time now, std::string_view config) override;
    void recovered(store::Transaction&) override;
    // Nothing here is in the order of wall time.
    bool fits(const store::Reader&, Wall, std::string_view) override { return true; }

private:
    // What the leader has under way for a transaction; forgotten with the leadership.
    struct Flight {
        u32 step = 0;
        std::optional<Walk> walk{}; // Its `from` is where it has come to.
        u32 depth = 0;
        bool locking = false;                // the step locks a name
        std::optional<StepDone> late_lock{}; // It is logged once a shard has the veto.
    };
    struct Call {
        TxnId txn;
        u32 step = 0;
    };
    Result<> begin(store::Transaction& t, raft::Time now, const raft::Command& c, Request&& request);
    void proceed(store::Transaction& t, raft::Time now, const StepDone& done, raft::Outcome& out);
    void askParent(TxnId id, u32 step, InodeId dir, raft::Leader& leader);
    void heardOfWalk(const store::Reader& r, TxnId id, const Result<std::string>& reply, raft::Leader& leader);
    void drive(const store::Reader& r, raft::Time now, TxnId id, raft::Leader& leader);
    void heardOfStep(const store::Reader& r, raft::Time now, TxnId id, const Result<std::string>& reply, raft::Leader& leader);
    u64 track(TxnId id, u32 step);
    bool isLate(TxnId id, Age now) const;
    TxnId lowestUnfinished(const store::Reader& r);
    TxnId moveHolder(const store::Reader& r) const;

    // Who follows looks at nothing: all_ is set for when it leads.
    void touch(TxnId id) {
        if (!all_) touched_.insert(id);
    }
    std::set<TxnId> touched_; // to look at in the next lead(); all rows after a change of leader
    std::map<TxnId, Flight> flights_;
    std::map<TxnId, Age> logged_; // when this leader applied the request
    std::map<u64, Call> calls_;   // by token
    snapshots::Driver snapshots_;
    u64 lastToken_ = 0;
    TxnId lowest_;    // no row is below: scans begin here and not among the tombstones
    u32 waiting_ = 0; // rows that have not started; counted anew with all_
    bool leading_ = false;
    bool all_ = true; // touched_ is not complete: look at every row
};

// What is always true of the rows; problems in words (tests, fsck).
std::vector<std::string> problems(const store::Reader& r);

} // namespace skua::cdc
