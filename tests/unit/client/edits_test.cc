// Patches, partial spans and folds: the client library over real shards, compared with a plain string.
#include "client/data/edit.h"
#include "client/data/ranges.h"
#include "client/space/space.h"
#include "shard/space/reclaim.h"
#include "tests/common/shard_invariants.h"
#include "tests/unit/support/client_world.h"

namespace skua::test {
namespace {

constexpr u64 kKiB = 1024, kMiB = kKiB * kKiB;

class Edits : public testing::Test {
protected:
    void begin(u64 size) {
        plain = World::bytes(size);
        now = w.put("/f", plain).value();
        w.transport.asked.clear();
        blocks_at_first = blockBytes();
    }
    void add(client::Edit& edit, u64 offset, u64 length) {
        std::string bytes = World::bytes(length + 8, random.next()).substr(0, length);
        plain.resize(std::max<u64>(plain.size(), offset + length));
        plain.replace(offset, length, bytes);
        edit.pieces.push_back({offset, Buffer::copyOf(bytes)});
    }
    void commit(client::Edit edit) {
        edit.inode = now.inode;
        edit.known = now;
        edit.policy = policy;
        const auto done = w.run(client::editFile(w.client, std::move(edit)));
        ASSERT_TRUE(done) << done.error().message();
        now = *done;
    }
    void write(u64 offset, u64 length) {
        client::Edit edit;
        add(edit, offset, length);
        commit(edit);
    }
    void resize(u64 size) {
        client::Edit edit;
        edit.cut = edit.size = size;
        plain.resize(size);
        commit(edit);
    }
    // By another client, which has seen `base`.
    Code patch(Generation base, u64 offset, const std::string& bytes) {
        shard::EditContent op;
        op.inode = now.inode;
        op.content = now.content;
        op.base = base;
        op.keeps_size = true;
        op.patches = {{offset, {bytes}}};
        const auto done = w.cluster.ask(groupOf(kRoot.shard()), ClientId{5}, op);
        if (done) plain.replace(offset, bytes.size(), bytes);
        return done.code();
    }
    Code fold(u64 offset = 0) { return w.run(client::foldWindow(w.client, now.inode, policy, offset)).code(); }
    void beforeTheFold(std::function<void()> act) {
        w.transport.before = [act = std::move(act)](const std::string& name) {
            if (name == "FoldContent") act();
        };
    }
    u64 blockBytes() {
        u64 sum = 0;
        for (const auto& [_, disk] : w.transport.disks)
            for (const auto& [id, block] : disk.blocks) sum += block.bytes.size();
        return sum - blocks_at_first;
    }
    store::Reader& rows() { return w.cluster.rows(groupOf(kRoot.shard())); }
    template <class Table>
    u64 count() {
        u64 n = 0;
        Table::scan(rows(), typename Table::All{}, [&](const auto&, const auto&) { return ++n > 0; });
        return n;
    }
    void check() {
        const auto read = w.get("/f");
        ASSERT_TRUE(read) << read.error().message();
        ASSERT_TRUE(*read == plain);
        ASSERT_EQ(shard::invariants::checkShard(rows()), std::vector<std::string>());
    }
    void TearDown() override {
        if (!plain.empty()) check();
    }

    Policy policy = geometry::defaultPolicy(8);
    World w{8, policy, 1};
    Random random{1};
    std::string plain;
    Attributes now;
    u64 blocks_at_first = 0;
};

TEST_F(Edits, OnFullDisksARewriteStoresOnlyThePagesThatItChanges) {
    begin(3 * kMiB + 17);
    for (auto& [_, disk] : w.transport.disks) disk.fault.full = true;
    for (int round = 0; round < 12; round++) {
        client::Edit edit;
        for (int i = 0; i < round % 4; i++) plain[random.below(plain.size())] ^= 1;
        if (round % 3 == 1) edit.cut = plain.size() - 9000; // the same bytes must be stored again behind it
        if (round % 3 == 2) plain += "longer";
        for (u64 at = 0; at < plain.size(); at += edit.pieces.back().bytes.size())
            edit.pieces.push_back({at, Buffer::copyOf(plain.substr(at, 1 + random.below(2 * kMiB)))});
        commit(edit);
        ASSERT_TRUE(w.get("/f").value() == plain) << round;
    }
    EXPECT_EQ(blockBytes(), 0u);
}

TEST_F(Edits, ASmallWriteIsOneRequestAndWritesNoBlock) {
    begin(3 * kMiB);
    write(kMiB + 17, 5000);
    write(plain.size(), 80);
    EXPECT_EQ(w.transport.asked, (std::map<std::string, u64>{{"EditContent", 2}}));
    EXPECT_EQ(blockBytes(), 0u);
    EXPECT_EQ(now.stored, plain.size());
}

TEST_F(Edits, ALargerWriteCostsWhatItChanges) {
    begin(16 * kMiB);
    write(5 * kMiB, kMiB);
    EXPECT_EQ(blockBytes(), kMiB * 3 / 2);
    EXPECT_EQ(count<shard::SpanRows>(), 3u);
    EXPECT_EQ(count<shard::Replaced>(), 0u);
}

TEST_F(Edits, ASpanIsRewrittenWhenLessThanHalfOfItIsVisible) {
    begin(8 * kMiB);
    resize(5 * kMiB);
    EXPECT_EQ(blockBytes(), 0u);
    resize(3 * kMiB);
    EXPECT_EQ(blockBytes(), 3 * kMiB * 3 / 2);
    EXPECT_EQ(w.run(client::askWaitingSpace(w.client)).replaced_bytes, 12 * kMiB);
}

TEST_F(Edits, ThousandsOfScatteredPagesAreStillOneCommit) {
    begin(48 * kMiB);
    client::Edit edit;
    for (u64 at = 0; at < plain.size(); at += 40 * kKiB) add(edit, at, 100);
    commit(edit);
    EXPECT_EQ(w.transport.asked["EditContent"], 1u);
}

TEST_F(Edits, AFileOfVeryManyPiecesIsPunchedAndCutInSteps) {
    begin(kMiB);
    for (int request = 0; request < 36; request++) {
        shard::EditContent grow{now.inode, {}, now.content, now.generation, now.size, {}, {}, {}};
        grow.cuts = true;
        for (int n = 0; n < 1000; n++, grow.size += kMiB) grow.spans.push_back({{grow.size, 0, kMiB, {}, {}}, {}});
        now = w.cluster.ask(groupOf(kRoot.shard()), ClientId{5}, grow)->attributes;
    }
    client::Edit punch;
    punch.holes = {{2 * kMiB, {}}};
    punch.hole_lengths = {18'000 * kMiB};
    commit(punch);
    resize(100);
}

TEST_F(Edits, PatchesConflictOnlyOnTheSamePage) {
    begin(kMiB);
    const Generation seen = now.generation;
    write(0, 10);
    EXPECT_EQ(patch(seen, kPage, "other page"), Code::Ok);
    EXPECT_EQ(patch(seen, 5, "same page"), Code::Conflict);
    ASSERT_EQ(fold(), Code::Ok);
    EXPECT_EQ(patch(seen, 5, "a late request"), Code::Conflict);
    EXPECT_EQ(patch(Generation{seen.value + 2}, kMiB, "behind the end"), Code::Invalid);
    EXPECT_EQ(patch(Generation{seen.value + 2}, ~0ull - 3, "wraps around"), Code::Invalid);
}

TEST_F(Edits, AFoldKeepsLaterPatchesAndTheGeneration) {
    begin(kMiB);
    write(0, 3 * u64{kPage});
    beforeTheFold([&] { EXPECT_EQ(patch(now.generation, kPage + 1, "later"), Code::Ok); });
    ASSERT_EQ(fold(), Code::Ok);
    EXPECT_EQ(count<shard::PatchedPages>(), 1u);
    EXPECT_EQ(w.run(w.fs.stat("/f"))->generation.value, now.generation.value + 1);
}

TEST_F(Edits, AFoldFailsOnlyIfItsOwnWindowHasOtherSpans) {
    begin(20 * kMiB);
    for (const auto& [size, expected] : {std::pair(19 * kMiB, Code::Ok), std::pair(15 * kMiB, Code::Conflict)}) {
        write(100, 100);
        beforeTheFold([this, size = size] {
            shard::EditContent cut{now.inode, {}, now.content, now.generation, size, {}, {}, {}};
            cut.cuts = true;
            now = w.cluster.ask(groupOf(kRoot.shard()), ClientId{5}, cut)->attributes;
            plain.resize(size);
        });
        EXPECT_EQ(fold(), expected);
    }
}

TEST_F(Edits, AReaderSurvivesFoldsAndLaterPatches) {
    begin(4 * kMiB);
    for (u64 at = 0; at < 4 * kMiB; at += 40 * kKiB) write(at, 10);
    const auto reader = std::move(w.run(w.fs.open(now.inode)).value());
    ASSERT_EQ(fold(), Code::Ok);
    write(3 * kMiB, 10);
    std::string read(plain.size(), '?');
    ASSERT_TRUE(w.run(reader->read(0, {reinterpret_cast<u8*>(read.data()), read.size()})));
    EXPECT_TRUE(read == plain);
}

TEST_F(Edits, BusyAndIdleFilesAreFoldedInTheBackground) {
    begin(16 * kMiB);
    for (u64 page = 0; page < 900; page++) write(page * 4 * kPage, kPage);
    EXPECT_LT(count<shard::PatchedPages>(), 512u);
    w.pass(15 * kSecond);
    EXPECT_EQ(count<shard::PatchedPages>(), 0u);
    EXPECT_LE(count<shard::SpanRows>(), 256u);
}

TEST_F(Edits, APatchInAHoleIsData) {
    begin(100 * kKiB);
    resize(10 * kMiB);
    write(5 * kMiB, 10);
    const auto reader = std::move(w.run(w.fs.open(now.inode)).value());
    EXPECT_EQ(w.run(reader->seekData(kMiB)).value(), 5 * kMiB);
    EXPECT_EQ(w.run(reader->seekHole(5 * kMiB)).value(), 5 * kMiB + 10);
}

TEST_F(Edits, ABadBlockIsMarkedInAllRowsAndCountedOnce) {
    begin(8 * kMiB);
    write(kMiB, kMiB);
    const BlockRef block = w.run(w.client.metadata.contents.open(now.inode))->spans.at(0).blocks.at(0);
    ASSERT_TRUE(w.run(w.client.metadata.contents.reportBad(block.service, block.id)));
    const auto spans = w.run(w.client.metadata.contents.open(now.inode))->spans;
    EXPECT_TRUE(spans.at(0).blocks[0].bad && spans.at(2).blocks[0].bad);
    EXPECT_EQ(w.cluster.ask(groupOf(kRoot.shard()), ClientId{5}, shard::Endangered{})->contents.at(0).spans, 1u);
}

TEST_F(Edits, RandomEditsAndFoldsGiveThePlainFileAndLeaveNothingBehind) {
    policy.cell = 4 * kPage;
    policy.span = kMiB;
    begin(2 * kMiB);
    for (int n = 0; n < 1500 && !HasFailure(); n++) {
        SCOPED_TRACE(n);
        const u64 kind = random.below(100), offset = random.below(std::min<u64>(plain.size() + 70 * kKiB, 3 * kMiB));
        const u64 length = 1 + random.below(u64{1} << random.below(20));
        if (kind < 80) write(offset, length);
        else if (kind < 84) resize(random.oneIn(8) ? random.below(100 * kKiB) : random.below(3 * kMiB));
        else if (kind < 92) EXPECT_EQ(fold(), Code::Ok);
        else if (offset + length <= plain.size()) {
            client::Edit punch;
            punch.holes = {{offset, {}}};
            punch.hole_lengths = {length};
            plain.replace(offset, length, length, '\0');
            commit(punch);
        }
        if (n % 5 == 0) check();
    }
    resize(kMiB);
    for (u64 at = 0; at < kMiB; at += 256 * kKiB) write(at, 200 * kKiB);
    ASSERT_TRUE(w.run(w.client.metadata.names.unlink(kRoot, "f")));
    plain.clear();
    w.cluster.advance(8 * kDay);
    w.cluster.settle();
    EXPECT_EQ(count<shard::PatchedPages>() + count<shard::Windows>() + count<shard::SpanRows>() + count<shard::OnServices>(), 0u);
    u64 blocks = 0;
    for (const auto& [_, disk] : w.transport.disks) blocks += disk.blocks.size();
    EXPECT_EQ(count<shard::Garbage>(), blocks);
    EXPECT_EQ(w.run(client::askWaitingSpace(w.client)).replaced_bytes, 0u);
    EXPECT_EQ(shard::invariants::checkShard(rows()), std::vector<std::string>());
}

TEST(Ranges, AgreeWithASetOfBytes) {
    Random random(3);
    client::Ranges ranges;
    std::string set(64, '-');
    for (int n = 0; n < 5000; n++) {
        const u64 from = random.below(50), length = random.below(14);
        ASSERT_EQ(ranges.bytesIn(from, from + length), static_cast<u64>(std::ranges::count(set.substr(from, length), 'x')));
        if (n % 2 == 0) ranges.add(from, from + length);
        else ranges.remove(from, from + length);
        set.replace(from, length, length, n % 2 == 0 ? 'x' : '-');
        ASSERT_EQ(ranges.bytes(), static_cast<u64>(std::ranges::count(set, 'x')));
    }
}

// --- when space is short -----------------------------------------------------------------------------------

class Reclaiming : public Edits {
protected:
    // Disks of 1,000 units.
    void wait(u64 ns, u64 free, bool all_up = true) {
        auto hints = w.transport.map.disks;
        for (registry::DiskHint& hint : hints) hint.free = free * unit + 1, hint.used = (1000 - free) * unit;
        hints[0].up = all_up;
        for (std::size_t i = working; i < hints.size(); i++) hints[i].free = 0;
        w.shardDisks->hear(hints);
        w.cluster.advance(ns);
        w.cluster.settle();
    }
    u64 unit = kMiB;
    std::size_t working = ~0ull; // the other disks refuse blocks
    void markDead(std::size_t disks) {
        auto map = w.client.cluster.map();
        for (std::size_t i = 0; i < disks; i++) map.disks[i].state = registry::DiskState::kDead;
        w.shardDisks->install(map);
    }
    void removeAFile(bool open = false) {
        ASSERT_TRUE(w.put("/gone", World::bytes(kMiB)));
        ASSERT_TRUE(w.run(w.client.metadata.names.unlink(kRoot, "gone", {}, open)));
    }
};

TEST_F(Reclaiming, ReplacedBlocksWaitOneMinuteIfSpaceIsShort) {
    begin(kMiB);
    write(0, kMiB);
    wait(5 * kMinute, 500);
    EXPECT_EQ(count<shard::Garbage>(), 0u);
    wait(kSecond, 200);
    EXPECT_EQ(count<shard::Garbage>(), 6u);
}

TEST_F(Reclaiming, FreeingGoesOnForFiveMinutesAfterSpaceWasShort) {
    begin(kMiB);
    write(0, kMiB);
    wait(30 * kSecond, 200);
    EXPECT_EQ(count<shard::Garbage>(), 0u);
    wait(kMinute, 500);
    EXPECT_EQ(count<shard::Garbage>(), 6u);
    wait(5 * kMinute, 500);
    write(0, kMiB);
    wait(2 * kMinute, 500);
    EXPECT_EQ(count<shard::Garbage>(), 6u);
}

TEST_F(Reclaiming, RetentionEndsOnlyWhenAllDisksSayThatTheyAreNearlyFull) {
    removeAFile();
    wait(20 * kMinute, 30);
    wait(20 * kMinute, 200);
    wait(kMinute, 0, false);
    EXPECT_EQ(count<shard::PastEntries>(), 1u);
    wait(kMinute, 30);
    EXPECT_EQ(count<shard::Garbage>(), 6u);
}

TEST_F(Reclaiming, DisksThatRefuseBlocksAfterErrorsEndNoRetention) {
    removeAFile();
    working = 4;
    wait(40 * kMinute, 900);
    EXPECT_EQ(count<shard::PastEntries>(), 1u);
}

TEST_F(Reclaiming, ADeadDiskEndsNoRetention) {
    removeAFile();
    markDead(3); // of eight, so the file has a block on one of them
    wait(kHour, 0, false);
    EXPECT_EQ(count<shard::PastEntries>(), 1u);
}

TEST_F(Reclaiming, ADeadDiskThatNoFileNeedsDoesNotKeepTheOthersFull) {
    w.client.services.refused(w.client.cluster.map().disks[0].id, 0);
    removeAFile();
    markDead(1);
    wait(kHour, 0, false);
    EXPECT_EQ(count<shard::PastEntries>(), 0u);
}

TEST_F(Reclaiming, FullDisksFreeRemovedFilesAfterAMinuteButNotOpenOrSmallOnes) {
    removeAFile();
    removeAFile(true);
    ASSERT_TRUE(w.put("/small", "it has no blocks"));
    ASSERT_TRUE(w.run(w.client.metadata.names.unlink(kRoot, "small")));
    wait(20 * kSecond, 0);
    EXPECT_EQ(count<shard::Garbage>(), 0u);
    wait(kMinute, 0);
    EXPECT_EQ(count<shard::Garbage>(), 6u);
    EXPECT_EQ(count<shard::PastEntries>(), 1u);
}

TEST_F(Reclaiming, ConstantEditsDoNotKeepFullDisksFromFreeingPastVersions) {
    unit = kKiB;
    begin(kMiB);
    removeAFile();
    for (int round = 0; round < 10; round++) {
        write(0, kMiB); // it replaces more than a round has to free
        wait(15 * kSecond, 0);
    }
    EXPECT_EQ(count<shard::PastEntries>(), 0u);
}

TEST_F(Reclaiming, AShardFreesMoreThanItsShareOnlyWhileWritersTakeAllOfIt) {
    unit = 100 * kKiB; // a twentieth of the capacity is 26 MiB, and one of three shards frees 9 of them
    for (int n = 0; n < 100; n++) removeAFile();
    shard::Reclaim reclaim;
    Age now{kHour * 1000};
    const auto freed = [&](u64 free) {
        wait(0, free);
        now.value += 15 * kSecond;
        std::size_t versions = 0;
        for (int look = 0; look < 5; look++, now.value += kSecond)
            if (const auto sooner = reclaim.look(rows(), *w.shardDisks, {}, 3, now)) versions += sooner->keys.size();
        return versions;
    };
    EXPECT_EQ(freed(0), 9u);
    EXPECT_EQ(freed(0), 18u);
    EXPECT_EQ(freed(0), 27u);
    EXPECT_EQ(freed(80), 9u);
    EXPECT_EQ(freed(150), 0u);
}

TEST_F(Reclaiming, WritersAreToldThatSpaceComesSoonOnlyIfItDoes) {
    const auto next = [&] { return w.run(client::askWaitingSpace(w.client)).past_in_ns.value(); };
    ASSERT_TRUE(w.put("/small", "it has no blocks"));
    ASSERT_TRUE(w.run(w.client.metadata.names.unlink(kRoot, "small")));
    wait(kSecond, 0);
    EXPECT_GT(next(), kMinute);
    removeAFile();
    EXPECT_LE(next(), kMinute);
    wait(kSecond, 0, false);
    EXPECT_GT(next(), kMinute);
}

TEST_F(Reclaiming, SmallFilesAndEditsGoToBlocksIfTheMetadataDiskIsFillingUp) {
    w.shardDisks->setMetadataTight(true);
    begin(10 * kKiB);
    policy = w.run(w.client.metadata.policies.of(kRoot)).value();
    write(5, 5);
    EXPECT_EQ(count<shard::SmallContents>() + count<shard::PatchedPages>(), 0u);
}

} // namespace
} // namespace skua::test
