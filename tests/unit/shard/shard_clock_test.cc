// What a shard does after a recovery, and after clocks that were wrong: no number is given twice, and the past stays in order.
#include "tests/unit/support/shard_content_world.h"

namespace skua::shard {
namespace {

using World = ContentWorld;

struct Proposals final : raft::Leader {
    void propose(std::string body) override { proposeAt({}, std::move(body)); }
    void proposeAt(Wall wall, std::string body) override { all.emplace_back(wall, std::move(body)); }
    void call(GroupId, std::string, u64) override {}
    void tellHost(std::string, std::string, u64) override {}
    Random& random() override { return rng; }
    std::vector<std::pair<Wall, std::string>> all;
    Random rng{1};
};

// The shard goes on with an earlier copy.
template <class Rows>
void recover(World& w, const Rows& earlier) {
    store::Transaction t(w.kv);
    const auto latest = w.kv.rows();
    for (const auto& [key, _] : latest) t.erase(key);
    for (const auto& [key, value] : earlier) t.put(key, value);
    w.shard->recovered(t);
    w.shard->raiseNumbers(t);
    ASSERT_TRUE(w.kv.write(t.writes()));
    w.restart();
}

TEST(ShardAfterRecovery, NoMessageToAnAddedShardHasTheNumberOfALostOne) {
    World w;
    w.now.level = kLevel;
    const auto earlier = w.kv.rows();
    ASSERT_TRUE(w.asServer(SetShardCount{2}));
    EXPECT_FALSE(OutboxHeads::has(w.kv, {ShardId{1}}));
    recover(w, earlier);
    ASSERT_TRUE(w.asServer(SetShardCount{2}));
    EXPECT_GE(OutboxHeads::get(w.kv, {ShardId{1}}).value_or(OutboxHead{}).last, u64{1} << 32);
}

TEST(ShardAfterRecovery, NoEditGivesAGenerationThatALostOneHad) {
    World w;
    World::Ids ids = w.reserve();
    const Attributes first = w.file(ids, "f", {1000});
    const auto edit = [&](Attributes a, int times) {
        for (int i = 0; i < times; i++) {
            const auto done = w.write(World::editOf(a, {}, a.size + 1, {World::hole(a.size, 1)}));
            EXPECT_TRUE(done) << done.error().message();
            if (done) a = done->attributes;
        }
        return a;
    };
    EXPECT_EQ(edit(first, 2).generation, Generation{3});
    for (int i = 0; i < 2; i++) {
        const auto earlier = w.kv.rows();
        const Attributes now = w.read(GetAttr{{first.inode}})->attributes.at(0).value();
        const Attributes lost = edit(now, 3);
        recover(w, earlier);
        EXPECT_LT(lost.generation, edit(now, 1).generation);
    }
    EXPECT_EQ(w.problems(), "");
}

TEST(ShardWithWrongClocks, WhatWasRemovedBySuchAClockStaysBehindWhatIsRemovedLater) {
    World w;
    World::Ids ids = w.reserve();
    const Wall right = w.now.wall;
    const auto fits = [&](const auto& op) { return w.shard->fits(w.kv, Wall{right.value + kMinute}, net::encodeRequest(op)); };
    const Attributes kept = w.file(ids, "kept", {1000});
    w.file(ids, "removed", {});
    w.now.wall.value += kDay;
    ASSERT_TRUE(w.write(Unlink{kRoot, "removed", {}, false}));
    ASSERT_TRUE(w.write(World::editOf(kept, {}, 1001, {World::hole(1000, 1)})));
    EXPECT_TRUE(w.shard->fits(w.kv, right, {}));
    EXPECT_FALSE(fits(Unlink{kRoot, "removed", {}, false}));
    EXPECT_FALSE(fits(RenameHere{kRoot, "kept", kRoot, "removed", {}, false, false}));
    EXPECT_TRUE(fits(Unlink{kRoot, "kept", {}, false}));
    EXPECT_TRUE(fits(World::editOf(kept, {}, 10, {}))) << "nothing was replaced yet";
    SetContent whole;
    whole.inode = kept.inode;
    EXPECT_TRUE(fits(whole));
    whole.reservation = ids.reservation;
    whole.content = World::inlineOf(ids.content(), "x");
    ASSERT_TRUE(w.write(whole));
    EXPECT_FALSE(fits(whole));
}

TEST(ShardWithWrongClocks, WhatIsRemovedLaterEndsThoughMoreThanThatWasPurgedAlready) {
    World w;
    World::Ids ids = w.reserve();
    w.file(ids, "early", {1000});
    w.file(ids, "late", {1000});
    const auto past = [&] { return w.read(ListPast{kRoot, {}, {}, 100})->entries.size(); };
    const Wall right = w.now.wall;
    w.pass(100 * kDay);
    ASSERT_TRUE(w.write(Unlink{kRoot, "early", {}, false}));
    w.pass(300 * kDay);
    w.purge();
    ASSERT_EQ(past(), 0u);
    w.now.wall = Wall{right.value + kMinute};
    ASSERT_TRUE(w.write(Unlink{kRoot, "late", {}, false}));
    EXPECT_EQ(past(), 1u);
    w.pass(8 * kDay);
    w.purge();
    EXPECT_EQ(past(), 0u);
}

TEST(ShardWithWrongClocks, WhileTheTimeIsNotSureGarbageIsCollectedAndNoRetentionEnds) {
    World w;
    World::Ids ids = w.reserve();
    w.file(ids, "f", {1000});
    ASSERT_TRUE(w.write(Unlink{kRoot, "f", {}, false}));
    w.pass(8 * kDay); // retention is over by the clock; the reservation's time by age
    Proposals leader;
    w.shard->started(w.kv, w.now, leader);
    raft::Time unsure = w.now;
    unsure.sure = false;
    w.shard->lead(w.kv, unsure, leader);
    EXPECT_TRUE(leader.all.empty()) << "members of release 7b0b4ae would remember the early time of such an entry";
    unsure.level = levelFor(Feature::kEarlierWall);
    unsure.age.value += kSecond;
    w.shard->lead(w.kv, unsure, leader);
    ASSERT_EQ(leader.all.size(), 1u);
    const auto purge = [&](Wall wall, const std::string& body) {
        store::Transaction t(w.kv);
        raft::Outcome outcome;
        w.shard->apply(t, {wall, w.now.age}, {{}, {}, true, true, body}, outcome);
        EXPECT_TRUE(w.kv.write(t.writes()));
    };
    const std::size_t before = w.kv.size();
    for (int i = 0; i < 10; i++) purge(leader.all[0].first, leader.all[0].second);
    EXPECT_LT(w.kv.size(), before);
    EXPECT_EQ(w.read(ListPast{kRoot, {}, {}, 100})->entries.size(), 1u);
    w.purge();
    EXPECT_EQ(w.read(ListPast{kRoot, {}, {}, 100})->entries.size(), 0u);
}

} // namespace
} // namespace skua::shard
