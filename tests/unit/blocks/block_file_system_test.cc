// A block store on a file system that others fill, or that lacks features. This program replaces two calls of the C library.
#include <fcntl.h>
#include <sys/statvfs.h>
#include <sys/syscall.h>
#include <unistd.h>
#include <atomic>
#include <fstream>
#include "tests/unit/support/store_world.h"

namespace {
std::atomic<skua::u64> available;
std::atomic<bool> can_punch, can_reserve;
} // namespace

// NOLINTBEGIN(readability-inconsistent-declaration-parameter-name): the C library's names are reserved
extern "C" int fallocate(int fd, int mode, off_t offset, off_t length) {
    if (mode & FALLOC_FL_PUNCH_HOLE ? can_punch : can_reserve)
        return static_cast<int>(::syscall(SYS_fallocate, fd, mode, offset, length));
    errno = EOPNOTSUPP;
    return -1;
}

extern "C" int statvfs(const char*, struct statvfs* space) noexcept {
    *space = {};
    space->f_bsize = space->f_frsize = 1;
    space->f_blocks = 1ull << 40;
    space->f_bfree = space->f_bavail = available;
    return 0;
}
// NOLINTEND(readability-inconsistent-declaration-parameter-name)

namespace skua::blocks {
namespace {

class FileSystem : public testing::Test {
protected:
    FileSystem() {
        available = 1ull << 40;
        can_punch = can_reserve = true;
        std::ofstream(folder.path + "/FORMAT") << "The store looks for this file to see that the disk is mounted.";
    }
    // Returns the number of blocks that fitted.
    static u32 fill(World& w, u32 first, u32 length) {
        u32 n = first;
        while (u64{n - first} * length < 2 * kCapacity && w.write(n, length)) n++;
        EXPECT_EQ(w.write(n, length).code(), Code::NoSpace);
        return n - first;
    }
    const Folder folder;
};

TEST_F(FileSystem, IfOthersFillItTheDiskIsFullButNotBroken) {
    World w(folder.path);
    ASSERT_TRUE(w.write(0, kMaxPiece));
    available = 10u << 20;
    for (u32 n = 1; n < 6; n++) EXPECT_EQ(w.write(n, n * kMaxPiece).code(), Code::NoSpace);
    EXPECT_EQ(w.write(6, kPage).code(), Code::NoSpace);
    EXPECT_EQ(w.store->space().freeBytes(), 0u);
    EXPECT_FALSE(w.store->health().readOnly());
    EXPECT_EQ(w.check(0, kMaxPiece), "");
    available = 1ull << 40;
    for (int i = 0; i < 1000 && w.store->space().freeBytes() == 0; i++)
        runBlocking(*w.ring, sleepFor(*w.ring, 20 * kMillisecond));
    EXPECT_TRUE(w.write(1, kMaxPiece));
}

TEST_F(FileSystem, WhileItIsFullTheJournalDoesNotGrowAndErasingGoesOn) {
    constexpr u32 kBlocks = 300; // their erasures need more pages than the journal has
    World w(folder.path);
    for (u32 n = 0; n < kBlocks; n++) {
        ASSERT_TRUE(w.write(n, kPage));
        if (n % 20 == 0) ASSERT_TRUE(runBlocking(*w.ring, w.store->index().checkpoint()));
    }
    const u64 size = std::filesystem::file_size(folder.path + "/journal");
    ASSERT_LT(size, u64{kBlocks} * kPage);
    available = 1u << 20;
    w.store->health().noteFileSystemFree(available);
    for (u32 n = 0; n < kBlocks; n++) ASSERT_TRUE(runBlocking(*w.ring, w.store->erase({blockId(n)})));
    EXPECT_EQ(std::filesystem::file_size(folder.path + "/journal"), size);
    EXPECT_FALSE(w.store->health().readOnly());
}

TEST_F(FileSystem, WithoutHolesErasedSlotsServeBlocksOfTheSameSize) {
    can_punch = false;
    World w(folder.path);
    const u32 blocks = fill(w, 0, kMaxPiece);
    std::vector<BlockId> erased;
    for (u32 n = 1; n < blocks; n += 2) erased.push_back(blockId(n));
    ASSERT_TRUE(runBlocking(*w.ring, w.store->erase(erased)));
    EXPECT_EQ(fill(w, 1000, 4 * kMaxPiece), 0u);
    EXPECT_GE(w.store->space().freeBytes(), erased.size() * kMaxPiece);
    EXPECT_EQ(fill(w, 2000, kMaxPiece), erased.size());
    for (u32 n = 0; n < blocks; n += 2) ASSERT_EQ(w.check(n, kMaxPiece), "");
}

TEST_F(FileSystem, WithoutFallocateTheCapacityStillHolds) {
    can_punch = can_reserve = false;
    World w(folder.path);
    const u64 written = u64{fill(w, 0, kMaxPiece)} * kMaxPiece;
    EXPECT_GE(written, kCapacity * 85 / 100);
    EXPECT_LE(written, kCapacity);
}

} // namespace
} // namespace skua::blocks
