// Hosts whose groups are spread over several loops. The loops take turns here; tests/cluster/shard_loops_test.py has threads.
#include <unistd.h>
#include <filesystem>
#include <thread>
#include "raft/process/host_rows.h"
#include "tests/unit/support/raft_hosts.h"

namespace skua::raft {
namespace {

constexpr std::size_t kLoops = 3, kNoLoop = 99;
constexpr u16 kGroups = 6;
constexpr u64 kMany = 2 * GroupLoops::kWorthItems;
constexpr std::size_t kLargeAnswer = 512u << 10;

// An Appender that tells where it works.
class Told final : public StateMachine {
public:
    using Tell = std::function<void(const store::Reader&)>;
    Told(std::unique_ptr<StateMachine> inner, Tell tell) : inner_(std::move(inner)), tell_(std::move(tell)) {}
    Class classify(std::string_view body) const override {
        return body.starts_with("large") ? Class::kQuery : inner_->classify(body);
    }
    bool waitsForRows(std::string_view) const override { return true; }
    void apply(store::Transaction& t, Time now, const Command& c, Outcome& out) override {
        tell_(t);
        inner_->apply(t, now, c, out);
    }
    std::optional<Answer> query(const store::Reader& r, Time now, const Command& c, bool last) override {
        tell_(r);
        if (c.body.starts_with("large")) return Answer{{}, std::string(kLargeAnswer, 'x')};
        return inner_->query(r, now, c, last);
    }

private:
    std::unique_ptr<StateMachine> inner_;
    Tell tell_;
};

class SeveralLoops : public Hosts {
protected:
    void SetUp() override {
        fetching = true;
        loops = kLoops;
        runAll = [this](std::span<const GroupLoops::Job> jobs) {
            for (running = 0; running < jobs.size(); running++)
                if (jobs[running]) jobs[running]();
            running = kNoLoop;
        };
        wrapped = [this](const Make& make, const store::Kv&) {
            return std::make_unique<Told>(make(),
                                          [this](const store::Reader& r) { used[std::string(r.prefix())].insert(running); });
        };
        make(3);
        for (u16 n = 0; n < kGroups; n++) format(of(n));
        run(3 * kSecond);
        for (u16 n = 0; n < kGroups; n++) {
            Host& from = hosts[leader(of(n))];
            from.server->hostRequest(now(), ++tokens, net::encodeRequest(MoveLeader{of(n), {ServerId{1}, storeOf(1)}}), from.out);
        }
        run(kSecond);
        askAll("a", 1);
        run(kSecond);
        used.clear();
    }
    static GroupId of(u16 n) { return groupOf(ShardId{n}); }
    // Returns the last token of each group.
    std::vector<u64> askAll(const std::string& body, u64 times) {
        std::vector<u64> last(kGroups);
        for (u64 i = 0; i < times * kGroups; i++) last[i % kGroups] = ask(1, body, 0, of(i % kGroups));
        return last;
    }
    void expectEachOnItsLoop() {
        for (u16 n = 0; n < kGroups; n++)
            EXPECT_EQ(used[prefixOf(of(n))], std::set{hosts[1].server->loopOf(of(n))}) << "group " << n;
    }
    // The other group on the loop of group 0.
    u16 besideFirst() {
        u16 n = 1;
        while (hosts[1].server->loopOf(of(n)) != 0) n++;
        return n;
    }
    void spoil(u16 n) {
        ASSERT_TRUE(hosts[1].kv.flush());
        hosts[1].kv.spoil({prefixOf(of(n)) + "all"});
    }

    std::size_t running = kNoLoop;
    std::map<std::string, std::set<std::size_t>> used; // loops, by the prefix of a group
};

TEST_F(SeveralLoops, LeadersAndFollowersApplyEachGroupOnItsLoopInOrder) {
    std::string all = "a;";
    for (u64 i = 0; i < kMany; i++) {
        askAll(std::to_string(i), 1);
        all += std::to_string(i) + ";";
    }
    run(kSecond);
    expectEachOnItsLoop();
    EXPECT_EQ(answer(1, tokens), std::to_string(all.size()));
    for (auto& [_, host] : hosts)
        for (u16 n = 0; n < kGroups; n++) EXPECT_EQ(host.kv.get(prefixOf(of(n)) + "all"), all);
}

TEST_F(SeveralLoops, ReadsAreAnsweredOnTheLoopsOfTheirGroups) {
    const std::vector<u64> last = askAll("get", kMany);
    settle();
    expectEachOnItsLoop();
    for (const u64 token : last) EXPECT_EQ(answer(1, token), "a;");
}

TEST_F(SeveralLoops, LittleWorkWakesNoOtherLoop) {
    askAll("b", 1);
    askAll("get", 1);
    run(kSecond);
    ASSERT_EQ(used.size(), kGroups);
    for (const auto& [_, where] : used) EXPECT_EQ(where, std::set<std::size_t>{kNoLoop});
}

TEST_F(SeveralLoops, ATurnEndsWhenItsAnswersAreLarge) {
    Host& host = hosts[1];
    for (int i = 0; i < 100; i++) {
        net::GroupRequest request;
        request.group = of(0);
        request.body.value = "large " + std::to_string(i);
        host.server->arrive(++tokens, {1, true}, wire::encode(request), host.out);
    }
    host.server->flush(now(), host.out);
    EXPECT_GE(host.out.replies.size(), AdmissionLimits{}.turn_bytes / kLargeAnswer);
    EXPECT_LE(host.out.replies.size(), 16u);
}

TEST_F(SeveralLoops, AnUnreadableRowFailsOnlyTheReadsOfItsGroup) {
    spoil(0);
    const u64 first = tokens + 1;
    const std::vector<u64> last = askAll("get", kMany);
    settle();
    Host& host = hosts[1];
    for (const Effects::Fetch& fetch : std::exchange(host.fetches, {}))
        host.server->fetched(now(), fetch.group, fetch.number, host.out);
    settle();
    for (u64 token = first; token <= last[0]; token += kGroups) EXPECT_EQ(answer(1, token), "Unavailable");
    EXPECT_EQ(answer(1, last[besideFirst()]), "a;");
    EXPECT_TRUE(host.server->leads(of(besideFirst())));
}

TEST_F(SeveralLoops, AnUnreadableRowStopsOnlyTheEntriesOfItsGroup) {
    spoil(0);
    const std::vector<u64> last = askAll("b", kMany);
    run(5 * kSecond);
    EXPECT_EQ(answer(1, last[0]), "lost");
    EXPECT_EQ(answer(1, last[besideFirst()]), std::to_string(2 + 2 * kMany));
    EXPECT_EQ(hosts[1].said.size(), 1u);
    EXPECT_EQ(hosts[1].kv.get(prefixOf(of(0)) + "all"), hosts[2].kv.get(prefixOf(of(0)) + "all"));
}

TEST_F(SeveralLoops, AQueuedReadIsRefusedWhenAnotherServerTakesOver) {
    Host& host = hosts[1];
    cutOff(1);
    const u64 queued = ask(1, "get", 0, of(0));
    for (int i = 0; i < 60; i++) host.server->tick({Monotonic{clock += kTickNs}, now().wall}, host.out);
    ASSERT_FALSE(host.server->leads(of(0)));
    settle();
    EXPECT_EQ(answer(1, queued), "NotLeader");
}

TEST_F(SeveralLoops, AReadThatMissesTheCacheWaitsAlone) {
    Host& host = hosts[1];
    host.kv.cold = [](std::string_view key) { return key == prefixOf(of(0)) + "all"; };
    const std::vector<u64> last = askAll("get", kMany);
    settle();
    EXPECT_EQ(answer(1, last[0]), "none");
    EXPECT_EQ(answer(1, last[besideFirst()]), "a;");
    for (const Effects::Fetch& fetch : std::exchange(host.fetches, {}))
        host.server->fetched(now(), fetch.group, fetch.number, host.out);
    settle();
    EXPECT_EQ(answer(1, last[0]), "a;");
}

TEST(GroupLoops, GroupsAreSpreadEvenlyAndSoAreThoseThatOneServerLeads) {
    store::KvMemory kv;
    for (std::size_t count = 2; count <= 8; count++)
        for (std::size_t servers = 1; servers <= 5; servers++) {
            GroupLoops loops(kv, {std::vector<store::Kv*>(count - 1, &kv), {}});
            std::vector<std::size_t> led(count);
            for (u16 n = 0; n < 840; n++) led[loops.loopOf(groupOf(ShardId{n}))] += n % servers == 0;
            const std::size_t even = 840 / servers / count;
            EXPECT_LE(std::ranges::max(led), servers == 1 ? even : even * 7 / 4) << count << " loops, " << servers << " servers";
        }
}

TEST(HostRows, ThreadsWriteIntoOneDatabase) {
    constexpr u64 kRounds = 5, kRows = 3000;
    const std::string folder = testing::TempDir() + "/host-rows-" + std::to_string(::getpid());
    const auto ring = Ring::makeOrExit({});
    auto rows = std::move(HostRows::open(*ring, folder, 8u << 20, kLoops).value());
    GroupLoops loops(rows->ofMainLoop(), rows->ofOtherLoops());
    std::vector<std::thread::id> threads(kLoops);
    for (u64 round = 0; round < kRounds; round++) {
        std::vector<GroupLoops::Work> work;
        for (u16 n = 0; n < kLoops; n++) {
            const GroupId group = groupOf(ShardId{n});
            const auto job = [&kv = loops.rowsOf(group), &thread = threads[n], group, round] {
                thread = std::this_thread::get_id();
                store::Batch batch;
                for (u64 i = 0; i < kRows; i++) batch.put(prefixOf(group) + std::to_string(i * kRounds + round), "value");
                EXPECT_TRUE(kv.write(batch));
            };
            work.push_back({group, kRows, job});
        }
        loops.spread(work);
        EXPECT_TRUE(rows->settle());
    }
    EXPECT_EQ(std::set(threads.begin(), threads.end()).size(), kLoops);
    u64 found = 0;
    rows->database().walk({}, {}, [&](std::string_view, std::string_view) { return ++found > 0; });
    EXPECT_EQ(found, kLoops * kRounds * kRows);
    rows.reset();
    std::filesystem::remove_all(folder);
}

} // namespace
} // namespace skua::raft
