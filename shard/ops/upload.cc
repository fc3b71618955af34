// The requests about uploads (shard/content/uploads.h).
#include <algorithm>
#include "shard/content/contents.h"
#include "shard/content/uploads.h"
#include "shard/ops/apply.h"
#include "shard/repair/repairs.h"

namespace skua::shard {

template <>
Result<BeginUpload::Reply> apply(Context& ctx, const BeginUpload& op) {
    TRY(UploadName name, uploads::begin(ctx, op));
    return BeginUpload::Reply{std::move(name)};
}

Result<> admit(const Reading& r, const AddPart& op) { return contents::checkProofs(r, op.spans, kMostSpansInPart); }

template <>
Result<Done> apply(Context& ctx, const AddPart& op) {
    TRY_OK(uploads::add(ctx, op));
    return Done{};
}

// A part may have waited for days, or come back with a backup. If it is lost, it must not replace a good file.
Result<> admit(const Reading& r, const FinishUpload& op) {
    const auto upload = uploads::load(r, op.upload);
    if (!upload || upload->state == UploadState::kFinished || !r.disks || r.disks->changes() == 0) return Ok{};
    std::vector<SpanRecord> spans; // all that this step can move
    const u64 from = offsetOfPart(std::max(upload->next_part, 1u));
    uploads::readSpans(r.rows, op.upload.content, from, uploads::kMovedAtOnce + kMostSpansInPart, spans);
    for (const SpanRecord& span : spans) {
        const auto number = static_cast<u32>(span.offset / kPartStride + 1);
        if (!damageOf(span, *r.disks).readable(span) && std::ranges::count(op.parts, number, &PartVersion::number) > 0)
            return Error(Code::Stale, "part " + std::to_string(number) + " was lost with its disks, and must be uploaded again");
    }
    return Ok{};
}

template <>
Result<FinishUpload::Reply> apply(Context& ctx, const FinishUpload& op) {
    TRY(const bool finished, uploads::finish(ctx, op));
    return FinishUpload::Reply{finished};
}

template <>
Result<Done> apply(Context& ctx, const AbortUpload& op) {
    TRY_OK(uploads::abort(ctx, op.upload));
    return Done{};
}

template <>
Result<GetUpload::Reply> read(const Reading& r, const GetUpload& op) {
    TRY(UploadRow row, uploads::load(r, op.upload));
    GetUpload::Reply reply{row.state, row.dir, row.uid, std::move(row.xattrs), {}, false};
    if (op.limit == 0 || op.after >= kMostParts) return reply;
    const Page<Parts> page{.from = PartKey{op.upload.content, op.after + 1}, .most = std::min(op.limit, kMostPartsAtOnce)};
    const auto take = [&](const PartKey&, const Part& part) { reply.parts.push_back(part); };
    reply.more = visitPage(r.rows, ContentPrefix{op.upload.content}, page, take);
    return reply;
}

template <>
Result<ListUploads::Reply> read(const Reading& r, const ListUploads& op) {
    constexpr u32 kMostListed = 1'024, kMostLookedAt = 8 * kMostListed;
    if (op.after.bucket.contains('\0') || op.after.key.contains('\0') || op.prefix.contains('\0'))
        return Error(Code::Invalid, "the name of an upload has no NUL");
    ListUploads::Reply reply;
    UploadName last;
    u32 looked = 0;
    const auto take = [&](const ListedUploadKey& at, const ListedUploadRow& row) {
        if (at.name.bucket != op.after.bucket || !at.name.key.starts_with(op.prefix)) return false;
        if (at.name == op.after) return true;
        if (reply.uploads.size() == std::clamp(op.limit, 1u, kMostListed) || looked++ == kMostLookedAt) {
            reply.last = last;
            return false;
        }
        if (op.owner.value_or(row.uid) == row.uid) reply.uploads.push_back(at.name);
        last = at.name;
        return true;
    };
    const UploadName from = std::max(op.after, UploadName{op.after.bucket, op.prefix, {}, {}});
    ListedUploads::scan(r.rows, r.volume(), take, ListedUploadKey{r.volume(), from});
    return reply;
}

} // namespace skua::shard
