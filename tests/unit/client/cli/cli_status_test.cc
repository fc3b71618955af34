// What `skua status` says: one line if all is well, and otherwise each problem once, with what to do.
#include <gtest/gtest.h>
#include "client/cli/status/status_text.h"

namespace skua::cli {
namespace {

struct CliStatus : testing::Test {
    CliStatus() {
        auto& f = report.facts;
        f["cluster"] = "0123456789abcdef";
        f["level"] = 3;
        f["healthy"] = true;
        f["degraded"] = false;
        f["troubles"] = nlohmann::json::array();
        f["space"] = {{"capacity", 8ull << 40}, {"free", 6ull << 40}, {"free_logical", 4ull << 40},
                      {"used", 2ull << 40},     {"files", 5},         {"directories", 1},
                      {"bytes", 1 << 20},       {"past_bytes", 0},    {"unreadable_files", 0}};
        for (int i = 0; i < 3; i++) {
            const std::string n = std::to_string(i), host = "10.0.0." + n;
            f["servers"].push_back(server("shard-" + n, "shard", host + ":4712"));
            f["servers"].push_back(server("blocks-" + n, "blocks", host + ":4713"));
            f["disks"].push_back({{"id", i + 1},
                                  {"server", "blocks-" + n},
                                  {"state", "up"},
                                  {"up", true},
                                  {"silent", false},
                                  {"full", false},
                                  {"used", 0},
                                  {"capacity", 1ull << 40}});
            f["groups"].push_back({{"kind", "shard"},
                                   {"id", i},
                                   {"leader", "shard-0"},
                                   {"members", {"shard-0", "shard-1", "shard-2"}},
                                   {"there", 3},
                                   {"wanted", 3},
                                   {"learners", 0},
                                   {"term", nullptr}});
        }
    }
    static nlohmann::json server(const std::string& name, const std::string& role, const std::string& address) {
        return {{"name", name}, {"role", role}, {"address", address}, {"up", true}, {"low", false}};
    }
    nlohmann::json& serverNamed(const std::string& name) {
        for (auto& s : report.facts["servers"])
            if (s["name"] == name) return s;
        throw std::runtime_error(name);
    }
    void degraded() {
        report.facts["healthy"] = false;
        report.facts["degraded"] = true;
    }
    std::string text(bool details = false) const { return statusText(report, details); }

    StatusReport report;
};

TEST_F(CliStatus, HealthyClusterIsOneLine) { EXPECT_EQ(text(), "healthy: 3 machines, 3 disks, 2.0 TiB of 8.0 TiB used\n"); }

TEST_F(CliStatus, ALostRegistryComesFirstSinceAllElseFollowsFromIt) {
    degraded();
    report.unwritable = "files cannot be written: no disk responds";
    report.facts["troubles"] = {{{"server", "blocks-1"}, {"text", "The registry refuses the disk."}},
                                {{"server", "registry-0"}, {"text", "Its data is lost: run `skua admin rebuild-registry`."}}};
    const std::string said = text();
    EXPECT_LT(said.find("rebuild-registry"), said.find("cannot be written")) << said;
    EXPECT_EQ(said.find("rebuild-registry"), said.rfind("rebuild-registry")) << said;
}

TEST_F(CliStatus, DetailsListServersDisksAndGroups) {
    const std::string all = text(true);
    EXPECT_TRUE(all.starts_with(text()));
    for (const char* line : {"cluster 0123456789abcdef, level 3\n", "content: 5 files, 1 directory, 1.0 MiB; past versions 0 B\n",
                             "server shard-0 at 10.0.0.0:4712: up\n", "disk 2 of blocks-1: up, 0 B of 1.0 TiB used\n",
                             "group shard 2: shard-0 leads, 3 of 3 members are there\n"})
        EXPECT_NE(all.find(line), std::string::npos) << line << all;
}

TEST_F(CliStatus, DetailsShowHowFarAnUpgradeIs) {
    report.facts["upgrade"]["state"] = "The cluster has level 3.";
    report.facts["upgrade"]["waits"].push_back("shard-0 runs an earlier release");
    EXPECT_NE(text(true).find("upgrade: The cluster has level 3.\nupgrade: shard-0 runs an earlier release\n"),
              std::string::npos);
}

TEST_F(CliStatus, MissingBlockServerIsOneProblemWithItsDisk) {
    degraded();
    serverNamed("blocks-1")["up"] = false;
    report.facts["disks"][1]["up"] = false;
    report.facts["disks"][1]["silent"] = true;
    EXPECT_EQ(
        text(),
        "degraded, everything works: 5 of 6 servers and 2 of 3 disks are up, 3 of 3 metadata groups have a leader\n"
        "server blocks-1 at 10.0.0.1:4713 does not answer (disk 2); on its machine, `journalctl -u skua-blocks` says why and "
        "`systemctl restart skua-blocks` starts it\n");
}

TEST_F(CliStatus, EndedProcessOfALocalClusterIsStartedByCluster) {
    degraded();
    report.local = true;
    serverNamed("blocks-1")["up"] = false;
    report.ended.push_back({"blocks-1", "", "error: no room"});
    report.ended.push_back({"mount", "/mnt/a", "ended"});
    const std::string all = text();
    EXPECT_NE(all.find("process blocks-1 has ended (disk 2); `skua cluster start blocks-1` starts it. The last line of its log: "
                       "error: no room\n"),
              std::string::npos)
        << all;
    EXPECT_NE(all.find("`skua mount /mnt/a` starts it"), std::string::npos) << all;
    EXPECT_EQ(all.find("does not answer"), std::string::npos) << all;
}

TEST_F(CliStatus, GroupsWithTheSameProblemShareALine) {
    degraded();
    serverNamed("shard-2")["up"] = false;
    for (auto& g : report.facts["groups"]) g["there"] = 2;
    const std::string all = text();
    EXPECT_NE(
        all.find("metadata groups shard 0, shard 1, shard 2: only 2 of 3 members are there; start shard-2, or if its data is "
                 "lost: `skua admin replace-server shard-2 --with NEW_SERVER`\n"),
        std::string::npos)
        << all;
    report.local = true; // Only a local cluster can start the same server again with an empty folder.
    EXPECT_NE(text().find("`skua admin replace-server shard-2`\n"), std::string::npos) << text();
}

TEST_F(CliStatus, GroupWithoutALeaderSaysWhy) {
    report.facts["healthy"] = false;
    report.facts["groups"][0]["leader"] = "";
    report.facts["groups"][1]["leader"] = "";
    report.facts["groups"][1]["trouble"] = "its log is damaged";
    const std::string all = text();
    EXPECT_TRUE(all.starts_with("NOT HEALTHY: ")) << all;
    EXPECT_NE(all.find("shard 0: no leader; a majority of its members must run: shard-0, shard-1, shard-2\n"), std::string::npos)
        << all;
    EXPECT_NE(all.find("shard 1: no leader: its log is damaged\n"), std::string::npos) << all;
}

TEST_F(CliStatus, WarningsAreShownAlsoIfTheClusterIsHealthy) {
    report.missed_blocks = "1 file misses blocks\n";
    report.facts["disks"][0]["full"] = true;
    const std::string all = text();
    EXPECT_TRUE(all.starts_with("healthy: ")) << all;
    EXPECT_NE(all.find("1 file misses blocks\n"), std::string::npos) << all;
    EXPECT_NE(all.find("disk 1 of blocks-0 is full"), std::string::npos) << all;
}

TEST_F(CliStatus, AServerThatWasLockedOutNeedsAnotherFolder) {
    degraded();
    serverNamed("shard-1")["up"] = false;
    report.local = true;
    report.ended = {{"shard-1", "", "E this server was locked out by recover-group, ending dir=/d/shard-1"}};
    EXPECT_NE(text().find("`skua admin replace-server shard-1`"), std::string::npos) << text();
    EXPECT_EQ(text().find("cluster start"), std::string::npos) << text();
}

TEST_F(CliStatus, MachinesThatAreNotSetUpYetAreNamed) {
    const std::vector<std::string> registry = {"10.0.0.1:4711", "10.0.0.2:4711", "10.0.0.3:4711"};
    const std::string lone = notWorkingText(registry, {registry[1], registry[2]});
    EXPECT_NE(lone.find("2 of its 3 metadata machines must run, and 10.0.0.2, 10.0.0.3 do not answer"), lone.npos) << lone;
    EXPECT_NE(lone.find("skua setup --address 10.0.0.2"), lone.npos) << lone;
    EXPECT_EQ(lone.find("cluster up"), lone.npos) << lone;
    EXPECT_NE(notWorkingText(registry, {registry[2]}).find("no leader"), std::string::npos);
}

} // namespace
} // namespace skua::cli
