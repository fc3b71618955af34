// The registry's machine: registration, fencing, groups, heartbeats, silence.
#include "raft/process/directory.h"
#include "shard/repair/disks.h"
#include "tests/unit/support/registry_harness.h"

namespace skua::registry {
namespace {

TEST_F(RegistryTest, ARepeatedRegistrationKeepsTheIdAndRaisesTheIncarnation) {
    auto a = server("shard-0", ServerRole::kShard), b = server("shard-0", ServerRole::kShard);
    EXPECT_EQ(a.id, b.id);
    EXPECT_LT(a.incarnation, b.incarnation);
}

TEST_F(RegistryTest, ADiskThatAppearsFromAnotherServerIsFenced) {
    auto a = server("blocks-0", ServerRole::kBlocks), b = server("blocks-1", ServerRole::kBlocks);
    auto first = disk(a.id, 99);
    EXPECT_EQ(disk(a.id, 99, first.id).incarnation, first.incarnation);
    EXPECT_LT(first.incarnation, disk(b.id, 99, first.id).incarnation);
    EXPECT_EQ(disk(b.id, 99).id, first.id);
}

TEST_F(RegistryTest, WhatARecoveryHasLostRegistersAgainUnderItsOwnNumbers) {
    const auto earlier = kv.rows();
    const auto before = ask(GetMap{})->map->version;
    const auto a = server("blocks-0", ServerRole::kBlocks);
    const auto first = disk(a.id, 99);
    recoveredFrom(earlier);
    EXPECT_LT(before, ask(GetMap{})->map->version) << "clients take the new map";
    const auto b = server("blocks-1", ServerRole::kBlocks), again = server("blocks-0", ServerRole::kBlocks);
    EXPECT_NE(b.id, a.id);
    const auto other = disk(b.id, 100), same = disk(again.id, 99, first.id);
    EXPECT_NE(other.id, first.id);
    EXPECT_EQ(same.id, first.id) << "shards know its blocks by it";
    EXPECT_LT(first.incarnation, same.incarnation);
    EXPECT_TRUE(problems(kv).empty());
}

TEST_F(RegistryTest, WhoseLatestRegistrationIsLostRegistersAgainAndDoesNotEnd) {
    server("blocks-0", ServerRole::kBlocks);
    const auto earlier = kv.rows();
    const auto latest = server("blocks-0", ServerRole::kBlocks);
    recoveredFrom(earlier);
    Heartbeat h;
    h.server = latest.id;
    h.incarnation = latest.incarnation;
    EXPECT_EQ(ask(h).code(), Code::NotFound) << "Stale would end it";
    EXPECT_EQ(server("blocks-0", ServerRole::kBlocks).id, latest.id);
}

TEST_F(RegistryTest, GroupsGetMembersAndAreFormattedOnceTheyAnswered) {
    auto s = server("shard-0", ServerRole::kShard);
    server("cdc-0", ServerRole::kCoordinator);
    lead();
    ASSERT_EQ(leader.told.size(), 3u);
    GetMap get;
    EXPECT_FALSE(ask(get)->map->groups[0].formatted);
    const SetDefaultPolicy policy{ask(get)->map->policy};
    EXPECT_EQ(ask(policy).code(), Code::Locked) << "one member would be told another than the next";
    for (auto& t : std::exchange(leader.told, {})) machine.heard(kv, now(), t.token, Result<std::string>(std::string()), leader);
    lead();
    EXPECT_TRUE(ask(policy));
    auto map = ask(get)->map;
    ASSERT_EQ(map->groups.size(), 3u);
    for (const auto& g : map->groups) EXPECT_TRUE(g.formatted);
    ASSERT_EQ(map->groups[1].members.size(), 1u);
    EXPECT_EQ(map->groups[1].members[0].server, s.id);
    EXPECT_TRUE(problems(kv).empty());
}

TEST_F(RegistryTest, AGroupIsNotGivenToOthersByASecondProposalUnderWay) {
    server("shard-0", ServerRole::kShard);
    machine.lead(kv, now(), leader);
    const auto first = std::exchange(leader.proposals, {});
    server("shard-1", ServerRole::kShard); // in the log before the first proposals
    machine.lead(kv, now(), leader);
    const auto second = std::exchange(leader.proposals, {});
    for (const auto& body : first) EXPECT_EQ(applied(body, true).error.code, Code::Ok);
    GetMap get;
    const auto given = ask(get)->map->groups;
    for (const auto& body : second) (void)applied(body, true);
    EXPECT_TRUE(ask(get)->map->groups == given);
}

TEST_F(RegistryTest, AMemberThatDidNotAnswerIsToldAgain) {
    server("shard-0", ServerRole::kShard);
    lead();
    ASSERT_EQ(leader.told.size(), 2u);
    for (auto& t : std::exchange(leader.told, {})) machine.heard(kv, now(), t.token, Error(Code::Unavailable), leader);
    lead();
    EXPECT_TRUE(leader.told.empty());
    age += kSecond;
    lead();
    EXPECT_EQ(leader.told.size(), 2u);
}

TEST_F(RegistryTest, AMapIsAnsweredOnlyWhenItIsNewer) {
    GetMap get;
    get.since = ask(get)->map->version;
    get.wait = true;
    EXPECT_EQ(ask(get).code(), Code::Busy);
    server("blocks-0", ServerRole::kBlocks);
    EXPECT_TRUE(ask(get)->map);
}

TEST_F(RegistryTest, SilenceMakesADiskNotUpThenDeadAndReturningMakesItUp) {
    auto s = server("blocks-0", ServerRole::kBlocks);
    auto d = disk(s.id, 5);
    beat(s, d.id);
    GetMap get;
    EXPECT_TRUE(ask(get)->disks[0].up);
    age += 6 * kSecond;
    lead();
    EXPECT_FALSE(ask(get)->disks[0].up);
    EXPECT_EQ(stateOf(d.id), DiskState::kUp);
    age += 30 * kSecond;
    lead();
    EXPECT_EQ(stateOf(d.id), DiskState::kDead);
    beat(s, d.id);
    age += 2 * kSecond;
    lead();
    EXPECT_EQ(stateOf(d.id), DiskState::kUp);
}

TEST_F(RegistryTest, WhatAHumanSaysOfADiskHoldsWhileItsServerLives) {
    auto s = server("blocks-0", ServerRole::kBlocks);
    auto d = disk(s.id, 5);
    SetDisk set;
    set.id = d.id;
    set.state = DiskState::kDead;
    EXPECT_TRUE(ask(set));
    for (int i = 0; i < 5; i++, age += 2 * kSecond) {
        beat(s, d.id);
        lead();
    }
    EXPECT_EQ(disk(s.id, 5, d.id).state, DiskState::kDead);
    EXPECT_EQ(stateOf(d.id), DiskState::kDead);
    set.state = DiskState::kUp;
    EXPECT_TRUE(ask(set));
    EXPECT_EQ(stateOf(d.id), DiskState::kUp);
}

TEST_F(RegistryTest, ADrainingDiskThatWasSilentDrainsOn) {
    auto s = server("blocks-0", ServerRole::kBlocks);
    auto d = disk(s.id, 5);
    SetDisk set;
    set.id = d.id;
    set.state = DiskState::kDraining;
    EXPECT_TRUE(ask(set));
    age += kMinute;
    lead();
    EXPECT_EQ(stateOf(d.id), DiskState::kDead);
    beat(s, d.id);
    age += 2 * kSecond;
    lead();
    EXPECT_EQ(stateOf(d.id), DiskState::kDraining);
}

TEST_F(RegistryTest, ADiskThatIsGoneFromALivingServerIsDeclaredDead) {
    auto s = server("blocks-0", ServerRole::kBlocks);
    auto good = disk(s.id, 5), gone = disk(s.id, 6);
    for (int i = 0; i < 40; i++, age += kSecond) {
        beat(s, good.id);
        lead();
    }
    EXPECT_EQ(stateOf(good.id), DiskState::kUp);
    EXPECT_EQ(stateOf(gone.id), DiskState::kDead);
}

TEST_F(RegistryTest, PastTheLimitOfDomainsNothingIsProposedAgainAndAgain) {
    for (u64 n = 0; n < 8; n++) disk(server("blocks-" + std::to_string(n), ServerRole::kBlocks).id, n + 1);
    age += kMinute;
    lead();
    for (int i = 0; i < 5; i++) {
        age += 2 * kSecond;
        machine.lead(kv, now(), leader);
        EXPECT_TRUE(leader.proposals.empty());
    }
}

TEST_F(RegistryTest, ANewLeaderListensBeforeItDeclaresAnybodyDead) {
    auto s = server("blocks-0", ServerRole::kBlocks);
    auto d = disk(s.id, 5);
    beat(s, d.id);
    age += 29 * kSecond;
    machine.started(kv, now(), leader);
    age += 20 * kSecond;
    lead();
    EXPECT_EQ(stateOf(d.id), DiskState::kUp);
}

TEST_F(RegistryTest, NoMoreDomainsAreDeclaredDeadThanTheSchemeCanLose) {
    std::vector<BlockServiceId> disks;
    for (u64 n = 0; n < 8; n++) disks.push_back(disk(server("blocks-" + std::to_string(n), ServerRole::kBlocks).id, n + 1).id);
    age += kMinute;
    lead();
    int dead = 0;
    for (auto id : disks) dead += stateOf(id) == DiskState::kDead;
    EXPECT_EQ(dead, 2);
}

TEST_F(RegistryTest, AnOlderProcessOfTheSameNameIsRefused) {
    auto old = server("blocks-0", ServerRole::kBlocks);
    server("blocks-0", ServerRole::kBlocks);
    Heartbeat h;
    h.server = old.id;
    h.incarnation = old.incarnation;
    EXPECT_EQ(ask(h).code(), Code::Stale);
}

TEST_F(RegistryTest, NoIncarnationIsGivenAgainAfterARecovery) {
    const auto a = server("blocks-0", ServerRole::kBlocks), b = server("blocks-1", ServerRole::kBlocks);
    const auto first = disk(a.id, 99);
    const auto earlier = kv.rows();
    const auto lost = server("blocks-0", ServerRole::kBlocks);
    const auto moved = disk(b.id, 99, first.id);
    recoveredFrom(earlier);
    EXPECT_LT(lost.incarnation, server("blocks-0", ServerRole::kBlocks).incarnation);
    EXPECT_LT(moved.incarnation, disk(b.id, 99, first.id).incarnation);
}

TEST_F(RegistryTest, BytesThatAreNoRequestAreRefused) {
    using Class = raft::StateMachine::Class;
    const auto rows = kv.rows();
    Random rng(3);
    std::map<Class, int> refused;
    for (int i = 0; i < 2000; i++) {
        std::string body(rng.below(60), 0);
        for (char& c : body) c = static_cast<char>(rng.next());
        if (!body.empty() && rng.oneIn(2)) body[0] = static_cast<char>(rng.below(20)); // mostly a tag that exists
        if (Request request; wire::decode(body, request)) continue;
        SCOPED_TRACE(i);
        const raft::Command c{{}, {}, true, false, body};
        refused[machine.classify(body)]++;
        EXPECT_EQ(machine.query(kv, now(), c, true).value().error.code, Code::Invalid);
        EXPECT_EQ(machine.tell(kv, now(), c, leader).error.code, Code::Invalid);
        EXPECT_EQ(machine.admit(kv, now(), c).code(), Code::Invalid);
        store::Transaction t(kv);
        raft::Outcome out;
        machine.apply(t, now(), c, out);
        EXPECT_EQ(out.answer.value().error.code, Code::Invalid);
        ASSERT_TRUE(kv.write(t.writes()));
    }
    EXPECT_GT(refused[Class::kQuery], 1000);
    EXPECT_GT(refused[Class::kVolatile], 0);
    EXPECT_EQ(refused[Class::kCommand], 0) << "nothing of it goes into the log";
    EXPECT_TRUE(kv.rows() == rows);
    EXPECT_TRUE(leader.proposals.empty());
}

TEST_F(RegistryTest, ARestartedShardKnowsThatTheHighestDiskWasRemoved) {
    const ServerId blocks = server("blocks-1", ServerRole::kBlocks).id;
    const BlockServiceId kept = disk(blocks, 5).id, removed = disk(blocks, 6).id;
    ASSERT_TRUE(ask(SetDisk{removed, DiskState::kRemoved, {}}));
    shard::Disks disks;
    raft::Directory directory([] { return std::vector<std::string>{}; });
    directory.installed = [&](const ClusterMap& map) { disks.install(map); };
    const GetMap::Reply reply = ask(GetMap{}).value();
    ASSERT_TRUE(directory.install(*reply.map, reply.disks));
    EXPECT_EQ(disks.standing(kept), shard::Standing::kThere);
    EXPECT_EQ(disks.standing(removed), shard::Standing::kLost);
    EXPECT_EQ(disks.standing({removed.value + 1}), shard::Standing::kThere) << "it may be newer than the map";
    EXPECT_EQ(directory.map().disks.size(), 1u);
}

TEST_F(RegistryTest, SaysWhatIsWrongWithItsRows) {
    const auto blocks = server("blocks-1", ServerRole::kBlocks);
    const auto made = disk(blocks.id, 5);
    EXPECT_EQ(ask(Check{}).value().problems, std::vector<std::string>{});
    store::Transaction t(kv);
    Servers::erase(t, {blocks.id});
    ASSERT_TRUE(kv.write(t.writes()));
    EXPECT_EQ(ask(Check{}).value().problems,
              std::vector<std::string>{"disk " + std::to_string(made.id.value) + " is on a server that is not there"});
}

} // namespace
} // namespace skua::registry
