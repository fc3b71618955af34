// Followers that are further behind than the leader's memory reaches.
#include "raft/log/backlog_files.h"
#include "tests/common/backlog_in_memory.h"
#include "tests/unit/support/group_fixture.h"

namespace skua::raft {
namespace {

class Behind : public GroupTest {
protected:
    static constexpr u64 kRoom = 100'000;
    Behind() {
        keep = 2000;
        append = 500;
        backlog = backlogFilesIn(testing::TempDir(), [this](u64) { return room; }, [this] { return tight; });
    }
    void write(int entries) {
        for (int i = 0; i < entries; i++) propose(leader(), std::string(100, 'x')), settle();
    }
    // The leader needs a few beats to notice that a follower is missing. Each server has room of its own.
    void missWhileLeadersChange(bool and_back) {
        backlog = BacklogInMemory::maker(kRoom * 10);
        miss(1);
        run(300 * kMillisecond);
        write(300);
        const u32 first = leader(), third = other(away, first);
        step(first, Transfer{member(third)});
        run(kSecond);
        ASSERT_EQ(leader(), third);
        write(100);
        if (!and_back) return;
        step(third, Transfer{member(first)});
        run(kSecond);
        ASSERT_EQ(leader(), first);
    }
    void miss(int entries) {
        away = other(lead(3));
        cutOff(away);
        write(entries);
    }
    // Returns whether it has caught up; otherwise it must have been promised a snapshot.
    bool comeBack() {
        EXPECT_GT(g(leader()).log().base().index, g(away).log().last());
        cut.clear();
        run(kSecond);
        const bool caught_up = g(away).applied() == g(leader()).applied();
        EXPECT_EQ(nodes[leader()].snapshots.empty(), caught_up);
        return caught_up;
    }
    bool allSpaceIsFree() { return backlog()->append(std::string(kRoom, 'x')); }

    u32 away = 0;
    u64 room = kRoom;
    bool tight = false;
};

TEST_F(Behind, AFollowerCatchesUpWithoutASnapshotAndThenTheSpaceIsFreed) {
    miss(300);
    EXPECT_FALSE(allSpaceIsFree());
    EXPECT_TRUE(comeBack());
    EXPECT_TRUE(allSpaceIsFree());
    write(100);
    EXPECT_TRUE(allSpaceIsFree());
}

TEST_F(Behind, TheBacklogFollowsALimitThatGrows) {
    miss(300);
    room = 10 * kRoom;
    write(1500);
    EXPECT_TRUE(comeBack());
}

TEST(BacklogLimit, IsTheSizeOfTheRowsWithinHalfOfTheFreeSpace) {
    constexpr u64 kGiB = 1u << 30;
    EXPECT_EQ(backlogLimit(0, 900 * kGiB, 0), kGiB);
    EXPECT_EQ(backlogLimit(200 * kGiB, 900 * kGiB, 0), 200 * kGiB);
    EXPECT_EQ(backlogLimit(200 * kGiB, 100 * kGiB, 0), 50 * kGiB);
    EXPECT_EQ(backlogLimit(200 * kGiB, 60 * kGiB, 40 * kGiB), 50 * kGiB); // What it has taken does not lower its limit.
}

TEST_F(Behind, AFollowerCatchesUpFromANewLeader) {
    missWhileLeadersChange(false);
    EXPECT_TRUE(comeBack());
}

TEST_F(Behind, AFollowerCatchesUpFromALeaderThatHasReturned) {
    missWhileLeadersChange(true);
    EXPECT_TRUE(comeBack());
}

TEST_F(Behind, TheOtherFollowerFreesItsSpaceToo) {
    miss(1);
    run(300 * kMillisecond);
    write(150);
    EXPECT_TRUE(comeBack());
    EXPECT_TRUE(allSpaceIsFree());
}

TEST_F(Behind, AFormerLeaderWithUncommittedEntriesCatchesUpToo) {
    away = lead(3);
    write(100);
    cutOff(away);
    for (int i = 0; i < 200; i++) propose(away, "lost");
    run(3 * kSecond);
    // The next leader begins its search for the common entry behind these.
    for (int i = 0; i < 20; i++) propose(leader(), "x"), settle();
    const u32 third = other(away, leader());
    step(leader(), Transfer{member(third)});
    run(kSecond);
    ASSERT_EQ(leader(), third);
    write(300);
    EXPECT_TRUE(comeBack());
    EXPECT_FALSE(has(away, "lost"));
    const auto refusal = [](const GroupMessage& m) {
        return std::holds_alternative<Appended>(m.body) && !std::get<Appended>(m.body).agrees;
    };
    EXPECT_LT(std::ranges::count_if(sent, refusal), 10);
}

TEST_F(Behind, AFollowerThatMissedTooMuchGetsASnapshot) {
    miss(1000);
    run(kSecond);
    ASSERT_EQ(nodes[leader()].snapshots.size(), 1u);
    step(leader(), SnapshotEnded{member(away)}); // it could not be sent
    for (int i = 0; i < 20; i++) {
        write(10);
        EXPECT_TRUE(allSpaceIsFree()); // later entries are of no use to it
    }
    EXPECT_FALSE(comeBack());
}

TEST_F(Behind, AFollowerTakesNoMoreEntriesWhileItHasManyToApply) {
    window = 1000;
    miss(300);
    Append first, second;
    for (const Entry& entry : nodes[leader()].applied) {
        Append& to = entry.index.value <= 250 ? first : second;
        to.entries.push_back(Bytes{wire::encode(entry)});
        to.committed = entry.index;
    }
    second.previous = first.committed;
    second.previous_term = g(leader()).term();
    for (const Append& one : {first, second}) {
        GroupEffects out; // its owner is slow to apply them
        g(away).step(now(), Received{{kGroup, member(leader()), member(away), second.previous_term, one}}, out);
        if (out.write != 0) g(away).step(now(), Durable{out.write}, out);
    }
    EXPECT_EQ(g(away).log().last(), first.committed);
}

TEST_F(Behind, ATightDiskGetsItsSpaceBack) {
    miss(300);
    tight = true;
    run(2 * kBeat);
    tight = false;
    EXPECT_TRUE(allSpaceIsFree());
    EXPECT_FALSE(comeBack());
}

TEST_F(Behind, AnUnreadableBacklogIsReplacedByASnapshot) {
    backlog = BacklogInMemory::maker(kRoom, 5);
    miss(300);
    EXPECT_FALSE(comeBack());
}

TEST_F(Behind, NothingIsKeptForAFollowerThatHasBeenSilentForHalfAnHour) {
    miss(300);
    run(31 * kMinute);
    write(100);
    EXPECT_TRUE(allSpaceIsFree());
}

TEST_F(Behind, OneSnapshotSufficesAlthoughMuchIsWrittenWhileItIsSent) {
    tight = true;
    miss(100);
    ASSERT_FALSE(comeBack());
    tight = false;
    const u32 l = leader();
    const LogBase base = nodes[l].rows;
    step(away, SnapshotOffered{member(l), g(l).term(), base});
    write(300);
    ASSERT_GT(g(l).log().base().index, base.index);
    nodes[away].rows = base;
    step(away, SnapshotInstalled{base});
    step(l, SnapshotEnded{member(away)});
    run(kSecond);
    EXPECT_EQ(g(away).applied(), g(l).applied());
    EXPECT_EQ(nodes[l].snapshots.size(), 1u);
}

} // namespace
} // namespace skua::raft
