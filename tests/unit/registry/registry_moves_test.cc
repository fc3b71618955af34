// When the registry moves copies of metadata groups by itself, and when it does not.
#include "tests/unit/support/registry_harness.h"

namespace skua::registry {
namespace {

using Counts = std::vector<int>;

// Four shards on the servers 0, 1 and 2. A server is lost after 90 s. Groups do whatever they are told, even without a majority.
class RegistryMoves : public RegistryTest {
protected:
    RegistryMoves() {
        store::Transaction t(kv);
        Meta meta = metaOf(kv);
        meta.config.shards = 4;
        meta.config.replicas = 3;
        Metas::put(t, {}, meta);
        EXPECT_TRUE(kv.write(t.writes()));
        for (int i = 0; i < 3; i++) add();
        pass(10);
    }
    Register::Reply join(std::size_t n, std::string domain = {}, std::string address = {}) {
        const std::string name = "shard-" + std::to_string(n);
        return ask(Register{name, ServerRole::kShard, {address.empty() ? name + ":1" : address}, domain, 100 + n}).value();
    }
    void add(std::string domain = {}, std::string address = {}) { all.push_back(join(all.size(), domain, address)); }
    std::vector<GroupRow> groups() { return mapOf(kv, metaOf(kv)).groups; }
    void pass(int seconds) {
        for (; seconds > 0; seconds--) {
            age += kSecond;
            std::vector<GroupId> unled;
            for (const GroupRow& g : groups()) unled.push_back(g.id);
            for (std::size_t n = 0; n < all.size(); n++)
                if (!silent.contains(n))
                    (void)ask(Heartbeat{all[n].id, all[n].incarnation, {}, std::exchange(unled, {}), now().wall, {}, n == low});
            lead();
            for (const auto& told : std::exchange(leader.told, {})) obey(told);
        }
    }
    void obey(const FakeLeader::Told& told) {
        machine.heard(kv, now(), told.token, std::string(), leader);
        raft::HostRequest request;
        ASSERT_TRUE(wire::decode(told.body, request));
        const auto* change = std::get_if<raft::ChangeGroup>(&request);
        if (!change) return;
        EXPECT_GE(change->becomes.voters.size(), 3u);
        EXPECT_TRUE(ask(SetGroup{{change->group, change->becomes.voters, change->becomes.learners, true, ++steps, {}}}));
    }
    void untilStep(u64 step) {
        for (int i = 0; i < 200 && steps < step; i++) pass(1);
        ASSERT_EQ(steps, step);
    }
    Counts copies() { // with learners
        Counts counts(all.size());
        for (const GroupRow& g : groups())
            for (const auto* list : {&g.members, &g.learners})
                for (const raft::Member& m : *list) counts[m.store - 100]++;
        return counts;
    }

    std::vector<Register::Reply> all;
    std::set<std::size_t> silent;
    std::optional<std::size_t> low;
    u64 steps = 0;
};

TEST_F(RegistryMoves, ALostServerLosesOneGroupAfterTheOtherAndReturnsEmpty) {
    add();
    silent = {1};
    pass(90);
    EXPECT_EQ(steps, 0u);
    untilStep(3);
    EXPECT_EQ(copies(), (Counts{4, 3, 4, 1}));
    pass(60);
    EXPECT_EQ(copies(), (Counts{4, 0, 4, 4}));
    EXPECT_TRUE(join(1).anew);
    EXPECT_TRUE(problems(kv).empty());
}

TEST_F(RegistryMoves, AMetadataServerIsInTheRackOfTheBlockServerOnItsMachine) {
    for (const char* n : {"0", "1", "2", "3"})
        ASSERT_TRUE(ask(Register{
            std::string("blocks-") + n, ServerRole::kBlocks, {std::string("shard-") + n + ":2"}, n[0] == '3' ? "0" : n, 0}));
    add();
    pass(200);
    EXPECT_EQ(copies(), (Counts{2, 4, 4, 2}));
}

TEST_F(RegistryMoves, AGroupReplacesAMinorityThatTheRecoveryOfAnotherHasShutOut) {
    add();
    GroupRow group = groups().back();
    group.learners.push_back({all[3].id, 103});
    store::Transaction t(kv);
    Context c{t, now(), metaOf(kv)};
    c.now.level = kLevel;
    for (const auto& [store, expected] : {std::pair(100u, Code::Ok), std::pair(101u, Code::Stale)}) {
        Barred::put(t, {store}, {});
        group.configuration++;
        EXPECT_EQ(registry::apply(c, SetGroup{group}).code(), expected);
    }
}

TEST_F(RegistryMoves, NothingMovesWithoutAMajority) {
    add();
    silent = {1, 2};
    pass(300);
    EXPECT_EQ(steps, 0u);
}

TEST_F(RegistryMoves, FullNewAndNeighbouringServersGetNoGroups) {
    add("shard-0");
    add("", "shard-2:2");
    add();
    low = 5;
    silent = {1};
    pass(300);
    add();
    pass(30);
    EXPECT_EQ(steps, 0u);
    untilStep(12);
    EXPECT_EQ(copies(), (Counts{4, 0, 4, 0, 0, 0, 4}));
}

TEST_F(RegistryMoves, AServerThatReturnsDuringTheMoveKeepsItsPlace) {
    add();
    silent = {1};
    untilStep(1);
    silent = {};
    pass(20);
    EXPECT_EQ(copies(), (Counts{4, 4, 4, 0}));
}

TEST_F(RegistryMoves, ANewLeaderRemovesTheSurplusVoterAndCountsTheSilenceAgain) {
    add();
    silent = {1};
    untilStep(2);
    machine.started(kv, now(), leader);
    pass(89);
    EXPECT_EQ(copies(), (Counts{4, 3, 4, 1}));
}

TEST_F(RegistryMoves, GroupsSpreadToANewServerAndThenStay) {
    add();
    pass(90);
    EXPECT_EQ(steps, 0u);
    pass(600);
    EXPECT_EQ(copies(), (Counts{3, 3, 3, 3}));
    EXPECT_EQ(steps, 9u);
}

TEST_F(RegistryMoves, AServerThatSharesGroupsWithItsSuccessorCanBeReplaced) {
    add();
    pass(200);
    machine.started(kv, now(), leader);
    const ReplaceServer replace{all[1].id, all[3].id};
    for (int i = 0; i < 60 && ask(replace).code() == Code::Busy; i++) pass(1);
    pass(10);
    EXPECT_EQ(copies(), (Counts{4, 0, 4, 4}));
    EXPECT_FALSE(Servers::has(kv, {all[1].id}));
}

TEST_F(RegistryMoves, AnAdministratorOverrulesAMove) {
    add();
    add();
    silent = {1};
    untilStep(1);
    ASSERT_TRUE(ask(ReplaceServer{all[1].id, all[4].id}));
    pass(4);
    EXPECT_EQ(copies(), (Counts{4, 0, 4, 0, 4}));
}

TEST_F(RegistryMoves, ASilentServerWithoutGroupsIsForgottenOnlyWhileAllGroupsAreWhole) {
    add();
    silent = {1, 3};
    pass(300);
    EXPECT_TRUE(Servers::has(kv, {all[3].id}));
    silent = {3};
    pass(15);
    EXPECT_FALSE(Servers::has(kv, {all[3].id}));
}

TEST_F(RegistryTest, ANewLeaderDoesNotHoldTheLevelForARetiredBlockServer) {
    const auto retired = server("blocks-0", ServerRole::kBlocks);
    ASSERT_TRUE(ask(SetDisk{disk(retired.id, 1).id, DiskState::kRemoved, {}}));
    EXPECT_TRUE(ask(GetLevels{})->servers.empty());
    beat(retired, {});
    EXPECT_EQ(ask(GetLevels{})->servers.size(), 1u);
}

} // namespace
} // namespace skua::registry
