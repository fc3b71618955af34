// The first groups of a cluster on several machines: its servers come one after the other, and perhaps fewer than there should
// be.
#include <gtest/gtest.h>
#include "core/store/kv_memory.h"
#include "registry/state.h"

namespace skua::registry {
namespace {

struct Proposing final : raft::Leader {
    void propose(std::string body) override { proposals.push_back(std::move(body)); }
    void call(GroupId, std::string, u64) override {}
    void tellHost(std::string, std::string, u64) override {}
    Random& random() override { return rng; }
    void trouble(const std::string&, std::string) override {}
    std::vector<std::string> proposals;
    Random rng{1};
};

struct RegistryStart : testing::Test {
    void begin(bool local) {
        RegistryConfig config;
        config.shards = 1;
        config.replicas = 3;
        config.local = local;
        store::Transaction t(kv);
        machine.format(t, now, wire::encode(config));
        EXPECT_TRUE(kv.write(t.writes()));
        machine.started(kv, now, leader);
        for (const char* name : {"shard-0", "shard-1"}) {
            Register r;
            r.name = name;
            r.role = ServerRole::kShard;
            apply(net::encodeRequest(r));
        }
    }
    void apply(const std::string& body) {
        store::Transaction rows(kv);
        raft::Outcome out;
        machine.apply(rows, now, {{}, {}, true, true, body}, out);
        EXPECT_TRUE(kv.write(rows.writes()));
    }
    // How many members the shard's group has after so long; 0: it is not made yet.
    std::size_t membersAfter(u64 ns) {
        now.age.value += ns;
        now.wall.value += ns;
        machine.lead(kv, now, leader);
        for (const std::string& body : std::exchange(leader.proposals, {})) apply(body);
        const auto group = Groups::get(kv, {groupOf(ShardId{0})});
        return group ? group->members.size() : 0;
    }

    store::KvMemory kv;
    Registry machine;
    Proposing leader;
    raft::Time now{{1'700'000'000 * kSecond}, {kHour}};
};

TEST_F(RegistryStart, GroupsBeginWithFewerMembersWhereNoThirdServerComes) {
    begin(false);
    EXPECT_EQ(membersAfter(kSecond), 0u) << "the third one may be starting";
    EXPECT_EQ(membersAfter(kAwaitServersNs), 2u);
    EXPECT_FALSE(Groups::has(kv, {kCoordinatorGroup}));
}

TEST_F(RegistryStart, ALocalClusterWaitsForAllItsServers) {
    begin(true);
    EXPECT_EQ(membersAfter(kMinute), 0u);
}

} // namespace
} // namespace skua::registry
