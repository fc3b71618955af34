#include "s3/store/multipart.h"

#include <fmt/format.h>
#include "core/data/generation.h"
#include "s3/protocol/text.h"
#include "s3/store/naming.h"

namespace skua::s3 {

namespace {

constexpr const char* kWantedXattr = "checksum"; // Only the upload has it, and not its file.
constexpr int kMostBeginnings = 20;
constexpr u32 kAbortedAtOnce = 1000;

Fault faultOfUpload(const Error& error) {
    if (error.code == Code::NotFound) return {Why::NoSuchUpload, error.detail.empty() ? noSuchUpload().message : error.detail};
    return error;
}

// None: the caller must make the directories again.
Task<Outcome<std::optional<UploadName>>> beginIn(Tree& tree, const NewObject& object, const Trail& trail, std::string name,
                                                 client::Xattrs kept) {
    Naming naming(tree, object, trail, name, {});
    CO_TRY_OK(co_await naming.clear());
    const auto begun = co_await tree.uploads.begin(trail.dir(), object.bucket, object.key, tree.owner(), kept);
    if (begun.code() == Code::NotFound) co_return std::optional<UploadName>();
    CO_TRY_OK(begun);
    co_return std::optional(*begun);
}

Task<Outcome<u64>> countUploads(Tree& tree, std::string bucket, std::optional<u32> owner) {
    const std::string any;
    u64 count = 0;
    for (std::optional after = UploadName{bucket, {}, {}, {}}; after;) {
        CO_TRY(const auto page, co_await tree.uploads.list(*after, any, owner, kAbortedAtOnce));
        count += page.uploads.size();
        after = page.last;
    }
    co_return count;
}

Outcome<Seal> sealOfFinished(const Tree& tree, const UploadInfo& upload, const std::vector<NamedPart>& named,
                             const Pairs& headers) {
    Attributes file;
    file.content = upload.name.content;
    file.generation = kFirstGeneration;
    const Seal seal = Seal::stored(upload.kept.xattr(kEtagXattr), tree.cluster(), file);
    if (upload.state != client::UploadState::kFinished || seal.etag != etagOfParts(named)) return noSuchUpload();
    TRY_OK(checkWhole(headers, seal, std::nullopt)); // The ETags of the parts stand for the size.
    return seal;
}

Task<Outcome<Seal>> joinParts(Tree& tree, const UploadInfo& upload, NewObject object, const std::vector<NamedPart>& named,
                              const Pairs& headers) {
    std::vector<client::Part> chosen;
    std::vector<StoredPart> stored(named.size());
    for (std::size_t n = 0; n < named.size(); n++) {
        const auto part = std::ranges::lower_bound(upload.parts, named[n].number, {}, &client::Part::number);
        if (part == upload.parts.end() || part->number != named[n].number) continue;
        stored[n] = {part->size, Seal::parse(part->sums.value)};
        chosen.push_back(*part);
        object.size += part->size;
    }
    CO_TRY(const Seal seal, sealOfParts(named, stored, checksumWantedFor(upload)));
    CO_TRY_OK(checkWhole(headers, seal, object.size));
    object.description = Description::stored(upload.kept.xattr(kHeadersXattr), upload.kept.xattr(kTagsXattr));

    CO_TRY(const KeyPath path, pathOf(object.key));
    CO_TRY(const Trail trail, co_await tree.follow(object.bucket, path));
    if (!trail.whole || trail.dir() != upload.dir)
        co_return Fault(Why::NoSuchUpload, "The directory of the key was removed or renamed during the upload.");
    Naming naming(tree, object, trail, path.name, [&] { return seal; });
    CO_TRY_OK(co_await naming.clear());
    const client::PutOptions options = naming.options();
    const auto finished = co_await tree.uploads.finish(upload.name, trail.dir(), chosen, options);
    if (finished) co_return seal;
    if (finished.code() == Code::Stale) co_return Fault(Why::InvalidPart, finished.error().detail);
    co_return finished.code() == Code::NotFound ? faultOfUpload(finished.error()) : naming.faultOf(finished.error());
}

} // namespace

Fault noSuchUpload() { return {Why::NoSuchUpload, "There is no such upload. It may have been completed or aborted."}; }

std::string idOf(const UploadName& name) { return fmt::format("{:016x}{:016x}", name.begun.value, name.content.value); }

std::optional<UploadName> uploadNamed(std::string bucket, std::string key, std::string_view id) {
    if (id.size() != 32) return std::nullopt;
    const auto begun = fromDigits(id.substr(0, 16), 16), content = fromDigits(id.substr(16), 16);
    if (!begun || !content) return std::nullopt;
    return UploadName{std::move(bucket), std::move(key), {*begun}, {*content}};
}

Task<Outcome<UploadName>> beginUpload(Tree& tree, NewObject object, std::optional<Checksum> wanted) {
    CO_TRY(const KeyPath path, pathOf(object.key));
    if (path.name.empty())
        co_return Fault(Why::InvalidArgument, "A key that ends with '/' is a directory, and cannot have any bytes.");
    client::Xattrs kept{{kHeadersXattr, object.description.headersValue()}, {kTagsXattr, object.description.tagsValue()}};
    if (wanted) kept.push_back({kWantedXattr, wanted->name() + " " + wanted->type()});
    for (int attempt = 0; attempt < kMostBeginnings; attempt++) {
        CO_TRY(const Trail trail, co_await tree.make(object.bucket, path));
        const auto begun = co_await beginIn(tree, object, trail, path.name, kept);
        if (!begun) co_await tree.prune(trail);
        CO_TRY_OK(begun);
        if (*begun) co_return **begun;
    }
    co_return Fault(Why::SlowDown, "Other clients keep removing the directories of this key.");
}

Task<Outcome<UploadInfo>> findUpload(Tree& tree, const Request& request, u32 after, u32 most) {
    const auto name = uploadNamed(request.bucket, request.key, request.query.get("uploadId"));
    Result<UploadInfo> upload = Code::NotFound;
    if (name && pathOf(request.key) && checkBucketName(request.bucket)) upload = co_await tree.uploads.get(*name, after, most);
    if (upload.code() == Code::NotFound) CO_TRY_OK(co_await tree.bucket(request.bucket));
    if (!upload) co_return faultOfUpload(upload.error());
    if (tree.owner().uid != 0 && tree.owner().uid != upload->uid)
        co_return Fault(Why::AccessDenied, "The upload is another user's.");
    co_return std::move(*upload);
}

std::optional<Checksum> checksumWantedFor(const UploadInfo& upload) {
    const std::string text = upload.kept.xattr(kWantedXattr);
    const auto words = splitAt(text, ' ');
    auto wanted = Checksum::named("x-amz-checksum-" + lowered(words.front()));
    if (wanted && words.back() != wanted->type()) wanted->parts = 1;
    return wanted;
}

Task<Outcome<>> storePart(Tree& tree, UploadInfo upload, u32 number, u64 size, Upload& bytes) {
    if (upload.state != client::UploadState::kOpen) co_return noSuchUpload();
    UploadSource source(bytes, size);
    const std::function<std::string()> sums = [&] { return bytes.seal().text(); };
    const auto added = co_await tree.uploads.addPart(upload, number, size, source, sums);
    if (source.fault) co_return *source.fault;
    if (!added) co_return faultOfUpload(added.error());
    co_return Ok{};
}

Task<Outcome<Seal>> completeUpload(Tree& tree, UploadInfo upload, NewObject object, std::vector<NamedPart> named, Pairs headers) {
    if (upload.state == client::UploadState::kFinished) co_return sealOfFinished(tree, upload, named, headers);
    const Outcome<Seal> joined = co_await joinParts(tree, upload, object, named, headers);
    if (joined || joined.error().status() >= 500) co_return joined;
    // Another gateway may have completed it meanwhile, for an earlier attempt of the same client.
    const auto now = co_await tree.uploads.get(upload.name, 0, 0);
    if (!now && now.code() != Code::NotFound) co_return now.error();
    co_return now && now->state == client::UploadState::kFinished ? sealOfFinished(tree, *now, named, headers) : joined;
}

Task<Outcome<>> abortUpload(Tree& tree, UploadName name) {
    const auto aborted = co_await tree.uploads.abort(name);
    if (!aborted) co_return faultOfUpload(aborted.error());
    const Outcome<KeyPath> path = pathOf(name.key);
    if (!path) co_return Ok{};
    const auto trail = co_await tree.follow(name.bucket, *path);
    if (trail) co_await tree.prune(*trail);
    co_return Ok{};
}

Task<Outcome<client::Uploads::Page>> listUploads(Tree& tree, UploadName after, std::string prefix, u32 wanted) {
    if (after.key.contains('\0') || prefix.contains('\0')) co_return Fault(Why::InvalidArgument, "A key has no NUL.");
    std::optional<u32> owner;
    if (tree.owner().uid != 0) owner = tree.owner().uid;
    CO_TRY(auto page, co_await tree.uploads.list(after, prefix, owner, wanted));
    co_return page;
}

Task<Outcome<bool>> abortAllUploads(Tree& tree, std::string bucket) {
    if (tree.owner().uid != 0) {
        CO_TRY(const u64 own, co_await countUploads(tree, bucket, tree.owner().uid));
        CO_TRY(const u64 all, co_await countUploads(tree, bucket, std::nullopt));
        if (all > own) co_return false;
    }
    const std::string any;
    for (std::optional after = UploadName{bucket, {}, {}, {}}; after;) {
        CO_TRY(const auto page, co_await listUploads(tree, *after, any, kAbortedAtOnce));
        for (const UploadName& name : page.uploads) {
            const auto aborted = co_await tree.uploads.abort(name);
            if (!aborted && aborted.code() != Code::NotFound) co_return aborted.error();
        }
        after = page.last;
    }
    co_return true;
}

} // namespace skua::s3
