// A registry that takes the place of a lost one, from a map that another server has kept (registry/rebuild.cc).
#include <gtest/gtest.h>
#include <filesystem>
#include "core/data/summed_file.h"
#include "core/store/kv_memory.h"
#include "raft/process/map_file.h"
#include "registry/state.h"

namespace skua::registry {
namespace {

struct RebuiltRegistry : testing::Test {
    static KnownCluster known() {
        KnownCluster k;
        k.level = 3;
        k.map.cluster = ClusterId{7};
        k.map.version = {1, 40};
        k.map.shards = 1;
        k.map.replicas = 3;
        k.map.servers = {{ServerId{1}, "registry-0", ServerRole::kRegistry, {"10.0.0.1:1"}, "a", Incarnation{4}, 100, {}},
                         {ServerId{2}, "registry-1", ServerRole::kRegistry, {"10.0.0.2:1"}, "b", Incarnation{4}, 101, {}},
                         {ServerId{3}, "shard-0", ServerRole::kShard, {"10.0.0.1:2"}, "a", Incarnation{5}, 102, {}},
                         {ServerId{4}, "blocks-0", ServerRole::kBlocks, {"10.0.0.1:3"}, "a", Incarnation{6}, 0, {}}};
        k.map.disks = {{BlockServiceId{5}, ServerId{4}, "", 1 << 30, DiskState::kUp, Incarnation{2}},
                       {BlockServiceId{6}, ServerId{4}, "", 1 << 30, DiskState::kDead, Incarnation{1}}};
        k.map.groups = {{kRegistryGroup, {{ServerId{1}, 100}, {ServerId{2}, 101}}, {}, true, 3, {}},
                        {kCoordinatorGroup, {{ServerId{3}, 102}}, {}, true, 0, {}},
                        {groupOf(ShardId{0}), {{ServerId{3}, 102}}, {}, true, 0, {}}};
        return k;
    }
    void rebuild(const std::string& name) {
        const raft::Format format = raft::rebuiltRegistry(known(), name, 200, now.wall);
        members = format.members;
        store::Transaction t(kv);
        machine.format(t, now, format.config.value);
        EXPECT_TRUE(kv.write(t.writes()));
    }
    template <class R>
    Result<typename R::Reply> ask(const R& request) {
        store::Transaction t(kv);
        raft::Outcome out;
        machine.apply(t, now, {{}, {}, true, false, net::encodeRequest(request)}, out);
        if (out.answer->error.code != Code::Ok) return out.answer->error;
        EXPECT_TRUE(kv.write(t.writes()));
        typename R::Reply reply{};
        EXPECT_TRUE(wire::decode(out.answer->body, reply));
        return reply;
    }
    Result<Register::Reply> comes(const std::string& name, ServerRole role, u64 store) {
        return ask(Register{name, role, {"10.0.0.9:1"}, "", store});
    }

    store::KvMemory kv;
    Registry machine;
    raft::Time now{{1'700'000'000 * kSecond}, {kHour}};
    std::vector<raft::Member> members;
};

TEST_F(RebuiltRegistry, ServersDisksAndGroupsKeepTheirNumbers) {
    rebuild("registry-0");
    EXPECT_EQ(members, (std::vector<raft::Member>{{ServerId{1}, 200}}));
    EXPECT_EQ(comes("shard-0", ServerRole::kShard, 102).value().id, ServerId{3});
    const RegisterDisk same{BlockServiceId{5}, 77, ServerId{4}, "", 1 << 30};
    EXPECT_EQ(ask(same).value().id, BlockServiceId{5});
    EXPECT_EQ(ask(same).value().incarnation, Incarnation{2});
    RegisterDisk other = same;
    other.uuid = 78;
    EXPECT_EQ(ask(other).code(), Code::Exists) << "another disk took the number of one that is there";
    EXPECT_EQ(Groups::get(kv, {groupOf(ShardId{0})})->members, (std::vector<raft::Member>{{ServerId{3}, 102}}));
    EXPECT_TRUE(problems(kv).empty()) << problems(kv).front();
}

TEST_F(RebuiltRegistry, ADiskIsTakenOnlyFromTheServerThatHadIt) {
    rebuild("registry-0");
    const ServerId other = comes("blocks-9", ServerRole::kBlocks, 0).value().id;
    EXPECT_EQ(ask(RegisterDisk{BlockServiceId{5}, 78, other, "", 1 << 30}).code(), Code::Exists);
    EXPECT_TRUE(ask(RegisterDisk{BlockServiceId{5}, 77, ServerId{4}, "", 1 << 30}));
    EXPECT_TRUE(ask(RegisterDisk{BlockServiceId{5}, 77, other, "", 1 << 30})) << "it is known by now, so it may move";
}

// A registry that was made by mistake had given it this number.
TEST_F(RebuiltRegistry, AServerThatComesWithAnothersNumberRegistersAgainAndDoesNotEnd) {
    rebuild("registry-0");
    EXPECT_EQ(comes("shard-0", ServerRole::kShard, 102).value().id, ServerId{3});
    Heartbeat beat;
    beat.server = ServerId{3};
    beat.incarnation = Incarnation{1};
    const std::string body = net::encodeRequest(beat);
    struct Nobody final : raft::Leader {
        void propose(std::string) override {}
        void call(GroupId, std::string, u64) override {}
        void tellHost(std::string, std::string, u64) override {}
        Random& random() override { return rng; }
        Random rng{1};
    } nobody;
    EXPECT_EQ(machine.tell(kv, now, {{}, {}, true, false, body}, nobody).error.code, Code::NotFound);
}

TEST_F(RebuiltRegistry, AMapOfANewRegistryWithoutDisksIsNotKeptInPlaceOfAnother) {
    const ClusterMap kept = known().map;
    ClusterMap map = kept;
    map.version.number++;
    EXPECT_TRUE(raft::isNewer(map, kept));
    EXPECT_FALSE(raft::isNewer(kept, map));
    map.disks.clear();
    EXPECT_FALSE(raft::isNewer(map, kept));
    map.version.epoch++;
    EXPECT_TRUE(raft::isNewer(map, kept)) << "the registry was recovered";
    EXPECT_TRUE(raft::isNewer(kept, {}));
}

TEST_F(RebuiltRegistry, NoNumberIsGivenTwiceThoughTheMapWasOld) {
    rebuild("registry-0");
    EXPECT_GT(comes("shard-9", ServerRole::kShard, 500).value().id.value, 100u);
    EXPECT_GT(ask(RegisterDisk{{}, 99, ServerId{4}, "", 1 << 30}).value().id.value, 100u);
    EXPECT_GT(comes("shard-0", ServerRole::kShard, 102).value().incarnation.value, 100u);
}

TEST_F(RebuiltRegistry, ACopyOfTheLostOneIsNotLetIn) {
    rebuild("registry-0");
    EXPECT_TRUE(comes("registry-1", ServerRole::kRegistry, 101).value().anew);
    EXPECT_FALSE(comes("registry-1", ServerRole::kRegistry, 300).value().anew);
}

TEST_F(RebuiltRegistry, ADeadDiskThatReturnsIsUsedAgain) {
    rebuild("registry-0");
    EXPECT_EQ(ask(RegisterDisk{BlockServiceId{6}, 5, ServerId{4}, "", 1 << 30}).value().state, DiskState::kUp);
}

TEST_F(RebuiltRegistry, AServerThatTheMapDoesNotKnowGetsANumberOfItsOwn) {
    rebuild("registry-7");
    ASSERT_EQ(members.size(), 1u);
    EXPECT_GT(members[0].server.value, 4u);
    EXPECT_EQ(Servers::get(kv, {members[0].server})->name, "registry-7");
    EXPECT_TRUE(problems(kv).empty()) << problems(kv).front();
}

TEST(SummedFile, DamageAndOtherKindsAreRefused) {
    const std::string path = testing::TempDir() + "summed-" + std::to_string(getpid());
    EXPECT_EQ(readSummed(path, "a map").code(), Code::NotFound);
    ASSERT_TRUE(writeSummed(path, "a map", "some bytes"));
    EXPECT_EQ(readSummed(path, "a map").value(), "some bytes");
    EXPECT_EQ(readSummed(path, "a key").code(), Code::Corrupt);
    std::filesystem::resize_file(path, std::filesystem::file_size(path) - 1);
    EXPECT_EQ(readSummed(path, "a map").code(), Code::Corrupt);
    std::filesystem::remove(path);
}

} // namespace
} // namespace skua::registry
