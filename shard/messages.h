// What a shard is asked (docs/reference/protocol.md). Reads, the clients' writes, the
// steps of the coordinator (what they are: steps.h), and messages between shards. Tags below 64 are reads, from 64 on logged.
//
// Names are 1..255 bytes without '/' and NUL, not "." or "..". Whoever makes an inode or writes blocks
// names a reservation of this shard that is its own (ReserveIds): one range of counters serves inode ids
// of every type and content ids alike.
#pragma once

#include <algorithm>
#include <optional>
#include <variant>
#include "core/base/message.h"
#include "core/base/result.h"
#include "core/data/rows.h"
#include "core/wire/codec.h"
#include "shard/lock_messages.h"
#include "shard/object_messages.h"
#include "shard/read_messages.h"
#include "shard/repair_messages.h"
#include "shard/snapshot_messages.h"
#include "shard/space_messages.h"
#include "shard/steps.h"
#include "shard/volume_messages.h"

namespace skua::shard {

// --- clients' writes -----------------------------------------------------------------------------------

inline constexpr u32 kShortestReservation = 30; // seconds: clients extend what they use in a fraction of it
struct ReserveIds {
    MESSAGE(64, ReserveIds)
    u32 count = 0;   // 1..10,000
    u32 seconds = 0; // that the reservation lives after its last use; 0: an hour, which is the most
    FIELDS(count, seconds)
    GROWN(4, 1)
    struct Reply {
        ReservationId reservation;
        u64 first = 0; // counters first .. first + count - 1 of this shard
        u32 count = 0;
        ReadKey key_of_first{}; // no client uses it; zero from level 9 on
        u32 level = 0;          // of the shard, if it is 12 or more; so commits under this reservation know what they may use
        FIELDS(reservation, first, count, key_of_first, level)
        GROWN(12, 4)
    };
};
struct KeepReservation {
    MESSAGE(65, KeepReservation)
    std::vector<ReservationId> reservations;
    FIELDS(reservations)
    struct Reply {
        std::vector<ReservationId> gone; // that are not the client's (any more)
        FIELDS(gone)
    };
};
// In order of offset, without gaps, before the commit that needs them; each extends the deadline (24 h).
struct StageSpans {
    MESSAGE(66, StageSpans)
    ReservationId reservation;
    ContentId content;
    std::vector<SpanWithProofs> spans;
    FIELDS(reservation, content, spans)
    struct Reply {
        u64 covered = 0; // bytes staged so far
        FIELDS(covered)
    };
};
// The change time of an inode that had the time `had`. It is `now` if the client gave none, if the client's clock is wrong or its
// commit is very late, or if another client has changed the inode since.
inline Wall changeTime(Wall given, Wall had, Wall now) {
    const bool plausible = given != Wall{} && std::max(given, now).value - std::min(given, now).value <= kMinute;
    return plausible && given >= had ? given : now;
}
// Gives a finished content its inode and its name in one log entry; from then on everybody sees it, whole.
struct CommitFile {
    MESSAGE(67, CommitFile)
    InodeId dir;
    std::string name;
    ReservationId reservation;
    InodeId inode; // from the reservation's range, type file
    CommitMode commit_mode{};
    u32 mode = 0644; // permission bits
    u32 uid = 0, gid = 0;
    Wall atime, mtime; // 0: the entry's own time
    NewContent content;
    std::vector<Xattr> xattrs;
    Wall birth{}, ctime{}; // 0: the entry's own time; see changeTime()
    std::optional<Expected> expected{};
    FIELDS(dir, name, reservation, inode, commit_mode, mode, uid, gid, atime, mtime, content, xattrs, birth, ctime, expected)
    GROWN(6, 12, 10, 14)
    struct Reply {
        Attributes attributes;
        InodeId replaced;
        Wall named{}; // the directory's new mtime; 0: the file's birth
        FIELDS(attributes, replaced, named)
        GROWN(6, 2)
        Wall timeOfDirectory() const { return named == Wall{} ? attributes.birth : named; }
    };
};
// A whole new content for an inode; the old one becomes a past content.
struct SetContent {
    MESSAGE(68, SetContent)
    InodeId inode;
    ReservationId reservation;
    NewContent content;
    std::optional<Wall> mtime;
    ContentId base; // if not 0: Conflict unless this and base_generation are current
    Generation base_generation;
    std::optional<u32> mode{}, uid{}, gid{}; // set with it: what fchmod and fchown said while it was written
    std::optional<Wall> atime{};
    Age locks{};  // the session under whose locks it was written (SetLock). LockLost: that has ended. 0: under none
    Wall ctime{}; // see changeTime()
    KeptAsIn kept{};
    FIELDS(inode, reservation, content, mtime, base, base_generation, mode, uid, gid, atime, locks, ctime, kept)
    GROWN(4, 10, 6, 11, 12, 12)
    struct Reply {
        Attributes attributes;
        FIELDS(attributes)
    };
};
inline constexpr u32 kMostSpansPerEdit = 1'024;  // in an edit that `cuts`, and in a fold
inline constexpr u32 kMostPagesPerEdit = 64;     // that its patches touch
inline constexpr u32 kMostPatchedPages = 16'384; // of one content; more are TooLarge
inline constexpr u64 kPatchWindow = 16u << 20;   // patches are counted and folded in such parts of a file
struct PatchedWindow {
    u64 offset = 0;
    u32 pages = 0;
    FIELDS(offset, pages)
};
// Changes the current content: puts spans into it, lays patches over it, or replaces its inline bytes. Afterwards spans cover
// 0..size exactly. An edit with patches has no spans and does not shrink the file; the shard adds a hole where it grows.
struct EditContent {
    MESSAGE(69, EditContent)
    InodeId inode;
    ReservationId reservation; // 0 if no block is new
    ContentId content;         // the current one
    Generation base;           // not current: Conflict
    u64 size = 0;
    std::optional<Bytes> inline_bytes;
    std::vector<SpanWithProofs> spans;
    std::optional<Wall> mtime;
    std::optional<u32> mode{}, uid{}, gid{}; // as in SetContent
    std::optional<Wall> atime{};
    Age locks{};                  // as in SetContent
    bool cuts = false;            // the spans and the size may cut through spans with data
    std::vector<Patch> patches{}; // in order, without overlap
    bool keeps_size = false;      // of patches: `size` is ignored, and later patches of other pages are no Conflict
    Wall ctime{};                 // see changeTime()
    FIELDS(inode, reservation, content, base, size, inline_bytes, spans, mtime, mode, uid, gid, atime, locks, cuts, patches,
           keeps_size, ctime)
    GROWN(4, 12, 5, 13, 6, 16)
    struct Reply {
        Attributes attributes;
        u32 patched_pages = 0;  // after an edit with patches: of the whole content
        u32 fullest_window = 0; // and of the fullest window that it has patched
        FIELDS(attributes, patched_pages, fullest_window)
        GROWN(5, 1)
    };
};
// The windows of a content that have patches, in order. NotSupported: the shard lacks Feature::kEdits.
struct GetPatched {
    MESSAGE(31, GetPatched)
    SINCE(5)
    ContentId content;
    FIELDS(content)
    struct Reply {
        std::vector<PatchedWindow> windows;
        FIELDS(windows)
    };
};
// Replaces patches by spans that contain them. The file's bytes, times and generation stay, and so do patches after `seen`.
// Conflict: something other than patches has changed that part of the file since.
struct FoldContent {
    MESSAGE(94, FoldContent)
    SINCE(5)
    InodeId inode;
    ReservationId reservation;
    ContentId content;
    Generation seen; // the spans contain all edits up to this one
    std::vector<SpanWithProofs> spans;
    FIELDS(inode, reservation, content, seen, spans)
    using Reply = Done;
};
struct SetAttr {
    MESSAGE(70, SetAttr)
    InodeId inode;
    std::optional<u32> mode; // permission bits
    std::optional<u32> uid, gid;
    std::optional<Wall> atime, mtime;
    bool atime_now = false, mtime_now = false;
    Wall ctime{};            // see changeTime()
    bool by_reading = false; // a read has moved `atime`: nothing else changes, not even ctime
    FIELDS(inode, mode, uid, gid, atime, mtime, atime_now, mtime_now, ctime, by_reading)
    GROWN(6, 8)
    struct Reply {
        Attributes attributes;
        FIELDS(attributes)
    };
};
enum class XattrMode : u8 { kAny = 0, kCreate = 1, kReplace = 2 };
struct SetXattr {
    MESSAGE(71, SetXattr)
    InodeId inode;
    Xattr xattr;
    XattrMode xattr_mode{};
    FIELDS(inode, xattr, xattr_mode)
    using Reply = Done;
};
struct RemoveXattr {
    MESSAGE(72, RemoveXattr)
    InodeId inode;
    std::string name;
    FIELDS(inode, name)
    using Reply = Done;
};
struct Symlink {
    MESSAGE(73, Symlink)
    InodeId dir;
    std::string name;
    ReservationId reservation;
    InodeId inode;      // type special
    std::string target; // 1..4095 bytes, no NUL
    u32 uid = 0, gid = 0;
    FIELDS(dir, name, reservation, inode, target, uid, gid)
    struct Reply {
        Attributes attributes;
        FIELDS(attributes)
    };
};
struct MakeNode {
    MESSAGE(74, MakeNode)
    InodeId dir;
    std::string name;
    ReservationId reservation;
    InodeId inode; // type special
    u32 mode = 0;  // S_IFIFO, S_IFSOCK, S_IFCHR, S_IFBLK and permissions
    u64 device = 0;
    u32 uid = 0, gid = 0;
    FIELDS(dir, name, reservation, inode, mode, device, uid, gid)
    struct Reply {
        Attributes attributes;
        FIELDS(attributes)
    };
};
// A directory in the shard of its parent, without the coordinator. Its id is one of the reservation's, with InodeId::kByShard.
struct MakeDirHere {
    MESSAGE(88, MakeDirHere)
    SINCE(4)
    InodeId dir;
    std::string name;
    ReservationId reservation;
    InodeId inode;
    u32 mode = 0, uid = 0, gid = 0;
    // The token of the session that wants a lease on it (shard/sharing/leases.h), or 0. The value of `inode` begins a new
    // session.
    u64 lease = 0;
    DirectoryTraits traits{};
    FIELDS(dir, name, reservation, inode, mode, uid, gid, lease, traits)
    GROWN(10, 8)
    struct Reply {
        Attributes attributes;
        bool leased = false;
        FIELDS(attributes, leased)
    };
};
// Of an empty directory in the shard of its parent. NotSupported: it is in another one, ask the coordinator.
struct RemoveDirHere {
    MESSAGE(89, RemoveDirHere)
    SINCE(4)
    InodeId dir;
    std::string name;
    Remover remover{};
    std::optional<Xattr> if_unused{}; // as in CloseDir
    FIELDS(dir, name, remover, if_unused)
    GROWN(6, 2, 10, 3)
    struct Reply {
        InodeId removed;
        FIELDS(removed)
    };
};
struct Unlink {
    MESSAGE(75, Unlink)
    InodeId dir;
    std::string name;
    InodeId expected;  // if not 0 and another is there: NotFound
    bool hold = false; // the client has it open
    Remover remover{};
    std::optional<ContentVersion> version{}; // with `expected`, a condition as in Expected
    FIELDS(dir, name, expected, hold, remover, version)
    GROWN(6, 4, 10, 5)
    struct Reply {
        InodeId inode;
        Wall until; // names the past entry
        FIELDS(inode, until)
    };
};
// Both directories in this shard; the target is no directory. Anything else: NotSupported, ask the coordinator.
struct RenameHere {
    MESSAGE(76, RenameHere)
    InodeId from_dir;
    std::string from_name;
    InodeId to_dir;
    std::string to_name;
    InodeId moved; // if not 0 and another is there: NotFound
    bool no_replace = false;
    bool hold = false; // the client has the replaced one open
    FIELDS(from_dir, from_name, to_dir, to_name, moved, no_replace, hold)
    struct Reply {
        InodeId replaced;
        FIELDS(replaced)
    };
};
// Directory and inode in this shard.
struct LinkHere {
    MESSAGE(77, LinkHere)
    InodeId inode;
    InodeId dir;
    std::string name;
    FIELDS(inode, dir, name)
    struct Reply {
        Attributes attributes;
        FIELDS(attributes)
    };
};
// Of anything but a directory: the past entry names its inode again, as `to_name` in the same directory.
struct Undelete {
    MESSAGE(78, Undelete)
    InodeId dir;
    std::string name;
    Wall until;
    std::string to_name;
    FIELDS(dir, name, until, to_name)
    struct Reply {
        InodeId inode;
        FIELDS(inode)
    };
};
// A past content becomes the current one (whose place in the past it takes).
struct RestoreContent {
    MESSAGE(79, RestoreContent)
    InodeId inode;
    Wall until;
    KeptAsIn kept{};
    FIELDS(inode, until, kept)
    GROWN(12, 2)
    struct Reply {
        Attributes attributes;
        FIELDS(attributes)
    };
};
// Ends the retention of a past entry (dir, name, until) or past content (inode, until), not the 30 minutes.
struct PurgeNow {
    MESSAGE(80, PurgeNow)
    InodeId inode;    // directory of the entry, or the file
    std::string name; // empty: a past content
    Wall until;
    FIELDS(inode, name, until)
    using Reply = Done;
};
struct SetPolicy {
    MESSAGE(81, SetPolicy)
    InodeId dir;
    std::optional<Policy> own; // none: only `resolved` (the walk below a change)
    Policy resolved;
    bool clears_commit = false; // Otherwise a request without any `commit` keeps that of the row: its client may not know it.
    FIELDS(dir, own, resolved, clears_commit)
    GROWN(12, 3)
    using Reply = Done;
};
// With Feature::kDirectoryHolds, a hold on a directory means that the client is writing a new file there.
inline constexpr u64 kDirectoryHoldFor = 30 * kSecond;
// Open somewhere: not purged within 30 minutes of age. For other clients, a held directory is not empty for kDirectoryHoldFor.
struct Hold {
    MESSAGE(82, Hold)
    std::vector<InodeId> inodes;
    std::vector<ContentId> contents;
    bool release = false;
    FIELDS(inodes, contents, release)
    using Reply = Done;
};
struct ReplaceBlock {
    MESSAGE(83, ReplaceBlock)
    ReservationId reservation;
    ContentId content;
    u64 offset = 0; // of the span
    u8 index = 0;   // in SpanRecord::blocks
    BlockId old_id;
    BlockRef block;
    Proof proof;
    FIELDS(reservation, content, offset, index, old_id, block, proof)
    using Reply = Done;
};
// A reader or a service found this block bad or missing.
struct ReportBad {
    MESSAGE(84, ReportBad)
    BlockServiceId service;
    std::vector<BlockId> blocks;
    FIELDS(service, blocks)
    using Reply = Done;
};
struct DoneGarbage {
    MESSAGE(85, DoneGarbage)
    BlockServiceId service;
    std::vector<BlockId> blocks;
    FIELDS(service, blocks)
    using Reply = Done;
};
struct RetireService {
    MESSAGE(86, RetireService)
    BlockServiceId service;
    FIELDS(service)
    using Reply = Done;
};
// Blocks that were written under the client's reservation and will never be committed become garbage. Those that were
// committed stay; the others can never be: safe after a commit whose outcome is unknown, too. Below level 6, nothing else of the
// content may be committed under the reservation for the first time after this.
struct AbandonBlocks {
    MESSAGE(87, AbandonBlocks)
    ReservationId reservation;
    ContentId content;
    std::vector<BlockRef> blocks; // at most 4096
    FIELDS(reservation, content, blocks)
    using Reply = Done;
};
// How many of these blocks a writer may still commit: their reservation lives, and they were neither used nor abandoned.
// NotSupported: the shard has not reached level 6.
struct CountUncommitted {
    MESSAGE(36, CountUncommitted)
    SINCE(6)
    std::vector<BlockId> blocks; // of contents of this shard, at most 4096
    FIELDS(blocks)
    struct Reply {
        u32 blocks = 0;
        FIELDS(blocks)
    };
};

// --- watches and leases ----------------------------------------------------------------------------------

enum class NoticeKind : u8 {
    kInode = 0,      // the attributes, the content or the extended attributes of `inode` have changed
    kBareInode = 1,  // the same, and the inode has no extended attributes now
    kName = 2,       // `name` in the directory `inode` refers to `target` now (0: to nothing)
    kRecall = 3,     // another client needs the leased directory `inode`
    kLockWanted = 4, // another client wants a lock on `inode`; `target` is the number of the question (AskHolders)
};
struct Notice {
    NoticeKind kind{};
    InodeId inode;
    std::string name;
    InodeId target;
    FIELDS(kind, inode, name, target)
    friend auto operator<=>(const Notice&, const Notice&) = default;
};
// A long poll for changes of what this client has looked at (shard/sharing/watchers.h).
struct Watch {
    MESSAGE(27, Watch)
    u64 cursor = 0; // from the last reply; 0 at first
    FIELDS(cursor)
    struct Reply {
        u64 cursor = 0;
        bool gap = false; // notices may be missing, so the client must drop all that it has cached from this shard
        std::vector<Notice> notices;
        FIELDS(cursor, gap, notices)
    };
};

// The notices that the next Watch will bring, at once. `cursor` is the one that this Watch must have.
struct PeekNotices {
    MESSAGE(47, PeekNotices)
    FIELDS()
    using Reply = Watch::Reply;
};

// Leases a directory that exists already. Conflict: other clients use it, or it cannot be leased. LockLost: the session has
// ended.
struct TakeLease {
    MESSAGE(101, TakeLease)
    SINCE(7)
    InodeId dir;
    u64 session = 0;
    ReservationId reservation; // If it is not 0, `session` is an unused directory id of it, and begins a new session.
    FIELDS(dir, session, reservation)
    struct Reply {
        Attributes attributes;
        Wall now; // by the shard's clock
        FIELDS(attributes, now)
    };
};
struct LeasedName {
    std::string name;
    InodeId target; // 0: the coordinator has locked the name, so the holder must not decide about it
    FIELDS(name, target)
};
inline constexpr std::size_t kMostLeasedNamesAtOnce = 4'096;
// All names of a leased directory whose hashes lie in a range. TooLarge: there are too many. LockLost: the session has no lease.
struct LeasedNames {
    MESSAGE(48, LeasedNames)
    SINCE(7)
    InodeId dir;
    u64 session = 0;
    u64 first_hash = 0, last_hash = 0;
    FIELDS(dir, session, first_hash, last_hash)
    struct Reply {
        std::vector<LeasedName> names;
        FIELDS(names)
    };
};
// Ends the lease on one directory.
struct ReturnLease {
    MESSAGE(1, ReturnLease)
    InodeId dir;
    FIELDS(dir)
    using Reply = Done;
};
using LeasedAction = std::variant<ReturnLease, CommitFile, EditContent, SetAttr, Symlink, MakeDirHere, RemoveDirHere, Unlink,
                                  RenameHere, LinkHere>;
struct Decision {
    Wall at; // by the client's clock; inodes get this time, because programs have seen it already
    LeasedAction action;
    FIELDS(at, action)
};
inline constexpr std::size_t kMostDecisions = 256; // in one batch
// What the holder of leases has decided, in order. The shard applies all of it or nothing, and extends the session. A batch has
// no blocks, and removes or replaces each name at most once. LockLost: the session has ended.
struct CommitBatch {
    MESSAGE(92, CommitBatch)
    SINCE(4)
    u64 session = 0;
    u64 number = 0; // from 1, without gaps; a repeat of the last batch changes nothing
    std::vector<Decision> decisions;
    FIELDS(session, number, decisions)
    using Reply = Done;
};
// Ends a session and all its leases. The leader proposes this for an expired session that is in another client's way.
struct EndLeases {
    MESSAGE(93, EndLeases)
    SINCE(4)
    u64 session = 0;
    FIELDS(session)
    using Reply = Done;
};

// Calls `visit` with each inode that a request to a shard or to the coordinator names.
template <class Op, class Visit>
void eachInodeOf(const Op& op, Visit&& visit) {
    if constexpr (requires { op.dir; }) visit(op.dir);
    if constexpr (requires { op.from_dir; }) visit(op.from_dir);
    if constexpr (requires { op.to_dir; }) visit(op.to_dir);
    if constexpr (requires { op.moved; }) visit(op.moved);
    if constexpr (requires { op.inode; }) visit(op.inode);
    if constexpr (requires { op.action; }) std::visit([&](const auto& action) { eachInodeOf(action, visit); }, op.action);
}
// The name that gets a past version if the decision removes or replaces something.
inline std::optional<std::pair<InodeId, std::string>> nameEndedBy(const Decision& decision) {
    if (const auto* op = std::get_if<Unlink>(&decision.action)) return std::pair(op->dir, op->name);
    if (const auto* op = std::get_if<RemoveDirHere>(&decision.action)) return std::pair(op->dir, op->name);
    if (const auto* op = std::get_if<RenameHere>(&decision.action)) return std::pair(op->to_dir, op->to_name);
    return std::nullopt;
}

// --- between shards (servers only) ----------------------------------------------------------------------

// What one shard's log asks of another's, in order, exactly once (the outbox).
struct CountLinks {
    MESSAGE(1, CountLinks)
    InodeId inode;           // lives at the receiver
    i32 nlink = 0, pins = 0; // to add
    Wall ctime{};            // 0: unchanged
    ClientId hold{};         // this client has it open; 0: nobody
    FIELDS(inode, nlink, pins, ctime, hold)
};
using OutboxMessage = std::variant<CountLinks>;

// In a message's number: all before it are taken, so a gap there is what a recovery of one of the two shards has lost.
inline constexpr u64 kNothingBefore = u64{1} << 63;
struct Deliver {
    MESSAGE(96, Deliver)
    ShardId from;
    u64 number = 0; // per pair of shards, from 1, without gaps but for those of recoveries
    OutboxMessage message;
    FIELDS(from, number, message)
    using Reply = Done; // also for one that was taken before
};

// --- the coordinator (servers only) -----------------------------------------------------------------------

// Remembered by (txn, step) until the watermark passes txn; below the watermark refused (Expired). The
// reply is the action's.
struct Step {
    MESSAGE(97, Step)
    TxnId txn;
    u32 step = 0;
    TxnId watermark; // every transaction below it is finished
    StepAction action;
    InodeId confined_to{}; // the volume of the key that began the transaction
    FIELDS(txn, step, watermark, action, confined_to)
    GROWN(9, 4)
    using Reply = Done;
};

// --- the leader's own ------------------------------------------------------------------------------------

// Purges what is due, in log order, at most `limit` rows.
struct Purge {
    MESSAGE(112, Purge)
    u32 limit = 0;
    FIELDS(limit)
    using Reply = Done;
};
// The outbox rows up to `number` for `to` were taken.
struct Delivered {
    MESSAGE(113, Delivered)
    ShardId to;
    u64 number = 0;
    FIELDS(to, number)
    using Reply = Done;
};

// From the registry's leader: the cluster has so many shards now. The number only grows.
struct SetShardCount {
    MESSAGE(116, SetShardCount)
    SINCE(8)
    u16 shards = 0;
    FIELDS(shards)
    using Reply = Done;
};

using Request =
    std::variant<Lookup, GetAttr, ReadDir, Open, Spans, ReadLink, GetXattr, ListXattr, GetParent, Versions, PastContents,
                 ListPast, Fate, ServiceContents, TakeGarbage, Usage, Check, GetPolicy, CheckTotals, OpenNamed, Endangered,
                 TakeRepairs, GetRepairs, TakeMoves, GetMoves, GetLock, Watch, ReserveIds, KeepReservation, StageSpans,
                 CommitFile, SetContent, EditContent, SetAttr, SetXattr, RemoveXattr, Symlink, MakeNode, Unlink, RenameHere,
                 LinkHere, MakeDirHere, RemoveDirHere, Undelete, RestoreContent, PurgeNow, SetPolicy, Hold, ReplaceBlock,
                 ReportBad, DoneGarbage, RetireService, AbandonBlocks, SetLock, KeepLocks, CommitBatch, EndLeases, Deliver, Step,
                 Purge, Delivered, GetQuota, GetClaims, GetWaiting, GetPatched, FoldContent, SwapLocks, ReportQuota, JoinQuota,
                 ClaimSpace, FreeSooner, OfferBlocks, AdoptBlocks, OpenPast, AskHolders, HolderAnswers, PeekNotices,
                 CountUncommitted, TakeLease, LeasedNames, FindGarbage, SetShardCount, GetWriteKey, GetVolumes, RankVolumes,
                 OpenPath, ListKeys, OrderDirectory, BeginUpload, AddPart, FinishUpload, AbortUpload, GetUpload, ListUploads,
                 ReadSnapshot, GetVolumeOf, GetSnapshots, DiffSnapshots, Freeze, Cut, DropSnapshot, RecordParity>;

// wire::decode and wire::levelOf for this variant. They are slow to compile, so only request_codec.cc does it.
[[nodiscard]] bool decodeRequest(std::string_view body, Request& request);
u32 levelOf(const Request& request);

// Format's config.
struct ShardConfig {
    ClusterId cluster;
    ShardId shard;
    u16 shards = 0; // of the cluster, when this shard was made
    Policy policy;  // complete: what the root resolves to
    FIELDS(cluster, shard, shards, policy)
};

} // namespace skua::shard
