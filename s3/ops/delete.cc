// DeleteObject and DeleteObjects. What they remove stays as a past version of the file system.
#include "s3/ops/payload.h"

namespace skua::s3 {

namespace {

constexpr std::size_t kMostDeletions = 1000, kDeletionsAtOnce = 16;

struct Deletion {
    std::string key;
    std::optional<std::string> version, etag;
    Outcome<> outcome = Ok{};
};

Outcome<Deletion> deletionOf(const Element& object) {
    Deletion deletion;
    if (object.name != "Object" || !object.child("Key")) return malformedXml("it must list Objects, each with a Key");
    for (const Element& part : object.children) {
        if (part.name == "Key") deletion.key = part.text;
        else if (part.name == "VersionId") deletion.version = part.text;
        else if (part.name == "ETag") deletion.etag = part.text;
        else deletion.outcome = Fault(Why::NotImplemented, "A deletion supports no condition but the ETag.");
    }
    if (deletion.version && deletion.outcome) deletion.outcome = checkVersion(*deletion.version);
    return deletion;
}

Task<> deleteSome(Call& call, std::vector<Deletion>& all, std::size_t& next) {
    while (next < all.size()) {
        Deletion& one = all[next++];
        if (one.outcome) one.outcome = co_await removeObject(call.tree, call.request.bucket, one.key, one.etag);
    }
}

} // namespace

Answer deleteObject(Call& call) {
    const Request& request = call.request;
    CO_TRY_OK(co_await removeObject(call.tree, request.bucket, request.key, request.headers.find("if-match")));
    co_return Response{204};
}

Answer deleteObjects(Call& call) {
    CO_TRY_OK(co_await call.tree.bucket(call.request.bucket));
    CO_TRY(auto document, co_await documentOf(call, "Delete"));
    if (!document) co_return malformedXml("it is empty");
    std::vector<Deletion> all;
    for (const Element& element : document->children)
        if (element.name != "Quiet") { CO_TRY(all.emplace_back(), deletionOf(element)); }
    if (all.empty() || all.size() > kMostDeletions) co_return malformedXml("it must name 1 to 1,000 objects");
    const bool quiet = document->textOf("Quiet") == "true";
    document.reset(); // It takes many times its text.

    std::size_t next = 0;
    TaskGroup deleting;
    for (std::size_t n = 0; n < kDeletionsAtOnce; n++) deleting.spawn(deleteSome(call, all, next));
    co_await deleting.all();

    Xml xml("DeleteResult");
    for (const Deletion& one : all) {
        if (one.outcome && quiet) continue;
        xml.open(one.outcome ? "Deleted" : "Error").add("Key", one.key);
        if (one.version) xml.add("VersionId", *one.version);
        if (!one.outcome) xml.add("Code", one.outcome.error().code()).add("Message", one.outcome.error().message);
        xml.close();
    }
    co_return xml.response();
}

} // namespace skua::s3
