// `skua admin fsck`: what crosses shards is found, and what only changed while it was looked at is not.
#include "client/admin/check/fsck.h"
#include <gtest/gtest.h>
#include <algorithm>
#include "client/admin/check/fsck_join.h"
#include "shard/names/entries.h"
#include "tests/unit/support/client_world.h"

namespace skua::admin {
namespace {

// A small tree of facts: root / a (directory on another shard) / f, f also in the root; a past name of f.
const InodeId kA = InodeId::make(InodeType::kDirectory, 5, ShardId{1}), kB = InodeId::make(InodeType::kDirectory, 6, ShardId{2}),
              kF = InodeId::make(InodeType::kFile, 7, ShardId{1});
std::string inode(InodeId i, int nlink, int pins, InodeId parent = {}, bool closed = false) {
    return "inode " + std::to_string(i.value) + " " + std::to_string(nlink) + " " + std::to_string(pins) + " " +
           std::to_string(parent.value) + (closed ? " 1" : " 0");
}
std::string name(const char* kind, InodeId dir, InodeId target) {
    return std::string(kind) + " " + std::to_string(dir.value) + " " + std::to_string(target.value);
}
const std::vector<std::string> kSound{
    inode(kRoot, 3, 0, kRoot), inode(kA, 3, 0, kRoot),   inode(kB, 2, 0, kA),   inode(kF, 2, 1),      name("entry", kRoot, kA),
    name("entry", kA, kB),     name("entry", kRoot, kF), name("entry", kA, kF), name("past", kB, kF), "busy 1",
};

Findings findingsOf(std::vector<std::string> facts, bool backwards = false) {
    FsckJoin join;
    if (backwards) std::reverse(facts.begin(), facts.end());
    for (const auto& f : facts) EXPECT_TRUE(join.take(f)) << f;
    return join.findings();
}
// The one finding when `from` is replaced by `to` ("": left out).
std::string after(const std::string& from, const std::string& to) {
    auto facts = kSound;
    auto at = std::find(facts.begin(), facts.end(), from);
    EXPECT_NE(at, facts.end());
    if (to.empty()) facts.erase(at);
    else *at = to;
    std::string all;
    EXPECT_EQ(findingsOf(facts), findingsOf(facts, true)) << "the order of the facts matters";
    for (const auto& [_, words] : findingsOf(facts)) all += words + "; ";
    return all;
}

TEST(Fsck, ASoundTreeHasNoFindingsInWhateverOrderItIsTold) {
    EXPECT_EQ(findingsOf(kSound), Findings{});
    EXPECT_EQ(findingsOf(kSound, true), Findings{});
}

TEST(Fsck, EveryWayInWhichShardsMayDisagreeIsFound) {
    EXPECT_NE(after(inode(kF, 2, 1), inode(kF, 3, 1)).find("has 3 links and 2 names"), std::string::npos);
    EXPECT_NE(after(inode(kF, 2, 1), inode(kF, 2, 0)).find("has 0 pins and 1 past entries"), std::string::npos);
    EXPECT_NE(after(inode(kF, 2, 1), "").find("which is not there"), std::string::npos);
    EXPECT_NE(after(inode(kA, 3, 0, kRoot), inode(kA, 2, 0, kRoot)).find("has 2 links and 1 subdirectories"), std::string::npos);
    EXPECT_NE(after(name("entry", kRoot, kA), "").find("has 0 names"), std::string::npos);
    EXPECT_NE(after(inode(kB, 2, 0, kA), inode(kB, 2, 0, kRoot)).find("its parent is"), std::string::npos);
    EXPECT_NE(after(inode(kA, 3, 0, kRoot), inode(kA, 3, 0, kRoot, true)).find("which is removed, has 1 names"),
              std::string::npos);
    const std::string circle = after(inode(kA, 3, 0, kRoot), inode(kA, 3, 0, kB));
    EXPECT_NE(circle.find("directory " + std::to_string(kA.value) + " does not lead up to the root"), std::string::npos)
        << circle;
    EXPECT_NE(circle.find("directory " + std::to_string(kB.value) + " does not lead up to the root"), std::string::npos)
        << circle;
}

TEST(Fsck, WhatChangedBetweenTwoLooksIsNoProblem) {
    auto one = kSound, two = kSound, three = kSound;
    *std::find(one.begin(), one.end(), inode(kF, 2, 1)) = inode(kF, 3, 1); // a link is being made
    *std::find(two.begin(), two.end(), inode(kF, 2, 1)) = inode(kF, 1, 1); // one is being removed
    Findings suspicious = findingsOf(one);
    EXPECT_EQ(suspicious.size(), 1u);
    keepCommon(suspicious, findingsOf(two));
    EXPECT_TRUE(suspicious.empty());
    // The same difference again and again stays, whatever else happens to the inode.
    suspicious = findingsOf(one);
    three.push_back(name("entry", kB, kF));
    *std::find(three.begin(), three.end(), inode(kF, 2, 1)) = inode(kF, 4, 1);
    keepCommon(suspicious, findingsOf(three));
    ASSERT_EQ(suspicious.size(), 1u);
    EXPECT_NE(suspicious.begin()->second.find("has 4 links and 3 names"), std::string::npos);
}

TEST(Fsck, WhatIsNoFactIsRefused) {
    FsckJoin join;
    for (const char* fact : {"", "inode", "inode 1 2", "inode 1 2 3 4 5 6", "entry 1", "entry 1 x", "entry  1 2", "nonsense 1 2"})
        EXPECT_FALSE(join.take(fact)) << fact;
}

// --- whole, against real shards and a real coordinator that are damaged, or at work ------------------------------------

constexpr TxnId kTxn{4711};
const GroupId kShard0 = groupOf(ShardId{0});

// In the root, which lives on shard 0: held free by kTxn; none: the lock is gone.
void lock(test::World& w, const std::string& name, bool locked = true) {
    w.cluster.damage(kShard0, [&](store::Transaction& t) {
        const auto key = shard::entries::keyOf(kRoot, name);
        if (locked) shard::Entries::put(t, key, {{}, {}, kTxn});
        else shard::Entries::erase(t, key);
    });
}
Fsck check(test::World& w) {
    const auto done = w.run(fsck(w.client));
    EXPECT_TRUE(done) << done.error().message();
    return done ? *done : Fsck{};
}
std::string problemsOf(test::World& w) {
    std::string all;
    for (const auto& problem : check(w).problems) all += problem + "; ";
    return all;
}

TEST(Fsck, ALockThatOutlivesItsTransactionIsAProblem) {
    test::World w;
    ASSERT_TRUE(w.put("/f", "x"));
    EXPECT_EQ(problemsOf(w), "");
    lock(w, "a name");
    w.cluster.damage(kShard0, [&](store::Transaction& t) {
        shard::PastEntries::put(t, shard::entries::pastKeyOf(kRoot, "old", Wall{5}), {kRoot, {}, {}, {}, kTxn});
    });
    const std::string problems = problemsOf(w);
    EXPECT_NE(problems.find("the name 'a name' in directory " + std::to_string(kRoot.value) +
                            " is locked by transaction 4711, which has ended; "),
              std::string::npos)
        << problems;
    EXPECT_NE(problems.find("the past name old in directory"), std::string::npos) << problems;
}

TEST(Fsck, ALockOfATransactionThatRunsIsNoProblem) {
    test::World w;
    lock(w, "n");
    w.cluster.damage(kCoordinatorGroup, [](store::Transaction& t) { cdc::Txns::put(t, {kTxn}, {}); });
    EXPECT_EQ(problemsOf(w), "");
}

TEST(Fsck, ALockThatGoesWhileItsTransactionEndsIsNoProblem) {
    test::World w;
    lock(w, "n");
    w.transport.before = [&](const std::string& name) { // seen in the first look, and gone in the second
        if (name == "Check" && w.transport.asked[name] == 4) lock(w, "n", false);
    };
    EXPECT_EQ(problemsOf(w), "");
    EXPECT_GE(w.transport.asked["Check"], 6u);
}

// Totals of more rows than are counted at once.
void fill(test::World& w, i64 off = 0) {
    constexpr u32 kBlocks = 6'000;
    w.cluster.damage(kShard0, [&](store::Transaction& t) {
        for (u32 n = 0; n < kBlocks; n++)
            shard::Garbage::put(t, {BlockServiceId{1}, BlockId{ContentId{1u << 20}, ReservationId{1}, n}}, {});
        auto totals = shard::Totals::get(t, {}).value_or(shard::TotalsRow{});
        totals.garbage_blocks = kBlocks + off;
        shard::Totals::put(t, {}, totals);
    });
}
void touchRoot(test::World& w) {
    shard::SetAttr touch;
    touch.inode = kRoot;
    touch.mtime_now = true;
    EXPECT_TRUE(w.cluster.ask(kShard0, ClientId{5}, touch));
}

TEST(Fsck, TotalsThatAreNotTheSumOfTheRowsAreAProblem) {
    test::World w;
    ASSERT_TRUE(w.put("/f", "four"));
    fill(w);
    EXPECT_EQ(problemsOf(w), "");
    fill(w, 1);
    const std::string problems = problemsOf(w);
    EXPECT_TRUE(problems.starts_with("shard 0: totals say {")) << problems;
    EXPECT_NE(problems.find("garbage_blocks: 6001}, there are {"), std::string::npos) << problems;
}

TEST(Fsck, TotalsThatChangeWhileTheyAreCountedAreCountedAgain) {
    test::World w;
    fill(w, 1);
    w.transport.before = [&](const std::string& name) {
        if (name == "CheckTotals" && w.transport.asked[name] <= 2) touchRoot(w);
    };
    const Fsck found = check(w);
    EXPECT_EQ(found.problems.size(), 1u);
    EXPECT_TRUE(found.unjudged.empty());
}

TEST(Fsck, TotalsOfAShardThatIsAlwaysBusyAreNotJudged) {
    for (const bool restarts : {false, true}) { // another leader may have counted as many changes
        test::World w;
        fill(w, 1);
        w.transport.before = [&](const std::string& name) {
            if (name != "CheckTotals") return;
            if (restarts) w.cluster.restart(kShard0);
            else touchRoot(w);
        };
        const Fsck found = check(w);
        EXPECT_TRUE(found.problems.empty()) << *found.problems.begin();
        EXPECT_EQ(found.unjudged, std::set<std::string>{"the totals of shard 0: the shard is too busy"});
    }
}

TEST(Fsck, SmallShardsAreJudgedHoweverBusyTheyAre) {
    test::World w;
    w.transport.before = [&](const std::string&) { touchRoot(w); };
    const Fsck found = check(w);
    EXPECT_TRUE(found.problems.empty()) << *found.problems.begin();
    EXPECT_TRUE(found.unjudged.empty()) << *found.unjudged.begin();
}

TEST(Fsck, WhatTheRegistryAndTheCoordinatorSayOfThemselvesIsTold) {
    test::World w;
    w.transport.registry_check.problems = {"disk 3 is on a server that is not there"};
    w.cluster.damage(kCoordinatorGroup, [](store::Transaction& t) { cdc::Names::put(t, {kRoot, "n", kTxn}, {}); });
    EXPECT_EQ(problemsOf(w),
              "coordinator: name \"n\" is kept by txn 4711, which has ended; "
              "registry: disk 3 is on a server that is not there; ");
}

TEST(Fsck, ServersOfAnOlderReleaseAreNoProblemAndItIsSaid) {
    test::World w;
    lock(w, "n");
    for (const auto& [group, tag] : {std::pair{kRegistryGroup, registry::Check::kTag},
                                     {kCoordinatorGroup, cdc::Check::kTag},
                                     {kShard0, shard::CheckTotals::kTag}})
        w.transport.unknown.insert({group, tag});
    const Fsck found = check(w);
    EXPECT_TRUE(found.problems.empty()) << *found.problems.begin();
    EXPECT_EQ(found.unjudged.size(), 3u);
}

} // namespace
} // namespace skua::admin
