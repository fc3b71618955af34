// LeaseSession: the leases that a client holds in one shard, and the decisions that it has not committed yet
// (shard/sharing/leases.h).
//
//   open ──idle for 10 s, too many names, or no answer for 20 s──► closing: commits the rest ──EndLeases──► ended
//     └──the shard refuses a batch──► that batch and all later decisions are lost ──────────────┘
//
// One batch is under way at a time, so whatever happens, a prefix of the decisions survives. The shard keeps the leases for 30 s
// after each batch. The client trusts them for 20 s, counted from the first sending of that batch.
#pragma once

#include <deque>
#include <functional>
#include <set>
#include "client/meta/leased_tree.h"
#include "client/meta/session.h"
#include "client/meta/watches.h"

namespace skua::client {

class LeaseSession {
public:
    // A decision that a program was told of will never be committed.
    using Lost = std::function<void(const shard::Decision&, const Error& why)>;
    LeaseSession(Clock& clock, net::GroupCaller& caller, Watches& watches, InodeId token, Lost lost);
    // Sends batches until the session has ended.
    Task<> run();
    void close();
    void abandon(); // nothing more is sent

    bool abandoned() const { return session_.stopped(); }

    u64 token() const { return token_; }
    // Null: the leases cannot be relied on any more.
    LeasedTree* tree();
    // Around a MakeDirHere outside the tree. The lease is ignored if it was recalled in between.
    void expect(InodeId dir);
    void answered(InodeId dir, const Result<shard::MakeDirHere::Reply>& reply, Monotonic asked);
    // The same around a TakeLease. No decision about the directory may be outstanding.
    void expectTaken(InodeId dir);
    void answered(const shard::TakeLease& request, const Result<shard::TakeLease::Reply>& reply, Monotonic asked);
    bool hasTaken() const { return hasTaken_; } // any directory, ever
    bool holds(InodeId dir) const { return tree_.leased(dir) || expected_.contains(dir) || taking_.contains(dir); }
    void giveBack(InodeId dir);

    // `acknowledged`: the program does not wait for the commit. `ended`: the inode that loses a name, if any.
    void add(shard::Decision decision, bool acknowledged, InodeId ended = {});
    u64 committed() const { return committed_; } // decisions
    // False: none of the decisions after the first `committed` ones concerns the inode, or a name in it.
    bool changes(InodeId inode, u64 committed) const;
    // Programs should wait for their commits, because too much is outstanding.
    bool behind() const;
    bool settled() const { return queue_.empty(); }
    // Waits until all decisions so far are committed. OutcomeUnknown: the shard does not answer, and the session goes on trying.
    Task<Result<>> settle();
    // The shard has refused a batch, and has certainly applied nothing of it.
    bool refused() const { return refused_; }
    void eachAcknowledged(const std::function<void(const shard::Decision&)>& visit) const;

private:
    struct Queued {
        shard::Decision decision;
        Monotonic since;
        bool acknowledged = false;
    };
    void granted(Monotonic asked, Wall theirs);
    void notBegun(Code why);
    Monotonic nextTurn() const;
    shard::CommitBatch nextBatch() const;
    Task<> takeTurn();
    void fail(Error why, bool maybe_applied);

    Clock& clock_;
    net::GroupCaller& caller_;
    Watches& watches_;
    const ShardId shard_;
    const u64 token_;
    const Lost lost_;
    LeasedTree tree_;
    std::set<InodeId> expected_;
    std::map<InodeId, bool> taking_;                          // true: the lease is still wanted
    std::unordered_map<InodeId, u64> lastChange_;             // the number of a decision, from 1; its order decides nothing
    u64 forgotten_ = 0;                                       // The changes of so many decisions have been dropped from it.
    std::map<InodeId, std::vector<shard::Notice>> returning_; // with what the caches drop when the shard has the lease back
    std::deque<Queued> queue_;
    u64 bytes_ = 0;                  // in the queue
    u64 committed_ = 0, wanted_ = 0; // decisions; somebody waits for the first `wanted_`
    u64 batches_ = 0, timeouts_ = 0;
    u64 making_ = 0; // directories that were expected, and not answered yet
    Monotonic used_, watched_;
    bool begun_ = false, hasTaken_ = false, closing_ = false, refused_ = false;
    Error failed_;
    Event work_, progress_;
    Session session_; // Its renewals are the batches.
};

} // namespace skua::client
