// The registry's machine with made-up time and a leader that keeps what it is told, for tests of registry/.
#pragma once

#include <gtest/gtest.h>
#include <algorithm>
#include <map>
#include "core/cluster/host_messages.h"
#include "core/net/group_caller.h"
#include "core/store/kv_memory.h"
#include "registry/ops/apply.h"
#include "registry/state.h"

namespace skua::registry {

struct FakeLeader final : raft::Leader {
    void propose(std::string body) override { proposals.push_back(std::move(body)); }
    void call(GroupId group, std::string body, u64 token) override { called.push_back({group, std::move(body), token}); }
    void tellHost(std::string address, std::string body, u64 token) override {
        told.push_back({std::move(address), std::move(body), token});
    }
    Random& random() override { return rng; }
    struct Told {
        std::string address, body;
        u64 token;
    };
    struct Called {
        GroupId group;
        std::string body;
        u64 token;
    };
    std::vector<std::string> proposals;
    std::vector<Called> called;
    std::vector<Told> told;
    Random rng{1};
};

class RegistryTest : public testing::Test {
protected:
    explicit RegistryTest(DeadSettings dead = {}) : machine(dead) {
        RegistryConfig config;
        config.cluster = ClusterId{7};
        config.shards = 2;
        config.local = true;
        config.policy.scheme = {{1 << 17, 1, 2}, {~0ull, 4, 2}};
        store::Transaction t(kv);
        machine.format(t, now(), wire::encode(config));
        EXPECT_TRUE(kv.write(t.writes()));
        machine.started(kv, now(), leader);
    }
    u32 level = kOldestLevel;
    raft::Time now() { return {Wall{1'700'000'000 * kSecond + age}, Age{age}, true, level}; }
    raft::Answer applied(std::string body, bool own) {
        raft::Command c{{}, {}, true, own, body};
        if (auto ok = machine.admit(kv, now(), c); !ok) return {ok.error(), {}};
        store::Transaction t(kv);
        raft::Outcome out;
        machine.apply(t, now(), c, out);
        if (out.answer->error.code == Code::Ok) EXPECT_TRUE(kv.write(t.writes()));
        return *out.answer;
    }
    template <class R>
    Result<typename R::Reply> ask(const R& request) {
        const std::string body = net::encodeRequest(request);
        raft::Command c{{}, {}, true, false, body};
        raft::Answer answer;
        switch (machine.classify(body)) {
            case raft::StateMachine::Class::kQuery: {
                auto got = machine.query(kv, now(), c, false);
                if (!got) return Error(Code::Busy, "waits");
                answer = *got;
                break;
            }
            case raft::StateMachine::Class::kVolatile: answer = machine.tell(kv, now(), c, leader); break;
            case raft::StateMachine::Class::kCommand: answer = applied(body, false); break;
        }
        if (answer.error.code != Code::Ok) return answer.error;
        typename R::Reply reply{};
        EXPECT_TRUE(wire::decode(answer.body, reply));
        return reply;
    }
    Register::Reply server(const std::string& name, ServerRole role) {
        Register r;
        r.name = name;
        r.role = role;
        r.address.text = "127.0.0.1:" + std::to_string(4000 + servers++);
        return ask(r).value();
    }
    RegisterDisk::Reply disk(ServerId on, u64 uuid, BlockServiceId id = {}) {
        RegisterDisk r;
        r.id = id;
        r.uuid = uuid;
        r.server = on;
        r.capacity = 1 << 30;
        return ask(r).value();
    }
    void beat(const Register::Reply& s, BlockServiceId disk_id) {
        Heartbeat h;
        h.server = s.id;
        h.incarnation = s.incarnation;
        DiskHint hint;
        hint.id = disk_id;
        hint.up = true;
        h.disks = {hint};
        h.wall = now().wall;
        EXPECT_TRUE(ask(h));
    }
    // Leads, and applies what it proposes, until nothing more comes.
    void lead() {
        for (int i = 0; i < 20; i++) {
            machine.lead(kv, now(), leader);
            if (leader.proposals.empty()) return;
            for (auto body : std::exchange(leader.proposals, {})) EXPECT_EQ(applied(body, true).error.code, Code::Ok);
        }
    }
    // A copy that stood at these rows is all that is left.
    template <class Rows>
    void recoveredFrom(const Rows& earlier) {
        store::Transaction t(kv);
        const auto latest = kv.rows();
        for (const auto& [key, _] : latest) t.erase(key);
        for (const auto& [key, value] : earlier) t.put(key, value);
        machine.recovered(t);
        machine.raiseNumbers(t);
        EXPECT_TRUE(kv.write(t.writes()));
    }
    DiskState stateOf(BlockServiceId id) { return Disks::get(kv, {id})->disk.state; }

    store::KvMemory kv;
    Registry machine;
    FakeLeader leader;
    u64 age = kHour;
    int servers = 0;
};

} // namespace skua::registry
