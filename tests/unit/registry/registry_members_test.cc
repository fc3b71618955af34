// How the registry chooses the members and leaders of groups, and when it declares disks dead.
#include "tests/unit/support/registry_harness.h"

namespace skua::registry {
namespace {

class RegistryReturns : public RegistryTest {
protected:
    // Two of six domains are silent and return, then two others are silent: how many of these are declared dead.
    u64 deadAfterOthersHaveReturned() {
        std::vector<std::pair<Register::Reply, BlockServiceId>> all;
        for (u64 n = 0; n < 6; n++) {
            const auto s = server("blocks-" + std::to_string(n), ServerRole::kBlocks);
            all.emplace_back(s, disk(s.id, n + 1).id);
        }
        const auto silent = [&](std::size_t from) {
            for (int i = 0; i < 40; i++, age += kSecond)
                for (std::size_t n = 0; n < all.size(); n++)
                    if (n != from && n != from + 1) beat(all[n].first, all[n].second);
            lead();
        };
        const auto dead = [&] {
            return std::ranges::count_if(all, [&](const auto& d) { return stateOf(d.second) == DiskState::kDead; });
        };
        silent(0);
        EXPECT_EQ(dead(), 2);
        silent(2);
        age += 2 * kSecond; // the next look
        lead();
        return static_cast<u64>(dead());
    }
};

TEST_F(RegistryReturns, DomainsThatAreBackDoNotKeepOthersFromBeingDeclaredDead) {
    level = levelFor(Feature::kReturnedDomains);
    EXPECT_EQ(deadAfterOthersHaveReturned(), 2u);
}
TEST_F(RegistryReturns, BelowTheLevelTheyCountForAnHourAsInEarlierReleases) {
    level = levelFor(Feature::kReturnedDomains) - 1;
    EXPECT_EQ(deadAfterOthersHaveReturned(), 0u);
}

class RegistryWithLimit : public RegistryTest {
protected:
    RegistryWithLimit() : RegistryTest(DeadSettings{0, 5}) {}
    // Of six disks, each in a failure domain of its own, that are all silent for long.
    u64 deadOfSix() {
        std::vector<BlockServiceId> all;
        for (u64 n = 0; n < 6; n++) all.push_back(disk(server("blocks-" + std::to_string(n), ServerRole::kBlocks).id, n + 1).id);
        age += kMinute;
        lead();
        return static_cast<u64>(std::ranges::count_if(all, [&](BlockServiceId d) { return stateOf(d) == DiskState::kDead; }));
    }
};

TEST_F(RegistryWithLimit, DeclaresAsManyDomainsDeadWithinAnHourAsItWasTold) {
    level = levelFor(Feature::kReturnedDomains);
    EXPECT_EQ(deadOfSix(), 5u);
}
TEST_F(RegistryWithLimit, BelowTheLevelAsManyAsEarlierReleasesWould) {
    level = levelFor(Feature::kReturnedDomains) - 1;
    EXPECT_EQ(deadOfSix(), 2u);
}

// A cluster of three servers of shards, whose first leads all groups; what a group's leader is told happens at once.
class RegistryMembersTest : public RegistryTest {
protected:
    RegistryMembersTest() {
        Meta meta = *Metas::get(kv, {});
        meta.config.replicas = 3;
        store::Transaction t(kv);
        Metas::put(t, {}, meta);
        EXPECT_TRUE(kv.write(t.writes()));
        for (u64 i = 0; i < 3; i++) registered("shard-" + std::to_string(i), 100 + i);
        for (u64 i = 0; i < 3; i++) registered("cdc-" + std::to_string(i), 200 + i, ServerRole::kCoordinator);
        lead();
        for (auto& t : std::exchange(leader.told, {}))
            machine.heard(kv, now(), t.token, Result<std::string>(std::string()), leader);
        lead();
    }
    Register::Reply registered(const std::string& name, u64 store, ServerRole role = ServerRole::kShard) {
        Register r;
        r.name = name;
        r.role = role;
        r.store = store;
        auto reply = ask(r).value();
        byName[name] = reply;
        return reply;
    }
    // The group's leader says what it has, or that it leads.
    void beats(const std::string& name, std::vector<GroupRow> groups = {}) {
        Heartbeat h;
        h.server = byName[name].id;
        h.incarnation = byName[name].incarnation;
        h.leads = {kGroup};
        h.groups = std::move(groups);
        h.wall = now().wall;
        EXPECT_TRUE(ask(h));
        for (auto body : std::exchange(leader.proposals, {})) EXPECT_EQ(applied(body, true).error.code, Code::Ok);
    }
    // One step: what the leader is told is done, and comes back.
    bool step(const std::string& leads) {
        age += kSecond;
        beats(leads);
        leader.told.clear();
        lead();
        for (auto& t : std::exchange(leader.told, {})) {
            machine.heard(kv, now(), t.token, Result<std::string>(std::string()), leader);
            raft::HostRequest request;
            EXPECT_TRUE(wire::decode(t.body, request));
            auto* change = std::get_if<raft::ChangeGroup>(&request);
            if (!change || change->group != kGroup) continue;
            EXPECT_EQ(change->was, (raft::Members{group().members, group().learners}));
            GroupRow row;
            row.id = kGroup;
            row.members = change->becomes.voters;
            row.learners = change->becomes.learners;
            row.configuration = ++configuration;
            beats(leads, {row});
            return true;
        }
        return false;
    }
    GroupRow group() { return *Groups::get(kv, {kGroup}); }
    std::vector<u64> stores() {
        std::vector<u64> all;
        for (const raft::Member& m : group().members) all.push_back(m.store);
        std::sort(all.begin(), all.end());
        return all;
    }

    static constexpr GroupId kGroup = groupOf(ShardId{0});
    std::map<std::string, Register::Reply> byName;
    u64 configuration = 1;
};

TEST_F(RegistryMembersTest, AServerThatCameBackEmptyTakesItsPlaceAgainStepByStep) {
    EXPECT_EQ(stores(), (std::vector<u64>{100, 101, 102}));
    EXPECT_FALSE(step("shard-1"));
    registered("shard-0", 777);
    ASSERT_TRUE(step("shard-1"));
    EXPECT_EQ(group().learners.size(), 1u);
    EXPECT_EQ(stores(), (std::vector<u64>{100, 101, 102})); // a voter goes only when another has come
    ASSERT_TRUE(step("shard-1"));
    EXPECT_EQ(stores(), (std::vector<u64>{100, 101, 102, 777}));
    ASSERT_TRUE(step("shard-1"));
    EXPECT_EQ(stores(), (std::vector<u64>{101, 102, 777}));
    EXPECT_FALSE(step("shard-1"));
    EXPECT_TRUE(problems(kv).empty());
}

TEST_F(RegistryMembersTest, WhoHasTheGroupsAlreadyTakesNobodysPlaceInThem) {
    const auto refused = ask(ReplaceServer{byName["shard-0"].id, byName["shard-1"].id});
    EXPECT_EQ(refused.code(), Code::Invalid); // two copies would be left of three
    EXPECT_FALSE(step("shard-1"));
    EXPECT_EQ(stores(), (std::vector<u64>{100, 101, 102}));
}

TEST_F(RegistryTest, WhoComesBackEmptyBeforeItsGroupsAreFormattedDoesNotHoldThemUp) {
    Meta meta = *Metas::get(kv, {});
    meta.config.replicas = 3;
    store::Transaction t(kv);
    Metas::put(t, {}, meta);
    ASSERT_TRUE(kv.write(t.writes()));
    auto registered = [&](const std::string& name, u64 store, ServerRole role) {
        Register r;
        r.name = name;
        r.role = role;
        r.store = store;
        r.address.text = name;
        ASSERT_TRUE(ask(r));
    };
    for (u64 i = 0; i < 3; i++) registered("shard-" + std::to_string(i), 100 + i, ServerRole::kShard);
    for (u64 i = 0; i < 3; i++) registered("cdc-" + std::to_string(i), 200 + i, ServerRole::kCoordinator);
    lead();
    auto answered = [&] {
        for (auto& told : std::exchange(leader.told, {})) {
            Result<std::string> reply = std::string();
            if (told.address == "shard-0") reply = Error(Code::Unavailable, "it hangs");
            machine.heard(kv, now(), told.token, reply, leader);
        }
        age += kMinute;
        lead();
    };
    answered();
    EXPECT_FALSE(Groups::get(kv, {groupOf(ShardId{0})})->formatted) << "it may come back as it was";
    registered("shard-0", 777, ServerRole::kShard);
    answered();
    EXPECT_TRUE(Groups::get(kv, {groupOf(ShardId{0})})->formatted);
    EXPECT_TRUE(Groups::get(kv, {groupOf(ShardId{1})})->formatted);
}

TEST_F(RegistryMembersTest, ALearnerThatLostItsStoreOnceMoreGoes) {
    registered("shard-0", 777);
    ASSERT_TRUE(step("shard-1"));
    registered("shard-0", 778);
    ASSERT_TRUE(step("shard-1"));
    EXPECT_TRUE(group().learners.empty());
    for (int i = 0; i < 3; i++) ASSERT_TRUE(step("shard-1"));
    EXPECT_EQ(stores(), (std::vector<u64>{101, 102, 778}));
}

TEST_F(RegistryMembersTest, AReplacedServerIsDroppedFromTheMapWhenItIsInNoGroup) {
    registered("shard-3", 103);
    ReplaceServer replace{byName["shard-0"].id, byName["shard-3"].id};
    ASSERT_TRUE(ask(replace));
    EXPECT_EQ(ask(ReplaceServer{byName["shard-0"].id, byName["shard-0"].id}).code(), Code::Invalid);
    EXPECT_EQ(ask(ReplaceServer{byName["shard-0"].id, byName["cdc-0"].id}).code(), Code::Invalid);
    EXPECT_EQ(ask(DropServer{byName["shard-0"].id}).code(), Code::NotPermitted); // only the leader's own
    for (int i = 0; i < 3; i++) ASSERT_TRUE(step("shard-1"));
    EXPECT_EQ(stores(), (std::vector<u64>{101, 102, 103}));
    EXPECT_TRUE(Servers::has(kv, {byName["shard-0"].id})); // the other shard's group has it still
}

TEST_F(RegistryMembersTest, AReplacedServerThatRunsOnIsToldToBeginAnewAndMayTakeAPlaceThen) {
    registered("shard-3", 103);
    ASSERT_TRUE(ask(ReplaceServer{byName["shard-0"].id, byName["shard-3"].id}));
    for (int i = 0; i < 3; i++) ASSERT_TRUE(step("shard-1"));
    GroupRow other = *Groups::get(kv, {groupOf(ShardId{1})});
    other.members = group().members;
    other.configuration = 9;
    beats("shard-1", {other});
    EXPECT_FALSE(step("shard-1"));
    ASSERT_FALSE(Servers::has(kv, {byName["shard-0"].id}));
    const Register::Reply refused = registered("shard-0", 100);
    EXPECT_TRUE(refused.anew);
    EXPECT_FALSE(Servers::has(kv, {refused.id}));
    const Register::Reply fresh = registered("shard-0", 777);
    EXPECT_FALSE(fresh.anew);
    ASSERT_TRUE(ask(ReplaceServer{byName["shard-2"].id, fresh.id}));
    for (int i = 0; i < 3; i++) ASSERT_TRUE(step("shard-1"));
    EXPECT_EQ(stores(), (std::vector<u64>{101, 103, 777}));
}

TEST_F(RegistryMembersTest, AGroupOfOneCopyGrowsAgainAndTheOtherCopiesNeverComeBack) {
    EXPECT_EQ(ask(AbandonCopies{kGroup, byName["shard-3"].id}).code(), Code::Invalid); // no member
    ASSERT_TRUE(ask(AbandonCopies{kGroup, byName["shard-1"].id}));
    GroupRow alone = group();
    alone.members = {{byName["shard-1"].id, 101}};
    alone.configuration = ++configuration;
    beats("shard-1", {alone});
    ASSERT_EQ(stores(), (std::vector<u64>{101}));
    Register old;
    old.name = "shard-0";
    old.role = ServerRole::kShard;
    old.store = 100;
    EXPECT_EQ(ask(old).code(), Code::Stale);
    EXPECT_FALSE(step("shard-1")); // nobody is there that may join
    registered("shard-0", 777);
    beats("shard-0", {});
    ASSERT_TRUE(step("shard-1"));
    ASSERT_EQ(group().learners.size(), 1u);
    EXPECT_EQ(group().learners[0].store, 777u);
    ASSERT_TRUE(step("shard-1"));
    EXPECT_EQ(stores(), (std::vector<u64>{101, 777}));
}

TEST_F(RegistryMembersTest, ALearnerThatIsGoneAgainLeavesItsPlace) {
    ASSERT_TRUE(ask(AbandonCopies{kGroup, byName["shard-1"].id}));
    for (const std::string name : {"shard-0", "shard-2"}) {
        registered(name, 777 + static_cast<u64>(name.back()));
        beats(name);
        for (std::size_t steps = group().learners.size() + 1; steps > 0; steps--) ASSERT_TRUE(step("shard-1"));
        EXPECT_EQ(group().learners.at(0).server, byName[name].id);
        age += kMinute;
    }
}

TEST_F(RegistryMembersTest, WhoseCopyIsAbandonedEndsWithItsNextHeartbeatAndTheMapFollowsTheKeptOne) {
    GroupRow far = group();
    far.configuration = configuration = 40;
    beats("shard-0", {far});
    ASSERT_TRUE(ask(AbandonCopies{kGroup, byName["shard-1"].id}));
    EXPECT_EQ(stores(), (std::vector<u64>{101}));
    for (const char* name : {"shard-0", "shard-2"}) {
        Heartbeat h;
        h.server = byName[name].id;
        h.incarnation = byName[name].incarnation;
        EXPECT_EQ(ask(h).code(), Code::Stale) << name;
    }
    GroupRow lagged = group(); // its log ends before the configuration that the map had
    lagged.configuration = 7;
    beats("shard-1", {lagged});
    EXPECT_EQ(group().configuration, 7u);
}

TEST_F(RegistryMembersTest, OnlyWhoHasTheClustersKeyMayAbandonCopies) {
    const std::string body = net::encodeRequest(AbandonCopies{kGroup, byName["shard-1"].id});
    EXPECT_EQ(machine.admit(kv, now(), {{}, {}, false, false, body}).code(), Code::NotPermitted);
    EXPECT_TRUE(machine.admit(kv, now(), {{}, {}, true, false, body}));
}

TEST_F(RegistryMembersTest, AnAbandonedCopyIsKnownAfterItsServerWasDropped) {
    ASSERT_TRUE(ask(AbandonCopies{kGroup, byName["shard-1"].id}));
    {
        store::Transaction t(kv);
        Servers::erase(t, {byName["shard-0"].id});
        EXPECT_TRUE(kv.write(t.writes()));
    }
    Register old;
    old.name = "another";
    old.role = ServerRole::kShard;
    old.store = 100;
    EXPECT_EQ(ask(old).code(), Code::Stale);
}

TEST_F(RegistryMembersTest, CopiesAreShutOutThatOnlyTheKeptMemberStillKnowsOf) {
    GroupRow alone = group();
    alone.members = {{byName["shard-1"].id, 101}};
    alone.configuration = ++configuration;
    beats("shard-1", {alone}); // it went on before the registry was told so
    ASSERT_TRUE(ask(AbandonCopies{kGroup, byName["shard-1"].id, false, {100, 101, 102}}));
    for (const u64 store : {100, 102}) {
        Register old;
        old.name = "shard-" + std::to_string(store - 100);
        old.role = ServerRole::kShard;
        old.store = store;
        EXPECT_EQ(ask(old).code(), Code::Stale) << store;
    }
    EXPECT_FALSE(registered("shard-1", 101).anew);
}

TEST_F(RegistryMembersTest, WhatIsTakenBackIsTheLatestAbandonmentOnly) {
    const auto mayRegister = [&](const std::string& name, u64 store) {
        Register r;
        r.name = name;
        r.role = ServerRole::kShard;
        r.store = store;
        return ask(r).code();
    };
    ASSERT_TRUE(ask(AbandonCopies{kGroup, byName["shard-1"].id}));
    GroupRow grown = group();
    registered("shard-0", 777);
    grown.members.push_back({byName["shard-0"].id, 777});
    grown.configuration = ++configuration;
    beats("shard-1", {grown});
    ASSERT_EQ(stores(), (std::vector<u64>{101, 777}));
    ASSERT_TRUE(ask(AbandonCopies{kGroup, byName["shard-1"].id}));
    EXPECT_EQ(mayRegister("shard-0", 777), Code::Stale);
    ASSERT_TRUE(ask(AbandonCopies{kGroup, byName["shard-1"].id, true}));
    EXPECT_EQ(mayRegister("shard-0", 777), Code::Ok);
    EXPECT_EQ(mayRegister("shard-0", 100), Code::Stale) << "of the first recovery, which was carried out";
}

TEST_F(RegistryMembersTest, AnOlderMembershipIsNotTakenForTheNewest) {
    registered("shard-0", 777);
    ASSERT_TRUE(step("shard-1"));
    GroupRow old;
    old.id = kGroup;
    old.members = {{byName["shard-1"].id, 101}};
    old.configuration = 1;
    beats("shard-1", {old});
    EXPECT_EQ(group().members.size(), 3u);
}

TEST_F(RegistryMembersTest, LeadersAreSpreadSomeAtATimeUntilEachServerLeadsAsMany) {
    std::map<std::string, std::vector<GroupId>> leads;
    store::Transaction t(kv);
    for (u32 i = 0; i < 60; i++) {
        GroupRow row = group();
        row.id = groupOf(ShardId{static_cast<u16>(i)});
        Groups::put(t, {row.id}, row);
        leads["shard-0"].push_back(row.id);
    }
    EXPECT_TRUE(kv.write(t.writes()));
    u64 most = 0, seconds = 0;
    for (u64 quiet = 0; quiet < 10; seconds++) {
        age += kSecond;
        for (const char* name : {"shard-0", "shard-1", "shard-2"}) {
            Heartbeat h;
            h.server = byName[name].id;
            h.incarnation = byName[name].incarnation;
            h.leads = leads[name];
            h.wall = now().wall;
            EXPECT_TRUE(ask(h));
        }
        leader.told.clear();
        lead();
        u64 moves = 0;
        for (auto& told : std::exchange(leader.told, {})) {
            machine.heard(kv, now(), told.token, Result<std::string>(std::string()), leader);
            raft::HostRequest request;
            EXPECT_TRUE(wire::decode(told.body, request));
            const auto* move = std::get_if<raft::MoveLeader>(&request);
            if (!move) continue;
            moves++;
            for (auto& [name, groups] : leads) {
                std::erase(groups, move->group);
                if (byName[name].id == move->to.server) groups.push_back(move->group);
            }
        }
        most = std::max(most, moves);
        quiet = moves == 0 ? quiet + 1 : 0;
    }
    EXPECT_EQ(most, kSpreadTogether);
    EXPECT_LT(seconds, 30u); // ten of them quiet
    for (const auto& [name, groups] : leads)
        if (name.starts_with("shard")) EXPECT_EQ(groups.size(), 20u) << name;
}

} // namespace
} // namespace skua::registry
