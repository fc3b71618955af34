#include "s3/ops/routes.h"

#include <algorithm>
#include "s3/protocol/text.h"

namespace skua::s3 {

namespace {

constexpr std::string_view kReadParameters = "versionId partNumber response-",
                           kReadHeaders = "if-match if-none-match if-modified-since if-unmodified-since x-amz-checksum-mode";
// The first one that fits is chosen.
constexpr Route kRoutes[] = {
    {"ListBuckets", "GET", Scope::kService, "", listBuckets, "prefix max-buckets continuation-token bucket-region"},
    {"GetBucketLocation", "GET", Scope::kBucket, "location", getBucketLocation},
    {"GetBucketVersioning", "GET", Scope::kBucket, "versioning", getBucketVersioning},
    {"GetBucketCors", "GET", Scope::kBucket, "cors", getBucketCors},
    {"PutBucketCors", "PUT", Scope::kBucket, "cors", putBucketCors},
    {"DeleteBucketCors", "DELETE", Scope::kBucket, "cors", deleteBucketCors},
    {"ListMultipartUploads", "GET", Scope::kBucket, "uploads", listMultipartUploads,
     "prefix delimiter max-uploads encoding-type key-marker upload-id-marker"},
    {"ListObjectVersions", "GET", Scope::kBucket, "versions", listObjectVersions,
     "prefix delimiter max-keys encoding-type key-marker version-id-marker"},
    {"ListObjectsV2", "GET", Scope::kBucket, "list-type", listObjectsV2,
     "prefix delimiter max-keys encoding-type continuation-token start-after fetch-owner"},
    {"ListObjects", "GET", Scope::kBucket, "", listObjectsV1, "prefix delimiter max-keys encoding-type marker"},
    {"HeadBucket", "HEAD", Scope::kBucket, "", headBucket},
    {"CreateBucket", "PUT", Scope::kBucket, "", createBucket},
    {"DeleteBucket", "DELETE", Scope::kBucket, "", deleteBucket},
    {"DeleteObjects", "POST", Scope::kBucket, "delete", deleteObjects},
    {"GetObjectTagging", "GET", Scope::kObject, "tagging", getObjectTagging, "versionId"},
    {"PutObjectTagging", "PUT", Scope::kObject, "tagging", putObjectTagging, "versionId"},
    {"DeleteObjectTagging", "DELETE", Scope::kObject, "tagging", deleteObjectTagging, "versionId"},
    {"CreateMultipartUpload", "POST", Scope::kObject, "uploads", createMultipartUpload, "",
     "x-amz-meta- x-amz-tagging x-amz-checksum-type"},
    {"UploadPartCopy", "PUT", Scope::kObject, "uploadId x-amz-copy-source", uploadPartCopy, "partNumber",
     "x-amz-copy-source-range"},
    {"UploadPart", "PUT", Scope::kObject, "uploadId", uploadPart, "partNumber"},
    {"CompleteMultipartUpload", "POST", Scope::kObject, "uploadId", completeMultipartUpload, "",
     "if-match if-none-match x-amz-checksum-type x-amz-mp-object-size"},
    {"AbortMultipartUpload", "DELETE", Scope::kObject, "uploadId", abortMultipartUpload},
    {"ListParts", "GET", Scope::kObject, "uploadId", listParts, "max-parts part-number-marker"},
    {"GetObjectAttributes", "GET", Scope::kObject, "attributes", getObjectAttributes, "versionId",
     "x-amz-object-attributes x-amz-max-parts"},
    {"GetObject", "GET", Scope::kObject, "", getObject, kReadParameters, kReadHeaders},
    {"HeadObject", "HEAD", Scope::kObject, "", getObject, kReadParameters, kReadHeaders},
    {"CopyObject", "PUT", Scope::kObject, "x-amz-copy-source", copyObject, "",
     "if-match if-none-match x-amz-meta- x-amz-tagging x-amz-metadata-directive x-amz-tagging-directive"},
    {"PutObject", "PUT", Scope::kObject, "", putObject, "", "if-match if-none-match x-amz-meta- x-amz-tagging"},
    {"DeleteObject", "DELETE", Scope::kObject, "", deleteObject, "versionId", "if-match"},
};

// These belong to the signature and the body, or ask for nothing that a cluster could have.
constexpr std::string_view kAlwaysKnown =
    "x-amz-date x-amz-content-sha256 x-amz-decoded-content-length x-amz-trailer x-amz-sdk-checksum-algorithm "
    "x-amz-checksum-algorithm "
    "x-amz-user-agent x-amz-api-version x-amz-te x-amz-request-payer x-amz-optional-object-attributes "
    "x-amz-bypass-governance-retention";
constexpr std::string_view kOfCopies =
    "x-amz-copy-source-if-match x-amz-copy-source-if-none-match x-amz-copy-source-if-modified-since "
    "x-amz-copy-source-if-unmodified-since";
// With these values, a header asks for what the gateway does anyway.
constexpr std::pair<std::string_view, std::string_view> kKnownValues[] = {{"x-amz-acl", "private bucket-owner-full-control"},
                                                                          {"x-amz-storage-class", "standard"},
                                                                          {"x-amz-bucket-object-lock-enabled", "false"},
                                                                          {"x-amz-object-ownership", "bucketownerenforced"}};

bool isAmong(std::string_view name, std::string_view names) {
    return !name.empty() && std::ranges::any_of(splitAt(names, ' '), [&](std::string_view one) {
        return one.ends_with('-') ? name.starts_with(one) : name == one;
    });
}

bool isUnderstood(const Route& route, std::string_view name, std::string_view value) {
    if (!name.starts_with("x-amz-") &&
        !isAmong(name, "if-match if-none-match if-modified-since if-unmodified-since content-range"))
        return true;
    const auto harmless = [&](const auto& known) { return known.first == name && isAmong(lowered(value), known.second); };
    const bool copies = isAmong("x-amz-copy-source", route.markers);
    if (Checksum::named(name)) return !copies && route.run != createMultipartUpload;
    return isAmong(name, route.markers) || isAmong(name, route.headers) || isAmong(name, kAlwaysKnown) ||
           (copies && isAmong(name, kOfCopies)) || std::ranges::any_of(kKnownValues, harmless);
}

} // namespace

Outcome<> checkVersion(std::string_view id) {
    if (id == "null") return Ok{};
    return Fault(Why::InvalidArgument, "Invalid version id specified. Buckets have no versioning, so the only id is null.");
}

Outcome<const Route*> routeOf(const Request& request) {
    if (request.headers.has("x-amz-security-token"))
        return Fault(Why::InvalidToken, "The gateway knows no session tokens. Unset AWS_SESSION_TOKEN.");
    const Scope scope = request.bucket.empty() ? Scope::kService : request.key.empty() ? Scope::kBucket : Scope::kObject;
    const Route* const route = std::ranges::find_if(kRoutes, [&](const Route& one) {
        const auto given = [&](std::string_view name) {
            return name.empty() || (name.starts_with("x-amz-") ? request.headers : request.query).has(name);
        };
        return one.method == request.method && one.scope == scope && std::ranges::all_of(splitAt(one.markers, ' '), given);
    });
    if (route == std::end(kRoutes))
        return Fault(request.method == "POST" ? Why::NotImplemented : Why::MethodNotAllowed,
                     "The gateway has no such operation.");
    for (const auto& [name, _] : request.query)
        if (!isAmong(name, route->markers) && name != "x-id" && !isAmong(name, route->parameters))
            return Fault(Why::NotImplemented, "The gateway does not support the parameter '" + name + "' here.");
    for (const auto& [name, value] : request.headers)
        if (!isUnderstood(*route, name, value))
            return Fault(Why::NotImplemented,
                         "The gateway does not support the header " + name + " here, or not with this value.");
    if (const auto version = request.query.find("versionId")) TRY_OK(checkVersion(*version));
    return route;
}

} // namespace skua::s3
