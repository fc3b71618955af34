// The cluster's level: it rises only when every server knows the next one, and nobody wants it to wait.
#include <gtest/gtest.h>
#include "core/net/group_caller.h"
#include "core/store/kv_memory.h"
#include "registry/state.h"

namespace skua::registry {
namespace {

struct Proposer final : raft::Leader {
    void propose(std::string body) override { proposals.push_back(std::move(body)); }
    void call(GroupId, std::string, u64) override {}
    void tellHost(std::string, std::string, u64) override {}
    Random& random() override { return rng; }
    std::vector<std::string> proposals;
    Random rng{1};
};

struct RegistryLevels : testing::Test {
    struct Process {
        Register::Reply as;
        u32 level = 3, format = 2;
        Hold hold;
        bool runs = true;
    };

    RegistryLevels() {
        RegistryConfig config;
        config.shards = 1;
        store::Transaction t(kv);
        machine.format(t, now, wire::encode(config));
        EXPECT_TRUE(kv.write(t.writes()));
        machine.started(kv, now, leader);
        add("registry-0", ServerRole::kRegistry);
        add("shard-0", ServerRole::kShard);
        add("blocks-0", ServerRole::kBlocks);
        disk = registerDisk("blocks-0");
    }
    template <class R>
    raft::Answer ask(const R& request, bool own = false) {
        const std::string body = net::encodeRequest(request);
        const raft::Command c{{}, {}, true, own, body};
        switch (machine.classify(body)) {
            case raft::StateMachine::Class::kQuery: return *machine.query(kv, now, c, true);
            case raft::StateMachine::Class::kVolatile: return machine.tell(kv, now, c, leader);
            case raft::StateMachine::Class::kCommand: return applied(c);
        }
        return {};
    }
    raft::Answer applied(const raft::Command& c) {
        if (const auto may = machine.admit(kv, now, c); !may) return {may.error(), {}};
        store::Transaction t(kv);
        raft::Outcome out;
        machine.apply(t, now, c, out);
        if (out.answer->error.code == Code::Ok) EXPECT_TRUE(kv.write(t.writes()));
        return *out.answer;
    }
    template <class R>
    typename R::Reply answer(const R& request) {
        typename R::Reply reply{};
        const raft::Answer got = ask(request);
        EXPECT_EQ(got.error.code, Code::Ok) << got.error.message();
        EXPECT_TRUE(wire::decode(got.body, reply));
        return reply;
    }
    void add(const std::string& name, ServerRole role) {
        Register r;
        r.name = name;
        r.role = role;
        r.store = 1 + all.size();
        all[name].as = answer(r);
    }
    BlockServiceId registerDisk(const std::string& server) {
        RegisterDisk r;
        r.uuid = 7;
        r.server = all[server].as.id;
        return answer(r).id;
    }
    void leaderChanges() {
        machine.stopped();
        machine.started(kv, now, leader);
    }
    // Servers of the first release have heartbeats, and announce nothing.
    void say(Process& p) {
        Heartbeat beat;
        beat.server = p.as.id;
        beat.incarnation = p.as.incarnation;
        beat.wall = now.wall;
        answer(beat);
        if (p.level == 2) return;
        const auto told = answer(Announce{p.as.id, p.as.incarnation, "0.2", p.level, p.format, 0, p.hold});
        if (told.hold.said > p.hold.said) p.hold = told.hold;
        p.format = std::max(p.format, told.level);
    }
    void run(u64 time) {
        for (const u64 end = now.age.value + time; now.age.value < end;) {
            now.age.value += kSecond;
            now.wall.value += kSecond;
            for (auto& [_, p] : all)
                if (p.runs) say(p);
            machine.lead(kv, now, leader);
            for (const std::string& body : std::exchange(leader.proposals, {}))
                EXPECT_EQ(applied({{}, {}, true, true, body}).error.code, Code::Ok);
        }
    }
    GetLevels::Reply levels() { return answer(GetLevels{}); }
    Behind behind(const std::string& name) {
        for (const ServerLevel& s : levels().servers)
            if (s.id == all[name].as.id) return s.behind;
        ADD_FAILURE() << name << " is not waited for";
        return {};
    }

    store::KvMemory kv;
    Registry machine;
    Proposer leader;
    raft::Time now{{1'700'000'000 * kSecond}, {kHour}};
    std::map<std::string, Process> all;
    BlockServiceId disk;
};

TEST_F(RegistryLevels, ItRisesTenMinutesAfterTheLastServerWasUpgraded) {
    all["shard-0"].level = 2;
    run(20 * kMinute);
    EXPECT_EQ(levels().level, 2u);
    EXPECT_EQ(levels().rises_in_ms, 0u);
    EXPECT_EQ(behind("shard-0"), Behind::kRelease);
    EXPECT_EQ(behind("blocks-0"), Behind::kNothing);
    all["shard-0"].level = 3;
    run(9 * kMinute);
    EXPECT_EQ(levels().level, 2u);
    EXPECT_NEAR(static_cast<double>(levels().rises_in_ms), 60'000, 2'000);
    run(2 * kMinute);
    EXPECT_EQ(levels().level, 3u);
    EXPECT_EQ(levels().ready, 3u);
    run(20 * kMinute);
    EXPECT_EQ(levels().level, 3u) << "no server knows the next one";
}

TEST_F(RegistryLevels, AServerThatIsAwayKeepsItFromRisingUntilItsDisksAreConfirmedDead) {
    run(8 * kMinute);
    all["blocks-0"].runs = false;
    run(20 * kMinute);
    EXPECT_EQ(levels().level, 2u);
    EXPECT_EQ(behind("blocks-0"), Behind::kAway);
    answer(SetDisk{disk, DiskState::kDead, {}});
    run(9 * kMinute);
    EXPECT_EQ(levels().level, 2u) << "the ten minutes begin again";
    run(2 * kMinute);
    EXPECT_EQ(levels().level, 3u);
}

TEST_F(RegistryLevels, LevelFiveWaitsForADayAfterTheLastOldClient) {
    for (auto& [_, process] : all) process.level = 5;
    machine.sawOlderClient(4);
    run(kHour);
    EXPECT_EQ(levels().level, 2u);
    EXPECT_NEAR(static_cast<double>(levels().rises_in_ms), 23 * 3'600'000.0, 5'000);
    now.age.value += 23 * kHour;
    run(11 * kMinute);
    EXPECT_EQ(levels().level, 5u);
}

TEST_F(RegistryLevels, AShortRestartDoesNotBeginTheTenMinutesAgain) {
    run(8 * kMinute);
    all["shard-0"].runs = false;
    run(5 * kSecond);
    add("shard-0", ServerRole::kShard); // and what it can do is not known for a moment
    run(5 * kSecond);
    all["shard-0"].runs = true;
    run(2 * kMinute);
    EXPECT_EQ(levels().level, 3u);
}

TEST_F(RegistryLevels, AnOlderReleaseUnderTheNameOfANewerOneIsFound) {
    run(5 * kMinute);
    all["shard-0"].level = 2; // it registers anew, and announces nothing
    add("shard-0", ServerRole::kShard);
    run(20 * kMinute);
    EXPECT_EQ(levels().level, 2u);
    EXPECT_EQ(behind("shard-0"), Behind::kRelease);
}

TEST_F(RegistryLevels, AnAdministratorMayHoldItAndTheNextLeaderKnows) {
    answer(Upgrade{true});
    run(20 * kMinute);
    EXPECT_TRUE(levels().kept);
    leaderChanges();
    EXPECT_TRUE(levels().listening);
    run(20 * kMinute);
    EXPECT_EQ(levels().level, 2u);
    EXPECT_TRUE(levels().hold.held);
    answer(Upgrade{false});
    run(2 * kSecond);
    EXPECT_EQ(levels().level, 3u);
    EXPECT_FALSE(levels().hold.held);
}

TEST_F(RegistryLevels, ANewLeaderListensOnlyUntilEveryServerHasAnnouncedItself) {
    leaderChanges();
    all["blocks-0"].runs = false;
    run(kSecond);
    EXPECT_TRUE(levels().listening);
    all["blocks-0"].runs = true;
    run(kSecond);
    EXPECT_FALSE(levels().listening);

    leaderChanges();
    all["shard-0"].level = 2; // It never announces itself.
    run(6 * kSecond);
    EXPECT_TRUE(levels().listening);
    run(kSecond);
    EXPECT_FALSE(levels().listening);
}

TEST_F(RegistryLevels, NobodyFinishesAnUpgradeWhileAServerIsOldOrAway) {
    all["shard-0"].level = 2;
    run(kMinute);
    EXPECT_EQ(ask(Upgrade{false}).error.code, Code::Conflict);
    all["shard-0"].level = 3;
    all["blocks-0"].runs = false;
    run(kMinute);
    EXPECT_EQ(ask(Upgrade{false}).error.code, Code::Conflict);
    all["blocks-0"].runs = true;
    run(2 * kSecond);
    EXPECT_EQ(ask(Upgrade{false}).error.code, Code::Ok);
    run(2 * kSecond);
    EXPECT_EQ(levels().level, 3u);
}

TEST_F(RegistryLevels, ANewLeaderHearsEverybodyBeforeItRaisesTheLevel) {
    run(9 * kMinute);
    leaderChanges();
    run(9 * kMinute);
    EXPECT_EQ(levels().level, 2u);
    run(2 * kMinute);
    EXPECT_EQ(levels().level, 3u);
}

TEST_F(RegistryLevels, GroupsWaitUntilEveryFolderHasTheFormat) {
    run(kMinute);
    answer(Upgrade{false});
    all["shard-0"].runs = false; // before it hears of it
    run(kMinute);
    EXPECT_EQ(levels().level, 3u);
    EXPECT_EQ(levels().ready, 2u);
    EXPECT_EQ(behind("shard-0"), Behind::kAway);
    EXPECT_EQ(behind("blocks-0"), Behind::kNothing);
    leaderChanges();
    run(kMinute);
    EXPECT_EQ(levels().ready, 2u);
    all["shard-0"].runs = true;
    run(3 * kSecond);
    EXPECT_EQ(levels().ready, 3u);
}

// As after `skua admin recover-group registry`, from an old copy.
TEST_F(RegistryLevels, ARegistryThatHasLostItsLevelTakesItFromTheFolders) {
    for (auto& [_, p] : all) p.format = 3;
    answer(Upgrade{true});
    run(5 * kSecond);
    EXPECT_EQ(levels().level, 3u);
    EXPECT_EQ(levels().ready, 3u);
}

TEST_F(RegistryLevels, ItTakesThatLevelAtOnceThoughAllServersKnowALaterOne) {
    for (auto& [_, p] : all) p.format = 3, p.level = 4;
    answer(Upgrade{true});
    run(5 * kSecond);
    EXPECT_EQ(levels().level, 3u);
    answer(Upgrade{false});
    run(5 * kSecond);
    EXPECT_EQ(levels().level, 4u);
}

TEST_F(RegistryLevels, OnlyTheLeaderAndAdministratorsChangeIt) {
    const std::string word = net::encodeRequest(Upgrade{false}), own = net::encodeRequest(SetLevel{3, 3});
    EXPECT_FALSE(machine.clientsMayAsk(word));
    EXPECT_EQ(machine.tell(kv, now, {{}, {}, false, false, word}, leader).error.code, Code::NotPermitted);
    EXPECT_EQ(applied({{}, {}, true, false, own}).error.code, Code::NotPermitted);
    EXPECT_TRUE(machine.clientsMayAsk(net::encodeRequest(GetLevels{})));
}

} // namespace
} // namespace skua::registry
