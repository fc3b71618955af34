#include "shard/content/uploads.h"

#include <sys/stat.h>
#include <algorithm>
#include "core/data/names.h"
#include "shard/content/contents.h"
#include "shard/content/reservations.h"
#include "shard/content/span_rows.h"
#include "shard/names/entries.h"
#include "shard/names/expiry.h"
#include "shard/names/inodes.h"
#include "shard/space/quotas.h"

namespace skua::shard::uploads {
namespace {

Error noUpload(std::string_view why = "it may have been finished or aborted") {
    return Error(Code::NotFound, "there is no such upload; " + std::string(why));
}

InodeId inodeOf(ContentId content) { return InodeId::make(InodeType::kFile, content.counter(), content.shard()); }

// What the totals and the quota count.
Inode asFile(const UploadRow& row) {
    Inode file;
    file.mode = S_IFREG;
    file.nlink = 1;
    file.stored = row.stored;
    file.content = row.name.content;
    file.quota = row.quota;
    file.volume = row.volume;
    return file;
}

// Its expiry row stays where it is, and is filed again when it is due.
void storeChanged(Context& ctx, const std::optional<Inode>& before, UploadRow& row) {
    const Inode after = asFile(row);
    inodes::recount(ctx, before, &after);
    row.until = {ctx.now.age.value + kIdleFor};
    Uploads::put(ctx.rows, {row.name.content}, row);
}

// Removes all that an unfinished upload has, except its own row and its spans.
void release(Context& ctx, const Inode& counted, const UploadRow& row) {
    const ContentId content = row.name.content;
    ctx.bulk += static_cast<u32>(eraseRows<Parts>(ctx.rows, ContentPrefix{content}));
    ListedUploads::erase(ctx.rows, {row.top, row.name});
    DirUploads::erase(ctx.rows, {row.dir, content});
    expiry::unfile(ctx, row.filed, ExpiryKind::kUpload, content.value);
    inodes::recount(ctx, counted, nullptr);
}

void forget(Context& ctx, const UploadRow& row) {
    Uploads::erase(ctx.rows, {row.name.content});
    if (row.state == UploadState::kFinished) return;
    release(ctx, asFile(row), row);
    contents::abandon(ctx, row.name.content);
}

// Moves a part's span rows to `offset`; without one, its blocks become garbage. Returns the number of rows.
std::size_t movePart(Context& ctx, UploadRow& upload, u32 number, std::optional<u64> offset) {
    const ContentId content = upload.name.content;
    const u64 first = offsetOfPart(number);
    if (offset == first) return 0;
    const auto in_part = [&](const SpanKey& key) { return key.offset < first + kPartStride; };
    auto spans = collectRowsWhile<SpanRows>(ctx.rows, ContentPrefix{content}, in_part, {.from = SpanKey{content, first}});
    SpanRowsOf rows(ctx, content);
    std::vector<BlockRef> garbage;
    for (const auto& [_, span] : spans) rows.erase(span);
    for (auto& [_, span] : spans) {
        span.offset = span.offset - first + offset.value_or(0);
        if (offset) rows.put(span);
        else addPresent(span, garbage);
    }
    rows.finish();
    contents::addGarbage(ctx, garbage);
    upload.stored += rows.stored();
    return spans.size();
}

// After this the upload takes no more parts.
Result<> choose(const Context& ctx, UploadRow& upload, const std::vector<PartVersion>& parts) {
    const u64 digest = hashOfName(wire::encode(parts));
    if (upload.state != UploadState::kOpen)
        return upload.chosen == digest ? Result<>(Ok{}) : Error(Code::Stale, "an earlier request has chosen other parts");
    u32 before = 0;
    for (const PartVersion& wanted : parts) {
        if (wanted.number <= std::exchange(before, wanted.number))
            return Error(Code::Invalid, "the parts are not in the order of their numbers");
        const auto part = Parts::get(ctx.rows, {upload.name.content, wanted.number});
        if (!part || part->added != wanted.added)
            return Error(Code::Stale, "part " + std::to_string(wanted.number) + " is missing, or was uploaded again");
    }
    upload.state = UploadState::kFinishing;
    upload.chosen = digest;
    return Ok{};
}

// In ascending order, so that a part's place is free. True: all parts are in their places.
bool joinSome(Context& ctx, UploadRow& upload, const std::vector<PartVersion>& chosen) {
    const ContentId content = upload.name.content;
    const PartKey next{content, upload.next_part};
    const auto parts = collectRows<Parts>(ctx.rows, ContentPrefix{content}, {.from = next, .most = kMovedAtOnce + 1});
    std::size_t moved = 0;
    for (const auto& [_, part] : parts) {
        if (moved >= kMovedAtOnce) return false;
        const bool stays = std::ranges::binary_search(chosen, part.number, {}, &PartVersion::number);
        moved += std::max<std::size_t>(1, movePart(ctx, upload, part.number, stays ? std::optional(upload.size) : std::nullopt));
        if (stays) upload.size += part.size;
        else Parts::erase(ctx.rows, {content, part.number});
        upload.next_part = part.number + 1;
    }
    return true;
}

Result<> makeFile(Context& ctx, const UploadRow& upload, const FinishUpload& op) {
    const ContentId content = upload.name.content;
    TRY(Inode file, inodes::fresh(ctx, inodeOf(content), {.mode = S_IFREG | (op.mode & 07777), .uid = op.uid, .gid = op.gid}));
    TRY_OK(inodes::setXattrs(file, op.xattrs));
    file.content = content;
    file.generation = kFirstGeneration;
    file.size = file.stored = upload.size;
    if (upload.size == 0) {
        file.inline_bytes.emplace();
        ContentVolumes::erase(ctx.rows, {content});
    }
    inodes::placeIn(ctx.rows, op.dir, file);
    inodes::add(ctx, inodeOf(content), file);
    TRY_OK(entries::commit(ctx, op.dir, upload.name.fileName(), inodeOf(content), op.commit_mode, op.expected));
    return Ok{};
}

} // namespace

Result<UploadRow> load(const Reading& r, const UploadName& name) {
    auto row = Uploads::get(r.rows, {name.content});
    if (!row || row->name != name || row->top != r.volume()) return noUpload();
    return std::move(*row);
}

bool isUnfinished(const store::Reader& rows, ContentId content) {
    const auto row = Uploads::get(rows, {content});
    return row && row->state != UploadState::kFinished;
}

bool readSpans(const store::Reader& rows, ContentId content, u64 from, u32 limit, std::vector<SpanRecord>& to) {
    const auto take = [&](const SpanKey&, const SpanRecord& span) { to.push_back(span); };
    return visitPage<SpanRows>(rows, ContentPrefix{content}, {.from = SpanKey{content, from}, .most = limit}, take);
}

Result<UploadName> begin(Context& ctx, const BeginUpload& op) {
    UploadRow row;
    row.name = {op.bucket, op.key, ctx.now.wall, op.content};
    TRY_OK(checkName(op.bucket));
    TRY_OK(checkName(row.name.fileName()));
    if (op.key.size() > kLongestKey || op.key.contains('\0'))
        return Error(Code::Invalid, "a key has at most 1,024 bytes, and no NUL");
    TRY_OK(inodes::checkXattrs(op.xattrs));
    TRY_OK(inodes::loadOpenDirectory(ctx.config, ctx.rows, op.dir));
    TRY_OK(checkIsHere(ctx.config, op.content));
    TRY_OK(reservations::useInode(ctx, op.reservation, inodeOf(op.content)));
    TRY(const ReservationRow reservation, reservations::use(ctx, op.reservation));
    TRY_OK(reservations::useContent(ctx, op.reservation, reservation, op.content));
    Inode placed;
    inodes::placeIn(ctx.rows, op.dir, placed);
    row.top = ctx.reading().volume();
    row.dir = op.dir;
    row.volume = placed.volume;
    row.quota = placed.quota;
    row.uid = op.uid;
    row.xattrs = op.xattrs;
    row.filed = expiry::file(ctx, Due::at(Age{ctx.now.age.value + kIdleFor}), ExpiryKind::kUpload, op.content.value);
    storeChanged(ctx, std::nullopt, row);
    ListedUploads::put(ctx.rows, {row.top, row.name}, {op.uid});
    DirUploads::put(ctx.rows, {op.dir, op.content}, {});
    return row.name;
}

Result<> add(Context& ctx, const AddPart& op) {
    if (op.number == 0 || op.number > kMostParts || op.sums.value.size() > kMostSumsOfPart)
        return Error(Code::Invalid, "a part has a number from 1 to 10,000, and at most 256 bytes of sums");
    TRY(UploadRow upload, load(ctx.reading(), op.upload));
    if (upload.state != UploadState::kOpen) return noUpload("it takes no more parts");
    const ContentId content = upload.name.content;
    const Inode before = asFile(upload);
    upload.quota = quotas::rootOf(ctx.rows, upload.dir); // It may have been set since the upload began.
    const auto earlier = Parts::get(ctx.rows, {content, op.number});
    if (earlier) movePart(ctx, upload, op.number, std::nullopt);
    // The wall time of the log can go back.
    const Wall added = std::max(ctx.now.wall, Wall{earlier ? earlier->added.value + 1 : 0});
    const u64 offset = offsetOfPart(op.number);
    TRY_OK(reservations::use(ctx, op.reservation));
    const contents::Append part{.at = {content, offset}, .reservation = op.reservation, .most_spans = kMostSpansInPart};
    TRY(const auto written, contents::append(ctx, op.spans, part));
    if (written.stored > kPartStride || written.end != offset + written.stored)
        return Error(Code::Invalid, "a part has at most 8 GiB, and no holes");
    upload.stored += written.stored;
    Parts::put(ctx.rows, {content, op.number}, {op.number, added, written.stored, op.sums});
    storeChanged(ctx, before, upload);
    return Ok{};
}

Result<bool> finish(Context& ctx, const FinishUpload& op) {
    TRY_OK(inodes::checkXattrs(op.xattrs));
    TRY(UploadRow upload, load(ctx.reading(), op.upload));
    TRY_OK(choose(ctx, upload, op.parts));
    if (upload.state == UploadState::kFinished) return true;
    if (op.dir != upload.dir || !inodes::loadOpenDirectory(ctx.config, ctx.rows, op.dir))
        return noUpload("its directory was removed or renamed");
    const Inode before = asFile(upload);
    if (!joinSome(ctx, upload, op.parts)) {
        storeChanged(ctx, before, upload);
        return false;
    }
    release(ctx, before, upload);
    TRY_OK(makeFile(ctx, upload, op));
    upload.state = UploadState::kFinished;
    upload.xattrs = op.xattrs;
    upload.until = {ctx.now.age.value + kRememberedFor};
    upload.filed = expiry::file(ctx, Due::at(upload.until), ExpiryKind::kUpload, upload.name.content.value);
    Uploads::put(ctx.rows, {upload.name.content}, upload);
    return true;
}

Result<> abort(Context& ctx, const UploadName& name) {
    TRY(const UploadRow upload, load(ctx.reading(), name));
    if (upload.state == UploadState::kFinished) return noUpload("it is finished");
    forget(ctx, upload);
    return Ok{};
}

void expire(Context& ctx, ContentId content) {
    auto row = Uploads::get(ctx.rows, {content});
    if (!row) return;
    if (row->until <= ctx.now.age && ctx.bulk < kMostBulk) return forget(ctx, *row);
    row->filed = expiry::file(ctx, Due::at(row->until), ExpiryKind::kUpload, content.value);
    Uploads::put(ctx.rows, {content}, *row);
}

} // namespace skua::shard::uploads
