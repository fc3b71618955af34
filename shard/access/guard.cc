#include "shard/access/guard.h"

#include "core/base/probe.h"
#include "core/data/receipt.h"
#include "shard/names/policy.h"

namespace skua::shard {

namespace {

using net::Right;

bool sameQuota(const Policy& a, const Policy& b) {
    return a.quota_bytes == b.quota_bytes && a.quota_entries == b.quota_entries && a.quota_root == b.quota_root;
}

Error foreign(InodeId id) {
    PROBE("a confined key names an inode of another volume, or a missing one");
    return noInode(id);
}

class Rules {
public:
    explicit Rules(const Reading& r) : r_(r), limits_(*r.limits) {}

    template <class Variant>
    Result<> check(Variant& request) {
        const auto one = [this](auto& op) -> Result<> {
            TRY_OK(squash(limits_, op));
            return (*this)(op);
        };
        return std::visit(one, request);
    }

    // --- reads. What they name must exist, or the client would be watching it when it is made in another volume ---

    Result<> operator()(const Among<Lookup, ReadDir, GetParent, Versions, ListPast, GetPolicy, ListKeys> auto& op) {
        return own(op.dir);
    }
    Result<> operator()(
        const Among<Open, ReadLink, GetXattr, ListXattr, PastContents, OpenPast, AskHolders, OpenPath, GetVolumeOf> auto& op) {
        return own(op.inode);
    }
    Result<> operator()(const OpenNamed& op) {
        if (own(op.dir) && own(op.inode)) return Ok{};
        return Error(Code::Stale, "the name " + op.name.substr(0, 120) + " no longer refers to this file");
    }
    Result<> operator()(const LeasedNames& op) {
        if (own(op.dir)) return Ok{};
        return Error(Code::LockLost, "this session has no lease on " + show(op.dir));
    }
    Result<> operator()(GetAttr& op) {
        std::ranges::replace_if(op.inodes, [this](InodeId id) { return !own(id); }, InodeId{});
        return Ok{};
    }
    Result<> operator()(const Spans& op) {
        if (op.limit == 0 && isReserved(op.content, op.range)) return Ok{};
        return own(op.content);
    }
    // A missing content has no patches, and no content has the number 0.
    Result<> operator()(GetPatched& op) {
        if (!own(op.content)) op.content = ContentId::make(0, op.content.shard());
        return Ok{};
    }
    Result<> operator()(GetLock& op) {
        op.wanted.client = limits_.idOf(op.wanted.client);
        return own(op.inode);
    }
    // A quota above the volume is enforced, but this key sees an empty one: that of an id which is never given.
    Result<> operator()(GetQuota& op) {
        if (!own(op.root)) op.root = InodeId::make(InodeType::kSpecial, 0, r_.config.shard);
        return Ok{};
    }
    Result<> operator()(GetClaims& op) {
        op.but = limits_.idOf(op.but);
        return Ok{};
    }
    // These are about the sender's own volume or sessions, or about totals.
    Result<> operator()(const Among<Usage, GetWaiting, Watch, PeekNotices, HolderAnswers, KeepLocks> auto&) { return Ok{}; }
    // An upload is found only by keys with the same top directory as the one that began it.
    Result<> operator()(const Among<GetUpload, ListUploads> auto&) { return Ok{}; }
    Result<> operator()(const Among<ReadSnapshot, GetSnapshots, DiffSnapshots> auto& op) {
        return op.volume == limits_.volume ? Ok{} : limits_.needAllVolumes();
    }
    // Clients send an empty one to learn the shard's level.
    Result<> operator()(const CountUncommitted& op) { return op.blocks.empty() ? Ok{} : limits_.needAllVolumes(); }
    Result<> operator()(const Among<Check, CheckTotals, Endangered, GetRepairs, GetMoves, GetVolumes> auto&) {
        return limits_.needAllVolumes();
    }

    // --- what a read-only key may log ---

    Result<> operator()(Hold& op) {
        if (op.release) return Ok{};
        // A hold on a directory keeps others from removing it.
        std::erase_if(op.inodes, [this](InodeId id) { return !own(id) || (id.isDirectory() && !limits_.has(Right::kWrite)); });
        std::erase_if(op.contents, [this](ContentId id) { return !own(id); });
        return Ok{};
    }
    Result<> operator()(ReportBad& op) {
        std::erase_if(op.blocks, [this](const BlockId& block) { return !own(block.content); });
        return Ok{};
    }
    Result<> operator()(const SetLock& op) {
        if (op.lock.type == LockType::kExclusive) TRY_OK(write());
        return own(op.inode);
    }
    Result<> operator()(const SwapLocks& op) {
        if (std::ranges::count(op.locks, LockType::kExclusive, &FileLock::type) > 0) TRY_OK(write());
        return own(op.inode);
    }

    // --- writes ---

    // These use only reservations, sessions and claims, which belong to the sender's client id.
    Result<> operator()(
        const Among<ReserveIds, KeepReservation, GetWriteKey, StageSpans, AbandonBlocks, EndLeases, ClaimSpace> auto&) {
        return write();
    }
    Result<> operator()(const Among<AddPart, AbortUpload> auto&) { return write(); } // see GetUpload
    Result<> operator()(
        const Among<Unlink, RemoveDirHere, Undelete, TakeLease, ReturnLease, BeginUpload, FinishUpload> auto& op) {
        return change(op.dir);
    }
    Result<> operator()(
        const Among<SetAttr, SetXattr, RemoveXattr, SetContent, EditContent, RestoreContent, FoldContent> auto& op) {
        return change(op.inode);
    }
    // The reservation vouches for the new id. But the lease on a directory of that id would be recalled before.
    Result<> operator()(const Among<CommitFile, MakeNode, Symlink, MakeDirHere> auto& op) {
        if (op.inode.isDirectory()) TRY_OK(change(op.inode));
        return change(op.dir);
    }
    Result<> operator()(const RenameHere& op) {
        TRY_OK(change(op.from_dir));
        TRY_OK(change(op.to_dir));
        return op.moved.isDirectory() ? change(op.moved) : Ok{};
    }
    Result<> operator()(const LinkHere& op) {
        TRY_OK(change(op.dir));
        return change(op.inode);
    }
    // A decision may name what an earlier one makes, which is then in a directory of this volume.
    Result<> operator()(CommitBatch& op) {
        TRY_OK(write());
        for (Decision& decision : op.decisions) TRY_OK(check(decision.action));
        return Ok{};
    }

    // --- further rights ---

    Result<> operator()(const PurgeNow& op) {
        TRY_OK(limits_.need(Right::kPurge));
        return change(op.inode);
    }
    // Who may set quotas may tell the directories below, too.
    Result<> operator()(const SetPolicy& op) {
        if (!limits_.has(Right::kQuota)) TRY_OK(limits_.need(Right::kPolicy));
        TRY_OK(change(op.dir));
        const auto row = Inodes::get(r_.rows, {op.dir});
        if (!row || !row->directory) return Ok{};
        const SetPolicy set = keepingCommit(op, row->directory->own, row->directory->resolved);
        TRY_OK(mayChange(row->directory->own, set.own.value_or(row->directory->own)));
        // Only a directory's own limits count. New directories have copied those of their parent, and clients clear them.
        Policy resolved = inherit(set.resolved, r_.config.policy);
        resolved.quota_bytes = row->directory->resolved.quota_bytes;
        resolved.quota_entries = row->directory->resolved.quota_entries;
        return mayChange(row->directory->resolved, resolved);
    }
    Result<> operator()(const JoinQuota&) {
        TRY_OK(limits_.need(Right::kQuota));
        return limits_.needAllVolumes();
    }

    // Shard::clientsMayAsk has refused these already.
    Result<> operator()(
        const Among<Fate, ServiceContents, FindGarbage, TakeGarbage, TakeRepairs, TakeMoves, OfferBlocks, AdoptBlocks,
                    ReplaceBlock, DoneGarbage, RetireService, Deliver, Step, Purge, Delivered, ReportQuota, FreeSooner,
                    SetShardCount, RankVolumes, OrderDirectory, Freeze, Cut, DropSnapshot, RecordParity> auto&) {
        return net::needsClusterKey();
    }

private:
    Result<> write() const { return limits_.need(Right::kWrite); }

    Result<> own(InodeId id) const {
        if (!limits_.confined()) return Ok{};
        const auto row = Inodes::get(r_.rows, {id});
        if (row && row->volume == limits_.volume) return Ok{};
        return foreign(id);
    }
    Result<> own(ContentId id) const {
        if (!limits_.confined()) return Ok{};
        const auto row = ContentVolumes::get(r_.rows, {id});
        if (row && row->volume == limits_.volume) return Ok{};
        return Error(Code::Stale, "this content has no spans, or not any more: open the file again");
    }
    // The operation itself deals with an inode that is missing, or in another shard.
    Result<> change(InodeId id) {
        TRY_OK(write());
        if (!limits_.confined() || id == lastOwn_) return Ok{};
        const auto row = Inodes::get(r_.rows, {id});
        if (row && row->volume != limits_.volume) return foreign(id);
        lastOwn_ = id;
        return Ok{};
    }
    bool isReserved(ContentId content, const OwnRange& range) const {
        if (content.counter() < range.first || content.counter() - range.first >= range.count) return false;
        return r_.keys.any([&](const net::Generation& one) {
            const Mac right = rangeKeyOf(one.readKeyKey(), content.shard(), range.first, range.count, limits_.volume);
            return equalConstantTime(right, range.key);
        });
    }
    Result<> mayChange(const Policy& from, Policy to) const {
        if (!sameQuota(from, to)) TRY_OK(limits_.need(Right::kQuota));
        to.quota_bytes = from.quota_bytes;
        to.quota_entries = from.quota_entries;
        to.quota_root = from.quota_root;
        return to == from ? Ok{} : limits_.need(Right::kPolicy);
    }

    const Reading& r_;
    const net::Limits& limits_;
    InodeId lastOwn_; // a batch names the same directory many times
};

} // namespace

Result<> guard(const Reading& r, Request& request) {
    if (!r.limits) return Ok{};
    return Rules(r).check(request);
}

// These steps are the first to use an id of the client's request. Later steps use those ids, or ids that the entries have.
Result<> guard(const store::Reader& rows, const Step& step) {
    InodeId named;
    if (const auto* lock = std::get_if<LockEntry>(&step.action)) named = lock->dir;
    if (const auto* lock = std::get_if<LockPast>(&step.action)) named = lock->dir;
    if (const auto* link = std::get_if<AddLink>(&step.action)) named = link->inode;
    if (step.confined_to.none() || named.none()) return Ok{};
    const auto row = Inodes::get(rows, {named});
    if (row && row->volume == step.confined_to) return Ok{};
    return foreign(named);
}

} // namespace skua::shard
