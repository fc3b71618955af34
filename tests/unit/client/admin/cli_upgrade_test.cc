// What `skua admin upgrade` says: the truth in a sentence, and one thing to do next.
#include <gtest/gtest.h>
#include "client/admin/upgrade.h"

namespace skua::admin {
namespace {

using registry::Behind;
using registry::ServerRole;

struct CliUpgrade : testing::Test {
    CliUpgrade() {
        add(1, "registry-0", ServerRole::kRegistry);
        add(2, "shard-0", ServerRole::kShard);
        add(3, "blocks-0", ServerRole::kBlocks);
        registry::DiskRow disk;
        disk.id = BlockServiceId{9};
        disk.server = ServerId{3};
        facts.map.disks.push_back(disk);
        facts.levels->newest = 3;
    }
    void add(u32 id, const std::string& name, ServerRole role) {
        registry::ServerRow row;
        row.id = ServerId{id};
        row.name = name;
        row.role = role;
        row.address.text = "10.0.0." + std::to_string(id) + ":4711";
        facts.map.servers.push_back(row);
        registry::ServerLevel level;
        level.id = row.id;
        level.release = "0.2.0";
        level.level = 3;
        level.format = 2;
        if (!facts.levels) facts.levels.emplace();
        facts.levels->servers.push_back(level);
    }
    registry::ServerLevel& server(u32 id) { return facts.levels->servers[id - 1]; }
    void old(u32 id) {
        server(id).behind = Behind::kRelease;
        server(id).release.clear();
    }

    UpgradeFacts facts;
};

TEST_F(CliUpgrade, NamesTheServersThatRunAnEarlierReleaseAndHowToUpgradeOne) {
    old(2);
    auto report = reportUpgrade(facts);
    EXPECT_EQ(report.headline, "The cluster has level 2. Level 3 begins when every server knows it.");
    EXPECT_EQ(report.waits, std::vector<std::string>{"shard-0 runs an earlier release"});
    EXPECT_EQ(report.next, "install this release on the machine of shard-0 at 10.0.0.2:4711, and restart the server");
    EXPECT_TRUE(report.servers[1]["release"].is_null());
    EXPECT_EQ(report.servers[0]["release"], "0.2.0");
    facts.restart = [](const std::string& name) { return "skua cluster start " + name; };
    EXPECT_EQ(reportUpgrade(facts).next, "skua cluster start shard-0");
}

TEST_F(CliUpgrade, AServerThatIsAwayIsToBeStartedBeforeAnotherIsUpgraded) {
    old(2);
    server(3).behind = Behind::kAway;
    server(3).silent_ms = 200'000;
    const auto report = reportUpgrade(facts);
    ASSERT_EQ(report.waits.size(), 2u);
    EXPECT_EQ(report.waits[1], "blocks-0 at 10.0.0.3:4711 has not responded for 3 minutes");
    EXPECT_EQ(report.next, "start blocks-0 at 10.0.0.3:4711; if it is lost for good: skua admin confirm-dead --disk 9");
}

TEST_F(CliUpgrade, SaysWhenTheLevelRisesAndHowToHaveItNow) {
    facts.levels->rises_in_ms = 9 * 60'000;
    auto report = reportUpgrade(facts);
    EXPECT_EQ(report.headline, "The cluster has level 2. Every server knows level 3, which begins in 9 minutes.");
    EXPECT_EQ(report.next, "skua admin upgrade --finish");
    EXPECT_FALSE(report.wants_attention) << "so it is in every new cluster";
    facts.levels->rises_in_ms = 0;
    facts.levels->hold.held = true;
    report = reportUpgrade(facts);
    EXPECT_EQ(report.headline,
              "The cluster has level 2. Every server knows level 3, but an administrator has stopped it with --hold.");
    EXPECT_TRUE(report.wants_attention);
    EXPECT_EQ(report.next, "skua admin upgrade --finish");
}

TEST_F(CliUpgrade, IsOverWhenFoldersAndGroupsHaveTheLevel) {
    facts.levels->level = 3;
    server(3).behind = Behind::kFolder;
    EXPECT_TRUE(reportUpgrade(facts).under_way);
    server(3).behind = Behind::kNothing;
    facts.levels->ready = 3;
    server(2).groups = 2;
    EXPECT_EQ(reportUpgrade(facts).headline, "The cluster has level 3; its metadata groups are switching to it.");
    server(2).groups = 3;
    const auto report = reportUpgrade(facts);
    EXPECT_FALSE(report.under_way);
    EXPECT_EQ(report.headline, "The cluster has level 3, and no server knows a later one, so there is nothing to do.");
    EXPECT_EQ(report.next, "");
}

TEST_F(CliUpgrade, WhereTheRegistryRunsAnEarlierReleaseThatIsWhatToUpgrade) {
    facts.levels.reset();
    facts.registry = "registry-0";
    const auto report = reportUpgrade(facts);
    EXPECT_TRUE(report.under_way);
    EXPECT_EQ(report.headline,
              "The cluster has level 2. The registry's leader, registry-0, runs an earlier release, which "
              "does not know the releases of the others.");
    EXPECT_EQ(report.next, "install this release on the machine of registry-0 at 10.0.0.1:4711, and restart the server");
}

} // namespace
} // namespace skua::admin
