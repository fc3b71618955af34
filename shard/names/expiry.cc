#include "shard/names/expiry.h"
#include <algorithm>
#include "shard/content/contents.h"
#include "shard/content/reservations.h"
#include "shard/content/uploads.h"
#include "shard/names/entries.h"
#include "shard/names/holds.h"
#include "shard/names/order.h"
#include "shard/names/outbox.h"
#include "shard/names/policy.h"
#include "shard/sharing/leases.h"
#include "shard/sharing/locks.h"
#include "shard/snapshots/history.h"

namespace skua::shard::expiry {

namespace {

u64 nowOn(Scale scale, raft::Time now) { return scale == Scale::kWall ? now.wall.value : now.age.value; }

// Due rows of one scale, the oldest first, at most `limit`.
Rows<Expiries> due(const store::Reader& rows, Scale scale, raft::Time now, std::size_t limit) {
    if (limit == 0) return {};
    const auto is_due = [&](const ExpiryKey& key) { return key.time <= nowOn(scale, now); };
    return collectRowsWhile<Expiries>(rows, scale, is_due, {.from = firstKey(rows, scale), .most = limit});
}

void run(Context& ctx, const ExpiryKey& key) {
    const u64 id = key.id, extra = key.extra;
    switch (key.kind) {
        case ExpiryKind::kPastEntry: return entries::expirePast(ctx, entries::pastKeyOf(InodeId{id}, key.name, Wall{extra}));
        case ExpiryKind::kPastContent: return contents::expirePast(ctx, {InodeId{id}, wire::Newest::of(extra)});
        case ExpiryKind::kHold: return holds::expire(ctx, {id, ClientId{extra}});
        case ExpiryKind::kReservation: return reservations::expire(ctx, ReservationId{id});
        case ExpiryKind::kStaged: return contents::expireStaged(ctx, ContentId{id});
        case ExpiryKind::kReplacedSpan: return contents::expireReplaced(ctx, ContentId{id}, Wall{extra});
        case ExpiryKind::kDyingContent: return contents::die(ctx, ContentId{id});
        case ExpiryKind::kDyingInode: return contents::erasePastsOf(ctx, InodeId{id});
        case ExpiryKind::kRetiredService: return contents::dropGarbage(ctx, BlockServiceId{static_cast<u32>(id)});
        case ExpiryKind::kUsedIds: return reservations::forgetUsed(ctx, ReservationId{id});
        case ExpiryKind::kLockSession: return locks::expireSession(ctx, ClientId{id}, Age{extra});
        case ExpiryKind::kLeaseSession: return leases::expireSession(ctx, id);
        case ExpiryKind::kLateAnswer: return outbox::answerLate(ctx, {ShardId{static_cast<u16>(id)}, extra});
        case ExpiryKind::kOrdering: return order::buildFrom(ctx, {InodeId{id}, extra, key.name});
        case ExpiryKind::kUpload: return uploads::expire(ctx, ContentId{id});
        case ExpiryKind::kDeletedSnapshot: return snapshots::continueDeletion(ctx, {InodeId{id}, SnapshotId{extra}});
    }
}

} // namespace

ExpiryKey firstKey(const store::Reader& rows, Scale scale) {
    const PurgedRow purged = Purged::get(rows, {}).value_or(PurgedRow{});
    ExpiryKey key;
    key.scale = scale;
    key.time = scale == Scale::kWall ? purged.wall : purged.age;
    return key;
}

Due file(Context& ctx, Due when, ExpiryKind kind, u64 id, u64 extra, const std::string& name) {
    // Never in the past: purge() does not look there again.
    when.time = std::max(when.time, nowOn(when.scale, ctx.now));
    // But after a clock that was ahead, the present is where purge() has been already.
    if (when.scale == Scale::kWall)
        if (auto purged = Purged::get(ctx.rows, {}); purged && when.time < purged->wall) {
            purged->wall = when.time;
            Purged::put(ctx.rows, {}, *purged);
        }
    Expiries::put(ctx.rows, {when.scale, when.time, kind, id, extra, name}, {});
    ctx.filed = true;
    return when;
}

void unfile(Context& ctx, Due filed, ExpiryKind kind, u64 id, u64 extra, const std::string& name) {
    Expiries::erase(ctx.rows, {filed.scale, filed.time, kind, id, extra, name});
}

Earliest earliest(const store::Reader& rows) {
    const raft::Time end{Wall{~0ull}, Age{~0ull}};
    Earliest first;
    for (const auto& [key, _] : due(rows, Scale::kWall, end, 1)) first.wall = key.time;
    for (const auto& [key, _] : due(rows, Scale::kAge, end, 1)) first.age = key.time;
    return first;
}

void purge(Context& ctx, u32 limit) {
    const auto by_age = due(ctx.rows, Scale::kAge, ctx.now, limit);
    const auto by_wall = due(ctx.rows, Scale::kWall, ctx.now, limit - by_age.size());
    if (by_age.empty() && by_wall.empty()) return;
    PurgedRow purged = Purged::get(ctx.rows, {}).value_or(PurgedRow{});
    if (!by_age.empty()) purged.age = std::max(purged.age, by_age.back().first.time);
    if (!by_wall.empty()) purged.wall = std::max(purged.wall, by_wall.back().first.time);
    Purged::put(ctx.rows, {}, purged);
    for (const auto& [key, _] : by_age) take(ctx, key);
    for (const auto& [key, _] : by_wall) take(ctx, key);
}

void take(Context& ctx, const ExpiryKey& key) {
    if (!Expiries::has(ctx.rows, key)) return;
    Expiries::erase(ctx.rows, key);
    run(ctx, key);
}

Fate fateOf(const Context& ctx, const Policy& policy) {
    const u64 wall = ctx.now.wall.value, retention = retentionOf(policy);
    return {Wall{retention > ~wall ? ~u64{0} : wall + retention}, Age{ctx.now.age.value + kSafeAge}};
}

} // namespace skua::shard::expiry
