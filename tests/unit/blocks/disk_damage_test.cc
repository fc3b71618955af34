// What a disk serves when files of it are damaged or missing: everything else, and nothing is removed.
#include <fstream>
#include <map>
#include "core/store/kv_rocksdb.h"
#include "core/store/rocksdb_log.h"
#include "tests/unit/support/store_world.h"

namespace skua::blocks {
namespace {

constexpr u32 kBlocks = 60;
u32 lengthOf(u32 n) { return n % 3 == 0 ? 4096 : n % 3 == 1 ? 20480 : 65536; }

constexpr u32 kWithoutJournal = kJournalFormat - 1; // each commit is a batch in the log of the index

void writeBlocks(const std::string& dir, u32 format = kFormat) {
    World w(dir, 0, kCapacity, true, format);
    for (u32 n = 0; n < kBlocks; n++) ASSERT_TRUE(w.write(n, lengthOf(n)));
}
u32 readableBlocks(World& w) {
    u32 good = 0;
    for (u32 n = 0; n < kBlocks; n++) good += w.check(n, lengthOf(n)).empty();
    return good;
}

std::string onlyFile(const std::string& dir, const std::string& part) {
    std::string found;
    for (const auto& file : std::filesystem::directory_iterator(dir))
        if (file.path().filename().string().find(part) != std::string::npos) found = file.path();
    EXPECT_FALSE(found.empty()) << part;
    return found;
}
void flipBit(const std::string& path, u64 at, int bit) {
    std::fstream file(path, std::ios::in | std::ios::out | std::ios::binary);
    file.seekg(static_cast<std::streamoff>(at));
    const int byte = file.get() ^ 1 << bit;
    file.seekp(static_cast<std::streamoff>(at));
    file.put(static_cast<char>(byte));
}
std::map<std::string, u64> filesOf(const std::string& dir) {
    std::map<std::string, u64> files;
    for (const auto& file : std::filesystem::recursive_directory_iterator(dir))
        if (file.is_regular_file() && file.path().extension() != ".old" && file.path().filename() != "LOG")
            files[file.path()] = file.file_size();
    return files;
}

void flipBitsOfTheIndexLog(u32 format) {
    Folder folder;
    writeBlocks(folder.path, format);
    const std::string log = onlyFile(folder.path + "/index", ".log");
    const u64 size = std::filesystem::file_size(log);
    const auto before = filesOf(folder.path);
    for (u64 i = 0; i < 40; i++) {
        const u64 at = i < 10 ? i : i * size / 40; // each byte of the first record's header too
        flipBit(log, at, static_cast<int>(i % 8));
        {
            World w(folder.path);
            EXPECT_GE(readableBlocks(w), kBlocks - 1) << at;
            EXPECT_NE(w.store->health().damage(), "") << at;
            EXPECT_EQ(w.write(kBlocks + 1, 4096).code(), Code::ReadOnly) << at;
            EXPECT_FALSE(runBlocking(*w.ring, w.store->erase({blockId(1)}))) << at;
        }
        EXPECT_EQ(filesOf(folder.path), before) << at;
        flipBit(log, at, static_cast<int>(i % 8));
    }
    World whole(folder.path);
    EXPECT_EQ(whole.store->health().damage(), "");
    EXPECT_EQ(readableBlocks(whole), kBlocks);
}

TEST(DamagedDisk, AFlippedBitInTheIndexLogCostsAtMostOneBlock) { flipBitsOfTheIndexLog(kWithoutJournal); }

TEST(DamagedDisk, TheJournalStandsInForADamagedLastCheckpoint) { flipBitsOfTheIndexLog(kFormat); }

// What a power cut leaves: the last batch, which nobody was promised, ends early or has pages that were never written.
TEST(DamagedDisk, AWriteThatACrashCutOffIsNoDamage) {
    for (const bool zeros : {false, true}) {
        Folder folder;
        writeBlocks(folder.path, kWithoutJournal);
        {
            World w(folder.path, 0, kCapacity, true, kWithoutJournal);
            ASSERT_TRUE(w.write(99, 4096) && w.write(kBlocks, kSmallBlock));
        }
        const std::string log = onlyFile(folder.path + "/index", ".log");
        const u64 size = std::filesystem::file_size(log);
        std::filesystem::resize_file(log, (size - kPage) / kPage * kPage);
        if (zeros) std::filesystem::resize_file(log, size);
        for (int start = 0; start < 2; start++) {
            World w(folder.path);
            EXPECT_EQ(w.store->health().damage(), "");
            EXPECT_EQ(readableBlocks(w), kBlocks);
            EXPECT_EQ(w.check(99, 4096), "");
            EXPECT_FALSE(w.store->catalog().find(blockId(kBlocks)));
            EXPECT_TRUE(w.write(100 + static_cast<u32>(start), 4096));
        }
    }
}

TEST(DamagedDisk, ALogThatWasNotRemovedInTimeIsNoDamage) {
    Folder folder;
    writeBlocks(folder.path);
    const std::string log = onlyFile(folder.path + "/index", ".log"), aside = folder.path + "/aside";
    std::filesystem::copy_file(log, aside);
    for (u32 start = 0; start < 2; start++) {
        World w(folder.path);
        ASSERT_TRUE(w.write(100 + start, 4096));
    }
    std::filesystem::rename(aside, log);
    World w(folder.path);
    EXPECT_EQ(w.store->health().damage(), "");
    EXPECT_EQ(readableBlocks(w), kBlocks);
}

TEST(DamagedDisk, AMissingOrShortSegmentFileCostsOnlyItsOwnBlocks) {
    Folder folder;
    writeBlocks(folder.path);
    const std::string segment = folder.path + "/segments/000001", aside = folder.path + "/aside";
    std::filesystem::rename(segment, aside);
    {
        World w(folder.path);
        EXPECT_NE(w.store->health().damage().find(segment), std::string::npos) << w.store->health().damage();
        EXPECT_EQ(readableBlocks(w), kBlocks * 2 / 3);
        EXPECT_EQ(w.info().bad, kBlocks / 3);
    }
    std::filesystem::rename(aside, segment);
    {
        World w(folder.path);
        EXPECT_EQ(w.store->health().damage(), "");
        EXPECT_EQ(readableBlocks(w), kBlocks);
    }
    std::filesystem::resize_file(segment, 1u << 16);
    World w(folder.path);
    EXPECT_NE(w.store->health().damage(), "");
    EXPECT_GE(readableBlocks(w), kBlocks * 2 / 3);
}

TEST(DamagedDisk, AnIndexThatLostItsFilesIsNotMadeAnewAndNothingIsRemoved) {
    for (const std::string name : {"CURRENT", "MANIFEST", ".log"}) {
        Folder folder;
        writeBlocks(folder.path);
        { World again(folder.path); } // rows are in a table file, too
        for (const auto& file : std::filesystem::directory_iterator(folder.path + "/index"))
            if (file.path().filename().string().find(name) != std::string::npos) std::filesystem::remove(file.path());
        const auto before = filesOf(folder.path);
        {
            World w(folder.path, 0, kCapacity, false);
            EXPECT_TRUE(!w.started || !w.store->health().damage().empty()) << name;
        }
        EXPECT_EQ(filesOf(folder.path), before) << name;
    }
}

// Its file is short for a while: the kernel's way to refuse some bytes.
class Unreadable {
public:
    explicit Unreadable(const std::string& segment, u64 from = 0) : file_(segment), aside_(segment + ".aside") {
        std::filesystem::copy_file(file_, aside_);
        std::filesystem::resize_file(file_, from);
    }
    void mend() {
        std::ifstream from(aside_, std::ios::binary);
        std::fstream(file_, std::ios::in | std::ios::out | std::ios::binary) << from.rdbuf();
        std::filesystem::remove(aside_);
    }

private:
    const std::string file_, aside_;
};

TEST(UnreadableBlock, IsNotMarkedBadForOneErrorAndNotForeverForMany) {
    Folder folder;
    constexpr u32 kLength = 65536;
    World w(folder.path);
    ASSERT_TRUE(w.write(1, kLength));
    const std::string segment = folder.path + "/segments/000001";
    const auto read = [&] { return runBlocking(*w.ring, w.store->reader().read(blockId(1), 0, kLength)).code(); };
    {
        Unreadable once(segment);
        EXPECT_EQ(read(), Code::Busy);
        once.mend();
    }
    EXPECT_EQ(w.info().bad, 0u);
    EXPECT_EQ(w.check(1, kLength), "");

    Unreadable longer(segment);
    while (read() == Code::Busy) runBlocking(*w.ring, sleepFor(*w.ring, 50 * kMillisecond));
    EXPECT_EQ(read(), Code::Corrupt);
    EXPECT_EQ(w.info().bad, 1u);
    longer.mend();
    EXPECT_EQ(w.check(1, kLength), ""); // whoever needs it gets it, mark or not
    EXPECT_TRUE(*runBlocking(*w.ring, w.store->reader().verify(blockId(1))));
    EXPECT_EQ(w.info().bad, 0u);
    EXPECT_FALSE(w.store->health().readOnly());
}

// A read-ahead of the block's other pieces must neither save it from its mark nor count against the disk each time.
TEST(UnreadableBlock, OnePageThatCannotBeReadCostsItsBlockAndNotTheDisk) {
    Folder folder;
    constexpr u32 kLength = 2 * kMaxPiece;
    World w(folder.path);
    ASSERT_TRUE(w.write(1, kLength));
    const auto read = [&](u32 offset) { return runBlocking(*w.ring, w.store->reader().read(blockId(1), offset, kPage)).code(); };
    ASSERT_EQ(read(0), Code::Ok); // its sums are known
    Unreadable end(folder.path + "/segments/000001", kMaxPiece);
    while (read(kLength - kPage) == Code::Busy) {
        EXPECT_EQ(read(0), Code::Ok);
        runBlocking(*w.ring, sleepFor(*w.ring, 20 * kMillisecond));
    }
    EXPECT_EQ(read(kLength - kPage), Code::Corrupt);
    EXPECT_EQ(w.info().bad, 1u);
    EXPECT_EQ(w.info().errors, 1u);
    EXPECT_FALSE(w.store->health().readOnly());
}

// As a file system leaves it that brings removed files back after a power cut.
TEST(DamagedDisk, SegmentFilesThatTheIndexDoesNotKnowStayAndTheDiskServes) {
    Folder folder;
    writeBlocks(folder.path);
    const std::string segments = folder.path + "/segments/";
    for (const std::string name : {"000090", "000091"}) std::filesystem::copy_file(segments + "000001", segments + name);
    {
        World w(folder.path);
        EXPECT_EQ(w.store->health().damage(), "");
        EXPECT_NE(w.store->health().notice().find("to free space (000090 000091)"), std::string::npos)
            << w.store->health().notice();
        EXPECT_TRUE(w.write(kBlocks, 65536));
        EXPECT_EQ(readableBlocks(w), kBlocks);
        EXPECT_TRUE(std::filesystem::exists(segments + "000090") && std::filesystem::exists(segments + "000091"));
    }
    std::filesystem::remove(segments + "000090");
    World w(folder.path);
    EXPECT_EQ(w.store->health().notice(), "");
    EXPECT_FALSE(std::filesystem::exists(segments + "000091")) << "one is what a crash leaves";
}

TEST(DamagedRows, AnyFlippedBitInAManifestIsFound) {
    Folder folder;
    {
        auto kv = store::KvRocksdb::open(folder.path);
        ASSERT_TRUE(kv);
        for (int i = 0; i < 5; i++) ASSERT_TRUE((*kv)->write({{std::to_string(i), "x"}}) && (*kv)->flush());
    }
    const std::string manifest = onlyFile(folder.path, "MANIFEST");
    const u64 size = std::filesystem::file_size(manifest);
    for (u64 at = 0; at < size; at++) {
        flipBit(manifest, at, static_cast<int>(at % 8));
        EXPECT_FALSE(store::checkRocksdbFiles(folder.path)) << at << " of " << size;
        flipBit(manifest, at, static_cast<int>(at % 8));
    }
    EXPECT_TRUE(store::checkRocksdbFiles(folder.path));
}

TEST(DamagedRows, ADatabaseWithoutItsCurrentFileIsNotReplacedByAnEmptyOne) {
    Folder folder;
    {
        auto kv = store::KvRocksdb::open(folder.path);
        ASSERT_TRUE(kv);
        ASSERT_TRUE((*kv)->write({{"key", "value"}}) && (*kv)->flush());
    }
    std::filesystem::rename(folder.path + "/CURRENT", folder.path + "/aside");
    EXPECT_EQ(store::KvRocksdb::open(folder.path).code(), Code::Corrupt);
    std::filesystem::rename(folder.path + "/aside", folder.path + "/CURRENT");
    auto kv = store::KvRocksdb::open(folder.path);
    ASSERT_TRUE(kv);
    EXPECT_EQ((*kv)->get("key"), "value");
}

} // namespace
} // namespace skua::blocks
