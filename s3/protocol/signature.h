// Signatures of requests: version 4 in a header or a URL, version 2 in a URL, and both in a form. Pure.
//
//   TRY(Signature signature, Signature::of(request, now));      the caller finds the secrets of signature.keyId()
//   if (signature.isBy(secret)) ...                             signature.chain() then checks the chunks of the body
#pragma once

#include "core/base/hmac.h"
#include "s3/protocol/message.h"

namespace skua::s3 {

inline constexpr u64 kMostSkewSeconds = 15 * 60, kLongestUrlSeconds = 7 * 24 * 3600;

// Each signature in a streamed body covers the one before it.
class SignatureChain {
public:
    SignatureChain(const MacKey& key, std::string time_and_scope, std::string first)
        : key_(key), timeAndScope_(std::move(time_and_scope)), last_(std::move(first)) {}
    // `digest` is the SHA-256 of the chunk's bytes.
    bool takesChunk(std::string_view digest, std::string_view signature);
    bool takesTrailers(std::string_view lines, std::string_view signature);

private:
    bool takes(std::string_view kind, const std::string& covered, std::string_view signature);

    Hmac key_;
    std::string timeAndScope_, last_;
};

class Signature {
public:
    // Checks all that needs no secret. It moves the headers that a signed URL has in its query to the request's headers, and
    // removes the signature's own parameters.
    static Outcome<Signature> of(Request& request, u64 now);
    // Of the policy among the fields of a POST form, in either version.
    static Outcome<Signature> ofForm(const Pairs& fields);

    const std::string& keyId() const { return keyId_; }
    bool isBy(const std::string& secret) const;
    // None: version 2.
    std::optional<SignatureChain> chain(const std::string& secret) const;

private:
    static Outcome<Signature> inHeader(const Request& request, u64 now);
    static Outcome<Signature> inUrl(const Request& request, u64 now);
    static Outcome<Signature> ofVersion2(Request& request, u64 now);
    Outcome<> takeScope(std::string_view credential, Why malformed);
    Outcome<> cover(const Request& request, std::string_view signed_headers, const std::string& payload);
    MacKey signingKey(const std::string& secret) const;

    std::string keyId_, given_;
    std::string time_, scope_;       // empty: version 2
    std::vector<std::string> texts_; // The client has signed one of these; clients differ in how they write a path.
};

} // namespace skua::s3
