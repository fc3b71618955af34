// A group's level: its log says it, so every replica has the same one at the same entry, whatever its own process was told.
#include "core/net/group_caller.h"
#include "tests/unit/support/raft_hosts.h"

namespace skua::raft {
namespace {

class RaftLevels : public Hosts {
protected:
    void begin() {
        format(group);
        run(3 * kSecond);
    }
    // A command that writes the level it is applied with; then what all commands have written.
    std::string levels() {
        ask(leader(group), "level");
        run(kSecond);
        const u64 all = ask(leader(group), "get");
        settle();
        return answer(leader(group), all);
    }
    void expectSame() {
        const auto& rows = hosts[leader(group)].kv.rows();
        for (auto& [i, h] : hosts) EXPECT_TRUE(h.kv.rows() == rows) << "host " << i;
    }
};

TEST_F(RaftLevels, AGroupRisesWhenItsLeaderHearsThatAllFoldersAreReady) {
    begin();
    const u32 l = leader(group);
    EXPECT_EQ(levels(), "level2;");
    EXPECT_EQ(hosts[l].server->leastLevel(), 2u);
    EXPECT_EQ(hosts[l % 3 + 1].server->leastLevel(), 0u) << "it leads nothing";
    const Index before = hosts[l].server->group(group)->log().last();
    hosts[l].server->setReadyLevel(3);
    run(kSecond);
    EXPECT_EQ(hosts[l].server->leastLevel(), 3u);
    EXPECT_EQ(hosts[l].server->group(group)->log().last().value, before.value + 1) << "one entry does it";
    hosts[l].server->setReadyLevel(2);
    EXPECT_EQ(levels(), "level2;level3;");
    expectSame();
}

TEST_F(RaftLevels, AReplicaThatReplaysItsLogHasTheSameLevelAtTheSameEntry) {
    begin();
    levels();
    const u32 f = leader(group) % 3 + 1;
    hosts[leader(group)].server->setReadyLevel(3);
    run(kSecond);
    EXPECT_EQ(levels(), "level2;level3;");
    crash(f); // its rows were never flushed: all of them come from the log again
    start(f);
    run(2 * kSecond);
    expectSame();
    EXPECT_TRUE(hosts[f].kv.flush());
    crash(f); // and now the level comes from the rows
    start(f);
    run(2 * kSecond);
    EXPECT_EQ(levels(), "level2;level3;level3;");
    expectSame();
}

TEST_F(RaftLevels, ALeaderThatIsCutOffWhileItRaisesTheLevelLeavesNoneBehind) {
    begin();
    const u32 old = leader(group);
    cutOff(old);
    hosts[old].server->setReadyLevel(3);
    run(5 * kSecond);
    ASSERT_NE(leader(group), old);
    EXPECT_EQ(levels(), "level2;") << "the new leader was told nothing";
    cut.clear();
    run(3 * kSecond);
    EXPECT_EQ(levels(), "level2;level2;");
    expectSame();
    for (auto& [_, h] : hosts) h.server->setReadyLevel(3);
    run(kSecond);
    EXPECT_EQ(levels(), "level2;level2;level3;");
    expectSame();
}

TEST_F(RaftLevels, ASnapshotCarriesTheLevel) {
    keepTotal = 10'000; // what is applied leaves the memory soon: who was away needs a snapshot
    for (auto& [i, _] : hosts) crash(i), start(i);
    begin();
    const u32 l = leader(group), f = l % 3 + 1;
    crash(f);
    hosts[l].server->setReadyLevel(3);
    run(kSecond);
    for (u64 i = 1; i <= 50; i++) {
        ask(l, std::to_string(100000 + i) + std::string(2000, 'x'), i);
        settle();
    }
    ASSERT_GT(hosts[l].server->group(group)->log().base().index, Index{5}) << "the log must not do";
    start(f);
    run(5 * kSecond);
    EXPECT_EQ(levels(), "level3;");
    expectSame();
}

TEST_F(RaftLevels, AServerOfAnEarlierReleaseCannotJoinOnceTheLevelHasRisen) {
    registry::RegistryConfig config;
    config.shards = 1;
    config.replicas = 3;
    format(kRegistryGroup, wire::encode(config));
    run(3 * kSecond);
    const u32 l = leader(kRegistryGroup);
    const auto registers = [&](u32 protocol) {
        registry::Register r;
        r.name = "shard-9";
        r.role = registry::ServerRole::kShard;
        net::GroupRequest request;
        request.group = kRegistryGroup;
        request.body.value = net::encodeRequest(r);
        hosts[l].server->arrive(++tokens, {1, true, protocol}, wire::encode(request), hosts[l].out);
        settle();
        registry::Register::Reply reply;
        return wire::decode(answer(l, tokens), reply) ? "joins" : answer(l, tokens);
    };
    EXPECT_EQ(registers(2), "joins");
    hosts[l].server->setReadyLevel(3);
    run(kSecond);
    EXPECT_EQ(registers(2), "NotSupported");
    EXPECT_EQ(registers(3), "joins");
}

} // namespace
} // namespace skua::raft
