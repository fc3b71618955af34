#include "s3/http/connection.h"

#include <fmt/format.h>
#include "s3/protocol/text.h"
#include "s3/protocol/xml.h"

namespace skua::s3 {

namespace {

Fault cutOff() { return {Why::IncompleteBody, "The connection has ended before the request was complete."}; }
std::string asChunk(std::string_view bytes) { return fmt::format("{:x}\r\n{}\r\n", bytes.size(), bytes); }

} // namespace

// False: the client has sent all.
Task<Outcome<bool>> Connection::fill() {
    std::memmove(input_.data(), input_.data() + from_, to_ - from_);
    to_ -= std::exchange(from_, 0);
    if (to_ == input_.size()) co_return Fault(Why::InvalidRequest, "A line of the request is too long.");
    CO_TRY(const std::size_t got, co_await socket_.receive(input_.span().subspan(to_)));
    to_ += got;
    co_return got > 0;
}

Task<Outcome<bool>> Connection::next() {
    parser_.emplace();
    phase_ = Phase::kReading;
    unread_ = 0;
    status_ = 0;
    always_.clear();
    socket_.renewPatience();
    for (idle_ = from_ == to_;; idle_ = false) {
        CO_TRY(const std::size_t used, parser_->takeHead(unparsed()));
        from_ += used;
        if (parser_->hasHead()) break;
        const auto more = co_await fill();
        if (idle_ && (!more || !*more)) co_return false;
        CO_TRY_OK(more);
        if (!*more) co_return cutOff();
    }
    unread_ = request().length.value_or(0);
    waits_ = !request().old_http && lowered(request().headers.get("expect")) == "100-continue";
    co_return true;
}

Task<Outcome<std::size_t>> Connection::readChunks(std::span<u8> into) {
    while (!parser_->hasAllChunks()) {
        CO_TRY(const RequestParser::Step step, parser_->takeChunks(unparsed(), into));
        from_ += step.used;
        if (step.decoded > 0 || parser_->hasAllChunks()) co_return step.decoded;
        CO_TRY(const bool more, co_await fill());
        if (!more) co_return cutOff();
    }
    co_return std::size_t{0};
}

Task<Outcome<std::size_t>> Connection::read(std::span<u8> into) {
    if (std::exchange(waits_, false)) CO_TRY_OK(co_await sendText("HTTP/1.1 100 Continue\r\n\r\n"));
    if (request().chunked) co_return co_await readChunks(into);
    into = into.first(std::min<u64>(into.size(), unread_));
    std::size_t got = unparsed().copy(reinterpret_cast<char*>(into.data()), into.size());
    from_ += got;
    if (got == 0 && !into.empty()) {
        CO_TRY(got, co_await socket_.receive(into));
        if (got == 0) co_return cutOff();
    }
    unread_ -= got;
    co_return got;
}

std::string Connection::headOf(Response& response) {
    // botocore mistakes the next response if one that it expected to be 100 Continue was final.
    const bool all_read = parser_->hasHead() && !waits_ && (request().chunked ? parser_->hasAllChunks() : unread_ == 0);
    ends_ = ends_ || !all_read || !request().keep_alive;
    status_ = response.status;
    response.headers.insert(response.headers.end(), always_.begin(), always_.end());
    response.headers.emplace_back("Date", httpDate(ring_.wall().value / kSecond));
    if (ends_ || request().old_http) response.headers.emplace_back("Connection", ends_ ? "close" : "keep-alive");
    return response.head();
}

Task<Outcome<>> Connection::send(std::vector<std::string_view> pieces) {
    const Outcome<> sent = co_await socket_.send(std::move(pieces));
    ends_ = ends_ || !sent;
    co_return sent;
}

Task<Outcome<>> Connection::respond(Response response, std::optional<u64> length) {
    socket_.renewPatience();
    std::string text;
    if (std::exchange(phase_, Phase::kResponded) == Phase::kSendingBlanks) {
        status_ = response.status;
        text = asChunk(std::string_view(response.body).substr(kXmlDeclaration.size())) + asChunk("");
    } else {
        if (response.status != 204 && response.status != 304)
            response.headers.emplace_back("Content-Length", std::to_string(length.value_or(response.body.size())));
        text = headOf(response);
        if (request().method != "HEAD") {
            unwritten_ = length.value_or(0);
            text += std::string(std::move(response.body));
        }
    }
    if (unwritten_ > 0) {
        head_ = std::move(text);
        co_return Ok{};
    }
    co_return co_await sendText(text);
}

Task<Outcome<>> Connection::write(std::vector<Buffer> pieces) {
    const std::string head = std::exchange(head_, {});
    std::vector<std::string_view> all{head};
    for (const Buffer& piece : pieces) {
        CHECK(piece.size() <= unwritten_);
        unwritten_ -= piece.size();
        all.push_back(piece.view());
    }
    co_return co_await send(all);
}

Task<Outcome<>> Connection::sendBlank() {
    if (request().old_http) co_return Ok{}; // It has no chunks.
    std::string text = asChunk(" ");
    if (std::exchange(phase_, Phase::kSendingBlanks) == Phase::kReading) {
        Response response{200, {{"Content-Type", "application/xml"}, {"Transfer-Encoding", "chunked"}}};
        text = headOf(response) + asChunk(kXmlDeclaration);
    }
    co_return co_await sendText(text);
}

} // namespace skua::s3
