// What a shard keeps: one Table per kind of row, letters never reused.
//
//   letter key                          row                     written by
//   i  inode                            Inode                   inodes.cc
//   e  dir hash name                    Entry                   entries.cc
//   E  dir key                          OrderedRow              order.cc
//   p  dir hash name ~until             PastEntryRow            entries.cc
//   v  inode ~until                     PastContentRow          contents.cc
//   s  content offset                   SpanRecord              contents.cc
//   B  content                          SmallRow                small_contents.cc
//   P  content window page              PatchedPage             patches.cc
//   W  content window                   WindowRow               patches.cc
//   O  content                          VolumeKey               inodes.cc
//   Y  volume                           TotalsRow               totals.cc
//   Q  root shard                       QuotaRow                quotas.cc
//   C  client                           ClaimRow                ops/claim_space.cc
//   R                                   ReplacedTotalRow        span_rows.cc
//   o  service content                  OnService               contents.cc
//   t  content                          StagedRow               contents.cc
//   I  content                          UploadRow               uploads.cc
//   U  top bucket key begun content     ListedUploadRow         uploads.cc
//   D  dir content                      Nothing                 uploads.cc
//   T  content number                   Part                    uploads.cc
//   f  content                          EditedRow               contents.cc
//   d  content since part               ReplacedRow             contents.cc
//   r  reservation                      ReservationRow          reservations.cc
//   z  reservation word                 UsedIdsRow              reservations.cc
//   b  reservation content word         UsedRow                 reservations.cc
//   h  inode-or-content client          HoldRow                 holds.cc
//   l  inode                            LocksRow                locks.cc
//   L  client                           LockSessionRow          locks.cc
//   M  client session inode             Nothing                 locks.cc
//   K  token                            LeaseSessionRow         leases.cc
//   x  scale time kind id extra name    Expiry                  expiry.cc
//   g  service block                    Nothing                 contents.cc
//   q  shard number                     OutboxRow               outbox.cc
//   n  shard                            OutboxHead              outbox.cc
//   j  shard                            InboxHead               outbox.cc
//   c  txn step                         StepAnswer              ops/step.cc
//   w                                   Watermark               ops/step.cc
//   m                                   ShardConfig             state.cc, once
//   N                                   ShardCountRow           ops/set_shard_count.cc
//   k                                   Counters                reservations.cc
//   u                                   Totals                  totals.cc
//   y                                   Purged                  expiry.cc
//   a                                   RaisedRow               state.cc, by recoveries
//
// The tables S, G, F, H, V, X and Z are in snapshots/rows.h. Remembered answers of clients and the applied index are the host's.
#pragma once

#include "core/store/table.h"
#include "shard/messages.h"

namespace skua::shard {

struct Nothing {
    FIELDS()
};

// --- inodes ----------------------------------------------------------------------------------------------

enum class Order : u8 { kNone = 0, kBuilding = 1, kComplete = 2 }; // of its index (names/order.h)
struct Directory {
    InodeId parent;      // the root is its own
    u32 entries = 0;     // names that can be seen
    bool closed = false; // removed; its row stays until its past ends
    Policy own, resolved;
    Order order = Order::kNone;
    FIELDS(parent, entries, closed, own, resolved, order)
    GROWN(10, 5)
};
// nlink and pins may be below zero for a moment: counts from different shards overtake each other.
struct Inode {
    u32 mode = 0, uid = 0, gid = 0;
    i32 nlink = 0; // entries that name it; of a directory: 2 + subdirectories
    i32 pins = 0;  // past entries that name it
    Wall atime, mtime, ctime, birth;
    u64 size = 0;
    u64 stored = 0;    // logical bytes that are stored (holes are not)
    ContentId content; // files; 0 else
    Generation generation;
    std::optional<Bytes> inline_bytes; // of the current content; then it has no spans
    std::optional<Directory> directory;
    std::string target; // symlinks
    u64 device = 0;
    std::vector<Xattr> xattrs; // by name
    bool apart = false;        // the current content's bytes are in a SmallRow
    u64 lease = 0;             // of a directory: the session that holds its lease, as long as that session has a row
    InodeId quota;             // the root of the quota that it counts towards; directories have it in their policy
    InodeId volume;            // its top directory; none: the root volume. It never changes
    FIELDS(mode, uid, gid, nlink, pins, atime, mtime, ctime, birth, size, stored, content, generation, inline_bytes, directory,
           target, device, xattrs, apart, lease, quota, volume)
    GROWN(4, 18, 5, 20, 9, 21)
};
struct InodeKey {
    InodeId inode;
    FIELDS(inode)
};
using Inodes = store::Table<'i', InodeKey, Inode>;

// --- entries ----------------------------------------------------------------------------------------------

// No target: an absent name that a transaction holds free; only `lock` counts, readers do not see it.
struct Entry {
    InodeId target;
    Wall edge; // when the name came to name it
    TxnId lock;
    FIELDS(target, edge, lock)
};
struct EntryKey {
    InodeId dir;
    u64 hash = 0; // hashOfName(name)
    std::string name;
    FIELDS(dir, hash, name)
};
struct DirPrefix {
    InodeId dir;
    FIELDS(dir)
};
using Entries = store::Table<'e', EntryKey, Entry>;

struct OrderedKey {
    InodeId dir;
    std::string key; // the name, with '/' after that of a directory
    FIELDS(dir, key)
};
struct OrderedRow {
    InodeId target;
    FIELDS(target)
};
using Ordered = store::Table<'E', OrderedKey, OrderedRow>;

// --- when something is to be done ----------------------------------------------------------------------------

enum class Scale : u8 { kWall = 0, kAge = 1 };
// A moment on one of the log's two clocks.
struct Due {
    Scale scale{};
    u64 time = 0;
    FIELDS(scale, time)
    static Due at(Wall w) { return {Scale::kWall, w.value}; }
    static Due at(Age a) { return {Scale::kAge, a.value}; }
};
enum class ExpiryKind : u8 {
    kPastEntry = 1,        // id dir, extra until, name        its retention ends
    kPastContent = 2,      // id inode, extra until            its retention ends
    kHold = 3,             // id inode or content, extra client
    kReservation = 4,      // id reservation
    kStaged = 5,           // id content                       the deadline of staged spans
    kReplacedSpan = 6,     // id content, extra since (wall)   blocks that an edit or repair replaced
    kDyingContent = 7,     // id content                       its spans are removed in bounded steps
    kDyingInode = 8,       // id inode                         its past contents are, too
    kLateAnswer = 9,       // id shard, extra number           an answer that waits for an outbox row
    kRetiredService = 10,  // id service                       its garbage rows are removed in bounded steps
    kUsedIds = 11,         // id reservation                   what an ended one had used, likewise
    kLockSession = 12,     // id client, extra begun           its locks are removed in bounded steps
    kLeaseSession = 13,    // id token
    kOrdering = 14,        // id dir, extra hash, name         its index is built in bounded steps, from this entry on
    kUpload = 15,          // id content                       it has been idle, or finished, for long enough
    kDeletedSnapshot = 16, // id volume, extra snapshot         its saved rows go in bounded steps
};
// Keys must be unique: whoever files under a time that may come twice puts what differs into id, extra, name.
struct ExpiryKey {
    Scale scale{};
    u64 time = 0;
    ExpiryKind kind{};
    u64 id = 0, extra = 0;
    std::string name;
    FIELDS(scale, time, kind, id, extra, name)
};
struct Expiry {
    FIELDS()
};
using Expiries = store::Table<'x', ExpiryKey, Expiry>;

// --- the past -----------------------------------------------------------------------------------------------

struct PastEntryRow {
    InodeId target;
    Wall purge;     // retention ends
    Age not_before; // whatever the retention
    Due filed;      // where its expiry row is
    TxnId lock;     // a transaction brings it back: it has no expiry row
    Ending ending{};
    FIELDS(target, purge, not_before, filed, lock, ending)
    GROWN(6, 5)
};
struct PastEntryKey {
    InodeId dir;
    u64 hash = 0;
    std::string name;
    wire::Newest until;
    FIELDS(dir, hash, name, until)
};
struct PastNamePrefix {
    InodeId dir;
    u64 hash = 0;
    std::string name;
    FIELDS(dir, hash, name)
};
using PastEntries = store::Table<'p', PastEntryKey, PastEntryRow>;

struct PastContentRow {
    ContentId content;
    Generation generation;
    u64 size = 0, stored = 0;
    Wall mtime;
    std::optional<Bytes> inline_bytes;
    Wall purge;
    Age not_before;
    Due filed;
    bool apart = false; // as in Inode
    InodeId volume{};   // likewise
    FIELDS(content, generation, size, stored, mtime, inline_bytes, purge, not_before, filed, apart, volume)
    GROWN(4, 9, 9, 10)
};
struct PastContentKey {
    InodeId inode;
    wire::Newest until;
    FIELDS(inode, until)
};
using PastContentRows = store::Table<'v', PastContentKey, PastContentRow>;

// --- contents ------------------------------------------------------------------------------------------------

struct SpanKey {
    ContentId content;
    u64 offset = 0;
    FIELDS(content, offset)
    friend auto operator<=>(const SpanKey&, const SpanKey&) = default;
};
struct ContentPrefix {
    ContentId content;
    FIELDS(content)
};
using SpanRows = store::Table<'s', SpanKey, SpanRecord>;

struct OnServiceKey {
    BlockServiceId service; // 0: blocks that are owed or bad
    ContentId content;
    FIELDS(service, content)
};
struct ServicePrefix {
    BlockServiceId service;
    FIELDS(service)
};
struct OnService {
    u32 blocks = 0; // of the content, there
    FIELDS(blocks)
};
using OnServices = store::Table<'o', OnServiceKey, OnService>;

struct StagedRow {
    ReservationId reservation;
    Age deadline;
    u64 covered = 0; // 0..covered is staged, without a gap
    u32 spans = 0;
    u64 stored = 0;
    FIELDS(reservation, deadline, covered, spans, stored)
};
struct ContentKey {
    ContentId content;
    FIELDS(content)
};
using Staged = store::Table<'t', ContentKey, StagedRow>;

// Of a content outside the root volume, from when an inode first has spans in it until it begins to die.
struct VolumeKey {
    InodeId volume;
    FIELDS(volume)
};
using ContentVolumes = store::Table<'O', ContentKey, VolumeKey>;

// The bytes of a small content that are too many for the inode's own row, which is written anew with every chmod.
struct SmallRow {
    Bytes bytes;
    FIELDS(bytes)
};
using SmallContents = store::Table<'B', ContentKey, SmallRow>;

struct GarbageKey {
    BlockServiceId service;
    BlockId block;
    FIELDS(service, block)
};
using Garbage = store::Table<'g', GarbageKey, Nothing>;

// Contents that were edited; all others have their first generation.
struct EditedRow {
    Generation generation;
    Generation reshaped{}; // all later edits were patches; 0: `generation` itself was no patch
    Generation folded{};   // the newest one that a fold has seen
    u32 patched_pages = 0;
    u64 patch_bytes = 0, span_bytes = 0; // span_bytes is kept only while there are patches
    FIELDS(generation, reshaped, folded, patched_pages, patch_bytes, span_bytes)
    GROWN(5, 1)
    Generation lastReshaped() const { return reshaped == Generation{} ? generation : reshaped; }
};
using Edited = store::Table<'f', ContentKey, EditedRow>;

// Numbers of windows and pages count from the beginning of the file.
struct WindowKey {
    ContentId content;
    u64 window = 0;
    FIELDS(content, window)
};
struct WindowRow {
    u32 pages = 0;    // that have patches; never 0
    Generation since; // from this one on, the window has changed only by patches that are still there
    FIELDS(pages, since)
};
using Windows = store::Table<'W', WindowKey, WindowRow>;
struct PageKey {
    ContentId content;
    u64 window = 0, page = 0;
    FIELDS(content, window, page)
};
struct PatchedPage {
    Generation generation;      // of its last change
    std::vector<Patch> patches; // within the page, in order, with gaps between them
    FIELDS(generation, patches)
};
using PatchedPages = store::Table<'P', PageKey, PatchedPage>;

// Blocks that an edit or a repair replaced at `since`: they stay readable for kSafeAge, then are garbage.
struct ReplacedKey {
    ContentId content;
    Wall since;
    u32 part = 0;
    FIELDS(content, since, part)
};
struct ReplacedPrefix {
    ContentId content;
    Wall since;
    FIELDS(content, since)
};
struct ReplacedRow {
    std::vector<BlockRef> blocks;
    u64 bytes = 0; // in part 0: of the blocks of all parts
    FIELDS(blocks, bytes)
    GROWN(5, 1)
};
using Replaced = store::Table<'d', ReplacedKey, ReplacedRow>;

// --- uploads ----------------------------------------------------------------------------------------------------

struct UploadRow {
    UploadName name;
    InodeId top; // the volume to which the key that began it is confined
    InodeId dir, volume, quota;
    u32 uid = 0;
    std::vector<Xattr> xattrs;
    UploadState state{};
    u64 stored = 0;    // bytes of its spans
    u64 chosen = 0;    // while it is finishing, and after: a digest of the list of parts
    u32 next_part = 0; // The parts before this one are in their places, or discarded.
    u64 size = 0;      // of those in their places
    Age until;
    Due filed;
    FIELDS(name, top, dir, volume, quota, uid, xattrs, state, stored, chosen, next_part, size, until, filed)
};
using Uploads = store::Table<'I', ContentKey, UploadRow>;

// The other three tables have rows only for unfinished uploads.
struct ListedUploadKey {
    InodeId top;
    UploadName name;
    FIELDS(top, name)
};
struct ListedUploadRow {
    u32 uid = 0;
    FIELDS(uid)
};
using ListedUploads = store::Table<'U', ListedUploadKey, ListedUploadRow>;
struct DirUploadKey {
    InodeId dir;
    ContentId content;
    FIELDS(dir, content)
};
using DirUploads = store::Table<'D', DirUploadKey, Nothing>;
struct PartKey {
    ContentId content;
    u32 number = 0;
    FIELDS(content, number)
};
using Parts = store::Table<'T', PartKey, Part>;

// --- rights -----------------------------------------------------------------------------------------------------

struct ReservationRow {
    ClientId client; // 0: the leader's own (repair)
    u64 first = 0;
    u32 count = 0;
    Age until;
    u32 seconds = 0; // that it lives after its last use; 0: an hour
    FIELDS(client, first, count, until, seconds)
    GROWN(4, 4)
};
struct ReservationKey {
    ReservationId reservation;
    FIELDS(reservation)
};
using Reservations = store::Table<'r', ReservationKey, ReservationRow>;

// Which ids first + 64 * word + bit of a reservation are used: a row serves 64 creates, and is written once for them.
struct UsedIdsKey {
    ReservationId reservation;
    u32 word = 0;
    FIELDS(reservation, word)
};
struct UsedIdsRow {
    u64 inodes = 0, contents = 0;
    FIELDS(inodes, contents)
};
using UsedIds = store::Table<'z', UsedIdsKey, UsedIdsRow>;

// Which blocks 64 * word + bit of a content are used.
struct UsedKey {
    ReservationId reservation;
    ContentId content;
    u32 word = 0;
    FIELDS(reservation, content, word)
};
struct UsedRow {
    u64 bits = 0;
    FIELDS(bits)
};
using Used = store::Table<'b', UsedKey, UsedRow>;

struct HoldKey {
    u64 id = 0; // InodeId or ContentId: their types differ
    ClientId client;
    FIELDS(id, client)
};
struct HoldPrefix {
    u64 id = 0;
    FIELDS(id)
};
struct HoldRow {
    Age until;
    FIELDS(until)
};
using Holds = store::Table<'h', HoldKey, HoldRow>;

// --- locks of files --------------------------------------------------------------------------------------------------

struct LocksRow {
    std::vector<FileLock> locks;
    FIELDS(locks)
};
using Locks = store::Table<'l', InodeKey, LocksRow>;

// One per client that has locks here. Those of an ended session count for nothing, wherever they still stand.
struct LockSessionKey {
    ClientId client;
    FIELDS(client)
};
struct LockSessionRow {
    Age begun, until;
    FIELDS(begun, until)
};
using LockSessions = store::Table<'L', LockSessionKey, LockSessionRow>;

// Files on which a session has locks.
struct LockedFileKey {
    ClientId client;
    Age session;
    InodeId inode;
    FIELDS(client, session, inode)
};
struct LockedFilePrefix {
    ClientId client;
    Age session;
    FIELDS(client, session)
};
using LockedFiles = store::Table<'M', LockedFileKey, Nothing>;

// --- leases on directories -------------------------------------------------------------------------------------------

struct LeaseSessionKey {
    u64 token = 0;
    FIELDS(token)
};
struct LeaseSessionRow {
    ClientId client;
    Age until;
    u64 batches = 0;  // the number of the last one that was applied
    Due filed;        // its expiry row
    InodeId volume{}; // of all its directories, so that the holder never decides a rename between volumes
    FIELDS(client, until, batches, filed, volume)
    GROWN(9, 4)
};
using LeaseSessions = store::Table<'K', LeaseSessionKey, LeaseSessionRow>;

// --- quotas and claims -----------------------------------------------------------------------------------------------

// A shard has the row of its own usage. The root's shard also has those that the others have reported.
struct QuotaKey {
    InodeId root;
    ShardId shard;
    FIELDS(root, shard)
};
struct QuotaRow {
    Amount used;
    u64 version = 0; // grows with each change
    FIELDS(used, version)
};
using QuotaRows = store::Table<'Q', QuotaKey, QuotaRow>;

struct ClaimKey {
    ClientId client;
    FIELDS(client)
};
struct ClaimRow {
    u64 bytes = 0;
    Age until;
    FIELDS(bytes, until)
};
using ClaimRows = store::Table<'C', ClaimKey, ClaimRow>;

// --- between shards ------------------------------------------------------------------------------------------------

struct OutboxKey {
    ShardId to;
    u64 number = 0;
    FIELDS(to, number)
};
// Who waits for the acknowledgement with an answer in hand: client 0 is nobody.
struct OutboxRow {
    OutboxMessage message;
    ClientId client;
    RequestId request;
    Bytes reply;
    Due late; // the answer goes then at the latest
    FIELDS(message, client, request, reply, late)
};
using Outbox = store::Table<'q', OutboxKey, OutboxRow>;
struct ShardKey {
    ShardId shard;
    FIELDS(shard)
};
struct OutboxHead {
    u64 last = 0; // number given
    FIELDS(last)
};
using OutboxHeads = store::Table<'n', ShardKey, OutboxHead>;
struct InboxHead {
    u64 last = 0; // number taken
    FIELDS(last)
};
using InboxHeads = store::Table<'j', ShardKey, InboxHead>;

// --- the coordinator's steps -------------------------------------------------------------------------------------------

struct StepKey {
    TxnId txn;
    u32 step = 0;
    FIELDS(txn, step)
};
struct StepAnswer {
    Error error; // refusals are remembered too
    Bytes reply;
    FIELDS(error, reply)
};
using StepAnswers = store::Table<'c', StepKey, StepAnswer>;

// --- one row each ----------------------------------------------------------------------------------------------------------

struct OnlyKey {
    FIELDS()
};
struct WatermarkRow {
    TxnId txn; // all below are finished
    FIELDS(txn)
};
using Watermark = store::Table<'w', OnlyKey, WatermarkRow>;
using Config = store::Table<'m', OnlyKey, ShardConfig>;
struct ShardCountRow {
    u16 shards = 0; // of the cluster, if it has got more than ShardConfig says
    FIELDS(shards)
};
using ShardCount = store::Table<'N', OnlyKey, ShardCountRow>;
struct CounterRow {
    u32 last_reservation = 0; // of those that are counted (reservations.h)
    u64 last_id = 0;          // of inodes and contents; directories are the coordinator's
    FIELDS(last_reservation, last_id)
};
using Counters = store::Table<'k', OnlyKey, CounterRow>;
// Nothing below these is in the expiry table: scans begin here and not among the tombstones.
struct PurgedRow {
    u64 wall = 0, age = 0;
    FIELDS(wall, age)
};
using Purged = store::Table<'y', OnlyKey, PurgedRow>;
using Totals = store::Table<'u', OnlyKey, TotalsRow>;
using TotalsOfVolumes = store::Table<'Y', VolumeKey, TotalsRow>; // parts of Totals; the rest is the root volume's
struct ReplacedTotalRow {
    u64 bytes = 0;
    Age last; // when blocks were last replaced
    FIELDS(bytes, last)
};
using ReplacedTotal = store::Table<'R', OnlyKey, ReplacedTotalRow>;
// After a recovery: edits give no smaller generation. What a lost edit made of a content may be cached under its number.
struct RaisedRow {
    Generation least;
    FIELDS(least)
};
using Raised = store::Table<'a', OnlyKey, RaisedRow>;

} // namespace skua::shard
