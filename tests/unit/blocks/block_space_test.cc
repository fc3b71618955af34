// How much space blocks use, and whether a disk can really take what it reports as free.
#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>
#include "tests/unit/support/store_world.h"

namespace skua::blocks {
namespace {

u64 diskUsage(const std::string& dir) {
    u64 bytes = 0;
    for (const auto& entry : std::filesystem::recursive_directory_iterator(dir))
        if (struct stat file{}; ::stat(entry.path().c_str(), &file) == 0) bytes += static_cast<u64>(file.st_blocks) * S_BLKSIZE;
    return bytes;
}

bool eventually(World& w, const std::function<bool()>& holds) {
    for (int i = 0; i < 1000 && !holds(); i++) runBlocking(*w.ring, sleepFor(*w.ring, 20 * kMillisecond));
    return holds();
}

using Lengths = std::map<u32, u32>; // by block

u64 writeUntilFull(World& w, Lengths& blocks, u32 length) {
    for (u64 written = 0;; written += length) {
        const u32 n = blocks.empty() ? 0 : blocks.rbegin()->first + 1;
        if (const auto stored = w.write(n, length); !stored) {
            EXPECT_EQ(stored.code(), Code::NoSpace);
            return written;
        }
        blocks[n] = length;
    }
}

// Keeps every fourth block, so that no segment becomes empty.
void eraseMost(World& w, Lengths& blocks) {
    std::vector<BlockId> ids;
    for (const auto& [n, length] : blocks)
        if (n % 4 != 0) ids.push_back(blockId(n));
    for (const BlockId& id : ids) blocks.erase(id.n);
    ASSERT_TRUE(runBlocking(*w.ring, w.store->erase(ids)));
}

TEST(Space, BlocksOfEveryClassUseLittleMoreThanTheirData) {
    for (const u64 capacity : {1ull << 30, 1ull << 40}) {
        const Folder folder;
        World w(folder.path, 0, capacity);
        for (u32 c = 0; c + 1 < kClasses; c++) ASSERT_TRUE(w.write(c, classData(c) + kPage)); // the worst fit
        EXPECT_LE(diskUsage(folder.path + "/segments"), w.info().used * 102 / 100);
    }
}

TEST(Space, WhatIsReportedAsFreeCanBeWrittenInAnotherSize) {
    const Folder folder;
    Lengths blocks;
    std::optional<World> w(std::in_place, folder.path, 8u << 20);
    for (const u32 length : {516u << 10, 4u << 20, 132u << 10, 1028u << 10}) {
        if (length == 132u << 10) w.emplace(folder.path); // a restart must find the spare space again
        const u64 free = w->store->space().freeBytes(), written = writeUntilFull(*w, blocks, length);
        EXPECT_GE(written, free * 95 / 100) << length;
        EXPECT_LE(written, free * 105 / 100) << length;
        EXPECT_LT(w->store->space().freeBytes(), storedBytes(length));
        EXPECT_GE(w->info().used, kCapacity * 87 / 100); // a tenth of so small a disk is reserved for the index
        EXPECT_LE(diskUsage(folder.path + "/segments"), kCapacity * 91 / 100);
        eraseMost(*w, blocks);
    }
    for (const auto& [n, length] : blocks) ASSERT_EQ(w->check(n, length), "");
}

TEST(Space, ABlockThatEndsEarlyUsesOnlyItsLength) {
    const Folder folder;
    World w(folder.path);
    const u64 free = w.store->space().freeBytes();
    const BlockId id = blockId(1);
    const Buffer data = bytesOf(1, kMaxPiece);
    ASSERT_TRUE(runBlocking(*w.ring, w.store->writer().open(id, kMaxBlock, 1)));
    ASSERT_TRUE(runBlocking(*w.ring, w.store->writer().piece(id, 0, data, sumsOf(id, data, 0, kMaxPiece))));
    ASSERT_TRUE(runBlocking(*w.ring, w.store->writer().finish(id, kMaxPiece, sumOf(id, data))));
    EXPECT_LE(free - w.store->space().freeBytes(), kMaxPiece * 102 / 100);
    EXPECT_TRUE(eventually(w, [&] { return diskUsage(folder.path + "/segments") < u64{2} * kMaxPiece; }));
    EXPECT_TRUE(*runBlocking(*w.ring, w.store->reader().verify(id)));
}

TEST(Space, FullyAllocatedSegmentsOfEarlierReleasesServeOtherSizes) {
    const Folder folder;
    Lengths blocks;
    std::optional<World> w(std::in_place, folder.path);
    for (u32 c = 0; c < 8; c++) {
        blocks[c] = classData(c);
        ASSERT_TRUE(w->write(c, classData(c)));
    }
    w.reset();
    for (const auto& entry : std::filesystem::directory_iterator(folder.path + "/segments")) {
        const int fd = ::open(entry.path().c_str(), O_RDWR | O_CLOEXEC);
        EXPECT_EQ(::posix_fallocate(fd, 0, static_cast<off_t>(entry.file_size())), 0);
        ::close(fd);
    }
    w.emplace(folder.path);
    EXPECT_GE(writeUntilFull(*w, blocks, 4u << 20), kCapacity * 85 / 100);
    EXPECT_LE(diskUsage(folder.path + "/segments"), kCapacity);
    for (const auto& [n, length] : blocks) ASSERT_EQ(w->check(n, length), "");
}

u64 blobAndLogBytes(const std::string& dir) {
    u64 bytes = 0;
    for (const auto& entry : std::filesystem::directory_iterator(dir + "/index")) {
        std::error_code gone;
        const u64 size = entry.file_size(gone);
        if (!gone && (entry.path().extension() == ".blob" || entry.path().extension() == ".log")) bytes += size;
    }
    return bytes;
}

TEST(Space, ErasedSmallBlocksFreeTheirSpaceWithoutNewWrites) {
    for (const bool restart : {false, true}) {
        const Folder folder;
        Lengths blocks;
        std::optional<World> w(std::in_place, folder.path);
        const u64 free = w->store->space().freeBytes();
        for (u32 n = 0; n < 400; n++) {
            if (n == 200) w.emplace(folder.path); // half of them are in a blob file, and half in the log
            blocks[n] = kSmallBlock;
            ASSERT_TRUE(w->write(n, kSmallBlock));
        }
        eraseMost(*w, blocks);
        if (restart) w.emplace(folder.path);
        const u64 most = w->info().used * 105 / 100;
        EXPECT_TRUE(
            eventually(*w, [&] { return blobAndLogBytes(folder.path) <= most && free - w->store->space().freeBytes() <= most; }));
        for (const auto& [n, length] : blocks) ASSERT_EQ(w->check(n, length), "");
    }
}

} // namespace
} // namespace skua::blocks
