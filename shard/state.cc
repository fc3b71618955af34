// Compiled alone.
#include "shard/state.h"
#include <sys/stat.h>
#include <algorithm>
#include "core/base/probe.h"
#include "core/base/sim_check.h"
#include "core/data/generation.h"
#include "core/net/security/rights.h"
#include "core/wire/level.h"
#include "raft/replica/backup.h"
#include "shard/access/guard.h"
#include "shard/content/patches.h"
#include "shard/names/expiry.h"
#include "shard/names/inodes.h"
#include "shard/names/outbox.h"
#include "shard/ops/apply.h"
#include "shard/repair/candidates.h"
#include "shard/sharing/leases.h"
#include "shard/snapshots/saving.h"

namespace skua::shard {

namespace {

constexpr u8 kFirstLogged = 64;
constexpr u64 kLookEvery = 50 * kMillisecond, kPurgeLost = 5 * kSecond;
constexpr u32 kPurgeRows = 256;     // in one entry
constexpr std::size_t kWindow = 64; // messages on their way to one shard
constexpr u64 kFirstWaits = 10 * kSecond;
constexpr Wall kNoRetentionEnds{1};

const Error kNotFormatted(Code::Unavailable, "this shard is not formatted yet");
const Error kUndecodable(Code::Invalid, "the request does not decode");

template <class Op>
constexpr bool kServersOnly = Among<Op, Deliver, Step, ReportQuota, SetShardCount, Freeze, Cut, DropSnapshot>;
template <class Op>
constexpr bool kOwn = Among<Op, Purge, Delivered, FreeSooner, OrderDirectory>;
template <class Op>
constexpr bool kUsesQuota = Among<Op, CommitFile, SetContent, EditContent, Symlink, MakeNode, MakeDirHere, Undelete,
                                  RestoreContent, BeginUpload, AddPart>;

template <class Op>
Result<> checkSender(bool server, bool own) {
    if (kServersOnly<Op> && !server) return Error(Code::Denied, "only servers may send this");
    if (kOwn<Op> && !own) return Error(Code::Denied, "only the shard's leader proposes this");
    return Ok{};
}

template <class Op>
raft::Answer run(Context& ctx, const Op& op) {
    if (auto allowed = checkSender<Op>(ctx.server, ctx.own); !allowed) return {allowed.error(), {}};
    if constexpr (Op::kTag < kFirstLogged) return {Error(Code::Invalid, "a read is not logged"), {}};
    else if constexpr (std::is_same_v<Op, Step>) {
        auto reply = applyStep(ctx, op);
        if (!reply) return {reply.error(), {}};
        return {{}, std::move(*reply)};
    } else {
        return raft::answerOf(shard::apply<Op>(ctx, op));
    }
}

// The leader answers these from its memory, which they change.
template <class Op>
constexpr bool kFromMemory =
    Among<Op, Watch, PeekNotices, AskHolders, HolderAnswers, TakeRepairs, TakeMoves, GetMoves, RankVolumes>;

// Only for the rows that it reads.
void rehearse(store::Transaction& rows, raft::Time now, const raft::Command& command, const net::Keys& keys) {
    Request request;
    const std::optional<ShardConfig> config = Config::get(rows, {});
    if (!config || !decodeRequest(command.body, request)) return;
    std::vector<raft::LateAnswer> late;
    Context ctx{rows, now, command.client, command.request, command.server, command.own, *config, keys, late};
    ctx.limits = command.limits.get();
    if (!guard(ctx.reading(), request)) return;
    (void)leases::inTheWay(ctx.reading(), request);
    std::visit(
        [&]<class Op>(const Op& op) {
            if constexpr (Op::kTag >= kFirstLogged) (void)run(ctx, op);
            else if constexpr (std::is_same_v<Op, ReadSnapshot>) (void)readSnapshot(ctx.reading(), op);
            else if constexpr (!kFromMemory<Op>) (void)read<Op>(ctx.reading(), op);
        },
        request);
    snapshots::saveNames(ctx);
}

// Whether a disk that can erase them has blocks to erase.
bool hasGarbage(const store::Reader& rows, const Disks* disks) {
    if (raft::Restored::has(rows, {})) return false;
    for (auto disk = nextServiceIn<Garbage>(rows, 0); disk; disk = nextServiceIn<Garbage>(rows, u64{disk->value} + 1))
        if (!disks || disks->standing(*disk) != Standing::kLost) return true;
    return false;
}

// Applies the request to a scratch transaction, to see what it would add to its quota.
template <class Op>
Result<> admitWithinQuota(QuotaReports& reports, const Reading& r, const Op& op) {
    if (!reports.inUse()) return Ok{};
    InodeId root;
    if constexpr (requires { op.dir; }) root = quotas::rootOf(r.rows, op.dir);
    else if constexpr (requires { op.upload; })
        root = quotas::rootOf(r.rows, Uploads::get(r.rows, {op.upload.content}).value_or(UploadRow{}).dir);
    else root = quotas::rootOf(r.rows, op.inode);
    if (root.none()) return Ok{};
    store::Transaction scratch(r.rows);
    std::vector<raft::LateAnswer> late;
    Context ctx{
        .rows = scratch, .now = r.now, .client = r.client, .server = r.server, .config = r.config, .keys = r.keys, .late = late};
    ctx.limits = r.limits;
    if (!shard::apply<Op>(ctx, op) || scratch.failed()) return Ok{};
    auto fits = reports.admit(r, scratch, root);
    // In a sparse file, such patches count as growth until they are folded.
    if constexpr (std::is_same_v<Op, EditContent>)
        if (!fits && op.keeps_size && !op.patches.empty() && onlyOverwrite(r.rows, op.content, op.patches)) return Ok{};
    return fits;
}

// A mount may cache the answer to this read.
template <class Op>
void noteLook(Watchers& watchers, ClientId client, const Op& op, const Result<typename Op::Reply>& reply) {
    const auto looked = [&](InodeId inode) { watchers.looked(client, inode); };
    eachInodeOf(op, looked);
    if (!reply) return;
    if constexpr (std::is_same_v<Op, Lookup>) looked(reply->inode);
    if constexpr (std::is_same_v<Op, GetAttr>) std::ranges::for_each(op.inodes, looked);
    if constexpr (std::is_same_v<Op, ReadDir>) std::ranges::for_each(reply->entries, looked, &DirEntry::inode);
}

// The coordinator's steps do not say for which client it acts.
template <class Op>
void noteVisit(Visitors& visitors, const Reading& r, const Op& op) {
    if constexpr (!std::is_same_v<Op, Step>)
        eachInodeOf(op, [&](InodeId inode) {
            if (inode.isDirectory()) visitors.note(r.client, inode, r.now.age);
        });
}

// All of kFromMemory but Watch, which may wait.
template <class Op>
typename Op::Reply readMemory(Leading& l, const Reading& r, [[maybe_unused]] const Op& op) {
    typename Op::Reply reply;
    if constexpr (std::is_same_v<Op, PeekNotices>) reply = l.watchers.peek(r.client);
    if constexpr (std::is_same_v<Op, AskHolders>) {
        l.recalled = true;
        reply = l.questions.ask(op, locks::clientsToAsk(r, op), l.watchers, r.now.age);
    }
    if constexpr (std::is_same_v<Op, HolderAnswers>) l.questions.answered(r.client, op);
    if constexpr (std::is_same_v<Op, TakeRepairs>)
        if (r.disks) reply.repairs = l.repairs.take(r.rows, *r.disks, op, r.now.age);
    if constexpr (std::is_same_v<Op, TakeMoves>)
        if (r.disks) reply = l.repairs.takeMoves(r.rows, *r.disks, op, r.now.age);
    if constexpr (std::is_same_v<Op, GetMoves>) l.repairs.fill(reply, r.now.age);
    if constexpr (std::is_same_v<Op, RankVolumes>) reply = l.tally.take(op, shardCount(r.rows, r.config), r.now.age);
    return reply;
}

// A full disk must not keep a holder from returning leases, or from removing files.
bool onlyFrees(std::string_view batch) {
    Request request;
    if (!decodeRequest(batch, request)) return false;
    return std::ranges::all_of(std::get<CommitBatch>(request).decisions, [](const Decision& d) {
        return std::holds_alternative<ReturnLease>(d.action) || std::holds_alternative<Unlink>(d.action) ||
               std::holds_alternative<RemoveDirHere>(d.action);
    });
}

} // namespace

const ShardConfig* Shard::config(const store::Reader& rows) {
    if (!config_) config_ = Config::get(rows, {});
    return config_ ? &*config_ : nullptr;
}

raft::StateMachine::Class Shard::classify(std::string_view body) const {
    const bool logged = !body.empty() && static_cast<u8>(body[0]) >= kFirstLogged;
    return logged ? Class::kCommand : Class::kQuery;
}

bool Shard::frees(std::string_view body) const {
    if (net::isOneOf<CommitBatch>(body)) return onlyFrees(body);
    return net::isOneOf<Unlink, RemoveDirHere, PurgeNow, RemoveXattr, SetPolicy, KeepReservation, Hold, SetLock, KeepLocks,
                        EndLeases, SwapLocks, FoldContent, ClaimSpace, AbortUpload>(body);
}

bool Shard::routine(std::string_view body) const { return net::isOneOf<Watch, Usage, GetClaims, GetWaiting, GetQuota>(body); }

bool Shard::background(std::string_view body) const {
    return net::isOneOf<Fate, ServiceContents, FindGarbage, TakeGarbage, Check, CheckTotals, Endangered, TakeRepairs, TakeMoves,
                        OfferBlocks, AdoptBlocks, ReplaceBlock, ReportBad, DoneGarbage, RetireService, DiffSnapshots,
                        RecordParity>(body);
}

bool Shard::anyMemberAnswers(std::string_view body) const {
    return net::isOneOf<ReadSnapshot>(body) && body.size() > 1 && body[1] != 0; // ReadSnapshot::anywhere
}

bool Shard::waitsForRows(std::string_view body) const {
    return !body.empty() &&
           !net::isOneOf<Watch, PeekNotices, AskHolders, HolderAnswers, TakeRepairs, TakeMoves, GetMoves, RankVolumes>(body);
}

raft::StateMachine::Prefetch Shard::prefetch(raft::Time now, const raft::Command& command) const {
    return [now, command, body = std::string(command.body), keys = keys_](store::Transaction& rows) {
        raft::Command own = command;
        own.body = body;
        rehearse(rows, now, own, keys);
    };
}

void Shard::summarize(const store::Reader& rows, raft::GroupSummary& summary) const {
    if (!leading_ || !config_) return;
    const TotalsRow totals = Totals::get(rows, {}).value_or(TotalsRow{});
    summary.shards = shardCount(rows, *config_);
    summary.inodes = static_cast<u64>(std::max<i64>(totals.inodes, 0));
    summary.garbage = totals.garbage_blocks != 0 && hasGarbage(rows, disks_.get());
    summary.repairs = leading_->repairs.hasWork();
}

// Everything about files, also that a block of one is bad. Not what block services and repair say of blocks, and not the
// policy of the root: it is the cluster's.
bool Shard::clientsMayAsk(std::string_view body) const {
    if (net::isOneOf<SetPolicy>(body)) {
        Request request;
        return !decodeRequest(body, request) || std::get<SetPolicy>(request).dir != kRoot;
    }
    return net::isOneOf<Lookup, GetAttr, ReadDir, Open, OpenNamed, Spans, ReadLink, GetXattr, ListXattr, GetParent, Versions,
                        PastContents, ListPast, GetPolicy, Usage, Check, CheckTotals, Endangered, GetRepairs, GetMoves, GetLock,
                        Watch, GetQuota, GetClaims, GetWaiting, GetPatched, OpenPast, AskHolders, HolderAnswers, PeekNotices,
                        CountUncommitted, LeasedNames, GetWriteKey, GetVolumes, OpenPath, ListKeys, GetUpload, ListUploads,
                        ReadSnapshot, GetVolumeOf, GetSnapshots, DiffSnapshots>(body) ||
           net::isOneOf<ReserveIds, KeepReservation, StageSpans, CommitFile, SetContent, EditContent, SetAttr, SetXattr,
                        RemoveXattr, Symlink, MakeNode, Unlink, RenameHere, LinkHere, MakeDirHere, RemoveDirHere, Undelete,
                        RestoreContent, PurgeNow, Hold, ReportBad, AbandonBlocks, SetLock, KeepLocks, CommitBatch, EndLeases,
                        FoldContent, SwapLocks, JoinQuota, ClaimSpace, TakeLease, BeginUpload, AddPart, FinishUpload,
                        AbortUpload>(body);
}

Result<> Shard::recallLeases(const Reading& reading, const Request& request) {
    if (leading_) std::visit([&](const auto& op) { noteVisit(leading_->visitors, reading, op); }, request);
    const auto held = leases::inTheWay(reading, request);
    if (!held) return Ok{};
    if (leading_) {
        leading_->visitors.recalled(held->dir, reading.now.age);
        leading_->watchers.tell(held->session.client, {NoticeKind::kRecall, held->dir, {}, {}});
        leading_->recalled = true;
        if (held->session.until <= reading.now.age) leading_->expired_leases.insert(held->token);
    }
    return Error(Code::Busy,
                 "a mount has not returned its lease on this directory yet; if that mount has failed, the lease ends "
                 "within 30 seconds");
}

Result<> Shard::admit(const store::Reader& rows, raft::Time now, const raft::Command& command) {
    Request request;
    if (!decodeRequest(command.body, request)) return kUndecodable;
    // The coordinator may reach a level a moment earlier, and would take a refusal for the outcome of its step.
    if (std::holds_alternative<Step>(request) && shard::levelOf(request) >= std::max(levelFor(Feature::kVolumes), now.level + 1))
        return Error(Code::Busy, "this shard has not reached the cluster's level yet");
    TRY_OK(raft::levelAllows(now, shard::levelOf(request)));
    const ShardConfig* c = config(rows);
    if (!c) return kNotFormatted;
    const Reading reading{rows, now, command.client, command.server, *c, keys_, disks_.get(), command.limits.get()};
    TRY_OK(guard(reading, request));
    TRY_OK(recallLeases(reading, request));
    return std::visit(
        [&]<class Op>(const Op& op) -> Result<> {
            TRY_OK(checkSender<Op>(command.server, command.own));
            if (leading_ && !command.own) TRY_OK(leading_->pauses.admit(reading, request));
            if constexpr (std::is_same_v<Op, ReplaceBlock>)
                if (const auto span = SpanRows::get(rows, {op.content, op.offset}); span && leading_ && disks_)
                    TRY_OK(leading_->repairs.admit(*span, *disks_, op));
            if constexpr (std::is_same_v<Op, MakeDirHere>)
                if (leading_ && leading_->writers.several(now.age))
                    return Error(Code::NotSupported,
                                 "several clients write to this shard; ask the coordinator for new directories");
            if constexpr (std::is_same_v<Op, TakeLease>)
                if (leading_ && (leading_->visitors.shared(op.dir, now.age) || leading_->writers.several(now.age)))
                    return Error(Code::Conflict, "other clients use " + show(op.dir) + " or its shard, so it is not leased");
            auto admitted = shard::admit(reading, op);
            if (!leading_ || rows.failed()) return admitted;
            if constexpr (std::is_same_v<Op, SetLock>)
                if (admitted.code() == Code::Busy) leading_->contention.note(op.inode, now.age);
            if constexpr (std::is_same_v<Op, SwapLocks>) TRY_OK(leading_->contention.admit(op, now.age));
            if constexpr (kUsesQuota<Op>) TRY_OK(admitWithinQuota(leading_->quotas, reading, op));
            if constexpr (Among<Op, SetAttr, SetContent, EditContent, CommitBatch>)
                if (admitted) return leading_->access_times.admit(reading, request);
            return admitted;
        },
        request);
}

std::optional<raft::Answer> Shard::query(const store::Reader& rows, raft::Time now, const raft::Command& command, bool last) {
    Request request;
    if (!decodeRequest(command.body, request)) return raft::Answer{kUndecodable, {}};
    const ShardConfig* c = config(rows);
    if (!c) return raft::Answer{kNotFormatted, {}};
    Crowding* const crowding = leading_ && disks_ ? &leading_->repairs.crowding() : nullptr;
    const Reading reading{rows, now, command.client, command.server, *c, keys_, disks_.get(), command.limits.get(), crowding};
    if (auto allowed = guard(reading, request); !allowed) return raft::Answer{allowed.error(), {}};
    if (auto unleased = recallLeases(reading, request); !unleased) return raft::Answer{unleased.error(), {}};
    return std::visit(
        [&]<class Op>(const Op& op) -> std::optional<raft::Answer> {
            if constexpr (std::is_same_v<Op, Watch>) {
                if (!leading_) return raft::Answer{Error(Code::Unavailable, "this server does not lead the shard"), {}};
                const auto reply = leading_->watchers.poll(command.client, op, now.age, last);
                if (!reply) return std::nullopt;
                return raft::answerOf(*reply);
            } else if constexpr (kFromMemory<Op>) {
                return raft::Answer{{}, wire::encode(leading_ ? readMemory(*leading_, reading, op) : typename Op::Reply{})};
            } else if constexpr (std::is_same_v<Op, ReadSnapshot>) {
                return readSnapshot(reading, op);
            } else if constexpr (Op::kTag < kFirstLogged) {
                auto reply = read<Op>(reading, op);
                if (leading_) noteLook(leading_->watchers, command.client, op, reply);
                if constexpr (std::is_same_v<Op, CheckTotals>)
                    if (leading_ && reply) reply->changes = leading_->changes;
                if constexpr (std::is_same_v<Op, GetRepairs>)
                    if (leading_ && reply) leading_->repairs.fill(*reply, now.age);
                if constexpr (std::is_same_v<Op, GetLock>)
                    if (leading_ && reply.code() == Code::Busy) leading_->contention.note(op.inode, now.age);
                if constexpr (std::is_same_v<Op, ListKeys>)
                    if (leading_ && reply && reply->ordering && now.has(Feature::kObjects)) leading_->unordered.insert(op.dir);
                return raft::answerOf(reply);
            } else return raft::Answer{Error(Code::Invalid, "a write is not a read"), {}};
        },
        request);
}

void Shard::apply(store::Transaction& rows, raft::Time now, const raft::Command& command, raft::Outcome& outcome) {
    const auto refuse = [&](const Error& why) { outcome.answer = raft::Answer{why, {}}; };
    Request request;
    if (!decodeRequest(command.body, request)) return refuse(kUndecodable);
    const ShardConfig* c = config(rows);
    if (!c) return refuse(kNotFormatted);
    Context ctx{rows, now, command.client, command.request, command.server, command.own, *c, keys_, outcome.late};
    ctx.limits = command.limits.get();
    // A missing inode may have been made in another volume since the leader admitted the request.
    if (auto allowed = guard(ctx.reading(), request); !allowed) return refuse(allowed.error());
    // The leader may have admitted it before the lease was granted. A client repeats its request after Locked, but the
    // coordinator would take that for the outcome of its step.
    if (leases::inTheWay(ctx.reading(), request)) {
        const Code again = std::holds_alternative<Step>(request) ? Code::Busy : Code::Locked;
        return refuse(Error(again, "another client has a lease on this directory"));
    }
    raft::Answer answer = std::visit([&](const auto& op) { return run(ctx, op); }, request);
    const bool done = answer.error.code == Code::Ok;
    if (done) snapshots::saveNames(ctx);
    // A step's refusal is remembered by its row (ops/step.cc undid the rest).
    outcome.keep = std::holds_alternative<Step>(request);
    if (!done && !outcome.keep) outcome.late.clear();
    SIM_CHECK(std::ranges::none_of(outcome.late, [](const raft::LateAnswer& late) { return late.client == ClientId{}; }));
    SIM_CHECK(!ctx.waits_for || std::ranges::count(ctx.sent, ctx.waits_for->to) > 0); // Otherwise the answer would never come.
    if (done && ctx.waits_for && command.request != RequestId{} && command.client != ClientId{}) {
        outbox::answerWhenTaken(ctx, *ctx.waits_for, std::move(answer.body));
    } else {
        outcome.answer = std::move(answer);
    }
    if (leading_ && !rows.failed()) {
        leading_->changes++;
        if (done) leading_->pauses.applied(request);
        if (done) leading_->watchers.wrote(command.client, rows);
        if (done) leading_->quotas.wrote(rows, c->shard);
        if (done && disks_) leading_->repairs.crowding().wrote(rows, *disks_);
        leading_->writers.note(command.client, now.age);
        for (ShardId to : ctx.sent) leading_->sending[to].more = true;
        const bool purged = std::holds_alternative<Purge>(request);
        if (ctx.filed || purged) leading_->earliest.reset();
        if (purged) leading_->purging = false, leading_->looked = Age{};
        if (const auto* replace = std::get_if<ReplaceBlock>(&request); replace && done && disks_)
            leading_->repairs.replaced(rows, *disks_, *replace, now.age);
    }
}

namespace {

// The restore of an older backup may have removed a shard of this number, whose ids mounts and disks still have. So an added
// shard starts from the time of day, in steps that no shard keeps up with. They wrap after 13 months, to leave most ids free.
CounterRow countersOfAddedShard(Wall now) {
    return {static_cast<u32>((now.value >> 24) % (u64{1} << 31)), (now.value >> 12) % (u64{1} << 43)};
}

} // namespace

void Shard::format(store::Transaction& rows, raft::Time now, std::string_view bytes) {
    ShardConfig c;
    if (!wire::decode(bytes, c)) return; // stays unformatted, and says so to everybody
    Config::put(rows, {}, c);
    if (c.shard.value >= c.shards) Counters::put(rows, {}, countersOfAddedShard(now.wall));
    if (c.shard != kRoot.shard()) return;
    std::vector<raft::LateAnswer> late;
    Context ctx{.rows = rows, .now = now, .server = true, .own = true, .config = c, .keys = keys_, .late = late};
    Inode root;
    root.mode = S_IFDIR | 0755;
    root.nlink = 2;
    root.atime = root.mtime = root.ctime = root.birth = now.wall;
    root.directory.emplace();
    root.directory->parent = kRoot;
    root.directory->own = root.directory->resolved = c.policy;
    inodes::store(ctx, kRoot, root);
}

// Other shards' entries name lost inodes, and clients' caches lost contents: what has such an id now must not be taken for
// them. Other shards have counted lost messages: the next ones are no repeats of those.
void Shard::recovered(store::Transaction& rows) {
    constexpr u64 kMostLost = u64{1} << 32;
    CounterRow counters = Counters::get(rows, {}).value_or(CounterRow{});
    counters.last_id = std::min(counters.last_id + kMostLost, InodeId::kMaxCounter);
    counters.last_reservation += std::min(~u32{0} - counters.last_reservation, 1u << 20);
    Counters::put(rows, {}, counters);
    const ShardConfig* c = config(rows);
    const u16 shards = c ? shardCount(rows, *c) : 0;
    for (u16 to = 0; to < shards; to++) {
        OutboxHead head = OutboxHeads::get(rows, {ShardId{to}}).value_or(OutboxHead{});
        head.last += kMostLost;
        if (ShardId{to} != c->shard) OutboxHeads::put(rows, {ShardId{to}}, head);
    }
}

void Shard::raiseNumbers(store::Transaction& rows) {
    // Lost entries may have had locks of sessions that are there yet: those clients must ask again.
    eraseRows<LockSessions>(rows, OnlyKey{});
    eraseRows<LeaseSessions>(rows, OnlyKey{}); // Batches may be lost, too.
    Raised::put(rows, {}, {Generation{Raised::get(rows, {}).value_or(RaisedRow{}).least.value + kRaisedGenerations}});
}

// --- what only a leader does ---------------------------------------------------------------------------------

void Shard::started(const store::Reader& rows, raft::Time now, raft::Leader& leader) {
    leading_.emplace();
    const u64 random = leader.random().next();
    leading_->watchers = Watchers(random);
    leading_->questions = LockQuestions(random);
    leading_->access_times = GivenAccessTimes(now.wall);
    leading_->changes = now.wall.value;
    if (config(rows)) leading_->quotas.started(rows, config_->shard);
    for (const auto& [to, head] : collectRows<OutboxHeads>(rows, OnlyKey{})) {
        PROBE("a new leader looks at what it owes another shard");
        const auto first = firstKeyIn<Outbox>(rows, to);
        leading_->sending[to.shard].sent = first ? first->number - 1 : head.last;
    }
}

void Shard::stopped() { leading_.reset(); }

void Shard::lead(const store::Reader& rows, raft::Time now, raft::Leader& leader) {
    if (!leading_) return;
    purgeWhatIsDue(rows, now, leader);
    sendOutbox(rows, now, leader);
    leading_->watchers.forgetOld(now.age);
    for (const u64 token : std::exchange(leading_->expired_leases, {})) leader.propose(net::encodeRequest(EndLeases{token}));
    for (const InodeId dir : std::exchange(leading_->unordered, {}))
        if (const auto row = Inodes::get(rows, {dir}); row && row->directory && row->directory->order == Order::kNone)
            leader.propose(net::encodeRequest(OrderDirectory{dir}));
    if (!config(rows)) return;
    leading_->quotas.report(rows, config_->shard, now.age, leader, lastToken_);
    if (!disks_) return;
    if (config_->shard == kRoot.shard()) leading_->root_scheme.report(rows, *disks_, now.age, leader, lastToken_);
    if (now.has(Feature::kVolumes) && disks_->pressure() != Pressure::kNone)
        leading_->ranks.report(rows, config_->shard, leading_->reclaim.took(), now.age, leader, lastToken_);
    if (now.has(Feature::kQuotas))
        if (auto sooner = leading_->reclaim.look(rows, *disks_, leading_->ranks, shardCount(rows, *config_), now.age))
            leader.propose(net::encodeRequest(*sooner));
    leading_->repairs.look(rows, *disks_, now.age);
    for (const BlockServiceId disk : leading_->repairs.toRetire(rows, *disks_, now.age))
        leader.propose(net::encodeRequest(RetireService{disk}));
}

void Shard::purgeWhatIsDue(const store::Reader& rows, raft::Time now, raft::Leader& leader) {
    Leading& l = *leading_;
    if (l.purging && now.age.value < l.purge_asked.value + kPurgeLost) return;
    if (!l.purging && l.looked != Age{} && now.age.value < l.looked.value + kLookEvery) return;
    l.purging = false;
    l.looked = now.age;
    if (!l.earliest) {
        const expiry::Earliest first = expiry::earliest(rows);
        if (rows.failed()) return;
        l.earliest = first;
    }
    if (!now.sure && !now.has(Feature::kEarlierWall)) return;
    if (!now.sure) now.wall = kNoRetentionEnds; // only what is due by age
    if (!l.earliest->due(now)) return;
    l.purging = true;
    l.purge_asked = now.age;
    const std::string purge = net::encodeRequest(Purge{kPurgeRows});
    if (now.sure) leader.propose(purge);
    else leader.proposeAt(now.wall, purge);
}

void Shard::deliver(const OutboxKey& key, const OutboxMessage& message, bool nothing_before, raft::Leader& leader) {
    const u64 token = ++lastToken_;
    leading_->calls.emplace(token, key);
    const u64 number = key.number | (nothing_before ? kNothingBefore : 0);
    leader.call(groupOf(key.to), net::encodeRequest(Deliver{config_->shard, number, message}), token);
}

void Shard::sendOutbox(const store::Reader& rows, raft::Time now, raft::Leader& leader) {
    if (!config(rows)) return;
    for (auto& [to, s] : leading_->sending) {
        // Perhaps a recovery there has lost those before it, which are gone here.
        if (!s.under_way.empty() && !s.first_told && now.age.value >= s.first_since.value + kFirstWaits) {
            s.first_told = true;
            const OutboxKey key{to, s.under_way.front()};
            if (const auto row = Outbox::get(rows, key)) deliver(key, row->message, true, leader);
        }
        if (!s.more || s.under_way.size() >= kWindow) continue;
        std::vector<std::pair<OutboxKey, OutboxMessage>> next;
        s.more = false;
        Outbox::scan(
            rows, ShardKey{to},
            [&](const OutboxKey& key, const OutboxRow& row) {
                const bool alone = s.under_way.empty() && next.empty();
                const bool gap =
                    key.number != (next.empty() ? s.sent : next.back().first.number) + 1; // a recovery's: not before the others
                s.more = s.under_way.size() + next.size() == kWindow || (gap && !alone);
                if (!s.more) next.emplace_back(key, row.message);
                return !s.more;
            },
            OutboxKey{to, s.sent + 1});
        for (const auto& [key, message] : next) {
            const bool first = s.under_way.empty();
            if (first) {
                s.first_since = now.age;
                s.first_told = true;
            }
            s.sent = key.number;
            s.under_way.push_back(key.number);
            deliver(key, message, first, leader);
        }
    }
}

void Shard::heard(const store::Reader&, raft::Time now, u64 token, const Result<std::string>& reply, raft::Leader& leader) {
    if (!leading_) return;
    leading_->quotas.heard(token, reply, now.age);
    leading_->ranks.heard(token, reply, now.age);
    leading_->root_scheme.heard(token, now.age);
    auto call = leading_->calls.find(token);
    if (call == leading_->calls.end()) return;
    const OutboxKey key = call->second;
    leading_->calls.erase(call);
    Sending& s = leading_->sending[key.to];
    const auto at = std::lower_bound(s.under_way.begin(), s.under_way.end(), key.number);
    if (at == s.under_way.end() || *at != key.number) return; // by an earlier call
    if (!reply) {                                             // unexpected: everything from here on again, at the next look
        s.under_way.erase(at, s.under_way.end());
        s.heard.erase(s.heard.lower_bound(key.number), s.heard.end());
        s.sent = key.number - 1;
        s.more = true;
        return;
    }
    s.heard.insert(key.number);
    u64 taken = 0;
    while (!s.under_way.empty() && s.heard.erase(s.under_way.front()) > 0) {
        taken = s.under_way.front();
        s.under_way.pop_front();
    }
    if (taken == 0) return;
    s.first_since = now.age;
    s.first_told = false;
    leader.propose(net::encodeRequest(Delivered{key.to, taken}));
}

} // namespace skua::shard
