// The host, purely: exactly once, whatever is repeated, lost or forgotten; nothing answered before it is durable.
#include <gtest/gtest.h>
#include <algorithm>
#include "core/store/kv_memory.h"
#include "raft/host/server.h"
#include "raft/rows/replica_rows.h"

namespace skua::raft {
namespace {

// Adds numbers; "pend" stays pending until "end"; "bad" is refused after writing; "slow" queries wait.
class Adder final : public StateMachine {
public:
    bool clientsMayAsk(std::string_view) const override { return true; }
    bool routine(std::string_view body) const override { return body == "get, as idle mounts do"; }
    Class classify(std::string_view body) const override {
        return body.starts_with("get") || body.starts_with("wait") ? Class::kQuery : Class::kCommand;
    }
    void apply(store::Transaction& t, Time, const Command& c, Outcome& out) override {
        u64 sum = value(t);
        if (c.body == "bad") {
            t.put("sum", "999");
            out.answer = Answer{Code::Invalid, {}};
        } else if (c.body == "pend") {
            t.put("pending", wire::encode(c.client) + wire::encode(c.request));
        } else if (c.body == "end") {
            ClientId client;
            RequestId request;
            const std::string who = t.get("pending").value_or("");
            if (who.size() == 16 && wire::decode(std::string_view(who).substr(0, 8), client) &&
                wire::decode(std::string_view(who).substr(8), request))
                out.late.push_back({client, request, {{}, "ended"}});
            out.answer = Answer{};
        } else {
            sum += c.body.size();
            t.put("sum", std::to_string(sum));
            out.answer = Answer{{}, std::to_string(sum)};
        }
    }
    std::optional<Answer> query(const store::Reader& r, Time, const Command& c, bool last) override {
        if (c.body == "wait" && value(r) < 3 && !last) return std::nullopt;
        return Answer{{}, std::to_string(value(r))};
    }
    void recovered(store::Transaction& t) override { t.put("recovered", "yes"); }
    void raiseNumbers(store::Transaction& t) override { t.put("raised", "yes"); }
    static u64 value(const store::Reader& r) { return std::stoull(r.get("sum").value_or("0")); }
};

const GroupId kGroup = skua::groupOf(ShardId{0});

class ServerTest : public testing::Test {
protected:
    ServerTest() {
        start();
        Format format;
        format.cluster = ClusterId{1};
        format.group = kGroup;
        host(format);
        turn();
        EXPECT_TRUE(server->leads(kGroup));
    }
    void start(bool mended = false) {
        server = std::make_unique<Server>(kv, [](GroupId) { return std::make_unique<Adder>(); }, 1);
        for (const auto& r : log) server->recover(r.kind, r.group, r.payload);
        server->begin(now(), out, mended);
        turn();
    }
    // Everything not durable is lost; rows go back to the last flush; the log is replayed.
    void crash() {
        kv.crash();
        server.reset();
        out = {};
        writes.clear();
        start();
    }
    void rise() {
        server->setReadyLevel(levelFor(Feature::kRaisedNumbers));
        clock += kSecond;
        server->tick(now(), out);
        turn();
        EXPECT_EQ(server->leastLevel(), levelFor(Feature::kRaisedNumbers));
    }
    Moment now() { return {Monotonic{clock}, Wall{1'700'000'000 * kSecond + clock}}; }
    void host(const Format& format) { server->hostRequest(now(), ++tokens, net::encodeRequest(format), out); }
    u64 ask(ClientId client, u64 request, const std::string& body, u64 lowest = 0, std::optional<Age> base = {}) {
        net::GroupRequest r;
        r.group = kGroup;
        r.client = client;
        r.request = RequestId{request};
        r.lowest = RequestId{lowest ? lowest : request};
        r.base = base ? *base : age();
        r.body.value = body;
        server->request(now(), ++tokens, {.server = client.value == 0}, std::move(r), out);
        return tokens;
    }
    Age age() { return server->status(now())[0].age; }
    // To the log, but not yet durable.
    void toLog() {
        server->flush(now(), out);
        if (out.write) writes.emplace_back(out.write, out.log);
        out.write = 0;
        out.log.clear();
    }
    void syncAll() {
        for (auto& [number, records] : std::exchange(writes, {})) {
            log.insert(log.end(), records.begin(), records.end());
            server->durable(now(), number, out);
        }
    }
    void turn() {
        for (int i = 0; i < 4; i++) {
            toLog();
            syncAll();
            while (server->behind()) server->catchUp(now(), out);
        }
    }
    std::optional<net::GroupReply> reply(u64 token) {
        for (auto& r : out.replies)
            if (r.token == token) return r.reply;
        return std::nullopt;
    }
    std::string answer(u64 token) {
        auto r = reply(token);
        if (!r) return "none";
        return r->error.code == Code::Ok ? r->body.value : std::string(name(r->error.code));
    }

    store::KvMemory kv;
    std::unique_ptr<Server> server;
    Effects out;
    std::vector<RecordToWrite> log;                                 // durable
    std::vector<std::pair<u64, std::vector<RecordToWrite>>> writes; // under way
    u64 clock = kHour, tokens = 0;
    const ClientId client{7};
};

TEST_F(ServerTest, NothingIsAnsweredBeforeItIsDurable) {
    const u64 t = ask(client, 1, "ab");
    toLog();
    EXPECT_EQ(answer(t), "none");
    syncAll();
    EXPECT_EQ(answer(t), "2");
}

TEST_F(ServerTest, ARepeatGetsTheFirstAnswerAndChangesNothing) {
    ask(client, 1, "ab");
    turn();
    const u64 again = ask(client, 1, "ab");
    EXPECT_EQ(answer(again), "2");
    const u64 next = ask(client, 2, "c");
    turn();
    EXPECT_EQ(answer(next), "3");
}

TEST_F(ServerTest, ARepeatWhileTheFirstIsInTheLogGetsTheSameAnswer) {
    const u64 a = ask(client, 1, "ab"), b = ask(client, 1, "ab");
    turn();
    EXPECT_EQ(answer(a), "2");
    EXPECT_EQ(answer(b), "2");
    EXPECT_EQ(Adder::value(store::Prefixed(kv, std::string("\0\2\0\0", 4))), 2u);
}

TEST_F(ServerTest, AnswersSurviveACrashAndAReplayAppliesOnce) {
    ask(client, 1, "ab");
    turn();
    for (int i = 0; i < 3; i++) {
        if (i == 1) EXPECT_TRUE(kv.flush());
        crash();
        const u64 again = ask(client, 1, "ab");
        turn();
        EXPECT_EQ(answer(again), "2");
    }
}

TEST_F(ServerTest, AStartAppliesItsLogInPiecesOfATurnEach) {
    for (u64 i = 1; i <= 2000; i++) ask(ClientId{7}, i, "x");
    turn();
    kv.crash();
    server = std::make_unique<Server>(kv, [](GroupId) { return std::make_unique<Adder>(); }, 1);
    for (const auto& r : log) server->recover(r.kind, r.group, r.payload);
    out = {};
    server->begin(now(), out);
    toLog();
    syncAll();
    std::size_t turns = 0;
    for (; server->behind(); turns++) server->catchUp(now(), out);
    EXPECT_GE(turns, 2000u / 64);
    EXPECT_EQ(answer(ask(ClientId{7}, 2001, "get")), "2000");
}

TEST_F(ServerTest, WhatWasNotDurableIsGoneAndMayBeAskedAgain) {
    ask(client, 1, "ab");
    toLog();
    crash();
    const u64 again = ask(client, 1, "ab");
    turn();
    EXPECT_EQ(answer(again), "2");
}

TEST_F(ServerTest, ARefusalChangesNothingAndIsRemembered) {
    const u64 t = ask(client, 1, "bad");
    turn();
    EXPECT_EQ(answer(t), "Invalid");
    const u64 get = ask(ClientId{0}, 0, "get");
    EXPECT_EQ(answer(get), "0");
    const u64 again = ask(client, 1, "bad");
    EXPECT_EQ(answer(again), "Invalid");
}

TEST_F(ServerTest, BelowTheLowestUnansweredIdARequestIsExpired) {
    ask(client, 1, "a");
    ask(client, 2, "b");
    turn();
    ask(client, 3, "c", 3);
    turn();
    const u64 late = ask(client, 1, "a");
    turn();
    EXPECT_EQ(answer(late), "Expired");
}

TEST_F(ServerTest, ARequestFirstSentOverFiveMinutesAgoIsExpired) {
    const Age old = age();
    clock += 6 * kMinute;
    const u64 t = ask(client, 1, "a", 1, old);
    turn();
    EXPECT_EQ(answer(t), "Expired");
}

TEST_F(ServerTest, AnAnswerIsKeptAsLongAsTheQuestionMayBeRepeated) {
    const Age base = age();
    ask(client, 1, "ab", 1, base);
    turn();
    clock += 4 * kMinute;
    for (u64 i = 0; i < 100; i++) {
        ask(ClientId{100 + i}, 1, "x");
        turn();
    }
    const u64 again = ask(client, 1, "ab", 1, base);
    turn();
    EXPECT_EQ(answer(again), "2");
}

TEST_F(ServerTest, OldAnswersAreForgottenInTheEnd) {
    for (u64 i = 0; i < 50; i++) ask(ClientId{1000 + i}, 1, "x");
    turn();
    const std::size_t before = kv.size();
    clock += 11 * kMinute;
    for (u64 i = 0; i < 60; i++) {
        ask(client, i + 1, "y");
        turn();
    }
    EXPECT_LT(kv.size(), before - 80); // 150 rows of others go, 60 of ours come
}

TEST_F(ServerTest, AllAnswersOfAClientThatNeverSaysWhatItHeardAreForgottenInTheEnd) {
    for (u64 i = 1; i <= 300; i++) {
        ask(ClientId{70}, i, "x", 1);
        if (i % 10 == 0) turn();
    }
    clock += 11 * kMinute;
    for (u64 i = 1; i <= 20; i++) { // each entry forgets a bounded number
        ask(client, i, "y", i);
        turn();
    }
    std::size_t left = 0;
    const store::Prefixed rows(kv, prefixOf(kGroup));
    Answers::scan(rows, ClientKey{ClientId{70}}, [&](const AnswerKey&, const StoredAnswer&) { return ++left > 0; });
    EXPECT_EQ(left, 0u);
    EXPECT_FALSE(Clients::has(rows, {ClientId{70}}));
    std::size_t to_forget = 0;
    Forgets::scan(rows, Forgets::All{}, [&](const ForgetKey&, const Nothing&) { return ++to_forget > 0; });
    EXPECT_EQ(to_forget, 1u); // the other client
}

TEST_F(ServerTest, APendingRequestIsAnsweredWhenItsTransactionEnds) {
    const u64 t = ask(client, 1, "pend");
    turn();
    EXPECT_EQ(answer(t), "none");
    crash();
    const u64 again = ask(client, 1, "pend");
    turn();
    EXPECT_EQ(answer(again), "none");
    ask(ClientId{8}, 1, "end");
    turn();
    EXPECT_EQ(answer(again), "ended");
    EXPECT_EQ(answer(ask(client, 1, "pend")), "ended");
}

// A replica lists the answers that its rows have (remembered.h); one that was restarted has no list yet.
TEST(RememberedAnswers, AreForgottenAlikeByAReplicaThatHasRestartedAllTheTime) {
    struct Replica : ServerTest {
        using ServerTest::ask, ServerTest::turn;
        void TestBody() override {}
        void restart() {
            server.reset();
            out = {};
            start();
        }
        std::vector<std::string> remembered() {
            std::vector<std::string> all;
            const store::Prefixed rows(kv, prefixOf(kGroup));
            Clients::scan(rows, Clients::All{}, [&](const ClientKey& key, const ClientRow& row) {
                all.push_back("client " + std::to_string(key.client.value) + " swept " + std::to_string(row.swept.value));
                return true;
            });
            Answers::scan(rows, Answers::All{}, [&](const AnswerKey& key, const StoredAnswer& stored) {
                all.push_back(std::to_string(key.client.value) + "/" + std::to_string(key.request.value) +
                              (stored.pending ? "?" : ""));
                return true;
            });
            return all;
        }
    };
    for (u64 seed = 1; seed <= 5; seed++) {
        SCOPED_TRACE("seed " + std::to_string(seed));
        Replica steady, restarted;
        Random random(seed);
        std::map<u64, std::pair<u64, u64>> clients; // last request, lowest
        for (int i = 0; i < 400; i++) {
            const u64 who = random.between(1, 3);
            auto& [last, lowest] = clients[who];
            last += random.between(1, 3); // others went elsewhere
            if (random.oneIn(40)) lowest = last;
            else if (random.oneIn(3)) lowest = std::max(lowest, last - random.below(std::min<u64>(last, 20)));
            const std::string body = random.oneIn(10) ? "pend" : random.oneIn(10) ? "end" : "a";
            for (Replica* r : {&steady, &restarted}) {
                r->ask(ClientId{who}, last, body, std::max<u64>(lowest, 1));
                r->turn();
            }
            if (random.oneIn(2)) restarted.restart();
            ASSERT_EQ(steady.remembered(), restarted.remembered()) << "after request " << i;
        }
        EXPECT_GT(steady.remembered().size(), 3u);
    }
}

TEST_F(ServerTest, AWaitingQueryIsAnsweredWhenTheRowsChangeOrTimeIsUp) {
    const u64 w = ask(ClientId{0}, 0, "wait");
    turn();
    EXPECT_EQ(answer(w), "none");
    ask(client, 1, "abc");
    turn();
    EXPECT_EQ(answer(w), "3");
    crash();
}

TEST_F(ServerTest, AFormatIsDoneOnceAndAnotherOneRefused) {
    Format same;
    same.cluster = ClusterId{1};
    same.group = kGroup;
    host(same);
    EXPECT_TRUE(out.host_replies.back().reply);
    same.config.value = "other";
    host(same);
    EXPECT_EQ(out.host_replies.back().reply.code(), Code::Exists);
}

// One index and one term are one entry: members that are told different things must not both begin.
TEST_F(ServerTest, AMemberThatWasToldAnotherFormatSaysSoBeforeItIsApplied) {
    Format format;
    format.cluster = ClusterId{1};
    format.group = skua::groupOf(ShardId{1});
    format.members = {{ServerId{1}, 1}, {ServerId{2}, 2}};
    format.made = Wall{1};
    host(format);
    turn();
    host(format);
    EXPECT_TRUE(out.host_replies.back().reply);
    format.config.value = "other";
    host(format);
    EXPECT_EQ(out.host_replies.back().reply.code(), Code::Exists);
}

TEST_F(ServerTest, AMachineIsToldThatItsLogWasMended) {
    ask(client, 1, "a");
    turn();
    crash();
    EXPECT_FALSE(store::Prefixed(kv, prefixOf(kGroup)).get("recovered"));
    const Term before = server->status(now())[0].term;
    start(true);
    EXPECT_TRUE(store::Prefixed(kv, prefixOf(kGroup)).get("recovered"));
    EXPECT_GT(server->status(now())[0].term.value, before.value + 1000) << "no index and term twice";
    EXPECT_TRUE(server->status(now())[0].shut_out.empty());
    const u64 t = ask(client, 2, "b");
    turn();
    EXPECT_EQ(answer(t), "2");
}

TEST_F(ServerTest, ARecoveryByAnOlderReleaseIsReplayedAsItWas) {
    const store::Prefixed rows(kv, prefixOf(kGroup));
    rise();
    crash();
    start(true);
    EXPECT_TRUE(rows.get("raised"));
    for (auto& record : log) { // as such a release wrote it
        Entry entry;
        Members members;
        if (record.kind != RecordKind::kEntry || !wire::decodeRow(record.payload, entry)) continue;
        if (entry.kind != EntryKind::kMembers || !wire::decode(entry.payload.value, members)) continue;
        members.shut_out = {0};
        entry.payload.value = wire::encode(members);
        record.payload = wire::encode(entry);
    }
    crash();
    clock += 2 * kSecond; // there may be others, as long as the entry is not committed
    server->tick(now(), out);
    turn();
    EXPECT_TRUE(rows.get("recovered"));
    EXPECT_FALSE(rows.get("raised"));
}

TEST_F(ServerTest, BeforeItsLevelARecoveryDoesWhatThePreviousReleaseDoes) {
    const store::Prefixed rows(kv, prefixOf(kGroup));
    crash();
    start(true);
    EXPECT_TRUE(rows.get("recovered"));
    EXPECT_FALSE(rows.get("raised")) << "members of that release would not have this row";
    rise();
    crash();
    EXPECT_FALSE(rows.get("raised")) << "the level that the group had at that entry counts";
    start(true);
    EXPECT_TRUE(rows.get("raised"));
}

TEST_F(ServerTest, AgeGoesOnAcrossACrashAndNeverBack) {
    clock += 20 * kSecond;
    ask(client, 1, "a");
    turn();
    const Age before = age();
    crash();
    EXPECT_GE(age(), Age{before.value - kIdleAgeNs});
    const u64 t = ask(client, 2, "b");
    turn();
    EXPECT_EQ(answer(t), "2");
    EXPECT_GE(age(), before);
}

// Block services ask hundreds of idle groups for garbage, for ever.
TEST_F(ServerTest, WhatServersAskOfAnIdleGroupWritesAnEntryEveryTwoMinutesOnly) {
    for (int i = 0; i < 11; i++) {
        clock += 10 * kSecond;
        ask(ClientId{0}, 0, "get");
        toLog();
        EXPECT_TRUE(writes.empty());
    }
    clock += 10 * kSecond + 1;
    ask(ClientId{0}, 0, "get");
    toLog();
    EXPECT_EQ(writes.size(), 1u);
    syncAll();
    clock += 20 * kSecond;
    ask(client, 0, "get");
    toLog();
    EXPECT_EQ(writes.size(), 1u); // a client may use the age for its next request
}

TEST_F(ServerTest, AThousandIdleMountsCauseNoCommit) {
    for (u64 mount = 1; mount <= 1000; mount++) {
        clock += 100 * kMillisecond;
        ask(ClientId{mount}, 0, "get, as idle mounts do");
        toLog();
    }
    EXPECT_TRUE(writes.empty());
}

// A client's next request begins at the age that it was told: a crash may not take it back by much.
TEST_F(ServerTest, AnAgeIsToldOnceItIsInTheLog) {
    const Age before = age();
    clock += kHour;
    auto told = [&](u64 token) -> std::optional<Age> {
        for (const auto& r : out.replies)
            if (r.token == token) return r.reply.age;
        return std::nullopt;
    };
    const u64 query = ask(client, 0, "get"), asked = ask(client, 0, "");
    EXPECT_EQ(told(query), Age{});
    toLog();
    EXPECT_EQ(told(asked), std::nullopt);
    syncAll();
    ASSERT_TRUE(told(asked));
    EXPECT_GE(told(asked)->value, before.value + kHour);
    crash();
    EXPECT_GE(age(), Age{before.value + kHour});
}

TEST_F(ServerTest, AGroupThatIsNotFormattedSaysSo) {
    net::GroupRequest r;
    r.group = skua::groupOf(ShardId{5});
    r.body.value = "get";
    server->request(now(), ++tokens, {.server = true}, std::move(r), out);
    EXPECT_EQ(answer(tokens), "Unavailable");
}

TEST_F(ServerTest, AChangeWithoutAnIdIsRefusedFromClients) {
    const u64 t = ask(client, 0, "a");
    EXPECT_EQ(answer(t), "Invalid");
}

TEST_F(ServerTest, RowsThatCannotBeWrittenStopTheGroupAndNobodyIsAnswered) {
    const u64 t = ask(client, 1, "a");
    kv.refuse(true);
    turn();
    // Its entry is committed: others, or this one after a restart, apply it. Who waits is hung up on, and asks again.
    EXPECT_EQ(std::count(out.lost.begin(), out.lost.end(), t), 1);
    EXPECT_TRUE(out.rows_refused); // the process ends, and its start replays
    EXPECT_FALSE(server->leads(kGroup));
    EXPECT_EQ(answer(ask(client, 2, "b")), "Unavailable");
    kv.refuse(false);
    crash();
    const u64 again = ask(client, 1, "a");
    turn();
    EXPECT_EQ(answer(again), "1");
}

TEST_F(ServerTest, AWriteToTheLogIsBoundedAndTheRestFollows) {
    std::vector<u64> asked;
    for (u64 i = 0; i < 10; i++) asked.push_back(ask(ClientId{10 + i}, 1, std::string(5u << 20, 'x')));
    for (int i = 0; i < 20; i++) {
        server->flush(now(), out);
        std::size_t bytes = 0;
        for (const auto& record : out.log) bytes += record.payload.size();
        EXPECT_LE(bytes, kMaxWriteBytes + 1000);
        if (out.write) writes.emplace_back(out.write, out.log);
        out.write = 0;
        out.log.clear();
        syncAll();
    }
    for (u64 t : asked) EXPECT_NE(answer(t), "none");
}

TEST_F(ServerTest, WhoRepeatsForEverWaitsWithTheLastQuestionsOnly) {
    const u64 first = ask(client, 1, "pend");
    turn();
    u64 last = 0;
    for (int i = 0; i < 100; i++) last = ask(client, 1, "pend");
    EXPECT_EQ(answer(first), "Busy");
    ask(ClientId{8}, 1, "end");
    turn();
    EXPECT_EQ(answer(last), "ended");
}

TEST_F(ServerTest, AServersRequestThatStaysPendingIsToldSo) {
    const u64 t = ask(ClientId{0}, 0, "pend");
    turn();
    EXPECT_EQ(answer(t), "OutcomeUnknown");
}

TEST_F(ServerTest, WaitingQueriesOfAGroupThatGoesDownAreAnswered) {
    const u64 w = ask(ClientId{0}, 0, "wait");
    ask(client, 1, "a");
    kv.refuse(true);
    turn();
    EXPECT_EQ(answer(w), "Unavailable");
    EXPECT_TRUE(server->anyTrouble()) << "its log must be kept";
}

TEST_F(ServerTest, AParkedQueryIsAnsweredBeforeItsAskerHangsUp) {
    const u64 w = ask(ClientId{0}, 0, "wait");
    clock += kParkNs;
    server->tick(now(), out);
    EXPECT_EQ(answer(w), "0");
}

} // namespace
} // namespace skua::raft
