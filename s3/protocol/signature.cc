#include "s3/protocol/signature.h"

#include <fmt/format.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>
#include <algorithm>
#include <map>
#include <set>
#include "s3/protocol/checksums.h"
#include "s3/protocol/text.h"

namespace skua::s3 {

namespace {

constexpr std::string_view kVersion4 = "AWS4-HMAC-SHA256";
const std::set<std::string_view> kOwnParameters{
    "X-Amz-Algorithm", "X-Amz-Credential", "X-Amz-Date", "X-Amz-Expires", "X-Amz-SignedHeaders",
    "X-Amz-Signature", "AWSAccessKeyId",   "Expires",    "Signature"};
// Version 2 signs only these parameters, and those that begin with "response-". Each one that chooses an operation must be here.
const std::set<std::string_view> kSubresources{"acl",      "attributes", "cors",       "delete",  "lifecycle",
                                               "location", "partNumber", "policy",     "tagging", "uploadId",
                                               "uploads",  "versionId",  "versioning", "versions"};

std::span<const u8> spanOf(std::string_view text) { return {reinterpret_cast<const u8*>(text.data()), text.size()}; }
std::string hexMac(const Hmac& key, std::string_view text) { return fmt::format("{:02x}", fmt::join(key.full(text), "")); }
std::string hexSha256(std::string_view text) { return hexOf(digestOf(Algorithm::kSha256, text)); }
bool sameText(std::string_view a, std::string_view b) { return equalConstantTime(spanOf(a), spanOf(b)); }

std::string sha1Mac(std::string_view secret, std::string_view text) {
    std::string mac(20, '\0');
    CHECK(HMAC(EVP_sha1(), secret.data(), static_cast<int>(secret.size()), spanOf(text).data(), text.size(),
               reinterpret_cast<u8*>(mac.data()), nullptr));
    return mac;
}

// By name, with repeated ones joined.
std::map<std::string, std::string> joinedHeaders(const Pairs& headers) {
    std::map<std::string, std::string> all;
    for (const auto& [name, value] : headers)
        if (const auto [at, first] = all.emplace(name, value); !first) at->second += "," + value;
    return all;
}

std::string withSingleSpaces(std::string text) {
    std::ranges::replace(text, '\t', ' ');
    text.erase(std::unique(text.begin(), text.end(), [](char a, char b) { return a == ' ' && b == ' '; }), text.end());
    return text;
}

std::string canonicalQuery(const Pairs& query) {
    Pairs encoded;
    for (const auto& [name, value] : query)
        if (name != "X-Amz-Signature")
            encoded.emplace_back(percentEncoded(name, Slash::kEncode), percentEncoded(value, Slash::kEncode));
    std::ranges::sort(encoded);
    std::string text;
    for (const auto& [name, value] : encoded) text += (text.empty() ? "" : "&") + name + "=" + value;
    return text;
}

// A signed URL has headers in its query, and a client may send them once more.
Outcome<> takeHeadersFromQuery(Request& request) {
    const auto sent = joinedHeaders(request.headers);
    Pairs rest;
    for (auto& [name, value] : request.query) {
        if (kOwnParameters.contains(name)) continue;
        const std::string header = lowered(name);
        if (!header.starts_with("x-amz-") && header != "content-type" && header != "content-md5") rest.emplace_back(name, value);
        else if (!sent.contains(header)) request.headers.emplace_back(header, value);
        else if (sent.at(header) != value)
            return Fault(Why::SignatureDoesNotMatch, "The header " + header + " differs from its value in the URL.");
    }
    request.query = std::move(rest);
    return Ok{};
}

Fault expiredUrl() { return {Why::AccessDenied, "The signed URL has expired."}; }

} // namespace

bool SignatureChain::takes(std::string_view kind, const std::string& covered, std::string_view signature) {
    last_ = hexMac(key_, fmt::format("{}-{}\n{}\n{}\n{}", kVersion4, kind, timeAndScope_, last_, covered));
    return sameText(last_, signature);
}

bool SignatureChain::takesChunk(std::string_view digest, std::string_view signature) {
    return takes("PAYLOAD", hexSha256("") + "\n" + hexOf(digest), signature);
}

bool SignatureChain::takesTrailers(std::string_view lines, std::string_view signature) {
    return takes("TRAILER", hexSha256(lines), signature);
}

Outcome<Signature> Signature::of(Request& request, u64 now) {
    const bool header = request.headers.has("authorization"), url = request.query.has("X-Amz-Algorithm"),
               version2 = request.query.has("AWSAccessKeyId");
    if (header + url + version2 > 1) return Fault(Why::InvalidArgument, "A request can have only one signature.");
    if (!header && !url && !version2)
        return Fault(Why::AccessDenied, "The request is not signed, and there is no anonymous access.");
    if (version2) return ofVersion2(request, now);
    TRY(Signature signature, header ? inHeader(request, now) : inUrl(request, now));
    // The SDK for JavaScript signs a URL before there is a body, and so gives every URL the checksum of no bytes.
    std::erase(request.query, Pairs::value_type("x-amz-checksum-crc32", "AAAAAA=="));
    std::erase(request.query, Pairs::value_type("x-amz-sdk-checksum-algorithm", "CRC32"));
    TRY_OK(takeHeadersFromQuery(request));
    return signature;
}

Outcome<Signature> Signature::inHeader(const Request& request, u64 now) {
    const std::string header = request.headers.get("authorization");
    if (!header.starts_with(std::string(kVersion4) + " "))
        return Fault(Why::InvalidRequest,
                     "The authorization mechanism you have provided is not supported. Please use AWS4-HMAC-SHA256.");
    Pairs parts;
    for (std::string_view part : splitAt(std::string_view(header).substr(kVersion4.size()), ',')) {
        part = withoutBlanks(part);
        if (const std::size_t equals = part.find('='); equals != part.npos)
            parts.emplace_back(part.substr(0, equals), part.substr(equals + 1));
    }
    if (!parts.has("SignedHeaders") || !parts.has("Signature"))
        return Fault(Why::AuthorizationHeaderMalformed,
                     "The header Authorization needs Credential, SignedHeaders and Signature.");
    const std::string date = request.headers.find("x-amz-date").value_or(request.headers.get("date"));
    const auto time = fromAmzDate(date) ? fromAmzDate(date) : fromHttpDate(date);
    if (!time) return Fault(Why::AccessDenied, "The request needs a valid header x-amz-date or Date.");
    if (std::max(now, *time) - std::min(now, *time) > kMostSkewSeconds)
        return Fault(Why::RequestTimeTooSkewed,
                     "The request's time differs by over 15 minutes from the gateway's, which is " + isoDate(now) + ".");
    const auto payload = request.headers.find("x-amz-content-sha256");
    if (!payload) return Fault(Why::InvalidRequest, "The request needs the header x-amz-content-sha256.");
    Signature signature;
    signature.given_ = parts.get("Signature");
    signature.time_ = amzDate(*time);
    TRY_OK(signature.takeScope(parts.get("Credential"), Why::AuthorizationHeaderMalformed));
    TRY_OK(signature.cover(request, parts.get("SignedHeaders"), *payload));
    return signature;
}

Outcome<Signature> Signature::inUrl(const Request& request, u64 now) {
    const Pairs& query = request.query;
    const auto time = fromAmzDate(query.get("X-Amz-Date"));
    const auto life = fromDigits(query.get("X-Amz-Expires"));
    if (query.get("X-Amz-Algorithm") != kVersion4 || !time || !life || *life > kLongestUrlSeconds)
        return Fault(
            Why::AuthorizationQueryParametersError,
            "A signed URL needs X-Amz-Algorithm=AWS4-HMAC-SHA256, X-Amz-Date, and X-Amz-Expires of at most 604800 seconds.");
    if (now >= *time + *life) return expiredUrl();
    if (now + kMostSkewSeconds < *time) return Fault(Why::AccessDenied, "The signed URL is not valid yet.");
    Signature signature;
    signature.given_ = query.get("X-Amz-Signature");
    signature.time_ = amzDate(*time);
    TRY_OK(signature.takeScope(query.get("X-Amz-Credential"), Why::AuthorizationQueryParametersError));
    TRY_OK(signature.cover(request, query.get("X-Amz-SignedHeaders"),
                           request.headers.find("x-amz-content-sha256").value_or("UNSIGNED-PAYLOAD")));
    return signature;
}

Outcome<Signature> Signature::ofVersion2(Request& request, u64 now) {
    Pairs query = request.query; // with the signature's own parameters
    TRY_OK(takeHeadersFromQuery(request));
    const std::string expires = query.get("Expires");
    if (fromDigits(expires).value_or(0) <= now) return expiredUrl();
    std::string text = fmt::format("{}\n{}\n{}\n{}\n", request.method, request.headers.get("content-md5"),
                                   request.headers.get("content-type"), expires);
    for (const auto& [name, value] : joinedHeaders(request.headers))
        if (name.starts_with("x-amz-")) text += name + ":" + value + "\n";
    text += (request.by_host ? "/" + request.bucket : "") + request.raw_path;
    Signature signature;
    signature.keyId_ = query.get("AWSAccessKeyId");
    signature.given_ = query.get("Signature");
    std::ranges::sort(query);
    std::string parameters;
    for (const auto& [name, value] : query)
        if (kSubresources.contains(name) || name.starts_with("response-"))
            parameters += (parameters.empty() ? "?" : "&") + name + (value.empty() ? "" : "=" + value);
    signature.texts_.push_back(text + parameters);
    if (request.key.empty()) signature.texts_.push_back(text + "/" + parameters);
    return signature;
}

Outcome<Signature> Signature::ofForm(const Pairs& fields) {
    const bool version2 = fields.has("awsaccesskeyid");
    if (!version2 && !fields.has("x-amz-credential"))
        return Fault(Why::AccessDenied, "The form is not signed, and there is no anonymous access.");
    Signature signature;
    signature.given_ = fields.get(version2 ? "signature" : "x-amz-signature");
    signature.keyId_ = fields.get("awsaccesskeyid");
    signature.time_ = fields.get("x-amz-date");
    signature.texts_.push_back(fields.get("policy"));
    if (signature.given_.empty() || !fields.has("policy") || (!version2 && fields.get("x-amz-algorithm") != kVersion4))
        return Fault(Why::InvalidArgument, "A form needs a policy and its signature.");
    if (!version2) TRY_OK(signature.takeScope(fields.get("x-amz-credential"), Why::InvalidArgument));
    return signature;
}

// A cluster has no regions, so any will do.
Outcome<> Signature::takeScope(std::string_view credential, Why malformed) {
    const auto parts = splitAt(credential, '/');
    if (parts.size() != 5 || parts[1] != time_.substr(0, 8) || parts[3] != "s3" || parts[4] != "aws4_request")
        return Fault(malformed, "The credential must be KEY/DATE/REGION/s3/aws4_request, with the date of the request.");
    keyId_ = parts[0];
    scope_ = credential.substr(keyId_.size() + 1);
    return Ok{};
}

Outcome<> Signature::cover(const Request& request, std::string_view signed_headers, const std::string& payload) {
    auto unsigned_headers = joinedHeaders(request.headers);
    std::string lines;
    for (const std::string_view name : splitAt(signed_headers, ';')) {
        const auto header = unsigned_headers.extract(std::string(name));
        lines += fmt::format("{}:{}\n", name, header ? withSingleSpaces(header.mapped()) : "");
    }
    for (const auto& [name, _] : unsigned_headers)
        if (name == "host" || (name.starts_with("x-amz-") && name != "x-amz-content-sha256"))
            return Fault(Why::AccessDenied, "The request has the header " + name + ", which is not signed.");
    const std::string rest = fmt::format("{}\n{}\n{}\n{}", canonicalQuery(request.query), lines, signed_headers, payload);
    for (const std::string& path : std::set{percentEncoded(request.path, Slash::kKeep), request.raw_path})
        texts_.push_back(
            fmt::format("{}\n{}\n{}\n{}", kVersion4, time_, scope_, hexSha256(request.method + "\n" + path + "\n" + rest)));
    return Ok{};
}

MacKey Signature::signingKey(const std::string& secret) const {
    const auto parts = splitAt(scope_, '/');
    MacKey key = Hmac(spanOf("AWS4" + secret)).full(parts[0]);
    for (std::size_t n = 1; n < parts.size(); n++) key = Hmac(key).full(parts[n]);
    return key;
}

bool Signature::isBy(const std::string& secret) const {
    return std::ranges::any_of(texts_, [&](const std::string& text) {
        return sameText(given_, scope_.empty() ? base64Of(sha1Mac(secret, text)) : hexMac(Hmac(signingKey(secret)), text));
    });
}

std::optional<SignatureChain> Signature::chain(const std::string& secret) const {
    if (scope_.empty()) return std::nullopt;
    return SignatureChain(signingKey(secret), time_ + "\n" + scope_, given_);
}

} // namespace skua::s3
