// Buckets are the directories at the top of the key's volume.
#include "s3/ops/payload.h"
#include "s3/protocol/text.h"
#include "s3/store/multipart.h"

namespace skua::s3 {

namespace {

constexpr u64 kMostBucketsInPage = 10'000;
constexpr const char* kRegion = "us-east-1";

Task<Outcome<Described>> bucketOf(Call& call) { return call.tree.bucket(call.request.bucket); }

// The first `most` after `after`, with the times when they were made.
Task<Outcome<std::map<std::string, Wall>>> firstBuckets(Tree& tree, std::string prefix, std::string after, u64 most) {
    CO_TRY(const Described top, co_await tree.root());
    CO_TRY_OK(tree.need(top, kMayRead));
    std::map<std::string, Wall> first;
    client::DirectoryPages pages(tree.client.metadata.inodes, top.attributes.inode, client::Detail::kAttributes, 4096);
    while (!pages.ended()) {
        CO_TRY(const auto entries, co_await pages.next());
        for (const auto& entry : entries) {
            if (entry.inode.isDirectory() && entry.attributes && entry.name > after && entry.name.starts_with(prefix) &&
                isUtf8(entry.name))
                first[entry.name] = entry.attributes->birth;
            if (first.size() > most) first.erase(std::prev(first.end()));
        }
    }
    co_return first;
}

} // namespace

Answer listBuckets(Call& call) {
    const Pairs& query = call.request.query;
    const u64 most = query.has("max-buckets") ? fromDigits(query.get("max-buckets")).value_or(0) : kMostBucketsInPage;
    const auto after = fromBase64(query.get("continuation-token"));
    if (most < 1 || most > kMostBucketsInPage) co_return Fault(Why::InvalidArgument, "max-buckets must be 1 to 10000.");
    if (!after) co_return Fault(Why::InvalidArgument, "The continuation token is not valid.");
    CO_TRY(auto buckets, co_await firstBuckets(call.tree, query.get("prefix"), *after, most + 1));
    if (query.find("bucket-region").value_or(kRegion) != kRegion) buckets.clear();
    Xml xml("ListAllMyBucketsResult");
    call.addOwner(xml);
    if (buckets.size() > most) {
        buckets.erase(std::prev(buckets.end()));
        xml.add("ContinuationToken", base64Of(buckets.rbegin()->first));
    }
    if (query.has("prefix")) xml.add("Prefix", query.get("prefix"));
    xml.open("Buckets");
    for (const auto& [name, made] : buckets)
        xml.open("Bucket")
            .add("Name", name)
            .add("CreationDate", isoDate(made.value / kSecond))
            .add("BucketRegion", kRegion)
            .close();
    co_return xml.response();
}

// A cluster has no regions, so any LocationConstraint is met.
Answer createBucket(Call& call) {
    const std::string& name = call.request.bucket;
    CO_TRY(const auto wishes, co_await documentOf(call, "CreateBucketConfiguration"));
    if (wishes && wishes->children.size() > (wishes->child("LocationConstraint") ? 1u : 0u))
        co_return Fault(Why::NotImplemented, "The gateway supports no configuration of a bucket but its location.");
    const Outcome<Described> old = co_await bucketOf(call);
    const u32 uid = call.tree.owner().uid;
    // In its first region, S3 lets the owner repeat the request.
    if (old && !wishes && (uid == 0 || uid == old->attributes.uid)) co_return Response{200, {{"Location", "/" + name}}};
    if (!old) {
        CO_TRY_OK(checkNewBucketName(name));
        CO_TRY(const Described top, co_await call.tree.root());
        CO_TRY(const auto made, co_await call.tree.makeDirectory(top, name, Kind::kPlain));
        if (made) co_return Response{200, {{"Location", "/" + name}}};
        const Outcome<Described> other = co_await bucketOf(call);
        if (other.is(Why::NoSuchBucket)) co_return Fault(Why::KeyConflict, "A file has the name of this bucket.");
    }
    co_return Fault(Why::BucketAlreadyOwnedByYou, "The bucket '" + name + "' exists already.");
}

Answer headBucket(Call& call) {
    CO_TRY_OK(co_await bucketOf(call));
    co_return Response{200, {{"x-amz-bucket-region", kRegion}}};
}

Answer deleteBucket(Call& call) {
    CO_TRY(const Described bucket, co_await bucketOf(call));
    CO_TRY(const Described top, co_await call.tree.root());
    // As in S3, unfinished uploads do not keep a bucket that has no objects.
    CO_TRY_OK(call.tree.needToRemove(top, bucket.attributes));
    CO_TRY(bool removed, co_await call.tree.isBare(bucket.attributes.inode));
    if (removed) { CO_TRY(removed, co_await abortAllUploads(call.tree, call.request.bucket)); }
    if (removed) { CO_TRY(removed, co_await call.tree.removeIfBare(top, call.request.bucket, bucket)); }
    if (removed) co_return Response{204};
    co_return Fault(
        Why::BucketNotEmpty,
        "The bucket is not empty. It may have other users' uploads, or files that S3 does not list, such as symbolic links.");
}

Answer getBucketLocation(Call& call) {
    CO_TRY_OK(co_await bucketOf(call));
    co_return Xml("LocationConstraint").response();
}

Answer getBucketVersioning(Call& call) {
    CO_TRY_OK(co_await bucketOf(call));
    co_return Xml("VersioningConfiguration").response();
}

} // namespace skua::s3
