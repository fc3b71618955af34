#include "s3/protocol/chunks.h"

#include <algorithm>
#include <cstring>
#include "s3/protocol/text.h"

namespace skua::s3 {

namespace {

Fault badChunks() { return {Why::IncompleteBody, "The aws-chunked body is malformed or incomplete."}; }

} // namespace

Outcome<std::optional<ChunkDecoder>> ChunkDecoder::of(const Request& request, std::optional<SignatureChain> chain) {
    const std::string kind = request.headers.get("x-amz-content-sha256");
    if (!kind.starts_with("STREAMING-")) return std::optional<ChunkDecoder>();
    ChunkDecoder decoder;
    decoder.signedTrailers_ = kind == "STREAMING-AWS4-HMAC-SHA256-PAYLOAD-TRAILER";
    if (chain && (decoder.signedTrailers_ || kind == "STREAMING-AWS4-HMAC-SHA256-PAYLOAD")) decoder.chain_ = std::move(chain);
    else if (kind != "STREAMING-UNSIGNED-PAYLOAD-TRAILER")
        return Fault(Why::NotImplemented, "The gateway does not know this value of x-amz-content-sha256.");
    return std::optional(std::move(decoder));
}

Outcome<std::size_t> ChunkDecoder::decode(std::span<u8> bytes) {
    std::size_t decoded = 0;
    for (std::string_view rest(reinterpret_cast<const char*>(bytes.data()), bytes.size()); !rest.empty();) {
        if (part_ == Part::kBytes) {
            const std::string_view some = rest.substr(0, left_);
            if (chain_) sum_.add(some);
            std::memmove(bytes.data() + decoded, some.data(), some.size());
            decoded += some.size();
            rest.remove_prefix(some.size());
            if ((left_ -= some.size()) == 0) part_ = Part::kEnd;
            continue;
        }
        const std::size_t end = std::min(rest.find('\n'), rest.size());
        if (line_.size() + end > kLongestLine) return badChunks();
        line_ += rest.substr(0, end);
        if (end == rest.size()) break;
        rest.remove_prefix(end + 1);
        if (line_.ends_with('\r')) line_.pop_back();
        TRY_OK(takeLine(std::exchange(line_, {})));
    }
    return decoded;
}

Outcome<> ChunkDecoder::takeLine(std::string_view line) {
    if (part_ == Part::kEnd) {
        part_ = Part::kSize;
        return line.empty() ? checkChunk() : badChunks();
    }
    if (part_ == Part::kTrailers) { // Some clients put empty lines between them.
        const std::size_t colon = line.find(':');
        if (++trailerLines_ > kMostTrailerLines || (!line.empty() && colon == line.npos))
            return Fault(Why::MalformedTrailerError, "The trailers of the body are malformed.");
        if (!line.empty()) trailers_.emplace_back(lowered(line.substr(0, colon)), withoutBlanks(line.substr(colon + 1)));
        return Ok{};
    }
    constexpr std::string_view kMark = ";chunk-signature=";
    const std::size_t mark = line.find(kMark);
    const auto size = fromDigits(line.substr(0, mark), 16);
    if (!size) return badChunks();
    signature_ = mark == line.npos ? "" : line.substr(mark + kMark.size());
    left_ = *size;
    part_ = left_ > 0 ? Part::kBytes : Part::kTrailers;
    return left_ > 0 ? Ok{} : checkChunk();
}

Outcome<> ChunkDecoder::checkChunk() {
    if (!chain_ || chain_->takesChunk(std::exchange(sum_, Sum(Algorithm::kSha256)).digest(), signature_)) return Ok{};
    return Fault(Why::SignatureDoesNotMatch, "The signature of a chunk of the body is wrong.");
}

Outcome<Pairs> ChunkDecoder::finish() {
    if (part_ != Part::kTrailers) return badChunks();
    if (!line_.empty()) TRY_OK(takeLine(std::exchange(line_, {})));
    if (!signedTrailers_) return trailers_;
    constexpr std::string_view kName = "x-amz-trailer-signature";
    Pairs covered;
    std::string lines;
    for (const auto& [name, value] : trailers_) {
        if (name == kName) continue;
        covered.emplace_back(name, value);
        lines += name + ":" + value + "\n";
    }
    if (chain_ && chain_->takesTrailers(lines, trailers_.get(kName))) return covered;
    return Fault(Why::SignatureDoesNotMatch, "The signature of the body's trailers is wrong.");
}

} // namespace skua::s3
