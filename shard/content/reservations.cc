#include "shard/content/reservations.h"

#include <algorithm>
#include <map>
#include <utility>
#include "core/base/probe.h"
#include "shard/names/expiry.h"

namespace skua::shard::reservations {
namespace {

constexpr u64 kSlack = kMinute; // a use within it after the last writes no row
constexpr u32 kUsedPerStep = 256;

std::string show(ReservationId id) { return "reservation " + std::to_string(id.value); }

void prolong(Context& ctx, ReservationId id, ReservationRow& row) {
    const u64 until = ctx.now.age.value + livesFor(row);
    if (row.until.value + std::min(kSlack, livesFor(row) / 8) > until) return;
    // Its expiry row stays where it is: when that is due, it is filed again for `until`.
    row.until = {until};
    Reservations::put(ctx.rows, {id}, row);
}

// Marks an id of the reservation's range as used. False: it was.
bool markUsed(Context& ctx, ReservationId id, const ReservationRow& row, u64 counter, u64 UsedIdsRow::* ids) {
    const u64 n = counter - row.first;
    const UsedIdsKey key{id, static_cast<u32>(n / 64)};
    UsedIdsRow used = UsedIds::get(ctx.rows, key).value_or(UsedIdsRow{});
    const u64 bit = u64{1} << n % 64;
    if (used.*ids & bit) return false;
    used.*ids |= bit;
    UsedIds::put(ctx.rows, key, used);
    return true;
}

// Marks a block as used in `words`, which has the rows of Used that were read so far. False: it was.
bool markBlock(const store::Reader& rows, ReservationId id, ContentId content, u32 n, std::map<u32, u64>& words) {
    const auto [word, unread] = words.try_emplace(n / 64);
    if (unread) word->second = Used::get(rows, {id, content, n / 64}).value_or(UsedRow{}).bits;
    const u64 bit = u64{1} << n % 64;
    return (std::exchange(word->second, word->second | bit) & bit) == 0;
}

// Whatever is used of a content of the reservation's own, its id is: nobody may begin it anew.
void putUsed(Context& ctx, ReservationId id, ContentId content, const std::map<u32, u64>& words) {
    if (words.empty()) return;
    for (const auto& [word, bits] : words) Used::put(ctx.rows, {id, content, word}, {bits});
    const auto row = Reservations::get(ctx.rows, {id});
    if (row && checkInRange(ctx, *row, content.counter(), content.shard()))
        (void)markUsed(ctx, id, *row, content.counter(), &UsedIdsRow::contents);
}

} // namespace

Result<ReservationRow> ownedBy(const store::Reader& rows, ClientId client, ReservationId id) {
    const auto row = Reservations::get(rows, {id});
    if (!row || row->client != client) {
        PROBE("a reservation is used after its end");
        return Error(Code::Expired, show(id) + " is not this client's, or not any more: reserve again and write anew");
    }
    return *row;
}

Result<ReservationRow> use(Context& ctx, ReservationId id) {
    TRY(ReservationRow row, ownedBy(ctx.rows, ctx.client, id));
    prolong(ctx, id, row);
    return row;
}

Result<> checkInRange(const Context& ctx, const ReservationRow& row, u64 counter, ShardId shard) {
    if (shard == ctx.config.shard && counter >= row.first && counter - row.first < row.count) return Ok{};
    return Error(Code::Invalid, "id " + std::to_string(counter) + " of shard " + std::to_string(shard.value) +
                                    " is not in the reservation's range");
}

Result<> useInode(Context& ctx, ReservationId id, InodeId inode) {
    TRY(const ReservationRow row, use(ctx, id));
    const u64 counter = inode.isDirectory() ? inode.counter() & ~InodeId::kByShard : inode.counter();
    TRY_OK(checkInRange(ctx, row, counter, inode.shard()));
    if (!markUsed(ctx, id, row, counter, &UsedIdsRow::inodes)) return Error::exists(inode);
    return Ok{};
}

Result<> useContent(Context& ctx, ReservationId id, const ReservationRow& row, ContentId content) {
    if (markUsed(ctx, id, row, content.counter(), &UsedIdsRow::contents)) return Ok{};
    return Error(Code::Invalid, "content " + std::to_string(content.counter()) + " was used before: take another id");
}

Result<> useBlocks(Context& ctx, ReservationId id, ContentId content, const std::vector<BlockId>& blocks) {
    std::map<u32, u64> words;
    for (const BlockId& b : blocks)
        if (!markBlock(ctx.rows, id, content, b.n, words))
            return Error(Code::Invalid,
                         "block " + std::to_string(b.n) + " of " + show(id) + " was used before: write it under a new id");
    putUsed(ctx, id, content, words);
    return Ok{};
}

std::vector<BlockRef> useTheRest(Context& ctx, ReservationId id, ContentId content, const std::vector<BlockRef>& blocks) {
    std::vector<BlockRef> rest;
    std::map<u32, u64> words;
    for (const BlockRef& b : blocks) {
        if (markBlock(ctx.rows, id, content, b.id.n, words)) rest.push_back(b);
        else PROBE("blocks are abandoned that were committed");
    }
    // From level 6 on, the content can still be committed with other blocks: a writer abandons the spans that it has moved.
    if (!ctx.now.has(Feature::kUncommittedMoves)) putUsed(ctx, id, content, words);
    else
        for (const auto& [word, bits] : words) Used::put(ctx.rows, {id, content, word}, {bits});
    return rest;
}

void forgetUsed(Context& ctx, ReservationId id) {
    const std::size_t gone = eraseRows<Used>(ctx.rows, id, kUsedPerStep);
    eraseRows<UsedIds>(ctx.rows, id); // bounded by kMostIds
    if (gone == kUsedPerStep) expiry::file(ctx, Due::at(ctx.now.age), ExpiryKind::kUsedIds, id.value);
}

void expire(Context& ctx, ReservationId id) {
    const auto row = Reservations::get(ctx.rows, {id});
    if (!row) return;
    if (row->until > ctx.now.age) {
        PROBE("a reservation that was used meanwhile does not end yet");
        expiry::file(ctx, Due::at(row->until), ExpiryKind::kReservation, id.value);
        return;
    }
    Reservations::erase(ctx.rows, {id});
    forgetUsed(ctx, id);
}

} // namespace skua::shard::reservations
