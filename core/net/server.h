// Server: listens, lets in who has a key, and hands requests to a Handler.
//
//   Server server(ring, credentials, handler);
//   TRY_OK(server.listen({"127.0.0.1:0"}));   server.address() is what to tell others
//   ...  co_await server.stop();              before it is destroyed
//
// A Reply may be kept and answered at any time on the ring's thread, whatever became of its connection
// or of the Server; one that is dropped unanswered answers OutcomeUnknown. A connection that has 1,024
// requests unanswered, 64 MiB in them, or 64 MiB of replies unsent, is not read from until it has fewer. What all connections
// together hold in replies has a limit, too (unsent.h).
#pragma once

#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>
#include "core/async/sync.h"
#include "core/base/pace.h"
#include "core/net/connection.h"
#include "core/net/monitoring/monitor.h"

namespace skua::net {

inline constexpr std::size_t kMaxUnproven = 256; // connections before the end of their handshake
inline constexpr std::size_t kMaxConnections = 65'536;

class Reply {
public:
    Reply() = default; // of nobody: answers go nowhere
    Reply(std::shared_ptr<Connection> connection, u64 call, std::size_t bytes)
        : connection_(std::move(connection)), call_(call), bytes_(bytes) {}
    Reply(Reply&& o) noexcept : connection_(std::move(o.connection_)), call_(o.call_), bytes_(o.bytes_) {}
    Reply& operator=(Reply&& o) noexcept;
    ~Reply();
    // Once; the Reply is empty afterwards.
    void send(Message&& message);
    void fail(const Error& error);
    // The best buffer of `size` bytes for the payload of this reply (payloads.h). It is aligned for O_DIRECT and not zeroed.
    Buffer buffer(std::size_t size) const { return connection_ ? connection_->replyBuffer(size) : plainBuffer(size); }
    // That of who asked. An answer that needs more is refused: tooNew().
    u32 protocol() const { return connection_ ? connection_->peer().protocol : kProtocol; }
    Error tooNew(u32 needed) const;
    const Peer& peer() const { return connection_->peer(); } // only before the answer
    explicit operator bool() const { return connection_ != nullptr; }

private:
    std::shared_ptr<Connection> connection_;
    u64 call_ = 0;
    std::size_t bytes_ = 0; // of the request
};

// Writes the audit line for a request of this peer. `more` has further fields, each after a space.
void audit(const Peer& peer, std::string_view act, const Error& result, std::string_view more = {});

class Handler {
public:
    virtual void request(const Peer& peer, Reply reply, Message&& message) = 0;
    virtual void closed(const Peer& peer) { (void)peer; }

protected:
    ~Handler() = default;
};

class Gate;

struct ServerOptions {
    Gate* gate = nullptr; // outlives the server; null: every client with a key is let in, and has no limits
    u64 handshake_ns = kHandshakeLimit;
    std::size_t unsent_bytes = kMostUnsentOfAll; // of all connections
    Protocols protocols{};
    Loops* loops = nullptr; // for large copies; they outlive the server
};

class Server final : Connection::Listener {
public:
    Server(Ring& ring, Credentials credentials, Handler& handler, ServerOptions options = {});
    ~Server(); // after stop()
    Server(const Server&) = delete;

    // Binds and begins to accept. Exists: the address is taken.
    Result<> listen(const std::vector<std::string>& addresses);
    // The first one, with the port that was picked.
    Address address() const { return addresses_.empty() ? Address{} : addresses_[0]; }
    const std::vector<Address>& addresses() const { return addresses_; }

    // Stops accepting, closes every connection, waits until nothing is under way.
    Task<> stop();
    // Adds the metrics of requests and bytes by key.
    void observe(std::vector<Sample>& samples) const;
    std::size_t connections() const { return connections_.size(); }
    std::size_t unproven() const { return shaking_.size(); }
    std::size_t unsentBytes() const { return unsent_->bytes; }
    // Of large transfers from and to other machines, compared with a link of 1 Gbit/s.
    const PaceMeter& link() const { return link_; }

private:
    bool stillWelcome(const Peer& peer) const;
    void recheckClients();
    void tellAboutKeys(const Peer& peer, Reply reply, std::string_view body);
    Task<> acceptLoop(int fd);
    Task<> serve(int fd, Address from);
    Result<> received(Connection& connection, const FrameHeader& header, Message&& message) override;
    void crowded() override;
    void transferred(const Connection& connection, Monotonic began, std::size_t bytes) override;

    Ring& ring_;
    Credentials credentials_;
    Handler& handler_;
    ServerOptions options_;
    std::vector<int> listening_;
    std::vector<Address> addresses_;
    std::map<u64, std::shared_ptr<Connection>> connections_;
    Admit admit_;
    std::map<std::string, std::shared_ptr<KeyUse>> uses_;         // by the name of a client's key
    std::set<int> shaking_;                                       // fds in their handshake
    std::shared_ptr<Unsent> unsent_ = std::make_shared<Unsent>(); // Replies may outlive the Server
    Monotonic looked_;
    PaceMeter link_;
    bool stopping_ = false;
    TaskGroup tasks_;
};

} // namespace skua::net
