#include "s3/ops/post.h"

#include "s3/ops/payload.h"
#include "s3/ops/routes.h"
#include "s3/ops/spool.h"
#include "s3/protocol/text.h"

namespace skua::s3 {

namespace {

constexpr std::size_t kFieldBytesAtOnce = 8192, kFileBytesAtOnce = 64u << 10;

// False: the body has ended.
Task<Outcome<bool>> readInto(FormDecoder& form, Connection& connection, std::size_t most) {
    const Buffer bytes = Buffer::allocate(most);
    std::size_t filled = 0;
    for (std::size_t got = 1; got > 0 && filled < most; filled += got) {
        CO_TRY(got, co_await connection.read(bytes.span().subspan(filled)));
    }
    CO_TRY_OK(form.take(bytes.view().substr(0, filled)));
    co_return filled > 0;
}

Fault formCutOff() { return {Why::MalformedPOSTRequest, "The form ends before its file does."}; }

class FormFile final : public SummedUpload {
public:
    FormFile(Call& call, FormDecoder& form, FileSizes sizes, Claimed claimed) : SummedUpload(call), form_(form), sizes_(sizes) {
        expect(std::move(claimed));
    }
    Task<Outcome<Buffer>> next() override {
        for (bool more = true; more;) {
            const Buffer piece = Buffer::copyOf(form_.takeFile());
            size_ += piece.size();
            if (size_ > std::min(sizes_.most, kLargestObject))
                co_return Fault(Why::EntityTooLarge, "The file is larger than the policy allows.");
            if (!piece.empty()) {
                co_await add(piece);
                co_return piece;
            }
            CO_TRY(more, co_await readInto(form_, call_.connection, kFileBytesAtOnce));
        }
        if (!form_.hasWholeFile()) co_return formCutOff();
        if (size_ < sizes_.least) co_return Fault(Why::EntityTooSmall, "The file is smaller than the policy allows.");
        CO_TRY_OK(co_await finish());
        co_return Buffer();
    }

private:
    FormDecoder& form_;
    const FileSizes sizes_;
    u64 size_ = 0;
};

// The PUT that the form stands for, so that the same rules say what the gateway understands.
Outcome<Request> asPut(const Request& post, const Pairs& fields) {
    Request put;
    put.method = "PUT";
    put.bucket = post.bucket;
    put.key = fields.get("key");
    if (put.key.empty()) return Fault(Why::InvalidArgument, "The form needs a field named 'key' before its file.");
    for (const auto& [name, value] : fields) {
        if (name == "x-amz-algorithm" || name == "x-amz-credential" || name == "x-amz-signature") continue;
        if (name != "tagging") {
            put.headers.emplace_back(name == "acl" ? "x-amz-acl" : name, value);
            continue;
        }
        TRY(const Element document, parseXml(value, "Tagging"));
        TRY(const Pairs tags, tagsOf(document));
        put.headers.emplace_back("x-amz-tagging", queryText(tags));
    }
    TRY(const Route* const route, routeOf(put));
    if (route->run != putObject) return Fault(Why::NotImplemented, "A form cannot copy an object.");
    return put;
}

Response responseToForm(const Call& call, const Pairs& fields, const Seal& seal) {
    const Request& request = call.request;
    const std::string key = fields.get("key"), status = fields.get("success_action_status");
    const std::string url = call.connection.origin() +
                            (request.by_host ? "/" : "/" + percentEncoded(request.bucket, Slash::kEncode) + "/") +
                            percentEncoded(key, Slash::kKeep);
    const std::string next = fields.find("success_action_redirect").value_or(fields.get("redirect"));
    Response response{status == "200" ? 200 : 204};
    if (!next.empty()) response.status = 303;
    else if (status == "201")
        response = Xml("PostResponse")
                       .add("Location", url)
                       .add("Bucket", request.bucket)
                       .add("Key", key)
                       .add("ETag", seal.etag)
                       .response(201);
    const std::string result = queryText({{"bucket", request.bucket}, {"key", key}, {"etag", seal.etag}});
    response.headers.set("Location", next.empty() ? url : next + (next.contains('?') ? "&" : "?") + result);
    response.headers.set("ETag", seal.etag);
    if (seal.checksum) seal.checksum->addTo(response.headers);
    return response;
}

} // namespace

Task<Outcome<FormDecoder>> readFields(Connection& connection) {
    CO_TRY(FormDecoder form, FormDecoder::of(connection.request().headers.get("content-type")));
    while (!form.hasFields()) {
        CO_TRY(const bool more, co_await readInto(form, connection, kFieldBytesAtOnce));
        if (!more) co_return formCutOff();
    }
    co_return form;
}

Answer postObject(Call& call, FormDecoder& form) {
    const Pairs& fields = form.fields();
    CO_TRY(const Request put, asPut(call.request, fields));
    CO_TRY(const FileSizes sizes, checkPolicy(fields, put.bucket, call.tree.client.clock.wall().value / kSecond));
    CO_TRY(NewObject object, newObjectOf(put.bucket, put.key, put.headers));
    CO_TRY(const Claimed claimed, claimedBy(put));
    if (!call.request.length) co_return Fault(Why::MissingContentLength, "A form needs Content-Length.");
    object.size = std::min(*call.request.length, std::max<u64>(sizes.most, 1));
    FormFile file(call, form, sizes, claimed);
    CO_TRY_OK(co_await spoolObject(call, object, file, std::nullopt));
    co_return responseToForm(call, fields, file.seal());
}

} // namespace skua::s3
