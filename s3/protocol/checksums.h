// The checksums of S3. A digest is the bytes that S3 encodes: a CRC has its most significant byte first. Pure.
#pragma once

#include <array>
#include <memory>
#include "s3/protocol/message.h"

struct evp_md_ctx_st;

namespace skua::s3 {

enum class Algorithm : u8 { kMd5, kSha1, kSha256, kCrc32, kCrc32c, kCrc64Nvme };

class Sum {
public:
    explicit Sum(Algorithm algorithm);
    void add(std::string_view bytes);
    std::string digest(); // once

private:
    Algorithm algorithm_;
    std::unique_ptr<evp_md_ctx_st, void (*)(evp_md_ctx_st*)> context_;
    u64 crc_ = 0;
};
std::string digestOf(Algorithm algorithm, std::string_view bytes);

inline bool isCrc(Algorithm algorithm) { return algorithm >= Algorithm::kCrc32; }
// The CRC of two texts, one after the other.
std::string joinedCrc(Algorithm algorithm, std::string_view first, std::string_view second, u64 second_bytes);

// What a header x-amz-checksum-NAME says.
struct Checksum {
    Algorithm algorithm{};
    std::string digest; // empty: a trailer will bring it
    u64 parts = 0;      // It is the digest of the digests of so many parts. 0: it is that of the bytes.

    std::string text() const;
    const char* type() const { return parts == 0 ? "FULL_OBJECT" : "COMPOSITE"; }
    void addTo(Pairs& headers) const;
    std::string header() const;
    std::string name() const;                                   // "CRC32"
    std::string element() const { return "Checksum" + name(); } // of XML
    // None: that is no such header. The second also gives none for a malformed value.
    static std::optional<Checksum> named(std::string_view header);
    static std::optional<Checksum> parse(std::string_view header, std::string_view base64);
};

// What a request says about its body.
struct Claimed {
    std::string md5, sha256; // digests; empty: it does not say
    std::optional<Checksum> checksum;
};
Outcome<Claimed> claimedBy(const Request& request, bool with_checksum = true);
// The kind of checksum that a new object is to get. It must agree with the checksum that the request brings.
Outcome<std::optional<Checksum>> checksumAskedFor(const Pairs& headers);

} // namespace skua::s3
