#include "core/net/frame.h"

#include <xxhash.h>
#include <algorithm>
#include "core/wire/codec.h"

namespace skua::net {

namespace {

static_assert(sizeof(FrameHeader) == kFrameHeader && std::has_unique_object_representations_v<FrameHeader>);
constexpr std::size_t kHeadOfLargeFrame = 4096; // enough for a header and the page sums of a piece

u64 headerSum(const FrameHeader& header) { return XXH3_64bits(&header, offsetof(FrameHeader, header_sum)); }

} // namespace

u64 bodySum(std::string_view body) { return XXH3_64bits(body.data(), body.size()); }

void writeHeader(FrameHeader header, u8* to) {
    header.header_sum = headerSum(header);
    std::memcpy(to, &header, sizeof header);
}

Result<FrameHeader> readHeader(const u8* from) {
    FrameHeader h;
    std::memcpy(&h, from, sizeof h);
    if (h.magic != FrameHeader::kMagic) return Error(Code::Corrupt, "not a frame of ours");
    if (h.header_sum != headerSum(h)) return Error(Code::Corrupt, "a frame's header does not match its sum");
    if ((h.flags & ~kFlagReply) != 0 || h.zero != 0) return Error(Code::Corrupt, "a frame with flags that mean nothing");
    if (h.body > kMaxBody) return Error(Code::Corrupt, "a frame with a body of " + std::to_string(h.body) + " bytes");
    if (h.payload > kMaxPayload) return Error(Code::Corrupt, "a frame with a payload of " + std::to_string(h.payload) + " bytes");
    return h;
}

Buffer takePayload(std::size_t size) {
    // Never freed: the last buffers may come back while the process exits.
    static auto* small = new BufferPool(64u << 10, 512);
    static auto* page = new BufferPool(4096, 4096);
    static auto* piece = new BufferPool(1u << 20, 128);
    static auto* large = new BufferPool(kMaxPayload, 8);
    CHECK(size <= kMaxPayload);
    Buffer b = (size <= 4096 ? page : size <= 64u << 10 ? small : size <= 1u << 20 ? piece : large)->take();
    b.shrink(padded(size));
    return b;
}

FrameParser::FrameParser() : buffer_(Buffer::allocate(kBuffer)) {}

std::span<u8> FrameParser::room() {
    switch (state_) {
        case State::kFrames: {
            // A large payload is usually followed by another, and the part of it that lands in this buffer is copied twice.
            const std::size_t most = header_.payload >= kBuffer ? kHeadOfLargeFrame : kBuffer;
            return {buffer_.data() + end_, std::min(most, kBuffer - end_)};
        }
        case State::kBody: return {reinterpret_cast<u8*>(message_.body.data()) + filled_, message_.body.size() - filled_};
        case State::kPayload: {
            // First up to the next multiple of 64: the kernel copies ten times slower to anywhere else.
            const std::size_t rest = message_.payload.size() - filled_, odd = filled_ % kFrameAlign;
            return {message_.payload.data() + filled_, odd ? std::min(rest, kFrameAlign - odd) : rest};
        }
    }
    return {};
}

Result<> FrameParser::arrived(std::size_t n, FrameSink& sink) {
    switch (state_) {
        case State::kFrames:
            end_ += n;
            CHECK(end_ <= kBuffer);
            break;
        case State::kBody:
            filled_ += n;
            if (filled_ < message_.body.size()) return Ok{};
            message_.body.resize(header_.body);
            TRY_OK(beginPayload(sink));
            break;
        case State::kPayload:
            filled_ += n;
            if (filled_ < message_.payload.size()) return Ok{};
            TRY_OK(deliver(sink));
            break;
    }
    return parse(sink);
}

Result<> FrameParser::parse(FrameSink& sink) {
    while (state_ == State::kFrames && end_ - begin_ >= kFrameHeader && !sink.paused()) {
        const u8* at = buffer_.data() + begin_;
        TRY(header_, readHeader(at));
        const std::size_t here = end_ - begin_ - kFrameHeader, body = padded(header_.body);
        const char* text = reinterpret_cast<const char*>(at) + kFrameHeader;
        if (kFrameHeader + body > kBuffer) {
            // Does not fit into the buffer: what is there is copied, the rest received where it belongs.
            filled_ = std::min(here, body);
            message_.body.clear();
            (void)wire::extend(message_.body, body);
            std::memcpy(message_.body.data(), text, filled_);
            begin_ += kFrameHeader + filled_;
            state_ = State::kBody;
            break;
        }
        if (here < body) break;
        message_.body.assign(text, header_.body);
        begin_ += kFrameHeader + body;
        TRY_OK(beginPayload(sink));
    }
    // What is left moves to the front when there is little of it, or little room behind it. Frames begin at
    // multiples of 64 in the stream and so in the buffer.
    const std::size_t left = end_ - begin_;
    if (begin_ > 0 && (left <= 4096 || end_ > kBuffer / 2)) {
        std::memmove(buffer_.data(), buffer_.data() + begin_, left);
        begin_ = 0;
        end_ = left;
    }
    return Ok{};
}

// The body is there.
Result<> FrameParser::beginPayload(FrameSink& sink) {
    if (bodySum(message_.body) != header_.body_sum) return Error(Code::Corrupt, "a frame's body does not match its sum");
    if (header_.payload == 0) return deliver(sink);
    message_.payload = takePayload(header_.payload);
    filled_ = std::min(end_ - begin_, message_.payload.size());
    std::memcpy(message_.payload.data(), buffer_.data() + begin_, filled_);
    begin_ += filled_;
    if (filled_ == message_.payload.size()) return deliver(sink);
    state_ = State::kPayload;
    return Ok{};
}

Result<> FrameParser::deliver(FrameSink& sink) {
    state_ = State::kFrames;
    message_.kind = header_.kind;
    message_.payload.shrink(header_.payload);
    return sink.received(header_, std::exchange(message_, {}));
}

} // namespace skua::net
