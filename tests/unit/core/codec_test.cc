// The codec's promises: bytes that release 2 wrote stay what they are, declarations grow, and hostile bytes cost nothing.
#include <gtest/gtest.h>
#include <algorithm>
#include "blocks/messages.h"
#include "blocks/schema.h"
#include "core/wire/level.h"
#include "shard/messages.h"
#include "shard/schema.h"
#include "tests/common/arbitrary.h"
#include "tests/common/grown.h"

namespace skua {
namespace {

std::string hex(std::string_view bytes) {
    std::string out;
    for (const char c : bytes) {
        out += "0123456789abcdef"[static_cast<u8>(c) >> 4];
        out += "0123456789abcdef"[static_cast<u8>(c) & 15];
    }
    return out;
}
SpanRecord someSpan() {
    SpanRecord s;
    s.offset = 4096;
    s.length = 70'000;
    s.geometry = {2, 1, 65'536};
    for (u32 n = 1; n <= 3; n++)
        s.blocks.push_back({{ContentId::make(7, ShardId{1}), ReservationId{0x01020304}, n}, BlockServiceId{n}, n * 1000, n == 2});
    return s;
}
shard::CommitFile someCommit() {
    shard::CommitFile commit;
    commit.dir = kRoot;
    commit.name = "a";
    commit.reservation = ReservationId{0xFFFFFFFE};
    commit.inode = InodeId::make(InodeType::kFile, 5, ShardId{0});
    commit.content.content = ContentId::make(5, ShardId{0});
    commit.content.spans.push_back({someSpan(), {{Incarnation{1}, {}}}});
    return commit;
}
shard::SetAttr someChange() {
    shard::SetAttr set;
    set.inode = kRoot;
    set.uid = 5;
    set.mtime_now = true;
    return set;
}
template <class T>
std::string key(const T& v) {
    std::string out;
    wire::putKey(out, v);
    return out;
}

// The right sides were written by release 7b0b4ae.
TEST(Codec, WritesWhatRelease2Wrote) {
    const BlockId block = someSpan().blocks[0].id;
    EXPECT_EQ(hex(wire::encode(someSpan())),
              "0010000000000000701101000000000000000000020100000100030000000100070000000000040302010100000001000000e8"
              "03000000000000000100070000000000040302010200000002000000d007000000000000010100070000000000040302010300"
              "000003000000b80b00000000000000");
    EXPECT_EQ(hex(wire::encode(shard::Request(someCommit()))),
              "430000000000000020010061feffffff000005000000004000a401000000000000000000000000000000000000000000000000"
              "000000000500000000000000000000000000000000000001000000001000000000000070110100000000000000000002010000"
              "0100030000000100070000000000040302010100000001000000e8030000000000000001000700000000000403020102000000"
              "02000000d007000000000000010100070000000000040302010300000003000000b80b00000000000000010000000100000000"
              "00000000000000000000000000000000000000");
    EXPECT_EQ(hex(wire::encode(shard::Request(someChange()))), "4600000000000000200001050000000000000001");
    EXPECT_EQ(hex(wire::encode(shard::StagedRow{ReservationId{5}, Age{6}, 7, 8, 9})),
              "0500000006000000000000000700000000000000080000000900000000000000");
    EXPECT_EQ(hex(wire::encode(blocks::Request(blocks::DropBlock{BlockServiceId{4}, block}))),
              "050400000001000700000000000403020101000000");
    EXPECT_EQ(hex(key(shard::GarbageKey{BlockServiceId{3}, block})), "0000000300000000000700010102030400000001");
    EXPECT_EQ(hex(key(shard::UsedKey{ReservationId{0xFFFFFFFE}, block.content, 6})), "fffffffe000000000007000100000006");
    EXPECT_EQ(hex(blocks::blockKey('b', block)), "6200000000000700010102030400000001");
}

TEST(Codec, WritesAnIdAsBeforeUntilItIsTooLarge) {
    const auto bytes = [](u64 id) { return hex(wire::encode(ReservationId{id})); };
    EXPECT_EQ(bytes(1), "01000000");
    EXPECT_EQ(bytes(0xFFFFFFFE), "feffffff");
    EXPECT_EQ(bytes(0xFFFFFFFF), "ffffffffffffffff00000000");
    EXPECT_EQ(bytes(0x0102030405060708), "ffffffff0807060504030201");
}

constexpr u64 kIds[] = {0, 1, 255, 0xFFFFFFFD, 0xFFFFFFFE, 0xFFFFFFFF, 0x100000000, 0x100000001, 1ull << 40, ~0ull - 1, ~0ull};

template <class T>
void comesBack(const T& v) {
    const std::string bytes = wire::encode(v);
    T back{};
    ASSERT_TRUE(wire::decode(bytes, back)) << hex(bytes);
    EXPECT_TRUE(back == v) << hex(bytes);
    EXPECT_EQ(hex(wire::encode(back)), hex(bytes));
    for (std::size_t n = 0; n < bytes.size(); n++) {
        T part{};
        if (wire::decode(std::string_view(bytes).substr(0, n), part)) { EXPECT_EQ(wire::encode(part).size(), n); }
    }
}

TEST(Codec, IdsOfEverySizeComeBack) {
    for (const u64 id : kIds) {
        SpanRecord span = someSpan();
        span.blocks[1].id.reservation.value = id;
        comesBack(ReservationId{id});
        comesBack(span);
        comesBack(shard::KeepReservation{{ReservationId{1}, ReservationId{id}, ReservationId{2}}});
        comesBack(shard::ReserveIds::Reply{ReservationId{id}, 5, 6, {}});
    }
}

TEST(Codec, OrdersKeysByIdAcrossTheWidening) {
    std::vector<std::string> keys;
    for (const u64 id : kIds)
        for (const u32 n : {0u, 1u, ~0u}) {
            const BlockId block{ContentId::make(3, ShardId{0}), ReservationId{id}, n};
            keys.push_back(key(block));
            BlockId back;
            ASSERT_TRUE(wire::decodeKey(keys.back(), back));
            EXPECT_TRUE(back == block);
            EXPECT_FALSE(wire::decodeKey(std::string_view(keys.back()).substr(0, keys.back().size() - 1), back));
        }
    EXPECT_TRUE(std::is_sorted(keys.begin(), keys.end()));
    EXPECT_EQ(std::unique(keys.begin(), keys.end()), keys.end());
}

TEST(Codec, TakesNoSecondFormOfAnId) {
    ReservationId id;
    const std::string small_as_wide("\xff\xff\xff\xff\x05\0\0\0\0\0\0\0", 12);
    EXPECT_FALSE(wire::decode(small_as_wide, id));
    EXPECT_FALSE(wire::decodeKey(std::string("\xff\xff\xff\xff\0\0\0\0\0\0\0\5", 12), id));
}

// --- declarations that have grown ---------------------------------------------------------------------------

using grown::Leaf;
using grown::LeafBefore;

// An old and a new value that say the same.
void same(const LeafBefore& before, Leaf& now) { now = {before.a, before.b, Leaf{}.c, {}}; }
void same(const grown::Row<LeafBefore>& before, grown::Row<Leaf>& now) {
    same(before.plain, now.plain);
    now.between = before.between;
    for (const auto& leaf : before.many) same(leaf, now.many.emplace_back());
    if (before.perhaps) same(*before.perhaps, now.perhaps.emplace());
}
void same(const grown::Before& before, grown::Now& now) {
    if (const auto* first = std::get_if<0>(&before)) {
        auto& to = now.emplace<0>();
        same(first->row, to.row);
        to.last = first->last;
    } else {
        auto& to = now.emplace<1>();
        for (const auto& row : std::get<1>(before).rows) same(row, to.rows.emplace_back());
        same(std::get<1>(before).leaf, to.leaf);
    }
}

TEST(GrownDeclarations, ReadOldBytesAndWriteThemAsLongAsNothingIsNew) {
    Random rng(1);
    for (int i = 0; i < 2000; i++) {
        grown::Before before;
        wire::randomise(rng, before);
        grown::Now expected, now;
        same(before, expected);
        ASSERT_TRUE(wire::decode(wire::encode(before), now));
        EXPECT_TRUE(now == expected);
        EXPECT_EQ(wire::encode(now), wire::encode(before));
        EXPECT_EQ(wire::levelOf(now), 2u);
        grown::Row<LeafBefore> row;
        wire::randomise(rng, row);
        grown::Row<Leaf> row_now, row_expected;
        same(row, row_expected);
        ASSERT_TRUE(wire::decodeRow(wire::encode(row), row_now));
        EXPECT_TRUE(row_now == row_expected);
    }
}

TEST(GrownDeclarations, ComeBackWhateverIsNewInThem) {
    Random rng(2);
    int newer = 0;
    for (int i = 0; i < 2000; i++) {
        grown::Now now;
        wire::randomise(rng, now);
        comesBack(now);
        newer += wire::levelOf(now) == 3;
        grown::Row<Leaf> row, back;
        wire::randomise(rng, row);
        ASSERT_TRUE(wire::decodeRow(wire::encode(row), back));
        EXPECT_TRUE(back == row);
        grown::Before before;
        if (std::holds_alternative<grown::Later>(now)) continue;
        EXPECT_EQ(wire::decode(wire::encode(now), before), wire::levelOf(now) == 2) << "release 2 reads what is of its level";
    }
    EXPECT_GT(newer, 500);
}

TEST(GrownDeclarations, PutWhatIsNewBehindAllThatIsOld) {
    grown::First<Leaf> m;
    m.row.plain = {2, "x", 9, {}};
    EXPECT_EQ(hex(wire::encode(m)),
              "02000000010078"
              "0000"
              "00000000"
              "00"
              "00000000"
              "0900000000000000");
    m.row.plain = {2, "x", 7, {}};
    m.row.many = {{3, "", 7, {}}, {4, "", 9, {}}};
    EXPECT_EQ(hex(wire::encode(m)),
              "02000000010078"
              "0000"
              "02000080"
              "06000000"
              "030000000000"
              "0e000000"
              "0400000000000900000000000000"
              "00"
              "00000000");
}

TEST(GrownDeclarations, HaveOneEncodingOnly) {
    Leaf leaf;
    const std::string old = wire::encode(LeafBefore{5, "y"});
    ASSERT_TRUE(wire::decode(old, leaf));
    const std::string default_c("\7\0\0\0\0\0\0\0", 8), default_d("\0\0\0\0", 4), other_c("\x8\0\0\0\0\0\0\0", 8);
    EXPECT_FALSE(wire::decode(old + default_c, leaf));
    EXPECT_FALSE(wire::decode(old + other_c + default_d, leaf));
    EXPECT_TRUE(wire::decode(old + other_c, leaf));
    EXPECT_FALSE(wire::decode(old + other_c + "\1\0\0\0more", leaf));
    std::optional<Leaf> perhaps;
    const auto sized = [](const std::string& s) {
        return std::string(1, static_cast<char>(s.size())) + std::string(3, '\0') + s;
    };
    EXPECT_TRUE(wire::decode("\2" + sized(old + other_c), perhaps));
    EXPECT_FALSE(wire::decode("\2" + sized(old), perhaps));
    std::vector<Leaf> many;
    const std::string one("\1\0\0\x80", 4);
    EXPECT_TRUE(wire::decode(one + sized(old + other_c), many));
    EXPECT_FALSE(wire::decode(one + sized(old), many));
    EXPECT_FALSE(wire::decode(one + sized(old + other_c) + "x", many));
}

TEST(GrownDeclarations, SayWhichLevelAValueNeeds) {
    EXPECT_EQ(wire::levelOf(shard::Request(someCommit())), 2u);
    shard::CommitFile commit = someCommit();
    commit.content.spans[0].span.blocks[2].id.reservation.value = 1ull << 32;
    EXPECT_EQ(wire::levelOf(commit), 3u);
    EXPECT_EQ(wire::levelOf(shard::Request(commit)), 3u);
    EXPECT_EQ(wire::levelOf(grown::Now(grown::Later{})), 3u);
    static_assert(!wire::mayNeedMore<shard::Lookup>() && wire::levelOf(shard::GetParent{}) == 2);
    const shard::ReserveIds::Reply reply{ReservationId{1ull << 33}, 5, 6, {}};
    const auto needed = [](u8 tag, std::string bytes) { return wire::RepliesOf<shard::Request>::fit(tag, bytes, 2); };
    EXPECT_EQ(needed(shard::ReserveIds::kTag, wire::encode(reply)), 3u);
    EXPECT_EQ(needed(shard::ReserveIds::kTag, wire::encode(shard::ReserveIds::Reply{})), 2u);
    EXPECT_EQ(needed(shard::Lookup::kTag, "nonsense"), 2u);
}

TEST(Codec, AReplyToAnOlderClientLeavesOutOnlyOptionalFields) {
    shard::Spans::Reply reply;
    reply.spans.resize(2);
    reply.spans[1].shown = 7; // of level 5
    const std::string without = wire::encode(reply);
    reply.spans[0].checked = reply.spans[1].checked = true;
    for (const u32 protocol : {4u, 11u, 12u}) {
        std::string bytes = wire::encode(reply);
        EXPECT_EQ(wire::RepliesOf<shard::Request>::fit(shard::Spans::kTag, bytes, protocol), protocol == 12 ? 12u : 5u);
        EXPECT_EQ(bytes, protocol == 12 ? wire::encode(reply) : without);
    }
}

// --- hostile bytes --------------------------------------------------------------------------------------------

TEST(Codec, BuysNoMemoryForHostileCounts) {
    for (const u32 count : {1u << 20, (1u << 20) + 1, 0x7FFFFFFFu, 0x80000000u | 1u << 20, ~0u}) {
        const std::string bytes = wire::encode(count) + std::string(64, '\0');
        std::vector<Leaf> sized;
        std::vector<BlockId> ids;
        std::vector<std::string> strings;
        EXPECT_FALSE(wire::decode(bytes, sized));
        EXPECT_FALSE(wire::decode(bytes, ids));
        EXPECT_FALSE(wire::decode(bytes, strings));
        EXPECT_EQ(sized.capacity() + ids.capacity() + strings.capacity(), 0u);
    }
    std::optional<Leaf> leaf;
    EXPECT_FALSE(wire::decode("\2\xff\xff\xff\xff" + std::string(64, '\0'), leaf));
}

TEST(Codec, TakesOnlyWhatItWouldWriteItself) {
    Random rng(3);
    int taken = 0;
    for (int i = 0; i < 20'000; i++) {
        grown::Now now, back;
        wire::randomise(rng, now);
        std::string bytes = wire::encode(now);
        for (u64 n = rng.between(1, 3); n > 0; n--)
            bytes[rng.below(bytes.size())] = static_cast<char>(rng.oneIn(2) ? rng.next() : 0);
        if (rng.oneIn(4)) bytes.resize(rng.below(bytes.size() + 1));
        if (!wire::decode(bytes, back)) continue;
        taken++;
        ASSERT_EQ(hex(wire::encode(back)), hex(bytes));
    }
    EXPECT_GT(taken, 1000);
}

} // namespace
} // namespace skua
