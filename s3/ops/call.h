// Call: what an operation has of its request. routes.cc chooses the operation.
#pragma once

#include "core/async/offload.h"
#include "s3/http/connection.h"
#include "s3/ops/room.h"
#include "s3/protocol/signature.h"
#include "s3/store/objects.h"

namespace skua::s3 {

struct Call {
    const Request& request;
    Connection& connection;
    Tree& tree;
    const std::string& key_name;
    std::optional<SignatureChain> chain;
    Offload& helpers;
    Rooms& rooms;
    u64 memory = 0; // of the room for reading; the worker gives it back

    // Before an object or a document is read.
    Task<Outcome<>> reserve(u64 size) {
        if (size > kSmallObject) { CO_TRY(memory, co_await rooms.reading.take(std::min(Room::kMostForOne, 3 * size))); }
        co_return Ok{};
    }
    // S3 has accounts, and a cluster has none. So all that a key reaches is shown as its own.
    void addOwner(Xml& xml) const { xml.open("Owner").add("ID", key_name).add("DisplayName", key_name).close(); }
};

// An operation that has responded by itself returns any Response.
using Answer = Task<Outcome<Response>>;

// buckets.cc
Answer listBuckets(Call& call);
Answer createBucket(Call& call);
Answer headBucket(Call& call);
Answer deleteBucket(Call& call);
Answer getBucketLocation(Call& call);
Answer getBucketVersioning(Call& call);
// cors.cc
Answer getBucketCors(Call& call);
Answer putBucketCors(Call& call);
Answer deleteBucketCors(Call& call);
// The headers for a request from a web page, or for the preflight of one. None: the bucket's rules do not permit it.
Task<Outcome<std::optional<Pairs>>> corsHeadersFor(Tree& tree, const Request& request);
// list.cc
Answer listObjectsV1(Call& call);
Answer listObjectsV2(Call& call);
Answer listObjectVersions(Call& call);
// get.cc
Answer getObject(Call& call); // also for HEAD
Answer getObjectAttributes(Call& call);
// put.cc
Answer putObject(Call& call);
Answer copyObject(Call& call);
Answer uploadPart(Call& call);
Answer uploadPartCopy(Call& call);
// multipart.cc
Answer createMultipartUpload(Call& call);
Answer completeMultipartUpload(Call& call);
Answer abortMultipartUpload(Call& call);
Answer listParts(Call& call);
Answer listMultipartUploads(Call& call);
// delete.cc
Answer deleteObject(Call& call);
Answer deleteObjects(Call& call);
// tags.cc
Answer getObjectTagging(Call& call);
Answer putObjectTagging(Call& call);
Answer deleteObjectTagging(Call& call);

inline constexpr u64 kLargestObject = u64{5} << 40;
// With the description and the conditions in these headers.
Outcome<NewObject> newObjectOf(const std::string& bucket, const std::string& key, const Pairs& headers);
Outcome<u32> partNumberOf(const Request& request);
// Objects have only the version "null", as in a bucket that has never had versioning.
Outcome<> checkVersion(std::string_view id);

} // namespace skua::s3
