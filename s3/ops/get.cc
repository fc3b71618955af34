// GetObject, HeadObject and GetObjectAttributes.
#include <fmt/format.h>
#include <set>
#include "s3/ops/call.h"
#include "s3/protocol/text.h"

namespace skua::s3 {

namespace {

Outcome<Response> headersOf(const Request& request, const Object& object) {
    Response response{200, object.description.headers};
    Pairs& headers = response.headers;
    if (!headers.has("content-type")) headers.set("content-type", "binary/octet-stream");
    for (const auto& [name, value] : request.query) {
        if (!name.starts_with("response-")) continue;
        const std::string header = name.substr(name.find('-') + 1);
        if (!isContentHeader(header))
            return Fault(Why::InvalidArgument, "The parameter '" + name + "' names no header that it can set.");
        headers.set(header, value);
    }
    headers.set("ETag", object.seal.etag);
    headers.set("Last-Modified", httpDate(object.validators().modified));
    headers.set("Accept-Ranges", "bytes");
    if (request.query.has("partNumber") && object.seal.etag.contains('-')) headers.set("x-amz-mp-parts-count", "1");
    if (!object.description.tags.empty()) headers.set("x-amz-tagging-count", std::to_string(object.description.tags.size()));
    return response;
}

// Every object is one part.
Outcome<std::optional<Range>> partOf(const Request& request, const Object& object) {
    if (!request.query.has("partNumber")) return rangeOf(request.headers, object.size(), object.validators());
    if (request.headers.has("range")) return Fault(Why::InvalidRequest, "A request cannot have both a Range and a partNumber.");
    TRY(const u32 number, partNumberOf(request));
    if (number != 1) return Fault(Why::InvalidPartNumber, "The object has only the part 1.");
    return object.size() == 0 ? std::nullopt : std::optional(Range{0, object.size()});
}

} // namespace

Answer getObject(Call& call) {
    const Request& request = call.request;
    CO_TRY(Object object, co_await openObject(call.tree, request.bucket, request.key));
    CO_TRY(Response response, headersOf(request, object));
    const Verdict verdict = judge(request.headers, "", object.validators());
    if (verdict == Verdict::kFailed) co_return conditionFailed();
    if (verdict == Verdict::kNotModified) co_return Response{304, response.headers};

    CO_TRY(const auto part, partOf(request, object));
    Range range = part.value_or(Range{0, object.size()});
    const u64 length = range.length;
    if (part) {
        response.status = 206;
        response.headers.set("Content-Range",
                             fmt::format("bytes {}-{}/{}", range.offset, range.offset + length - 1, object.size()));
    } else if (object.seal.checksum && lowered(request.headers.get("x-amz-checksum-mode")) == "enabled") {
        object.seal.checksum->addTo(response.headers);
    }
    if (request.method == "HEAD") range.length = 0;
    CO_TRY_OK(co_await call.reserve(range.length));
    if (part && object.reader) object.reader->setReadAhead(length / 2); // The next request may be for any other range.

    // Until the first bytes are read, a failure can have its status. A later one ends the connection.
    CO_TRY(auto pieces, co_await readObject(call.tree, object, range));
    CO_TRY_OK(co_await call.connection.respond(response, length));
    while (!pieces.empty()) {
        CO_TRY_OK(co_await call.connection.write(std::move(pieces)));
        CO_TRY(pieces, co_await readObject(call.tree, object, range));
    }
    co_return response;
}

Answer getObjectAttributes(Call& call) {
    CO_TRY(const Object object, co_await openObject(call.tree, call.request.bucket, call.request.key));
    const std::string names = call.request.headers.get("x-amz-object-attributes");
    std::set<std::string_view> wanted;
    for (const std::string_view name : splitAt(names, ',')) wanted.insert(withoutBlanks(name));
    const Seal& seal = object.seal;
    Xml xml("GetObjectAttributesResponse");
    if (wanted.erase("ETag")) xml.add("ETag", seal.etag.substr(1, seal.etag.size() - 2));
    if (wanted.erase("Checksum") && seal.checksum) {
        xml.open("Checksum").add(seal.checksum->element(), base64Of(seal.checksum->digest));
        xml.add("ChecksumType", seal.checksum->type()).close();
    }
    if (wanted.erase("ObjectParts") && seal.etag.contains('-')) xml.open("ObjectParts").add("PartsCount", 1).close();
    if (wanted.erase("StorageClass")) xml.add("StorageClass", "STANDARD");
    if (wanted.erase("ObjectSize")) xml.add("ObjectSize", object.size());
    if (!wanted.empty())
        co_return Fault(Why::InvalidArgument,
                        "x-amz-object-attributes must name ETag, Checksum, ObjectParts, StorageClass or ObjectSize.");
    Response response = xml.response();
    response.headers.set("Last-Modified", httpDate(object.validators().modified));
    co_return response;
}

} // namespace skua::s3
