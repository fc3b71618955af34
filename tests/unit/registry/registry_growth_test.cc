// The registry of a cluster that grows: changes instead of whole maps, the shards' summaries, and added shards.
#include "cdc/messages.h"
#include "core/cluster/map_client.h"
#include "shard/messages.h"
#include "tests/unit/support/registry_harness.h"

namespace skua::registry {
namespace {

ClusterMap withDisks(u32 count) {
    ClusterMap map;
    map.version = {1, 1};
    for (u32 id = 1; id <= count; id++) map.disks.push_back({{id}, {1}, "", 1000, {}, {1}});
    return map;
}

TEST(MapFeed, BringsEveryEarlierMapUpToDate) {
    Random random(1);
    MapFeed feed;
    std::vector<ClusterMap> maps{withDisks(50)};
    feed.update(maps.back());
    u32 by_changes = 0;
    for (u32 step = 0; step < 400; step++) {
        ClusterMap next = maps.back();
        next.version = step == 300 ? MapVersion{2, 1} : MapVersion{next.version.epoch, next.version.number + 1};
        next.disks[random.below(next.disks.size())].capacity++;
        if (random.oneIn(4)) next.disks.erase(next.disks.begin() + static_cast<i64>(random.below(next.disks.size())));
        if (random.oneIn(3)) next.disks.push_back({{100 + step}, {1}, "", 1, {}, {1}});
        if (random.oneIn(9)) next.servers.assign(random.below(2), ServerRow{{step}, "s", {}, {}, "", {}, 0, {}});
        next.shards += random.oneIn(20);
        feed.update(next);
        ClusterMap known = maps[random.below(maps.size())];
        GetChanges::Reply reply;
        feed.answer(known.version, reply);
        for (const MapChange& change : reply.changes) applyChange(known, change);
        ASSERT_EQ(reply.map.value_or(known), next);
        ASSERT_TRUE(reply.map || reply.sum == sumOf(known));
        by_changes += !reply.map;
        maps.push_back(next);
    }
    EXPECT_GT(by_changes, 100u);
    EXPECT_LT(by_changes, 400u) << "old changes are forgotten";
}

TEST(HintFeed, ALargeClusterTellsOnlyOfChangesThatMatter) {
    for (const u32 count : {10u, 10'000u}) {
        std::vector<DiskHint> disks;
        for (u32 id = 1; id <= count; id++) disks.push_back({{id}, true, 1'000'000, 0, 0, 0});
        HintFeed feed(7);
        HintMark mark;
        const auto news = [&] {
            feed.update({1, 1}, {}, disks, {});
            GetChanges::Reply reply;
            feed.answer(mark, false, reply);
            mark = reply.mark;
            return reply.disks.size();
        };
        EXPECT_EQ(news(), count);
        EXPECT_EQ(news(), 0u);
        for (DiskHint& disk : disks) disk.free -= 3000;
        disks[4].up = false;
        EXPECT_EQ(news(), count == 10 ? 10u : 1u);
        disks[7].free -= 3000;
        EXPECT_EQ(news(), 1u) << "small changes add up";
        disks[2] = {{3}, true, 0, 1'000'000, 0, 0};
        EXPECT_EQ(news(), 1u);
        disks[2].used /= 2;
        EXPECT_EQ(news(), 1u) << "a disk that takes no blocks gets emptier";
        feed = HintFeed(9);
        EXPECT_EQ(news(), count) << "another leader";
    }
}

// Two shards on the first of two shard servers, a coordinator, and a block server.
class Growing : public RegistryTest {
protected:
    Growing() {
        level = kLevel;
        first = server("shard-0", ServerRole::kShard);
        coordinator = server("cdc-0", ServerRole::kCoordinator);
        blocks = server("blocks-0", ServerRole::kBlocks);
        for (const GroupId id : {kCoordinatorGroup, groupOf(ShardId{0}), groupOf(ShardId{1})}) groups[id] = {id, kLevel, 2};
        pass(2);
        second = server("shard-1", ServerRole::kShard);
        pass(7);
    }
    Register::Reply server(const std::string& name, ServerRole role) {
        Register r;
        r.name = name;
        r.role = role;
        r.store = ++servers;
        r.address.text = "127.0.0.1:" + std::to_string(4000 + r.store);
        return ask(r).value();
    }
    Heartbeat::Reply beatOf(const Register::Reply& from) {
        Heartbeat beat;
        beat.server = from.id;
        beat.incarnation = from.incarnation;
        beat.wall = now().wall;
        for (const auto& [id, summary] : groups)
            if (const auto row = Groups::get(kv, {id}); row && row->members[0].server == from.id)
                beat.summaries.push_back(summary);
        return ask(beat).value();
    }
    // The hosts format what they are told to; `groups` says what they report.
    void pass(int seconds) {
        for (int i = 0; i < seconds; i++) {
            age += kSecond;
            for (const Register::Reply& one : {first, second, coordinator})
                if (one.id.value != 0 && !silent) beatOf(one);
            lead();
            for (const FakeLeader::Told& told : std::exchange(leader.told, {}))
                machine.heard(kv, now(), told.token, std::string(), leader);
            for (const FakeLeader::Called& call : std::exchange(leader.called, {})) {
                called.push_back(call);
                machine.heard(kv, now(), call.token, std::string(), leader);
            }
        }
    }
    std::set<GroupId> calledLately() {
        called.clear();
        pass(3);
        std::set<GroupId> all;
        for (const FakeLeader::Called& call : called) all.insert(call.group);
        return all;
    }
    ClusterMap map() { return ask(GetMap{})->map.value_or(ClusterMap()); }

    Register::Reply first, second, coordinator, blocks;
    std::map<GroupId, raft::GroupSummary> groups;
    std::vector<FakeLeader::Called> called;
    bool silent = false;
    const GroupId zero = groupOf(ShardId{0}), one = groupOf(ShardId{1}), two = groupOf(ShardId{2});
};

TEST_F(Growing, BlockServersHearWhichShardsHaveWorkOrMayHaveSome) {
    EXPECT_EQ(beatOf(blocks).work, Work());
    groups[zero].garbage = groups[one].repairs = true;
    pass(1);
    EXPECT_EQ(beatOf(blocks).work, (Work{{{0}}, {{1}}}));
    groups.erase(one);
    pass(6);
    EXPECT_EQ(beatOf(blocks).work, (Work{{{0}, {1}}, {{1}}}));
    level = levelFor(Feature::kSummaries) - 1;
    EXPECT_EQ(beatOf(blocks).work, std::nullopt);
}

TEST_F(Growing, AnAddedShardIsUsedOnlyWhenItWorksAndEveryShardKnowsIt) {
    ASSERT_TRUE(ask(AddShards{2, 3}));
    groups[two] = {two, kOldestLevel, 3};
    EXPECT_TRUE(calledLately().empty());
    EXPECT_EQ(Groups::get(kv, {two}).value_or(GroupRow()).members.at(0).server, second.id) << "it has the fewest groups";
    EXPECT_EQ(map().shards, 2);
    EXPECT_EQ(map().groups.size(), 3u);
    EXPECT_EQ(ask(GetShards{})->wanted, 3);

    groups[two].level = kLevel;
    EXPECT_EQ(calledLately(), (std::set{zero, one}));
    EXPECT_EQ(map().shards, 3);
    EXPECT_EQ(map().groups.size(), 4u);

    machine.started(kv, now(), leader); // a new leader continues
    groups[zero].shards = 3;
    EXPECT_EQ(calledLately(), (std::set{one}));
    groups[one].shards = 3;
    EXPECT_EQ(calledLately(), (std::set{kCoordinatorGroup}));
    EXPECT_EQ(called.at(0).body, net::encodeRequest(cdc::SetShards{3, {}}));
    groups[kCoordinatorGroup].shards = 3;
    EXPECT_TRUE(calledLately().empty());
    EXPECT_EQ(ask(GetShards{})->used, 3);
}

TEST_F(Growing, TheCoordinatorIsToldWhichShardsAreCrowded) {
    groups[one].inodes = 1'000'000;
    ASSERT_EQ(calledLately(), (std::set{kCoordinatorGroup}));
    EXPECT_EQ(called.at(0).body, net::encodeRequest(cdc::SetShards{2, {{1}}}));
    groups[kCoordinatorGroup].crowded = {{1}};
    EXPECT_TRUE(calledLately().empty());
}

TEST_F(Growing, AddingShardsWaitsForServersThatHaveNotToldTheirLevel) {
    store::Transaction rows(kv);
    ClusterLevel::put(rows, {}, {kLevel, kLevel});
    ASSERT_TRUE(kv.write(rows.writes()));
    EXPECT_EQ(ask(AddShards{2, 4}).code(), Code::Busy);
    ASSERT_TRUE(ask(Announce{first.id, first.incarnation, "", kLevel, kLevel, 0, {}}));
    EXPECT_TRUE(ask(AddShards{2, 4}));
}

TEST_F(Growing, WhatCannotBeAddedIsRefused) {
    EXPECT_EQ(ask(AddShards{2, 2}).code(), Code::Invalid);
    EXPECT_EQ(ask(AddShards{2, kMostShards + 1}).code(), Code::Invalid);
    EXPECT_EQ(ask(AddShards{1, 4}).code(), Code::Conflict);
    level = levelFor(Feature::kAddedShards) - 1;
    EXPECT_EQ(ask(AddShards{2, 4}).code(), Code::NotSupported);
    level = kLevel;
    silent = true;
    pass(6);
    EXPECT_EQ(ask(AddShards{2, 4}).code(), Code::Conflict);
    silent = false;
    pass(1);
    EXPECT_TRUE(ask(AddShards{2, 4}));
    EXPECT_TRUE(ask(AddShards{2, 4}));
    EXPECT_EQ(ask(AddShards{2, 5}).code(), Code::Conflict);
    EXPECT_EQ(ask(OpenShards{4}).code(), Code::NotPermitted);
}

TEST(NewGroups, HaveTheirMembersOnDifferentMachines) {
    std::vector<ServerRow> servers;
    for (u32 i = 0; i < 12; i++)
        servers.push_back(
            {{i}, "", ServerRole::kShard, {std::to_string(i / 4) + ":" + std::to_string(i)}, std::to_string(i), {}, i, {}});
    std::map<ServerId, u32> copies;
    for (std::size_t group = 0; group < 40; group++) {
        std::set<u32> machines;
        for (const raft::Member& member : chooseMembers(servers, 3, group, copies)) machines.insert(member.server.value / 4);
        EXPECT_EQ(machines.size(), 3u);
    }
    for (const auto& [_, count] : copies) EXPECT_EQ(count, 10u);
}

} // namespace
} // namespace skua::registry
