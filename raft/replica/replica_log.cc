#include "raft/replica/replica_log.h"

#include <algorithm>
#include "core/base/probe.h"

namespace skua::raft {

ReplicaLog::ReplicaLog(GroupId id, const ReplicaRows& rows, GroupClock& clock, Shared& shared)
    : id_(id), rows_(rows), clock_(clock), shared_(shared), past_(id) {
    if (rows.kv().failed()) { // how far the rows are is not known, so nothing may be applied to them
        rows.kv().forgive();
        trouble_ = "the row that says what was applied cannot be read; check the disk";
    }
    shutOut(rows.applied().shut_out);
}

void ReplicaLog::takeRecord(RecordKind kind, std::string_view payload) {
    if (!trouble_.empty()) return;
    bool fine = true;
    switch (kind) {
        case RecordKind::kEntry: fine = past_.takeEntry(std::string(payload)); break;
        case RecordKind::kState: fine = payload.empty() || past_.takeVote(payload); break;
        case RecordKind::kVote: fine = past_.takeVote(payload); break;
        case RecordKind::kBase: fine = past_.takeBase(payload); break;
        case RecordKind::kCarried: fine = past_.takeCarried(payload); break;
    }
    if (!fine) trouble_ = "its log has a gap, or a record that cannot be read";
}

std::size_t ReplicaLog::voters() const {
    if (group_) return group_->members().voters.size();
    std::size_t voters = rows_.applied().members.size();
    for (const LoggedEntry& entry : past_.entries())
        if (auto members = membersOf(entry)) voters = members->voters.size();
    return voters;
}

// Which of the members we are: the one with our store. (Groups of one were once made without store ids.)
Member ReplicaLog::selfIn(const Members& members) const {
    for (const auto* list : {&members.voters, &members.learners})
        for (const Member& m : *list)
            if (m.store == shared_.options.store) return m;
    if (members.voters.size() == 1 && members.voters[0].store == 0) return members.voters[0];
    return {shared_.self.server, shared_.options.store};
}

bool ReplicaLog::reopen(Moment now, const Member& told) {
    const LogBase rows = baseOf(rows_.applied());
    GroupLog log;
    if (!past_.join(rows, log)) {
        trouble_ = "log entries are lost: the log begins after the last entry in its rows";
        return false;
    }
    for (const LoggedEntry& entry : past_.entries()) shutOut(shutOutBy(entry));
    Member self = selfIn(log.members());
    if (self.server.value == 0) self = selfIn(log.base().members);
    if (self.server.value == 0 && log.members().voters.size() != 1) {
        if (told.store == 0) return false;
        PROBE("a learner is told who it is after a restart");
        self = told;
    }
    const bool needs_rows = InstallingRow::has(rows_.reader(), {}) || rows_.kv().failed();
    rows_.kv().forgive();
    open(now, self, std::move(log), rows, needs_rows);
    if (needs_rows && group_->alone()) stop(kAloneUnreadable);
    return group_ != nullptr;
}

void ReplicaLog::create(Moment now, const std::vector<Member>& voters) { open(now, selfIn({voters, {}}), {}, {}, false); }

void ReplicaLog::open(Moment now, const Member& self, GroupLog log, const LogBase& rows, bool needs_rows) {
    if (shared_.self.store == 0) shared_.self = {self.server, shared_.options.store};
    GroupOptions o;
    o.group = id_;
    o.self = self;
    o.seed = shared_.random.next();
    o.heartbeat_ns = shared_.options.heartbeat_ns;
    o.election_ns = shared_.options.election_ns;
    o.keep_bytes = shared_.options.keep_bytes;
    o.backlog_file = shared_.options.backlog_file;
    o.own_heartbeats = false;
    clock_.begin(now, log.lastWall());
    group_ = std::make_unique<Group>(o, past_.vote(), std::move(log), rows, needs_rows, now);
    noteKept();
    past_ = GroupPast(id_);
}

void ReplicaLog::stop(std::string why) {
    trouble_ = std::move(why);
    if (!group_) return;
    past_ = GroupPast(id_, group_->voteRow(), group_->log(), rows_.applied().index);
    stopped_ = true;
    group_.reset();
    noteKept();
}

void ReplicaLog::noteKept() {
    const std::size_t kept = group_ ? group_->kept() : 0;
    shared_.kept += kept - kept_;
    kept_ = kept;
}

bool ReplicaLog::lags(Index index) const {
    return rows_.applied().index < std::min(index, group_ ? group_->log().last() : past_.last());
}

bool ReplicaLog::pastUnknown() const {
    return !group_ && ((!trouble_.empty() && !stopped_) || past_.start().index > rows_.applied().index);
}

std::size_t ReplicaLog::carrySize() const {
    const Index applied = rows_.applied().index;
    return group_ ? group_->log().bytesAfter(std::max(applied, group_->log().base().index)) : past_.bytesAfter(applied);
}

bool ReplicaLog::carry(Index flushed) {
    const auto due = group_ ? group_->log().behind(flushed) : past_.behind(flushed);
    if (!due) return false;
    for (const LoggedEntry* e : *due) {
        const Carried carried{due->front()->index, due->back()->index, Bytes{*e->bytes}};
        shared_.log.carry({RecordKind::kCarried, id_, 0, wire::encode(carried)});
    }
    if (!due->empty()) PROBE("what a group that cannot apply needs of old segments is written again");
    return true;
}

} // namespace skua::raft
