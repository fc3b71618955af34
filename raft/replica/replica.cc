#include "raft/replica/replica.h"

#include <fmt/format.h>
#include <algorithm>
#include "core/base/probe.h"
#include "core/base/sim_check.h"
#include "raft/replica/same_format.h"

namespace skua::raft {

Replica* replicaIn(const Replicas& replicas, GroupId id) {
    const auto at = replicas.find(id);
    return at == replicas.end() ? nullptr : at->second.get();
}

// --- start ------------------------------------------------------------------------------------------------------

Replica::Replica(GroupId id, std::unique_ptr<StateMachine> machine, Shared& shared)
    : id_(id), shared_(shared), rows_(shared.loops.rowsOf(id), id, std::move(machine)) {}

void Replica::begin(Moment now, bool mended, Effects& out) {
    const bool nothing = log_.blank() && !InstallingRow::has(rows_.reader(), {}) && !rows_.kv().failed();
    rows_.kv().forgive(); // reopen() reads it again
    if (!log_.trouble().empty() || nothing || !log_.reopen(now, {})) return;
    if (mended && group()->alone()) step(now, Recover{}, out);
    else if (group()->wakeAt() <= now.monotonic) step(now, Tick{}, out);
}

void Replica::format(Moment now, u64 token, Format format, Effects& out) {
    if (!log_.trouble().empty()) return out.answerHost(token, {Code::Unavailable, log_.trouble()});
    if (const auto answer = answerIfMade(rows_.applied(), group(), format)) return out.answerHost(token, *answer);
    if (format.members.empty()) format.members = {{ServerId{}, shared_.options.store}};
    if (format.members.size() == 1 && format.members[0].store == 0) format.members[0].store = shared_.options.store;
    if (!group()) log_.create(now, format.members);
    Entry entry;
    entry.server = true;
    entry.wall = format.made.value != 0 ? format.made : now.wall;
    entry.payload.value = wire::encode(format);
    formats_.push_back(token);
    if (const Error refused = step(now, MakeGroup{std::move(entry)}, out).refused; refused.code != Code::Ok) {
        std::erase(formats_, token);
        out.answerHost(token, refused);
    }
}

void Replica::answerFormats(const Result<std::string>& answer, Effects& out) {
    for (const u64 token : std::exchange(formats_, {})) out.host_replies.push_back({token, answer});
}

// --- steps of the group -------------------------------------------------------------------------------------------

GroupEffects Replica::step(Moment now, Input input, Effects& out) {
    GroupEffects effects;
    if (!group()) {
        effects.refused = {Code::Unavailable, log_.trouble()};
        return effects;
    }
    const bool liveness = std::holds_alternative<LeaderHeard>(input) || std::holds_alternative<Renewed>(input);
    // These change nothing that a leader has to send; most of what hundreds of idle groups hear.
    const bool quiet = liveness || std::holds_alternative<RowsApplied>(input) || std::holds_alternative<Keep>(input);
    const bool tick = std::holds_alternative<Tick>(input);
    log_.group()->step(clock_.clock(now, group()), std::move(input), effects);
    // Each idle group hears these several times a second.
    if ((liveness || (tick && group()->silent())) && effects.nothing() && !group()->behind()) return effects;
    log_.noteKept();
    if ((!quiet || !effects.sends.empty()) && !std::exchange(active_, true)) shared_.active.push_back(this);
    take(now, effects, out);
    if (group() && group()->behind() && !applier_.waitsForFetch() && !std::exchange(behind_, true))
        shared_.behind.push_back(this);
    return effects;
}

void Replica::take(Moment now, GroupEffects& effects, Effects& out) {
    shared_.log.add(id_, effects.records, effects.write);
    for (auto& s : effects.sends)
        if (!std::holds_alternative<KeepEntries>(s.message.body) || rows_.has(Feature::kKeptEntries)) outbox_.hold(std::move(s));
    for (const Member& member : effects.forgetful)
        out.said.push_back(
            fmt::format("group {}: server {} has lost log entries that it had acknowledged, and gets them again. Was its folder "
                        "put back from an older copy?",
                        id_.value, member.server.value));
    const bool more = !effects.committed.empty();
    for (Entry& entry : effects.committed) applier_.add(std::move(entry));
    if (more) applyDue(now, out);
    if (!group()) return; // the rows failed
    leadership_.followRole(now, out);
    requests_.confirmed(effects.reads, out);
    requests_.answerConfirmed(now, out);
    for (const Member& to : effects.snapshots) {
        if (group() && group()->needsRows()) step(now, SnapshotEnded{to}, out); // they were lost just now
        else if (group()) shared_.sender.want(id_, to);
    }
    if (more && group()) step(now, RowsApplied{rows_.applied().index}, out);
}

void Replica::received(Moment now, GroupMessage&& m, Effects& out) {
    if (!log_.trouble().empty()) return;
    if (log_.shutOut().contains(m.from.store)) {
        PROBE("who was shut out speaks, and is not heard");
        return;
    }
    if (!group()) {
        // The leader of a group that we shall learn; or a group without a leader in which we have become a voter without having
        // heard so: then nobody may ever lead without our vote.
        const bool opens = std::holds_alternative<Append>(m.body) || (!log_.blank() && std::holds_alternative<AskVote>(m.body));
        if (!opens || !log_.reopen(now, m.to)) return;
    }
    step(now, Received{std::move(m)}, out);
}

void Replica::durable(Moment now, u64 write, Effects& out) {
    if (!group()) return;
    outbox_.durable(write);
    step(now, Durable{write}, out);
    // The group is made where its first entry is on the disk; where it has one member, when that is applied.
    if (!formats_.empty() && group() && group()->members().voters.size() > 1) answerFormats(std::string(), out);
}

void Replica::endTurn(Moment now, Effects& out) {
    active_ = false;
    if (!group()) return;
    GroupEffects effects;
    log_.group()->step(now, EndTurn{}, effects);
    take(now, effects, out);
    if (group()) outbox_.release(shared_.frames);
}

void Replica::catchUp(Moment now, Effects& out) {
    behind_ = false;
    if (group() && group()->behind()) step(now, Tick{}, out);
}

void Replica::tick(Moment now, Effects& out) {
    if (group() && group()->wakeAt() <= now.monotonic) step(now, Tick{}, out);
    requests_.answerConfirmed(now, out);
    requests_.tick(now, out);
    leadership_.tick(now, out);
}

void Replica::lookAtHost(Moment now, Effects& out) {
    if (group()) recovery_.tryAgain(now, out);
    if (group() && applier_.size() > 0 && !rows_.kv().full()) {
        applyDue(now, out);
        tellGroupOfRows(now, out);
    }
    if (!group()) return;
    const bool unfit = shared_.low || shared_.hosts.clockIsWrong() || fetches_.hang(now.monotonic);
    if (auto input = succession_.next(*group(), shared_.hosts, unfit, now.monotonic)) step(now, std::move(*input), out);
}

// --- applying -----------------------------------------------------------------------------------------------------

void Replica::applyDue(Moment now, Effects& out) {
    if (shared_.loops.several()) {
        if (!std::exchange(applying_, true)) shared_.applying.push_back(this);
        return;
    }
    applier_.apply();
    takeOutcomes(now, out);
}

GroupLoops::Work Replica::work(Moment) {
    return {id_, applier_.waitsForFetch() ? 0 : applier_.size(), [this] { applier_.apply(); }};
}

void Replica::workDone(Moment now, Effects& out) {
    applying_ = false;
    takeOutcomes(now, out);
    tellGroupOfRows(now, out);
}

void Replica::takeOutcomes(Moment now, Effects& out) {
    const auto applied = [this, &out](const Entry& entry, const ReplicaRows::Effect& effect) {
        if (entry.kind == EntryKind::kMembers) log_.shutOut(rows_.applied().shut_out);
        leadership_.applied(entry.index);
        if (entry.kind == EntryKind::kFormat) answerFormats(effect.formatted, out);
        requests_.applied(entry, effect.outcome, out);
    };
    if (!applier_.finish(now.monotonic, applied, out)) rowsRefused(out);
    if (readFailed(now, out) && group() && !group()->needsRows()) stop(kAloneUnreadable, out); // it is alone
}

void Replica::tellGroupOfRows(Moment now, Effects& out) {
    if (!group()) return;
    SIM_CHECK(rows_.applied().index <= std::min(group()->committed(), group()->durable()));
    leadership_.followRole(now, out);
    step(now, RowsApplied{rows_.applied().index}, out);
}

void Replica::fetched(Moment now, u64 number, Effects& out) {
    fetches_.end(number);
    if (!applier_.fetched(number)) return requests_.fetched(now, number, out);
    if (!group()) return;
    applyDue(now, out);
    tellGroupOfRows(now, out);
}

// --- rows that cannot be read, or written ---------------------------------------------------------------------------

bool Replica::readFailed(Moment now, Effects& out) {
    if (!rows_.kv().failed()) return false;
    rows_.kv().forgive(); // the rows of other groups are judged for themselves
    if (group() && !group()->alone()) recovery_.lose(now, out);
    return true;
}

// Its entries are committed, or may be: only the next leader can say what became of them.
void Replica::stop(std::string why, Effects& out) {
    answerFormats(Error(Code::OutcomeUnknown, why), out);
    leadership_.end(Error(Code::Unavailable, why), out);
    log_.stop(std::move(why));
    outbox_.clear();
    applier_.clear();
}

// A refused write has no effect: the group stops here and says so, and so do all others.
void Replica::rowsRefused(Effects& out) {
    stop("its rows cannot be written; check the disk", out);
    out.rows_refused = true;
}

} // namespace skua::raft
