// GroupCaller: asks replicated groups, exactly once (docs/internals/consistency.md, "Exactly once").
//
//   GroupCaller caller(clock, transport, directory, ClientId{...}, Random(seed), limits);
//   CO_TRY(auto reply, co_await caller.mutate(groupOf(dir.shard()), request));
//
// Repeats a request under the same RequestId until there is an answer: after a lost connection, Busy,
// NotLeader (following the hint), with exponential, jittered back-off, for at most limits.total_ns (0: for
// ever). Busy is never an outcome: nothing was done; if it names a time to come again, that is waited at least. Locked is an
// answer and is asked again here under a new id (of mutate(); to others it is returned). What comes back:
//   the Reply, or the Error that the machine answered;
//   Unavailable      nobody could be reached in time, certainly nothing happened
//   OutcomeUnknown   time ran out, or the answer expired, after it was sent at least once
//   Denied, NotSupported, Invalid   also if no member would look at it (our key, another protocol, not that kind of server)
//                    and none may have looked at it before; until_answered: never of these
// Who waits for ever hears OutcomeUnknown all the same when there were only such refusals for ten seconds.
// With client 0 (between servers) nothing is remembered: only for what is idempotent.
// One per thread; tasks of one thread share it.
#pragma once

#include <functional>
#include <map>
#include <set>
#include <string>
#include <vector>
#include "core/async/clock.h"
#include "core/base/random.h"
#include "core/net/group.h"
#include "core/net/transport.h"
#include "core/wire/level.h"

namespace skua::net {

// Who may serve a group; from the cluster map, or from flags.
class GroupDirectory {
public:
    virtual ~GroupDirectory() = default;
    // Where to try, the best first. Empty: not known yet.
    virtual std::vector<Address> membersOf(GroupId group) = 0;
    // The address of a server, for a leader hint; empty if unknown.
    virtual Address addressOf(ServerId server) = 0;
    // Nobody of membersOf() answered: perhaps the map is old.
    virtual void suspect(GroupId group) { (void)group; }
};

inline constexpr u64 kMaxRetryAfterMs = 2000; // that a Busy may make us wait

struct CallerLimits {
    u64 total_ns = 4 * kMinute;    // of one request with all its repeats; 0: for ever
    u64 attempt_ns = 10 * kSecond; // of one attempt
    // Where a group has several members: after that the others are asked who leads. A leader that only is slow is asked
    // again under the same id; one that hangs has been replaced meanwhile.
    u64 member_ns = kSecond;
    u64 backoff_min_ns = 2 * kMillisecond, backoff_max_ns = 500 * kMillisecond;
    // Only what the machine answers is an answer, a refusal by who is at its address is none: for a coordinator's steps, which
    // are undone if they are refused.
    bool until_answered = false;
};

class GroupCaller {
public:
    GroupCaller(Clock& clock, Transport& transport, GroupDirectory& directory, ClientId client, Random random,
                CallerLimits limits = {});
    // Nothing is repeated any more, whatever the limits say: this process ends.
    void end() { ending_ = true; }

    // The request is encoded at once, so it need not outlive the call.
    template <class R>
    Task<Result<typename R::Reply>> mutate(GroupId group, const R& request) {
        return decoded<typename R::Reply>(run(group, encodeRequest(request), client_.value != 0, false, wire::levelOf(request)));
    }
    // `waits`: the answer may rightly take until attempt_ns (a long-poll).
    template <class R>
    Task<Result<typename R::Reply>> query(GroupId group, const R& request, bool waits = false) {
        return decoded<typename R::Reply>(run(group, encodeRequest(request), false, waits, wire::levelOf(request)));
    }
    // The untyped form: the request's bytes (tag first), the reply's bytes.
    // `level`: what the request needs (core/wire/level.h).
    Task<Result<std::string>> run(GroupId group, std::string body, bool remembered, bool waits = false, u32 level = kOldestLevel);

    // For a read that any member may answer. The members take turns; one that does not answer is left out for ten seconds.
    // It is tried once. None: the caller should ask the leader.
    Task<std::optional<GroupReply>> askAnyMember(GroupId group, std::string body, u32 level);

    // Told when a request has waited for a group for five seconds, and when none does any more. Busy is no such wait.
    void setWaiting(std::function<void(GroupId, bool)> told) { waitingTold_ = std::move(told); }

    // From now on reads carry the client's id, which watches and leases need. Servers merge equal reads only of one id.
    void signReads() { signsReads_ = true; }
    ClientId client() const { return client_; }
    void setLimits(CallerLimits limits) { limits_ = limits; }
    const CallerLimits& limits() const { return limits_; }

private:
    template <class Reply>
    static Task<Result<Reply>> decoded(Task<Result<std::string>> answer) {
        CO_TRY(const std::string bytes, co_await std::move(answer));
        Reply reply{};
        if (!wire::decode(bytes, reply)) co_return Error(Code::Corrupt, "a reply that does not decode");
        co_return reply;
    }

    struct Heard { // of a group's age
        Age age;
        Monotonic at;
    };
    class Wait;
    struct Sent { // what became of one id's attempts
        bool waits = false;
        bool maybe_received = false;
        u32 level = kOldestLevel;
    };
    Task<Result<std::string>> attempts(GroupId group, const std::string& body, RequestId id, Monotonic deadline, Sent& sent);
    Task<Result<GroupReply>> once(GroupId group, GroupRequest request, Sent& sent);
    Task<Result<Age>> freshAge(GroupId group, Monotonic deadline, Wait& wait);
    Task<> backOff(u32 attempt, u64 least_ns = 0);
    bool past(Monotonic deadline) { return ending_ || (deadline.value != 0 && clock_.now() >= deadline); }

    Clock& clock_;
    Transport& transport_;
    GroupDirectory& directory_;
    const ClientId client_;
    Random random_;
    CallerLimits limits_;
    u64 lastRequest_ = 0;
    bool ending_ = false, signsReads_ = false;
    std::set<u64> unanswered_;
    std::map<u32, Heard> heard_;    // by group
    std::map<u32, Address> leader_; // by group: who answered last
    std::map<u32, Address> hung_;   // by group: who did not, last: is asked after the others
    std::map<u32, u32> waits_;      // by group: requests that have waited for long
    std::function<void(GroupId, bool)> waitingTold_;
    std::map<u32, u64> turns_;                 // by group
    std::map<std::string, Monotonic> avoided_; // by address: until when
};

} // namespace skua::net
