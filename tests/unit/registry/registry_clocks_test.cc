// Servers with wrong clocks: the registry refuses none of them, and names them.
#include <gtest/gtest.h>
#include "core/cluster/host_messages.h"
#include "core/store/kv_memory.h"
#include "registry/state.h"

namespace skua::registry {
namespace {

struct Named final : raft::Leader {
    void propose(std::string) override {}
    void call(GroupId, std::string, u64) override {}
    void tellHost(std::string, std::string body, u64) override {
        raft::HostRequest request;
        EXPECT_TRUE(wire::decode(body, request));
        if (const auto* move = std::get_if<raft::MoveLeader>(&request)) moves.push_back(move->to.server);
    }
    Random& random() override { return rng; }
    void trouble(const std::string& what, std::string text) override { troubles[what] = std::move(text); }
    std::map<std::string, std::string> troubles;
    std::vector<ServerId> moves; // where leaders are moved to
    Random rng{1};
};

struct RegistryClocks : testing::Test {
    RegistryClocks() {
        RegistryConfig config;
        config.shards = 1;
        store::Transaction t(kv);
        machine.format(t, now, wire::encode(config));
        EXPECT_TRUE(kv.write(t.writes()));
        machine.started(kv, now, leader);
        for (const char* name : {"shard-0", "shard-1", "shard-2"}) {
            Register r;
            r.name = name;
            r.role = ServerRole::kShard;
            store::Transaction rows(kv);
            raft::Outcome out;
            machine.apply(rows, now, {{}, {}, true, false, body = net::encodeRequest(r)}, out);
            EXPECT_TRUE(kv.write(rows.writes()));
            EXPECT_TRUE(wire::decode(out.answer->body, servers.emplace_back()));
        }
    }
    // Their heartbeats come, and the registry says what it thinks of these clocks.
    std::string look(const std::vector<i64>& ahead) {
        for (std::size_t i = 0; i < servers.size(); i++) {
            Heartbeat h;
            h.server = servers[i].id;
            h.incarnation = servers[i].incarnation;
            if (i == 0) h.leads = leads;
            h.wall = Wall{now.wall.value + static_cast<u64>(ahead[i])};
            EXPECT_EQ(machine.tell(kv, now, {{}, {}, true, false, body = net::encodeRequest(h)}, leader).error.code, Code::Ok);
        }
        now.age.value += kSecond;
        now.wall.value += kSecond;
        machine.lead(kv, now, leader);
        std::string text;
        for (const auto& [_, t] : leader.troubles) text += t;
        return text;
    }

    store::KvMemory kv;
    Registry machine;
    Named leader;
    raft::Time now{{1'700'000'000 * kSecond}, {kHour}};
    std::string body;
    std::vector<Register::Reply> servers;
    std::vector<GroupId> leads; // the first one does
};

TEST_F(RegistryClocks, WrongOnesRefuseNobodyAndAreNamedUntilTheyAreRight) {
    constexpr i64 hour = kHour, minute = kMinute;
    EXPECT_EQ(look({0, 0, 0}), "");
    EXPECT_EQ(look({0, 20 * minute, 0}),
              "The clock of shard-1 is 20 minutes ahead of most others: set it, and keep it right with NTP.");
    EXPECT_EQ(look({0, 0, -3 * hour}), "The clock of shard-2 is 3 hours behind most others: set it, and keep it right with NTP.");
    EXPECT_EQ(look({hour, hour, hour}), "") << "it is the registry's time that is wrong";
    EXPECT_EQ(look({0, 0, 0}), "");
}

TEST_F(RegistryClocks, NoLeaderIsMovedToAServerWithAWrongOne) {
    store::Transaction t(kv);
    for (u16 n = 0; n < 6; n++) {
        GroupRow row;
        row.id = groupOf(ShardId{n});
        row.formatted = true;
        for (const Register::Reply& s : servers) row.members.push_back({s.id, 0});
        Groups::put(t, {row.id}, row);
        leads.push_back(row.id);
    }
    ASSERT_TRUE(kv.write(t.writes()));
    for (int second = 0; second < 20; second++) look({0, 20 * i64{kMinute}, 0});
    EXPECT_FALSE(leader.moves.empty());
    for (const ServerId to : leader.moves) EXPECT_EQ(to, servers[2].id);
}

} // namespace
} // namespace skua::registry
