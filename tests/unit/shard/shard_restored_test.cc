// A shard that was restored from a backup, until an administrator confirms it: no block is given up, and what the disks have
// erased since the backup is known.
#include "raft/replica/backup.h"
#include "shard/with_backup.h"
#include "tests/unit/support/shard_content_world.h"

namespace skua::shard {
namespace {

struct RestoredShard : testing::Test {
    ContentWorld w;
    ContentWorld::Ids ids = w.reserve();

    void setRestored(bool restored) {
        store::Transaction t(w.kv);
        if (restored) raft::Restored::put(t, {}, {5, Wall{1}});
        else raft::Restored::erase(t, {});
        w.kv.write(t.writes());
    }
    SpanRecord file(const std::string& name) {
        const ContentId content = ids.content();
        const SpanWithProofs s = w.span(ids, content, 0, 5'000, kCopies, 1);
        EXPECT_TRUE(w.write(w.commit(ids, name, ContentWorld::contentOf(content, {s}))));
        return s.span;
    }
    u32 unreadable() {
        const auto reply = w.read(Endangered{});
        return reply && !reply->contents.empty() ? reply->contents[0].unreadable : 0;
    }
};

TEST_F(RestoredShard, KeepsBlocksThatItDoesNotKnowUntilItIsConfirmed) {
    const BlockId lost{ids.content(), ids.reservation, 0};
    w.pass(2 * kHour);
    w.purge();
    setRestored(true);
    EXPECT_EQ(w.fates({1}, {lost}), std::vector{FateOf::kKeep});
    setRestored(false);
    EXPECT_EQ(w.fates({1}, {lost}), std::vector{FateOf::kDead});
}

TEST_F(RestoredShard, GivesNoGarbageUntilItIsConfirmed) {
    store::Transaction t(w.kv);
    Garbage::put(t, {{1}, {ids.content(), ids.reservation, 0}}, {});
    w.kv.write(t.writes());
    setRestored(true);
    EXPECT_EQ(w.read(TakeGarbage{{1}, 10}, true)->blocks.size(), 0u);
    setRestored(false);
    EXPECT_EQ(w.read(TakeGarbage{{1}, 10}, true)->blocks.size(), 1u);
}

TEST_F(RestoredShard, BelievesDisksThatHaveErasedAllBlocksOfAFile) {
    const SpanRecord span = file("f");
    const auto report = [&] {
        for (const BlockRef& block : span.blocks) EXPECT_TRUE(w.asServer(ReportBad{block.service, {block.id}}));
    };
    report();
    EXPECT_EQ(unreadable(), 0u) << "usually the last copy is not given up by hearsay";
    setRestored(true);
    report();
    EXPECT_EQ(unreadable(), 1u);
}

TEST_F(RestoredShard, BelievesDisksForTwoDaysAfterTheConfirmation) {
    const SpanRecord first = file("f"), second = file("g");
    store::Transaction t(w.kv);
    raft::Confirmed::put(t, {}, {w.now.age});
    w.kv.write(t.writes());
    for (const SpanRecord& span : {first, second}) {
        w.pass(kDay + kHour);
        for (const BlockRef& block : span.blocks) EXPECT_TRUE(w.asServer(ReportBad{block.service, {block.id}}));
    }
    const auto reply = w.read(Endangered{});
    ASSERT_EQ(reply->contents.size(), 2u);
    EXPECT_EQ(reply->contents[0].unreadable, 1u);
    EXPECT_EQ(reply->contents[1].unreadable, 0u);
}

} // namespace
} // namespace skua::shard
