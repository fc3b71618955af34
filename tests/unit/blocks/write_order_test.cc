// The order in which the pieces of several blocks go to a disk, and the syncs that they share.
#include "blocks/store/write/write_order.h"

#include <gtest/gtest.h>
#include <set>
#include "tests/unit/support/store_world.h"

namespace skua::blocks {
namespace {

constexpr u32 kPiece = 1u << 20, kSums = 4096;
using Disk = WriteOrder::Disk;

class Order : public testing::Test {
protected:
    void add(u64 block, u32 piece) { order.add(block, piece * kPiece, bytes); }
    void addSums(u64 block, u32 pieces) {
        order.add(block, pieces * kPiece, bytes.slice(0, kSums));
        order.complete(block);
    }
    // One digit for each piece that is written now: its block. A dot ends a run.
    std::string drain(Disk disk) {
        std::string written;
        while (const auto run = order.next(disk))
            written += std::string(run->pieces.size(), static_cast<char>('0' + run->block)) + ".";
        return written;
    }
    const Buffer bytes = Buffer::allocate(kPiece);
    WriteOrder order;
};

TEST_F(Order, InterleavedBlocksAreWrittenOneAfterTheOtherAndTheSumsGoWithTheLastPiece) {
    std::string written;
    for (u32 piece = 0; piece < 4; piece++)
        for (const u64 block : {1, 2, 3}) {
            add(block, piece);
            if (piece == 3) addSums(block, 4);
            written += drain(Disk::kIdle);
        }
    EXPECT_EQ(written, "1.1.1.11.22.2.22.33.3.33.");
}

TEST_F(Order, APieceWaitsForTheOneBeforeIt) {
    add(1, 1);
    EXPECT_EQ(drain(Disk::kIdle), "");
    add(1, 0);
    EXPECT_EQ(drain(Disk::kIdle), "11.");
}

TEST_F(Order, AWriterThatPausesHoldsUpNobody) {
    add(1, 0);
    EXPECT_EQ(drain(Disk::kIdle), "1.");
    add(2, 0);
    addSums(2, 1);
    EXPECT_EQ(drain(Disk::kBusy), "22.");
    add(1, 1);
    EXPECT_EQ(drain(Disk::kIdle), "1.");
    for (u32 piece = 0; piece < 4; piece++) add(3, piece);
    EXPECT_EQ(drain(Disk::kBusy), "");
    EXPECT_EQ(drain(Disk::kIdle), "33.33.");
    add(4, 2);
    EXPECT_EQ(drain(Disk::kIdle), "");
    EXPECT_EQ(drain(Disk::kCrowded), "4.");
}

TEST_F(Order, EveryPieceIsWrittenOnceInWhateverOrderTheyCome) {
    constexpr u32 kBlocks = 5, kPieces = 7;
    for (u64 seed = 0; seed < 200; seed++) {
        Random random(seed);
        std::vector<std::pair<u64, u32>> coming;
        for (u32 i = 0; i < kBlocks * kPieces; i++) coming.emplace_back(seed * kBlocks + i / kPieces, i % kPieces);
        std::set<std::pair<u64, u32>> unwritten(coming.begin(), coming.end());
        std::map<u64, u32> come;
        const auto writeOne = [&](Disk disk) {
            const auto run = order.next(disk);
            for (u32 i = 0; run && i < run->pieces.size(); i++)
                EXPECT_TRUE(unwritten.erase({run->block, run->offset / kPiece + i}));
            return run.has_value();
        };
        while (!coming.empty()) {
            std::swap(coming[random.below(coming.size())], coming.back());
            const auto [block, piece] = coming.back();
            coming.pop_back();
            add(block, piece);
            if (++come[block] == kPieces) order.complete(block);
            writeOne(static_cast<Disk>(random.below(3)));
        }
        while (writeOne(Disk::kBusy)) {}
        ASSERT_TRUE(unwritten.empty()) << seed;
        ASSERT_EQ(order.bytes(), 0u);
    }
}

Task<> writeAndSync(WriteQueue& queue, SlotWritePtr slot, Buffer bytes, u32& durable) {
    const WriteQueue::Part piece{0, bytes}, sums{kPiece, bytes.slice(0, kSums)};
    co_await queue.add(slot, piece, sums);
    const auto written = co_await queue.written(slot);
    const auto synced = co_await queue.sync(slot);
    durable += written && synced;
}

class DiskWithAQueue : public testing::Test {
protected:
    void SetUp() override {
        ASSERT_TRUE(files.prepare() && runBlocking(*ring, files.make()));
        file = *runBlocking(*ring, files.open(1));
    }
    SlotWritePtr open(u32 n) { return queue.open(file, u64{n} * (kPiece + kSums), kPiece); }

    const Folder folder;
    const std::unique_ptr<Ring> ring = Ring::makeOrExit();
    StorePart::Context context{*ring, folder.path, {.capacity = kCapacity, .segment = 64u << 20}};
    Health health{context};
    SegmentFiles files{context, health};
    WriteQueue queue{context, health, files};
    SegmentFilePtr file;
    const Buffer bytes = bytesOf(1, kPiece);
    u32 durable = 0;
};

TEST_F(DiskWithAQueue, BlocksShareASyncWhileTheirPiecesComeOverASlowLink) {
    constexpr u32 kBlocks = 42, kFirstCounted = 24, kLastCounted = 32;
    constexpr u64 kGap = 30 * kMillisecond;
    std::vector<SlotWritePtr> slots;
    for (u32 n = 0; n < kBlocks; n++) slots.push_back(open(n));
    u64 syncs = 0;
    bool evenly = true; // on a busy machine, the disk may really be idle for a while
    for (u32 n = 0; n < kBlocks; n++) {
        const u64 began = ring->now().value, before = file->begun;
        context.tasks.spawn(writeAndSync(queue, slots[n], bytes, durable));
        runBlocking(*ring, sleepFor(*ring, kGap));
        evenly = evenly && ring->now().value < began + kGap * 4 / 3 && slots[n]->under_way == 0;
        if (n >= kFirstCounted && n < kLastCounted) syncs += file->begun - before;
    }
    runBlocking(*ring, context.tasks.all());
    EXPECT_EQ(durable, kBlocks);
    EXPECT_TRUE(syncs <= (kLastCounted - kFirstCounted) / 2 || !evenly) << syncs;
}

TEST_F(DiskWithAQueue, BlocksShareASyncWhileTheDiskHasABacklog) {
    constexpr u32 kBlocks = 34;
    const u64 began = ring->now().value;
    for (u32 n = 0; n < kBlocks; n++) context.tasks.spawn(writeAndSync(queue, open(n), bytes, durable));
    u64 written_at_first_sync = 0;
    while (file->begun == 0) {
        runBlocking(*ring, sleepFor(*ring, 0));
        written_at_first_sync = context.traffic.written_bytes;
    }
    const bool in_time = ring->now().value < began + kSecond; // a slower disk may have paused
    runBlocking(*ring, context.tasks.all());
    EXPECT_EQ(durable, kBlocks);
    EXPECT_TRUE(written_at_first_sync >= u64{20} * kPiece || !in_time) << written_at_first_sync;
}

} // namespace
} // namespace skua::blocks
