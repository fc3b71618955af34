#include "s3/protocol/checksums.h"

#include <isa-l/crc.h>
#include <openssl/evp.h>
#include <cstring>
#include "s3/protocol/text.h"

namespace skua::s3 {

namespace {

struct AlgorithmRow {
    std::string_view name;
    std::size_t bytes;
};
constexpr std::array<AlgorithmRow, 6> kAlgorithms{
    {{"MD5", 16}, {"SHA1", 20}, {"SHA256", 32}, {"CRC32", 4}, {"CRC32C", 4}, {"CRC64NVME", 8}}};
const AlgorithmRow& rowOf(Algorithm algorithm) { return kAlgorithms[static_cast<std::size_t>(algorithm)]; }

constexpr u64 kNvmePolynomial = 0x9a6c9329ac4bc9b5;
// ISA-L lacks this polynomial. Table n advances a byte that has n more bytes behind it.
constexpr auto kNvmeTables = [] {
    std::array<std::array<u64, 256>, 8> tables{};
    for (u64 byte = 0; byte < 256; byte++) {
        u64 crc = byte;
        for (auto& table : tables) {
            for (int bit = 0; bit < 8; bit++) crc = crc >> 1 ^ (crc & 1 ? kNvmePolynomial : 0);
            table[byte] = crc;
        }
    }
    return tables;
}();

u64 crc64Nvme(u64 before, std::string_view bytes) {
    u64 crc = ~before;
    for (; bytes.size() >= 8; bytes.remove_prefix(8)) {
        u64 word = 0;
        std::memcpy(&word, bytes.data(), 8);
        word ^= std::exchange(crc, 0);
        for (std::size_t n = 0; n < 8; n++) crc ^= kNvmeTables[7 - n][word >> 8 * n & 0xff];
    }
    for (const char c : bytes) crc = crc >> 8 ^ kNvmeTables[0][(crc ^ static_cast<u8>(c)) & 0xff];
    return ~crc;
}

std::string bytesOfCrc(u64 crc, std::size_t bytes) {
    std::string out(bytes, '\0');
    for (std::size_t n = 0; n < bytes; n++) out[bytes - 1 - n] = static_cast<char>(crc >> 8 * n);
    return out;
}

// Fetched once, because OpenSSL takes a lock for that. Null: it is a CRC.
const EVP_MD* methodOf(Algorithm algorithm) {
    static const std::array methods{EVP_MD_fetch(nullptr, "MD5", nullptr), EVP_MD_fetch(nullptr, "SHA1", nullptr),
                                    EVP_MD_fetch(nullptr, "SHA256", nullptr)};
    const auto n = static_cast<std::size_t>(algorithm);
    CHECK(n >= methods.size() || methods[n]);
    return n < methods.size() ? methods[n] : nullptr;
}

Outcome<std::optional<Checksum>> checksumIn(const Pairs& headers) {
    std::vector<Checksum> all;
    for (const auto& [name, value] : headers) {
        if (!Checksum::named(name)) continue;
        const auto checksum = Checksum::parse(name, value);
        if (!checksum) return Fault(Why::InvalidRequest, "The value of " + name + " is invalid.");
        all.push_back(*checksum);
    }
    if (const auto trailer = headers.find("x-amz-trailer")) {
        const auto checksum = Checksum::named(lowered(*trailer));
        if (!checksum) return Fault(Why::NotImplemented, "The gateway does not know the trailer that x-amz-trailer names.");
        all.push_back(*checksum);
    }
    if (all.size() > 1) return Fault(Why::InvalidRequest, "A request can have only one x-amz-checksum header or trailer.");
    return all.empty() ? std::nullopt : std::optional(all[0]);
}

} // namespace

Sum::Sum(Algorithm algorithm)
    : algorithm_(algorithm), context_(methodOf(algorithm) ? EVP_MD_CTX_new() : nullptr, EVP_MD_CTX_free) {
    if (methodOf(algorithm)) CHECK(context_ && EVP_DigestInit_ex(context_.get(), methodOf(algorithm), nullptr) == 1);
}

void Sum::add(std::string_view bytes) {
    if (bytes.empty()) return;
    auto* const data = reinterpret_cast<u8*>(const_cast<char*>(bytes.data())); // ISA-L's declaration lacks the const.
    if (algorithm_ == Algorithm::kCrc32) crc_ = crc32_gzip_refl(static_cast<u32>(crc_), data, bytes.size());
    else if (algorithm_ == Algorithm::kCrc32c) crc_ = ~crc32_iscsi(data, static_cast<int>(bytes.size()), ~static_cast<u32>(crc_));
    else if (algorithm_ == Algorithm::kCrc64Nvme) crc_ = crc64Nvme(crc_, bytes);
    else CHECK(EVP_DigestUpdate(context_.get(), data, bytes.size()) == 1);
}

std::string Sum::digest() {
    if (!context_) return bytesOfCrc(crc_, rowOf(algorithm_).bytes);
    std::string out(rowOf(algorithm_).bytes, '\0');
    CHECK(EVP_DigestFinal_ex(context_.get(), reinterpret_cast<u8*>(out.data()), nullptr) == 1);
    return out;
}

std::string digestOf(Algorithm algorithm, std::string_view bytes) {
    Sum sum(algorithm);
    sum.add(bytes);
    return sum.digest();
}

// The first CRC is multiplied by x^(8 * second_bytes), modulo the polynomial. The highest bit stands for x^0.
std::string joinedCrc(Algorithm algorithm, std::string_view first, std::string_view second, u64 second_bytes) {
    const u64 polynomial = algorithm == Algorithm::kCrc32    ? 0xedb88320
                           : algorithm == Algorithm::kCrc32c ? 0x82f63b78
                                                             : kNvmePolynomial;
    const std::size_t bytes = rowOf(algorithm).bytes;
    const u64 one = u64{1} << (8 * bytes - 1);
    const auto times = [&](u64 a, u64 b) {
        u64 product = 0;
        for (u64 bit = one; bit != 0; bit >>= 1, b = b >> 1 ^ (b & 1 ? polynomial : 0))
            if (a & bit) product ^= b;
        return product;
    };
    u64 crc = fromDigits(hexOf(first), 16).value_or(0);
    for (u64 power = one >> 8; second_bytes != 0; second_bytes >>= 1, power = times(power, power))
        if (second_bytes & 1) crc = times(crc, power);
    return bytesOfCrc(crc ^ fromDigits(hexOf(second), 16).value_or(0), bytes);
}

std::string Checksum::text() const { return base64Of(digest) + (parts == 0 ? "" : "-" + std::to_string(parts)); }

void Checksum::addTo(Pairs& headers) const {
    headers.set(header(), text());
    headers.set("x-amz-checksum-type", type());
}

std::string Checksum::name() const { return std::string(rowOf(algorithm).name); }
std::string Checksum::header() const { return "x-amz-checksum-" + lowered(name()); }

std::optional<Checksum> Checksum::named(std::string_view header) {
    if (!header.starts_with("x-amz-checksum-")) return std::nullopt;
    for (std::size_t n = 0; n < kAlgorithms.size(); n++)
        if (const Checksum one{static_cast<Algorithm>(n), {}}; one.header() == header) return one;
    return std::nullopt;
}

std::optional<Checksum> Checksum::parse(std::string_view header, std::string_view base64) {
    const auto checksum = named(header);
    const auto digest = fromBase64(base64);
    if (!checksum || !digest || digest->size() != rowOf(checksum->algorithm).bytes) return std::nullopt;
    return Checksum{checksum->algorithm, *digest};
}

Outcome<std::optional<Checksum>> checksumAskedFor(const Pairs& headers) {
    const auto by_sdk = headers.find("x-amz-sdk-checksum-algorithm");
    const auto name = by_sdk ? by_sdk : headers.find("x-amz-checksum-algorithm");
    if (!name) return std::optional<Checksum>();
    const auto asked = Checksum::named("x-amz-checksum-" + lowered(*name));
    if (!asked) return Fault(Why::InvalidRequest, "The checksum algorithm must be CRC32, CRC32C, CRC64NVME, SHA1 or SHA256.");
    TRY(const auto brought, checksumIn(headers));
    if (by_sdk && !brought)
        return Fault(Why::InvalidRequest, "x-amz-sdk-checksum-algorithm needs a checksum in a header or a trailer.");
    if (brought && brought->algorithm != asked->algorithm)
        return Fault(Why::BadDigest, "The request names " + asked->name() + ", but has a " + brought->name() + " checksum.");
    return asked;
}

Outcome<Claimed> claimedBy(const Request& request, bool with_checksum) {
    Claimed claimed;
    if (const auto md5 = request.headers.find("content-md5")) {
        claimed.md5 = fromBase64(*md5).value_or("");
        if (claimed.md5.size() != rowOf(Algorithm::kMd5).bytes)
            return Fault(Why::InvalidDigest, "The value of Content-MD5 is invalid.");
    }
    const std::string sha256 = request.headers.find("x-amz-content-sha256").value_or("UNSIGNED-PAYLOAD");
    if (sha256 != "UNSIGNED-PAYLOAD" && !sha256.starts_with("STREAMING-")) {
        if (sha256.size() != 64 || sha256.find_first_not_of("0123456789abcdefABCDEF") != sha256.npos)
            return Fault(Why::InvalidArgument,
                         "x-amz-content-sha256 must be UNSIGNED-PAYLOAD, STREAMING-..., or a SHA-256 in hex.");
        for (std::size_t at = 0; at < sha256.size(); at += 2)
            claimed.sha256 += static_cast<char>(fromDigits(sha256.substr(at, 2), 16).value_or(0));
    }
    if (with_checksum) { TRY(claimed.checksum, checksumIn(request.headers)); }
    return claimed;
}

} // namespace skua::s3
