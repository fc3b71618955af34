// What `skua setup` decides: which servers a machine gets, and what it refuses because it is likely a mistake.
#include <gtest/gtest.h>
#include "client/setup/plan.h"

namespace skua::setup {
namespace {

struct SetupTest : testing::Test {
    SetupTest() {
        machine.host = "node1";
        machine.addresses = {"127.0.0.1", "10.0.0.1", "fd00::1"};
        wish.address = "10.0.0.1";
        wish.metadata = {"10.0.0.1", "10.0.0.2", "10.0.0.3"};
        disk("/data/disk0");
    }
    void disk(const std::string& path) {
        DiskFacts one;
        one.path = path;
        one.folder = true;
        one.device = 100 + machine.disks.size();
        one.free = 1ull << 40;
        machine.disks.push_back(one);
    }
    SetupPlan planned() {
        auto plan = planSetup(wish, machine);
        EXPECT_TRUE(plan) << plan.error().detail;
        return plan ? *plan : SetupPlan();
    }
    std::string refusal() {
        auto plan = planSetup(wish, machine);
        if (!plan) EXPECT_LT(plan.error().detail.size(), kMaxDetail) << "it would be cut";
        return plan ? "accepted" : plan.error().detail;
    }
    // As it is after the command above; another machine has only the files that were copied to it.
    void joined(const std::string& address) {
        const SetupPlan made = planned();
        machine.config = *Config::parse("cluster = 00000000000000aa\nregistry = 10.0.0.1:4711, 10.0.0.2:4711, 10.0.0.3:4711\n",
                                        "/etc/skua/skua.conf");
        machine.cluster = "00000000000000aa";
        if (address == wish.address) {
            machine.env = ServerEnv::parse(made.env.text());
            for (DiskFacts& one : machine.disks) one.cluster = machine.cluster;
        }
        machine.addresses = {address};
        wish = {};
        wish.address = address;
    }

    SetupWish wish;
    MachineFacts machine;
};

TEST_F(SetupTest, ANewClusterHasMetadataServersAndDisksOnFixedPorts) {
    const SetupPlan plan = planned();
    EXPECT_TRUE(plan.makes_cluster);
    EXPECT_EQ(plan.registry, (std::vector<std::string>{"10.0.0.1:4711", "10.0.0.2:4711", "10.0.0.3:4711"}));
    EXPECT_EQ(plan.others(), (std::vector<std::string>{"10.0.0.2", "10.0.0.3"}));
    EXPECT_EQ(plan.runs.size(), 4u);
    EXPECT_EQ(plan.changed, plan.runs);
    const std::string text = plan.env.text();
    for (const char* line :
         {"REGISTRY_OPTIONS=--name registry-node1 --dir /var/lib/skua/registry --listen 10.0.0.1:4711 --monitor 127.0.0.1:9711 "
          "--format --replicas 3 --domains 3 --shards 16\n",
          "CDC_OPTIONS=--name cdc-node1 --dir /var/lib/skua/cdc --listen 10.0.0.1:4712 --monitor 127.0.0.1:9712\n",
          "SHARD_OPTIONS=--name shard-node1 --dir /var/lib/skua/shard --listen 10.0.0.1:4713 --monitor 127.0.0.1:9713\n",
          "BLOCKS_OPTIONS=--dir /data/disk0 --name blocks-node1 --domain node1 --listen 10.0.0.1:4714 --monitor "
          "127.0.0.1:9714\n"})
        EXPECT_NE(text.find(line), text.npos) << text;
    ASSERT_EQ(plan.format.size(), 1u);
    EXPECT_EQ(plan.format[0].capacity, 0u); // all of it
}

TEST_F(SetupTest, WhatCannotBeDoneIsRefusedBeforeAnythingIsWritten) {
    machine.disks[0].size = 2ull << 40;
    machine.disks[0].content = "photos";
    EXPECT_EQ(refusal(), "/data/disk0 is not empty (it has photos); use an empty folder");
    machine.disks[0].content = "";
    wish.capacity = "lots";
    EXPECT_EQ(refusal(), "--capacity: \"lots\" is not a size; write 4096, 64K or 1.5G");
    wish.capacity = "100M";
    EXPECT_EQ(refusal(), "--capacity 100M: a disk must have at least 128.0 MiB");
    wish.capacity = "3T";
    EXPECT_EQ(refusal(), "--capacity 3T is more than the file system of /data/disk0 has (2.0 TiB)");
    wish.capacity = "1T";
    EXPECT_EQ(planned().format[0].capacity, 1ull << 40);
    wish.machines = ~0ull;
    EXPECT_EQ(refusal(), "--machines takes 1 to 100000");
}

TEST_F(SetupTest, AMachineMayRunOnlyAGatewayAndKeepsItWithoutTheFlag) {
    joined("10.0.0.9");
    machine.disks.clear();
    wish.address = "10.0.0.9";
    wish.s3 = true;
    const SetupPlan first = planned();
    EXPECT_EQ(first.changed, std::vector{Service::kS3});
    EXPECT_EQ(first.env.get(Service::kS3, "--listen"), "10.0.0.9:9000");
    machine.env = ServerEnv::parse(first.env.text());
    wish = {};
    EXPECT_EQ(planned().runs, std::vector{Service::kS3});
    EXPECT_TRUE(planned().changed.empty());
}

TEST_F(SetupTest, TheSameAgainChangesNothing) {
    joined("10.0.0.1");
    wish.metadata = {"10.0.0.1", "10.0.0.2", "10.0.0.3"};
    const SetupPlan plan = planned();
    EXPECT_FALSE(plan.makes_cluster);
    EXPECT_TRUE(plan.changed.empty() && plan.format.empty() && plan.notes.empty());
    EXPECT_EQ(plan.env.text(), machine.env.text());
}

TEST_F(SetupTest, ADiskIsAddedWithoutSayingTheAddressAgain) {
    joined("10.0.0.1");
    wish.address.clear();
    disk("/data/disk1");
    const SetupPlan plan = planned();
    EXPECT_EQ(plan.changed, std::vector{Service::kBlocks});
    EXPECT_EQ(plan.env.get(Service::kBlocks, "--dir"), "/data/disk0,/data/disk1");
    ASSERT_EQ(plan.format.size(), 1u);
    EXPECT_EQ(plan.format[0].path, "/data/disk1");
}

TEST_F(SetupTest, AMachineRunsMetadataServersIfSkuaConfNamesIt) {
    joined("10.0.0.2");
    EXPECT_EQ(planned().runs.size(), 4u);
    EXPECT_FALSE(planned().env.given(Service::kRegistry, "--format"));
    machine.addresses = {"10.0.0.4"};
    wish.address = "10.0.0.4";
    EXPECT_EQ(planned().runs, std::vector{Service::kBlocks});
    machine.disks.clear();
    EXPECT_NE(refusal().find("name the folders"), std::string::npos);
}

TEST_F(SetupTest, WhatAnAdministratorAddedStays) {
    joined("10.0.0.1");
    std::string text = machine.env.text();
    text.replace(text.find("BLOCKS_OPTIONS="), 15, "RUST_LOG=1\nBLOCKS_OPTIONS=--scrub-days 7 ");
    machine.env = ServerEnv::parse(text);
    machine.host = "renamed";
    const SetupPlan plan = planned();
    EXPECT_TRUE(plan.changed.empty());
    EXPECT_EQ(plan.env.get(Service::kBlocks, "--scrub-days"), "7");
    EXPECT_EQ(plan.env.get(Service::kBlocks, "--name"), "blocks-node1");
    EXPECT_NE(plan.env.text().find("RUST_LOG=1\n"), std::string::npos);
}

TEST_F(SetupTest, AFolderWhoseDiskIsNotMountedIsNotTaken) {
    machine.disks[0].on_root = true;
    EXPECT_NE(refusal().find("is its disk mounted?"), std::string::npos);
    wish.yes = true;
    EXPECT_GT(planned().format[0].capacity, 0u); // not all of the root file system
    joined("10.0.0.1");
    machine.disks[0].cluster.clear(); // it had a disk, which is not mounted now
    wish.yes = true;
    EXPECT_NE(refusal().find("mount its disk"), std::string::npos);
    machine.disks[0].on_root = false; // a new disk in the place of a broken one
    EXPECT_EQ(planned().format.size(), 1u);
    EXPECT_EQ(planned().changed, std::vector{Service::kBlocks});
    machine.disks[0].cluster = "00000000000000bb";
    EXPECT_NE(refusal().find("another cluster"), std::string::npos);
}

TEST_F(SetupTest, NoSecondClusterIsMadeByMistake) {
    wish.metadata.clear();
    EXPECT_NE(refusal().find("To join a cluster"), std::string::npos);
    wish.metadata = {"10.0.0.2", "10.0.0.1"};
    EXPECT_NE(refusal().find("first machine that --metadata names, 10.0.0.2"), std::string::npos);
    wish.metadata = {"10.0.0.1"};
    machine.has_metadata = true;
    EXPECT_NE(refusal().find("move /var/lib/skua away"), std::string::npos);
    machine.has_metadata = false;
    wish.metadata = {"10.0.0.1", "10.0.0.2", "10.0.0.3"};
    joined("10.0.0.1");
    wish.metadata = {"10.0.0.1", "10.0.0.2"};
    EXPECT_NE(refusal().find("--metadata is for a new cluster"), std::string::npos);
}

TEST_F(SetupTest, AddressesAreThoseOfMachines) {
    for (const char* wrong : {"node1", "10.0.0.9", "0.0.0.0", "10.0.0.1:4711"}) {
        wish.address = wrong;
        EXPECT_NE(refusal().find("address"), std::string::npos) << wrong << ": " << refusal();
    }
    wish.address = "fd00::1";
    wish.metadata = {"fd00:0::1"};
    EXPECT_EQ(planned().registry, std::vector<std::string>{"[fd00::1]:4711"});
    EXPECT_EQ(planned().env.get(Service::kShard, "--listen"), "[fd00::1]:4713");
    EXPECT_NE(planned().notes[0].find("one copy only"), std::string::npos);
}

} // namespace
} // namespace skua::setup
