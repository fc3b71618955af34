// A replica that runs, but does not catch up with its group, is reported; one that keeps pace is not.
#include "raft/process/lag_watch.h"
#include "tests/unit/support/raft_hosts.h"

namespace skua::raft {
namespace {

class LagWatchTest : public Hosts {
protected:
    void SetUp() override {
        make(3);
        format(group);
        run(3 * kSecond);
        first = leader(group);
        follower = first % 3 + 1;
        map.groups.emplace_back().id = group;
        for (u32 i = 1; i <= 3; i++) map.groups[0].members.push_back({ServerId{i}, storeOf(i)});
    }
    void work(u64 ns) {
        for (u64 passed = 0; passed < ns; passed += kSecond) {
            run(kSecond);
            ask(first, "a");
            settle();
            for (auto& [i, host] : hosts) watches[i].look(*host.server, map, storeOf(i), Monotonic{clock});
        }
    }
    bool reports(u32 host, const std::string& words) { return watches[host].trouble().contains(words); }

    u32 first = 0, follower = 0;
    registry::ClusterMap map;
    std::map<u32, LagWatch> watches;
};

TEST_F(LagWatchTest, ReplicasThatKeepPaceAreNotBehind) {
    work(2 * kBehindNs);
    for (const auto& [_, watch] : watches) EXPECT_EQ(watch.secondsBehind(group), 0u);
}

TEST_F(LagWatchTest, AFollowerThatHearsItsLeaderAndDoesNotCatchUpIsReportedUntilItDoes) {
    logFull.insert(follower);
    work(kBehindNs / 2);
    EXPECT_EQ(watches[follower].trouble(), "");
    work(kBehindNs);
    EXPECT_TRUE(reports(follower, "behind the leader of a metadata group")) << watches[follower].trouble();
    EXPECT_GE(watches[follower].secondsBehind(group), kBehindNs / kSecond);
    EXPECT_EQ(watches[first].trouble(), "");
    logFull.clear();
    work(2 * kSecond);
    EXPECT_EQ(watches[follower].trouble(), "");
}

TEST_F(LagWatchTest, AFollowerThatIsCutOffIsReportedWhileItIsAMember) {
    cutOff(follower);
    work(kBehindNs + 3 * kSecond);
    EXPECT_TRUE(reports(follower, "hears no leader")) << watches[follower].trouble();
    std::erase(map.groups[0].members, Member{ServerId{follower}, storeOf(follower)});
    work(kSecond);
    EXPECT_EQ(watches[follower].trouble(), "");
}

} // namespace
} // namespace skua::raft
