// Creates, completes, aborts and lists multipart uploads. put.cc receives their parts.
#include "s3/store/multipart.h"
#include "s3/ops/payload.h"
#include "s3/protocol/page.h"
#include "s3/protocol/text.h"

namespace skua::s3 {

namespace {

constexpr int kMostRounds = 16; // in which a page of uploads asks all shards

Outcome<u32> countIn(const Pairs& query, const std::string& name, u32 usual, u32 most) {
    const auto count = query.has(name) ? fromDigits(query.get(name)) : usual;
    if (!count) return Fault(Why::InvalidArgument, name + " must be a number that is not negative.");
    return static_cast<u32>(std::min<u64>(*count, most));
}

void addOwners(const Call& call, Xml& xml) {
    xml.open("Initiator").add("ID", call.key_name).add("DisplayName", call.key_name).close();
    call.addOwner(xml);
    xml.add("StorageClass", "STANDARD");
}

UploadName lastOfKey(const std::string& bucket, std::string key) { return {bucket, std::move(key), {~u64{0}}, {~u64{0}}}; }

// One key may have several uploads, so they are not counted by a Page.
struct UploadsPage {
    Listing listing;
    UploadName after; // where the shards go on
    std::vector<UploadName> uploads{};
    std::vector<std::string> prefixes{};
    std::string next_key{}, next_id{};
    bool truncated = false;

    void offer(const UploadName& name) {
        if (truncated || name <= after) return;
        const auto common = Page(listing).rolledUp(name.key);
        const bool given_before = common && *common <= listing.after;
        truncated = !given_before && uploads.size() + prefixes.size() == listing.most;
        if (truncated) return;
        after = common ? lastOfKey(name.bucket, std::string(*common) + '\xff') : name;
        if (given_before) return;
        next_key = common.value_or(name.key);
        next_id = common ? "" : idOf(name);
        if (common) prefixes.push_back(next_key);
        else uploads.push_back(name);
    }
};

Task<Outcome<>> fill(Tree& tree, UploadsPage& page) {
    for (int round = 0; !page.truncated; round++) {
        const u32 wanted = static_cast<u32>(page.listing.most) + 1;
        CO_TRY(const auto some, co_await listUploads(tree, page.after, page.listing.prefix, wanted));
        for (const UploadName& name : some.uploads) page.offer(name);
        if (!some.last) break;
        page.after = std::max(page.after, *some.last);
        if (round >= kMostRounds && !page.next_key.empty()) page.truncated = true;
    }
    co_return Ok{};
}

} // namespace

Answer createMultipartUpload(Call& call) {
    const Request& request = call.request;
    CO_TRY(const NewObject object, newObjectOf(request.bucket, request.key, request.headers));
    CO_TRY(const auto wanted, checksumWantedBy(request.headers));
    CO_TRY(const UploadName name, co_await beginUpload(call.tree, object, wanted));
    Xml xml("InitiateMultipartUploadResult");
    Response response = xml.add("Bucket", name.bucket).add("Key", name.key).add("UploadId", idOf(name)).response();
    if (wanted) response.headers.set("x-amz-checksum-algorithm", wanted->name());
    if (wanted) response.headers.set("x-amz-checksum-type", wanted->type());
    co_return response;
}

Answer completeMultipartUpload(Call& call) {
    const Request& request = call.request;
    CO_TRY(const NewObject object, newObjectOf(request.bucket, request.key, request.headers));
    CO_TRY(auto document, co_await documentOf(call, "CompleteMultipartUpload", false));
    auto listed = partsIn(std::exchange(document, {}).value_or(Element{})); // A document takes many times its text.
    CO_TRY(const UploadInfo upload, co_await findUpload(call.tree, call.request, 0, client::kMostParts));
    CO_TRY(const auto named, std::move(listed));
    CO_TRY(const Seal seal, co_await completeUpload(call.tree, upload, object, named, request.headers));
    Xml xml("CompleteMultipartUploadResult");
    xml.add("Location", call.connection.origin() + request.raw_path)
        .add("Bucket", request.bucket)
        .add("Key", request.key)
        .add("ETag", seal.etag);
    if (seal.checksum) xml.add(seal.checksum->element(), seal.checksum->text()).add("ChecksumType", seal.checksum->type());
    co_return xml.response();
}

Answer abortMultipartUpload(Call& call) {
    CO_TRY(const UploadInfo upload, co_await findUpload(call.tree, call.request));
    CO_TRY_OK(co_await abortUpload(call.tree, upload.name));
    co_return Response{204};
}

Answer listParts(Call& call) {
    CO_TRY(const u32 after, countIn(call.request.query, "part-number-marker", 0, client::kMostParts));
    CO_TRY(const u32 most, countIn(call.request.query, "max-parts", kMostKeysInPage, kMostKeysInPage));
    CO_TRY(const UploadInfo upload, co_await findUpload(call.tree, call.request, after, most));
    if (upload.state == client::UploadState::kFinished) co_return noSuchUpload();
    Xml xml("ListPartsResult");
    xml.add("Bucket", upload.name.bucket).add("Key", upload.name.key).add("UploadId", idOf(upload.name));
    addOwners(call, xml);
    if (const auto wanted = checksumWantedFor(upload))
        xml.add("ChecksumAlgorithm", wanted->name()).add("ChecksumType", wanted->type());
    xml.add("PartNumberMarker", after).add("NextPartNumberMarker", upload.parts.empty() ? after : upload.parts.back().number);
    xml.add("MaxParts", most).add("IsTruncated", upload.more ? "true" : "false");
    for (const client::Part& part : upload.parts) {
        const Seal seal = Seal::parse(part.sums.value).value_or(Seal{});
        xml.open("Part").add("PartNumber", part.number).add("LastModified", isoDate(part.added.value / kSecond));
        xml.add("ETag", seal.etag).add("Size", part.size);
        if (seal.checksum) xml.add(seal.checksum->element(), seal.checksum->text());
        xml.close();
    }
    co_return xml.response();
}

Answer listMultipartUploads(Call& call) {
    const Pairs& query = call.request.query;
    const std::string bucket = call.request.bucket, marker = query.get("key-marker"), id = query.get("upload-id-marker");
    CO_TRY(const u32 most, countIn(query, "max-uploads", kMostKeysInPage, kMostKeysInPage));
    if (query.find("encoding-type").value_or("url") != "url")
        co_return Fault(Why::InvalidArgument, "The only encoding-type is url.");
    const auto after = marker.empty() || id.empty() ? lastOfKey(bucket, marker) : uploadNamed(bucket, marker, id);
    if (!after) co_return Fault(Why::InvalidArgument, "upload-id-marker is not the id of an upload.");
    CO_TRY(const Described dir, co_await call.tree.bucket(bucket));
    CO_TRY_OK(call.tree.need(dir, kMayRead));
    UploadsPage page{{query.get("prefix"), query.get("delimiter"), marker, most}, *after};
    if (most > 0) CO_TRY_OK(co_await fill(call.tree, page));

    const auto shown = [&](const std::string& key) {
        return query.has("encoding-type") ? percentEncoded(key, Slash::kKeep) : key;
    };
    Xml xml("ListMultipartUploadsResult");
    xml.add("Bucket", bucket).add("KeyMarker", shown(marker)).add("UploadIdMarker", id).add("Prefix", shown(page.listing.prefix));
    xml.add("NextKeyMarker", shown(page.next_key)).add("NextUploadIdMarker", page.next_id);
    if (!page.listing.delimiter.empty()) xml.add("Delimiter", shown(page.listing.delimiter));
    if (query.has("encoding-type")) xml.add("EncodingType", "url");
    xml.add("MaxUploads", most).add("IsTruncated", page.truncated ? "true" : "false");
    for (const UploadName& name : page.uploads) {
        xml.open("Upload").add("Key", shown(name.key)).add("UploadId", idOf(name));
        addOwners(call, xml);
        xml.add("Initiated", isoDate(name.begun.value / kSecond)).close();
    }
    for (const std::string& prefix : page.prefixes) xml.open("CommonPrefixes").add("Prefix", shown(prefix)).close();
    co_return xml.response();
}

} // namespace skua::s3
