#include "raft/replica/replica.h"

#include <fmt/format.h>
#include <algorithm>
#include "core/base/log.h"
#include "core/base/probe.h"
#include "core/base/sim_check.h"
#include "raft/replica/backup.h"
#include "raft/replica/leader_effects.h"
#include "raft/replica/same_format.h"

namespace skua::raft {

namespace {
LogBase baseOf(const Applied& a) { return {a.index, a.term, a.wall, a.age, a.configuration, {a.members, a.learners}}; }
constexpr u64 kHandOverAgainNs = 1 * kSecond; // after a transfer that did not work
constexpr const char* kAloneUnreadable = "its rows cannot be read, and the group has no other member; check the disk";
} // namespace

// --- start ------------------------------------------------------------------------------------------------------

Replica::Replica(GroupId id, std::unique_ptr<StateMachine> machine, Shared& shared)
    : id_(id),
      shared_(shared),
      kv_(shared.loops.rowsOf(id)),
      rows_(kv_, id, std::move(machine)),
      requests_(*this, shared),
      fetches_(id),
      clock_(shared.hosts, rows_),
      past_(id) {
    if (kv_.failed()) { // how far the rows are is not known, so nothing may be applied to them
        kv_.forgive();
        trouble_ = "the row that says what was applied cannot be read; check the disk";
    }
    shutOut_.insert(rows_.applied().shut_out.begin(), rows_.applied().shut_out.end());
}

void Replica::takeRecord(RecordKind kind, std::string_view payload) {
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

void Replica::setTrouble(const std::string& what, std::string text) {
    if (text.empty()) troubles_.erase(what);
    else troubles_[what] = std::move(text);
}

std::size_t Replica::voters() const {
    if (group_) return group_->members().voters.size();
    std::size_t voters = rows_.applied().members.size();
    for (const LoggedEntry& entry : past_.entries())
        if (auto members = membersOf(entry)) voters = members->voters.size();
    return voters;
}

void Replica::begin(Moment now, bool mended, Effects& out) {
    const bool nothing =
        rows_.applied().index.value == 0 && past_.empty() && !InstallingRow::has(rows_.reader(), {}) && !kv_.failed();
    kv_.forgive(); // reopen() reads it again
    if (!trouble_.empty() || nothing || !reopen(now, {}) || !group_) return;
    if (mended && alone()) (void)step(now, Recover{}, out);
    else if (group_->wakeAt() <= now.monotonic) (void)step(now, Tick{}, out);
}

// Which of the members we are: the one with our store. (Groups of one were once made without store ids.)
Member Replica::selfIn(const Members& members) const {
    for (const auto* list : {&members.voters, &members.learners})
        for (const Member& m : *list)
            if (m.store == shared_.options.store) return m;
    if (members.voters.size() == 1 && members.voters[0].store == 0) return members.voters[0];
    return {shared_.self.server, shared_.options.store};
}

// Opens a group from what the log and the rows have of it. They may not say which server we are, if we are a learner that has a
// vote and no rows yet. Then the group stays closed until a message of another member names us (`told`).
bool Replica::reopen(Moment now, const Member& told) {
    const LogBase rows = baseOf(rows_.applied());
    GroupLog log;
    if (!past_.join(rows, log)) {
        trouble_ = "log entries are lost: the log begins after the last entry in its rows";
        return false;
    }
    for (const LoggedEntry& entry : past_.entries()) {
        const std::vector<u64> stores = shutOutBy(entry);
        shutOut_.insert(stores.begin(), stores.end());
    }
    Member self = selfIn(log.members());
    if (self.server.value == 0) self = selfIn(log.base().members);
    if (self.server.value == 0 && log.members().voters.size() != 1) {
        if (told.store == 0) return true;
        PROBE("a learner is told who it is after a restart");
        self = told;
    }
    const bool needs_rows = InstallingRow::has(rows_.reader(), {}) || kv_.failed();
    kv_.forgive();
    open(now, self, std::move(log), rows, needs_rows);
    if (!needs_rows || !alone()) return true;
    stop(kAloneUnreadable, nullptr);
    return false;
}

void Replica::open(Moment now, const Member& self, GroupLog log, const LogBase& rows, bool needs_rows) {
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
    unapplied_.clear();
    mayLead_ = true;
}

void Replica::format(Moment now, u64 token, Format format, Effects& out) {
    auto say = [&](Error e) { out.host_replies.push_back({token, std::move(e)}); };
    const Applied& applied = rows_.applied();
    if (!trouble_.empty()) return say({Code::Unavailable, trouble_});
    if (applied.index.value != 0) { // once; again only if it is the very same
        if (applied.cluster != format.cluster || applied.config != format.config)
            return say({Code::Exists, "the group is there already, formatted otherwise"});
        if (group_ && renumbered(group_->members().voters, format.members))
            return say({Code::Exists, "the group is there already, of a registry that gave its servers other numbers"});
        PROBE("a group is formatted again, the same");
        return out.host_replies.push_back({token, std::string()});
    }
    if (group_ && !group_->empty()) { // in the log, not applied yet: the asker comes again
        // Members begin with the same entry, because an index and a term say what an entry is.
        if (format.members.size() > 1 && !beginsWith(group_->log(), format))
            return say({Code::Exists, "the group is there already, formatted otherwise"});
        if (group_->members().voters.size() > 1 && group_->durable().value > 0)
            return out.host_replies.push_back({token, std::string()});
        return say({Code::Busy, "the group is being formatted"});
    }
    if (format.members.empty()) format.members = {{ServerId{}, shared_.options.store}};
    if (format.members.size() == 1 && format.members[0].store == 0) format.members[0].store = shared_.options.store;
    if (!group_) open(now, selfIn({format.members, {}}), {}, {});
    Entry entry;
    entry.server = true;
    entry.wall = format.made.value != 0 ? format.made : now.wall;
    entry.payload.value = wire::encode(format);
    formats_.push_back(token);
    if (Error refused = step(now, MakeGroup{std::move(entry)}, out); refused.code != Code::Ok) {
        std::erase(formats_, token);
        say(std::move(refused));
    }
}

// --- steps of the group -------------------------------------------------------------------------------------------

Error Replica::step(Moment now, Input input, Effects& out) {
    if (!group_) return {Code::Unavailable, trouble_};
    GroupEffects effects;
    // These change nothing that a leader has to send; most of what hundreds of idle groups hear.
    const bool quiet = std::holds_alternative<LeaderHeard>(input) || std::holds_alternative<Renewed>(input) ||
                       std::holds_alternative<RowsApplied>(input) || std::holds_alternative<Keep>(input);
    const bool liveness = std::holds_alternative<LeaderHeard>(input) || std::holds_alternative<Renewed>(input);
    const bool tick = std::holds_alternative<Tick>(input);
    group_->step(clock_.clock(now, group_.get()), std::move(input), effects);
    // Each idle group hears these several times a second.
    if ((liveness || (tick && group_->silent())) && effects.nothing() && !group_->behind()) return {};
    noteKept();
    if ((!quiet || !effects.sends.empty()) && !std::exchange(active_, true)) shared_.active.push_back(this);
    Error refused = std::move(effects.refused);
    take(now, effects, out);
    if (group_ && group_->behind() && applyWaits_ == 0 && !std::exchange(behind_, true)) shared_.behind.push_back(this);
    return refused;
}

void Replica::take(Moment now, GroupEffects& effects, Effects& out) {
    shared_.log.add(id_, effects.records, effects.write);
    for (auto& s : effects.sends)
        if (!std::holds_alternative<KeepEntries>(s.message.body) || rows_.has(Feature::kKeptEntries)) hold(std::move(s));
    for (const Member& member : effects.forgetful)
        out.said.push_back(
            fmt::format("group {}: server {} has lost log entries that it had acknowledged, and gets them again. Was its folder "
                        "put back from an older copy?",
                        id_.value, member.server.value));
    const bool more = !effects.committed.empty();
    for (Entry& entry : effects.committed) unapplied_.push_back(std::move(entry));
    if (more) applyDue(now, out);
    if (!group_) return; // the rows failed
    roleOf(now, out);
    requests_.confirmed(effects.reads, out);
    requests_.answerConfirmed(now, out);
    for (const Member& to : effects.snapshots) {
        if (group_ && group_->needsRows()) (void)step(now, SnapshotEnded{to}, out); // they were lost just now
        else if (group_) shared_.sender.want(id_, to);
    }
    if (more && group_) (void)step(now, RowsApplied{rows_.applied().index}, out);
}

void Replica::received(Moment now, GroupMessage&& m, Effects& out) {
    if (!trouble_.empty()) return;
    if (shutOut_.contains(m.from.store)) {
        PROBE("who was shut out speaks, and is not heard");
        return;
    }
    if (!group_) {
        // The leader of a group that we shall learn; or a group without a leader in which we have become a voter without having
        // heard so: then nobody may ever lead without our vote.
        const bool known = rows_.applied().index.value != 0 || !past_.empty();
        if (!std::holds_alternative<Append>(m.body) && !(known && std::holds_alternative<AskVote>(m.body))) return;
        if (!reopen(now, m.to)) return;
    }
    (void)step(now, Received{std::move(m)}, out);
}

void Replica::durable(Moment now, u64 write, Effects& out) {
    if (!group_) return;
    SIM_CHECK(write >= durable_);
    durable_ = write;
    (void)step(now, Durable{write}, out);
    // The group is made where its first entry is on the disk; where it has one member, when that is applied.
    if (!formats_.empty() && group_ && group_->members().voters.size() > 1)
        for (const u64 token : std::exchange(formats_, {})) out.host_replies.push_back({token, std::string()});
}

void Replica::endTurn(Moment now, Effects& out) {
    active_ = false;
    if (!group_) return;
    GroupEffects effects;
    group_->step(now, EndTurn{}, effects);
    take(now, effects, out);
    if (group_) release();
}

void Replica::catchUp(Moment now, Effects& out) {
    behind_ = false;
    if (group_ && group_->behind()) (void)step(now, Tick{}, out);
}

void Replica::tick(Moment now, Effects& out) {
    if (group_ && group_->wakeAt() <= now.monotonic) (void)step(now, Tick{}, out);
    requests_.answerConfirmed(now, out);
    requests_.tick(now, out);
    if (leading_) raiseLevel(now, out);
    if (!leading_) return;
    // A group in which nothing happens has little to look at.
    const bool quiet = now.monotonic.value > appliedAt_.value + kQuietNs && !rows_.machine().busy();
    if (!quiet || now.monotonic.value >= ledAt_.value + kQuietTickNs) lead(now, out);
}

// While the log has no room the leader says the same again and again, and the answers wait: the last one says it all.
void Replica::hold(GroupEffects::Send s) {
    const auto* appended = std::get_if<Appended>(&s.message.body);
    if (appended && !held_.empty() && s.after > durable_) {
        GroupEffects::Send& last = held_.back();
        const auto* before = std::get_if<Appended>(&last.message.body);
        if (before && last.after == s.after && last.message.to == s.message.to && last.message.term == s.message.term &&
            before->agrees == appended->agrees && before->up_to == appended->up_to) {
            PROBE("an answer waits for the log, and a newer one takes its place");
            last = std::move(s);
            return;
        }
    }
    held_.push_back(std::move(s));
}

void Replica::release() {
    std::erase_if(held_, [&](GroupEffects::Send& s) {
        if (s.after > durable_) return false;
        shared_.frames.say(std::move(s.message));
        return true;
    });
}

void Replica::noteKept() {
    const std::size_t kept = group_ ? group_->kept() : 0;
    shared_.kept += kept - kept_;
    kept_ = kept;
}

// --- applying -----------------------------------------------------------------------------------------------------

void Replica::touch() {
    if (!std::exchange(touched_, true)) shared_.touched.push_back(this);
}

void Replica::applyDue(Moment now, Effects& out) {
    if (shared_.loops.several()) {
        if (!std::exchange(applying_, true)) shared_.applying.push_back(this);
        return;
    }
    applyToRows();
    takeOutcomes(now, out);
}

GroupLoops::Work Replica::entriesToApply() {
    return {id_, applyWaits_ == 0 ? unapplied_.size() : 0, [this] { applyToRows(); }};
}

void Replica::entriesApplied(Moment now, Effects& out) {
    applying_ = false;
    takeOutcomes(now, out);
    tellGroupOfRows(now, out);
}

// In order. What the rows do not take for lack of room waits, and so does all behind it. This may run on the group's loop.
void Replica::applyToRows() {
    for (const Entry& entry : unapplied_) {
        if (kv_.full() || applyWaits_ != 0) break;
        ReplicaRows::Effect effect;
        outcomes_.next = rows_.apply(entry, effect, shared_.options.fetches && !fetches_.covered(entry.index));
        if (outcomes_.next != ReplicaRows::Done::kYes) break;
        outcomes_.effects.push_back(std::move(effect));
    }
    outcomes_.unread = kv_.failed();
    kv_.forgive(); // the next group of this loop is judged for itself
}

void Replica::takeOutcomes(Moment now, Effects& out) {
    const Outcomes outcomes = std::exchange(outcomes_, {});
    for (const ReplicaRows::Effect& effect : outcomes.effects) {
        SIM_CHECK(!unapplied_.empty() && unapplied_.front().index <= rows_.applied().index);
        const Entry& entry = unapplied_.front();
        if (entry.kind == EntryKind::kMembers) shutOut_.insert(rows_.applied().shut_out.begin(), rows_.applied().shut_out.end());
        touch();
        shared_.load.applied(proposed_, entry.index);
        if (entry.kind == EntryKind::kFormat)
            for (const u64 token : std::exchange(formats_, {})) out.host_replies.push_back({token, effect.formatted});
        requests_.applied(entry, effect.outcome, out);
        unapplied_.pop_front();
    }
    if (outcomes.next == ReplicaRows::Done::kCold) applyWaits_ = fetches_.beginFor(now.monotonic, unapplied_, rows_, out);
    if (outcomes.next == ReplicaRows::Done::kRefused) rowsRefused(out);
    if (outcomes.unread) kv_.fail();
    if (readFailed(now, out) && group_ && !group_->needsRows()) stop(kAloneUnreadable, &out); // it is alone
}

void Replica::resumeApplying(Moment now, Effects& out) {
    applyDue(now, out);
    tellGroupOfRows(now, out);
}

void Replica::tellGroupOfRows(Moment now, Effects& out) {
    if (!group_) return;
    SIM_CHECK(rows_.applied().index <= std::min(group_->committed(), group_->durable()));
    roleOf(now, out);
    (void)step(now, RowsApplied{rows_.applied().index}, out);
}

void Replica::fetched(Moment now, u64 number, Effects& out) {
    fetches_.end(number);
    if (number != applyWaits_) return requests_.fetched(now, number, out);
    applyWaits_ = 0;
    if (group_) resumeApplying(now, out);
}

void Replica::readsAnswered(Moment now, Effects& out) {
    requests_.readsAnswered(now, out);
    tellNews(now, out);
}

void Replica::tellNews(Moment now, Effects& out) {
    if (leading_ && rows_.machine().hasNews()) requests_.retryReads(now, out);
}

void Replica::rowsTouched(Moment now, Effects& out) {
    touched_ = false;
    if (leading_) {
        appliedAt_ = now.monotonic;
        lead(now, out);
    }
    requests_.retryReads(now, out);
}

// --- leading --------------------------------------------------------------------------------------------------------

Error Replica::propose(Moment now, Entry entry, Effects& out) {
    const std::size_t bytes = entry.payload.value.size() + 128;
    if (entry.wall.value == 0 && group_) entry.wall = clock_.wallFor(now, *group_, entry.payload.value);
    Error refused = step(now, Propose{std::move(entry)}, out);
    if (refused.code != Code::Ok) return refused;
    if (!group_) return {Code::OutcomeUnknown, trouble_}; // it went down over older entries
    shared_.load.proposed(proposed_, group_->log().last(), bytes);
    return {};
}

Answer Replica::tell(Moment now, const Command& command, Effects& out) {
    LeaderEffects leader(*this, now, shared_.random, out);
    return rows_.machine().tell(rows_.reader(), timeOf(now), command, leader);
}

void Replica::heard(Moment now, u64 token, const Result<std::string>& answer, Effects& out) {
    if (!leading_) return;
    LeaderEffects leader(*this, now, shared_.random, out);
    rows_.machine().heard(rows_.reader(), timeOf(now), token, answer, leader);
    (void)readFailed(now, out);
    touch();
}

void Replica::lead(Moment now, Effects& out) {
    ledAt_ = now.monotonic;
    LeaderEffects leader(*this, now, shared_.random, out);
    rows_.machine().lead(rows_.reader(), timeOf(now), leader);
    (void)readFailed(now, out);
}

// The machine is told when leading begins (with an entry of our own term in the rows) and when it ends.
void Replica::roleOf(Moment now, Effects& out) {
    if (leading_ && (!group_->leads() || group_->needsRows() || group_->term() != led_))
        stopLeading(Error::notLeader(group_->leader().server), &out);
    if (leading_ || !group_->leads() || group_->needsRows() || rows_.applied().index < group_->firstOfTerm()) return;
    SIM_CHECK(rows_.applied().term == group_->term()); // The machine sees all that earlier leaders have committed.
    leading_ = true;
    led_ = group_->term();
    touch();
    LeaderEffects leader(*this, now, shared_.random, out);
    rows_.machine().started(rows_.reader(), timeOf(now), leader);
    (void)readFailed(now, out);
}

void Replica::stopLeading(const Error& why, Effects* out) {
    if (leading_) rows_.machine().stopped();
    leading_ = false;
    levelAt_ = {};
    troubles_.clear();
    requests_.end(why, out);
    shared_.load.applied(proposed_, Index{~0ull});
}

// The group's level (Time::level) says what its rows and its log may have, and what apply() does:
//
//   the registry says that every folder has level N ─► the group's leader proposes kLevel{N}, one level at a time
//   ─► each replica applies it at the same place of the log ─► GroupLevel row ─► Time::level of all later entries
//
// So a replica that replays its log, or gets a snapshot, has the level that the others had at the same entry. What the binary
// knows plays no part.
void Replica::raiseLevel(Moment now, Effects& out) {
    if (rows_.level() >= shared_.readyLevel || levelAt_ > rows_.applied().index) return;
    Entry entry;
    entry.kind = EntryKind::kLevel;
    entry.payload.value = wire::encode(LevelRow{rows_.level() + 1});
    if (step(now, Propose{std::move(entry)}, out).code != Code::Ok || !group_) return; // again with the next tick
    if (!proposed_.empty()) PROBE("a group rises to the next level while it works");
    levelAt_ = group_->log().last();
}

void Replica::lookAtHost(Moment now, Effects& out) {
    if (!group_) return;
    if (group_->needsRows() && lostAt_.value != 0 && now.monotonic.value >= lostAt_.value + kTryRowsAgainNs) {
        // Perhaps all copies failed at once, for a while, and nobody has rows to offer.
        lostAt_ = now.monotonic;
        const bool replaced = shared_.receiver.has(id_) || InstallingRow::has(rows_.reader(), {});
        if (kv_.failed()) kv_.forgive();
        else if (!replaced) (void)step(now, RowsTriedAgain{rows_.applied().index}, out);
        if (!group_) return;
    }
    if (!unapplied_.empty() && !kv_.full()) resumeApplying(now, out);
    if (!group_) return;
    const bool unfit = shared_.low || shared_.hosts.clockIsWrong() || fetches_.hang(now.monotonic);
    const Member to = unfit ? successor(*group_, shared_.hosts, now.monotonic) : Member{};
    const bool may = to.store == 0;
    if (group_->leads() && !may) {
        if (now.monotonic.value < handedAt_.value + kHandOverAgainNs || group_->transferring()) return;
        handedAt_ = now.monotonic;
        (void)step(now, Transfer{to}, out);
    } else if (mayLead_ != may) {
        mayLead_ = may;
        (void)step(now, MayLead{may}, out);
    }
}

// --- by an administrator --------------------------------------------------------------------------------------------

Error Replica::change(Moment now, const ChangeGroup& change, Effects& out) {
    if (!group_) return {Code::Unavailable, "the group is not here"};
    if (!leading_) return Error::notLeader(group_->leader().server);
    if (group_->members() != change.was) return {Code::Conflict, "group membership has changed meanwhile"};
    return step(now, ChangeMembers{change.becomes}, out);
}

Error Replica::moveLeader(Moment now, const Member& to, Effects& out) {
    if (!group_) return {Code::Unavailable, "the group is not here"};
    if (!leading_) return Error::notLeader(group_->leader().server);
    if (to.server == shared_.self.server ? shared_.low : shared_.hosts.low(to.server))
        return {Code::NoSpace, "that server's disk is almost full, so it leads no groups"};
    if (shared_.hosts.clockIsOff(to.server))
        return {Code::Busy, "that server's clock is over a minute from most others, so it leads no groups: set the clock first"};
    // The group would stand still until the transfer is given up.
    if (group_->declined(to, now.monotonic))
        return {Code::Busy, "that server did not take over when it was last asked; try again in up to a minute"};
    for (const Group::Lag& lag : group_->followers())
        if (lag.peer == to && (!lag.ready || lag.durable.value + kHandOverLag < group_->log().last().value))
            return {Code::Busy, "that server cannot lead now, because it does not respond or is far behind"};
    return step(now, Transfer{to}, out);
}

Error Replica::recover(Moment now, bool check, Effects& out) {
    if (!trouble_.empty()) return {Code::Unavailable, "its copy does not work: " + trouble_};
    if (!group_) return {Code::Unavailable, "the group is not here"};
    const Members others = group_->members();
    Error refused = step(now, Recover{check}, out);
    if (refused.code != Code::Ok || check || !group_) return refused;
    for (const auto* list : {&others.voters, &others.learners})
        for (const Member& m : *list)
            if (m != group_->self()) shutOut_.insert(m.store); // at once, not only when it is applied
    return {};
}

bool Replica::current() const {
    if (!group_ || group_->needsRows() || rows_.applied().index == Index{}) return false;
    return leading_ || (group_->role() == Group::Role::kFollower && group_->leader().store != 0 && !kv_.full());
}

GroupStatus Replica::status(Moment now) const {
    const Applied& applied = rows_.applied();
    GroupStatus s;
    s.group = id_;
    s.leading = leading_;
    s.applied = s.committed = applied.index;
    if (group_) {
        s.term = group_->term();
        s.last = group_->log().last();
        s.committed = group_->committed();
    }
    s.age = timeOf(now).age;
    s.last_term = group_ ? group_->log().lastTerm() : applied.term;
    s.trouble = trouble_;
    s.voters = static_cast<u32>(group_ ? group_->members().voters.size() : applied.members.size());
    s.shut_out.assign(shutOut_.begin(), shutOut_.end());
    return s;
}

// --- rows that cannot be read, or written ---------------------------------------------------------------------------

// No other member has what is here. (A learner that has only begun knows of no voters: there are some.)
bool Replica::alone() const {
    const auto& voters = group_->members().voters;
    return voters.size() == 1 && voters[0] == group_->self();
}

bool Replica::readFailed(Moment now, Effects& out) {
    if (!kv_.failed()) return false;
    kv_.forgive(); // the rows of other groups are judged for themselves
    if (group_ && !alone()) loseRows(now, out);
    return true;
}

void Replica::loseRows(Moment now, Effects& out) {
    if (group_->needsRows()) return;
    const bool again = lostAt_.value != 0; // they were tried again, and not replaced
    lostAt_ = now.monotonic;
    if (!again && (losses_ == 0 || now.monotonic.value > lossesSince_.value + kRowLossesNs)) {
        losses_ = 0;
        lossesSince_ = now.monotonic;
    }
    if (!again && ++losses_ > kMaxRowLosses)
        return stop(
            fmt::format(
                "its rows could not be read, were fetched {} times within an hour, and still cannot be read; check the disk",
                kMaxRowLosses),
            &out);
    PROBE("rows cannot be read, and are asked for");
    if (leading_) PROBE("a leader cannot read its rows");
    if (!again)
        out.said.push_back(fmt::format("group {}: its rows cannot be read, so they are copied from another member", id_.value));
    // No mark: the rows are whole but for what cannot be read, and a start tries them again.
    unapplied_.clear(); // what comes instead has it, or the log hands it out again
    shared_.receiver.drop(id_);
    const std::vector<Member> sending_to = shared_.sender.drop(id_);
    (void)step(now, RowsLost{}, out); // take() tells the machine
    for (const Member& to : sending_to) (void)step(now, SnapshotEnded{to}, out);
}

// The group does nothing any more in this process. Its entries are committed, or may be: only the next leader can say what became
// of them.
void Replica::stop(std::string why, Effects* out) {
    trouble_ = std::move(why);
    if (out)
        for (const u64 token : std::exchange(formats_, {}))
            out->host_replies.push_back({token, Error(Code::OutcomeUnknown, trouble_)});
    stopLeading(Error(Code::Unavailable, trouble_), out);
    if (group_) {
        past_ = GroupPast(id_, group_->voteRow(), group_->log(), rows_.applied().index);
        stopped_ = true;
    }
    group_.reset();
    noteKept();
    held_.clear();
    unapplied_.clear();
}

// A refused write has no effect: the group stops here and says so, and so do all others.
void Replica::rowsRefused(Effects& out) {
    stop("its rows cannot be written; check the disk", &out);
    out.rows_refused = true;
}

void Replica::freeIfLeft(Moment now, const Members& mapped, Index configuration, u64 after_ns, Effects& out) {
    // A map that is older than our log may not know that we have joined.
    const bool left = group_ && !group_->leads() && !alone() && !mapped.has(group_->self()) &&
                      configuration >= std::max(group_->log().configIndex(), Index{1}) && !shared_.receiver.has(id_);
    if (!left) return leftAt_.reset();
    if (!leftAt_) leftAt_ = now.monotonic;
    if (now.monotonic.value < leftAt_->value + after_ns) return;
    leftAt_.reset();
    bool any = false;
    rows_.reader().scan(std::string(1, kFirstMachineRow), {}, [&](std::string_view, std::string_view) { return !(any = true); });
    any = any || kv_.failed();
    kv_.forgive();
    if (!any) return;
    const RowsReceiver::Written marked = shared_.receiver.discard(id_, rows_.applied());
    if (marked == RowsReceiver::Written::kRefused) rowsRefused(out);
    if (marked != RowsReceiver::Written::kYes) return;
    log::info("frees the rows of a group that has left this server group={}", numberOf(id_));
    out.freed.push_back(id_);
    unapplied_.clear();
    lostAt_ = {};
    (void)step(now, RowsLost{}, out);
    (void)step(now, Keep{0, true}, out);
}

// --- rows of a snapshot -----------------------------------------------------------------------------------------------

std::optional<RowsSender::Offer> Replica::offerRows(const Member& to) const {
    if (!group_ || !group_->leads() || group_->needsRows() || !group_->members().has(to)) return std::nullopt;
    RowsSender::Offer offer{group_->self(), {}};
    offer.rows.term = group_->term();
    offer.rows.applied.value = wire::encode(rows_.applied());
    return offer;
}

void Replica::offered(Moment now, const SnapshotMessage& m, const OfferRows& offer, Effects& out) {
    Applied applied;
    if (!wire::decodeRow(offer.applied.value, applied) || shared_.receiver.flushing(id_)) return;
    if (!group_ && !reopen(now, m.to)) return;
    if (!group_) return;
    GroupEffects effects;
    group_->step(now, SnapshotOffered{m.from, offer.term, baseOf(applied)}, effects);
    if (!std::exchange(active_, true)) shared_.active.push_back(this);
    const bool install = effects.install;
    take(now, effects, out);
    if (!group_) return;
    if (!install) return shared_.frames.say(SnapshotMessage{id_, m.to, m.from, m.number, AskRows{false, 0}});
    if (kv_.full()) return; // the sender gives up, and offers it again
    switch (shared_.receiver.begin(now, m, rows_.applied(), std::move(applied), shared_.frames)) {
        case RowsReceiver::Written::kYes: break;
        case RowsReceiver::Written::kNoRoom: return;
        case RowsReceiver::Written::kRefused: return rowsRefused(out);
    }
    log::info("copies all rows from the leader group={} applied={}", numberOf(id_), rows_.applied().index.value);
    unapplied_.clear(); // the snapshot has it
    lostAt_ = {};
}

void Replica::gotRows(Moment now, const SnapshotMessage& m, RowsPart& part, Effects& out) {
    if (shared_.receiver.take(now, m, part, out.flush_rows, shared_.frames) == RowsReceiver::Written::kRefused) rowsRefused(out);
}

void Replica::installed(Moment now, const RowsReceiver::Installed& in, Effects& out) {
    if (!group_) return;
    rows_.installed(in.applied);
    shutOut_.insert(in.applied.shut_out.begin(), in.applied.shut_out.end());
    (void)step(now, SnapshotInstalled{baseOf(in.applied)}, out);
    if (group_)
        shared_.frames.say(SnapshotMessage{id_, group_->self(), in.from, in.number, AskRows{false, in.part}}); // it is done
}

// --- what the log has to keep for it ------------------------------------------------------------------------------------

bool Replica::pastUnknown() const {
    return !group_ && ((!trouble_.empty() && !stopped_) || past_.start().index > rows_.applied().index);
}

std::size_t Replica::carrySize() const {
    const Index applied = rows_.applied().index;
    return group_ ? group_->log().bytesAfter(std::max(applied, group_->log().base().index)) : past_.bytesAfter(applied);
}

bool Replica::carry(Index flushed) {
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
