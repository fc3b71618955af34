// ChunkDecoder: takes the aws-chunked framing off a body, and checks its signatures. Pure.
//
//   SIZE[;chunk-signature=S] CRLF  BYTES CRLF   ...   0[;chunk-signature=S] CRLF   [NAME:VALUE CRLF]...   CRLF
//
// It gives out the bytes of a chunk before it has checked them, so the caller must commit nothing before finish().
#pragma once

#include <span>
#include "s3/protocol/checksums.h"
#include "s3/protocol/signature.h"

namespace skua::s3 {

class ChunkDecoder {
public:
    // None: the body has no such framing.
    static Outcome<std::optional<ChunkDecoder>> of(const Request& request, std::optional<SignatureChain> chain);

    // Moves the decoded bytes to the front, and returns their number.
    Outcome<std::size_t> decode(std::span<u8> bytes);
    // At the end of the body. Returns the trailers.
    Outcome<Pairs> finish();

private:
    static constexpr std::size_t kLongestLine = 256, kMostTrailerLines = 8;
    enum class Part : u8 { kSize, kBytes, kEnd, kTrailers };

    Outcome<> takeLine(std::string_view line);
    Outcome<> checkChunk();

    std::optional<SignatureChain> chain_; // none: the chunks are not signed
    bool signedTrailers_ = false;
    Part part_ = Part::kSize;
    u64 left_ = 0; // of the chunk
    Sum sum_{Algorithm::kSha256};
    std::string line_, signature_;
    Pairs trailers_;
    std::size_t trailerLines_ = 0;
};

} // namespace skua::s3
