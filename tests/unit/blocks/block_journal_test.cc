// The journal of a disk: what its decoder makes of torn and damaged files, and what a store makes of that.
#include <fcntl.h>
#include <unistd.h>
#include <fstream>
#include "blocks/store/invariants.h"
#include "tests/unit/support/store_world.h"

namespace skua::blocks {
namespace {

namespace fs = std::filesystem;

// --- the decoder -------------------------------------------------------------------------------------------

constexpr u64 kSeeds = 300, kFirst = 50;

// Record n publishes block n, with an image of so many pages.
std::string recordOf(u64 n, u32 pages) {
    const BlockId id = blockId(static_cast<u32>(n));
    const JournalHead head{{{blockKey(kBlockTable, id), "row"}}, {{id, 1, n * kPage, pages * kPage}}};
    return std::string(encodeRecord(n, head, {bytesOf(id.n, pages * kPage)}).view());
}

// Some records from kFirst on, written over an earlier pass or over zeros.
struct Pass {
    explicit Pass(Random& random) {
        for (u64 n = 1; n < kFirst && file.size() < u64{40} * kPage; n++) file += recordOf(n, static_cast<u32>(random.below(5)));
        if (random.below(3) == 0) file.assign(file.size(), '\0');
        for (u64 n = kFirst, count = 1 + random.below(8); n < kFirst + count; n++) {
            const std::string record = recordOf(n, static_cast<u32>(random.below(5)));
            before = file;
            last = end;
            file.replace(end, record.size(), record);
            end += record.size();
            records++;
        }
    }
    std::string file, before; // with and without the last record
    std::size_t last = 0, end = 0, records = 0;
};

TEST(JournalDecoder, ReturnsTheRecordsOfTheLastPassOnly) {
    for (u64 seed = 0; seed < kSeeds; seed++) {
        Random random(seed);
        const Pass pass(random);
        const JournalContents found = decodeJournal(pass.file, kFirst);
        ASSERT_EQ(found.damage, "") << seed;
        ASSERT_EQ(found.next, kFirst + pass.records) << seed;
        ASSERT_EQ(found.changes.size(), pass.records) << seed;
        ASSERT_EQ(found.images.size(), pass.records) << seed;
        for (const auto& [where, bytes] : found.images) ASSERT_EQ(bytes.view(), bytesOf(where.id.n, where.bytes).view()) << seed;
        ASSERT_TRUE(decodeJournal(pass.file, found.next + 1).changes.empty()) << seed;
    }
}

TEST(JournalDecoder, ATornLastRecordIsNoDamage) {
    for (u64 seed = 0; seed < kSeeds; seed++) {
        Random random(seed);
        Pass pass(random);
        pass.before.resize(pass.file.size());
        const u64 sectors = (pass.end - pass.last) / kJournalSector, surely = random.below(sectors), odds = 1 + random.below(20);
        for (u64 i = 0, at = pass.last; i < sectors; i++, at += kJournalSector)
            if (i == surely || random.below(odds) == 0) pass.file.replace(at, kJournalSector, pass.before, at, kJournalSector);
        if (random.below(4) == 0) pass.file.resize(pass.last + surely * kJournalSector); // it was growing
        const JournalContents found = decodeJournal(pass.file, kFirst);
        ASSERT_EQ(found.damage, "") << seed;
        ASSERT_EQ(found.changes.size(), pass.records - 1) << seed;
        ASSERT_EQ(found.images.size(), pass.records - 1) << seed;
    }
}

TEST(JournalDecoder, AFlippedBitIsReportedAndCostsOneRecordUnlessItsSectorIsUnused) {
    for (u64 seed = 0; seed < kSeeds; seed++) {
        Random random(seed);
        Pass pass(random);
        const u64 at = random.below(pass.file.size());
        pass.file[at] = static_cast<char>(pass.file[at] ^ 1 << random.below(8));
        const JournalContents found = decodeJournal(pass.file, kFirst);
        ASSERT_EQ(found.damage.empty(), at >= pass.end) << seed;
        ASSERT_EQ(found.changes.size(), pass.records - (at < pass.end)) << seed;
    }
}

TEST(JournalDecoder, AWipedRecordIsReported) {
    for (u64 seed = 0; seed < kSeeds; seed++) {
        Random random(seed);
        const Pass pass(random);
        std::string file = pass.file;
        file.replace(pass.last, pass.end - pass.last, pass.end - pass.last, '\xff');
        ASSERT_NE(decodeJournal(file, kFirst).damage, "") << seed;
        if (pass.last == 0) continue;
        file = pass.file;
        const u64 from = random.below(pass.last / kPage) * kPage;
        file.replace(from, pass.last - from, pass.last - from, '\0');
        const JournalContents found = decodeJournal(file, kFirst);
        ASSERT_NE(found.damage, "") << seed;
        ASSERT_FALSE(found.images.empty()) << seed;
        if (from == 0) ASSERT_EQ(found.images.size(), 1u) << seed;
    }
}

TEST(JournalDecoder, KeepsTheImagesBeforeADamagedRecordUnlessTheirSlotsWereReused) {
    const auto publish = [](u32 n, u32 slot) {
        const JournalHead head{{{blockKey(kBlockTable, blockId(n)), wire::encode(BlockRow{1, slot, kPage})}},
                               {{blockId(n), 1, u64{slot} * kPage, kPage}}};
        return std::string(encodeRecord(kFirst + n, head, {bytesOf(n, kPage)}).view());
    };
    std::string damaged = publish(2, 9);
    damaged[100] ^= 1;
    const auto restored = [](const std::string& records) {
        std::set<u32> blocks;
        for (const auto& image : decodeJournal(records + std::string(kPage, '\0'), kFirst).images)
            blocks.insert(image.where.id.n);
        return blocks;
    };
    EXPECT_EQ(restored(publish(0, 0) + publish(1, 1) + damaged + publish(3, 0)), (std::set<u32>{1, 3}));
    EXPECT_EQ(restored(publish(0, 0) + publish(1, 1) + publish(3, 2)), std::set<u32>{3})
        << "a gap may hide any number of changes";
}

TEST(JournalDecoder, ABlockThatWasWrittenAnewKeepsItsImageWhenItsOldSlotIsReused) {
    std::string file;
    const auto put = [&](u64 number, u32 n, u32 slot) {
        const JournalHead head{{{blockKey(kBlockTable, blockId(n)), wire::encode(BlockRow{1, slot, kPage, 0, false})}},
                               {{blockId(n), 1, u64{slot} * kPage, kPage}}};
        file += encodeRecord(number, head, {bytesOf(n, kPage)}).view();
    };
    put(kFirst, 1, 0);
    file += encodeRecord(kFirst + 1, {{{blockKey(kBlockTable, blockId(1)), std::nullopt}}, {}}, {}).view();
    put(kFirst + 2, 1, 1);
    put(kFirst + 3, 2, 0);
    EXPECT_EQ(decodeJournal(file, kFirst).images.size(), 2u);
}

TEST(JournalDecoder, AHeadThatPromisesMoreBytesThanItsRecordHasIsDamage) {
    const JournalHead head{{}, {{blockId(1), 1, 0, kMaxPiece}}};
    const JournalContents found = decodeJournal(encodeRecord(kFirst, head, {}).view(), kFirst);
    EXPECT_NE(found.damage, "");
    EXPECT_TRUE(found.images.empty());
}

// --- a store -----------------------------------------------------------------------------------------------

constexpr u32 kLength = 64u << 10;

std::string contentOf(const std::string& path) {
    std::ostringstream all;
    all << std::ifstream(path, std::ios::binary).rdbuf();
    return all.str();
}
void overwrite(const std::string& path, u64 at, const std::string& bytes) {
    std::fstream file(path, std::ios::in | std::ios::out | std::ios::binary);
    file.seekp(static_cast<std::streamoff>(at));
    file << bytes;
}

// Makes every write and sync fail that this process does to the file.
void breakDescriptorOf(const std::string& path) {
    const int useless = ::open("/dev/null", O_RDONLY | O_CLOEXEC);
    std::error_code gone;
    for (const auto& fd : fs::directory_iterator("/proc/self/fd"))
        if (fs::read_symlink(fd, gone) == path) ::dup2(useless, std::stoi(fd.path().filename()));
    ::close(useless);
}

class JournalOfAStore : public testing::Test {
protected:
    // Copies the disk as a kill of the process would leave it.
    void crash() const {
        fs::remove_all(image.path);
        fs::copy(disk.path, image.path, fs::copy_options::recursive);
    }
    void writeBlocks(u32 count) {
        for (u32 n = 0; n < count; n++) ASSERT_TRUE(w->write(n, kLength));
    }
    const Folder disk, image;
    const std::string journal = image.path + "/journal", segment = image.path + "/segments/000001";
    std::optional<World> w{std::in_place, disk.path};
};

TEST_F(JournalOfAStore, BringsBackBlocksThatNeverReachedTheirSlots) {
    writeBlocks(5);
    ASSERT_TRUE(w->write(5, kPage));
    EXPECT_EQ(runBlocking(*w->ring, w->store->index().list({}, 100))->size(), 6u) << "staged rows are listed";
    crash();
    overwrite(segment, 0, std::string(kMaxPiece, '\0'));
    for (int start = 0; start < 2; start++) {
        World again(image.path);
        EXPECT_EQ(again.store->health().damage(), "");
        for (u32 n = 0; n < 6; n++) EXPECT_EQ(again.check(n, n < 5 ? kLength : kPage), "");
    }
}

TEST_F(JournalOfAStore, DoesNotWriteAnErasedBlockOverTheNextOneInItsSlot) {
    writeBlocks(2);
    const BlockRow before = *w->store->catalog().find(blockId(0));
    ASSERT_TRUE(runBlocking(*w->ring, w->store->erase({blockId(0)})));
    ASSERT_TRUE(runBlocking(*w->ring, writeInHalves(*w->store, 7, kLength))); // so it has no image
    ASSERT_EQ(placeOf(*w->store->catalog().find(blockId(7))), placeOf(before));
    crash();
    World again(image.path);
    EXPECT_EQ(again.check(7, kLength), "");
    EXPECT_FALSE(again.store->catalog().find(blockId(0)));
}

TEST_F(JournalOfAStore, StartsSmallAndStaysWithinItsLimit) {
    EXPECT_LE(fs::file_size(disk.path + "/journal"), 256u << 10);
    writeBlocks(150);
    EXPECT_EQ(fs::file_size(disk.path + "/journal"), 4u << 20);
    crash();
    World again(image.path);
    for (u32 n = 0; n < 150; n++) ASSERT_EQ(again.check(n, kLength), "");
}

TEST_F(JournalOfAStore, ADamagedRecordCostsItsBlockAndNothingIsRemoved) {
    writeBlocks(5);
    crash();
    const std::string whole = contentOf(journal);
    for (const u32 at : {kLength / 2, kLength * 5 / 2, kLength * 5}) { // in the first, a middle and the last block
        overwrite(segment, 0, std::string(kMaxPiece, '\0'));           // no slot was synced
        overwrite(journal, at, std::string(1, static_cast<char>(whole[at] ^ 1)));
        {
            World damaged(image.path);
            EXPECT_NE(damaged.store->health().damage().find(journal), std::string::npos) << at;
            u32 readable = 0;
            for (u32 n = 0; n < 5; n++) readable += damaged.check(n, kLength).empty();
            EXPECT_EQ(readable, 4u) << at;
            EXPECT_EQ(damaged.write(9, kLength).code(), Code::ReadOnly);
            EXPECT_FALSE(runBlocking(*damaged.ring, damaged.store->erase({blockId(1)})));
        }
        overwrite(journal, at, whole.substr(at, 1));
        EXPECT_TRUE(contentOf(journal) == whole);
    }
    World mended(image.path);
    EXPECT_EQ(mended.store->health().damage(), "");
    for (u32 n = 0; n < 5; n++) EXPECT_EQ(mended.check(n, kLength), "");
}

TEST_F(JournalOfAStore, ItsLossIsReported) {
    writeBlocks(2);
    for (const bool removed : {false, true}) {
        crash();
        if (removed) fs::remove(journal);
        else fs::resize_file(journal, 0);
        World again(image.path);
        EXPECT_NE(again.store->health().damage().find(journal), std::string::npos);
        EXPECT_TRUE(fs::exists(segment));
    }
}

TEST_F(JournalOfAStore, ShowsThatTheIndexIsAnOlderCopy) {
    writeBlocks(2);
    crash();
    w.emplace(disk.path);
    ASSERT_TRUE(w->write(2, kLength));
    fs::copy_file(disk.path + "/journal", journal, fs::copy_options::overwrite_existing);
    World again(image.path);
    EXPECT_NE(again.store->health().damage().find("older copy"), std::string::npos) << again.store->health().damage();
}

TEST_F(JournalOfAStore, IsKeptUntilTheFilesOfItsImagesAreBack) {
    writeBlocks(2);
    crash();
    overwrite(segment, 0, std::string(kMaxPiece, '\0'));
    fs::rename(segment, image.path + "/aside");
    EXPECT_TRUE(World(image.path).store->health().readOnly());
    fs::rename(image.path + "/aside", segment);
    EXPECT_EQ(World(image.path).check(1, kLength), "");
}

TEST_F(JournalOfAStore, IfItCannotBeWrittenACheckpointKeepsThePromise) {
    writeBlocks(2);
    breakDescriptorOf(disk.path + "/journal");
    ASSERT_TRUE(w->write(2, kLength));
    ASSERT_TRUE(runBlocking(*w->ring, w->store->erase({blockId(0)})));
    EXPECT_EQ(w->info().errors, 2u);
    crash();
    World again(image.path);
    EXPECT_EQ(again.store->health().damage(), "");
    EXPECT_EQ(again.info().blocks, 2u);
    EXPECT_EQ(again.check(1, kLength) + again.check(2, kLength), "");
}

TEST_F(JournalOfAStore, IsNotGivenUpAfterTheSyncOfASlotHasFailed) {
    writeBlocks(2);
    breakDescriptorOf(disk.path + "/segments/000001");
    for (int i = 0; i < 2; i++) EXPECT_FALSE(runBlocking(*w->ring, w->store->index().checkpoint()));
    EXPECT_TRUE(w->store->health().readOnly());
    w.reset();
    crash();
    overwrite(segment, 0, std::string(kMaxPiece, '\0'));
    EXPECT_EQ(World(image.path).check(1, kLength), "");
}

TEST_F(JournalOfAStore, ASegmentWithImagesCanBeRemovedBeforeTheCheckpoint) {
    writeBlocks(1);
    ASSERT_TRUE(runBlocking(*w->ring, w->store->erase({blockId(0)})));
    for (int i = 0; i < 1000 && !fs::is_empty(disk.path + "/segments"); i++)
        runBlocking(*w->ring, sleepFor(*w->ring, 20 * kMillisecond));
    ASSERT_TRUE(fs::is_empty(disk.path + "/segments"));
    crash();
    EXPECT_FALSE(World(image.path).store->health().readOnly());
    EXPECT_TRUE(runBlocking(*w->ring, w->store->index().checkpoint()));
}

TEST_F(JournalOfAStore, ALookAtAStoppedDiskSeesItsRowsAndChecksItsImages) {
    writeBlocks(3);
    crash();
    const auto index = Index::open(image.path, Index::For::kLooking);
    ASSERT_TRUE(index);
    auto contents = replayJournal(image.path, **index);
    ASSERT_TRUE(contents && *contents);
    EXPECT_EQ((*index)->list({}, 100)->size(), 3u);
    auto& images = (*contents)->images;
    EXPECT_TRUE(problems(**index, segmentBytesFor(kCapacity), images).empty());
    images.at(0).where.offset += kPage;
    EXPECT_EQ(problems(**index, segmentBytesFor(kCapacity), images).size(), 1u);
}

TEST(JournalOfAnOlderDisk, AppearsOnlyWhenTheFormatHasRisen) {
    const Folder disk;
    World w(disk.path, 0, kCapacity, true, kJournalFormat - 1);
    ASSERT_TRUE(w.write(0, kLength));
    EXPECT_FALSE(fs::exists(disk.path + "/journal"));
    EXPECT_EQ(w.store->index().blocking()->stagedBytes(), 0u);
    EXPECT_FALSE(*w.store->index().blocking()->journalRow());
    w.store->index().allowJournal();
    ASSERT_TRUE(w.write(1, kLength) && w.write(2, kLength));
    EXPECT_TRUE(fs::exists(disk.path + "/journal"));
    EXPECT_GT(w.store->index().blocking()->stagedBytes(), 0u);
}

} // namespace
} // namespace skua::blocks
