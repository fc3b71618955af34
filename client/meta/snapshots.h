// Snapshots: answers the reads that name an alias (aliases.h), so that the rest of the library reads a snapshot like any tree.
//
// It puts the real ids into a request, asks any replica of the shard, and puts aliases into the reply. It makes up the index,
// `.snapshots`, from the coordinator's names, which it trusts for a second. It belongs to the clock's thread.
#pragma once

#include "cdc/messages.h"
#include "client/meta/aliases.h"
#include "client/meta/answer_cache.h"
#include "core/net/group_caller.h"
#include "shard/messages.h"

namespace skua::client {

inline Error inSnapshot() { return {Code::ReadOnly, "a snapshot cannot be changed"}; }

// The first alias that a request names; 0: it has none.
template <class Request>
u64 aliasIn(const Request& request) {
    u64 alias = 0;
    const auto look = [&](auto id) { alias = alias == 0 && isAlias(id.value) ? id.value : alias; };
    shard::eachInodeOf(request, look);
    if constexpr (requires { request.dir_a; }) look(request.dir_a), look(request.dir_b);
    if constexpr (requires { request.top; }) shard::eachInodeOf(request.top, look);
    if constexpr (requires { request.inodes.begin(); }) std::ranges::for_each(request.inodes, look);
    if constexpr (requires { request.content.value; }) look(request.content);
    return alias;
}

class Snapshots {
public:
    Snapshots(Clock& clock, net::GroupCaller& caller) : clock_(clock), caller_(caller), aliases_(caller.client().value) {}

    // Without a budget, no answer is remembered.
    void cacheUpTo(u64 bytes) { cache_.setBudget(bytes); }
    InodeId aliasOf(const Scope& scope, InodeId inode) { return {aliases_.aliasOf(scope, inode.value)}; }
    u64 shownNumber(u64 id) { return aliases_.shownNumber(id); }
    // Of an InodeId or a ContentId. A stale alias gives none.
    template <class Id>
    Id realOf(Id alias) {
        return {aliases_.meaningOf(alias.value).value_or(Aliases::Meaning{}).id};
    }

    // The encoded reply. Stale: the snapshot was deleted.
    Task<Result<std::string>> answer(u64 alias, shard::SnapshotRead read);
    // The index of a directory that has no real entry of that name. NotFound: its volume has no snapshots.
    Task<Result<InodeId>> indexOf(InodeId dir);
    // This client has changed the list.
    void forgetNames(InodeId volume) { names_.erase(volume); }

private:
    using Names = std::vector<cdc::SnapshotInfo>;
    Task<Result<Names>> namesOf(InodeId volume);
    Task<Result<std::string>> ask(Scope scope, ShardId shard, shard::SnapshotRead read);
    Task<Result<std::string>> answerInSnapshot(Scope scope, ShardId shard, shard::SnapshotRead read);
    Task<Result<std::string>> answerInIndex(Scope index, shard::SnapshotRead read);
    Task<Result<Attributes>> topIn(Scope index, cdc::SnapshotInfo snapshot);
    Task<Result<std::string>> listIndex(Scope index, Names names, u64 cookie);

    Clock& clock_;
    net::GroupCaller& caller_;
    Aliases aliases_;
    AnswerCache cache_;
    std::map<InodeId, std::pair<Monotonic, Names>> names_; // by volume, with the end of their trust
};

} // namespace skua::client
