#include "s3/ops/payload.h"

#include "s3/protocol/text.h"

namespace skua::s3 {

namespace {

constexpr u64 kLeastPiece = 4096, kWorthHelper = 64u << 10;

Fault wrongLength() { return {Why::IncompleteBody, "The body does not have as many bytes as its header says."}; }

} // namespace

void SummedUpload::expect(Claimed claimed) {
    claimed_ = std::move(claimed);
    if (!claimed_.sha256.empty()) compute(Algorithm::kSha256);
    if (claimed_.checksum) compute(claimed_.checksum->algorithm);
}

Outcome<> SummedUpload::want(Algorithm algorithm) {
    if (claimed_.checksum && claimed_.checksum->algorithm != algorithm)
        return Fault(Why::InvalidRequest, "The part has another kind of checksum than its upload was created with.");
    wanted_ = algorithm;
    compute(algorithm);
    return Ok{};
}

Task<> SummedUpload::addOnHelper(Buffer bytes) {
    const auto add = [&] {
        for (auto& [_, sum] : sums_) sum.add(bytes.view());
    };
    if (bytes.size() < kWorthHelper) {
        add();
        co_return;
    }
    Offload::Job job = call_.helpers.run(add);
    co_await job;
}

Task<> SummedUpload::add(Buffer bytes) {
    co_await settle();
    adding_.spawn(addOnHelper(std::move(bytes)));
}

Task<Outcome<>> SummedUpload::finish() {
    co_await settle();
    std::map<Algorithm, std::string> digests;
    for (auto& [algorithm, sum] : sums_) digests[algorithm] = sum.digest();
    if (!claimed_.sha256.empty() && claimed_.sha256 != digests[Algorithm::kSha256])
        co_return Fault(Why::XAmzContentSHA256Mismatch, "The body does not match x-amz-content-sha256.");
    if (!claimed_.md5.empty() && claimed_.md5 != digests[Algorithm::kMd5])
        co_return Fault(Why::BadDigest, "The body does not match Content-MD5.");
    if (claimed_.checksum && claimed_.checksum->digest != digests[claimed_.checksum->algorithm])
        co_return Fault(Why::BadDigest, "The body does not match its " + claimed_.checksum->name() + " checksum.");
    seal_ = Seal::ofMd5(digests[Algorithm::kMd5]);
    seal_.checksum = claimed_.checksum;
    if (wanted_) seal_.checksum = Checksum{*wanted_, digests[*wanted_]};
    co_return Ok{};
}

Outcome<std::optional<u64>> Payload::begin(u64 most, const Fault& too_long) {
    const Request& request = call_.request;
    TRY(Claimed claimed, claimedBy(request, ownChecksum_));
    TRY(decoder_, ChunkDecoder::of(request, call_.chain));
    if (!decoder_ && (request.headers.has("x-amz-trailer") || request.headers.has("x-amz-decoded-content-length")))
        return Fault(Why::InvalidRequest, "An aws-chunked body needs a header x-amz-content-sha256 that begins with STREAMING-.");
    length_ = decoder_ ? fromDigits(request.headers.get("x-amz-decoded-content-length")) : request.length;
    if (length_.value_or(0) > most) return too_long;
    most_ = length_.value_or(request.hasBody() ? most : 0);
    tooLong_ = length_ ? wrongLength() : too_long;
    expect(std::move(claimed));
    return length_;
}

// It fills a piece before it gives it out, because each piece costs a trip to a helper.
Task<Outcome<Buffer>> Payload::next() {
    if (ended_) co_return Buffer();
    const u64 wanted = std::max(most_ - decoded_ + 1, kLeastPiece);
    Buffer piece = wanted < Rooms::kPiece ? Buffer::allocate(wanted) : call_.rooms.pieces.take();
    std::size_t filled = 0;
    while (filled < piece.size() && !ended_) {
        const std::span<u8> rest = piece.span().subspan(filled);
        CO_TRY(std::size_t got, co_await call_.connection.read(rest));
        ended_ = got == 0;
        if (decoder_) { CO_TRY(got, decoder_->decode(rest.first(got))); }
        filled += got;
        if (decoded_ + filled > most_) co_return *tooLong_;
    }
    decoded_ += filled;
    piece.shrink(filled);
    co_await add(piece);
    if (ended_) CO_TRY_OK(co_await verify());
    co_return piece;
}

Task<Outcome<>> Payload::verify() {
    std::optional<Checksum>& checksum = claimed_.checksum;
    if (decoder_) {
        CO_TRY(const Pairs trailers, decoder_->finish());
        const bool announced = checksum && checksum->digest.empty();
        if (announced) checksum = Checksum::parse(checksum->header(), trailers.get(checksum->header()));
        if (trailers.size() != (announced ? 1u : 0u) || (announced && !checksum))
            co_return Fault(Why::MalformedTrailerError, "The body does not end with the trailer that x-amz-trailer names.");
    }
    if (length_ && decoded_ != *length_) co_return wrongLength();
    co_return co_await finish();
}

Task<Outcome<std::optional<Element>>> documentOf(Call& call, std::string_view root, bool own_checksum) {
    Payload payload(call, own_checksum);
    CO_TRY(const auto length,
           payload.begin(kMostXmlBytes, Fault(Why::MaxMessageLengthExceeded, "The XML of a request has at most 4 MiB.")));
    if (call.request.hasBody()) CO_TRY_OK(co_await call.reserve(length.value_or(kMostXmlBytes)));
    const Outcome<std::string> text = co_await allOf(payload);
    co_await payload.settle();
    CO_TRY_OK(text);
    if (text->empty()) co_return std::optional<Element>();
    CO_TRY(Element document, parseXml(*text, root));
    co_return std::optional(std::move(document));
}

} // namespace skua::s3
