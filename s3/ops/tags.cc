// The tags of an object.
#include "s3/ops/payload.h"

namespace skua::s3 {

namespace {

Answer replaceTags(Call& call, Pairs tags, int status) {
    CO_TRY(const Object object, co_await openObject(call.tree, call.request.bucket, call.request.key));
    const Description description{object.description.headers, std::move(tags)};
    CO_TRY_OK(co_await describeObject(call.tree, object, description));
    co_return Response{status};
}

} // namespace

Answer getObjectTagging(Call& call) {
    CO_TRY(Object object, co_await openObject(call.tree, call.request.bucket, call.request.key));
    std::ranges::sort(object.description.tags);
    Xml xml("Tagging");
    xml.open("TagSet");
    for (const auto& [key, value] : object.description.tags) xml.open("Tag").add("Key", key).add("Value", value).close();
    co_return xml.response();
}

Answer putObjectTagging(Call& call) {
    CO_TRY(const auto document, co_await documentOf(call, "Tagging"));
    if (!document) co_return malformedXml("it is empty");
    CO_TRY(const Pairs tags, tagsOf(*document));
    co_return co_await replaceTags(call, tags, 200);
}

Answer deleteObjectTagging(Call& call) { return replaceTags(call, Pairs(), 204); }

} // namespace skua::s3
