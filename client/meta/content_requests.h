// ContentRequests: opens the contents of files, finds their spans, and commits new and edited ones.
#pragma once

#include <functional>
#include "client/meta/file_locks.h"
#include "client/meta/policies.h"

namespace skua::client {

// The content that a client has already; see shard::Open.
using KnownContent = std::optional<shard::ContentVersion>;

class ContentRequests {
public:
    ContentRequests(Leases& leases, Reservations& reservations, FileLocks& locks, Policies& policies)
        : leases_(leases), reservations_(reservations), locks_(locks), policies_(policies) {}

    // `known` needs Feature::kFewerReads.
    Task<Result<shard::Open::Reply>> open(InodeId inode, KnownContent known = std::nullopt);
    // Stale: the name refers to another inode by now, or to none.
    Task<Result<shard::Open::Reply>> openNamed(InodeId dir, std::string name, InodeId inode, KnownContent known = std::nullopt);
    Task<Result<>> checkNamed(InodeId dir, std::string name, InodeId inode);
    Task<Result<shard::Spans::Reply>> spans(ContentId content, Generation generation, u64 from, u32 limit, bool exact = false);
    Task<Result<std::vector<shard::PatchedWindow>>> patched(ContentId content);

    Task<Result<shard::CommitFile::Reply>> commitFile(shard::CommitFile request, Commit when = Commit::kNow);
    Task<Result<Attributes>> setContent(shard::SetContent request, InodeId dir); // The old content gets the retention of `dir`.
    Task<Result<shard::EditContent::Reply>> edit(shard::EditContent request);
    Task<Result<Done>> fold(shard::FoldContent request);
    Task<Result<u64>> stageSpans(shard::StageSpans request);
    Task<Result<Done>> addPart(shard::AddPart request);
    // Of these commits: writes anew what a shard refuses as Stale because its disk has appeared elsewhere since
    // (client/data/mend.h).
    using Mend = std::function<Task<Result<>>(ReservationId, ContentId, InodeId edited, std::vector<shard::SpanWithProofs>&)>;
    void setMend(Mend mend) { mend_ = std::move(mend); }
    Task<Result<>> abandonBlocks(shard::AbandonBlocks request);
    Task<Result<>> reportBad(BlockServiceId service, BlockId block);

private:
    template <class R>
    Task<Result<typename R::Reply>> commit(GroupId group, R request, Commit when = Commit::kNow);

    Leases& leases_;
    Reservations& reservations_;
    FileLocks& locks_;
    Policies& policies_;
    Mend mend_;
};

} // namespace skua::client
