// Replica: one group on this host. It steps the group, and gives what comes out to the parts, each of which owns its state.
//
//   Requests ─► Leadership ─ propose ─► ReplicaLog ─ records ─► the log ─ durable() ─► Applier ─► ReplicaRows ─► Requests
//                                           └─ messages ─► Outbox ─► other members
//
//   begin() ─► open ──► down (ReplicaLog::trouble says why): no step does anything any more
//               │ ▲
//               ▼ │ RowsRecovery
//           needs rows: applies and answers nothing
//
// A group of one member stops where it would have to apply an entry to rows that it cannot read.
//
// Thread-safety: none; pure.
#pragma once

#include <map>
#include <memory>
#include <string>
#include <vector>
#include "raft/replica/leadership.h"
#include "raft/replica/replica_log.h"
#include "raft/replica/requests.h"
#include "raft/replica/rows_recovery.h"
#include "raft/replica/successor.h"

namespace skua::raft {

class Replica {
public:
    Replica(GroupId id, std::unique_ptr<StateMachine> machine, Shared& shared);
    Replica(const Replica&) = delete;

    GroupId id() const { return id_; }
    const ReplicaRows& rows() const { return rows_; }
    ReplicaLog& log() { return log_; }
    Requests& requests() { return requests_; }
    Leadership& leadership() { return leadership_; }
    RowsRecovery& recovery() { return recovery_; }
    const Group* group() const { return log_.group(); } // null: not open yet, or down
    bool leading() const { return leadership_.leading(); }
    // As an entry made now would have.
    Time timeOf(Moment now) const { return clock_.time(now, group()); }

    // `mended`: the log may lack its last entries (recover-group --damaged); a group of one member goes on without them.
    void begin(Moment now, bool mended, Effects& out);
    // Makes the group from nothing, once.
    void format(Moment now, u64 token, Format format, Effects& out);

    // Carries out the effects of the input. Of the result, only `refused` and `install` are left for the caller.
    GroupEffects step(Moment now, Input input, Effects& out);
    void received(Moment now, GroupMessage&& message, Effects& out);
    void durable(Moment now, u64 write, Effects& out);
    void fetched(Moment now, u64 number, Effects& out);
    void endTurn(Moment now, Effects& out); // Shared::active
    void catchUp(Moment now, Effects& out); // Shared::behind
    void tick(Moment now, Effects& out);
    // Applies what waited for room on the disk, tries unreadable rows again, and hands the group over if another host is to lead
    // it.
    void lookAtHost(Moment now, Effects& out);
    // Shared::applying: the group's loop does the work, and then the main loop calls workDone().
    GroupLoops::Work work(Moment now);
    void workDone(Moment now, Effects& out);

    // Returns whether a read has just failed. Then what was read is no answer, and the replica may be down.
    bool readFailed(Moment now, Effects& out);
    // The group does nothing any more in this process.
    void stop(std::string why, Effects& out);
    void rowsRefused(Effects& out);

private:
    void take(Moment now, GroupEffects& effects, Effects& out);
    void answerFormats(const Result<std::string>& answer, Effects& out);
    void applyDue(Moment now, Effects& out);
    void takeOutcomes(Moment now, Effects& out);
    void tellGroupOfRows(Moment now, Effects& out);

    const GroupId id_;
    Shared& shared_;
    ReplicaRows rows_;
    Fetches fetches_{id_};
    Applier applier_{rows_, fetches_, shared_.options.fetches};
    GroupClock clock_{shared_.hosts, rows_};
    ReplicaLog log_{id_, rows_, clock_, shared_};
    Outbox outbox_;
    Requests requests_{*this, fetches_, shared_};
    Leadership leadership_{*this, rows_, clock_, shared_};
    Succession succession_;
    RowsRecovery recovery_{*this, rows_, applier_, shared_};
    std::vector<u64> formats_;                                // tokens of those who wait for format()
    bool active_ = false, behind_ = false, applying_ = false; // listed in Shared
};

using Replicas = std::map<GroupId, std::unique_ptr<Replica>>;

// Null: the group is not here.
Replica* replicaIn(const Replicas& replicas, GroupId id);

} // namespace skua::raft
