#include "s3/http/socket.h"

#include <openssl/err.h>
#include <openssl/ssl.h>
#include <unistd.h>
#include <cstring>

namespace skua::s3 {

namespace {

constexpr u64 kPatiencePerByte = kSecond / 1024, kLingerNs = 5 * kSecond;
constexpr std::size_t kRecordsAtOnce = 256u << 10, kMostIovecs = 512;

std::string tlsTrouble() {
    const unsigned long first = ERR_peek_error();
    const char* const reason = ERR_SYSTEM_ERROR(first) ? std::strerror(ERR_GET_REASON(first)) : ERR_reason_error_string(first);
    ERR_clear_error();
    return reason ? reason : "unknown error";
}

Fault tlsFailed() { return {Why::IncompleteBody, "TLS has failed: " + tlsTrouble() + "."}; }

} // namespace

Result<Certificate> loadCertificate(const std::string& certificate, const std::string& key) {
    Certificate context(SSL_CTX_new(TLS_server_method()), SSL_CTX_free);
    if (!context || SSL_CTX_set_min_proto_version(context.get(), TLS1_2_VERSION) != 1)
        return Error(Code::NotSupported, "OpenSSL cannot serve TLS: " + tlsTrouble());
    SSL_CTX_set_options(context.get(), SSL_OP_NO_RENEGOTIATION);
    SSL_CTX_set_mode(context.get(), SSL_MODE_RELEASE_BUFFERS);
    SSL_CTX_set_default_passwd_cb(context.get(), [](char*, int, int, void*) { return 0; }); // or it would ask on the terminal
    if (SSL_CTX_use_certificate_chain_file(context.get(), certificate.c_str()) != 1)
        return Error(Code::Invalid, certificate + " cannot be read as a certificate in PEM format: " + tlsTrouble());
    if (SSL_CTX_use_PrivateKey_file(context.get(), key.c_str(), SSL_FILETYPE_PEM) != 1 ||
        SSL_CTX_check_private_key(context.get()) != 1)
        return Error(Code::Invalid, key + " is not the certificate's key in PEM format, without a password: " + tlsTrouble());
    return context;
}

Socket::Socket(Ring& ring, int fd, const Certificate& certificate, u64 patience_ns)
    : ring_(ring),
      fd_(fd),
      patience_(patience_ns),
      left_(patience_ns),
      tls_(certificate ? SSL_new(certificate.get()) : nullptr, SSL_free) {
    if (!certificate) return;
    CHECK(tls_);
    SSL_set_bio(tls_.get(), BIO_new(BIO_s_mem()), BIO_new(BIO_s_mem()));
    SSL_set_accept_state(tls_.get());
}

Socket::~Socket() { ::close(fd_); }

void Socket::cut() { ::shutdown(fd_, SHUT_RDWR); }

Outcome<std::size_t> Socket::account(const Operation& done, Monotonic began) {
    left_ -= std::min(left_, ring_.now().value - began.value);
    if (done.result() > 0) left_ = std::min(patience_, left_ + static_cast<u64>(done.result()) * kPatiencePerByte);
    if (done.timedOut() || left_ == 0) return Fault(Why::RequestTimeout, "The connection was silent or too slow for too long.");
    if (done.result() < 0) return Fault(Why::IncompleteBody, "The connection has failed.");
    return static_cast<std::size_t>(done.result());
}

Task<Outcome<std::size_t>> Socket::receiveRaw(std::span<u8> into) {
    const Monotonic began = ring_.now();
    Operation receiving = ring_.recv(fd_, into.data(), into.size(), 0, std::max<u64>(1, left_));
    (void)co_await receiving;
    received_ += std::max(0, receiving.result());
    co_return account(receiving, began);
}

Task<Outcome<>> Socket::sendRaw(std::vector<std::string_view> pieces) {
    std::erase(pieces, "");
    for (std::span<std::string_view> rest(pieces); !rest.empty();) {
        std::vector<iovec> parts;
        for (const std::string_view piece : rest.first(std::min(rest.size(), kMostIovecs)))
            parts.push_back({const_cast<char*>(piece.data()), piece.size()});
        msghdr message{};
        message.msg_iov = parts.data();
        message.msg_iovlen = parts.size();
        const Monotonic began = ring_.now();
        Operation sending = ring_.sendmsg(fd_, &message, MSG_NOSIGNAL, std::max(left_, kMillisecond));
        (void)co_await sending;
        CO_TRY(std::size_t done, account(sending, began));
        sent_ += done;
        for (; !rest.empty() && done >= rest[0].size(); rest = rest.subspan(1)) done -= rest[0].size();
        if (done > 0) rest[0].remove_prefix(done);
    }
    co_return Ok{};
}

Task<Outcome<>> Socket::sendRecords() {
    BIO* const records = SSL_get_wbio(tls_.get());
    char* bytes = nullptr;
    const auto size = static_cast<std::size_t>(BIO_get_mem_data(records, &bytes));
    if (size == 0) co_return Ok{};
    const std::vector<std::string_view> all{{bytes, size}};
    CO_TRY_OK(co_await sendRaw(all));
    (void)BIO_reset(records);
    co_return Ok{};
}

// OpenSSL copies the records out of `into` before it decrypts them into it.
Task<Outcome<std::size_t>> Socket::receive(std::span<u8> into) {
    if (!tls_) co_return co_await receiveRaw(into);
    std::array<u8, 1024> spare; // for a caller that wants only a few bytes
    const std::span<u8> raw = into.size() > spare.size() ? into.first(std::min(into.size(), kRecordsAtOnce)) : spare;
    for (;;) {
        std::size_t got = 0;
        ERR_clear_error();
        const int state = SSL_get_error(tls_.get(), SSL_read_ex(tls_.get(), into.data(), into.size(), &got));
        if (got > 0 || state == SSL_ERROR_ZERO_RETURN) co_return got;
        const Outcome<> alive = state == SSL_ERROR_WANT_READ ? Outcome<>(Ok{}) : tlsFailed();
        CO_TRY_OK(co_await sendRecords());
        CO_TRY_OK(alive);
        CO_TRY(got, co_await receiveRaw(raw));
        if (got == 0) co_return got;
        if (BIO_write(SSL_get_rbio(tls_.get()), raw.data(), static_cast<int>(got)) <= 0) co_return tlsFailed();
    }
}

Task<Outcome<>> Socket::send(std::vector<std::string_view> pieces) {
    if (!tls_) co_return co_await sendRaw(std::move(pieces));
    for (std::string_view piece : pieces) {
        while (!piece.empty()) {
            std::size_t taken = 0;
            ERR_clear_error();
            if (SSL_write_ex(tls_.get(), piece.data(), std::min(piece.size(), kRecordsAtOnce), &taken) != 1)
                co_return tlsFailed();
            piece.remove_prefix(taken);
            const std::size_t pending = BIO_ctrl_pending(SSL_get_wbio(tls_.get()));
            if (pending >= kRecordsAtOnce) CO_TRY_OK(co_await sendRecords());
        }
    }
    co_return co_await sendRecords();
}

Task<> Socket::linger() {
    if (tls_ && SSL_shutdown(tls_.get()) >= 0) (void)co_await sendRecords();
    ::shutdown(fd_, SHUT_WR);
    std::vector<u8> discarded(64u << 10);
    for (const u64 until = ring_.now().value + kLingerNs; ring_.now().value < until;) {
        left_ = kSecond;
        const auto got = co_await receiveRaw(discarded);
        if (!got || *got == 0) break;
    }
}

} // namespace skua::s3
