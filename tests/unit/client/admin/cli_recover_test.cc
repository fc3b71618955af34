// Which groups `skua admin recover-group --all` recovers, and with whose copy.
#include <gtest/gtest.h>
#include "client/admin/recovery/recovery.h"

namespace skua::admin {
namespace {

struct CliRecover : testing::Test {
    CliRecover() {
        for (u32 id = 1; id <= 3; id++) {
            registry::ServerRow row;
            row.id = ServerId{id};
            row.name = "shard-" + std::to_string(id);
            map.servers.push_back(row);
        }
    }
    void group(u16 shard) {
        registry::GroupRow row;
        row.id = groupOf(ShardId{shard});
        for (u32 id = 1; id <= 3; id++) row.members.push_back({ServerId{id}, id});
        map.groups.push_back(row);
    }
    void serves(u32 server, u16 shard, u64 last, std::string trouble = "") {
        raft::GroupStatus s;
        s.group = groupOf(ShardId{shard});
        s.last = Index{last};
        s.last_term = Term{1};
        s.trouble = std::move(trouble);
        hosts[ServerId{server}].groups.push_back(s);
    }
    registry::ClusterMap map;
    std::map<ServerId, raft::HostStatus::Reply> hosts;
};

TEST_F(CliRecover, AGroupWithAMajorityIsLeftAlone) {
    group(0);
    serves(1, 0, 5);
    serves(2, 0, 5);
    EXPECT_TRUE(planRecovery(map, hosts, {"shard-1", "shard-2"}).empty());
}

TEST_F(CliRecover, TheCopyThatHasMostOfTheLogGoesOn) {
    group(0);
    serves(1, 0, 5);
    serves(2, 0, 7);
    serves(3, 0, 9, "its log is damaged");
    map.groups[0].members.push_back({ServerId{4}, 4});
    const auto plan = planRecovery(map, hosts, {"shard-1", "shard-2"});
    ASSERT_EQ(plan.size(), 1u);
    EXPECT_EQ(plan[0].keep, "shard-2");
    EXPECT_EQ(plan[0].gone, (std::vector<std::string>{"server 4", "shard-3"}));
}

TEST_F(CliRecover, AGroupOfWhichNobodyIsLeftIsNamedAndNotRecovered) {
    group(0);
    const auto plan = planRecovery(map, hosts, {"shard-1"});
    ASSERT_EQ(plan.size(), 1u);
    EXPECT_EQ(plan[0].keep, "");
    EXPECT_NE(plan[0].refused, "");
}

TEST_F(CliRecover, GroupsWithTheSameFateShareALine) {
    for (u16 shard = 0; shard < 64; shard++) {
        group(shard);
        serves(1, shard, 5);
    }
    EXPECT_EQ(planText(planRecovery(map, hosts, {"shard-1"})),
              "shard:0 to shard:63 (64 groups): shard-2 and shard-3 do not work; will continue with the copy of shard-1\n");
}

TEST_F(CliRecover, GroupsThatAreNotNextToEachOtherAreNamed) {
    for (const u16 shard : {0, 1, 2, 5}) {
        group(shard);
        serves(1, shard, 5);
    }
    EXPECT_TRUE(planText(planRecovery(map, hosts, {"shard-1"})).starts_with("shard:0 to shard:2 and shard:5 (4 groups): "));
}

} // namespace
} // namespace skua::admin
