#include "raft/replica/leadership.h"

#include "core/base/probe.h"
#include "core/base/sim_check.h"
#include "raft/replica/replica.h"

namespace skua::raft {

// The Leader that the state machine gets during one call.
class Leadership::Wishes final : public Leader {
public:
    Wishes(Leadership& of, Moment now, Effects& out) : of_(of), now_(now), out_(out) {}

    void propose(std::string body) override { proposeAt({}, std::move(body)); }
    void proposeAt(Wall wall, std::string body) override {
        Entry entry;
        entry.wall = wall;
        entry.kind = EntryKind::kCommand;
        entry.server = entry.own = true;
        entry.payload.value = std::move(body);
        (void)of_.propose(now_, std::move(entry), out_); // may be lost, as all of a leader's own entries
    }
    void call(GroupId to, std::string body, u64 token) override {
        out_.calls.push_back({of_.replica_.id(), to, std::move(body), token});
    }
    void tellHost(std::string address, std::string body, u64 token) override {
        out_.tells.push_back({of_.replica_.id(), std::move(address), std::move(body), token});
    }
    Random& random() override { return of_.shared_.random; }
    void trouble(const std::string& what, std::string text) override {
        if (text.empty()) of_.troubles_.erase(what);
        else of_.troubles_[what] = std::move(text);
    }

private:
    Leadership& of_;
    const Moment now_;
    Effects& out_;
};

void Leadership::followRole(Moment now, Effects& out) {
    const Group& group = *replica_.group();
    const bool able = group.leads() && !group.needsRows();
    if (leading_ && (!able || group.term() != led_)) end(Error::notLeader(group.leader().server), out);
    if (leading_ || !able || rows_.applied().index < group.firstOfTerm()) return;
    SIM_CHECK(rows_.applied().term == group.term()); // The machine sees all that earlier leaders have committed.
    leading_ = true;
    led_ = group.term();
    touch();
    Wishes leader(*this, now, out);
    rows_.machine().started(rows_.reader(), replica_.timeOf(now), leader);
    replica_.readFailed(now, out);
}

void Leadership::end(const Error& why, Effects& out) {
    if (leading_) rows_.machine().stopped();
    leading_ = false;
    levelAt_ = {};
    troubles_.clear();
    replica_.requests().end(why, out);
    shared_.load.applied(proposed_, Index{~0ull});
}

Error Leadership::propose(Moment now, Entry entry, Effects& out) {
    const std::size_t bytes = entry.payload.value.size() + 128;
    if (entry.wall.value == 0 && replica_.group()) entry.wall = clock_.wallFor(now, *replica_.group(), entry.payload.value);
    Error refused = replica_.step(now, Propose{std::move(entry)}, out).refused;
    if (refused.code != Code::Ok) return refused;
    if (!replica_.group()) return {Code::OutcomeUnknown, replica_.log().trouble()}; // it went down over older entries
    shared_.load.proposed(proposed_, replica_.group()->log().last(), bytes);
    return {};
}

void Leadership::applied(Index index) {
    touch();
    shared_.load.applied(proposed_, index);
}

Answer Leadership::tell(Moment now, const Command& command, Effects& out) {
    Wishes leader(*this, now, out);
    return rows_.machine().tell(rows_.reader(), replica_.timeOf(now), command, leader);
}

void Leadership::heard(Moment now, u64 token, const Result<std::string>& answer, Effects& out) {
    if (!leading_) return;
    Wishes leader(*this, now, out);
    rows_.machine().heard(rows_.reader(), replica_.timeOf(now), token, answer, leader);
    replica_.readFailed(now, out);
    touch();
}

void Leadership::tick(Moment now, Effects& out) {
    if (leading_) raiseLevel(now, out);
    if (!leading_) return;
    // A group in which nothing happens has little to look at.
    const bool quiet = now.monotonic.value > appliedAt_.value + kQuietNs && !rows_.machine().busy();
    if (!quiet || now.monotonic.value >= ledAt_.value + kQuietTickNs) lead(now, out);
}

void Leadership::touch() {
    if (!std::exchange(touched_, true)) shared_.touched.push_back(this);
}

void Leadership::rowsTouched(Moment now, Effects& out) {
    touched_ = false;
    if (leading_) {
        appliedAt_ = now.monotonic;
        lead(now, out);
    }
    replica_.requests().retryReads(now, out);
}

void Leadership::lead(Moment now, Effects& out) {
    ledAt_ = now.monotonic;
    Wishes leader(*this, now, out);
    rows_.machine().lead(rows_.reader(), replica_.timeOf(now), leader);
    replica_.readFailed(now, out);
}

// The group's level (Time::level) says what its rows and its log may have, and what apply() does:
//
//   the registry says that every folder has level N ─► the group's leader proposes kLevel{N}, one level at a time
//   ─► each replica applies it at the same place of the log ─► GroupLevel row ─► Time::level of all later entries
//
// So a replica that replays its log, or gets a snapshot, has the level that the others had at the same entry. What the binary
// knows plays no part.
void Leadership::raiseLevel(Moment now, Effects& out) {
    if (rows_.level() >= shared_.readyLevel || levelAt_ > rows_.applied().index) return;
    Entry entry;
    entry.kind = EntryKind::kLevel;
    entry.payload.value = wire::encode(LevelRow{rows_.level() + 1});
    const Error refused = replica_.step(now, Propose{std::move(entry)}, out).refused;
    if (refused.code != Code::Ok || !replica_.group()) return; // again with the next tick
    if (!proposed_.empty()) PROBE("a group rises to the next level while it works");
    levelAt_ = replica_.group()->log().last();
}

} // namespace skua::raft
