// PutObject and CopyObject.
#include "s3/ops/payload.h"
#include "s3/protocol/text.h"

namespace skua::s3 {

namespace {

constexpr u64 kLargestObject = u64{5} << 40, kBlankEvery = 5 * kSecond;

Fault tooLarge() { return {Why::EntityTooLarge, "One request can write at most 5 TiB."}; }

Outcome<NewObject> newObjectOf(const Request& request) {
    TRY(Description description, Description::of(request.headers));
    const auto none_match = request.headers.find("if-none-match");
    if (none_match.value_or("*") != "*")
        return Fault(Why::NotImplemented, "A write supports If-None-Match only with the value *.");
    return NewObject{request.bucket, request.key, std::move(description), 0, !none_match};
}

Answer storePayload(Call& call, Payload& payload) {
    CO_TRY(NewObject object, newObjectOf(call.request));
    CO_TRY(const auto length, payload.begin(kLargestObject, tooLarge()));
    if (!length) co_return Fault(Why::MissingContentLength, "The request needs Content-Length or x-amz-decoded-content-length.");
    object.size = *length;
    CO_TRY_OK(co_await call.reserve(object.size));
    CO_TRY_OK(co_await storeObject(call.tree, object, payload));
    const Seal seal = payload.seal();
    Response response{200, {{"ETag", seal.etag}}};
    if (seal.checksum) {
        response.headers.set(seal.checksum->header(), base64Of(seal.checksum->digest));
        response.headers.set("x-amz-checksum-type", "FULL_OBJECT");
    }
    co_return response;
}

// The bytes of another object. `co_await settle()` before it is destroyed.
class Copy final : public Upload {
public:
    Copy(Call& call, Object& from, std::optional<Checksum> checksum)
        : call_(call), from_(from), sums_(call.helpers), rest_{0, from.size()}, told_(call.tree.client.clock.now()) {
        seal_.checksum = std::move(checksum);
        sums_.want(Algorithm::kMd5);
        if (seal_.checksum) sums_.want(seal_.checksum->algorithm);
    }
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
            auto digests = co_await sums_.digests();
            seal_.etag = Seal::ofMd5(digests[Algorithm::kMd5]).etag;
            if (seal_.checksum) seal_.checksum->digest = digests[seal_.checksum->algorithm];
            co_return Buffer();
        }
        const Buffer piece = pieces_.back();
        pieces_.pop_back();
        co_await sums_.add(piece);
        co_return piece;
    }
    Seal seal() const override { return seal_; }
    Task<> settle() { return sums_.settle(); }

private:
    Call& call_;
    Object& from_;
    Sums sums_;
    Range rest_;
    Monotonic told_;
    std::vector<Buffer> pieces_; // the next one is last
    Seal seal_;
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

Response resultOfCopy(const Seal& seal, Wall modified) {
    Xml xml("CopyObjectResult");
    xml.add("LastModified", isoDate(modified.value / kSecond)).add("ETag", seal.etag);
    const std::string name = seal.checksum ? "Checksum" + seal.checksum->name() : "";
    if (seal.checksum) xml.add(name, base64Of(seal.checksum->digest));
    return xml.response();
}

} // namespace

Answer putObject(Call& call) {
    Payload payload(call);
    const Outcome<Response> response = co_await storePayload(call, payload);
    co_await payload.settle();
    co_return response;
}

Answer copyObject(Call& call) {
    const Request& request = call.request;
    CO_TRY(NewObject object, newObjectOf(request));
    CO_TRY(const Request source, sourceOf(request));
    CO_TRY(const bool new_headers, replaces(request, "x-amz-metadata-directive"));
    CO_TRY(const bool new_tags, replaces(request, "x-amz-tagging-directive"));
    const auto algorithm = request.headers.find("x-amz-checksum-algorithm");
    const auto checksum = Checksum::named("x-amz-checksum-" + lowered(algorithm.value_or("")));
    if (algorithm && !checksum) co_return Fault(Why::NotImplemented, "The gateway does not know this x-amz-checksum-algorithm.");

    CO_TRY(Object from, co_await openObject(call.tree, source.bucket, source.key));
    if (judge(request.headers, "x-amz-copy-source-", from.validators()) != Verdict::kRead) co_return conditionFailed();
    if (!new_headers) object.description.headers = from.description.headers;
    if (!new_tags) object.description.tags = from.description.tags;
    CO_TRY_OK(object.description.check());
    object.size = from.size();
    if (object.size > kLargestObject) co_return tooLarge();

    if (source.bucket == request.bucket && source.key == request.key && object.replaces && !checksum) {
        if (!new_headers)
            co_return Fault(Why::InvalidRequest, "A copy of an object onto itself needs x-amz-metadata-directive: REPLACE.");
        CO_TRY_OK(co_await describeObject(call.tree, from, object.description));
        CO_TRY(const Attributes now, co_await call.tree.files.utimes(from.attributes.inode, from.attributes.atime, std::nullopt));
        co_return resultOfCopy(from.seal, now.mtime);
    }
    CO_TRY_OK(co_await call.reserve(2 * object.size));
    Copy copy(call, from, checksum ? checksum : from.seal.checksum);
    const Outcome<Attributes> made = co_await storeObject(call.tree, object, copy);
    co_await copy.settle();
    CO_TRY_OK(made);
    co_return resultOfCopy(copy.seal(), made->mtime);
}

} // namespace skua::s3
