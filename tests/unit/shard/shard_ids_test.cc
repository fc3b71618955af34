// What a shard promises about its ids when it has given more reservations than 32 bits can count.
#include <algorithm>
#include "shard/content/reservations.h"
#include "tests/unit/support/shard_content_world.h"

namespace skua::shard {
namespace {

struct ManyReservations : testing::Test {
    ContentWorld w;

    void given(u32 reservations) {
        store::Transaction t(w.kv);
        Counters::put(t, {}, {reservations, 500});
        w.kv.write(t.writes());
    }
    void TearDown() override { EXPECT_EQ(w.problems(), ""); }
};

TEST_F(ManyReservations, EndWithAWordOfAdviceBeforeTheLevelRises) {
    given(0xFFFFFFFC);
    EXPECT_EQ(w.reserve().reservation.value, 0xFFFFFFFD);
    const auto refused = w.write(ReserveIds{10});
    EXPECT_EQ(refused.code(), Code::NoSpace);
    EXPECT_NE(refused.error().detail.find("`skua admin upgrade`"), std::string::npos) << refused.error().detail;
}

// Its members may be of either release: what is in the log has one effect.
TEST_F(ManyReservations, AreAppliedAsByRelease2BeforeTheLevelRises) {
    given(0xFFFFFFFD);
    EXPECT_EQ(w.write(ReserveIds{10}, 1, false, false, false)->reservation.value, 0xFFFFFFFE);
    given(~0u);
    const auto refused = w.write(ReserveIds{10}, 1, false, false, false);
    EXPECT_EQ(refused.error(), Error(Code::NoSpace, "this shard has given all its ids"));
}

TEST_F(ManyReservations, GoOnFromLevel3On) {
    w.now.level = 3;
    for (const u32 before : {0xFFFFFFFCu, 0xFFFFFFFDu, ~0u}) {
        given(before);
        ContentWorld::Ids last = w.reserve(), next = w.reserve();
        EXPECT_GT(next.reservation, last.reservation);
        EXPECT_GT(next.reservation.value, 1ull << 32);
        EXPECT_TRUE(w.write(KeepReservation{{last.reservation, next.reservation}})->gone.empty());
    }
}

TEST_F(ManyReservations, GiveBlocksThatAreKeptReadAndErasedLikeOthers) {
    w.now.level = 3;
    given(~0u);
    ContentWorld::Ids ids = w.reserve();
    const Attributes a = w.file(ids, "f", {1000, 70'000}, kWide);
    const auto opened = w.read(Open{a.inode});
    ASSERT_EQ(opened->spans.size(), 2u);
    const BlockId here = opened->spans[0].blocks[0].id, never{a.content, ids.reservation, 77};
    EXPECT_EQ(here.reservation, ids.reservation);
    const BlockId not_yet{a.content, reservations::calledAfter(1ull << 40), 0};
    EXPECT_EQ(w.fates({1}, {here, never, not_yet}), (std::vector{FateOf::kKeep, FateOf::kKeep, FateOf::kKeep}));
    w.pass(2 * kHour);
    w.purge();
    EXPECT_EQ(w.fates({1}, {here, never, not_yet}), (std::vector{FateOf::kReferenced, FateOf::kDead, FateOf::kKeep}));
    EXPECT_EQ(w.write(KeepReservation{{ids.reservation}})->gone, std::vector{ids.reservation});
    EXPECT_FALSE(Used::has(w.kv, {ids.reservation, a.content, 0}));

    ASSERT_TRUE(w.write(Unlink{kRoot, "f", {}, false}));
    w.pass(30 * kDay);
    w.purge();
    const std::vector<BlockId> garbage = w.garbage(1);
    EXPECT_EQ(garbage.size(), 2u);
    ASSERT_TRUE(w.asServer(DoneGarbage{{1}, garbage}));
    EXPECT_TRUE(w.garbage(1).empty());
}

// The lost part of the log may have given some.
TEST_F(ManyReservations, AreNotGivenTwiceAfterARecovery) {
    w.now.level = 3;
    given(~0u - 5);
    std::vector<ReservationId> lost;
    for (int i = 0; i < 20; i++) lost.push_back(w.reserve().reservation);
    store::Transaction t(w.kv);
    Counters::put(t, {}, {~0u - 5, 500});
    w.shard->recovered(t);
    w.shard->raiseNumbers(t);
    w.kv.write(t.writes());
    for (int i = 0; i < 20; i++) EXPECT_EQ(std::count(lost.begin(), lost.end(), w.reserve().reservation), 0);
}

TEST_F(ManyReservations, AreNotPutIntoTheLogOfAGroupThatCannotReadThem) {
    w.now.level = 3;
    given(~0u);
    ContentWorld::Ids ids = w.reserve();
    const ContentId content = ids.content();
    const CommitFile commit = w.commit(ids, "f", ContentWorld::contentOf(content, {w.span(ids, content, 0, 5000)}));
    w.now.level = 2;
    const auto refused = w.write(commit);
    EXPECT_EQ(refused.code(), Code::NotSupported);
    EXPECT_NE(refused.error().detail.find("needs level 3"), std::string::npos) << refused.error().detail;
    w.now.level = 3;
    EXPECT_TRUE(w.write(commit));
}

} // namespace
} // namespace skua::shard
