#include "shard/content/contents.h"

#include <algorithm>
#include "core/base/probe.h"
#include "core/data/fingerprint.h"
#include "core/data/geometry.h"
#include "core/data/receipt.h"
#include "shard/content/patches.h"
#include "shard/content/reservations.h"
#include "shard/content/small_contents.h"
#include "shard/content/span_rows.h"
#include "shard/names/expiry.h"
#include "shard/names/holds.h"
#include "shard/names/policy.h"
#include "shard/snapshots/saving.h"
#include "shard/space/totals.h"

namespace skua::shard {

namespace contents {
namespace {

Error badSpan(const SpanRecord& s, std::string_view why) {
    return Error(Code::Invalid, "span at " + std::to_string(s.offset) + ": " + std::string(why));
}

// The blocks of spans that are not left out.
std::vector<BlockId> idsOf(const std::vector<SpanWithProofs>& spans) {
    std::vector<BlockId> ids;
    for (const SpanWithProofs& s : spans)
        for (const BlockRef& b : s.span.blocks)
            if (b.service.value != 0) ids.push_back(b.id);
    return ids;
}

Result<> checkParity(const SpanWithProofs& s) {
    std::vector<Fingerprint> prints;
    for (const Proof& proof : s.proofs) {
        if (!proof.fingerprint) return badSpan(s.span, "a block has no fingerprint");
        prints.push_back(*proof.fingerprint);
    }
    return parityFits(s.span.geometry.data, prints) ? Result<>(Ok{}) : wrongParity(s.span.offset);
}

// A file does not know its directories, so the client names one. If that is in another shard, the client must be believed. A key
// that may not purge then cannot go below the cluster's retention.
Policy retentionFor(const Context& ctx, const Inode& file, const KeptAsIn& kept) {
    const auto dir = kept.dir.none() ? std::nullopt : Inodes::get(ctx.rows, {kept.dir});
    if (dir && dir->directory && dir->volume == file.volume) return dir->directory->resolved;
    Policy told;
    told.retention = kept.retention;
    const bool may_shorten = !ctx.limits || ctx.limits->has(net::Right::kPurge);
    const bool believed = kept.retention != 0 && (may_shorten || retentionOf(told) > retentionOf(ctx.config.policy));
    return believed ? told : ctx.config.policy;
}

// Removes some spans of a content that nobody names any more. True: more are left.
bool dieALittle(Context& ctx, ContentId content) {
    SpanRowsOf rows(ctx, content);
    std::vector<SpanRecord> spans;
    SpanRows::scan(ctx.rows, ContentPrefix{content}, [&](const SpanKey&, const SpanRecord& s) {
        spans.push_back(s);
        return spans.size() < kSpansPerStep;
    });
    std::vector<BlockRef> blocks;
    for (const SpanRecord& s : spans) {
        rows.erase(s);
        if (!s.repeats) addPresent(s, blocks);
    }
    rows.finish();
    addGarbage(ctx, blocks);
    if (spans.size() == kSpansPerStep) return true;
    // Patches go last: a late reader must not get a span without them.
    const auto edited = Edited::get(ctx.rows, {content});
    if (edited && edited->patched_pages > 0 && erasePatches(ctx, content)) return true;
    if (edited) Edited::erase(ctx.rows, {content});
    return false;
}

void die(Context& ctx, ContentId content) {
    if (dieALittle(ctx, content)) expiry::file(ctx, Due::at(ctx.now.age), ExpiryKind::kDyingContent, content.value);
}

// The content of an Inode or a PastContentRow.
template <class Row>
void dieWith(Context& ctx, const Row& row) {
    if (snapshots::outlives(ctx, row.content, row.stored)) return;
    if (row.apart) SmallContents::erase(ctx.rows, {row.content});
    if (!row.volume.none()) ContentVolumes::erase(ctx.rows, {row.content});
    die(ctx, row.content);
}

// The row goes, its content stays.
void erasePast(Context& ctx, InodeId inode, Wall until, const PastContentRow& row, bool filed) {
    PastContentRows::erase(ctx.rows, {inode, wire::Newest::of(until)});
    if (filed) expiry::unfile(ctx, row.filed, ExpiryKind::kPastContent, inode.value, until.value);
    totals::add(ctx, {.past_bytes = -static_cast<i64>(row.stored)}, row.volume);
}

// Some of a dead inode's past contents; files the rest.
void pastsDie(Context& ctx, InodeId inode) {
    constexpr std::size_t kPerStep = 8;
    std::vector<std::pair<Wall, PastContentRow>> pasts;
    PastContentRows::scan(ctx.rows, inode, [&](const PastContentKey& key, const PastContentRow& row) {
        pasts.emplace_back(key.until.wall(), row);
        return pasts.size() < kPerStep;
    });
    for (const auto& [until, row] : pasts) {
        erasePast(ctx, inode, until, row, true);
        dieWith(ctx, row);
    }
    if (pasts.size() == kPerStep) expiry::file(ctx, Due::at(ctx.now.age), ExpiryKind::kDyingInode, inode.value);
}

Result<PastContentRow> loadPast(const Context& ctx, InodeId inode, Wall until) {
    return PastContentRows::find(ctx.rows, {inode, wire::Newest::of(until)},
                                 Error(Code::NotFound, show(inode) + " has no past content of that time"));
}

} // namespace

// --- checks -----------------------------------------------------------------------------------------------

Result<> checkProof(const Reading& r, const BlockRef& b, u32 length, const Proof& proof) {
    const Receipt receipt{b.service, proof.incarnation, b.id, length, b.sum, proof.mac, proof.fingerprint};
    const auto named = [&] { return "block " + std::to_string(b.id.n) + " on service " + std::to_string(b.service.value); };
    if (!r.keys.any([&](const net::Generation& one) { return receiptHolds(one.receiptKey(b.service), receipt); })) {
        if (r.keys.inUse().number() > 0)
            return Error(Code::Stale, named() + ": its receipt is not valid with the cluster's present key; write it anew");
        return Error(Code::Invalid, named() + ": its receipt is not by that service for these bytes");
    }
    if (r.disks && r.disks->standing(b.service) == Standing::kLost && r.disks->state(b.service) == registry::DiskState::kRemoved)
        return Error(Code::Stale, named() + ": that disk was removed from the cluster; write it anew");
    const Incarnation now = r.disks ? r.disks->current(b.service, proof.incarnation) : proof.incarnation;
    if (now != proof.incarnation)
        return Error(Code::Stale, named() + ": its receipt is of incarnation " + std::to_string(proof.incarnation.value) +
                                      " of that disk, now it is " + std::to_string(now.value) + "; write it anew");
    return Ok{};
}

Result<> checkProofs(const Reading& r, const std::vector<SpanWithProofs>& spans, u32 most_spans) {
    if (spans.size() > most_spans) return Error(Code::Invalid, "too many spans in one request: stage them in batches");
    for (const SpanWithProofs& s : spans) {
        if (s.proofs.size() != s.span.blocks.size()) return badSpan(s.span, "not one proof per block");
        if (s.span.geometry.hole()) continue;
        if (!geometry::valid(s.span.geometry, s.span.length)) return badSpan(s.span, "no such geometry");
        if (s.span.blocks.size() != s.span.geometry.blocks()) return badSpan(s.span, "not as many blocks as its geometry has");
        const u32 length = geometry::blockLength(s.span.geometry, s.span.length);
        u32 present = 0, lost = 0;
        for (std::size_t i = 0; i < s.proofs.size(); i++) {
            const BlockRef& block = s.span.blocks[i];
            if (block.service.value == 0) continue;
            TRY_OK(checkProof(r, block, length, s.proofs[i]));
            present++;
            lost += r.disks && r.disks->standing(block.service) == Standing::kLost;
        }
        if (lost > 0 && present - lost < s.span.geometry.data)
            return Error(Code::Stale,
                         "span at " + std::to_string(s.span.offset) + ": too many of its disks are dead; write it anew");
        if (s.span.checked) TRY_OK(checkParity(s));
    }
    return Ok{};
}

Result<> checkSpan(ContentId content, ReservationId reservation, const SpanRecord& s) {
    if (s.offset > kMaxFileSize || s.bytes() > kMaxFileSize - s.offset)
        return Error(Code::TooLarge, "a file has at most 2^60 bytes");
    if (s.partial() || s.skipped != 0 || s.repeats) return badSpan(s, "a new span must show all its bytes");
    if (s.geometry.hole()) {
        if (s.hole_length == 0 || s.length != 0 || !s.blocks.empty() || s.geometry != Geometry{})
            return badSpan(s, "a hole has a hole_length and nothing else");
        return Ok{};
    }
    if (s.hole_length != 0) return badSpan(s, "has data and a hole_length");
    if (!geometry::valid(s.geometry, s.length)) return badSpan(s, "no such geometry");
    if (s.blocks.size() != s.geometry.blocks()) return badSpan(s, "not as many blocks as its geometry has");
    u32 there = 0;
    for (std::size_t i = 0; i < s.blocks.size(); i++) {
        const BlockRef& b = s.blocks[i];
        if (b.bad) return badSpan(s, "a block is marked bad");
        if (b.service.value == 0) {
            if (b.id != BlockId{}) return badSpan(s, "a block that was left out has an id");
            continue;
        }
        there++;
        if (b.id.content != content || b.id.reservation != reservation)
            return badSpan(s, "a block is not of this content and reservation");
        for (std::size_t j = 0; j < i; j++)
            if (s.blocks[j].service == b.service) return badSpan(s, "two blocks on one service");
    }
    const u32 least = std::min<u32>(s.geometry.blocks(), s.geometry.data + 1u);
    if (there < least)
        return badSpan(s, "only " + std::to_string(there) + " blocks are there, at least " + std::to_string(least) + " must be");
    return Ok{};
}

// --- a content comes ----------------------------------------------------------------------------------------

Result<> append(Context& ctx, ReservationId reservation, ContentId content, const std::vector<SpanWithProofs>& spans,
                u64& covered, u64& stored, u32 most_spans) {
    if (spans.size() > most_spans) return Error(Code::Invalid, "too many spans in one request: stage them in batches");
    SpanRowsOf rows(ctx, content);
    for (const SpanWithProofs& s : spans) {
        TRY_OK(checkSpan(content, reservation, s.span));
        if (s.span.offset != covered)
            return badSpan(s.span, "expected at " + std::to_string(covered) + ", without gap or overlap");
        covered = s.span.end();
        rows.put(s.span);
    }
    TRY_OK(reservations::useBlocks(ctx, reservation, content, idsOf(spans)));
    rows.finish();
    stored += rows.stored();
    return Ok{};
}

Result<StageSpans::Reply> stage(Context& ctx, const StageSpans& op) {
    if (!op.content.wellFormed() || op.content.none()) return Error(Code::Invalid, "no content id");
    if (op.spans.empty()) return Error(Code::Invalid, "nothing to stage");
    TRY(const ReservationRow reservation, reservations::use(ctx, op.reservation));
    TRY_OK(reservations::checkInRange(ctx, reservation, op.content.counter(), op.content.shard()));
    const Age deadline{ctx.now.age.value + stagedFor(reservation)};
    auto staged = Staged::get(ctx.rows, {op.content});
    if (!staged) {
        TRY_OK(reservations::useContent(ctx, op.reservation, reservation, op.content));
        staged.emplace();
        staged->reservation = op.reservation;
        expiry::file(ctx, Due::at(deadline), ExpiryKind::kStaged, op.content.value);
    }
    if (staged->reservation != op.reservation) return Error(Code::Invalid, "staged under another reservation");
    TRY_OK(append(ctx, op.reservation, op.content, op.spans, staged->covered, staged->stored));
    staged->spans += static_cast<u32>(op.spans.size());
    staged->deadline = deadline;
    Staged::put(ctx.rows, {op.content}, *staged);
    return StageSpans::Reply{staged->covered};
}

Result<> make(Context& ctx, ReservationId id, const NewContent& c, Inode& inode) {
    if (!c.content.wellFormed() || c.content.none()) return Error(Code::Invalid, "no content id");
    if (c.size > kMaxFileSize) return Error(Code::TooLarge, "a file has at most 2^60 bytes");
    TRY(const ReservationRow reservation, reservations::use(ctx, id));
    TRY_OK(reservations::checkInRange(ctx, reservation, c.content.counter(), c.content.shard()));
    // Whose id is not used is not staged either: one lookup for most.
    std::optional<StagedRow> staged;
    if (auto unused = reservations::useContent(ctx, id, reservation, c.content); !unused) {
        staged = Staged::get(ctx.rows, {c.content});
        if (!staged) return unused.error();
        if (staged->reservation != id) return Error(Code::Invalid, "staged under another reservation");
    }
    if (c.inline_bytes) {
        if (staged || !c.spans.empty() || c.span_count != 0) return Error(Code::Invalid, "inline bytes and spans at once");
        if (c.inline_bytes->value.size() > kMaxInline)
            return Error(Code::TooLarge, "more inline bytes than 64 KiB: write blocks");
        if (c.inline_bytes->value.size() != c.size) return Error(Code::Invalid, "size is not that of the inline bytes");
    }
    u64 covered = staged ? staged->covered : 0, stored = c.inline_bytes ? c.size : staged ? staged->stored : 0;
    const u64 count = (staged ? staged->spans : 0) + c.spans.size();
    TRY_OK(append(ctx, id, c.content, c.spans, covered, stored));
    if (!c.inline_bytes && covered != c.size)
        return Error(Code::Invalid, "spans cover " + std::to_string(covered) + " of " + std::to_string(c.size) + " bytes");
    if (count != c.span_count)
        return Error(Code::Invalid, std::to_string(count) + " spans are there, the request says " + std::to_string(c.span_count));
    if (staged) Staged::erase(ctx.rows, {c.content}); // its expiry row will find nothing
    inode.content = c.content;
    inode.generation = kFirstGeneration;
    inode.size = c.size;
    inode.stored = stored;
    inode.apart = false; // that was the content before
    small::set(ctx, inode, c.inline_bytes);
    return Ok{};
}

// --- and goes -------------------------------------------------------------------------------------------------

void toPast(Context& ctx, InodeId id, const Inode& inode, const KeptAsIn& kept) {
    if (inode.content.none()) return;
    snapshots::keepContentOf(ctx, id);
    if (inode.size == 0) return dieWith(ctx, inode);
    const expiry::Fate fate = expiry::fateOf(ctx, retentionFor(ctx, inode, kept));
    const Wall until = ctx.now.wall;
    PastContentRow row{inode.content,      inode.generation, inode.size,      inode.stored, inode.mtime,
                       inode.inline_bytes, fate.purge,       fate.not_before, {},           inode.apart};
    row.volume = inode.volume;
    row.filed = expiry::file(ctx, Due::at(fate.purge), ExpiryKind::kPastContent, id.value, until.value);
    PastContentRows::put(ctx.rows, {id, wire::Newest::of(until)}, row);
    totals::add(ctx, {.past_bytes = static_cast<i64>(row.stored)}, row.volume);
}

Result<> restore(Context& ctx, InodeId id, Wall until, Inode& inode, const KeptAsIn& kept) {
    TRY(PastContentRow row, loadPast(ctx, id, until));
    erasePast(ctx, id, until, row, true);
    toPast(ctx, id, inode, kept);
    inode.content = row.content;
    inode.generation = row.generation;
    inode.size = row.size;
    inode.stored = row.stored;
    inode.mtime = row.mtime;
    inode.inline_bytes = std::move(row.inline_bytes);
    inode.apart = row.apart;
    return Ok{};
}

void inodeDied(Context& ctx, InodeId id, const Inode& inode) {
    snapshots::keepContentOf(ctx, id);
    if (!inode.content.none()) dieWith(ctx, inode);
    pastsDie(ctx, id);
}

void abandon(Context& ctx, ContentId content) {
    ContentVolumes::erase(ctx.rows, {content});
    die(ctx, content);
}

Result<> purgePast(Context& ctx, InodeId id, Wall until) {
    TRY(PastContentRow row, loadPast(ctx, id, until));
    expiry::unfile(ctx, row.filed, ExpiryKind::kPastContent, id.value, until.value);
    row.purge = std::min(row.purge, ctx.now.wall);
    row.filed =
        expiry::file(ctx, Due::at(std::max(row.not_before, ctx.now.age)), ExpiryKind::kPastContent, id.value, until.value);
    PastContentRows::put(ctx.rows, {id, wire::Newest::of(until)}, row);
    return Ok{};
}

} // namespace contents

// --- when it is due ----------------------------------------------------------------------------------------------

namespace expiry {

template <>
void expire<ExpiryKind::kPastContent>(Context& ctx, const ExpiryKey& key, const Expiry&) {
    const InodeId inode{key.id};
    const PastContentKey at{inode, wire::Newest::of(key.extra)};
    auto row = PastContentRows::get(ctx.rows, at);
    if (!row) return;
    const auto held = holds::heldUntil(ctx, row->content);
    if (tooYoung(ctx, row->not_before) || held) {
        const Age later = std::max(row->not_before, held.value_or(Age{}));
        row->filed = file(ctx, Due::at(later), ExpiryKind::kPastContent, key.id, key.extra);
        PastContentRows::put(ctx.rows, at, *row);
        return;
    }
    contents::erasePast(ctx, inode, {key.extra}, *row, false);
    contents::dieWith(ctx, *row);
}

template <>
void expire<ExpiryKind::kStaged>(Context& ctx, const ExpiryKey& key, const Expiry&) {
    const ContentId content{key.id};
    auto row = Staged::get(ctx.rows, {content});
    if (!row) return;
    // Whoever keeps the reservation still wants it.
    const auto reservation = Reservations::get(ctx.rows, {row->reservation});
    if (row->deadline <= ctx.now.age && reservation) {
        row->deadline = {ctx.now.age.value + contents::stagedFor(*reservation)};
        Staged::put(ctx.rows, {content}, *row);
    }
    if (row->deadline > ctx.now.age) {
        file(ctx, Due::at(row->deadline), ExpiryKind::kStaged, key.id);
        return;
    }
    PROBE("a staged content was given up");
    Staged::erase(ctx.rows, {content});
    contents::die(ctx, content);
}

template <>
void expire<ExpiryKind::kDyingContent>(Context& ctx, const ExpiryKey& key, const Expiry&) {
    contents::die(ctx, {key.id});
}

template <>
void expire<ExpiryKind::kDyingInode>(Context& ctx, const ExpiryKey& key, const Expiry&) {
    contents::pastsDie(ctx, {key.id});
}

} // namespace expiry
} // namespace skua::shard
