#include "shard/space/reclaim.h"

#include <algorithm>
#include <utility>
#include "core/base/log.h"
#include "raft/replica/backup.h"
#include "shard/content/small_contents.h"
#include "shard/names/entries.h"
#include "shard/names/expiry.h"
#include "shard/repair/candidates.h"
#include "shard/snapshots/saving.h"

namespace skua::shard {

namespace {

constexpr u32 kExpiriesPerLook = 256, kLooksPerQuestion = 4;
constexpr u64 kBetweenLooks = 50 * kMillisecond;
constexpr u64 kBetweenRounds = 15 * kSecond; // by then the disks have erased the blocks, and have reported it
constexpr u64 kEndedFreedWithin = kShortSafeAge + 2 * kBetweenRounds;
constexpr u64 kAfterPressure = 5 * kMinute;
constexpr u64 kSooner = kSafeAge - kShortSafeAge;
constexpr u64 kSizeElsewhere = 64u << 20; // assumed for a file whose inode is in another shard

bool isPast(const ExpiryKey& key) { return key.kind == ExpiryKind::kPastEntry || key.kind == ExpiryKind::kPastContent; }
bool freesSpace(const ExpiryKey& key) { return isPast(key) || key.kind == ExpiryKind::kReplacedSpan; }

template <class Row>
bool freesBlocks(const store::Reader& rows, const Row& row) {
    return !small::is(row) && !snapshots::isKeptContent(rows, row.content);
}

// Bytes in blocks that the end of this past version would free; 0 if it is not old enough at `when`. None: another shard knows.
std::optional<u64> freedBy(const store::Reader& rows, const ExpiryKey& key, Age when) {
    if (key.kind == ExpiryKind::kPastContent) {
        const auto row = PastContentRows::get(rows, {InodeId{key.id}, wire::Newest::of(key.extra)});
        return row && row->not_before <= when && freesBlocks(rows, *row) ? row->stored : 0;
    }
    const auto row = PastEntries::get(rows, entries::pastKeyOf(InodeId{key.id}, key.name, Wall{key.extra}));
    if (!row || row->not_before > when || !row->target.isFile()) return 0;
    const auto file = Inodes::get(rows, {row->target});
    if (!file) return std::nullopt;
    return file->nlink <= 0 && freesBlocks(rows, *file) ? file->stored : 0;
}

InodeId volumeOf(const store::Reader& rows, const ExpiryKey& past) {
    const auto inode = Inodes::get(rows, {InodeId{past.id}}); // the file, or the directory of the name
    return inode ? inode->volume : InodeId{};
}

// The next rows that free space, up to that time. Moves the cursor; none: there are no more.
std::vector<ExpiryKey> nextKeys(const store::Reader& rows, std::optional<ExpiryKey>& cursor, u64 until) {
    const ExpiryKey from = std::exchange(cursor, std::nullopt).value_or(ExpiryKey{});
    std::vector<ExpiryKey> found;
    u32 left = kExpiriesPerLook;
    const auto visit = [&](const ExpiryKey& key, const Expiry&) {
        if (key.time > until) return false;
        if (left-- == 0) cursor = key;
        else if (freesSpace(key)) found.push_back(key);
        return !cursor;
    };
    Expiries::scan(rows, from.scale, visit, from);
    return found;
}

// Such a disk may still come back, with its space.
bool refersToDeadDisk(const store::Reader& rows, const Disks& disks) {
    const auto dead = [&](BlockServiceId disk) { return disks.state(disk) == registry::DiskState::kDead; };
    return std::ranges::any_of(awayServicesIn<OnServices>(rows, disks), dead);
}

// Whether full disks will end the retention of a past version within a minute. It looks at a bounded number of them.
bool retentionEndsSoon(const Reading& r) {
    if (!r.disks || r.disks->pressure() != Pressure::kFull) return false;
    if (raft::Restored::has(r.rows, {}) || refersToDeadDisk(r.rows, *r.disks)) return false;
    std::optional<ExpiryKey> cursor = expiry::firstKey(r.rows, Scale::kWall);
    for (u32 looks = 0; cursor && looks < kLooksPerQuestion; looks++)
        for (const ExpiryKey& key : nextKeys(r.rows, cursor, ~0ull))
            if (freedBy(r.rows, key, Age{~0ull}).value_or(kSizeElsewhere) > 0) return true;
    return cursor.has_value(); // one of the others may free space
}

} // namespace

void Reclaim::beginRound(const store::Reader& rows, const Disks& disks, u16 shards, Age now) {
    nextEnded_ = expiry::firstKey(rows, Scale::kAge);
    nextRound_ = {now.value + kBetweenRounds};
    reports_ = disks.reports();
    const u64 of_all = disks.capacity() / 20, last = std::exchange(taken_, 0);
    tookBefore_ = last > 0;
    chosen_.reset();
    bytesLeft_ = granted_ = std::max(of_all / shards + 1, disks.exhausted() ? std::min(2 * last, of_all) : 0);
    if (disks.pressure() != Pressure::kFull) fullSince_.reset();
    else if (!fullSince_) fullSince_ = now;
    countsOnEnded_ = !fullSince_ || now.value < fullSince_->value + kEndedFreedWithin;
    if (countsOnEnded_) bytesLeft_ -= std::min(bytesLeft_, ReplacedTotal::get(rows, {}).value_or(ReplacedTotalRow{}).bytes);
}

// A shard that has more than its part of the chosen volumes frees more, too.
void Reclaim::chooseVolumes(const Disks& disks, const VolumeRanks& ranks, Age now) {
    if (!fullSince_) widened_ = 0;
    else if (!countsOnEnded_ && !ranks.anyTook()) widened_++;
    chosen_ = ranks.choose(disks.capacity() / 20, widened_, now);
    bytesLeft_ += chosen_->share - std::min(chosen_->share, granted_);
}

void Reclaim::takeEnded(const store::Reader& rows, Age now, FreeSooner& out) {
    // Those that are not a minute old yet will free their space soon, so they count, too.
    for (const ExpiryKey& key : nextKeys(rows, nextEnded_, now.value + kSafeAge)) {
        if (countsOnEnded_ && isPast(key)) bytesLeft_ -= std::min(bytesLeft_, freedBy(rows, key, Age{~0ull}).value_or(0));
        if (key.time <= now.value + kSooner) out.keys.push_back({wire::encode(key)});
    }
}

void Reclaim::takeRetained(const store::Reader& rows, Age old_enough_at, FreeSooner& out) {
    if (!nextRetained_) nextRetained_ = expiry::firstKey(rows, Scale::kWall);
    for (const ExpiryKey& key : nextKeys(rows, nextRetained_, ~0ull)) {
        if (bytesLeft_ == 0) {
            nextRetained_ = key;
            break;
        }
        if (!chosen_->volumes.empty() && !chosen_->volumes.contains(volumeOf(rows, key))) continue;
        const std::optional<u64> freed = freedBy(rows, key, old_enough_at);
        if (freed ? *freed == 0 : !takeForeign_) continue;
        tookOwn_ = tookOwn_ || freed;
        taken_ += freed.value_or(kSizeElsewhere);
        bytesLeft_ -= std::min(bytesLeft_, freed.value_or(kSizeElsewhere));
        out.keys.push_back({wire::encode(key)});
    }
    if (!out.keys.empty())
        log::warn("past versions are purged before their time, because the disks are nearly full versions={}", out.keys.size());
    if (nextRetained_) return;
    takeForeign_ = !std::exchange(tookOwn_, false);
    bytesLeft_ = 0;
}

std::optional<FreeSooner> Reclaim::look(const store::Reader& rows, const Disks& disks, const VolumeRanks& ranks, u16 shards,
                                        Age now) {
    if (disks.pressure() != Pressure::kNone) until_ = {now.value + kAfterPressure};
    // After a restore no block is erased, so giving up past versions would free nothing.
    if (now >= until_ || now < nextLook_ || raft::Restored::has(rows, {})) return std::nullopt;
    nextLook_ = {now.value + kBetweenLooks};
    if (!nextEnded_ && now >= nextRound_ && reports_ != disks.reports()) beginRound(rows, disks, shards, now);
    FreeSooner sooner;
    if (disks.pressure() < Pressure::kVeryShort || (bytesLeft_ > 0 && refersToDeadDisk(rows, disks))) {
        nextRetained_.reset();
        bytesLeft_ = 0;
    }
    if (nextEnded_) {
        takeEnded(rows, now, sooner);
    } else if (bytesLeft_ > 0 && ranks.settled(now)) {
        if (!chosen_) chooseVolumes(disks, ranks, now);
        takeRetained(rows, Age{now.value + (disks.pressure() == Pressure::kFull ? kSooner : 0)}, sooner);
    }
    if (sooner.keys.empty() || rows.failed()) return std::nullopt;
    return sooner;
}

void freeSooner(Context& ctx, const FreeSooner& op) {
    ctx.hurried = true;
    for (const Bytes& bytes : op.keys)
        if (ExpiryKey key; wire::decode(bytes.value, key) && freesSpace(key)) expiry::take(ctx, key);
}

GetWaiting::Reply waitingSpace(const Reading& r) {
    const u64 age = r.now.age.value + (r.disks && r.disks->pressure() != Pressure::kNone ? kSooner : 0);
    const auto until = [](u64 time, u64 now) { return time - std::min(time, now); };
    GetWaiting::Reply reply;
    const ReplacedTotalRow replaced = ReplacedTotal::get(r.rows, {}).value_or(ReplacedTotalRow{});
    reply.replaced_bytes = replaced.bytes;
    if (replaced.bytes > 0) reply.replaced_for_ns = until(replaced.last.value + kSafeAge, age);
    for (const Scale scale : {Scale::kWall, Scale::kAge}) {
        u32 left = 16 * kExpiriesPerLook;
        const auto visit = [&](const ExpiryKey& key, const Expiry&) {
            if (!isPast(key)) return --left > 0;
            const u64 wait = until(key.time, scale == Scale::kWall ? r.now.wall.value : age);
            reply.past_in_ns = std::min(wait, reply.past_in_ns.value_or(wait));
            return false;
        };
        Expiries::scan(r.rows, scale, visit, expiry::firstKey(r.rows, scale));
    }
    if (reply.past_in_ns > kShortSafeAge && retentionEndsSoon(r)) reply.past_in_ns = kShortSafeAge;
    return reply;
}

} // namespace skua::shard
