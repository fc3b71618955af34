// Watches and leases: the shard's side, and that a client's tree decides as the shard does.
#include "shard/sharing/leases.h"
#include "client/meta/lease_wishes.h"
#include "client/meta/leased_tree.h"
#include "core/data/generation.h"
#include "tests/unit/support/shard_harness.h"

namespace skua::shard {
namespace {

struct Watched : ::testing::Test {
    Watched() { w.level = kLevel; }
    Watch::Reply poll(ClientId client) {
        const auto reply = w.ask(shard, Watch{cursors[client]}, client);
        cursors[client] = reply->cursor;
        return *reply;
    }
    void touch(InodeId inode) {
        SetAttr set;
        set.inode = inode;
        EXPECT_TRUE(w.ask(shard, set));
    }
    World w;
    const ShardId shard;
    std::map<ClientId, u64> cursors;
};

TEST_F(Watched, AClientHearsOnlyOfOthersChangesToWhatItHasLookedAt) {
    const InodeId seen = w.file(kRoot, "seen"), unseen = w.file(kRoot, "unseen");
    EXPECT_TRUE(poll(kAlice).gap && poll(kBob).gap);
    for (const ClientId client : {kAlice, kBob}) EXPECT_TRUE(w.ask(shard, Lookup{kRoot, "seen"}, client));
    touch(seen);
    touch(unseen);
    EXPECT_EQ(poll(kBob).notices, (std::vector<Notice>{{NoticeKind::kBareInode, seen, {}, {}}}));
    EXPECT_TRUE(w.ask(shard, Unlink{kRoot, "seen", {}, false}));
    EXPECT_EQ(poll(kBob).notices.back(), (Notice{NoticeKind::kName, kRoot, "seen", {}}));
    EXPECT_TRUE(poll(kAlice).notices.empty());
}

TEST_F(Watched, ALostReplyAndANewLeaderAreReportedAsGaps) {
    (void)poll(kBob);
    EXPECT_TRUE(w.ask(shard, GetAttr{{kRoot}}, kBob));
    touch(kRoot);
    EXPECT_TRUE(w.ask(shard, Watch{cursors[kBob]}, kBob));
    EXPECT_TRUE(poll(kBob).gap);
    EXPECT_FALSE(poll(kBob).gap);
    w.changeLeader(shard);
    EXPECT_TRUE(poll(kBob).gap);
}

TEST(Watchers, OverflowsAreReportedAsGaps) {
    Watchers watchers;
    Watch::Reply last;
    const auto gap = [&] { return (last = watchers.poll(kBob, {last.cursor}, {}, true).value().value()).gap; };
    EXPECT_TRUE(gap());
    for (u64 n = 0; n <= Watchers::kMostNotices; n++) watchers.tell(kBob, {NoticeKind::kInode, InodeId{n}, {}, {}});
    EXPECT_TRUE(gap());
    EXPECT_FALSE(gap());
    for (u64 n = 0; n < Watchers::kMostLooks; n++) watchers.looked(kBob, InodeId{n});
    EXPECT_TRUE(gap());
}

TEST_F(Watched, AThousandIdleWatchersChangeNoRow) {
    const auto before = w.kv(shard).rows();
    for (int round = 0; round < 10; round++) {
        for (u64 client = 1; client <= 1000; client++) EXPECT_EQ(poll(ClientId{client}).gap, round == 0);
        w.advance(8 * kSecond);
    }
    EXPECT_TRUE(w.kv(shard).rows() == before);
}

struct Leased : Watched {
    Leased() {
        (void)poll(kAlice);
        const auto made = w.ask(shard, MakeDirHere{kRoot, "d", ids.reservation, dir, 0755, 0, 0, dir.value});
        EXPECT_TRUE(made->leased);
        tree.lease(made->attributes);
    }
    Decision link(const std::string& name) { return {{}, Symlink{dir, name, ids.reservation, ids.special(), "x", 0, 0}}; }
    Result<Done> commit(u64 number, std::vector<Decision> decisions, ClientId client = kAlice) {
        return w.ask(shard, CommitBatch{dir.value, number, std::move(decisions)}, client);
    }
    Code visit() { return w.ask(shard, ReadDir{dir, 0, 10}, kBob).code(); }

    World::Ids ids = w.reserve(shard, 10'000);
    const InodeId dir = ids.directory();
    client::LeasedTree tree;
};

TEST_F(Leased, OthersWaitUntilTheHolderHasReturnedTheLease) {
    EXPECT_EQ(visit(), Code::Busy);
    EXPECT_EQ(w.ask(shard, RemoveDirHere{kRoot, "d"}, kBob).code(), Code::Busy);
    EXPECT_EQ(w.step(1, 0, LockEntry{dir, "a", {}, true}).code(), Code::Busy);
    EXPECT_TRUE(w.ask(shard, Lookup{kRoot, "d"}, kBob)) << "the parent can be listed";
    EXPECT_EQ(poll(kAlice).notices, (std::vector<Notice>{{NoticeKind::kRecall, dir, {}, {}}}));
    EXPECT_TRUE(commit(1, {link("a"), {{}, ReturnLease{dir}}}));
    EXPECT_TRUE(w.ask(shard, Lookup{dir, "a"}, kBob));
    EXPECT_EQ(commit(2, {link("b")}).code(), Code::NotPermitted);
}

TEST_F(Leased, AnExpiredLeaseEndsOnlyWhenAnotherClientNeedsTheDirectory) {
    w.advance(10 * kMinute);
    EXPECT_TRUE(commit(1, {link("a")}));
    EXPECT_TRUE(w.ask(shard, EndLeases{dir.value}, kBob)); // it is not Bob's to end
    for (int round = 0; round < 3; round++) {
        EXPECT_EQ(visit(), Code::Busy);
        w.advance(leases::kSessionLives / 2);
    }
    EXPECT_EQ(visit(), Code::Ok);
    EXPECT_EQ(commit(2, {link("b")}).code(), Code::LockLost);
    EXPECT_FALSE(w.ask(shard, MakeDirHere{kRoot, "e", ids.reservation, ids.directory(), 0755, 0, 0, dir.value})->leased);
}

TEST_F(Leased, BatchesAreAppliedOnceWholeAndInOrder) {
    const Decision first = link("a"), remove{{}, Unlink{dir, "a", {}, false}};
    EXPECT_EQ(commit(2, {first}).code(), Code::Invalid);
    EXPECT_EQ(commit(1, {first}, kBob).code(), Code::LockLost);
    EXPECT_TRUE(commit(1, {first}));
    EXPECT_TRUE(commit(1, {first}));
    EXPECT_EQ(commit(2, {link("b"), link("a")}).code(), Code::Exists);
    EXPECT_TRUE(w.named(dir, "b").none());
    EXPECT_EQ(commit(2, {remove, link("a"), remove}).code(), Code::Invalid) << "two past versions would have one key";
}

TEST_F(Leased, ARecoveryEndsAllLeases) {
    const auto rows = w.kv(shard).rows();
    w.goBack(shard, rows);
    EXPECT_EQ(commit(1, {link("a")}).code(), Code::LockLost);
}

TEST_F(Leased, TheTreeDecidesRandomOperationsAsTheShardDoes) {
    Random random(1);
    std::vector<InodeId> dirs{dir};
    u64 batches = 0;
    const auto both = [&](const auto& op) {
        const Wall at{1 + random.below(kDay)}; // the client's clock may be anything
        const auto local = tree.decide(op, at);
        if (!local) return;
        ASSERT_EQ(commit(batches + 1, {{at, op}}).code(), local->code()) << op.kName;
        batches += local->has_value();
    };
    for (int step = 0; step < 1500 && !HasFailure(); step++) {
        std::erase_if(dirs, [&](InodeId d) { return !tree.leased(d); });
        const InodeId here = dirs[random.below(dirs.size())], there = dirs[random.below(dirs.size())];
        const std::string name = std::to_string(random.below(3)), other = std::to_string(random.below(3));
        const InodeId named = w.named(here, name);
        switch (random.below(9)) {
            case 0: both(w.commitOf(here, name, other)); break;
            case 1: both(Symlink{here, name, ids.reservation, ids.special(), other, 1, 2}); break;
            case 2:
                if (dirs.size() < 6)
                    both(MakeDirHere{here, name, ids.reservation, dirs.emplace_back(ids.directory()), 0750, 3, 4, dir.value});
                break;
            case 3: both(RemoveDirHere{here, name}); break;
            case 4: both(Unlink{here, name, {}, false}); break;
            case 5: both(RenameHere{here, name, there, other, {}, random.oneIn(4), false}); break;
            case 6: both(LinkHere{named, there, other}); break;
            case 7: both(SetAttr{named, 0640, 7, {}, Wall{5}, {}, false, random.oneIn(2)}); break;
            default:
                if (named.isFile())
                    both(EditContent{named, {}, w.attributes(named).value().content, kFirstGeneration, 3, Bytes{"new"}, {}, {}});
        }
        const ReadDir list{here, 0, 10};
        const auto same = [](const DirEntry& a, const DirEntry& b) { return a.cookie == b.cookie && a.inode == b.inode; };
        EXPECT_TRUE(std::ranges::equal(tree.answer(list).value()->entries, w.ask(shard, list)->entries, same)) << step;
        for (const InodeId inode : {here, there, named, w.named(here, name), w.named(there, other)})
            if (const auto local = tree.answer(GetAttr{{inode}}))
                EXPECT_TRUE((*local)->attributes[0] == w.attributes(inode)) << step;
    }
    EXPECT_GT(batches, 300u);
}

// A directory that the coordinator has made, and that Alice is about to lease.
struct Taken : Watched {
    Result<TakeLease::Reply> take(InodeId what) {
        auto reply = w.ask(shard, TakeLease{what, token.value, begun ? ReservationId{} : ids.reservation});
        begun = begun || reply;
        if (reply) tree.take(reply->attributes);
        return reply;
    }
    // Returns how many names it has read.
    std::size_t learn(InodeId where, const std::string& name) {
        const auto slice = tree.missing(where, name);
        if (!slice) return 0;
        const auto names = w.ask(shard, LeasedNames{where, token.value, slice->first_hash, slice->last_hash}).value().names;
        tree.learn(*slice, names);
        return names.size();
    }
    Result<Done> commit(std::vector<Decision> decisions) { return w.ask(shard, CommitBatch{token.value, ++batches, decisions}); }

    World::Ids ids = w.reserve(shard, 10'000);
    const InodeId token = ids.directory(), dir = w.directory(kRoot, "old");
    client::LeasedTree tree;
    bool begun = false;
    u64 batches = 0;
};

TEST_F(Taken, OthersWaitForTheNamesButNotForFilesThatTheyHaveOpen) {
    const InodeId file = w.file(dir, "f");
    ASSERT_TRUE(take(dir));
    EXPECT_TRUE(w.ask(shard, Open{file}, kBob));
    EXPECT_EQ(w.ask(shard, OpenNamed{dir, "f", file}, kBob).code(), Code::Busy);
    EXPECT_EQ(w.ask(shard, Hold{{dir}, {}, false}, kBob).code(), Code::Busy);
    EXPECT_EQ(w.ask(shard, ListPast{dir, "", {}, 10}, kBob).code(), Code::Busy);
    EXPECT_EQ(w.step(w.nextTxn(), 0, LockEntry{dir, "a", {}, true}).code(), Code::Busy);
    EXPECT_TRUE(commit({{{}, Unlink{dir, "f", {}, false}}, {{}, ReturnLease{dir}}}));
    EXPECT_EQ(w.ask(shard, Versions{dir, "f"}, kBob)->entries.at(0).inode, file);
    EXPECT_EQ(w.ask(shard, LeasedNames{dir, token.value, 0, ~u64{0}}).code(), Code::LockLost);
}

TEST_F(Taken, ADirectoryThatOthersUseIsNotLeased) {
    EXPECT_TRUE(w.ask(shard, ReadDir{dir, 0, 10}, kBob));
    EXPECT_EQ(take(dir).code(), Code::Conflict);
    w.advance(Visitors::kLately);
    ASSERT_TRUE(take(dir));
    EXPECT_EQ(w.ask(shard, ReadDir{dir, 0, 10}, kBob).code(), Code::Busy);
    EXPECT_TRUE(commit({{{}, ReturnLease{dir}}}));
    w.advance(Visitors::kAfterRecall / 2);
    EXPECT_EQ(take(dir).code(), Code::Conflict) << "it was recalled lately";
    w.advance(Visitors::kAfterRecall / 2);
    EXPECT_TRUE(commit({}));
    EXPECT_TRUE(take(dir));
}

TEST_F(Taken, NoLeaseIsGrantedWhereTheHolderCouldDecideWrongly) {
    const InodeId limited = w.directory(kRoot, "quota"), labelled = w.directory(kRoot, "xattr"),
                  held = w.directory(kRoot, "held");
    Policy policy;
    policy.quota_root = limited;
    EXPECT_TRUE(w.ask(shard, SetPolicy{limited, policy, policy}));
    EXPECT_TRUE(w.ask(shard, SetXattr{labelled, {"user.a", {"b"}}, XattrMode::kAny}));
    EXPECT_TRUE(w.ask(shard, Hold{{held}, {}, false}, kBob));
    for (const InodeId refused : {kRoot, limited, labelled, held}) EXPECT_EQ(take(refused).code(), Code::Conflict);
    ASSERT_TRUE(take(dir));
    EXPECT_EQ(w.ask(shard, TakeLease{dir, ids.directory().value, ids.reservation}).code(), Code::Conflict)
        << "by a second session";
    EXPECT_TRUE(w.ask(shard, EndLeases{token.value}));
    EXPECT_EQ(take(dir).code(), Code::LockLost);
    EXPECT_FALSE(w.ask(shard, TakeLease{dir, token.value, ids.reservation})) << "no token is used twice";
}

TEST_F(Taken, NoLeaseIsGrantedBelowLevel7) {
    w.level = 6;
    EXPECT_EQ(take(dir).code(), Code::NotSupported);
}

TEST_F(Taken, TheHolderDecidesNothingAboutLockedNamesOrFilesOfOtherShards) {
    const InodeId empty = w.directory(dir, "empty"), file = w.file(dir, "moving");
    const u64 txn = w.nextTxn();
    EXPECT_TRUE(w.step(txn, 0, LockEntry{dir, "moving", file, false}));
    EXPECT_TRUE(w.step(txn, 1, LockEntry{empty, "coming", {}, true}));
    ASSERT_TRUE(take(dir) && take(empty));
    EXPECT_FALSE(tree.answer(Lookup{dir, "free"})) << "it has not read the names yet";
    learn(dir, "");
    EXPECT_FALSE(tree.decide(RemoveDirHere{dir, "empty"}, Wall{1}));
    learn(empty, "");
    EXPECT_EQ(tree.answer(Lookup{dir, "free"})->code(), Code::NotFound);
    EXPECT_FALSE(tree.decide(Unlink{dir, "moving", {}, false}, Wall{1}));
    EXPECT_FALSE(tree.decide(w.commitOf(empty, "coming", "x"), Wall{1}));
    EXPECT_FALSE(tree.decide(RemoveDirHere{dir, "empty"}, Wall{1}));

    tree.release(dir);
    tree.take(*w.attributes(dir));
    tree.learn(*tree.missing(dir, "far"), {{"far", InodeId::make(InodeType::kFile, 5, ShardId{1})}});
    EXPECT_FALSE(tree.decide(Unlink{dir, "far", {}, false}, Wall{1}));
}

TEST_F(Taken, LateNamesDoNotUndoDecisions) {
    const InodeId file = w.file(dir, "f");
    ASSERT_TRUE(take(dir));
    const auto slice = *tree.missing(dir, "f");
    learn(dir, "f");
    EXPECT_TRUE(*tree.decide(Unlink{dir, "f", {}, false}, Wall{1}));
    tree.learn(slice, {{"f", file}});
    EXPECT_EQ(tree.answer(Lookup{dir, "f"})->code(), Code::NotFound);
    tree.release(dir);
    ASSERT_TRUE(take(dir));
    tree.learn(slice, {});
    EXPECT_TRUE(tree.missing(dir, "f")) << "they were read under the earlier lease";
}

TEST_F(Taken, TheTreeDecidesInALargeDirectoryAsTheShardDoesWithoutReadingIt) {
    constexpr u64 kNames = 1'500;
    InodeId file;
    for (u64 n = 0; n < kNames; n++) { // two names for each file
        if (n % 2 == 1) EXPECT_TRUE(w.ask(shard, LinkHere{file, dir, std::to_string(n)}));
        else file = w.ask(shard, Symlink{dir, std::to_string(n), ids.reservation, ids.special(), "x", 0, 0})->attributes.inode;
    }
    ASSERT_TRUE(take(dir));
    EXPECT_LT(learn(dir, "0"), kNames / 3);
    Random random(1);
    u64 decided = 0;
    const auto both = [&](const auto& op) {
        const Wall at{1 + random.below(kDay)};
        const auto local = tree.decide(op, at);
        ASSERT_TRUE(local) << op.kName;
        ASSERT_EQ(commit({{at, op}}).code(), local->code()) << op.kName;
        batches -= !*local;
        decided += local->has_value();
    };
    for (int step = 0; step < 400 && !HasFailure(); step++) {
        const u64 n = random.below(2 * kNames);
        const std::string name = std::to_string(n), other = std::to_string(random.oneIn(2) ? n ^ 1 : random.below(kNames));
        learn(dir, name);
        learn(dir, other);
        if (step % 3 == 0) both(Unlink{dir, name, {}, false});
        else if (step % 3 == 1) both(RenameHere{dir, name, dir, other, {}, random.oneIn(4), false});
        else both(Symlink{dir, name, ids.reservation, ids.special(), "y", 0, 0});
        EXPECT_TRUE((*tree.answer(GetAttr{{dir}}))->attributes[0] == w.attributes(dir)) << step;
    }
    EXPECT_GT(decided, 150u);
}

TEST(LeaseWishes, OnlyABurstAsksAndNotWhileAnUnansweredRequestMayArrive) {
    using client::LeaseWishes;
    LeaseWishes wishes;
    const InodeId dir{1};
    Monotonic now{kHour};
    const auto asks = [&](u64 pause) {
        u64 count = 0;
        for (u64 n = 0; n < LeaseWishes::kBurst; n++, now.value += pause) {
            wishes.changed(now);
            count += wishes.ask(dir, now);
        }
        now.value += LeaseWishes::kAskAgainAfter;
        return count;
    };
    EXPECT_EQ(asks(kSecond), 0u);
    EXPECT_EQ(asks(kMillisecond), 1u);
    wishes.unanswered(now);
    EXPECT_EQ(asks(kMillisecond), 0u);
    now.value += LeaseWishes::kMayArriveFor;
    EXPECT_EQ(asks(kMillisecond), 1u);
}

TEST_F(Watched, AnOpenLeavesOutOnlyTheBytesThatTheClientHas) {
    const InodeId file = w.file(kRoot, "f", "old");
    const Attributes before = *w.attributes(file);
    const OpenNamed open{kRoot, "f", file, ContentVersion{before.content, before.generation}};
    EXPECT_TRUE(w.ask(shard, open)->as_known && !w.ask(shard, open)->inline_bytes);
    EXPECT_TRUE(w.ask(shard, EditContent{file, {}, before.content, before.generation, 3, Bytes{"new"}, {}, {}}));
    EXPECT_FALSE(w.ask(shard, open)->as_known);
    EXPECT_EQ(w.ask(shard, open)->inline_bytes.value().value, "new");
}

} // namespace
} // namespace skua::shard
