#include "client/meta/name_requests.h"

#include "cdc/messages.h"
#include "core/data/names.h"

namespace skua::client {

template <class R>
Task<Result<Attributes>> NameRequests::makeHere(R request, InodeType type) {
    const ShardId shard = request.dir.shard();
    for (int attempt = 0;; attempt++) {
        CO_TRY(const NewId id, co_await uses_.reservations.take(shard));
        request.reservation = id.reservation();
        request.inode = InodeId::make(type, id.counter | (type == InodeType::kDirectory ? InodeId::kByShard : 0), shard);
        auto reply = co_await uses_.leases.mutate(groupOf(shard), request);
        if (reply) co_return reply->attributes;
        if (reply.code() != Code::Expired || attempt > 0) co_return reply.error();
        uses_.reservations.drop(shard, id.reservation());
    }
}

Task<Result<Attributes>> NameRequests::mkdir(InodeId dir, std::string name, u32 mode, Owner owner,
                                             shard::DirectoryTraits traits) {
    CO_TRY_OK(checkName(name));
    if (uses_.leases.holdsNew(dir) ||
        (dir != uses_.leases.root() && uses_.features.has(Feature::kShardDirectories) && uses_.spread.stays(dir))) {
        const shard::MakeDirHere here{dir, name, {}, {}, mode & 07777, owner.uid, owner.gid, 0, traits};
        auto made = co_await makeHere(here, InodeType::kDirectory);
        if (made) uses_.policies.inherit(made->inode, dir);
        if (made || made.code() != Code::NotSupported) co_return made;
    }
    // The coordinator knows nothing of quotas.
    const auto policy = co_await uses_.policies.of(dir);
    if (policy.code() == Code::Unavailable) co_return policy.error();
    const InodeId quota = policy ? policy->quota_root : InodeId{};
    const shard::Amount one{0, 1};
    CO_TRY_OK(co_await uses_.quotas.check(quota, one));
    uses_.quotas.used(quota, one);
    cdc::MakeDir request{dir, name, mode & 07777, owner.uid, owner.gid, traits};
    CO_TRY(auto reply, co_await uses_.leases.mutate(kCoordinatorGroup, request));
    co_return reply.made;
}

Task<Result<>> NameRequests::rmdir(InodeId dir, std::string name, Remover remover, std::optional<shard::Xattr> if_unused) {
    CO_TRY_OK(checkName(name));
    if (remover.process != 0 && !uses_.features.has(Feature::kRemovers)) remover = {};
    if (uses_.features.has(Feature::kShardDirectories)) {
        shard::RemoveDirHere here{dir, name, remover, if_unused};
        auto removed = co_await uses_.leases.mutate(groupOf(dir.shard()), here);
        if (removed) co_return Ok{};
        if (removed.code() != Code::NotSupported) co_return removed.error();
    }
    cdc::RemoveDir request{dir, name, remover, if_unused};
    CO_TRY_OK(co_await uses_.leases.mutate(kCoordinatorGroup, request));
    co_return Ok{};
}

Task<Result<shard::Unlink::Reply>> NameRequests::unlink(InodeId dir, std::string name, InodeId expected, bool hold,
                                                        Remover remover, KnownContent version) {
    CO_TRY_OK(checkName(name));
    // A client without leases need not know the level: it tries, because a refusal costs it no batch.
    if (uses_.leases.any() ? !uses_.features.has(Feature::kRemovers) : uses_.features.lacks(Feature::kRemovers)) remover = {};
    shard::Unlink request{dir, name, expected, hold, remover, version};
    auto reply = co_await uses_.leases.mutate(groupOf(dir.shard()), request);
    if ((reply.code() == Code::NotSupported || reply.code() == Code::Invalid) && remover.process != 0) {
        const bool older = reply.code() == Code::NotSupported; // Invalid may also be about the name.
        request.remover = {};
        reply = co_await uses_.leases.mutate(groupOf(dir.shard()), request);
        if (older || reply) uses_.features.refused(Feature::kRemovers);
    }
    co_return reply;
}

// The change time of what got another name, where the inode lives in a shard that had no part in it. The names are changed
// already, so an error here is not one of theirs.
Task<> NameRequests::touchMoved(InodeId moved) {
    shard::SetAttr nothing;
    nothing.inode = moved;
    (void)co_await uses_.leases.mutate(groupOf(moved.shard()), nothing);
}

Task<Result<InodeId>> NameRequests::rename(InodeId from_dir, std::string from_name, InodeId to_dir, std::string to_name,
                                           InodeId moved, RenameFlags flags) {
    CO_TRY_OK(checkName(from_name));
    CO_TRY_OK(checkName(to_name));
    if (flags.exchange) {
        CO_TRY(Entry a, co_await uses_.inodes.lookup(from_dir, from_name));
        CO_TRY(Entry b, co_await uses_.inodes.lookup(to_dir, to_name));
        cdc::Exchange request{from_dir, from_name, to_dir, to_name, a.inode, b.inode};
        CO_TRY_OK(co_await uses_.leases.mutate(kCoordinatorGroup, request));
        // The shard of a directory touches what it now names, and a directory's own shard when it gets another parent.
        const auto untouched = [&](InodeId inode, InodeId now_in) {
            return inode.shard() != now_in.shard() && !(inode.isDirectory() && from_dir != to_dir);
        };
        if (untouched(a.inode, to_dir)) co_await touchMoved(a.inode);
        if (untouched(b.inode, from_dir)) co_await touchMoved(b.inode);
        co_return InodeId{};
    }
    if (moved.none()) {
        shard::Lookup ask{from_dir, from_name};
        CO_TRY(auto there, co_await uses_.leases.query(groupOf(from_dir.shard()), ask));
        moved = there.inode;
    }
    const bool same_dir = from_dir == to_dir;
    if (from_dir.shard() == to_dir.shard() && (same_dir || !moved.isDirectory())) {
        shard::RenameHere request{from_dir, from_name, to_dir, to_name, moved, flags.no_replace, flags.hold};
        auto reply = co_await uses_.leases.mutate(groupOf(from_dir.shard()), request);
        if (reply && moved.shard() != from_dir.shard()) co_await touchMoved(moved);
        if (reply) co_return reply->replaced;
        if (reply.code() != Code::NotSupported) co_return reply.error();
    }
    if (flags.hold) {
        // The coordinator does not know who has what open.
        shard::Lookup ask{to_dir, to_name};
        auto there = co_await uses_.leases.query(groupOf(to_dir.shard()), ask);
        if (there && !there->inode.isDirectory()) (void)co_await uses_.inodes.hold(there->inode);
    }
    // The coordinator moves one directory at a time. A read recalls the lease first, so that other moves do not wait for that.
    const bool maybe_leased =
        moved.isDirectory() && ((moved.counter() & InodeId::kByShard) || uses_.features.has(Feature::kTakenLeases));
    if (maybe_leased) (void)co_await uses_.policies.stored(moved);
    cdc::Rename request{from_dir, from_name, to_dir, to_name, moved, flags.no_replace};
    CO_TRY(auto reply, co_await uses_.leases.mutate(kCoordinatorGroup, request));
    if (moved.shard() != to_dir.shard() && (same_dir || !moved.isDirectory())) co_await touchMoved(moved);
    co_return reply.replaced;
}

Task<Result<Attributes>> NameRequests::link(InodeId inode, InodeId dir, std::string name) {
    CO_TRY_OK(checkName(name));
    if (inode.isDirectory()) co_return Error(Code::NotPermitted, "directories have one name");
    if (inode.shard() == dir.shard()) {
        shard::LinkHere request{inode, dir, name};
        CO_TRY(auto reply, co_await uses_.leases.mutate(groupOf(dir.shard()), request));
        co_return reply.attributes;
    }
    cdc::Link request{inode, dir, name};
    CO_TRY_OK(co_await uses_.leases.mutate(kCoordinatorGroup, request));
    auto now = co_await uses_.inodes.getAttr(inode);
    // Unavailable would say that nothing has happened.
    if (!now)
        co_return Error(Code::OutcomeUnknown,
                        "the link was made, but the file's attributes cannot be read: " + now.error().message());
    co_return now;
}

Task<Result<Attributes>> NameRequests::symlink(InodeId dir, std::string name, std::string target, Owner owner) {
    CO_TRY_OK(checkName(name));
    if (target.empty()) co_return Error(Code::NotFound, "a symlink's target is empty");
    if (target.size() > kMaxTarget) co_return Error(Code::NameTooLong, "a symlink's target has at most 4,095 bytes");
    const shard::Symlink request{dir, name, {}, {}, target, owner.uid, owner.gid};
    co_return co_await makeHere(request, InodeType::kSpecial);
}

Task<Result<Attributes>> NameRequests::makeNode(InodeId dir, std::string name, u32 mode, u64 device, Owner owner) {
    CO_TRY_OK(checkName(name));
    const shard::MakeNode request{dir, name, {}, {}, mode, device, owner.uid, owner.gid};
    co_return co_await makeHere(request, InodeType::kSpecial);
}

} // namespace skua::client
