// The part of Metadata that makes, moves and removes names, and looks into their past.
#include "core/data/names.h"
#include <algorithm>
#include "client/meta/metadata.h"

namespace skua::client {

Task<Result<>> Metadata::checkNamed(InodeId dir, std::string name, InodeId inode) {
    if (isAlias(inode)) co_return Ok{};
    shard::Lookup request{dir, name};
    auto there = co_await leases_.query(groupOf(dir.shard()), request);
    if (there ? there->inode != inode : there.code() == Code::NotFound)
        co_return Error(Code::Stale, "the name " + name.substr(0, 120) + " no longer refers to this file");
    if (!there) co_return there.error();
    co_return Ok{};
}

Task<> Metadata::checkInto(InodeId dir, std::string name, InodeId inode, Result<>& result) {
    result = co_await checkNamed(dir, std::move(name), inode);
    co_return Ok{};
}

Task<Result<shard::Open::Reply>> Metadata::openNamed(InodeId dir, std::string name, InodeId inode, Known known) {
    if (isAlias(inode)) co_return co_await open(inode, known);
    if (dir.shard() == inode.shard()) {
        shard::OpenNamed request{dir, name, inode, known};
        auto reply = co_await leases_.query(groupOf(dir.shard()), request);
        if (reply.code() != Code::Invalid) co_return reply;
        // A server of an earlier release does not know this request.
    }
    Result<> named = Ok{};
    TaskGroup meanwhile;
    meanwhile.spawn(checkInto(dir, std::move(name), inode, named));
    auto reply = co_await open(inode, known);
    (void)co_await meanwhile.all();
    if (!named) co_return named.error();
    co_return reply;
}

template <class R>
Task<Result<Attributes>> Metadata::makeHere(R request, InodeType type) {
    const ShardId shard = request.dir.shard();
    for (int attempt = 0;; attempt++) {
        CO_TRY(const NewId id, co_await reservations_.take(shard));
        request.reservation = id.reservation();
        request.inode = InodeId::make(type, id.counter | (type == InodeType::kDirectory ? InodeId::kByShard : 0), shard);
        auto reply = co_await leases_.mutate(groupOf(shard), request);
        if (reply) co_return reply->attributes;
        if (reply.code() != Code::Expired || attempt > 0) co_return reply.error();
        reservations_.drop(shard, id.reservation());
    }
}

Task<Result<Attributes>> Metadata::mkdir(InodeId dir, std::string name, u32 mode, Owner owner, shard::DirectoryTraits traits) {
    CO_TRY_OK(checkName(name));
    if (leases_.holdsNew(dir) || (dir != root() && features_.has(Feature::kShardDirectories) && spread_.stays(dir))) {
        const shard::MakeDirHere here{dir, name, {}, {}, mode & 07777, owner.uid, owner.gid, 0, traits};
        auto made = co_await makeHere(here, InodeType::kDirectory);
        if (made && policies_.contains(dir.value) && policies_.size() < kMostPolicies)
            policies_[made->inode.value] = policies_[dir.value]; // it inherits everything
        if (made || made.code() != Code::NotSupported) co_return made;
    }
    // The coordinator knows nothing of quotas.
    const auto policy = co_await policyOf(dir);
    if (policy.code() == Code::Unavailable) co_return policy.error();
    const InodeId quota = policy ? policy->quota_root : InodeId{};
    const shard::Amount one{0, 1};
    CO_TRY_OK(co_await quotas_.check(quota, one));
    quotas_.used(quota, one);
    cdc::MakeDir request{dir, name, mode & 07777, owner.uid, owner.gid, traits};
    CO_TRY(auto reply, co_await leases_.mutate(kCoordinatorGroup, request));
    co_return reply.made;
}

Task<Result<>> Metadata::rmdir(InodeId dir, std::string name, Remover remover, std::optional<shard::Xattr> if_unused) {
    CO_TRY_OK(checkName(name));
    if (remover.process != 0 && !features_.has(Feature::kRemovers)) remover = {};
    if (features_.has(Feature::kShardDirectories)) {
        shard::RemoveDirHere here{dir, name, remover, if_unused};
        auto removed = co_await leases_.mutate(groupOf(dir.shard()), here);
        if (removed) co_return Ok{};
        if (removed.code() != Code::NotSupported) co_return removed.error();
    }
    cdc::RemoveDir request{dir, name, remover, if_unused};
    CO_TRY_OK(co_await leases_.mutate(kCoordinatorGroup, request));
    co_return Ok{};
}

Task<Result<shard::Unlink::Reply>> Metadata::unlinkEntry(InodeId dir, std::string name, InodeId expected, bool hold,
                                                         Remover remover, Known version) {
    CO_TRY_OK(checkName(name));
    // A client without leases need not know the level: it tries, because a refusal costs it no batch.
    const bool accepted = leases_.any() ? features_.has(Feature::kRemovers) : removersRefused_ == 0;
    if (!accepted) remover = {};
    if (removersRefused_ > 0) removersRefused_--;
    shard::Unlink request{dir, name, expected, hold, remover, version};
    auto reply = co_await leases_.mutate(groupOf(dir.shard()), request);
    if ((reply.code() == Code::NotSupported || reply.code() == Code::Invalid) && remover.process != 0) {
        constexpr u32 kTryAgainAfter = 1'000;
        const bool older = reply.code() == Code::NotSupported; // Invalid may also be about the name
        request.remover = {};
        reply = co_await leases_.mutate(groupOf(dir.shard()), request);
        if (older || reply) removersRefused_ = kTryAgainAfter;
    }
    co_return reply;
}

Task<Result<InodeId>> Metadata::unlink(InodeId dir, std::string name, InodeId expected, bool hold) {
    CO_TRY(auto reply, co_await unlinkEntry(dir, name, expected, hold));
    co_return reply.inode;
}

// The change time of what got another name, where the inode lives in a shard that had no part in it. The names are changed
// already, so an error here is not one of theirs.
Task<> Metadata::touchMoved(InodeId moved) {
    shard::SetAttr nothing;
    nothing.inode = moved;
    (void)co_await leases_.mutate(groupOf(moved.shard()), nothing);
    co_return Ok{};
}

Task<Result<InodeId>> Metadata::rename(InodeId from_dir, std::string from_name, InodeId to_dir, std::string to_name,
                                       InodeId moved, RenameFlags flags) {
    CO_TRY_OK(checkName(from_name));
    CO_TRY_OK(checkName(to_name));
    if (flags.exchange) {
        CO_TRY(Entry a, co_await lookup(from_dir, from_name));
        CO_TRY(Entry b, co_await lookup(to_dir, to_name));
        cdc::Exchange request{from_dir, from_name, to_dir, to_name, a.inode, b.inode};
        CO_TRY_OK(co_await leases_.mutate(kCoordinatorGroup, request));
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
        CO_TRY(auto there, co_await leases_.query(groupOf(from_dir.shard()), ask));
        moved = there.inode;
    }
    const bool same_dir = from_dir == to_dir;
    if (from_dir.shard() == to_dir.shard() && (same_dir || !moved.isDirectory())) {
        shard::RenameHere request{from_dir, from_name, to_dir, to_name, moved, flags.no_replace, flags.hold};
        auto reply = co_await leases_.mutate(groupOf(from_dir.shard()), request);
        if (reply && moved.shard() != from_dir.shard()) co_await touchMoved(moved);
        if (reply) co_return reply->replaced;
        if (reply.code() != Code::NotSupported) co_return reply.error();
    }
    if (flags.hold) {
        // The coordinator does not know who has what open.
        shard::Lookup ask{to_dir, to_name};
        auto there = co_await leases_.query(groupOf(to_dir.shard()), ask);
        if (there && !there->inode.isDirectory()) (void)co_await hold(there->inode);
    }
    // The coordinator moves one directory at a time. A read recalls the lease first, so that other moves do not wait for that.
    const bool maybe_leased =
        moved.isDirectory() && ((moved.counter() & InodeId::kByShard) || features_.has(Feature::kTakenLeases));
    if (maybe_leased) (void)co_await getPolicy(moved);
    cdc::Rename request{from_dir, from_name, to_dir, to_name, moved, flags.no_replace};
    CO_TRY(auto reply, co_await leases_.mutate(kCoordinatorGroup, request));
    if (moved.shard() != to_dir.shard() && (same_dir || !moved.isDirectory())) co_await touchMoved(moved);
    co_return reply.replaced;
}

Task<Result<Attributes>> Metadata::link(InodeId inode, InodeId dir, std::string name) {
    CO_TRY_OK(checkName(name));
    if (inode.isDirectory()) co_return Error(Code::NotPermitted, "directories have one name");
    if (inode.shard() == dir.shard()) {
        shard::LinkHere request{inode, dir, name};
        CO_TRY(auto reply, co_await leases_.mutate(groupOf(dir.shard()), request));
        co_return reply.attributes;
    }
    cdc::Link request{inode, dir, name};
    CO_TRY_OK(co_await leases_.mutate(kCoordinatorGroup, request));
    auto now = co_await getAttr(inode);
    // Unavailable would say that nothing has happened.
    if (!now)
        co_return Error(Code::OutcomeUnknown,
                        "the link was made, but the file's attributes cannot be read: " + now.error().message());
    co_return now;
}

Task<Result<Attributes>> Metadata::symlink(InodeId dir, std::string name, std::string target, Owner owner) {
    CO_TRY_OK(checkName(name));
    if (target.empty()) co_return Error(Code::NotFound, "a symlink's target is empty");
    if (target.size() > kMaxTarget) co_return Error(Code::NameTooLong, "a symlink's target has at most 4,095 bytes");
    const shard::Symlink request{dir, name, {}, {}, target, owner.uid, owner.gid};
    co_return co_await makeHere(request, InodeType::kSpecial);
}

Task<Result<Attributes>> Metadata::makeNode(InodeId dir, std::string name, u32 mode, u64 device, Owner owner) {
    CO_TRY_OK(checkName(name));
    const shard::MakeNode request{dir, name, {}, {}, mode, device, owner.uid, owner.gid};
    co_return co_await makeHere(request, InodeType::kSpecial);
}

// --- the past -----------------------------------------------------------------------------------------------

Task<Result<std::vector<Version>>> Metadata::versions(InodeId dir, std::string name) {
    CO_TRY_OK(checkName(name));
    shard::Versions request{dir, name};
    CO_TRY(auto past, co_await leases_.query(groupOf(dir.shard()), request));
    std::vector<Version> all;
    std::vector<InodeId> files;
    for (auto& e : past.entries) {
        if (!e.attributes) {
            const auto elsewhere = co_await getAttr(e.inode);
            if (elsewhere) e.attributes = *elsewhere;
        }
        const Attributes had = e.attributes.value_or(Attributes());
        all.push_back({Version::Kind::kEntry, e.name, e.inode, e.until, e.purge, had.mtime, had.size, e.inode.isDirectory()});
        if (e.inode.isFile()) files.push_back(e.inode);
    }
    shard::Lookup now{dir, name};
    auto current = co_await leases_.query(groupOf(dir.shard()), now);
    if (!current && current.code() != Code::NotFound) co_return current.error();
    if (current && current->inode.isFile()) files.push_back(current->inode);
    std::sort(files.begin(), files.end());
    files.erase(std::unique(files.begin(), files.end()), files.end());
    for (InodeId file : files) {
        shard::PastContents ask{file};
        auto contents = co_await leases_.query(groupOf(file.shard()), ask);
        if (contents.code() == Code::NotFound) continue;
        if (!contents) co_return contents.error();
        for (auto& c : contents->contents)
            all.push_back({Version::Kind::kContent, name, file, c.until, c.purge, c.mtime, c.size});
    }
    std::sort(all.begin(), all.end(), [](const Version& a, const Version& b) { return b.until < a.until; });
    co_return all;
}

Task<Result<std::vector<shard::PastEntry>>> Metadata::listPast(InodeId dir) {
    std::vector<shard::PastEntry> all;
    shard::ListPast request;
    request.dir = dir;
    request.limit = 1024;
    for (;;) {
        CO_TRY(auto some, co_await leases_.query(groupOf(dir.shard()), request));
        if (!some.entries.empty()) {
            request.after_name = some.entries.back().name;
            request.after_until = some.entries.back().until;
        }
        const bool end = some.end || some.entries.empty();
        for (auto& e : some.entries) all.push_back(std::move(e));
        if (end) co_return all;
    }
}

Task<Result<InodeId>> Metadata::undelete(InodeId dir, std::string name, Wall until, InodeId inode, InodeId to_dir,
                                         std::string to_name) {
    CO_TRY_OK(checkName(name));
    CO_TRY_OK(checkName(to_name));
    if (inode.isDirectory()) {
        cdc::UndeleteDir request{dir, name, until, inode, to_dir, to_name};
        CO_TRY_OK(co_await leases_.mutate(kCoordinatorGroup, request));
        co_return inode;
    }
    if (dir != to_dir) co_return Error(Code::NotSupported, "a file comes back in the directory where it was; move it afterwards");
    shard::Undelete request{dir, name, until, to_name};
    CO_TRY(auto reply, co_await leases_.mutate(groupOf(dir.shard()), request));
    co_return reply.inode;
}

Task<Result<Attributes>> Metadata::restoreContent(InodeId inode, Wall until, InodeId dir) {
    shard::RestoreContent request{inode, until};
    CO_TRY(const NewId any, co_await reservations_.take(inode.shard()));
    CO_TRY(request.kept, co_await keptAsIn(dir, any.from));
    CO_TRY(auto reply, co_await leases_.mutate(groupOf(inode.shard()), request));
    co_return reply.attributes;
}

Task<Result<>> Metadata::purgeEntry(InodeId dir, std::string name, Wall until) {
    CO_TRY_OK(checkName(name));
    shard::PurgeNow request{dir, name, until};
    CO_TRY_OK(co_await leases_.mutate(groupOf(dir.shard()), request));
    co_return Ok{};
}

Task<Result<>> Metadata::purgeContent(InodeId inode, Wall until) {
    shard::PurgeNow request{inode, "", until};
    CO_TRY_OK(co_await leases_.mutate(groupOf(inode.shard()), request));
    co_return Ok{};
}

} // namespace skua::client
