// Metadata: typed calls on shards and the coordinator, exactly once each (core/net/group_caller.h).
//
// Decides who is asked: the shard of an id, or the coordinator for what touches two directories. Errors are
// those of the server, or Unavailable / OutcomeUnknown after the caller's limits. Names are checked here
// first. Paths are files.h's business.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>
#include "cdc/messages.h"
#include "client/map/cluster.h"
#include "client/meta/features.h"
#include "client/meta/file_locks.h"
#include "client/meta/leases.h"
#include "client/meta/quotas.h"
#include "client/meta/reservations.h"
#include "client/meta/spread.h"
#include "shard/messages.h"

namespace skua::client {

struct Owner {
    u32 uid = 0, gid = 0;
};

inline const Remover kUnknownRemover;
inline const shard::DirectoryTraits kNoTraits;

struct Entry {
    InodeId inode;
    Wall edge; // when the name came to name it
    Attributes attributes;
};
struct RenameFlags {
    bool no_replace = false;
    bool exchange = false;
    bool hold = false; // the replaced one is open here
};
// One thing that a name was, or that a file contained.
struct Version {
    enum class Kind : u8 { kEntry, kContent } kind{};
    std::string name;
    InodeId inode; // of the entry, or the file that has the content
    Wall until, purge, mtime;
    u64 size = 0;
    bool directory = false;
};

class Metadata {
public:
    Metadata(Clock& clock, net::Transport& transport, Cluster& cluster, ClientId client, Random random, net::CallerLimits limits);
    net::GroupCaller& caller() { return caller_; }
    Reservations& reservations() { return reservations_; }
    Watches& watches() { return watches_; }
    Leases& leases() { return leases_; }
    Snapshots& snapshots() { return snapshots_; }
    FileLocks& locks() { return locks_; }
    Quotas& quotas() { return quotas_; }
    Features& features() { return features_; }
    Spread& spread() { return spread_; }
    // Of this client's key; null: it has none. They are set before the first request about files.
    const net::LimitsPtr& limits() const { return limits_; }
    void setLimits(net::LimitsPtr limits);
    // The directory that this client calls "/".
    InodeId root() const { return limits_ && limits_->confined() ? limits_->volume : kRoot; }
    // Stands for this process of the client's machine in past versions.
    Remover remover(u32 pid, std::string program) const { return {salt_ ^ pid, std::move(program)}; }

    // --- reads -----------------------------------------------------------------------------------------
    // `.snapshots` is the index of a directory's snapshots, unless a real entry has that name (snapshots.h).
    Task<Result<Entry>> lookup(InodeId dir, std::string name); // attributes from wherever they live
    Task<Result<Attributes>> getAttr(InodeId inode);           // NotFound: no such inode (any more)
    Task<Result<std::vector<std::optional<Attributes>>>> getAttrs(std::vector<InodeId> inodes); // shards in parallel
    // `attributes`: those of entries that live elsewhere are fetched too (a vanished one stays empty).
    Task<Result<shard::ReadDir::Reply>> readDir(InodeId dir, u64 cookie, u32 limit, bool attributes = false);
    // The same with attributes, and with extended ones where the shard tells them.
    Task<Result<shard::ReadDir::Reply>> readDirFully(InodeId dir, u64 cookie, u32 limit);
    // `known`: see shard::Open. It needs Feature::kFewerReads.
    using Known = std::optional<shard::ContentVersion>;
    Task<Result<shard::Open::Reply>> open(InodeId inode, Known known = std::nullopt);
    // Stale: the name refers to another inode by now, or to none.
    Task<Result<shard::Open::Reply>> openNamed(InodeId dir, std::string name, InodeId inode, Known known = std::nullopt);
    Task<Result<>> checkNamed(InodeId dir, std::string name, InodeId inode);
    Task<Result<shard::Spans::Reply>> spans(ContentId content, Generation generation, u64 from, u32 limit, bool exact = false);
    Task<Result<std::vector<shard::PatchedWindow>>> patched(ContentId content);
    Task<Result<std::string>> readLink(InodeId inode);
    Task<Result<std::string>> getXattr(InodeId inode, std::string name);
    Task<Result<std::vector<std::string>>> listXattr(InodeId inode);
    Task<Result<InodeId>> getParent(InodeId dir);
    Task<Result<shard::Usage::Reply>> usage(); // of all shards together

    // --- names -----------------------------------------------------------------------------------------
    // `traits`, `if_unused` and `version` are as in the shard's requests, and need Feature::kObjects.
    Task<Result<Attributes>> mkdir(InodeId dir, std::string name, u32 mode, Owner owner,
                                   shard::DirectoryTraits traits = kNoTraits);
    Task<Result<>> rmdir(InodeId dir, std::string name, Remover remover = kUnknownRemover,
                         std::optional<shard::Xattr> if_unused = std::nullopt);
    Task<Result<InodeId>> unlink(InodeId dir, std::string name, InodeId expected = {}, bool hold = false);
    // The same, with the time that names the past entry.
    Task<Result<shard::Unlink::Reply>> unlinkEntry(InodeId dir, std::string name, InodeId expected = {}, bool hold = false,
                                                   Remover remover = kUnknownRemover, Known version = std::nullopt);
    // `moved` may be none (then it is looked up). The replaced inode, if there was one.
    Task<Result<InodeId>> rename(InodeId from_dir, std::string from_name, InodeId to_dir, std::string to_name, InodeId moved,
                                 RenameFlags flags = {});
    Task<Result<Attributes>> link(InodeId inode, InodeId dir, std::string name);
    Task<Result<Attributes>> symlink(InodeId dir, std::string name, std::string target, Owner owner);
    Task<Result<Attributes>> makeNode(InodeId dir, std::string name, u32 mode, u64 device, Owner owner);

    // --- attributes and contents ------------------------------------------------------------------------
    Task<Result<Attributes>> setAttr(shard::SetAttr request);
    Task<Result<>> setXattr(InodeId inode, std::string name, std::string value, shard::XattrMode mode);
    Task<Result<>> removeXattr(InodeId inode, std::string name);
    Task<Result<shard::CommitFile::Reply>> commitFile(shard::CommitFile request, Commit when = Commit::kNow);
    Task<Result<Attributes>> setContent(shard::SetContent request, InodeId dir); // The old content gets the retention of `dir`.
    Task<Result<Attributes>> editContent(shard::EditContent request);
    Task<Result<shard::EditContent::Reply>> edit(shard::EditContent request); // the same, with the whole reply
    Task<Result<Done>> fold(shard::FoldContent request);
    Task<Result<u64>> stageSpans(shard::StageSpans request);
    Task<Result<Done>> addPart(shard::AddPart request);
    // Of these commits: writes anew what a shard refuses as Stale because its disk has appeared elsewhere since
    // (client/data/mend.h).
    using Mend = std::function<Task<Result<>>(ReservationId, ContentId, InodeId edited, std::vector<shard::SpanWithProofs>&)>;
    void setMend(Mend mend) { mend_ = std::move(mend); }
    Task<Result<>> abandonBlocks(shard::AbandonBlocks request);
    Task<Result<>> hold(InodeId inode, bool release = false);
    Task<Result<>> reportBad(BlockServiceId service, BlockId block);

    // --- the past ---------------------------------------------------------------------------------------
    // What the name was and what the file contained, newest first.
    Task<Result<std::vector<Version>>> versions(InodeId dir, std::string name);
    Task<Result<std::vector<shard::PastEntry>>> listPast(InodeId dir);
    // A removed name names its inode again; directories through the coordinator.
    Task<Result<InodeId>> undelete(InodeId dir, std::string name, Wall until, InodeId inode, InodeId to_dir, std::string to_name);
    Task<Result<Attributes>> restoreContent(InodeId inode, Wall until, InodeId dir);
    Task<Result<>> purgeEntry(InodeId dir, std::string name, Wall until);
    Task<Result<>> purgeContent(InodeId inode, Wall until);

    // --- policies ---------------------------------------------------------------------------------------
    Task<Result<shard::GetPolicy::Reply>> getPolicy(InodeId dir);
    // Resolved; remembered for 10 s, unless the caller wants it `fresh`.
    Task<Result<Policy>> policyOf(InodeId dir, bool fresh = false);
    // Another client has changed the directory, perhaps its policy.
    void doubtPolicyOf(InodeId dir);
    // What it was when last heard of, however long ago that is; else the cluster's default. Valid until the next await.
    const Policy& lastPolicyOf(InodeId dir) const;
    // Sets `own` and walks down: directories below get what they now inherit. How many were changed.
    // `with_files`: existing files count towards the quota of their directory from now on.
    Task<Result<u64>> setPolicy(InodeId dir, Policy own, bool with_files = false);

private:
    Task<Result<shard::KeptAsIn>> keptAsIn(InodeId dir, std::shared_ptr<Reservation> at_shard);
    // Sends a request that makes an inode, with a new id. It takes another one if the reservation has expired.
    template <class R>
    Task<Result<Attributes>> makeHere(R request, InodeType type);
    Task<Result<shard::ReadDir::Reply>> list(shard::ReadDir request, bool attributes);
    Task<> checkInto(InodeId dir, std::string name, InodeId inode, Result<>& result);
    Task<> touchMoved(InodeId moved);
    Task<Result<>> walkPolicy(InodeId dir, Policy parent, bool with_files, u64& changed, u32 depth);
    Task<Result<>> joinQuota(InodeId root, const std::vector<shard::DirEntry>& entries);
    Task<> getAttrsOf(ShardId shard, std::vector<InodeId> inodes, std::vector<std::size_t> places,
                      std::vector<std::optional<Attributes>>& into, Error& error);
    Task<> usageOf(ShardId shard, shard::Usage::Reply& sum, Error& error);

    template <class R>
    Task<Result<typename R::Reply>> commit(GroupId group, R request, Commit when = Commit::kNow);

    static constexpr std::size_t kMostPolicies = 4096;
    struct Remembered {
        Policy policy;
        Monotonic at;
        bool doubted = false;
    };
    const u64 salt_; // differs between clients
    Clock& clock_;
    Cluster& cluster_;
    net::GroupCaller caller_;
    Reservations reservations_;
    Watches watches_;
    Snapshots snapshots_{clock_, caller_};
    Leases leases_;
    FileLocks locks_;
    Mend mend_;
    net::LimitsPtr limits_;
    std::map<u64, Remembered> policies_;
    Spread spread_;
    Features features_{clock_, cluster_, caller_};
    u32 removersRefused_ = 0; // unlinks to send without their remover, because a shard lacked Feature::kRemovers
    Quotas quotas_{clock_, caller_};
};

} // namespace skua::client
