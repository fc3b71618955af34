#include "blocks/store/block_table.h"

#include <gtest/gtest.h>
#include "tests/unit/support/many_blocks.h"

namespace skua::blocks {
namespace {

// Of any width up to `bits`, and often the greatest of that width.
u64 anyNumber(Random& random, unsigned bits) {
    const u64 width = random.next() % (bits + 1), greatest = width == 0 ? 0 : ~u64{0} >> (64 - width);
    return random.next() % 4 == 0 ? greatest : random.next() & greatest;
}

ListedBlock anyBlock(Random& random, unsigned bits) {
    const auto narrow = [&] { return static_cast<u32>(anyNumber(random, std::min(bits, 32u))); };
    return {{ContentId{anyNumber(random, bits)}, ReservationId{anyNumber(random, bits)}, narrow()},
            {narrow(), narrow(), narrow() / kPage * kPage, anyNumber(random, bits), random.next() % 8 == 0}};
}

std::string textOf(const std::optional<BlockRow>& row) { return row ? wire::encode(*row) : "none"; }

TEST(BlockTable, AnswersExactlyAsAMapDoes) {
    for (const unsigned bits : {5u, 20u, 64u}) {
        Random random(bits);
        BlockTable table;
        std::map<BlockId, BlockRow> model;
        const auto expectSame = [&](const BlockId& id) {
            const auto it = model.find(id);
            ASSERT_EQ(textOf(table.find(id)), textOf(it == model.end() ? std::nullopt : std::optional(it->second)));
        };
        for (const u64 erasures_of_ten : {1, 9, 3}) { // it grows, becomes empty, and grows again
            for (int step = 0; step < 3000; step++) {
                const auto [id, row] = anyBlock(random, bits);
                if (random.next() % 10 >= erasures_of_ten) {
                    table.put(id, row);
                    model[id] = row;
                } else {
                    const auto near = model.lower_bound(id);
                    const BlockId gone = near != model.end() ? near->first : model.empty() ? id : model.rbegin()->first;
                    table.erase(gone);
                    model.erase(gone);
                    expectSame(gone);
                }
                expectSame(id);
                ASSERT_EQ(table.size(), model.size());
            }
            for (const auto& [id, _] : model) {
                expectSame(id);
                const u64 bit = u64{1} << random.next() % 64;
                expectSame({ContentId{id.content.value ^ bit}, id.reservation, id.n});
                expectSame({id.content, ReservationId{id.reservation.value ^ bit}, id.n});
                expectSame({id.content, id.reservation, id.n ^ static_cast<u32>(bit)});
            }
        }
    }
}

// With 4 bytes for its slot, 10 million blocks then leave 50 MiB of 300 to the rest of the server.
TEST(BlockTable, ABlockCostsAtMost22Bytes) {
    constexpr u64 kBlocks = 20'000;
    for (const bool mixed : {false, true}) {
        ManyBlocks many(1'000'000, mixed, 1);
        BlockTable table;
        std::vector<ListedBlock> blocks;
        for (u64 i = 0; i < kBlocks; i++) blocks.push_back(many.next());
        for (const auto& [id, row] : blocks) table.put(id, row);
        EXPECT_LE(table.memoryBytes(), 22 * kBlocks);
        for (const auto& [id, row] : blocks) ASSERT_EQ(textOf(table.find(id)), textOf(row));

        for (u64 i = 0; i < kBlocks; i++)
            if (i % 10 != 0) table.erase(blocks[i].id);
        EXPECT_LE(table.memoryBytes(), 5 * kBlocks) << "erased blocks return their memory";
    }
}

} // namespace
} // namespace skua::blocks
