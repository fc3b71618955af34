// Compiled alone.
#include "client/meta/content_requests.h"

#include "client/meta/in_parallel.h"
#include "core/data/names.h"

namespace skua::client {

Task<Result<shard::Open::Reply>> ContentRequests::open(InodeId inode, KnownContent known) {
    shard::Open request{inode, known};
    co_return co_await leases_.query(groupOf(inode.shard()), request);
}

Task<Result<>> ContentRequests::checkNamed(InodeId dir, std::string name, InodeId inode) {
    if (isAlias(inode)) co_return Ok{};
    shard::Lookup request{dir, name};
    auto there = co_await leases_.query(groupOf(dir.shard()), request);
    if (there ? there->inode != inode : there.code() == Code::NotFound)
        co_return Error(Code::Stale, "the name " + name.substr(0, 120) + " no longer refers to this file");
    if (!there) co_return there.error();
    co_return Ok{};
}

Task<Result<shard::Open::Reply>> ContentRequests::openNamed(InodeId dir, std::string name, InodeId inode, KnownContent known) {
    if (isAlias(inode)) co_return co_await open(inode, known);
    if (dir.shard() == inode.shard()) {
        shard::OpenNamed request{dir, name, inode, known};
        auto reply = co_await leases_.query(groupOf(dir.shard()), request);
        if (reply.code() != Code::Invalid) co_return reply;
        // A server of an earlier release does not know this request.
    }
    Result<> named = Ok{};
    TaskGroup meanwhile;
    meanwhile.spawn(storeResult(checkNamed(dir, std::move(name), inode), named));
    auto reply = co_await open(inode, known);
    (void)co_await meanwhile.all();
    if (!named) co_return named.error();
    co_return reply;
}

Task<Result<shard::Spans::Reply>> ContentRequests::spans(ContentId content, Generation generation, u64 from, u32 limit,
                                                         bool exact) {
    shard::Spans request{content, generation, from, limit, {}, exact};
    const auto own = limit == 0 && leases_.limits() ? reservations_.find(content) : nullptr;
    if (own) request.range = own->keys.range;
    auto reply = co_await leases_.query(groupOf(content.shard()), request);
    if (!own || reply.code() != Code::Stale) co_return reply;
    CO_TRY_OK(co_await reservations_.fetchKeys(own)); // the cluster's key was rotated
    request.range = own->keys.range;
    co_return co_await leases_.query(groupOf(content.shard()), request);
}

Task<Result<std::vector<shard::PatchedWindow>>> ContentRequests::patched(ContentId content) {
    const shard::GetPatched request{content};
    CO_TRY(auto reply, co_await leases_.query(groupOf(content.shard()), request));
    co_return std::move(reply.windows);
}

namespace {
// Where a request has its spans, and of which content they are.
template <class R>
auto& spansOf(R& request) {
    if constexpr (requires { request.content.spans; }) return request.content.spans;
    else return request.spans;
}
template <class R>
ContentId contentOf(const R& request) {
    if constexpr (requires { request.content.spans; }) return request.content.content;
    else if constexpr (requires { request.upload; }) return request.upload.content;
    else return request.content;
}
InodeId editedBy(const shard::EditContent& request) { return request.inode; }
InodeId editedBy(const auto&) { return {}; }
} // namespace

template <class R>
Task<Result<typename R::Reply>> ContentRequests::commit(GroupId group, R request, Commit when) {
    constexpr int kMends = 4; // a disk that moves so often while one file is written has other troubles
    for (int attempt = 0;; attempt++) {
        const bool last = spansOf(request).empty() || !mend_ || attempt == kMends;
        if (last) co_return co_await leases_.mutate(group, std::move(request), when);
        R copy = request;
        auto reply = co_await leases_.mutate(group, std::move(copy));
        if (reply.code() != Code::Stale) co_return reply;
        CO_TRY_OK(co_await mend_(request.reservation, contentOf(request), editedBy(request), spansOf(request)));
    }
}

Task<Result<shard::CommitFile::Reply>> ContentRequests::commitFile(shard::CommitFile request, Commit when) {
    CO_TRY_OK(checkName(request.name));
    const GroupId group = groupOf(request.dir.shard());
    co_return co_await commit(group, std::move(request), when);
}

Task<Result<Attributes>> ContentRequests::setContent(shard::SetContent request, InodeId dir) {
    const ShardId shard = request.inode.shard();
    CO_TRY(request.kept, co_await policies_.keptAsIn(dir, reservations_.find(shard, request.reservation)));
    request.locks = locks_.sessionOf(request.inode);
    CO_TRY(auto reply, co_await commit(groupOf(shard), std::move(request)));
    co_return reply.attributes;
}

Task<Result<shard::EditContent::Reply>> ContentRequests::edit(shard::EditContent request) {
    request.locks = locks_.sessionOf(request.inode);
    const GroupId group = groupOf(request.inode.shard());
    co_return co_await commit(group, std::move(request));
}

Task<Result<Done>> ContentRequests::fold(shard::FoldContent request) {
    const GroupId group = groupOf(request.inode.shard());
    co_return co_await commit(group, std::move(request));
}

Task<Result<u64>> ContentRequests::stageSpans(shard::StageSpans request) {
    const GroupId group = groupOf(request.content.shard());
    CO_TRY(auto reply, co_await commit(group, std::move(request)));
    co_return reply.covered;
}

Task<Result<Done>> ContentRequests::addPart(shard::AddPart request) {
    const GroupId group = groupOf(request.upload.content.shard());
    co_return co_await commit(group, std::move(request));
}

Task<Result<>> ContentRequests::abandonBlocks(shard::AbandonBlocks request) {
    const GroupId group = groupOf(request.content.shard());
    CO_TRY_OK(co_await leases_.mutate(group, std::move(request)));
    co_return Ok{};
}

Task<Result<>> ContentRequests::reportBad(BlockServiceId service, BlockId block) {
    const shard::ReportBad request{service, {block}};
    CO_TRY_OK(co_await leases_.mutate(groupOf(block.content.shard()), request));
    co_return Ok{};
}

} // namespace skua::client
