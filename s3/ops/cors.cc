// A bucket's CORS rules, which are an extended attribute of its directory.
#include "s3/protocol/cors.h"
#include "s3/ops/payload.h"

namespace skua::s3 {

namespace {

Answer replaceCors(Call& call, CorsRules rules, int status) {
    CO_TRY(const Described bucket, co_await call.tree.bucket(call.request.bucket));
    const u32 uid = call.tree.owner().uid;
    if (uid != 0 && uid != bucket.attributes.uid)
        co_return Fault(Why::AccessDenied, "Only the owner of a bucket may change its CORS rules.");
    const std::string value = rules.value();
    CO_TRY_OK(co_await call.tree.setXattr(bucket.attributes.inode, kCorsXattr, value));
    co_return Response{status};
}

} // namespace

Answer getBucketCors(Call& call) {
    CO_TRY(const Described bucket, co_await call.tree.bucket(call.request.bucket));
    const CorsRules rules = CorsRules::stored(bucket.xattr(kCorsXattr));
    if (rules.empty()) co_return Fault(Why::NoSuchCORSConfiguration, "The bucket has no CORS rules.");
    co_return rules.document();
}

Answer putBucketCors(Call& call) {
    CO_TRY(const auto document, co_await documentOf(call, "CORSConfiguration"));
    if (!document) co_return malformedXml("it is empty");
    CO_TRY(const CorsRules rules, CorsRules::of(*document));
    co_return co_await replaceCors(call, rules, 200);
}

Answer deleteBucketCors(Call& call) { return replaceCors(call, CorsRules(), 204); }

Task<Outcome<std::optional<Pairs>>> corsHeadersFor(Tree& tree, const Request& request) {
    CO_TRY(const Described bucket, co_await tree.bucket(request.bucket));
    const Pairs& headers = request.headers;
    const std::string method = headers.find("access-control-request-method").value_or(request.method);
    co_return CorsRules::stored(bucket.xattr(kCorsXattr))
        .permit(headers.get("origin"), method, headers.get("access-control-request-headers"));
}

} // namespace skua::s3
