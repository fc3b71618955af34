#include "raft/rows/replica_rows.h"

#include <algorithm>
#include "core/base/sim_check.h"
#include "raft/consensus/group_log.h"
#include "raft/shared/replies.h"

namespace skua::raft {

std::string prefixOf(GroupId group) {
    std::string prefix;
    wire::putKey(prefix, group);
    return prefix;
}

bool isEmpty(const store::Kv& kv, const std::string& prefix, const std::string& from) {
    bool empty = true;
    kv.walk(prefix + from, wire::afterPrefix(prefix), [&](std::string_view, std::string_view) { return empty = false; });
    empty = empty && !kv.failed();
    kv.forgive();
    return empty;
}

ReplicaRows::ReplicaRows(store::Kv& kv, GroupId group, std::unique_ptr<StateMachine> machine)
    : kv_(kv), machine_(std::move(machine)), reader_(kv, prefixOf(group)) {
    if (auto applied = AppliedRow::get(reader_, {})) applied_ = *applied;
    level_ = GroupLevel::get(reader_, {}).value_or(LevelRow{}).level;
}

void ReplicaRows::installed(const Applied& applied) {
    SIM_CHECK(applied.index >= applied_.index && applied.term >= applied_.term);
    applied_ = applied;
    level_ = GroupLevel::get(reader_, {}).value_or(LevelRow{}).level;
    appliedBytes_.clear();
    answers_.reset();
}

bool ReplicaRows::applyCommand(store::Transaction& t, const Entry& entry, bool cached_only, Outcome& outcome) {
    const bool remembered = entry.client.value != 0 && entry.request.value != 0;
    std::optional<ClientRow> row;
    if (remembered) { // checked before it was logged, and again here: the log may have it twice
        row = Clients::get(t, {entry.client});
        if (auto stored = RememberedAnswers::find(t, row, {entry.client, entry.request})) {
            if (!stored->pending) outcome.answer = Answer{stored->error, stored->body.value};
            return true;
        }
        if ((row && entry.request < row->lowest) || entry.age.value > entry.base.value + kRepeatFor) {
            outcome.answer = Answer{Error(Code::Expired, "it came too late"), {}};
            return true;
        }
    }
    const Command command = entry.command();
    cached_only = cached_only && !kv_.failed() && machine_->waitsForRows(command.body);
    if (cached_only) kv_.beginCachedOnly();
    machine_->apply(t, {entry.wall, entry.age, true, level_}, command, outcome);
    if (cached_only && kv_.endCachedOnly()) return false;
    auto bounded = [](Answer& a) { // what cannot be sent is not stored either
        if (a.body.size() > kMaxReplyBytes) a = Answer{Error(Code::TooLarge, "done, but the reply is too large to send"), {}};
    };
    for (LateAnswer& late : outcome.late) bounded(late.answer);
    if (outcome.answer && outcome.answer->error.code != Code::Ok && !outcome.keep) t.clear();
    if (outcome.answer) bounded(*outcome.answer);
    if (!remembered && !outcome.answer)
        outcome.answer = Answer{Error(Code::OutcomeUnknown, "its answer comes later, and only to a client id"), {}};
    if (remembered) answers_.remember(t, entry, outcome.answer ? &*outcome.answer : nullptr, row);
    return true;
}

ReplicaRows::Done ReplicaRows::apply(const Entry& entry, Effect& effect, bool cached_only) {
    SIM_CHECK(entry.index.value == applied_.index.value + 1);
    SIM_CHECK(entry.term >= applied_.term && entry.age >= applied_.age);
    store::Transaction t(reader_);
    const AppliedUpTo up_to{entry.index, entry.term, std::max(entry.wall, applied_.wall), entry.age};
    std::optional<Applied> other; // if more than up_to changes
    u32 level = level_;
    switch (entry.kind) {
        case EntryKind::kEmpty: break;
        case EntryKind::kMembers: {
            Members members;
            if (!wire::decode(entry.payload.value, members)) break; // checked when it came into the log
            Applied& applied = other.emplace(applied_);
            applied.members = std::move(members.voters);
            applied.learners = std::move(members.learners);
            applied.configuration = entry.index;
            if (!members.shut_out.empty()) machine_->recovered(t);
            if (has(Feature::kRaisedNumbers) && raisesNumbers(members)) machine_->raiseNumbers(t);
            for (const u64 store : members.shut_out)
                if (store != 0 && !std::count(applied.shut_out.begin(), applied.shut_out.end(), store))
                    applied.shut_out.push_back(store);
            break;
        }
        case EntryKind::kCommand:
            if (!applyCommand(t, entry, cached_only, effect.outcome)) return Done::kCold;
            break;
        case EntryKind::kFormat: {
            Format format;
            if (!wire::decode(entry.payload.value, format)) {
                effect.formatted = Error(Code::Invalid, "the format does not decode");
                break;
            }
            Applied& applied = other.emplace(applied_);
            applied.cluster = format.cluster;
            applied.members = format.members;
            applied.configuration = entry.index;
            applied.config = format.config;
            machine_->format(t, {entry.wall, entry.age, true, level_}, format.config.value);
            break;
        }
        case EntryKind::kLevel: {
            LevelRow row;
            if (!wire::decodeRow(entry.payload.value, row) || row.level <= level) break;
            SIM_CHECK(row.level == level + 1);
            level = row.level;
            GroupLevel::put(t, {}, row);
            break;
        }
    }
    for (const LateAnswer& late : effect.outcome.late) {
        if (late.client.value == 0 || late.request.value == 0) continue;
        Entry original;
        original.client = late.client;
        original.request = late.request;
        original.age = entry.age;
        answers_.remember(t, original, &late.answer, Clients::get(t, {late.client}));
    }
    answers_.forgetOld(t, entry.age);
    if (other || appliedBytes_.empty()) appliedBytes_ = wire::encode(other ? *other : applied_);
    wire::put(reinterpret_cast<u8*>(appliedBytes_.data()), up_to);
    t.put(kAppliedKey, appliedBytes_);
    const bool unread = kv_.failed(); // what was read for it is never an answer: the caller asks for the rows anew
    if (unread || !kv_.write(t.writes())) {
        answers_.undo();
        appliedBytes_.clear();
        if (unread) return Done::kUnread;
        return kv_.refusedForRoom() ? Done::kNoRoom : Done::kRefused;
    }
    if (other) applied_ = std::move(*other);
    level_ = level;
    applied_.index = up_to.index;
    applied_.term = up_to.term;
    applied_.wall = up_to.wall;
    applied_.age = up_to.age;
    return Done::kYes;
}

} // namespace skua::raft
