// Reservations: the right of one client to use ids of this shard (docs/internals/consistency.md, "Exactly once").
//
//   (none) ──ReserveIds──► alive until age + 1 h ──use, keep──► alive longer ──a logged Purge──► gone, for ever
//
// Ids, and blocks written under it, are usable only while the row is there and names the client, each
// content and each block once. Fate is `keep` as long: so erasing never races with committing.
#pragma once

#include "shard/context.h"

namespace skua::shard::reservations {

inline constexpr u64 kReservedFor = kHour; // of age, after the last use, unless the client has asked for less
inline constexpr u32 kMostIds = 10'000;    // in one reservation
inline constexpr u32 kMostKept = 4'096;    // in one KeepReservation

// Reservations are counted, up to what 32 bits hold. With Feature::kManyReservations there are more: then one is called
// after the first id of its range.
inline constexpr u32 kLastCounted = 0xFFFFFFFD;
constexpr ReservationId calledAfter(u64 first_id) { return {(u64{1} << 32) + first_id}; }
// This shard has not given it yet, as far as these rows say.
constexpr bool isToCome(const CounterRow& counters, ReservationId id) {
    return id.wide() ? id > calledAfter(counters.last_id) : id.value > counters.last_reservation;
}

constexpr u64 livesFor(const ReservationRow& row) { return row.seconds ? row.seconds * kSecond : kReservedFor; }

// It lives and is this client's. Expired with what to do if not.
Result<ReservationRow> ownedBy(const store::Reader&, ClientId, ReservationId);
// The same, and prolongs it.
Result<ReservationRow> use(Context&, ReservationId);
// Within the counters of the row, of this shard: an inode's or a content's id. Invalid if not.
Result<> checkInRange(const Context&, const ReservationRow&, u64 counter, ShardId shard);

// For an operation that makes an inode: use(), the range of its id, and that it never was one before. Exists{id} if it was:
// the same commit came before, or the client mixes its ids up.
Result<> useInode(Context&, ReservationId, InodeId);

// A content that never was before; `row` is the reservation's, the id in its range. Invalid if it was, or blocks of it were.
Result<> useContent(Context&, ReservationId, const ReservationRow& row, ContentId);
// Blocks that were never in any content before; all are of this reservation and content.
Result<> useBlocks(Context&, ReservationId, ContentId, const std::vector<BlockId>&);
// Marks those of `blocks` that were in no content yet as used, so that none will ever have them: these.
std::vector<BlockRef> useTheRest(Context&, ReservationId, ContentId, const std::vector<BlockRef>& blocks);

// Ends the reservation, or files it again if it was used meanwhile.
void expire(Context&, ReservationId);
// Removes what an ended one had used, in bounded steps. Its own row is gone, so nobody can use any of that again.
void forgetUsed(Context&, ReservationId);

} // namespace skua::shard::reservations
