// The operations that bring bytes: PutObject and UploadPart, and their copying forms.
#include "s3/ops/payload.h"
#include "s3/ops/spool.h"
#include "s3/protocol/text.h"
#include "s3/store/multipart.h"

namespace skua::s3 {

namespace {

constexpr u64 kBlankEvery = 5 * kSecond;

Fault tooLarge() { return {Why::EntityTooLarge, "One request can write at most 5 TiB."}; }

Fault partTooLarge() { return {Why::EntityTooLarge, "A part has at most 5 GiB."}; }
Fault noLength() { return {Why::MissingContentLength, "The request needs Content-Length or x-amz-decoded-content-length."}; }

Response responseWith(const Seal& seal) {
    Response response{200, {{"ETag", seal.etag}}};
    if (seal.checksum) seal.checksum->addTo(response.headers);
    return response;
}

// The bytes of another object.
class Copy final : public SummedUpload {
public:
    Copy(Call& call, Object& from, Range range)
        : SummedUpload(call), from_(from), rest_(range), told_(call.tree.client.clock.now()) {}
    Task<Outcome<Buffer>> next() override {
        if (const Monotonic now = call_.tree.client.clock.now(); now.value - told_.value > kBlankEvery) {
            told_ = now;
            CO_TRY_OK(co_await call_.connection.sendBlank());
        }
        if (pieces_.empty()) {
            CO_TRY(const auto more, co_await readObject(call_.tree, from_, rest_));
            pieces_.assign(more.rbegin(), more.rend());
        }
        if (pieces_.empty()) {
            CO_TRY_OK(co_await finish());
            co_return Buffer();
        }
        const Buffer piece = pieces_.back();
        pieces_.pop_back();
        co_await add(piece);
        co_return piece;
    }

private:
    Object& from_;
    Range rest_;
    Monotonic told_;
    std::vector<Buffer> pieces_; // the next one is last
};

// The header is written like the target of a request.
Outcome<Request> sourceOf(const Request& request) {
    Request source;
    source.target = request.headers.get("x-amz-copy-source");
    if (!source.target.starts_with('/')) source.target.insert(0, "/");
    if (!source.locate("") || source.key.empty() || source.query.size() > (source.query.has("versionId") ? 1u : 0u))
        return Fault(Why::InvalidArgument, "x-amz-copy-source must be BUCKET/KEY, in percent encoding.");
    if (const auto version = source.query.find("versionId")) TRY_OK(checkVersion(*version));
    return source;
}

Outcome<bool> replaces(const Request& request, const std::string& directive) {
    const std::string value = request.headers.find(directive).value_or("COPY");
    if (value != "COPY" && value != "REPLACE") return Fault(Why::InvalidArgument, directive + " must be COPY or REPLACE.");
    return value == "REPLACE";
}

Task<Outcome<Object>> openSource(Call& call, Request source) {
    CO_TRY(Object from, co_await openObject(call.tree, source.bucket, source.key));
    if (judge(call.request.headers, "x-amz-copy-source-", from.validators()) != Verdict::kRead) co_return conditionFailed();
    co_return std::move(from);
}

Outcome<Range> rangeToCopy(const Request& request, u64 size) {
    const auto header = request.headers.find("x-amz-copy-source-range");
    if (!header) return Range{0, size};
    const auto ends = splitAt(header->starts_with("bytes=") ? std::string_view(*header).substr(6) : "", '-');
    const auto first = fromDigits(ends.front()), last = fromDigits(ends.back());
    if (ends.size() != 2 || !first || !last || *first > *last)
        return Fault(Why::InvalidArgument, "x-amz-copy-source-range must be bytes=FIRST-LAST.");
    if (*last >= size) return Fault(Why::InvalidRange, "The range ends after the source's " + std::to_string(size) + " bytes.");
    return Range{*first, *last - *first + 1};
}

Response resultOfCopy(const Seal& seal, Wall modified, std::string_view root = "CopyObjectResult") {
    Xml xml(root);
    xml.add("LastModified", isoDate(modified.value / kSecond)).add("ETag", seal.etag);
    if (seal.checksum) xml.add(seal.checksum->element(), seal.checksum->text());
    if (seal.checksum && root == "CopyObjectResult") xml.add("ChecksumType", seal.checksum->type());
    return xml.response();
}

} // namespace

Outcome<NewObject> newObjectOf(const std::string& bucket, const std::string& key, const Pairs& headers) {
    TRY(Description description, Description::of(headers));
    const auto none_match = headers.find("if-none-match");
    if (none_match.value_or("*") != "*")
        return Fault(Why::NotImplemented, "A write supports If-None-Match only with the value *.");
    return NewObject{bucket, key, std::move(description), 0, !none_match, headers.find("if-match")};
}

Outcome<u32> partNumberOf(const Request& request) {
    const u64 number = fromDigits(request.query.get("partNumber")).value_or(0);
    if (number < 1 || number > client::kMostParts) return Fault(Why::InvalidArgument, "partNumber must be 1 to 10000.");
    return static_cast<u32>(number);
}

Answer uploadPart(Call& call) {
    Payload payload(call);
    CO_TRY(const u32 number, partNumberOf(call.request));
    CO_TRY(const auto length, payload.begin(kLargestPart, partTooLarge()));
    if (!length) co_return noLength();
    CO_TRY(const UploadInfo upload, co_await findUpload(call.tree, call.request));
    if (const auto wanted = checksumWantedFor(upload)) CO_TRY_OK(payload.want(wanted->algorithm));
    Spool spool(call, payload, length);
    const Outcome<> stored = co_await storePart(call.tree, upload, number, *length, spool);
    co_await payload.settle();
    CO_TRY_OK(stored);
    co_return responseWith(payload.seal());
}

Answer uploadPartCopy(Call& call) {
    CO_TRY(const u32 number, partNumberOf(call.request));
    CO_TRY(const Request source, sourceOf(call.request));
    CO_TRY(const UploadInfo upload, co_await findUpload(call.tree, call.request));
    CO_TRY(Object from, co_await openSource(call, source));
    CO_TRY(const Range range, rangeToCopy(call.request, from.size()));
    if (range.length > kLargestPart) co_return partTooLarge();
    CO_TRY_OK(co_await call.reserve(range.length));
    if (from.reader) from.reader->setReadAhead(range.length / 2);
    Copy copy(call, from, range);
    if (const auto wanted = checksumWantedFor(upload)) CO_TRY_OK(copy.want(wanted->algorithm));
    Spool spool(call, copy, range.length);
    const Outcome<> stored = co_await storePart(call.tree, upload, number, range.length, spool);
    co_await copy.settle();
    CO_TRY_OK(stored);
    co_return resultOfCopy(copy.seal(), call.tree.client.clock.wall(), "CopyPartResult");
}

Answer putObject(Call& call) {
    Payload payload(call);
    CO_TRY(NewObject object, newObjectOf(call.request.bucket, call.request.key, call.request.headers));
    CO_TRY(const auto length, payload.begin(kLargestObject, tooLarge()));
    if (!length) co_return noLength();
    CO_TRY(const auto wanted, checksumAskedFor(call.request.headers));
    if (wanted) CO_TRY_OK(payload.want(wanted->algorithm));
    object.size = *length;
    CO_TRY_OK(co_await spoolObject(call, object, payload, length));
    co_return responseWith(payload.seal());
}

Answer copyObject(Call& call) {
    const Request& request = call.request;
    CO_TRY(NewObject object, newObjectOf(request.bucket, request.key, request.headers));
    CO_TRY(const Request source, sourceOf(request));
    CO_TRY(const bool new_headers, replaces(request, "x-amz-metadata-directive"));
    CO_TRY(const bool new_tags, replaces(request, "x-amz-tagging-directive"));
    CO_TRY(const auto checksum, checksumAskedFor(request.headers));

    CO_TRY(Object from, co_await openSource(call, source));
    if (!new_headers) object.description.headers = from.description.headers;
    if (!new_tags) object.description.tags = from.description.tags;
    CO_TRY_OK(object.description.check());
    object.size = from.size();
    if (object.size > kLargestObject) co_return tooLarge();

    const bool itself = source.bucket == request.bucket && source.key == request.key && !checksum;
    if (itself && !new_headers)
        co_return Fault(Why::InvalidRequest, "A copy of an object onto itself needs x-amz-metadata-directive: REPLACE.");
    // The bytes can stay if only one attribute changes, and no other key shares it.
    if (itself && object.replaces && !object.if_match && object.description.tags == from.description.tags &&
        from.inode.attributes.nlink == 1) {
        CO_TRY_OK(co_await describeObject(call.tree, from, object.description));
        CO_TRY(const Attributes now,
               co_await call.tree.files.utimes(from.inode.attributes.inode, from.inode.attributes.atime, std::nullopt));
        co_return resultOfCopy(from.seal, now.mtime);
    }
    CO_TRY_OK(co_await call.reserve(object.size));
    Copy copy(call, from, {0, object.size});
    if (const auto& wanted = checksum ? checksum : from.seal.checksum) CO_TRY_OK(copy.want(wanted->algorithm));
    CO_TRY(const Attributes made, co_await spoolObject(call, object, copy, object.size));
    co_return resultOfCopy(copy.seal(), made.mtime);
}

} // namespace skua::s3
