// A restored shard takes back blocks that have moved since its backup, and no request makes a shard act on another one's blocks.
#include "raft/replica/backup.h"
#include "tests/unit/support/shard_content_world.h"

namespace skua::shard {
namespace {

constexpr u32 kBytes = 50'000;

// Twelve disks, each in a failure domain of its own, except that 11 and 12 share one with disk 1.
struct Adoptions : testing::Test {
    ContentWorld w;
    ContentWorld::Ids ids = w.reserve(), mover = w.reserve(0, true);
    ContentId content;
    std::vector<BlockServiceId> silent;

    Adoptions() {
        w.now.level = kLevel;
        registry::ClusterMap map;
        for (u32 n = 1; n <= 12; n++) {
            map.servers.emplace_back().id = {n};
            map.servers.back().domain = std::to_string(n > 10 ? 1 : n);
            map.disks.push_back({{n}, {n}, "", 0, registry::DiskState::kUp, {1}});
        }
        w.disks->install(map);
    }
    void restore() {
        store::Transaction t(w.kv);
        raft::Restored::put(t, {}, {5, Wall{1}});
        Raised::put(t, {}, {Generation{1'000}});
        w.kv.write(t.writes());
    }
    void confirm() {
        store::Transaction t(w.kv);
        raft::Restored::erase(t, {});
        w.kv.write(t.writes());
    }
    void endReservations() {
        w.pass(2 * kHour);
        w.purge();
    }
    // On disks 1 and up. `same_sum`: all blocks have the same bytes, as in a file of zeros.
    void file(Geometry g, u32 spans = 1, bool same_sum = false) {
        content = ids.content();
        std::vector<SpanWithProofs> all;
        for (u64 n = 0; n < spans; n++) {
            SpanWithProofs& s = all.emplace_back(w.span(ids, content, n * kBytes, kBytes, g));
            for (std::size_t i = 0; same_sum && i < s.proofs.size(); i++) {
                s.span.blocks[i].sum = 7;
                s.proofs[i] = w.prove(s.span.blocks[i], geometry::blockLength(g, kBytes));
            }
        }
        ASSERT_TRUE(w.write(w.commit(ids, "f", ContentWorld::contentOf(content, all))));
    }
    SpanRecord span(u64 n = 0) { return *SpanRows::get(w.kv, {content, n * kBytes}); }
    std::vector<u32> disksOf(u64 n = 0) {
        std::vector<u32> disks;
        for (const BlockRef& block : span(n).blocks) disks.push_back(block.bad ? 0 : block.service.value);
        return disks;
    }
    OfferedBlock copyOf(std::size_t index) {
        return {
            {content, mover.reservation, mover.n++}, geometry::blockLength(span().geometry, kBytes), span().blocks[index].sum};
    }
    void lose(std::size_t index) {
        const BlockRef block = span().blocks[index];
        ASSERT_TRUE(w.asServer(ReportBad{block.service, {block.id}}));
    }
    OfferBlocks::Reply ask(u32 disk, const std::vector<OfferedBlock>& blocks) {
        const auto reply = w.read(OfferBlocks{{disk}, blocks, silent}, true);
        EXPECT_TRUE(reply);
        return reply ? *reply : OfferBlocks::Reply{};
    }
    // How many of them are adopted.
    std::size_t offer(u32 disk, const std::vector<OfferedBlock>& blocks) {
        const auto done = w.asServer(AdoptBlocks{{disk}, ask(disk, blocks).wanted});
        EXPECT_TRUE(done);
        EXPECT_EQ(w.problems(), "");
        return done ? done->adopted.size() : 0;
    }
};

TEST_F(Adoptions, AMovedBlockTakesThePlaceOfTheLostOne) {
    file(kWide);
    restore();
    const OfferedBlock moved = copyOf(2);
    EXPECT_EQ(ask(7, {moved}).later, std::vector{moved.id}) << "the old block is not known to be lost yet";
    EXPECT_EQ(offer(7, {moved}), 0u);
    lose(2);
    EXPECT_EQ(offer(7, {moved}), 1u);
    EXPECT_EQ(disksOf(), (std::vector<u32>{1, 2, 7, 4, 5, 6}));
    EXPECT_EQ(ask(7, {moved}), OfferBlocks::Reply{});
    confirm();
    endReservations();
    EXPECT_EQ(w.fates({7}, {moved.id}), std::vector{FateOf::kReferenced});
    EXPECT_EQ(w.garbage(3).size(), 1u) << "the old block may only have been damaged";
}

TEST_F(Adoptions, OtherBytesAreNeverAdopted) {
    file(kWide);
    restore();
    lose(2);
    OfferedBlock other_sum = copyOf(2), other_length = copyOf(2), other_file = copyOf(2);
    other_sum.sum += 100;
    other_length.length += kPage;
    other_file.id.content = ids.content();
    EXPECT_EQ(ask(7, {other_sum, other_length, other_file}), OfferBlocks::Reply{});
    for (const OfferedBlock& wrong : {other_sum, other_length, other_file})
        EXPECT_TRUE(w.asServer(AdoptBlocks{{7}, {{wrong, 0, 2, span().blocks[2].id}}})->adopted.empty());
    EXPECT_EQ(w.write(AdoptBlocks{{7}, {{copyOf(2), 0, 2, span().blocks[2].id}}}).code(), Code::Denied);
}

TEST_F(Adoptions, BlocksThatHaveSwappedDisksAreBothAdopted) {
    file(kWide);
    restore();
    const OfferedBlock second = copyOf(1), third = copyOf(2);
    lose(1);
    EXPECT_EQ(offer(3, {second}), 0u) << "disk 3 still seems to have a block of this span";
    lose(2);
    EXPECT_EQ(offer(3, {second}) + offer(2, {third}), 2u);
    EXPECT_EQ(disksOf(), (std::vector<u32>{1, 3, 2, 4, 5, 6}));
}

TEST_F(Adoptions, SilentDisksCountAsLostOnlyUntilTheRestoreIsConfirmed) {
    file(kWide);
    endReservations();
    restore();
    silent = {{3}, {4}};
    EXPECT_EQ(offer(7, {copyOf(2)}), 1u);
    confirm();
    const OfferedBlock late = copyOf(3);
    EXPECT_EQ(offer(8, {late}), 0u);
    lose(3);
    EXPECT_EQ(offer(8, {late}), 1u) << "a disk that starts after the confirmation still helps";
}

TEST_F(Adoptions, EqualBlocksGoWhereTheyAreNeededMost) {
    file(kWide, 3, true);
    restore();
    silent = {{1}};
    for (const std::size_t index : {1u, 2u}) {
        const BlockRef block = span(2).blocks[index];
        ASSERT_TRUE(w.asServer(ReportBad{block.service, {block.id}}));
    }
    EXPECT_EQ(offer(7, {copyOf(0)}), 1u);
    EXPECT_EQ(disksOf(2), (std::vector<u32>{1, 7, 0, 4, 5, 6}));
    EXPECT_EQ(offer(8, {copyOf(0), copyOf(0), copyOf(0), copyOf(0)}), 3u) << "a span has one block on a disk";
}

TEST_F(Adoptions, ABlockThatWasDisplacedWhileItsDiskWasSilentIsAdoptedAgain) {
    file(kCopies, 1, true);
    restore();
    const OfferedBlock first{span().blocks[0].id, copyOf(0).length, 7};
    silent = {{1}, {3}};
    EXPECT_EQ(offer(7, {copyOf(2)}), 1u);
    EXPECT_EQ(disksOf(), (std::vector<u32>{7, 2, 3}));
    silent = {{3}};
    EXPECT_EQ(offer(1, {first}), 1u);
    EXPECT_EQ(disksOf(), (std::vector<u32>{7, 2, 1}));
}

TEST_F(Adoptions, AFailureDomainGetsASecondBlockOnlyIfTheSpanCannotBeReadOtherwise) {
    file(kWide);
    restore();
    lose(1);
    EXPECT_EQ(offer(11, {copyOf(1)}), 0u);
    lose(2);
    lose(3);
    EXPECT_EQ(offer(11, {copyOf(1)}), 1u);
    EXPECT_EQ(offer(12, {copyOf(2)}), 0u);
}

TEST_F(Adoptions, GarbageIsNotAdoptedAndAnAdoptedBlockCannotBeAbandoned) {
    file(kWide);
    restore();
    lose(2);
    const OfferedBlock garbage = copyOf(2), moved = copyOf(2);
    const auto abandon = [&](const OfferedBlock& b) { return AbandonBlocks{mover.reservation, content, {{b.id, {7}, b.sum}}}; };
    ASSERT_TRUE(w.asServer(abandon(garbage)));
    EXPECT_EQ(offer(7, {garbage}), 0u);
    EXPECT_EQ(offer(7, {moved}), 1u);
    ASSERT_TRUE(w.asServer(abandon(moved)));
    confirm();
    EXPECT_EQ(w.garbage(7), std::vector{garbage.id});
}

TEST_F(Adoptions, AWriterKeepsItsBlocksOnceTheRestoreIsConfirmed) {
    file(kWide);
    restore();
    lose(2);
    confirm();
    EXPECT_EQ(ask(7, {copyOf(2)}), OfferBlocks::Reply{});
}

using Ownership = Adoptions;

TEST_F(Ownership, NoRequestReachesAContentOrInodeOfAnotherShard) {
    file(kWide);
    restore();
    confirm();
    // The numbers are those of this shard's own file and reservation, because they repeat between shards.
    const ContentId foreign = ContentId::make(content.counter(), {1});
    const InodeId inode = InodeId::make(InodeType::kFile, w.read(Lookup{kRoot, "f"})->inode.counter(), {1});
    const SpanWithProofs s = w.span(ids, foreign, 0, kBytes, kWide);
    const auto before = w.kv.rows();

    EXPECT_EQ(w.write(AbandonBlocks{ids.reservation, foreign, s.span.blocks}).code(), Code::Invalid);
    EXPECT_EQ(w.write(StageSpans{ids.reservation, foreign, {s}}).code(), Code::Invalid);
    EXPECT_EQ(w.write(w.commit(ids, "g", ContentWorld::contentOf(foreign, {s}))).code(), Code::Invalid);
    EXPECT_EQ(w.write(w.commit(ids, "g", ContentWorld::contentOf(ids.content(), {s}))).code(), Code::Invalid);
    Attributes own = *w.read(GetAttr{{w.read(Lookup{kRoot, "f"})->inode}})->attributes.front();
    EXPECT_EQ(w.write(ContentWorld::editOf(own, ids.reservation, kBytes, {s})).code(), Code::Invalid);
    EXPECT_EQ(w.write(FoldContent{own.inode, ids.reservation, content, own.generation, {s}}).code(), Code::Invalid);
    own.content = foreign;
    EXPECT_EQ(w.write(ContentWorld::editOf(own, ids.reservation, kBytes, {s})).code(), Code::Conflict);
    EXPECT_EQ(w.asServer(ReplaceBlock{ids.reservation, foreign, 0, 0, {}, s.span.blocks[0], s.proofs[0]}).code(), Code::NotFound);
    const OfferedBlock offered{s.span.blocks[0].id, kPage, 1};
    EXPECT_EQ(w.read(OfferBlocks{{1}, {offered}, {}}, true).code(), Code::Invalid);
    EXPECT_EQ(w.asServer(AdoptBlocks{{1}, {{offered, 0, 0, {}}}}).code(), Code::Invalid);
    EXPECT_EQ(w.read(GetPatched{foreign}).code(), Code::Invalid);
    EXPECT_EQ(w.read(Spans{foreign, {}, 0, 0}).code(), Code::Invalid);
    EXPECT_EQ(w.read(Open{inode}).code(), Code::Invalid);
    EXPECT_EQ(w.write(RestoreContent{inode, {}}).code(), Code::Invalid);
    EXPECT_EQ(w.write(PurgeNow{inode, "", {}}).code(), Code::Invalid);
    GetLock lock;
    lock.inode = inode;
    lock.wanted.client = {1};
    lock.wanted.type = LockType::kExclusive;
    EXPECT_EQ(w.read(lock).code(), Code::Invalid);
    // These take lists, and pass over what is not here.
    EXPECT_TRUE(w.write(ReportBad{{1}, {offered.id}}));
    EXPECT_TRUE(w.write(Hold{{inode}, {foreign}, false}));
    EXPECT_EQ(w.kv.rows(), before);
    endReservations();
    EXPECT_EQ(w.fates({1}, {offered.id}), std::vector{FateOf::kKeep});
    EXPECT_TRUE(w.garbage(1).empty());
}

} // namespace
} // namespace skua::shard
