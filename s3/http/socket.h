// Socket: the bytes of one client, in clear or through TLS, on a ring.
//
// A slow peer cannot keep it: all waiting uses up its patience, and each KiB that moves gives back a second, up to what it had
// at first. One task uses a socket at a time, but any task of its thread may cut() it.
#pragma once

#include <memory>
#include <span>
#include "core/async/ring.h"
#include "s3/protocol/fault.h"

struct ssl_st;
struct ssl_ctx_st;

namespace skua::s3 {

// A certificate with its key. All threads share it.
using Certificate = std::shared_ptr<ssl_ctx_st>;
// From PEM files; the first may have a chain.
Result<Certificate> loadCertificate(const std::string& certificate, const std::string& key);

class Socket {
public:
    // It owns `fd`. Without a certificate, the connection is in clear.
    Socket(Ring& ring, int fd, const Certificate& certificate, u64 patience_ns);
    ~Socket();
    Socket(const Socket&) = delete;

    // At least one byte; 0: the peer has sent all.
    Task<Outcome<std::size_t>> receive(std::span<u8> into);
    Task<Outcome<>> send(std::vector<std::string_view> pieces);
    void renewPatience() { left_ = patience_; }
    // Ends the sending, and discards what still comes, for a while. Closing at once could destroy the response on its way.
    Task<> linger();
    void cut(); // calls that are under way, and later ones, fail

    u64 received() const { return received_; }
    u64 sent() const { return sent_; }

private:
    Task<Outcome<std::size_t>> receiveRaw(std::span<u8> into);
    Task<Outcome<>> sendRaw(std::vector<std::string_view> pieces);
    Task<Outcome<>> sendRecords(); // that OpenSSL has written
    Outcome<std::size_t> account(const Operation& done, Monotonic began);

    Ring& ring_;
    const int fd_;
    const u64 patience_;
    u64 left_, received_ = 0, sent_ = 0;
    std::unique_ptr<ssl_st, void (*)(ssl_st*)> tls_;
};

} // namespace skua::s3
