// StateMachine: what a replicated service is to its host (raft/host/server.h). Pure: it sees only its arguments, so replicas
// cannot drift. Machines of different groups run at the same time (group_loops.h), and must not change what they share.
//
//   a request comes ──classify──► kQuery     query(), on a leader that may read; nothing is logged
//                             ├─► kVolatile  tell(), changes only the leader's memory (heartbeats)
//                             └─► kCommand   admit() on the leader ─► log ─► apply() on every replica
//
// No content of a request may make any of these stop the process: refuse by an Answer. Whatever apply()
// answers with an error has changed nothing: the host drops the transaction's writes (the remembered
// answer is still stored), unless Outcome::keep. Bytes that do not decode are answered Invalid.
#pragma once

#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>
#include "core/base/features.h"
#include "core/base/random.h"
#include "core/base/result.h"
#include "core/base/version.h"
#include "core/net/group.h"
#include "core/net/security/rights.h"
#include "core/store/kv.h"
#include "core/wire/codec.h"

namespace skua::raft {

struct GroupSummary; // messages.h

// The two times of a log entry (docs/internals/consistency.md, "Time"); for queries: as an entry made now would have.
struct Time {
    Wall wall;
    Age age;
    // In lead(): the wall time is within a minute of what most hosts say, and did not just jump by days. Else nothing ends by
    // it: a clock that is days ahead must not end all retention.
    bool sure = true;
    // The group's level (core/base/version.h) as of this entry. The log says it, never the binary: what apply() does may depend
    // on it, and rows and answers have the forms of later levels only from then on.
    u32 level = kOldestLevel;

    bool has(Feature feature) const { return level >= levelFor(feature); }
};

// May a command that needs this level (core/wire/level.h) go into the log? admit() asks, since a newer client may have sent it:
// members of an older release could not read it, and would answer otherwise than we do.
Result<> levelAllows(Time now, u32 needed);

struct Command {
    ClientId client; // 0: from a server, or the leader's own
    RequestId request;
    bool server = false;     // the sender proved to be a server of this cluster, or it is the leader's own
    bool own = false;        // the leader's own proposal (Leader::propose): never from a socket
    std::string_view body;   // the service's Request variant
    net::LimitsPtr limits{}; // of the sender's key
};

struct Answer {
    Error error; // code Ok: body is the Reply
    std::string body;
};
template <class Reply>
Answer answerOf(const Result<Reply>& r) {
    if (!r) return {r.error(), {}};
    return {{}, wire::encode(*r)};
}

struct LateAnswer {
    ClientId client;
    RequestId request;
    Answer answer;
};
// What apply() says. No `answer`: the request is pending (the host remembers that; a repeat waits) until
// some later entry's outcome has it among `late`. `keep`: the writes stay although the answer is an error
// (the machine undid what failed itself, and remembers its refusal).
struct Outcome {
    std::optional<Answer> answer;
    std::vector<LateAnswer> late;
    bool keep = false;
};

// What only a leader does; its calls become effects of the host.
class Leader {
public:
    virtual ~Leader() = default;
    // An entry of our own (Command::own). Not remembered; may be lost with the leadership.
    virtual void propose(std::string body) = 0;
    // With Feature::kEarlierWall: the entry has this wall time, which may be before that of earlier entries. 0: as propose().
    virtual void proposeAt(Wall, std::string body) { propose(std::move(body)); }
    // Asks another group's leader and repeats until it answers (not Busy, NotLeader, Unavailable); the
    // answer comes to StateMachine::heard with this token, on the same leadership, or never.
    virtual void call(GroupId to, std::string body, u64 token) = 0;
    // Tells a process (Format and the like): a kHost message to an address, answered to heard().
    virtual void tellHost(std::string address, std::string body, u64 token) = 0;
    virtual Random& random() = 0;
    // A sentence for `skua status`, until the leadership ends or it is set to an empty text. `what` tells them apart.
    virtual void trouble(const std::string& what, std::string text) { (void)what, (void)text; }
};

class StateMachine {
public:
    enum class Class : u8 { kQuery, kCommand, kVolatile };

    virtual ~StateMachine() = default;
    // Of a request's body; undecodable ones are kQuery (and get Invalid there).
    virtual Class classify(std::string_view body) const = 0;
    // Of a client's command: is it taken when the disks have little room? What deletes is, and what must not stop.
    virtual bool frees(std::string_view) const { return true; }
    // Is a client's key enough for it (core/net/security/rights.h)? Else only proven servers, and who has the cluster's key, may
    // ask.
    virtual bool clientsMayAsk(std::string_view) const { return false; }
    // Is it of those that nobody waits for (garbage, sweeps, checks)? Such requests come last.
    virtual bool background(std::string_view) const { return false; }
    // Do idle clients send this read? It does not make an idle group log its age.
    virtual bool routine(std::string_view) const { return false; }
    // May a follower answer this read, from rows that are a moment old?
    virtual bool anyMemberAnswers(std::string_view) const { return false; }
    // May query(), admit() and apply() be tried with only the rows in the cache? If a row is missing, the host discards the
    // outcome, runs prefetch() on another thread, and calls them again. The first call must then have done no harm.
    virtual bool waitsForRows(std::string_view) const { return false; }
    // Returns a job that reads the rows of this request. It owns all that it uses, and its writes are thrown away.
    using Prefetch = std::function<void(store::Transaction&)>;
    virtual Prefetch prefetch(Time, const Command&) const { return {}; }
    // A client of an earlier release has sent a request. This may change only what a leader remembers.
    virtual void sawOlderClient(u32 /*protocol*/) {}
    // Asked after each request. True: a read that waits may have an answer now, although nothing was applied.
    virtual bool hasNews() { return false; }
    // The leader's check before it proposes, for what depends on more than state (receipts, the map).
    virtual Result<> admit(const store::Reader&, Time, const Command&) { return Ok{}; }
    virtual void apply(store::Transaction&, Time, const Command&, Outcome&) = 0;
    // None: not yet; asked again after the group applied something, and with `last` after 8 s.
    virtual std::optional<Answer> query(const store::Reader&, Time, const Command&, bool last) = 0;
    virtual Answer tell(const store::Reader&, Time, const Command&, Leader&) { return {Code::Invalid, {}}; }

    // Leading begins (after an entry of the leader's own term is applied) and ends.
    virtual void started(const store::Reader&, Time, Leader&) {}
    virtual void stopped() {}
    // After a turn that applied something of this group, and every 50 ms; where nothing was applied for 2 s, every 500 ms, unless
    // it is busy().
    virtual void lead(const store::Reader&, Time, Leader&) {}
    virtual bool busy() const { return false; }
    // Fills in what the registry should know. The host calls it about once a second, and has set `group` and `level`.
    virtual void summarize(const store::Reader&, GroupSummary&) const {}
    virtual void heard(const store::Reader&, Time, u64 token, const Result<std::string>& reply, Leader&) {
        (void)token;
        (void)reply;
    }
    // The rows of `meta` that a new group begins with, from HostRequest Format.
    virtual void format(store::Transaction&, Time, std::string_view config) { (void)config; }
    // The group goes on without its last entries, perhaps (skua admin recover-group). Others remember the numbers that those
    // gave: none may be given again.
    virtual void recovered(store::Transaction&) {}
    // Called after recovered(), with Feature::kRaisedNumbers. Replicas replay recoveries by earlier releases as they were.
    virtual void raiseNumbers(store::Transaction&) {}
    // An earlier clock was ahead, so `now` is before the wall time of earlier entries. True: this command may have that time
    // nevertheless, because its rows are not ordered by time, or no earlier ones stand behind them. An empty body asks
    // whether any command may.
    virtual bool fits(const store::Reader&, Wall now, std::string_view body) {
        (void)now, (void)body;
        return false;
    }
};

} // namespace skua::raft
