#include "core/net/group_caller.h"

#include <algorithm>
#include "core/base/backoff.h"

namespace skua::net {

namespace {
constexpr u64 kWaitSaidAfter = 5 * kSecond; // a new leader is there sooner
constexpr u64 kRefusedFor = 10 * kSecond;
constexpr u64 kMostPause = 3 * kSecond; // between attempts, however long a group has been without a leader

// Who is at that address does not look at such a request, and would not if it were asked again.
bool refuses(Code code) { return code == Code::Denied || code == Code::NotSupported || code == Code::Invalid; }

Message groupMessage(const GroupRequest& request, u32 level) { return {Kind::kGroup, wire::encode(request), {}, level}; }
} // namespace

// In the scope of a request that is asked again and again.
class GroupCaller::Wait {
public:
    Wait(GroupCaller& caller, GroupId group) : caller_(caller), group_(group), since_(caller.clock_.now()) {}
    ~Wait() {
        if (!counted_ || --caller_.waits_[group_.value] > 0) return;
        caller_.waits_.erase(group_.value);
        if (caller_.waitingTold_) caller_.waitingTold_(group_, false);
    }
    Wait(const Wait&) = delete;
    void goesOn() {
        if (counted_ || caller_.clock_.now().value - since_.value < kWaitSaidAfter) return;
        counted_ = true;
        if (caller_.waits_[group_.value]++ == 0 && caller_.waitingTold_) caller_.waitingTold_(group_, true);
    }

    // At least so long until the next attempt: a sixteenth of what it has taken so far. Servers and mounts ask a group that is
    // away for hours, and all of them would go on asking several times a second.
    u64 pause() const {
        const u64 due = std::min((caller_.clock_.now().value - since_.value) / 16, kMostPause);
        return due > caller_.limits_.backoff_max_ns ? due : 0;
    }

private:
    GroupCaller& caller_;
    const GroupId group_;
    const Monotonic since_;
    bool counted_ = false;
};

GroupCaller::GroupCaller(Clock& clock, Transport& transport, GroupDirectory& directory, ClientId client, Random random,
                         CallerLimits limits)
    : clock_(clock), transport_(transport), directory_(directory), client_(client), random_(random), limits_(limits) {}

Task<> GroupCaller::backOff(u32 attempt, u64 least_ns) {
    const u64 most = Backoff(limits_.backoff_min_ns, limits_.backoff_max_ns).after(attempt);
    // Jittered, so that a hiccup does not become a storm; and those who were told one time do not come back at one time.
    u64 wait = most / 2 + random_.below(most / 2 + 1);
    if (wait < least_ns) wait = least_ns + random_.below(least_ns / 2 + 1);
    co_await sleepFor(clock_, wait);
}

// One try at whoever leads. Errors: Unavailable, OutcomeUnknown (of the transport), NotLeader.
Task<Result<GroupReply>> GroupCaller::once(GroupId group, GroupRequest request, Sent& sent) {
    std::vector<Address> members = directory_.membersOf(group);
    if (auto known = leader_.find(group.value); known != leader_.end()) {
        std::erase(members, known->second);
        members.insert(members.begin(), known->second);
    }
    if (auto hung = hung_.find(group.value); hung != hung_.end())
        if (auto at = std::find(members.begin(), members.end(), hung->second); at != members.end())
            std::rotate(at, at + 1, members.end());
    if (members.empty()) {
        directory_.suspect(group);
        co_return Error(Code::Unavailable, "no server is known for this group yet");
    }
    Error last(Code::Unavailable, "no member of the group answered");
    for (std::size_t i = 0; i < members.size(); i++) {
        const Address to = members[i];
        Message message = groupMessage(request, sent.level);
        const u64 limit =
            sent.waits || members.size() == 1 ? limits_.attempt_ns : std::min(limits_.attempt_ns, limits_.member_ns);
        auto answer = co_await transport_.call(to, std::move(message), limit);
        if (!answer) {
            last = answer.error();
            // Nothing of it was handed over or looked at: of a leader that has much to do, which stays the leader.
            if (last.code == Code::Busy) co_return last;
            if (last.code != Code::Unavailable && !refuses(last.code)) sent.maybe_received = true;
            leader_.erase(group.value);
            hung_[group.value] = to;
            continue;
        }
        GroupReply reply;
        if (!wire::decode(answer->body, reply)) {
            sent.maybe_received = true;
            last = Error(Code::Corrupt, "a group reply that does not decode, from " + to.text);
            continue;
        }
        if (reply.error.code == Code::NotLeader) {
            leader_.erase(group.value);
            if (const Address hint = directory_.addressOf(reply.error.leader);
                !hint.text.empty() && hint != to && hint != hung_[group.value] && i + 1 < members.size())
                members.insert(members.begin() + static_cast<std::ptrdiff_t>(i) + 1, hint);
            last = reply.error;
            if (members.size() > 16) break;
            continue;
        }
        if (reply.error.code == Code::Unavailable) { // it does not have the group, or not yet: perhaps another one has
            leader_.erase(group.value);
            last = reply.error;
            continue;
        }
        leader_[group.value] = to;
        hung_.erase(group.value);
        // Any member answers a wait for the map. Now and then a caller starts afresh, so that it returns to its own one.
        if (sent.waits && group == kRegistryGroup && random_.oneIn(64)) leader_.erase(group.value);
        if (reply.age.value != 0) heard_[group.value] = Heard{reply.age, clock_.now()};
        co_return reply;
    }
    directory_.suspect(group);
    co_return last;
}

Task<std::optional<GroupReply>> GroupCaller::askAnyMember(GroupId group, std::string body, u32 level) {
    constexpr u64 kAvoidedFor = 10 * kSecond;
    std::erase_if(avoided_, [this](const auto& one) { return one.second <= clock_.now(); });
    std::vector<Address> members = directory_.membersOf(group);
    std::erase_if(members, [this](const Address& member) { return avoided_.contains(member.text); });
    if (members.size() < 2) co_return std::nullopt;
    std::ranges::sort(members, {}, &Address::text);
    const Address to = members[(client_.value + turns_[group.value]++) % members.size()];
    GroupRequest request;
    request.group = group;
    request.body.value = std::move(body);
    Message message = groupMessage(request, level);
    const auto answer = co_await transport_.call(to, std::move(message), std::min(limits_.attempt_ns, limits_.member_ns));
    if (GroupReply reply; answer && wire::decode(answer->body, reply)) co_return reply;
    if (answer.code() != Code::Busy) avoided_[to.text] = {clock_.now().value + kAvoidedFor};
    co_return std::nullopt;
}

namespace {
// No attempt takes that long: the machine slept meanwhile. Nobody could have answered, so that time does not count.
constexpr u64 kAsleep = 3 * kMinute;
void forgetSleep(Monotonic& deadline, Monotonic begun, Monotonic now) {
    if (deadline.value != 0 && now.value - begun.value > kAsleep) deadline.value += now.value - begun.value;
}
} // namespace

// An age heard less than a minute ago: a request's `base` must not be older (it is refused 5 minutes past).
Task<Result<Age>> GroupCaller::freshAge(GroupId group, Monotonic deadline, Wait& wait) {
    for (u32 attempt = 0;; attempt++) {
        if (auto h = heard_.find(group.value); h != heard_.end() && clock_.now().value - h->second.at.value < kMinute)
            co_return h->second.age;
        GroupRequest ask;
        ask.group = group;
        Sent sent;
        const Monotonic begun = clock_.now();
        auto reply = co_await once(group, ask, sent);
        forgetSleep(deadline, begun, clock_.now());
        const Error why = reply ? reply->error : reply.error();
        if (why.code == Code::Ok) co_return reply->age;
        if (reply.code() == Code::Denied && !limits_.until_answered) co_return reply.error();
        if (past(deadline)) co_return Error(Code::Unavailable, why.detail); // The request itself has not been sent.
        const bool away = why.code != Code::Busy;
        if (away) wait.goesOn();
        const u64 least_ns = away ? wait.pause() : 0;
        co_await backOff(attempt, least_ns);
    }
}

Task<Result<std::string>> GroupCaller::attempts(GroupId group, const std::string& body, RequestId id, Monotonic deadline,
                                                Sent& sent) {
    GroupRequest request;
    request.group = group;
    request.body.value = body;
    if (signsReads_) request.client = client_;
    Wait wait(*this, group);
    if (id.value != 0) {
        CO_TRY(request.base, co_await freshAge(group, deadline, wait));
        request.client = client_;
        request.request = id;
    }
    Monotonic refused; // since then; 0: it is not
    for (u32 attempt = 0;; attempt++) {
        request.lowest = RequestId{unanswered_.empty() ? id.value : *unanswered_.begin()};
        const Monotonic begun = clock_.now();
        auto reply = co_await once(group, request, sent);
        forgetSleep(deadline, begun, clock_.now());
        if (reply && reply->error.code == Code::Ok) co_return std::move(reply->body.value);
        const Error why = reply ? reply->error : reply.error();
        u64 least_ns = 0;
        if (reply) {
            // Busy means "not looked at"; anything else is the answer.
            if (why.code != Code::Busy) co_return why;
            RetryAfter after;
            if (wire::decode(reply->body.value, after)) least_ns = std::min<u64>(after.ms, kMaxRetryAfterMs) * kMillisecond;
        } else {
            // After an attempt that may have been received a refusal says nothing of what became of that.
            const bool passing = why.code == Code::Unavailable || why.code == Code::OutcomeUnknown ||
                                 why.code == Code::NotLeader || why.code == Code::Busy || why.code == Code::Io ||
                                 why.code == Code::Corrupt ||
                                 (refuses(why.code) && (limits_.until_answered || (id.value != 0 && sent.maybe_received)));
            if (!passing) co_return why;
        }
        if (reply || !refuses(why.code)) refused = {};
        else if (refused.value == 0) refused = clock_.now();
        else if (!limits_.until_answered && clock_.now().value - refused.value > kRefusedFor)
            co_return Error(Code::OutcomeUnknown, why.detail);
        if (past(deadline)) {
            if (id.value != 0 && sent.maybe_received) co_return Error(Code::OutcomeUnknown, why.detail);
            co_return Error(Code::Unavailable, why.detail);
        }
        if (why.code != Code::Busy) {
            if (!sent.waits) wait.goesOn(); // no program waits for a long poll
            least_ns = std::max(least_ns, wait.pause());
        }
        co_await backOff(attempt, least_ns);
    }
}

Task<Result<std::string>> GroupCaller::run(GroupId group, std::string body, bool remembered, bool waits, u32 level) {
    // The envelope has a limit, and to encode more is a broken promise.
    if (body.size() > wire::kMaxBytes) co_return Error(Code::TooLarge, "a request of " + std::to_string(body.size()) + " bytes");
    const Monotonic deadline{limits_.total_ns == 0 ? 0 : clock_.now().value + limits_.total_ns};
    u32 expired = 0;
    for (u32 attempt = 0;; attempt++) {
        RequestId id;
        if (remembered) {
            id = RequestId{++lastRequest_};
            unanswered_.insert(id.value);
        }
        Sent sent{.waits = waits, .level = level};
        auto reply = co_await attempts(group, body, id, deadline, sent);
        unanswered_.erase(id.value);
        if (reply) co_return reply;
        const Code code = reply.error().code;
        if (code == Code::Expired && remembered) {
            // Sent once and refused: certainly not done, so anew. Sent more often: who knows.
            if (sent.maybe_received) co_return Error(Code::OutcomeUnknown, reply.error().detail);
            // Refused again with an age just heard: it is something else that expired, such as a reservation.
            if (++expired > 2) co_return reply;
            heard_.erase(group.value);
        } else if (code != Code::Locked || !remembered) {
            // Without an id the machine itself remembers, a refusal too (a coordinator's step): it is the answer.
            co_return reply;
        }
        if (past(deadline)) co_return reply;
        co_await backOff(attempt);
    }
}

} // namespace skua::net
