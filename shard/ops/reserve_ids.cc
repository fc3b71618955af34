// ReserveIds: a range of ids for inodes and contents, and the right to write blocks under it.
#include <algorithm>
#include "core/data/receipt.h"
#include "shard/content/reservations.h"
#include "shard/names/expiry.h"
#include "shard/ops/apply.h"

namespace skua::shard {

Result<> admit(const Reading& r, const ReserveIds&) {
    if (r.now.has(Feature::kManyReservations)) return Ok{};
    if (Counters::get(r.rows, {}).value_or(CounterRow{}).last_reservation < reservations::kLastCounted) return Ok{};
    return Error(Code::NoSpace, "shard " + std::to_string(r.config.shard.value) +
                                    " has given all reservations that the cluster's level allows, and takes no new files: "
                                    "`skua admin upgrade` says how to raise the level");
}

template <>
Result<ReserveIds::Reply> apply(Context& ctx, const ReserveIds& op) {
    const u32 count = op.count;
    if (count == 0 || count > reservations::kMostIds) return Error(Code::Invalid, "a reservation is of 1..10000 ids");
    CounterRow counters = Counters::get(ctx.rows, {}).value_or(CounterRow{});
    // Before that level every replica does what release 2 does, to the last number.
    const bool counted = !ctx.now.has(Feature::kManyReservations) || counters.last_reservation < reservations::kLastCounted;
    if ((counted && counters.last_reservation == ~u32{0}) || counters.last_id + count > InodeId::kMaxCounter)
        return Error(Code::NoSpace, "this shard has given all its ids");
    const u64 first = counters.last_id + 1;
    const ReservationId id = counted ? ReservationId{++counters.last_reservation} : reservations::calledAfter(first);
    counters.last_id += count;
    Counters::put(ctx.rows, {}, counters);
    ReservationRow row{ctx.client, first, count, {}, 0};
    if (op.seconds != 0 && op.seconds < reservations::kReservedFor / kSecond)
        row.seconds = std::max(op.seconds, kShortestReservation);
    const Age until = row.until = Age{ctx.now.age.value + reservations::livesFor(row)};
    Reservations::put(ctx.rows, {id}, row);
    expiry::file(ctx, Due::at(until), ExpiryKind::kReservation, id.value);
    // Replicas store this answer, and during a rotation they may use different keys.
    if (ctx.now.has(Feature::kVolumes))
        return ReserveIds::Reply{id, first, count, {}, ctx.now.has(Feature::kCheckedParity) ? ctx.now.level : 0};
    const ContentId of_first = ContentId::make(first, ctx.config.shard);
    return ReserveIds::Reply{id, first, count, readKeyOf(ctx.keys.readKeyKey(), of_first)};
}

} // namespace skua::shard
