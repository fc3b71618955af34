// What the web page says about a cluster, and what it advises.
#include "registry/overview.h"

#include <gtest/gtest.h>
#include <nlohmann/json.hpp>
#include "core/data/geometry.h"

namespace skua::registry {
namespace {

// One metadata server for all groups, and six block servers with a disk each.
struct Overview : testing::Test {
    Overview() {
        seen.map.shards = seen.map.replicas = 1;
        seen.map.policy = geometry::defaultPolicy(6);
        addServer(7, "meta", ServerRole::kShard);
        for (const GroupId id : {kRegistryGroup, kCoordinatorGroup, groupOf(ShardId{0})}) {
            GroupRow& group = seen.map.groups.emplace_back();
            group.id = id;
            group.members = {{ServerId{7}, 1}};
            group.formatted = true;
            seen.servers[0].leads.push_back(id);
        }
        for (u32 n = 1; n <= 6; n++) {
            addServer(n, "blocks-" + std::to_string(n), ServerRole::kBlocks);
            DiskRow& disk = seen.map.disks.emplace_back();
            DiskHint& hint = seen.disks.emplace_back();
            hint.id = disk.id = BlockServiceId{n};
            disk.server = ServerId{n};
            disk.state = DiskState::kUp;
            hint.up = true;
            hint.free = hint.used = 1 << 30;
        }
    }
    void addServer(u32 id, const std::string& name, ServerRole role) {
        ServerRow& server = seen.map.servers.emplace_back();
        ServerHint& hint = seen.servers.emplace_back();
        hint.id = server.id = ServerId{id};
        server.name = server.domain = name;
        server.role = role;
        hint.up = true;
    }
    nlohmann::json page() const { return nlohmann::json::parse(overview(seen)); }
    std::string health() const { return page()["health"]; }
    std::string repair() const { return page()["repair"]["state"]; }
    testing::AssertionResult says(const std::string& words) const {
        const std::string all = overview(seen);
        return all.find(words) != std::string::npos ? testing::AssertionSuccess() : testing::AssertionFailure() << all;
    }

    Seen seen;
};

TEST_F(Overview, RepairHasNothingToDoOnlyWhenNoDiskIsMissed) {
    EXPECT_EQ(health(), "healthy");
    EXPECT_EQ(repair(), "nothing to do");
    seen.disks[2].up = false;
    EXPECT_EQ(health(), "degraded");
    EXPECT_EQ(repair(), "not begun");
    EXPECT_TRUE(says("skua admin confirm-dead --disk 3"));
    seen.map.disks[2].state = DiskState::kDead;
    seen.repair.referred = {1};
    EXPECT_EQ(repair(), "checking");
    seen.repair.blocked = 4;
    EXPECT_EQ(repair(), "blocked");
    seen.repair.unreadable = 1;
    EXPECT_EQ(repair(), "not possible");
    EXPECT_TRUE(says("skua find --endangered"));
    seen.repair.spans = 2;
    EXPECT_EQ(repair(), "running");
    seen.repair = {};
    seen.repair.referred = {0};
    EXPECT_EQ(repair(), "nothing to do");
    EXPECT_EQ(health(), "healthy");
}

TEST_F(Overview, TroublesComeWithAdvice) {
    seen.servers[1].up = seen.disks[0].up = false;
    EXPECT_TRUE(says("systemctl restart skua-blocks"));
    seen.map.local = true;
    EXPECT_TRUE(says("skua cluster start blocks-1"));
    seen.map.disks[1].state = DiskState::kReadOnly;
    EXPECT_TRUE(says("skua admin set-up --disk 2"));
}

TEST_F(Overview, AClusterThatCannotTakeFilesOfItsSchemeIsNotHealthy) {
    seen.disks[0].free = seen.disks[1].free = 1 << 20;
    EXPECT_EQ(health(), "not healthy");
    EXPECT_TRUE(says("the scheme 4+2 needs 5 failure domains, and 4 have room"));
    seen.map.policy = geometry::defaultPolicy(3);
    EXPECT_EQ(health(), "healthy");
}

TEST_F(Overview, AClusterIsNotHealthyBeforeAllItsGroupsExist) {
    seen.map.groups.pop_back();
    EXPECT_EQ(health(), "not healthy");
    EXPECT_TRUE(says("Not all metadata groups exist yet"));
}

} // namespace
} // namespace skua::registry
