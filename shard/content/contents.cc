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

namespace skua::shard::contents {
namespace {

Error badSpan(const SpanRecord& s, std::string_view why) {
    return Error(Code::Invalid, "span at " + std::to_string(s.offset) + ": " + std::string(why));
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
bool eraseSomeSpans(Context& ctx, ContentId content) {
    SpanRowsOf rows(ctx, content);
    const auto spans = collectRows<SpanRows>(ctx.rows, ContentPrefix{content}, {.most = kSpansPerStep});
    std::vector<BlockRef> blocks;
    for (const auto& [_, s] : spans) {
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

// The content of an Inode or a PastContentRow.
template <class Row>
void dieWith(Context& ctx, const Row& row) {
    if (snapshots::outlives(ctx, row.content, row.stored)) return;
    if (row.apart) SmallContents::erase(ctx.rows, {row.content});
    if (!row.volume.none()) ContentVolumes::erase(ctx.rows, {row.content});
    die(ctx, row.content);
}

// Stores the row, and files its expiry row for `when`. It must not have one.
void filePast(Context& ctx, const PastContentKey& key, PastContentRow& row, Due when) {
    row.filed = expiry::file(ctx, when, ExpiryKind::kPastContent, key.inode.value, key.until.wall().value);
    PastContentRows::put(ctx.rows, key, row);
}

// The row goes, its content stays.
void erasePast(Context& ctx, const PastContentKey& key, const PastContentRow& row, bool filed) {
    PastContentRows::erase(ctx.rows, key);
    if (filed) expiry::unfile(ctx, row.filed, ExpiryKind::kPastContent, key.inode.value, key.until.wall().value);
    totals::add(ctx, {.past_bytes = -static_cast<i64>(row.stored)}, row.volume);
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

Result<> checkInline(const Bytes& bytes, u64 size) {
    if (bytes.value.size() > kMaxInline) return Error(Code::TooLarge, "more inline bytes than 64 KiB: write blocks");
    if (bytes.value.size() != size) return Error(Code::Invalid, "size is not that of the inline bytes");
    return Ok{};
}

std::vector<BlockId> idsOf(const std::vector<SpanWithProofs>& spans) {
    std::vector<BlockId> ids;
    for (const SpanWithProofs& s : spans)
        for (const BlockRef& b : s.span.blocks)
            if (b.service.value != 0) ids.push_back(b.id);
    return ids;
}

// --- a content comes ----------------------------------------------------------------------------------------

Result<Appended> append(Context& ctx, const std::vector<SpanWithProofs>& spans, const Append& to) {
    if (spans.size() > to.most_spans) return Error(Code::Invalid, "too many spans in one request: stage them in batches");
    SpanRowsOf rows(ctx, to.at.content);
    u64 end = to.at.offset;
    for (const SpanWithProofs& s : spans) {
        TRY_OK(checkSpan(to.at.content, to.reservation, s.span));
        if (s.span.offset != end) return badSpan(s.span, "expected at " + std::to_string(end) + ", without gap or overlap");
        end = s.span.end();
        rows.put(s.span);
    }
    TRY_OK(reservations::useBlocks(ctx, to.reservation, to.at.content, idsOf(spans)));
    rows.finish();
    return Appended{end, rows.stored()};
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
        TRY_OK(checkInline(*c.inline_bytes, c.size));
    }
    const StagedRow before = staged.value_or(StagedRow{});
    const u64 count = before.spans + c.spans.size();
    TRY(const Appended added, append(ctx, c.spans, {.at = {c.content, before.covered}, .reservation = id}));
    if (!c.inline_bytes && added.end != c.size)
        return Error(Code::Invalid, "spans cover " + std::to_string(added.end) + " of " + std::to_string(c.size) + " bytes");
    if (count != c.span_count)
        return Error(Code::Invalid, std::to_string(count) + " spans are there, the request says " + std::to_string(c.span_count));
    if (staged) Staged::erase(ctx.rows, {c.content}); // its expiry row will find nothing
    inode.content = c.content;
    inode.generation = kFirstGeneration;
    inode.size = c.size;
    inode.stored = c.inline_bytes ? c.size : before.stored + added.stored;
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
    PastContentRow row{inode.content,      inode.generation, inode.size,      inode.stored, inode.mtime,
                       inode.inline_bytes, fate.purge,       fate.not_before, {},           inode.apart};
    row.volume = inode.volume;
    filePast(ctx, {id, wire::Newest::of(ctx.now.wall)}, row, Due::at(fate.purge));
    totals::add(ctx, {.past_bytes = static_cast<i64>(row.stored)}, row.volume);
}

Result<> restore(Context& ctx, InodeId id, Wall until, Inode& inode, const KeptAsIn& kept) {
    TRY(PastContentRow row, loadPast(ctx, id, until));
    erasePast(ctx, {id, wire::Newest::of(until)}, row, /*filed=*/true);
    toPast(ctx, id, inode, kept);
    showPast(inode, std::move(row));
    return Ok{};
}

void showPast(Inode& inode, PastContentRow past) {
    inode.content = past.content;
    inode.generation = past.generation;
    inode.size = past.size;
    inode.stored = past.stored;
    inode.mtime = past.mtime;
    inode.inline_bytes = std::move(past.inline_bytes);
    inode.apart = past.apart;
}

void inodeDied(Context& ctx, InodeId id, const Inode& inode) {
    snapshots::keepContentOf(ctx, id);
    if (!inode.content.none()) dieWith(ctx, inode);
    erasePastsOf(ctx, id);
}

void abandon(Context& ctx, ContentId content) {
    ContentVolumes::erase(ctx.rows, {content});
    die(ctx, content);
}

Result<> purgePast(Context& ctx, InodeId id, Wall until) {
    TRY(PastContentRow row, loadPast(ctx, id, until));
    expiry::unfile(ctx, row.filed, ExpiryKind::kPastContent, id.value, until.value);
    row.purge = std::min(row.purge, ctx.now.wall);
    filePast(ctx, {id, wire::Newest::of(until)}, row, Due::at(std::max(row.not_before, ctx.now.age)));
    return Ok{};
}

// --- when it is due ----------------------------------------------------------------------------------------------

void expirePast(Context& ctx, const PastContentKey& key) {
    auto row = PastContentRows::get(ctx.rows, key);
    if (!row) return;
    const auto held = holds::heldUntil(ctx, row->content.value);
    if (expiry::tooYoung(ctx, row->not_before) || held)
        return filePast(ctx, key, *row, Due::at(std::max(row->not_before, held.value_or(Age{}))));
    erasePast(ctx, key, *row, /*filed=*/false);
    dieWith(ctx, *row);
}

void expireStaged(Context& ctx, ContentId content) {
    auto row = Staged::get(ctx.rows, {content});
    if (!row) return;
    // Whoever keeps the reservation still wants it.
    const auto reservation = Reservations::get(ctx.rows, {row->reservation});
    if (row->deadline <= ctx.now.age && reservation) {
        row->deadline = {ctx.now.age.value + stagedFor(*reservation)};
        Staged::put(ctx.rows, {content}, *row);
    }
    if (row->deadline > ctx.now.age) {
        expiry::file(ctx, Due::at(row->deadline), ExpiryKind::kStaged, content.value);
        return;
    }
    PROBE("a staged content was given up");
    Staged::erase(ctx.rows, {content});
    die(ctx, content);
}

void die(Context& ctx, ContentId content) {
    if (eraseSomeSpans(ctx, content)) expiry::file(ctx, Due::at(ctx.now.age), ExpiryKind::kDyingContent, content.value);
}

void erasePastsOf(Context& ctx, InodeId inode) {
    constexpr std::size_t kPerStep = 8;
    const auto pasts = collectRows<PastContentRows>(ctx.rows, inode, {.most = kPerStep});
    for (const auto& [key, row] : pasts) {
        erasePast(ctx, key, row, /*filed=*/true);
        dieWith(ctx, row);
    }
    if (pasts.size() == kPerStep) expiry::file(ctx, Due::at(ctx.now.age), ExpiryKind::kDyingInode, inode.value);
}

} // namespace skua::shard::contents
