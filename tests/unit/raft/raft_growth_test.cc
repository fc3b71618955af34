// What hosts do for large clusters: reads that miss the cache, reads from followers, and the rows of groups that have left.
#include "core/net/group_caller.h"
#include "tests/unit/support/raft_hosts.h"

namespace skua::raft {
namespace {

// An Appender whose requests wait for their rows.
class Waiting final : public StateMachine {
public:
    Waiting(std::unique_ptr<StateMachine> inner, u64& rehearsed) : inner_(std::move(inner)), rehearsed_(rehearsed) {}
    Class classify(std::string_view body) const override { return inner_->classify(body); }
    bool waitsForRows(std::string_view) const override { return true; }
    Prefetch prefetch(Time, const Command&) const override {
        rehearsed_++;
        return [](store::Transaction& rows) { rows.put("all", rows.get("all").value_or("") + "rehearsed"); };
    }
    void apply(store::Transaction& t, Time now, const Command& c, Outcome& out) override { inner_->apply(t, now, c, out); }
    std::optional<Answer> query(const store::Reader& r, Time now, const Command& c, bool last) override {
        return inner_->query(r, now, c, last);
    }

private:
    std::unique_ptr<StateMachine> inner_;
    u64& rehearsed_;
};

class ColdRows : public Hosts {
protected:
    void SetUp() override {
        fetching = true;
        wrapped = [this](const Make& make, const store::Kv&) { return std::make_unique<Waiting>(make(), rehearsed); };
        make(3);
        format(group);
        format(other);
        run(3 * kSecond);
        host = leader(group);
        moveLeader(other, host);
        ask(host, "a");
        ask(host, "x", 0, other);
        run(kSecond);
        hosts[host].kv.cold = [this](std::string_view key) { return key == prefixOf(group) + "all"; };
    }
    void moveLeader(GroupId of, u32 to) {
        Host& from = hosts[leader(of)];
        from.server->hostRequest(now(), ++tokens, net::encodeRequest(MoveLeader{of, {ServerId{to}, storeOf(to)}}), from.out);
        run(kSecond);
    }
    void finishFetches() {
        Host& h = hosts[host];
        for (const Effects::Fetch& fetch : std::exchange(h.fetches, {})) {
            fetch.job(h.kv);
            h.server->fetched(now(), fetch.group, fetch.number, h.out);
        }
        settle();
    }
    const GroupId other = groupOf(ShardId{1});
    u32 host = 0;
    u64 rehearsed = 0;
};

TEST_F(ColdRows, AReadThatWaitsForTheDiskHoldsUpNeitherHeartbeatsNorOtherGroups) {
    const u64 cold = ask(host, "get");
    run(3 * kSecond);
    const u64 warm = ask(host, "get", 0, other);
    settle();
    EXPECT_EQ(answer(host, cold), "none");
    EXPECT_EQ(answer(host, warm), "x;");
    EXPECT_EQ(leader(group), host);
    finishFetches();
    EXPECT_EQ(answer(host, cold), "a;");
}

TEST_F(ColdRows, EntriesWaitForTheirRowsAndAreAppliedOnceInOrder) {
    const u64 first = ask(host, "b", 1), second = ask(host, "c", 2);
    run(kSecond);
    EXPECT_EQ(answer(host, first), "none");
    for (int i = 0; i < 2; i++) finishFetches();
    EXPECT_EQ(answer(host, first), "4");
    EXPECT_EQ(answer(host, second), "6");
    EXPECT_EQ(hosts[host].kv.get(prefixOf(group) + "all"), "a;b;c;");
}

TEST_F(ColdRows, ARareMissDoesNotRepeatTheWorkOfTheEntriesBehindIt) {
    hosts[host].kv.cold = [reads = 0](std::string_view key) mutable { return key.ends_with("all") && ++reads % 20 == 0; };
    for (int i = 0; i < 200; i++) ask(host, "b");
    for (settle(); !hosts[host].fetches.empty();) finishFetches();
    EXPECT_EQ(answer(host, tokens), "402");
    EXPECT_GT(rehearsed, 0u);
    EXPECT_LE(rehearsed, 15u);
}

TEST_F(ColdRows, ManyMissesInARowShareTheirFetches) {
    for (int i = 0; i < 200; i++) ask(host, "b");
    u64 fetches = 0;
    for (settle(); !hosts[host].fetches.empty(); fetches++) finishFetches();
    EXPECT_EQ(answer(host, tokens), "402");
    EXPECT_LE(fetches, 20u) << "a group hands out 16 entries at a time";
}

TEST_F(ColdRows, RequestsThatWaitForTheDiskAreLimited) {
    for (int i = 0; i < 2000; i++) ask(host, "get");
    settle();
    EXPECT_EQ(answer(host, tokens), "Busy");
    EXPECT_EQ(hosts[host].fetches.size(), 1024u);
}

TEST_F(ColdRows, ALeaderWhoseDiskDoesNotAnswerHandsItsGroupOver) {
    const u64 cold = ask(host, "get");
    run(kFetchHangsNs + 2 * kSecond);
    EXPECT_NE(leader(group), host);
    EXPECT_EQ(answer(host, cold), "NotLeader");
    finishFetches();
}

class Registries : public Hosts {
protected:
    void SetUp() override {
        make(3);
        format(kRegistryGroup, wire::encode(registry::RegistryConfig{{1}, 0, 3, false, {}, {}}));
        run(3 * kSecond);
        follower = leader(kRegistryGroup) % 3 + 1;
    }
    template <class R>
    u64 send(u32 to, const R& request) {
        return ask(to, net::encodeRequest(request), 0, kRegistryGroup);
    }
    u32 follower = 0;
};

TEST_F(Registries, AFollowerTellsAnyNumberOfWaitingClientsWhatHasChanged) {
    std::vector<u64> waiting;
    for (std::size_t i = 0; i < 3 * kRetriedTogether; i++) waiting.push_back(send(follower, registry::GetChanges{{1, 1}, true}));
    const u64 with_hints = send(follower, registry::GetChanges{{1, 1}, true, registry::HintMark{}});
    run(kSecond);
    EXPECT_EQ(answer(follower, waiting.front()), "none");
    EXPECT_EQ(answer(follower, with_hints), "NotLeader");
    send(leader(kRegistryGroup), registry::Register{"blocks-0", registry::ServerRole::kBlocks, {"b:1"}, "", 0});
    run(kSecond);
    for (const u64 token : waiting) {
        registry::GetChanges::Reply reply;
        ASSERT_TRUE(wire::decode(answer(follower, token), reply));
        ASSERT_EQ(reply.changes.size(), 1u);
        ASSERT_EQ(reply.changes[0].rows.servers.at(0).name, "blocks-0");
    }
}

TEST_F(Registries, AFollowerThatIsCutOffSendsClientsElsewhere) {
    const u64 before = send(follower, registry::GetChanges{{1, 1}, true});
    cutOff(follower);
    run(kParkNs + kSecond);
    const u64 after = send(follower, registry::GetChanges{{1, 1}, true});
    settle();
    EXPECT_EQ(answer(follower, before), "Unavailable");
    EXPECT_EQ(answer(follower, after), "NotLeader");
}

class LeftGroup : public Hosts {
protected:
    void SetUp() override {
        make(3);
        format(group);
        run(3 * kSecond);
        ask(leader(group), "a");
        gone = leader(group) % 3 + 1;
        run(kSecond);
    }
    void change(const std::function<void(Members&)>& edit) {
        Host& h = hosts[leader(group)];
        ChangeGroup step{group, h.server->group(group)->members(), h.server->group(group)->members()};
        edit(step.becomes);
        h.server->hostRequest(now(), ++tokens, net::encodeRequest(step), h.out);
        run(3 * kSecond);
    }
    registry::ClusterMap map(u8 replicas) {
        const GroupMembers led = hosts[leader(group)].server->ledMembers().at(0);
        registry::ClusterMap all;
        all.local = true;
        all.replicas = replicas;
        all.groups.push_back({group, led.members.voters, led.members.learners, true, led.configuration.value, {}});
        return all;
    }
    // Shows this map to every host for a while. Returns how many hosts still have the group's rows.
    int copiesAfter(const registry::ClusterMap& shown) {
        for (int i = 0; i < 7; i++) {
            for (auto& [_, h] : hosts) h.server->freeLeftGroups(now(), shown, h.out);
            run(kSecond);
        }
        int copies = 0;
        for (auto& [_, h] : hosts) copies += h.kv.get(prefixOf(group) + "all") == "a;";
        return copies;
    }
    Member member() const { return {ServerId{gone}, storeOf(gone)}; }
    u32 gone = 0;
};

TEST_F(LeftGroup, ItsRowsAreFreedAndItCanComeBackAfterARestart) {
    EXPECT_EQ(copiesAfter(map(2)), 3);
    change([&](Members& m) { std::erase(m.voters, member()); });
    EXPECT_EQ(copiesAfter(map(3)), 3) << "the group lacks a member, so every copy is kept";
    const registry::ClusterMap without = map(2);
    EXPECT_EQ(copiesAfter(without), 2);
    EXPECT_TRUE(hosts[gone].kv.flush());
    crash(gone);
    start(gone);
    change([&](Members& m) { m.learners.push_back(member()); });
    EXPECT_EQ(copiesAfter(without), 3) << "that map is older than the server's log";
    change([&](Members& m) { m = {{m.voters[0], m.voters[1], member()}, {}}; });
    EXPECT_EQ(hosts[gone].server->group(group)->members().voters.size(), 3u);
    EXPECT_EQ(copiesAfter(map(3)), 3);
}

} // namespace
} // namespace skua::raft
