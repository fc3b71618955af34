#include "core/net/server.h"

#include <unistd.h>
#include <cerrno>
#include <cstring>
#include "core/base/log.h"
#include "core/net/security/gate.h"
#include "core/net/security/tls.h"
#include "core/net/sockets/address.h"
#include "core/net/sockets/socket.h"
#include "core/wire/print.h"

namespace skua::net {

// --- replies ----------------------------------------------------------------------------------------

Reply& Reply::operator=(Reply&& o) noexcept {
    if (this != &o) {
        if (connection_) fail(Error(Code::OutcomeUnknown, "the server dropped the request"));
        connection_ = std::move(o.connection_);
        call_ = o.call_;
        bytes_ = o.bytes_;
    }
    return *this;
}

Reply::~Reply() {
    if (connection_) fail(Error(Code::OutcomeUnknown, "the server dropped the request"));
}

Error Reply::tooNew(u32 needed) const {
    const Peer& peer = connection_->peer();
    return Error(Code::NotSupported, "the answer needs protocol " + std::to_string(needed) + ", and " + peer.name +
                                         " speaks protocol " + std::to_string(peer.protocol) + "; upgrade the program that asks");
}

void Reply::send(Message&& message) {
    if (!connection_) return;
    if (message.level > protocol()) return fail(tooNew(message.level));
    if (message.body.size() > kMaxBody || message.payload.size() > kMaxPayload)
        return fail(
            Error(Code::TooLarge, "the reply has " + std::to_string(message.body.size() + message.payload.size()) + " bytes"));
    if (!connection_->takesAnswer(message.body.size() + message.payload.size()))
        return fail(Error(Code::Busy, "too many answers are waiting to be read; try again after reading them"));
    const auto connection = std::move(connection_);
    if (KeyUse* use = connection->peer().use.get())
        use->sent_bytes += kFrameHeader + message.body.size() + message.payload.size();
    connection->send(message.kind, kFlagReply, call_, std::move(message.body), std::move(message.payload));
    connection->answered(bytes_);
}

void Reply::fail(const Error& error) {
    if (!connection_) return;
    const auto connection = std::move(connection_);
    connection->send(Kind::kError, kFlagReply, call_, wire::encode(error), Buffer());
    connection->answered(bytes_);
}

// --- the server -------------------------------------------------------------------------------------

void audit(const Peer& peer, std::string_view act, const Error& result, std::string_view more) {
    const std::string key = peer.role == Role::kServer ? "(cluster) program=" + peer.name : peer.name;
    const std::string said = wire::toString(result.code == Code::Ok ? "done" : result.message());
    log::audit("key={} address={} result={}{} act={}", key, peer.address.text, said, more, act);
}

Server::Server(Ring& ring, Credentials credentials, Handler& handler, ServerOptions options)
    : ring_(ring), credentials_(std::move(credentials)), handler_(handler), options_(std::move(options)) {
    CHECK(credentials_.role == Role::kServer && credentials_.keys);
    unsent_->most = options_.unsent_bytes;
    if (!options_.gate) return;
    admit_ = [gate = options_.gate](std::string_view name, u32 version) { return gate->admit(name, version); };
    options_.gate->onChange([this] { recheckClients(); });
}

Server::~Server() {
    CHECK(listening_.empty() && connections_.empty());
    if (options_.gate) options_.gate->onChange({});
}

Result<> Server::listen(const std::vector<std::string>& addresses) {
    if (credentials_.demandsTls()) TRY_OK(Tls::make(Tls::Side::kServer, credentials_.key)); // Else it could serve nobody.
    for (const auto& text : addresses) {
        TRY(const Listening port, listenOn(text));
        addresses_.push_back(port.address.text());
        listening_.push_back(port.fd);
        tasks_.spawn(acceptLoop(port.fd));
    }
    if (credentials_.demandsTls()) log::info("accepts only encrypted connections");
    return Ok{};
}

Task<> Server::acceptLoop(int fd) {
    static log::OncePerSecond often;
    while (!stopping_) {
        SocketAddress from;
        Operation op = ring_.accept(fd, from.get(), &from.size);
        (void)co_await op;
        const int accepted = op.result();
        if (accepted < 0) {
            if (stopping_) break;
            if (accepted == -ECONNABORTED || accepted == -EINTR) continue;
            if (often.allow())
                log::warn("accept failed address={} error={}{}", address().text, std::strerror(-accepted), often.skipped());
            co_await sleepFor(ring_, 100 * kMillisecond); // out of files or memory: it may pass
            continue;
        }
        if (stopping_ || unproven() >= kMaxUnproven || connections_.size() >= kMaxConnections) {
            if (!stopping_ && often.allow())
                log::warn("connection refused peer={} unproven={} connections={}{}", from.text().text, unproven(),
                          connections_.size(), often.skipped());
            ::close(accepted);
            continue;
        }
        tuneSocket(accepted, from.loopback());
        tasks_.spawn(serve(accepted, from.text()));
    }
    ::close(fd);
    std::erase(listening_, fd);
}

Task<> Server::serve(int fd, Address from) {
    static log::OncePerSecond often;
    static u64 connections = 0;
    shaking_.insert(fd);
    auto peer = co_await serveHandshake(ring_, fd, credentials_, admit_, from, options_.handshake_ns, options_.protocols);
    shaking_.erase(fd);
    if (peer && !stillWelcome(*peer)) peer = Error(Code::Unavailable, "the keys have changed during the handshake");
    if (!peer || stopping_) {
        static log::OncePerSecond refusals;
        if (peer.code() == Code::Denied && refusals.allow())
            log::audit("address={} result={}{} act=Connect", from.text, wire::toString(peer.error().message()),
                       refusals.skipped());
        if (!peer && !stopping_ && often.allow())
            log::warn("handshake failed peer={} reason={}{}", from.text, peer.error().message(), often.skipped());
        ::close(fd);
        co_return;
    }
    peer->connection = ++connections;
    if (peer->role == Role::kClient) {
        std::shared_ptr<KeyUse>& use = uses_[peer->name];
        if (!use) use = std::make_shared<KeyUse>();
        peer->use = use;
    }
    Connection::Listener& listener = *this;
    const auto connection = std::make_shared<Connection>(ring_, fd, *peer, listener, options_.loops, unsent_);
    connections_[peer->connection] = connection;
    const Error why = co_await connection->run();
    if (why.code != Code::Unavailable && often.allow())
        log::warn("connection closed peer={} address={} reason={}{}", peer->name, from.text, why.message(), often.skipped());
    connections_.erase(peer->connection);
    handler_.closed(*peer);
}

Result<> Server::received(Connection& connection, const FrameHeader& header, Message&& message) {
    if (!connection.open()) return Ok{}; // Its key may be revoked.
    if (header.reply()) return Error(Code::Corrupt, "a reply where only requests belong");
    if (header.call == kNoCall) { // flow is counted by answers: only what may be dropped goes without
        if (message.kind != Kind::kRaft) return Error(Code::Corrupt, "a request that wants no answer");
        handler_.request(connection.peer(), Reply(), std::move(message));
        return Ok{};
    }
    const std::size_t bytes = kFrameHeader + message.body.size() + message.payload.size();
    connection.asked(bytes);
    if (KeyUse* use = connection.peer().use.get()) use->requests++, use->received_bytes += bytes;
    Reply reply(connection.shared_from_this(), header.call, bytes);
    if (message.kind == Kind::kKeys) tellAboutKeys(connection.peer(), std::move(reply), message.body);
    else handler_.request(connection.peer(), std::move(reply), std::move(message));
    return Ok{};
}

// Those who read nothing any more give their room to the others.
void Server::crowded() {
    const Monotonic now = ring_.now();
    if (now.value < looked_.value + kSecond) return;
    looked_ = now;
    for (const auto& [id, connection] : connections_)
        if (connection->stillFor() >= kMostStill) connection->close(Error(Code::Busy, "it does not read what it asked for"));
}

void Server::transferred(const Connection& connection, Monotonic began, std::size_t bytes) {
    constexpr std::size_t kLarge = 192u << 10; // the buffers of a socket hide the time of smaller transfers
    constexpr u64 kNsPerByte = 8;
    if (bytes < kLarge || connection.loopback()) return;
    const std::string_view address = connection.peer().address.text;
    link_.add(began, ring_.now(), bytes * kNsPerByte, bodySum(address.substr(0, address.rfind(':'))));
}

// --- keys ---------------------------------------------------------------------------------------------

bool Server::stillWelcome(const Peer& peer) const {
    if (!credentials_.keys->find(peer.generation) || (credentials_.demandsTls() && !peer.tls)) return false;
    if (peer.role != Role::kClient || !admit_) return true;
    return static_cast<bool>(admit_(peer.name, peer.key_version));
}

// The other side connects again, and then encrypts, takes another generation, or hears why it is refused.
void Server::recheckClients() {
    for (const auto& [id, connection] : connections_)
        if (!stillWelcome(connection->peer()))
            connection->close(Error(Code::Denied, "its key has ended, or it must use TLS now"));
}

void Server::tellAboutKeys(const Peer& peer, Reply reply, std::string_view body) {
    AskAboutKeys ask;
    if (peer.role != Role::kServer) return reply.fail(needsClusterKey());
    if (!options_.gate || !wire::decode(body, ask)) return reply.fail(Error(Code::Invalid, "the request does not decode"));
    AskAboutKeys::Reply told = options_.gate->answer(ask);
    std::set<KeyUser> users;
    for (auto at = connections_.begin(); ask.users && at != connections_.end() && users.size() < kMostKeys; ++at) {
        const Peer& one = at->second->peer();
        if (one.role != Role::kClient || !at->second->open()) continue;
        users.insert({one.name, one.key_version, one.generation, one.address.text.substr(0, one.address.text.rfind(':'))});
    }
    told.users.assign(users.begin(), users.end());
    reply.send({Kind::kKeys, wire::encode(told), {}});
}

void Server::observe(std::vector<Sample>& samples) const {
    const auto each = [&](const char* name, const char* help, u64 KeyUse::* field) {
        for (const auto& [key, use] : uses_) samples.push_back({name, help, {{"key", key}}, static_cast<double>((*use).*field)});
    };
    each("skua_key_requests_total", "Requests from the clients of a key", &KeyUse::requests);
    each("skua_key_received_bytes_total", "Bytes of requests from the clients of a key", &KeyUse::received_bytes);
    each("skua_key_sent_bytes_total", "Bytes of answers to the clients of a key", &KeyUse::sent_bytes);
}

Task<> Server::stop() {
    stopping_ = true;
    for (const int fd : listening_) ring_.cancelNow(fd);
    for (const int fd : shaking_) ::shutdown(fd, SHUT_RDWR);
    for (const auto& [id, connection] : connections_) connection->close(Error(Code::Unavailable, "the server stops"));
    (void)co_await tasks_.all();
}

} // namespace skua::net
