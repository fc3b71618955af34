// Requests: what is asked of one group, from the request to its answer.
//
//   ask() ─ remembered? ─► its answer        a read ─► rows ─► answer; it waits where the machine has no answer yet, or where a
//      │ no                                                       majority has to confirm that we still lead
//      └─ admit ─► the log ─► applied() ─► answer
//
// A request whose rows are not in the cache waits for a fetch (fetches.h), and is then asked again.
//
// Thread-safety: none; pure.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>
#include "raft/consensus/entry.h"
#include "raft/consensus/group_io.h"
#include "raft/consensus/moment.h"
#include "raft/rows/fetches.h"
#include "raft/shared/admission.h"
#include "raft/shared/effects.h"
#include "raft/shared/group_loops.h"

namespace skua::raft {

struct Shared;
class Replica;

inline constexpr std::size_t kMaxParked = 65'536; // requests whose reads wait, of all groups
inline constexpr std::size_t kMaxWaiting = 8; // requests that wait for one answer: a client that repeats waits with the last ones
inline constexpr std::size_t kRetriedTogether = 2048; // waiting reads in one turn; the others follow with the next ticks
inline constexpr u64 kParkNs = 8 * kSecond;           // a read that waits is answered then: within an attempt (group_caller.h)
// An idle group's age is logged when a client asks it anything, and every two minutes when only servers do (block services ask
// for garbage all the time). A reported age is at most kMostUnloggedNs ahead of the logged one, so a crash takes back no more
// than that. Clients repeat a request for five minutes, and answers live for ten.
inline constexpr u64 kServersAgeNs = 2 * kMinute, kMostUnloggedNs = 3 * kMinute;

class Requests {
public:
    struct Asked {
        u64 token = 0;
        From from;
        net::GroupRequest request;
        std::vector<u64> also; // tokens of other requests that ask for the very same
        bool fetched = false;
        Command command() const { return {request.client, request.request, from.server, false, request.body.value, from.limits}; }
    };

    Requests(Replica& replica, Fetches& fetches, Shared& shared) : replica_(replica), fetches_(fetches), shared_(shared) {}

    void ask(Moment now, Asked asked, Effects& out);
    void fetched(Moment now, u64 number, Effects& out);
    // With several loops, ask() queues the reads of rows until the host calls these two.
    GroupLoops::Work work(Moment now);
    void workDone(Moment now, Effects& out);
    std::size_t queuedReads() const { return queued_.size(); }
    // The entry is in the rows, with this outcome.
    void applied(const Entry& entry, const Outcome& outcome, Effects& out);
    // A majority has confirmed that we lead, or not (ReadIndex).
    void confirmed(const std::vector<GroupEffects::Read>& reads, Effects& out);
    // Answers what was confirmed and is in the rows now.
    void answerConfirmed(Moment now, Effects& out);
    // The rows have changed: reads that had no answer may have one.
    void retryReads(Moment now, Effects& out);
    void tick(Moment now, Effects& out);
    // We do not lead any more. Entries may still be committed by the next leader: their clients have to ask there, under the same
    // id. Reads are answered with `why`.
    void end(const Error& why, Effects& out);

private:
    using Key = std::pair<ClientId, RequestId>;
    struct Read {
        u64 token = 0;
        std::vector<u64> also;
        Command command;
        std::string body;
        Monotonic until;
        Index index = {};      // not 0: we lead, and it may be answered when this entry is applied
        bool anywhere = false; // StateMachine::anyMemberAnswers
        std::size_t askers() const { return 1 + also.size(); }
    };
    struct Query {
        Asked asked;
        bool anywhere = false;
        std::optional<Answer> answer = {};
        bool cold = false, unread = false;
    };
    using Waiting = std::map<std::pair<Monotonic, u64>, Read>; // by `until` and token
    void lookAt(Moment now, Asked asked, Effects& out);
    // The replica has its rows, and it leads or hears a leader. So the rows are at most a moment old.
    bool current() const;
    void tellNews(Moment now, Effects& out);
    void askRead(Moment now, Asked asked, bool anywhere, Effects& out);
    void evaluate(Time time, Query& query) const;
    void finishQuery(Moment now, Query query, Effects& out);
    bool triesCache(const Asked& asked) const;
    void fetch(Moment now, Asked asked, bool recent, Effects& out);
    void read(Moment now, Read question, bool confirmed, Effects& out);
    void finishRead(Moment now, Read question, std::optional<Answer> answer, bool confirmed, Effects& out);
    void retry(Moment now, Waiting::iterator at, Effects& out);
    void retrySome(Moment now, Effects& out);
    void give(const Read& question, Age age, const Error& error, std::string body, Effects& out);
    void wait(const Key& key, u64 token, Age age, Effects& out);
    void answer(const std::vector<u64>& tokens, const Answer& answer, Age age, Effects& out);
    Age toldAge(Moment now) const; // 0: none, it has to be logged first

    Replica& replica_;
    Fetches& fetches_;
    Shared& shared_;
    std::map<Index, u64> byIndex_;               // commands without a client id: who wants the answer
    std::map<Key, std::vector<u64>> byRequest_;  // in the log, or pending
    Waiting waiting_;                            // the machine has no answer yet
    std::optional<Waiting::key_type> retryFrom_; // these have not been asked since the rows changed
    bool retryAgain_ = false;                    // the rows have changed once more
    std::vector<Query> queued_;                  // for the group's loop
    bool querying_ = false;                      // listed in Shared
    std::map<u64, Asked> cold_;                  // by the number of their fetch
    std::map<u64, Read> confirming_;             // without a lease; by token
};

} // namespace skua::raft
