// Clocks that are wrong, of one host, of most or of all: groups go on, and have the right time again once the clocks do.
#include "tests/unit/support/raft_hosts.h"

namespace skua::raft {
namespace {

class Clocks : public Hosts {
protected:
    void SetUp() override {
        make(members);
        format(group);
        run(3 * kSecond);
        ASSERT_NE(leader(group), 0u);
        if (level > kOldestLevel)
            for (auto& [_, h] : hosts) h.server->setReadyLevel(level);
        run(kSecond);
    }
    // Asks the leader, and says how far the entry's time is from the right one.
    i64 offOf(const std::string& body) {
        const u32 l = leader(group);
        if (l == 0) return ADD_FAILURE() << "nobody leads", 0;
        const u64 token = ask(l, body);
        settle();
        EXPECT_GT(std::atoi(answer(l, token).c_str()), 0) << answer(l, token);
        const GroupLog& log = hosts[l].server->group(group)->log();
        Entry entry;
        for (Index i = log.last(); log.has(i) && entry.payload.value != body; i.value--)
            EXPECT_TRUE(wire::decodeRow(*log.at(i).bytes, entry));
        EXPECT_EQ(entry.payload.value, body);
        return static_cast<i64>(entry.wall.value - now().wall.value);
    }
    void restart() {
        for (u32 i = 1; i <= members; i++) crash(i);
        for (u32 i = 1; i <= members; i++) start(i);
        run(5 * kSecond);
    }
    u32 members = 3, level = levelFor(Feature::kEarlierWall);
};
constexpr i64 kSoon = kSecond, kAhead = 20 * kMinute, kDays = 3 * kDay;

TEST_F(Clocks, AMemberWithAWrongClockDoesNotLeadAndGivesNoWrongTime) {
    for (const i64 off : {kAhead, -kAhead, kDays}) {
        const u32 wrong = leader(group);
        ahead = {{wrong, off}};
        run(200 * kMillisecond);
        EXPECT_LT(std::abs(offOf("a")), kSoon);
        run(2 * kSecond);
        const u32 l = leader(group);
        EXPECT_NE(l, wrong);
        EXPECT_LT(std::abs(offOf("b")), kSoon);
        const MoveLeader move{group, {ServerId{wrong}, storeOf(wrong)}};
        hosts[l].server->hostRequest(now(l), ++tokens, net::encodeRequest(move), hosts[l].out);
        settle();
        EXPECT_EQ(hosts[l].hosts.at(tokens).code(), Code::Busy);
        crash(l); // it may be chosen now, but does not stay
        run(5 * kSecond);
        EXPECT_LT(std::abs(offOf("c")), kSoon);
        start(l);
        run(5 * kSecond);
        EXPECT_NE(leader(group), wrong);
        EXPECT_LT(std::abs(offOf("d")), kSoon);
        ahead.clear();
        run(kSecond);
    }
}

TEST_F(Clocks, OnceAllAreRightAgainCommandsHaveTheRealTimeAndThePastStaysInOrder) {
    for (const i64 off : {kAhead, kDays}) {
        for (u32 i = 1; i <= 3; i++) ahead[i] = off;
        run(kSecond);
        EXPECT_LT(std::abs(offOf("a") - off), kSoon);
        ahead.clear();
        run(kSecond);
        EXPECT_GT(offOf("b"), off - 10 * kSoon) << "the clocks may have gone back by mistake";
        run(kMinute);
        EXPECT_LT(std::abs(offOf("c")), kSoon);
        const i64 behind = offOf("ordered");
        EXPECT_GT(behind, off - 2 * i64{kMinute});
        EXPECT_LT(std::abs(offOf("d")), kSoon);
        restart();
        run(kMinute);
        EXPECT_LT(std::abs(offOf("e")), kSoon);
        EXPECT_GE(offOf("ordered"), behind - 2 * i64{kMinute}) << "the latest time outlives a restart";
        clock += kDays; // the clocks have come there
        run(kSecond);
        EXPECT_LT(std::abs(offOf("ordered")), kSoon);
    }
}

struct ClocksBeforeTheLevel : Clocks {
    ClocksBeforeTheLevel() { level = kOldestLevel; }
};

TEST_F(ClocksBeforeTheLevel, NoEntryHasAnEarlierTimeThanTheOneBefore) {
    for (u32 i = 1; i <= 3; i++) ahead[i] = kAhead;
    run(kSecond);
    EXPECT_LT(std::abs(offOf("a") - kAhead), kSoon);
    ahead.clear();
    run(2 * kMinute);
    EXPECT_GT(offOf("b"), kAhead - 3 * i64{kMinute}) << "release 7b0b4ae would remember the earlier time, and we the later one";
    for (auto& [_, h] : hosts) h.server->setReadyLevel(levelFor(Feature::kEarlierWall));
    run(kSecond);
    EXPECT_LT(std::abs(offOf("c")), kSoon);
}

struct OneClock : Clocks {
    OneClock() { members = 1; }
};

TEST_F(OneClock, AGroupOfOneGoesOnWhateverItsClockShowsAndHasTheRealTimeOnceThatDoes) {
    for (const i64 off : {kAhead, kDays, -kDays}) {
        ahead[1] = off;
        restart();
        const i64 there = offOf("a");
        EXPECT_LT(std::abs(there - std::max(off, i64{0})), 3 * i64{kMinute}) << "behind what was: it may be set right soon";
        ahead.clear();
        restart();
        (void)offOf("b");
        run(kMinute);
        EXPECT_LT(std::abs(offOf("c")), kSoon);
        clock += kDays;
        run(kSecond);
    }
}

TEST_F(Clocks, WhereMostAreWrongOrAllDifferEverybodyIsAnswered) {
    for (const auto& clocks : std::vector<std::map<u32, i64>>{{{1, kAhead}, {2, kAhead}},
                                                              {{1, -kDays}, {2, -kDays}},
                                                              {{1, kAhead}, {2, -kAhead}},
                                                              {{1, kDays}, {2, -kDays}, {3, kAhead}}}) {
        ahead = clocks;
        run(5 * kSecond);
        (void)offOf("a");
        restart();
        (void)offOf("b");
        const u32 gone = leader(group);
        crash(gone);
        run(5 * kSecond);
        (void)offOf("c");
        start(gone);
        ahead.clear();
        run(2 * kMinute);
        EXPECT_LT(std::abs(offOf("d")), kSoon);
    }
}

TEST_F(Clocks, ClocksThatJumpAheadByDaysEndNoRetentionForAnHour) {
    const auto sure = [&] {
        const u32 l = leader(group);
        const u64 token = ask(l, "sure");
        settle();
        return answer(l, token);
    };
    EXPECT_EQ(sure(), "yes");
    for (u32 i = 1; i <= 3; i++) ahead[i] = 8 * i64{kDay};
    run(kSecond);
    EXPECT_EQ(sure(), "no");
    ahead.clear();
    clock += kHour;
    run(5 * kSecond);
    EXPECT_EQ(sure(), "yes") << "clocks that were set right are believed";
    for (u32 i = 1; i <= 3; i++) crash(i), ahead[i] = 20 * i64{kDay};
    for (u32 i = 1; i <= 3; i++) start(i);
    run(5 * kSecond);
    EXPECT_EQ(sure(), "no") << "machines that wake up with a wrong clock";
}

} // namespace
} // namespace skua::raft
