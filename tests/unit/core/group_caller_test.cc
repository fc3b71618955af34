// How replicated groups are asked: under one id until there is an answer, and what a refusal means.
#include "core/net/group_caller.h"
#include <gtest/gtest.h>
#include "core/async/ring.h"
#include "core/wire/codec.h"

namespace skua::net {
namespace {

// Answers every group request with one error.
struct Refusing final : Transport, GroupDirectory {
    Task<Result<Message>> call(Address, Message, u64) override {
        calls++;
        GroupReply reply;
        reply.age = Age{kHour};
        reply.error = code;
        Message m;
        m.kind = Kind::kGroup;
        m.body = wire::encode(reply);
        co_return m;
    }
    std::vector<Address> membersOf(GroupId) override { return {Address{"a:1"}}; }
    Address addressOf(ServerId) override { return {}; }
    Code code = Code::Locked;
    int calls = 0;
};

TEST(GroupCaller, HandsLockedToServersWhoseMachineRemembersItself) {
    auto ring = Ring::makeOrExit();
    Refusing other;
    GroupCaller caller(*ring, other, other, ClientId{}, Random(1), CallerLimits{.total_ns = 0});
    auto reply = runBlocking(*ring, caller.run(groupOf(ShardId{0}), "step", false));
    EXPECT_EQ(Code::Locked, reply.code());
    EXPECT_EQ(1, other.calls);
}

// Busy, as often as told, by the leader or by what is between; then there is an answer.
struct BusyFirst final : Transport, GroupDirectory {
    Task<Result<Message>> call(Address, Message message, u64) override {
        GroupRequest request;
        EXPECT_TRUE(wire::decode(message.body, request));
        if (request.body.value.empty()) co_return answer({}, {}); // asks for the age
        ids.push_back(request.request);
        if (static_cast<int>(ids.size()) > busy) co_return answer({}, "done");
        if (transport) co_return Error(Code::Busy, "too many");
        RetryAfter after{retry_ms};
        co_return answer(Code::Busy, wire::encode(after));
    }
    static Message answer(Error error, std::string body) {
        GroupReply reply{Age{kHour}, std::move(error), {std::move(body)}};
        Message m;
        m.kind = Kind::kGroup;
        m.body = wire::encode(reply);
        return m;
    }
    std::vector<Address> membersOf(GroupId) override { return {Address{"a:1"}, Address{"b:1"}}; }
    Address addressOf(ServerId) override { return {}; }
    int busy = 1;
    bool transport = false;
    u32 retry_ms = 40;
    std::vector<RequestId> ids;
};

TEST(GroupCaller, ComesAgainUnderTheSameIdWhenABusyServerSaidSo) {
    auto ring = Ring::makeOrExit();
    BusyFirst other;
    GroupCaller caller(*ring, other, other, ClientId{1}, Random(1));
    const u64 before = ring->now().value;
    auto reply = runBlocking(*ring, caller.run(groupOf(ShardId{0}), "x", true));
    ASSERT_TRUE(reply) << reply.error().message();
    EXPECT_EQ("done", *reply);
    ASSERT_EQ(2u, other.ids.size());
    EXPECT_EQ(other.ids[0], other.ids[1]);
    EXPECT_GE(ring->now().value - before, 40 * kMillisecond);
}

TEST(GroupCaller, NeverTakesBusyForAnUnknownOutcome) {
    auto ring = Ring::makeOrExit();
    for (const bool transport : {false, true}) {
        BusyFirst other;
        other.busy = 1000;
        other.transport = transport;
        other.retry_ms = 5;
        GroupCaller caller(*ring, other, other, ClientId{1}, Random(1), CallerLimits{.total_ns = 50 * kMillisecond});
        EXPECT_EQ(Code::Unavailable, runBlocking(*ring, caller.run(groupOf(ShardId{0}), "x", true)).code());
        EXPECT_GE(other.ids.size(), 2u);
    }
}

TEST(GroupCaller, RefusesWhatItCannotEncode) {
    auto ring = Ring::makeOrExit();
    Refusing other;
    GroupCaller caller(*ring, other, other, ClientId{1}, Random(1));
    EXPECT_EQ(Code::TooLarge,
              runBlocking(*ring, caller.run(groupOf(ShardId{0}), std::string(wire::kMaxBytes + 1, 'x'), true)).code());
    EXPECT_EQ(0, other.calls);
}

// Three members, of whom the last one leads; the others know it.
struct Hinting final : Transport, GroupDirectory {
    Task<Result<Message>> call(Address to, Message message, u64) override {
        GroupRequest request;
        EXPECT_TRUE(wire::decode(message.body, request));
        asked.push_back(to.text + (request.body.value.empty() ? " age" : ""));
        if (to.text == leader) co_return BusyFirst::answer({}, "done");
        co_return BusyFirst::answer(Error::notLeader(ServerId{static_cast<u32>(leader[0] - 'a' + 1)}), {});
    }
    std::vector<Address> membersOf(GroupId) override { return {Address{"a:1"}, Address{"b:1"}, Address{"c:1"}}; }
    Address addressOf(ServerId s) override { return Address{std::string(1, static_cast<char>('a' + s.value - 1)) + ":1"}; }
    std::string leader = "c:1";
    std::vector<std::string> asked;
};

TEST(GroupCaller, FindsANewLeaderByOneHintAndStaysWithIt) {
    auto ring = Ring::makeOrExit();
    Hinting other;
    GroupCaller caller(*ring, other, other, ClientId{1}, Random(1));
    auto change = [&] { return runBlocking(*ring, caller.run(groupOf(ShardId{0}), "x", true)); };
    ASSERT_TRUE(change());
    EXPECT_EQ(other.asked.back(), "c:1");
    EXPECT_LE(other.asked.size(), 3u); // one that does not lead, and the leader: its age, and the change
    other.asked.clear();
    ASSERT_TRUE(change());
    EXPECT_EQ(other.asked, std::vector<std::string>{"c:1"});
    other.leader = "b:1"; // the old one says who leads now
    other.asked.clear();
    ASSERT_TRUE(change());
    EXPECT_EQ(other.asked, (std::vector<std::string>{"c:1", "b:1"}));
}

// Attempts end as told, one after the other; then there are answers.
struct Ending final : Transport, GroupDirectory {
    explicit Ending(std::vector<Code> ends) : ends(std::move(ends)) {}
    Task<Result<Message>> call(Address, Message message, u64) override {
        GroupRequest request;
        EXPECT_TRUE(wire::decode(message.body, request));
        if (request.body.value.empty()) co_return BusyFirst::answer({}, {}); // asks for the age
        if (calls++ < ends.size()) co_return Error(ends[calls - 1], "told");
        co_return BusyFirst::answer({}, "done");
    }
    std::vector<Address> membersOf(GroupId) override { return {Address{"a:1"}}; }
    Address addressOf(ServerId) override { return {}; }
    std::vector<Code> ends;
    std::size_t calls = 0;
};

TEST(GroupCaller, TakesNoRefusalForTheOutcomeOfAnEarlierAttempt) {
    auto ring = Ring::makeOrExit();
    for (const Code refusal : {Code::Denied, Code::NotSupported, Code::Invalid}) {
        Ending first({refusal});
        GroupCaller one(*ring, first, first, ClientId{1}, Random(1));
        EXPECT_EQ(refusal, runBlocking(*ring, one.run(groupOf(ShardId{0}), "x", true)).code());
        Ending later({Code::OutcomeUnknown, refusal});
        GroupCaller two(*ring, later, later, ClientId{1}, Random(1));
        EXPECT_TRUE(runBlocking(*ring, two.run(groupOf(ShardId{0}), "x", true)));
        Ending always({Code::OutcomeUnknown});
        always.ends.resize(1000, refusal);
        GroupCaller three(*ring, always, always, ClientId{1}, Random(1), CallerLimits{.total_ns = 30 * kMillisecond});
        EXPECT_EQ(Code::OutcomeUnknown, runBlocking(*ring, three.run(groupOf(ShardId{0}), "x", true)).code());
    }
}

TEST(GroupCaller, AsksForACoordinatorUntilTheShardItselfAnswers) {
    auto ring = Ring::makeOrExit();
    Ending other({Code::Denied, Code::NotSupported, Code::Invalid, Code::OutcomeUnknown});
    GroupCaller caller(*ring, other, other, ClientId{}, Random(1), CallerLimits{.total_ns = 0, .until_answered = true});
    EXPECT_TRUE(runBlocking(*ring, caller.run(groupOf(ShardId{0}), "step", false)));
}

// One timer at a time, and no waiting.
struct Leaps final : Clock {
    Monotonic now() override { return now_; }
    Wall wall() override { return Wall{now_.value}; }
    void insert(Timer& t) override { next_ = &t; }
    void remove(Timer&) override { next_ = nullptr; }
    void leap() {
        Timer& t = *std::exchange(next_, nullptr);
        now_ = at(t);
        setFired(t);
        t.fire();
        ReadyQueue::drain();
    }
    Monotonic now_{kHour};
    Timer* next_ = nullptr;
};

TEST(GroupCaller, AsksAGroupThatIsAwayForLongLessOften) {
    Leaps clock;
    Refusing other;
    other.code = Code::Unavailable;
    GroupCaller caller(clock, other, other, ClientId{}, Random(1), CallerLimits{.total_ns = 0});
    auto asking = caller.run(groupOf(ShardId{0}), "x", false);
    asking.start();
    const auto callsIn = [&](u64 ns) {
        const int before = other.calls;
        for (const u64 end = clock.now().value + ns; clock.now().value < end;) clock.leap();
        return other.calls - before;
    };
    EXPECT_GT(callsIn(5 * kSecond), 10) << "a new leader is there soon";
    callsIn(5 * kMinute);
    EXPECT_LT(callsIn(kMinute), 25) << "all that wait ask several times a second";
    EXPECT_GT(callsIn(kMinute), 12) << "it may be back";
    other.code = Code::Ok;
    clock.leap();
    EXPECT_TRUE(asking.done());
}

} // namespace
} // namespace skua::net
