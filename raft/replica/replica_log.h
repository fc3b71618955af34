// ReplicaLog: a replica's place in the replicated log. It owns the Group while that runs, and its records before and afterwards.
//
//   closed: takeRecord() ─ reopen() or create() ─► open: group() ─ stop() ─► down: trouble() says why
//
// A replica is opened at most once in a process. Thread-safety: none; pure.
#pragma once

#include <memory>
#include <set>
#include <string>
#include "raft/replica/group_clock.h"
#include "raft/replica/shared.h"

namespace skua::raft {

inline constexpr const char* kAloneUnreadable = "its rows cannot be read, and the group has no other member; check the disk";

inline LogBase baseOf(const Applied& a) { return {a.index, a.term, a.wall, a.age, a.configuration, {a.members, a.learners}}; }

class ReplicaLog {
public:
    ReplicaLog(GroupId id, const ReplicaRows& rows, GroupClock& clock, Shared& shared);

    Group* group() const { return group_.get(); } // null: closed, or down
    const std::string& trouble() const { return trouble_; }
    // The stores that the replica does not listen to: those of Applied::shut_out, and of entries that are not applied yet.
    const std::set<u64>& shutOut() const { return shutOut_; }
    void shutOut(const std::vector<u64>& stores) { shutOut_.insert(stores.begin(), stores.end()); }
    std::size_t voters() const; // also while it is down, as far as its log says
    // Of a closed one: neither the log nor the rows have anything of the group.
    bool blank() const { return rows_.applied().index.value == 0 && past_.empty(); }

    void takeRecord(RecordKind kind, std::string_view payload);
    // Opens the group from what the log and the rows have, and returns whether it is open. They may not say which server we are,
    // if we are a learner that has a vote and no rows yet. Then it stays closed until another member's message names us (`told`).
    bool reopen(Moment now, const Member& told);
    void create(Moment now, const std::vector<Member>& voters);
    void stop(std::string why);
    // Brings Shared::kept up to date.
    void noteKept();

    // --- what the segments have to keep for it (log_cut.h) ---------------------------------------------------------
    std::string voteRow() const { return wire::encode(group_ ? group_->voteRow() : past_.vote()); }
    Index durableIndex() const { return group_ ? group_->durable() : past_.last(); }
    // The rows lack entries up to `index`. An entry that was replaced since does not count.
    bool lags(Index index) const;
    bool pastUnknown() const;      // it is down, and its log is not known whole
    std::size_t carrySize() const; // bytes of entries that are not applied
    // Writes every entry behind `flushed` again. False: not all of them are in memory.
    bool carry(Index flushed);

private:
    Member selfIn(const Members& members) const;
    void open(Moment now, const Member& self, GroupLog log, const LogBase& rows, bool needs_rows);

    const GroupId id_;
    const ReplicaRows& rows_;
    GroupClock& clock_;
    Shared& shared_;
    std::unique_ptr<Group> group_;
    GroupPast past_;       // until it is open, and after it has stopped
    bool stopped_ = false; // It was open, so `past_` is whole.
    std::string trouble_;
    std::set<u64> shutOut_;
    std::size_t kept_ = 0; // our part of Shared::kept
};

} // namespace skua::raft
