#include "s3/protocol/parser.h"

// Boost 1.74 asserts that a last chunk comes in one piece, although its code can do without that.
#define BOOST_DISABLE_ASSERTS
#include <boost/beast/http/basic_parser.hpp>
#include <cstring>
#include "s3/protocol/text.h"

namespace skua::s3 {

namespace http = boost::beast::http;

class RequestParser::Beast final : public http::basic_parser<true> {
public:
    using Text = boost::beast::string_view;
    using Failure = boost::beast::error_code;

    Beast() {
        header_limit(kMostHeadBytes);
        body_limit(~u64{0});
    }
    // One part of the message at a time. It is no error that more bytes or more room are needed.
    Outcome<std::size_t> take(std::string_view bytes) {
        Failure failure;
        const std::size_t used = put(boost::asio::const_buffer(bytes.data(), bytes.size()), failure);
        if (!failure || failure == http::error::need_more || failure == http::error::need_buffer) return used;
        if (failure == http::error::header_limit) return tooLarge();
        return Fault(Why::InvalidRequest, "The request is not valid HTTP: " + failure.message() + ".");
    }
    static Fault tooLarge() { return {Why::RequestHeaderSectionTooLarge, "A request has at most 256 headers, in 32 KiB."}; }

    Request request;
    std::span<u8> room; // for the bytes of chunks
    bool has_head = false;

private:
    void on_request_impl(http::verb, Text method, Text target, int version, Failure&) override {
        request.method.assign(method.data(), method.size());
        request.target.assign(target.data(), target.size());
        request.old_http = version < 11;
    }
    void on_field_impl(http::field, Text name, Text value, Failure& failure) override {
        if (has_head) return; // a trailer of HTTP, which nothing signs
        if (request.headers.size() == kMostHeaders) failure = http::error::header_limit;
        else request.headers.emplace_back(lowered({name.data(), name.size()}), std::string(value.data(), value.size()));
    }
    void on_header_impl(Failure&) override {
        has_head = true;
        if (const auto length = content_length()) request.length = *length;
        request.chunked = chunked();
        request.keep_alive = keep_alive();
    }
    std::size_t on_chunk_body_impl(std::uint64_t, Text bytes, Failure& failure) override {
        const std::size_t taken = std::min(bytes.size(), room.size());
        if (taken > 0) std::memcpy(room.data(), bytes.data(), taken);
        room = room.subspan(taken);
        if (taken < bytes.size()) failure = http::error::need_buffer;
        return taken;
    }
    void on_response_impl(int, Text, int, Failure&) override {}
    void on_body_init_impl(const boost::optional<std::uint64_t>&, Failure&) override {}
    std::size_t on_body_impl(Text, Failure&) override { return 0; }
    void on_chunk_header_impl(std::uint64_t, Text, Failure&) override {}
    void on_finish_impl(Failure&) override {}
};

RequestParser::RequestParser() : beast_(std::make_unique<Beast>()) {}
RequestParser::~RequestParser() = default;

bool RequestParser::hasHead() const { return beast_->has_head; }
Request& RequestParser::request() { return beast_->request; }
bool RequestParser::hasAllChunks() const { return beast_->is_done(); }

Outcome<std::size_t> RequestParser::takeHead(std::string_view bytes) {
    if (bytes.empty()) return std::size_t{0};
    TRY(const std::size_t used, beast_->take(bytes));
    if (headBytes_ + (hasHead() ? used : bytes.size()) > kMostHeadBytes) return Beast::tooLarge();
    headBytes_ += used;
    // With another coding, a proxy and the gateway could disagree about where the body ends.
    const auto coding = hasHead() ? request().headers.find("transfer-encoding") : std::nullopt;
    if (coding && (lowered(*coding) != "chunked" || !request().chunked))
        return Fault(Why::NotImplemented, "The gateway knows no Transfer-Encoding but chunked.");
    return used;
}

Outcome<RequestParser::Step> RequestParser::takeChunks(std::string_view bytes, std::span<u8> into) {
    Step step;
    beast_->room = into;
    while (step.used < bytes.size() && !beast_->room.empty() && !hasAllChunks()) {
        TRY(const std::size_t used, beast_->take(bytes.substr(step.used)));
        if (used == 0) break;
        step.used += used;
    }
    step.decoded = into.size() - beast_->room.size();
    return step;
}

} // namespace skua::s3
