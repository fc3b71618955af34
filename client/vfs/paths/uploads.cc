#include "client/vfs/paths/uploads.h"

#include "core/data/geometry.h"

namespace skua::client {

Result<GroupId> Uploads::groupFor(const UploadName& name) const {
    if (name.content.wellFormed() && name.content.shard().value < client_.cluster.shards()) return groupOf(name.content.shard());
    return Error(Code::NotFound, "there is no such upload");
}

Task<Result<UploadName>> Uploads::begin(InodeId dir, std::string bucket, std::string key, Owner owner, Xattrs kept) {
    shard::BeginUpload request{dir, std::move(bucket), std::move(key), {}, {}, owner.uid, owner.gid, rowsOf(kept)};
    for (int attempt = 0;; attempt++) {
        CO_TRY(const NewId id, co_await client_.metadata.reservations.take(dir.shard()));
        request.reservation = id.reservation();
        request.content = id.content();
        const auto reply = co_await client_.metadata.leases.mutate(groupOf(dir.shard()), request);
        if (reply) co_return reply->upload;
        if (reply.code() != Code::Expired || attempt > 0) co_return reply.error();
        client_.metadata.reservations.drop(dir.shard(), id.reservation());
    }
}

Task<Result<UploadInfo>> Uploads::get(UploadName name, u32 after, u32 most) {
    CO_TRY(const GroupId group, groupFor(name));
    std::vector<Part> parts;
    for (shard::GetUpload ask{name, after, most};;) {
        CO_TRY(auto reply, co_await client_.metadata.leases.query(group, ask));
        std::ranges::move(reply.parts, std::back_inserter(parts));
        if (reply.state == UploadState::kFinished) parts.clear();
        if (!reply.more || parts.empty() || parts.size() >= most)
            co_return UploadInfo{name,      reply.state, reply.dir, reply.uid, {{}, std::move(reply.xattrs)}, std::move(parts),
                                 reply.more};
        ask.after = parts.back().number;
        ask.limit = most - static_cast<u32>(parts.size());
    }
}

Task<Result<>> Uploads::addPart(UploadInfo upload, u32 number, u64 size, Source& source, std::function<std::string()> sums) {
    if (size > shard::kPartStride) co_return Error(Code::TooLarge, "a part has at most 8 GiB");
    CO_TRY(Policy policy, co_await client_.metadata.policies.of(upload.dir));
    while (size > u64{shard::kMostSpansInPart} * geometry::maxSpan(policy)) policy.span = 2 * geometry::maxSpan(policy);
    CO_TRY_OK(co_await client_.spaceWait.checkFile(policy, size));
    FileWriter writer(client_, std::move(policy), FileWriter::Part{upload.name.content, shard::offsetOfPart(number)});
    const shard::AddPart request{upload.name, number, {}, {}, {}};
    const auto added = co_await writePart(writer, request, source, std::move(sums));
    // The shard keeps the blocks of a part whose answer was lost.
    if (added) client_.committed(writer.id());
    else co_await writer.giveUp();
    co_return added;
}

Task<Result<>> Uploads::writePart(FileWriter& writer, shard::AddPart request, Source& source, std::function<std::string()> sums) {
    CO_TRY_OK(co_await appendAll(writer, source));
    CO_TRY(shard::NewContent written, co_await writer.finish());
    request.reservation = writer.reservation();
    request.spans = std::move(written.spans);
    request.sums.value = sums();
    const auto added = co_await client_.metadata.contents.addPart(std::move(request));
    if (added.code() == Code::Expired) client_.metadata.reservations.drop(writer.content().shard(), writer.reservation());
    CO_TRY_OK(added);
    co_return Ok{};
}

Task<Result<>> Uploads::finish(UploadName name, InodeId dir, std::vector<Part> parts, PutOptions options) {
    CO_TRY(const GroupId group, groupFor(name));
    shard::FinishUpload request;
    request.upload = name;
    request.dir = dir;
    for (const Part& part : parts) request.parts.push_back({part.number, part.added});
    for (;;) {
        if (options.prepare) CO_TRY_OK(co_await options.prepare(name.content, options));
        setOptions(request, options);
        const auto reply = co_await client_.metadata.leases.mutate(group, request);
        if (reply && reply->finished) co_return Ok{};
        if (!reply && (reply.code() != Code::Conflict || !options.prepare)) co_return reply.error();
    }
}

Task<Result<>> Uploads::abort(UploadName name) {
    CO_TRY(const GroupId group, groupFor(name));
    const shard::AbortUpload request{name};
    CO_TRY_OK(co_await client_.metadata.leases.mutate(group, request));
    co_return Ok{};
}

// The page ends where the first of the shards' answers ends.
Task<> Uploads::listIn(ShardId shard, shard::ListUploads request, Result<Page>& into) {
    auto reply = co_await client_.metadata.leases.query(groupOf(shard), request);
    if (!reply) into = reply.error();
    if (!into) co_return;
    std::ranges::move(reply->uploads, std::back_inserter(into->uploads));
    if (reply->last && (!into->last || *reply->last < *into->last)) into->last = reply->last;
    if (into->last) std::erase_if(into->uploads, [&](const UploadName& one) { return one > *into->last; });
}

Task<Result<Uploads::Page>> Uploads::list(UploadName after, std::string prefix, std::optional<u32> owner, u32 wanted) {
    const shard::ListUploads request{std::move(after), std::move(prefix), owner, wanted};
    Result<Page> page = Page();
    TaskGroup asked;
    for (u16 n = 0; n < client_.cluster.shards(); n++) asked.spawn(listIn(ShardId{n}, request, page));
    co_await asked.all();
    if (page) std::ranges::sort(page->uploads);
    co_return page;
}

} // namespace skua::client
