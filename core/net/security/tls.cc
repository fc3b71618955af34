#include "core/net/security/tls.h"

#include <openssl/err.h>
#include <openssl/ssl.h>
#include <algorithm>
#include <array>
#include <cstring>
#include "core/base/check.h"

namespace skua::net {

namespace {

constexpr std::array<u8, 4> kIdentity{'s', 'k', 'u', 'a'};
constexpr std::array<u8, 2> kCipher{0x13, 0x01};
constexpr std::size_t kRecordOverhead = 32; // at most
constexpr const char* kCipherName = "TLS_AES_128_GCM_SHA256";

// Empties this thread's queue of OpenSSL's errors.
Error failure(Code code, const std::string& what) {
    const char* reason = ERR_reason_error_string(ERR_peek_error());
    ERR_clear_error();
    return {code, what + " (" + (reason ? reason : "OpenSSL gives no reason") + ")"};
}

} // namespace

struct Tls::Callbacks {
    static Tls& of(SSL* ssl) { return *static_cast<Tls*>(SSL_get_app_data(ssl)); }
    static Tls& of(BIO* bio) { return *static_cast<Tls*>(BIO_get_data(bio)); }

    // Null: out of memory.
    static SSL_SESSION* sessionOf(SSL* ssl) {
        SSL_SESSION* session = SSL_SESSION_new();
        const MacKey& secret = of(ssl).secret_;
        const SSL_CIPHER* cipher = SSL_CIPHER_find(ssl, kCipher.data());
        if (session && cipher && SSL_SESSION_set1_master_key(session, secret.data(), secret.size()) &&
            SSL_SESSION_set_cipher(session, cipher) && SSL_SESSION_set_protocol_version(session, TLS1_3_VERSION))
            return session;
        SSL_SESSION_free(session);
        return nullptr;
    }
    static int offerSecret(SSL* ssl, const EVP_MD*, const u8** identity, std::size_t* size, SSL_SESSION** session) {
        *identity = kIdentity.data();
        *size = kIdentity.size();
        *session = sessionOf(ssl);
        return *session != nullptr;
    }
    static int findSecret(SSL* ssl, const u8* identity, std::size_t size, SSL_SESSION** session) {
        *session = std::ranges::equal(std::span(identity, size), kIdentity) ? sessionOf(ssl) : nullptr;
        return *session != nullptr;
    }

    static int give(BIO* bio, char* to, std::size_t most, std::size_t* given) {
        Tls& tls = of(bio);
        BIO_clear_retry_flags(bio);
        *given = std::min(most, tls.end_ - tls.begin_);
        if (*given == 0) {
            BIO_set_retry_read(bio);
            return 0;
        }
        std::memcpy(to, tls.in_.data() + tls.begin_, *given);
        tls.begin_ += *given;
        return 1;
    }
    static int take(BIO* bio, const char* from, std::size_t size, std::size_t* taken) {
        of(bio).out_.append(from, size);
        *taken = size;
        return 1;
    }
    static long control(BIO*, int command, long, void*) { return command == BIO_CTRL_FLUSH; }

    static BIO_METHOD* makeMethod() {
        BIO_METHOD* method = BIO_meth_new(BIO_TYPE_SOURCE_SINK, "skua");
        const bool fine = method && BIO_meth_set_read_ex(method, give) && BIO_meth_set_write_ex(method, take) &&
                          BIO_meth_set_ctrl(method, control);
        return fine ? method : nullptr;
    }

    static SSL_CTX* makeContext() {
        OPENSSL_init_ssl(OPENSSL_INIT_NO_ATEXIT, nullptr); // other threads may still use it while the process exits
        SSL_CTX* context = SSL_CTX_new(TLS_method());
        if (!context) return nullptr;
        SSL_CTX_set_options(context, SSL_OP_NO_TICKET);
        SSL_CTX_clear_options(context, SSL_OP_ENABLE_MIDDLEBOX_COMPAT | SSL_OP_ALLOW_NO_DHE_KEX);
        SSL_CTX_set_session_cache_mode(context, SSL_SESS_CACHE_OFF);
        SSL_CTX_set_psk_use_session_callback(context, offerSecret);
        SSL_CTX_set_psk_find_session_callback(context, findSecret);
        const bool fine = SSL_CTX_set_min_proto_version(context, TLS1_3_VERSION) &&
                          SSL_CTX_set_max_proto_version(context, TLS1_3_VERSION) &&
                          SSL_CTX_set_ciphersuites(context, kCipherName) && SSL_CTX_set1_groups_list(context, "X25519") &&
                          SSL_CTX_set_num_tickets(context, 0) && SSL_CTX_set_max_early_data(context, 0);
        return fine ? context : nullptr;
    }
};

Result<std::unique_ptr<Tls>> Tls::make(Side side, const MacKey& secret, u64 records_for_a_key) {
    static SSL_CTX* const context = Callbacks::makeContext();
    static BIO_METHOD* const method = Callbacks::makeMethod();
    if (!context || !method) return failure(Code::NotSupported, "this machine's OpenSSL lacks TLS 1.3, X25519 or AES-128-GCM");
    std::unique_ptr<Tls> tls(new Tls(secret, records_for_a_key));
    tls->ssl_ = SSL_new(context);
    BIO* bio = tls->ssl_ ? BIO_new(method) : nullptr;
    if (!bio) return failure(Code::Unavailable, "a TLS session cannot be made");
    BIO_set_data(bio, tls.get());
    BIO_set_init(bio, 1);
    SSL_set_bio(tls->ssl_, bio, bio);
    SSL_set_app_data(tls->ssl_, tls.get());
    if (side == Side::kServer) {
        SSL_set_accept_state(tls->ssl_);
    } else {
        SSL_set_connect_state(tls->ssl_);
        SSL_set_verify(tls->ssl_, SSL_VERIFY_PEER, nullptr); // It trusts no certificate.
    }
    return tls;
}

Tls::~Tls() {
    SSL_free(ssl_);
    OPENSSL_cleanse(secret_.data(), secret_.size());
}

Result<bool> Tls::shake() {
    ERR_clear_error();
    for (int result = 0; (result = SSL_do_handshake(ssl_)) != 1;) {
        if (SSL_get_error(ssl_, result) != SSL_ERROR_WANT_READ) return failure(Code::Corrupt, "the TLS handshake has failed");
        if (begin_ == end_) return false;
    }
    if (!SSL_session_reused(ssl_)) return Error(Code::Corrupt, "the TLS handshake has not used the key");
    return true;
}

Result<> Tls::write(std::span<const u8> plain) {
    if (plain.empty()) return Ok{};
    if (records_ >= recordsForAKey_) {
        records_ = 0;
        if (!SSL_key_update(ssl_, SSL_KEY_UPDATE_NOT_REQUESTED)) return failure(Code::Io, "TLS cannot change its key");
    }
    const std::size_t records = (plain.size() + kRecordBytes - 1) / kRecordBytes;
    records_ += records;
    out_.reserve(out_.size() + plain.size() + records * kRecordOverhead);
    std::size_t written = 0;
    if (!SSL_write_ex(ssl_, plain.data(), plain.size(), &written) || written != plain.size())
        return failure(Code::Io, "TLS cannot encrypt");
    return Ok{};
}

std::span<u8> Tls::room(bool many) {
    CHECK(begin_ == end_);
    const std::size_t size = many ? kBatchBytes : kRecordBytes;
    if (in_.size() != size) in_ = Buffer::allocate(size);
    begin_ = end_ = 0;
    return {in_.data(), in_.size()};
}

Result<std::size_t> Tls::read(std::span<u8> plain) {
    ERR_clear_error();
    std::size_t filled = 0;
    while (filled < plain.size()) {
        std::size_t got = 0;
        if (SSL_read_ex(ssl_, plain.data() + filled, plain.size() - filled, &got)) filled += got;
        else if (SSL_get_error(ssl_, 0) != SSL_ERROR_WANT_READ) return failure(Code::Corrupt, "TLS refuses what has arrived");
        else if (begin_ == end_) break;
    }
    return filled;
}

} // namespace skua::net
