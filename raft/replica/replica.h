// Replica: one group on this host: its place in the replicated log (group.h), its rows, and what is asked of it.
//
//   requests.h ─ propose() ─► group.h ─ records ─► the log ─ durable() ─► committed entries ─► replica_rows.h ─► answers
//                                 └──── messages ─► other members
//
//   takeRecord() of the log ─► begin() ─► open ──► down (trouble() says why): no step does anything any more
//                                          │ ▲
//                    a row cannot be read  ▼ │ another member's rows have come, or ours are tried again
//                                      needs rows: applies and answers nothing
//
// A read error is never an answer. The replica steps down, applies nothing more and asks for the group's rows anew; its log, with
// its votes and what it acknowledged, stays. What is here is kept until another member offers rows, because perhaps it is all
// there is. A group of one member stops where it would have to apply an entry to rows that it cannot read.
//
// Thread-safety: none; pure.
#pragma once

#include <deque>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>
#include "raft/consensus/group.h"
#include "raft/replica/fetches.h"
#include "raft/replica/group_clock.h"
#include "raft/replica/replica_rows.h"
#include "raft/replica/requests.h"
#include "raft/replica/shared.h"
#include "raft/replica/successor.h"

namespace skua::raft {

inline constexpr u32 kMaxRowLosses = 3; // of a group, within kRowLossesNs: then it stays down
inline constexpr u64 kRowLossesNs = kHour;
inline constexpr u64 kTryRowsAgainNs = 20 * kSecond;                 // where no other member offers rows
inline constexpr u64 kQuietNs = 2 * kSecond, kQuietTickNs = kSecond; // lead() of a group in which nothing happens
inline constexpr const char* kUnreadable = "a read of the rows failed; look at the disk";

class Replica {
public:
    Replica(GroupId id, std::unique_ptr<StateMachine> machine, Shared& shared);
    Replica(const Replica&) = delete;

    GroupId id() const { return id_; }
    const ReplicaRows& rows() const { return rows_; }
    store::Kv& kv() const { return kv_; }                     // of the group's loop
    const Group* group() const { return group_.get(); }       // null: not open yet, or down
    bool leading() const { return leading_; }                 // the group leads, and the machine was told so
    const std::string& trouble() const { return trouble_; }   // why it is down
    const std::set<u64>& shutOut() const { return shutOut_; } // stores that are not listened to
    // What its state machine wants `skua status` to show, while it leads.
    const std::map<std::string, std::string>& troubles() const { return troubles_; }
    void setTrouble(const std::string& what, std::string text); // Leader::trouble
    std::size_t voters() const;                                 // also of one that is down, as far as its log says
    GroupStatus status(Moment now) const;
    // It has its rows, and it leads or hears a leader. So the rows are at most a moment old.
    bool current() const;

    // --- start -------------------------------------------------------------------------------------------------
    void takeRecord(RecordKind kind, std::string_view payload);
    void setTrouble(std::string why) { trouble_ = std::move(why); }
    // `mended`: the log may lack its last entries (recover-group --damaged); a group of one member goes on without them.
    void begin(Moment now, bool mended, Effects& out);
    // Makes the group from nothing, once.
    void format(Moment now, u64 token, Format format, Effects& out);

    // --- inputs --------------------------------------------------------------------------------------------------
    Error step(Moment now, Input input, Effects& out);
    void received(Moment now, GroupMessage&& message, Effects& out);
    void durable(Moment now, u64 write, Effects& out);
    void endTurn(Moment now, Effects& out);
    void catchUp(Moment now, Effects& out); // Shared::behind
    void tick(Moment now, Effects& out);
    // Applies what waited for room on the disk, tries unreadable rows again, and hands the group over if another host is to lead
    // it.
    void lookAtHost(Moment now, Effects& out);
    void rowsTouched(Moment now, Effects& out); // Shared::touched
    // Shared::applying and Shared::querying: the group's loop does the work, and then the main loop calls the other function.
    GroupLoops::Work entriesToApply();
    void entriesApplied(Moment now, Effects& out);
    GroupLoops::Work readsToAnswer(Moment now) { return requests_.readsToAnswer(now); }
    void readsAnswered(Moment now, Effects& out);
    std::size_t queuedReads() const { return requests_.queuedReads(); }
    Fetches& fetches() { return fetches_; }
    void fetched(Moment now, u64 number, Effects& out);
    // The registry says that the group has these members since entry `configuration`. If we have not been one of them for
    // `after_ns`, the rows are dropped. The log and the vote stay, so the group can come back like one whose rows were lost.
    void freeIfLeft(Moment now, const Members& mapped, Index configuration, u64 after_ns, Effects& out);

    void ask(Moment now, u64 token, const From& from, net::GroupRequest&& request, std::vector<u64> also, Effects& out) {
        requests_.ask(now, token, from, std::move(request), std::move(also), out);
        tellNews(now, out);
    }
    // Appends an entry if we lead. OutcomeUnknown: the replica went down meanwhile.
    Error propose(Moment now, Entry entry, Effects& out);
    Answer tell(Moment now, const Command& command, Effects& out);
    void heard(Moment now, u64 token, const Result<std::string>& answer, Effects& out);
    // As an entry made now would have.
    Time timeOf(Moment now) const { return clock_.time(now, group_.get()); }
    // Of what was just read: it is no answer, and the replica may be down.
    bool readFailed(Moment now, Effects& out);

    // --- by an administrator (messages.h) ---------------------------------------------------------------------------
    Error change(Moment now, const ChangeGroup& change, Effects& out);
    Error moveLeader(Moment now, const Member& to, Effects& out);
    Error recover(Moment now, bool check, Effects& out);

    // --- rows of a snapshot (rows_sender.h, rows_receiver.h) ----------------------------------------------------------
    std::optional<RowsSender::Offer> offerRows(const Member& to) const;
    void offered(Moment now, const SnapshotMessage& message, const OfferRows& offer, Effects& out);
    void gotRows(Moment now, const SnapshotMessage& message, RowsPart& part, Effects& out);
    void installed(Moment now, const RowsReceiver::Installed& rows, Effects& out);

    // --- what the log has to keep for it (log_cut.h) --------------------------------------------------------------------
    std::string voteRow() const { return wire::encode(group_ ? group_->voteRow() : past_.vote()); }
    Index lastIndex() const { return group_ ? group_->log().last() : past_.last(); }
    Index durableIndex() const { return group_ ? group_->durable() : lastIndex(); }
    bool pastUnknown() const;      // it is down, and its log is not known whole
    std::size_t carrySize() const; // bytes of entries that are not applied
    // Writes every entry behind `flushed` again. False: not all of them are in memory.
    bool carry(Index flushed);

private:
    Member selfIn(const Members& members) const;
    bool reopen(Moment now, const Member& told);
    void open(Moment now, const Member& self, GroupLog log, const LogBase& rows, bool needs_rows = false);
    bool alone() const;
    void take(Moment now, GroupEffects& effects, Effects& out);
    void hold(GroupEffects::Send send);
    void release();
    void noteKept();
    void touch();
    void applyDue(Moment now, Effects& out);
    void applyToRows();
    void takeOutcomes(Moment now, Effects& out);
    void resumeApplying(Moment now, Effects& out);
    void tellGroupOfRows(Moment now, Effects& out);
    void tellNews(Moment now, Effects& out);
    void roleOf(Moment now, Effects& out);
    void stopLeading(const Error& why, Effects* out);
    void lead(Moment now, Effects& out);
    void raiseLevel(Moment now, Effects& out);
    void loseRows(Moment now, Effects& out);
    void stop(std::string why, Effects* out);
    void rowsRefused(Effects& out);

    const GroupId id_;
    Shared& shared_;
    store::Kv& kv_;
    ReplicaRows rows_;
    Requests requests_;
    Fetches fetches_;
    GroupClock clock_;
    std::unique_ptr<Group> group_;
    GroupPast past_;       // until it is open, and of one that has stopped
    bool stopped_ = false; // by stop(): `past_` is whole
    std::string trouble_;
    std::set<u64> shutOut_; // as Applied::shut_out, and of entries that are not applied yet

    u64 durable_ = 0;                      // of the group's writes
    std::vector<GroupEffects::Send> held_; // messages that wait for a write
    std::deque<Entry> unapplied_;          // committed; the rows lack room, or are being fetched
    LogLoad::OfGroup proposed_;            // not applied yet
    std::vector<u64> formats_;             // tokens of those who wait for format()
    std::size_t kept_ = 0;                 // our part of Shared::kept
    bool active_ = false, touched_ = false, behind_ = false, applying_ = false; // listed in Shared
    u64 applyWaits_ = 0;                                                        // for this fetch
    std::optional<Monotonic> leftAt_;                                           // since then, the group has gone on without us

    struct Outcomes {                             // of applyToRows()
        std::vector<ReplicaRows::Effect> effects; // of the first entries of unapplied_, which are in the rows
        ReplicaRows::Done next = ReplicaRows::Done::kYes;
        bool unread = false;
    } outcomes_;

    bool leading_ = false; // in term `led_`
    Term led_;
    Monotonic appliedAt_, ledAt_; // entries were applied; the machine's lead() was called
    std::map<std::string, std::string> troubles_;
    Index levelAt_;       // of the last entry that we proposed to raise the level
    bool mayLead_ = true; // as the group was told
    Monotonic handedAt_;  // the group was told to hand over

    u32 losses_ = 0;                 // of rows that could not be read, since lossesSince_
    Monotonic lossesSince_, lostAt_; // lostAt_ 0: what is there is not what was lost
};

} // namespace skua::raft
