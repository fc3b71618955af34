// Contents: the bytes of files as rows. Inodes change, contents do not: an inode names its current content
// and generation; what it named before is a past content until its retention ends.
//
//   ids reserved ──stage──► staged ──make──► current ──toPast──► past ──retention over──► dying ──steps──► gone
//                             └──deadline over──► dying   └──restore: current again
//
// Of every content that is not dying: spans in file order cover 0..size exactly (holes are spans too), each
// block is of this content and belongs to one span (which may have several rows), and the on-service rows count the blocks
// (service 0: those owed or bad). A block that stops being referenced waits kSafeAge (replaced) or becomes a garbage row.
#pragma once

#include "core/data/generation.h"
#include "shard/context.h"

namespace skua::shard::contents {

inline constexpr u32 kSpansInOpen = 64;       // that come with Open
inline constexpr u32 kMostSpans = 1'024;      // in one answer of Spans
inline constexpr u32 kSpansPerStep = 16;      // of a dying content
inline constexpr u32 kMostReplaced = 16'384;  // spans that one edit may replace: TooLarge over it
inline constexpr u64 kStagedFor = 24 * kHour; // of age, after the last StageSpans; longer while reserved
// Less, if the client has asked for a reservation that lives less.
constexpr u64 stagedFor(const ReservationRow& r) { return r.seconds ? r.seconds * kSecond : kStagedFor; }
inline constexpr u32 kMostGarbage = 4'096; // rows in one TakeGarbage, DoneGarbage, Fate, ReportBad

// --- checks -----------------------------------------------------------------------------------------------
// The leader's, before it proposes: every block that is there has a receipt by its service, and the parity of a `checked` span
// fits its data (else Corrupt). Stale: the disk that gave one
// has appeared on another server since (another incarnation), perhaps as a copy without this block: write it anew.
Result<> checkProofs(const Reading&, const std::vector<SpanWithProofs>&, u32 most_spans = kMaxSpansPerCommit);
Result<> checkProof(const Reading&, const BlockRef&, u32 length, const Proof&);
// What a span says for itself: geometry, ids, services, how many blocks are there.
Result<> checkSpan(ContentId, ReservationId, const SpanRecord&);
Result<> checkInline(const Bytes&, u64 size);
// The blocks of these spans that were not left out.
std::vector<BlockId> idsOf(const std::vector<SpanWithProofs>&);

// --- a content comes ----------------------------------------------------------------------------------------
struct Append {
    SpanKey at;                // where the first span must begin
    ReservationId reservation; // The caller has checked it.
    u32 most_spans = kMaxSpansPerCommit;
};
struct Appended {
    u64 end = 0, stored = 0; // where the last span ends, and the bytes that are not in holes
};
Result<Appended> append(Context&, const std::vector<SpanWithProofs>&, const Append&);
// A whole new content, with what was staged of it, for `inode`: sets its content, generation, size, stored
// and inline bytes, and leaves the rest. The inode's row is the caller's to store.
Result<> make(Context&, ReservationId, const NewContent&, Inode& inode);
// EditContent on `inode`, the same way. The reply lacks the attributes.
Result<EditContent::Reply> edit(Context&, const EditContent&, Inode& inode);
Result<> fold(Context&, const FoldContent&, Inode& inode);

// --- and goes -------------------------------------------------------------------------------------------------
// What the inode names now becomes a past content (an empty one just goes). Then give it another.
void toPast(Context&, InodeId, const Inode&, const KeptAsIn&);
// The past content of that time becomes current; the current one takes its place in the past.
Result<> restore(Context&, InodeId, Wall until, Inode& inode, const KeptAsIn&);
// The inode is dead: its current content and its past ones go, in bounded steps.
void inodeDied(Context&, InodeId, const Inode&);
// A content that no inode has goes, likewise.
void abandon(Context&, ContentId);
// Ends the retention, not the 30 minutes.
Result<> purgePast(Context&, InodeId, Wall until);
// Gives `inode` the bytes and the mtime of a past content. It writes no row.
void showPast(Inode& inode, PastContentRow past);

// --- when an expiry row is due (names/expiry.h); each is a bounded step, and files the next one ---------------------

void expirePast(Context&, const PastContentKey&);
void expireStaged(Context&, ContentId);
void expireReplaced(Context&, ContentId, Wall since); // Those blocks become garbage.
void die(Context&, ContentId);                        // Nobody names the content any more.
void erasePastsOf(Context&, InodeId);                 // The inode is dead.
void dropGarbage(Context&, BlockServiceId);           // The disk is gone for good.

// --- blocks -----------------------------------------------------------------------------------------------------
void reportBad(Context&, BlockServiceId, const std::vector<BlockId>&);
Result<std::vector<FateOf>> fates(const Reading&, BlockServiceId, const std::vector<BlockId>&);
void addGarbage(Context&, const std::vector<BlockRef>&); // those that are there

// --- reading ------------------------------------------------------------------------------------------------------
// The span that `offset` is in.
std::optional<SpanRecord> spanAt(const store::Reader&, ContentId, u64 offset);
// Spans from the one that `from` is in, at most `limit`; true: more follow.
bool readSpans(const store::Reader&, ContentId, u64 from, u32 limit, std::vector<SpanRecord>&);
Generation generationOf(const store::Reader&, ContentId);

} // namespace skua::shard::contents
