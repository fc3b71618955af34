// When a session renews, and how long it is trusted.
#include "client/meta/session.h"
#include "tests/unit/support/client_world.h"

namespace skua::client {
namespace {

using Seconds = std::vector<u64>;

class SessionTest : public testing::Test {
protected:
    ~SessionTest() override {
        signal.set();
        while (clock.step()) {}
    }
    Task<> renew() {
        const Monotonic asked = clock.now();
        sent.push_back((asked.value - start.value) / kSecond);
        co_await sleepFor(clock, answer_ns);
        if (agrees) session.confirm(asked);
    }
    Session::Terms terms() {
        return {20 * kSecond, 10 * kSecond, [this] { return needed; }, [this] { return renew(); }};
    }
    void passUntil(u64 second) {
        Task<> nap = sleepFor(clock, start.value + second * kSecond - clock.now().value);
        nap.start();
        while (!nap.done()) clock.step();
    }

    test::VirtualClock clock;
    const Monotonic start = clock.now();
    Event signal;
    Session session{clock, signal, terms()};
    TaskGroup tasks;
    Seconds sent;
    u64 answer_ns = kMillisecond;
    bool needed = true, agrees = true;
};

TEST_F(SessionTest, IsTrustedFromTheSendingOfARequest) {
    EXPECT_FALSE(session.valid());
    answer_ns = 7 * kSecond;
    session.keep(tasks);
    passUntil(18);
    agrees = false;
    passUntil(29);
    EXPECT_TRUE(session.valid());
    passUntil(30);
    EXPECT_FALSE(session.valid());
}

TEST_F(SessionTest, AnOlderConfirmationShortensNothing) {
    passUntil(15);
    session.confirm(clock.now());
    session.confirm(start);
    passUntil(34);
    EXPECT_TRUE(session.valid());
}

TEST_F(SessionTest, RepeatsAFailedRequestAtTheNextTurn) {
    agrees = false;
    session.keep(tasks);
    passUntil(25);
    EXPECT_FALSE(session.valid());
    agrees = true;
    passUntil(31);
    EXPECT_TRUE(session.valid());
    EXPECT_EQ(sent, (Seconds{10, 20, 30}));
}

TEST_F(SessionTest, SendsOneRequestAtATimeAndKeepsItsTurns) {
    answer_ns = 25 * kSecond;
    session.keep(tasks);
    passUntil(15);
    session.keep(tasks);
    passUntil(75);
    EXPECT_EQ(sent, (Seconds{10, 40, 70}));
}

TEST_F(SessionTest, RunsOnlyWhileItIsNeeded) {
    session.keep(tasks);
    passUntil(15);
    needed = false;
    passUntil(43);
    session.keep(tasks);
    EXPECT_EQ(tasks.running(), 0u);
    needed = true;
    session.keep(tasks);
    passUntil(55);
    EXPECT_EQ(sent, (Seconds{10, 53}));
}

TEST_F(SessionTest, StopsAtOnceAndForGood) {
    session.keep(tasks);
    passUntil(5);
    signal.set();
    ReadyQueue::drain();
    EXPECT_EQ(tasks.running(), 0u);
    session.keep(tasks);
    passUntil(60);
    EXPECT_TRUE(sent.empty());
}

TEST_F(SessionTest, APulseMakesItAskForItsTurnAgain) {
    u64 second = 100;
    Session::Terms own = terms();
    own.needed = [this] { return sent.empty(); };
    own.due = [&] { return Monotonic{start.value + second * kSecond}; };
    Session batches(clock, signal, own);
    batches.keep(tasks);
    passUntil(2);
    second = 3;
    signal.pulse();
    passUntil(101);
    EXPECT_EQ(sent, Seconds{3});
}

} // namespace
} // namespace skua::client
