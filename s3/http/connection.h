// Connection: the requests of one client, one after the other.
//
//   next() ─► read()... ─► respond() ─► write()... ─► reusable()? ─► next()
//
// A request whose body was not read to its end, and a response that was not written to its end, end the connection.
#pragma once

#include "core/async/buffer.h"
#include "s3/http/socket.h"
#include "s3/protocol/parser.h"

namespace skua::s3 {

class Connection {
public:
    Connection(Ring& ring, int fd, const Certificate& certificate, u64 patience_ns)
        : ring_(ring), socket_(ring, fd, certificate, patience_ns), https_(certificate != nullptr) {}

    // False: the client has gone or stayed silent without beginning a request.
    Task<Outcome<bool>> next();
    Request& request() { return parser_->request(); }
    std::string origin() { return (https_ ? "https://" : "http://") + request().headers.get("host"); }
    // Bytes of the body; 0 at its end. The first call answers `Expect: 100-continue`, so the caller authorizes before.
    Task<Outcome<std::size_t>> read(std::span<u8> into);

    // With a `length`, write() brings the body. The answer to HEAD has the length, but no body.
    Task<Outcome<>> respond(Response response, std::optional<u64> length = std::nullopt);
    Task<Outcome<>> write(std::vector<Buffer> pieces);
    // For long work that ends in XML: commits to status 200 and sends a blank, so that the client does not give up.
    Task<Outcome<>> sendBlank();

    void addHeader(std::string name, std::string value) { always_.emplace_back(std::move(name), std::move(value)); }
    void endAfterResponse() { ends_ = true; }
    bool idle() const { return idle_; }
    bool responded() const { return phase_ == Phase::kResponded; }
    bool reusable() const { return responded() && !ends_ && unwritten_ == 0; }
    int status() const { return status_; }
    Socket& socket() { return socket_; }

private:
    enum class Phase : u8 { kReading, kSendingBlanks, kResponded };
    std::string_view unparsed() const { return input_.view().substr(from_, to_ - from_); }
    Task<Outcome<bool>> fill();
    Task<Outcome<std::size_t>> readChunks(std::span<u8> into);
    std::string headOf(Response& response);
    Task<Outcome<>> send(std::vector<std::string_view> pieces);
    Task<Outcome<>> sendText(std::string_view text) { return send({text}); }

    Ring& ring_;
    Socket socket_;
    const bool https_;
    Buffer input_ = Buffer::allocate(kMostHeadBytes + 4096);
    std::size_t from_ = 0, to_ = 0;
    bool ends_ = false, idle_ = true;

    // Of the present request.
    std::optional<RequestParser> parser_;
    Phase phase_ = Phase::kReading;
    u64 unread_ = 0, unwritten_ = 0;
    bool waits_ = false; // the client does, for 100 Continue
    int status_ = 0;
    Pairs always_;
    std::string head_; // goes with the first write()
};

} // namespace skua::s3
