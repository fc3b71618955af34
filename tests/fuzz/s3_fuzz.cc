// Arbitrary bytes to all that the S3 gateway parses. The first byte chooses a beginning, so that the parts behind the head of a
// request are reached, too. The second says how large the pieces are in which the bytes arrive.
#include <algorithm>
#include "s3/protocol/chunks.h"
#include "s3/protocol/conditions.h"
#include "s3/protocol/cors.h"
#include "s3/protocol/form.h"
#include "s3/protocol/names.h"
#include "s3/protocol/parser.h"
#include "s3/protocol/parts.h"
#include "s3/protocol/text.h"

using namespace skua;
using namespace skua::s3;

namespace {

constexpr u64 kNow = 1'369'353'600;
const std::string kSigned = "PUT /b/k HTTP/1.1\r\nx-amz-date: 20130524T000000Z\r\nAuthorization: AWS4-HMAC-SHA256 ";
const std::string kStreamed =
    kSigned + "Credential=k/20130524/r/s3/aws4_request,SignedHeaders=x-amz-date,Signature=0\r\nx-amz-content-sha256: STREAMING-";
const std::string kBeginnings[] = {"",
                                   "GET /",
                                   "GET /b?AWSAccessKeyId=k&Expires=9999999999&",
                                   "GET /b/k HTTP/1.1\r\nRange: bytes=",
                                   "PUT /b/k HTTP/1.1\r\nx-amz-tagging: ",
                                   kSigned,
                                   kStreamed + "AWS4-HMAC-SHA256-PAYLOAD-TRAILER\r\n\r\n",
                                   kStreamed + "UNSIGNED-PAYLOAD-TRAILER\r\n\r\n",
                                   kStreamed + "UNSIGNED-PAYLOAD-TRAILER\r\nTransfer-Encoding: chunked\r\n\r\n"};
const std::string kEnds[] = {"", " HTTP/1.1\r\n\r\n", "\r\nx-amz-content-sha256: UNSIGNED-PAYLOAD\r\n\r\n"};

void asText(const std::string& text) {
    CHECK(percentDecoded(percentEncoded(text, Slash::kKeep)) == text && fromBase64(base64Of(text)) == text);
    if (const auto document = parseXml("<a>" + text + "</a>", "a")) (void)tagsOf(*document);
    if (const auto document = parseXml("<a><Part><PartNumber>1</PartNumber><ETag>" + text + "</Part></a>", "a"))
        if (const auto parts = partsIn(*document))
            (void)sealOfParts(*parts, {parts->size(), {0, Seal::parse(text)}}, std::nullopt);
    (void)CorsRules::stored("AllowedMethod=GET&AllowedOrigin=" + text).permit(text, "GET", text);
    (void)checkPolicy({{"policy", base64Of(R"({"expiration": "2100-01-01T00:00:00Z", "conditions": [)" + text + "]}")}}, "b",
                      kNow);
    if (isUtf8(text) && !text.contains('\0')) CHECK(parseXml(Xml("a").text(text).response().body, "a")->text == text);
    const Response response{200, Description::stored(text, text).headers};
    CHECK(static_cast<std::size_t>(std::ranges::count(response.head(), '\n')) == response.headers.size() + 2);
    (void)Seal::stored("0.0.0 " + text, {}, {});
}

std::optional<ChunkDecoder> judgeHead(Request& request) {
    if (!request.locate("s3.test")) return std::nullopt;
    if (const auto path = pathOf(request.key))
        for (const std::string& name : path->directories) CHECK(!name.empty() && name != ".." && !name.contains('/'));
    if (const auto range = rangeOf(request.headers, 100, {"\"a\"", kNow}); range && *range)
        CHECK((*range)->length > 0 && (*range)->offset < 100 && (*range)->length <= 100 - (*range)->offset);
    (void)judge(request.headers, "", {"\"a\"", kNow});
    (void)Description::of(request.headers);
    (void)claimedBy(request);
    const auto signature = Signature::of(request, kNow);
    if (!signature) return std::nullopt;
    CHECK(!signature->isBy("secret"));
    auto decoder = ChunkDecoder::of(request, signature->chain("secret"));
    return decoder ? std::move(*decoder) : std::nullopt;
}

void asRequest(std::string_view rest, std::size_t piece) {
    RequestParser parser;
    std::optional<ChunkDecoder> decoder;
    std::array<u8, 50> room;
    for (std::string input; !rest.empty();) {
        input += rest.substr(0, piece);
        rest.remove_prefix(std::min(piece, rest.size()));
        if (!parser.hasHead()) {
            const auto used = parser.takeHead(input);
            if (!used) return;
            input.erase(0, *used);
            if (parser.hasHead()) decoder = judgeHead(parser.request());
        }
        while (decoder) {
            const std::size_t plain = input.copy(reinterpret_cast<char*>(room.data()), room.size());
            const auto step = parser.request().chunked ? parser.takeChunks(input, room) : RequestParser::Step{plain, plain};
            if (!step || !decoder->decode(std::span(room).first(step->decoded))) return;
            if (step->used == 0) break;
            input.erase(0, step->used);
        }
    }
    if (decoder) (void)decoder->finish();
}

void asForm(const std::string& text, std::size_t piece) {
    (void)FormDecoder::of("multipart/form-data" + text);
    const std::string body = "--b\r\nContent-Disposition: form-data; name=" + text + "\r\n\r\n\r\n--b--";
    FormDecoder form = *FormDecoder::of("multipart/form-data; boundary=b");
    for (std::size_t at = 0; at < body.size(); at += piece)
        if (!form.take(std::string_view(body).substr(at, piece))) return;
    CHECK(!form.takeFile().contains("\r\n--b"));
    (void)Signature::ofForm(form.fields());
}

} // namespace

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
    if (size < 2) return 0;
    const std::string text(reinterpret_cast<const char*>(data) + 2, size - 2);
    if (data[1] == 0) asText(text);
    else if (data[0] % 8 == 7) asForm(text, data[1]);
    else asRequest(kBeginnings[data[0] % std::size(kBeginnings)] + text + kEnds[data[0] / 86], data[1]);
    return 0;
}
