// ListObjects in its two versions, and ListObjectVersions. They differ in how they name the place to go on.
#include "s3/ops/call.h"
#include "s3/protocol/text.h"
#include "s3/store/walk.h"

namespace skua::s3 {

namespace {

struct Report {
    Listed listed;
    Xml xml;
    bool encodes;

    void addKey(std::string_view name, std::string_view key) {
        xml.add(name, encodes ? percentEncoded(key, Slash::kKeep) : std::string(key));
    }
    Response finish(const Call& call, bool owners, bool versions = false) {
        for (const ListedObject& object : listed.objects) {
            xml.open(versions ? "Version" : "Contents");
            addKey("Key", object.key);
            if (versions) xml.add("VersionId", "null").add("IsLatest", "true");
            xml.add("LastModified", isoDate(object.attributes.mtime.value / kSecond)).add("ETag", object.seal.etag);
            if (const auto& sum = object.seal.checksum)
                xml.add("ChecksumAlgorithm", sum->name()).add("ChecksumType", sum->type());
            xml.add("Size", object.attributes.size).add("StorageClass", "STANDARD");
            if (owners) call.addOwner(xml);
            xml.close();
        }
        for (const std::string& prefix : listed.page.prefixes()) {
            xml.open("CommonPrefixes");
            addKey("Prefix", prefix);
            xml.close();
        }
        return xml.response();
    }
};

// With the elements that all three have.
Task<Outcome<Report>> reportOf(Call& call, std::string_view root, std::string after) {
    const Pairs& query = call.request.query;
    const auto most = query.has("max-keys") ? fromDigits(query.get("max-keys")) : kMostKeysInPage;
    if (!most) co_return Fault(Why::InvalidArgument, "max-keys must be a number that is not negative.");
    if (query.find("encoding-type").value_or("url") != "url")
        co_return Fault(Why::InvalidArgument, "The only encoding-type is url.");
    const Listing listing{query.get("prefix"), query.get("delimiter"), std::move(after), std::min(*most, kMostKeysInPage)};
    CO_TRY(Listed listed, co_await listObjects(call.tree, call.request.bucket, listing));
    Report report{std::move(listed), Xml(root), query.has("encoding-type")};
    report.xml.add("Name", call.request.bucket);
    report.addKey("Prefix", listing.prefix);
    if (!listing.delimiter.empty()) report.addKey("Delimiter", listing.delimiter);
    report.xml.add("MaxKeys", *most).add("IsTruncated", report.listed.page.truncated() ? "true" : "false");
    if (report.encodes) report.xml.add("EncodingType", "url");
    co_return report;
}

} // namespace

// A short page may have no key to go on from, so every truncated one has NextMarker.
Answer listObjectsV1(Call& call) {
    const std::string marker = call.request.query.get("marker");
    CO_TRY(Report report, co_await reportOf(call, "ListBucketResult", marker));
    report.addKey("Marker", marker);
    if (report.listed.page.truncated()) report.addKey("NextMarker", report.listed.page.last());
    co_return report.finish(call, true);
}

Answer listObjectsV2(Call& call) {
    const Pairs& query = call.request.query;
    const auto token = fromBase64(query.get("continuation-token"));
    if (query.get("list-type") != "2") co_return Fault(Why::InvalidArgument, "The only list-type is 2.");
    if (!token) co_return Fault(Why::InvalidArgument, "The continuation token is not valid.");
    const std::string after = std::max(*token, query.get("start-after"));
    CO_TRY(Report report, co_await reportOf(call, "ListBucketResult", after));
    const Page& page = report.listed.page;
    report.xml.add("KeyCount", page.count());
    if (query.has("continuation-token")) report.xml.add("ContinuationToken", query.get("continuation-token"));
    if (query.has("start-after")) report.addKey("StartAfter", query.get("start-after"));
    if (page.truncated()) report.xml.add("NextContinuationToken", base64Of(page.last()));
    co_return report.finish(call, query.get("fetch-owner") == "true");
}

Answer listObjectVersions(Call& call) {
    const std::string marker = call.request.query.get("key-marker"), version = call.request.query.get("version-id-marker");
    if (!version.empty()) CO_TRY_OK(checkVersion(version));
    if (!version.empty() && marker.empty()) co_return Fault(Why::InvalidArgument, "version-id-marker needs a key-marker.");
    CO_TRY(Report report, co_await reportOf(call, "ListVersionsResult", marker));
    report.addKey("KeyMarker", marker);
    report.xml.add("VersionIdMarker", version);
    if (report.listed.page.truncated()) {
        report.addKey("NextKeyMarker", report.listed.page.last());
        report.xml.add("NextVersionIdMarker", "null");
    }
    co_return report.finish(call, true, true);
}

} // namespace skua::s3
