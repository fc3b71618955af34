// The pure parts of the S3 gateway. The signatures are the examples of the S3 API reference.
#include <gtest/gtest.h>
#include "s3/protocol/chunks.h"
#include "s3/protocol/conditions.h"
#include "s3/protocol/description.h"
#include "s3/protocol/form.h"
#include "s3/protocol/parser.h"
#include "s3/protocol/text.h"

namespace skua::s3 {
namespace {

const std::string kSecret = "wJalrXUtnFEMI/K7MDENG/bPxRfiCYEXAMPLEKEY";
const std::string kAuthorization =
    "Authorization: AWS4-HMAC-SHA256 Credential=AKIAIOSFODNN7EXAMPLE/20130524/us-east-1/s3/aws4_request,";
const u64 kThen = fromAmzDate("20130524T000000Z").value_or(0);

Request requestOf(const std::string& head) {
    RequestParser parser;
    EXPECT_TRUE(parser.takeHead(head + "\r\n\r\n"));
    EXPECT_TRUE(parser.hasHead());
    EXPECT_TRUE(parser.request().locate("s3.amazonaws.com"));
    return parser.request();
}

std::span<u8> spanOf(std::string& text) { return {reinterpret_cast<u8*>(text.data()), text.size()}; }

// The decoded body, or S3's code.
std::string decoded(Request request, const std::string& body, std::size_t piece) {
    const auto signature = Signature::of(request, kThen);
    EXPECT_TRUE(signature && signature->isBy(kSecret));
    auto decoder = ChunkDecoder::of(request, signature->chain(kSecret));
    std::string all;
    for (std::size_t at = 0; at < body.size(); at += piece) {
        std::string some = body.substr(at, piece);
        const auto size = (*decoder)->decode(spanOf(some));
        if (!size) return std::string(size.error().code());
        all += some.substr(0, *size);
    }
    const auto trailers = (*decoder)->finish();
    return trailers ? all + queryText(*trailers) : std::string(trailers.error().code());
}

std::string signedChunks(const std::array<std::string, 3>& signatures) {
    return "10000;chunk-signature=" + signatures[0] + "\r\n" + std::string(65536, 'a') +
           "\r\n400;chunk-signature=" + signatures[1] + "\r\n" + std::string(1024, 'a') +
           "\r\n0;chunk-signature=" + signatures[2] + "\r\n";
}

TEST(S3Signature, OneInAUrlHoldsUntilItExpires) {
    const Request request = requestOf(
        "GET "
        "/test.txt?X-Amz-Algorithm=AWS4-HMAC-SHA256&X-Amz-Credential=AKIAIOSFODNN7EXAMPLE%2F20130524%2Fus-east-1%2Fs3%2Faws4_"
        "request"
        "&X-Amz-Date=20130524T000000Z&X-Amz-Expires=86400&X-Amz-SignedHeaders=host"
        "&X-Amz-Signature=aeeed9bbccd4d02ee5c0109b86d86835f995330da4c265957d157751f604d404 HTTP/1.1\r\nHost: "
        "examplebucket.s3.amazonaws.com");
    EXPECT_EQ(request.bucket + " " + request.key, "examplebucket test.txt");
    const auto at = [&](u64 now) {
        Request copy = request;
        return Signature::of(copy, now);
    };
    EXPECT_TRUE(at(kThen + 86399)->isBy(kSecret));
    EXPECT_FALSE(at(kThen)->isBy(kSecret + "x"));
    EXPECT_TRUE(at(kThen + 86400).is(Why::AccessDenied));
    EXPECT_TRUE(at(kThen - 3600).is(Why::AccessDenied));
}

TEST(S3Chunks, EachOneIsSignedAndNoneCanBeChangedOrLeftOut) {
    Request request = requestOf(
        "PUT /examplebucket/chunkObject.txt HTTP/1.1\r\nHost: s3.amazonaws.com\r\nx-amz-date: 20130524T000000Z\r\n"
        "x-amz-storage-class: REDUCED_REDUNDANCY\r\nx-amz-content-sha256: STREAMING-AWS4-HMAC-SHA256-PAYLOAD\r\n"
        "Content-Encoding: aws-chunked\r\nx-amz-decoded-content-length: 66560\r\nContent-Length: 66824\r\n" +
        kAuthorization +
        "SignedHeaders=content-encoding;content-length;host;x-amz-content-sha256;x-amz-date;x-amz-decoded-content-length;"
        "x-amz-storage-class,Signature=4f232c4386841ef735655705268965c44a0e4690baa4adea153f7db9fa80a0a9");
    const std::string body = signedChunks({"ad80c730a21e5b8d04586a2213dd63b9a0e99e0e2307b0ade35a65485a288648",
                                           "0055627c9e194cb4542bae2aa5492e3c1575bbb81b612b7d234b86a503ef5497",
                                           "b6c6ea8a5354eaf15b3cb7646744f4275b71ea724fed81ceb9323e279d449df9"}) +
                             "\r\n";
    for (const std::size_t piece : {1, 7, 100'000})
        EXPECT_TRUE(decoded(request, body, piece) == std::string(66560, 'a')) << piece;
    EXPECT_EQ(decoded(request, std::string(body).replace(1000, 1, "b"), 4096), "SignatureDoesNotMatch");
    EXPECT_EQ(decoded(request, body.substr(body.find("400;")), 4096), "SignatureDoesNotMatch");
    EXPECT_EQ(decoded(request, body.substr(0, body.find("400;")), 4096), "IncompleteBody");
    EXPECT_TRUE(Signature::of(request, kThen + kMostSkewSeconds + 1).is(Why::RequestTimeTooSkewed));
}

TEST(S3Chunks, ATrailerIsSignedToo) {
    const Request request = requestOf(
        "PUT /examplebucket/chunkObject.txt HTTP/1.1\r\nHost: s3.amazonaws.com\r\nx-amz-date: 20130524T000000Z\r\n"
        "x-amz-storage-class: REDUCED_REDUNDANCY\r\nx-amz-content-sha256: STREAMING-AWS4-HMAC-SHA256-PAYLOAD-TRAILER\r\n"
        "Content-Encoding: aws-chunked\r\nx-amz-decoded-content-length: 66560\r\nx-amz-trailer: x-amz-checksum-crc32c\r\n" +
        kAuthorization +
        "SignedHeaders=content-encoding;host;x-amz-content-sha256;x-amz-date;x-amz-decoded-content-length;x-amz-storage-class;"
        "x-amz-trailer,Signature=106e2a8a18243abcf37539882f36619c00e2dfc72633413f02d3b74544bfeb8e");
    const std::string chunks = signedChunks({"b474d8862b1487a5145d686f57f013e54db672cee1c953b3010fb58501ef5aa2",
                                             "1c1344b170168f8e65b41376b44b20fe354e373826ccbbe2c1d40a8cae51e5c7",
                                             "2ca2aba2005185cf7159c6277faf83795951dd77a3a99e6e65d5c9f85863f992"});
    const std::string end =
        "\r\nx-amz-trailer-signature:d81f82fc3505edab99d459891051a732e8730629a2e4a59689829ca17fe2e435\r\n\r\n";
    EXPECT_TRUE(
        decoded(request, chunks + "x-amz-checksum-crc32c:sOO8/Q==" + end, 50).ends_with("ax-amz-checksum-crc32c=sOO8%2FQ%3D%3D"));
    EXPECT_EQ(decoded(request, chunks + "x-amz-checksum-crc32c:AAAAAA==" + end, 50), "SignatureDoesNotMatch");
}

TEST(S3Signature, AHeaderCannotOverrideTheValueInASignedUrl) {
    Request request = requestOf("PUT /b/k?AWSAccessKeyId=k&Expires=9999999999&Content-MD5=a HTTP/1.1\r\nContent-MD5: b");
    EXPECT_TRUE(Signature::of(request, kThen).is(Why::SignatureDoesNotMatch));
}

TEST(S3Parser, AChunkedBodyMayComeByteByByte) {
    for (const std::string body : {"0\r\n\r\n", "2\r\nab\r\n0\r\n\r\n"}) {
        RequestParser parser;
        ASSERT_TRUE(parser.takeHead("PUT /b HTTP/1.1\r\nTransfer-Encoding: chunked\r\n\r\n"));
        std::string input, room(8, ' '), all;
        for (const char byte : body) {
            const auto step = parser.takeChunks(input += byte, spanOf(room));
            input.erase(0, step->used);
            all += room.substr(0, step->decoded);
        }
        EXPECT_TRUE(parser.hasAllChunks() && input.empty());
        EXPECT_EQ(all, body[0] == '0' ? "" : "ab");
    }
}

TEST(S3Checksums, TheCrcsHaveTheirCheckValuesInAnyPieces) {
    for (const auto& [algorithm, expected] : {std::pair(Algorithm::kCrc32, "cbf43926"),
                                              {Algorithm::kCrc32c, "e3069283"},
                                              {Algorithm::kCrc64Nvme, "ae8b14860a799888"}}) {
        for (std::size_t cut = 0; cut <= 9; cut++) {
            Sum sum(algorithm);
            sum.add(std::string_view("123456789").substr(0, cut));
            sum.add(std::string_view("123456789").substr(cut));
            EXPECT_EQ(hexOf(sum.digest()), expected);
        }
    }
}

TEST(S3Conditions, RangesAreCutToTheObjectAndMalformedOnesMeanAllOfIt) {
    const auto range = [](const std::string& header, const std::string& only_if = "\"a\"") {
        const auto found = rangeOf({{"range", header}, {"if-range", only_if}}, 10, {"\"a\"", 5});
        return !found ? "refused" : !*found ? "all" : std::to_string((*found)->offset) + "+" + std::to_string((*found)->length);
    };
    EXPECT_EQ(range("bytes=2-4"), "2+3");
    EXPECT_EQ(range("bytes=2-"), "2+8");
    EXPECT_EQ(range("bytes=9-18446744073709551615"), "9+1");
    EXPECT_EQ(range("bytes=-30"), "0+10");
    for (const char* beyond : {"bytes=10-", "bytes=-0"}) EXPECT_EQ(range(beyond), "refused");
    for (const char* odd : {"bytes=4-2", "bytes=-", "bytes=1-2,4-5", "lines=1-2", "bytes=x-"})
        EXPECT_EQ(range(odd), "all") << odd;
    EXPECT_EQ(range("bytes=2-4", "\"b\""), "all");
}

TEST(S3Conditions, AnEtagTakesThePlaceOfATime) {
    const Validators object{"\"a\"", 100};
    EXPECT_EQ(judge({{"if-match", "\"b\", a"}, {"if-unmodified-since", httpDate(99)}}, "", object), Verdict::kRead);
    EXPECT_EQ(judge({{"if-none-match", "\"b\""}, {"if-modified-since", httpDate(100)}}, "", object), Verdict::kRead);
    EXPECT_EQ(judge({{"if-none-match", "W/\"a\""}}, "", object), Verdict::kNotModified);
    EXPECT_EQ(judge({{"if-match", "W/\"a\""}}, "", object), Verdict::kFailed);
}

TEST(S3Xml, NamesStayTextInBothDirections) {
    const std::string key = " <a href=\"x\">&amp;\r\n\t]]> ";
    EXPECT_EQ(parseXml(Xml("Delete").add("Key", key).response().body, "Delete")->child("Key")->text, key);
    EXPECT_EQ(parseXml("<!DOCTYPE a [<!ENTITY e \"x\">]><a>&e;</a>", "a")->text, "&e;");
    for (const char* bad :
         {"<a>b&#0;c</a>", "<a>&#x100000000;</a>", "<b/>", "<a><a><a><a><a><a><a><a><a/></a></a></a></a></a></a></a></a>"})
        EXPECT_TRUE(parseXml(bad, "a").is(Why::MalformedXML)) << bad;
}

TEST(S3Description, AttributesThatAUserHasWrittenGiveNoOtherHeaders) {
    const Description stored =
        Description::stored("set-cookie: a\ncontent-type: a\rb\nx-amz-meta-a b: c\nx-amz-meta-ok: d\n", "%");
    EXPECT_EQ(stored.headers, (Pairs{{"x-amz-meta-ok", "d"}}));
    EXPECT_EQ((Response{200, {{"a", "b\r\nc: d"}}}).head(), "HTTP/1.1 200 OK\r\na: b  c: d\r\n\r\n");
}

TEST(S3Description, AnEtagHoldsOnlyForItsOwnBytes) {
    Attributes file;
    file.content = ContentId{7};
    file.generation = Generation{1};
    const std::string value = Seal::ofMd5("\x01\x02").value(ClusterId{3}, file.content);
    EXPECT_EQ(Seal::stored(value, ClusterId{3}, file).etag, "\"0102\"");
    EXPECT_TRUE(Seal::stored(value, ClusterId{4}, file).etag.ends_with("-1\""));
    file.generation = Generation{2};
    EXPECT_TRUE(Seal::stored(value, ClusterId{3}, file).etag.ends_with("-1\""));
}

TEST(S3Parts, TheCrcsOfPartsJoinToThatOfTheWhole) {
    const std::string first(70'001, 'a'), second = "second";
    for (const Algorithm crc : {Algorithm::kCrc32, Algorithm::kCrc32c, Algorithm::kCrc64Nvme}) {
        EXPECT_EQ(joinedCrc(crc, digestOf(crc, second), digestOf(crc, first), first.size()), digestOf(crc, second + first));
        EXPECT_EQ(joinedCrc(crc, "", digestOf(crc, second), second.size()), digestOf(crc, second));
    }
}

TEST(S3Form, TheFileIsTheSameHoweverTheBodyIsCut) {
    const std::string file = "\r\n--boun\r\n-\r\n\r\n";
    const std::string body =
        "--bound\r\nContent-Disposition: form-data; name=Key\r\n\r\nup/${filename}\r\n"
        "--bound\r\ncontent-disposition: form-data; filename=\"C:\\a;name=b\"; name=\"file\"\r\nContent-Type: a/b\r\n\r\n" +
        file + "\r\n--bound--\r\n";
    for (std::size_t piece = 1; piece <= body.size(); piece++) {
        FormDecoder form = *FormDecoder::of("multipart/form-data; boundary=bound");
        std::string got;
        for (std::size_t at = 0; at < body.size(); at += piece) {
            ASSERT_TRUE(form.take(body.substr(at, piece)));
            got += form.takeFile();
        }
        ASSERT_TRUE(form.hasWholeFile());
        ASSERT_EQ(got, file);
        ASSERT_EQ(form.fields(), (Pairs{{"key", "up/a;name=b"}}));
    }
    FormDecoder endless = *FormDecoder::of("multipart/form-data; boundary=bound");
    EXPECT_TRUE(endless.take(std::string(2 * kMostFormBytes, 'x')).is(Why::MaxPostPreDataLengthExceededError));
}

} // namespace
} // namespace skua::s3
