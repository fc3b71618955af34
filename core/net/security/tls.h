// Tls: one end of a TLS 1.3 session whose two ends share a secret. It does no I/O: its owner moves the records.
//
//   write(plain) ─► takeRecords() ─► the socket ─► room(), arrived() ─► read(plain)
//
// OpenSSL gets the secret as an external pre-shared key, and uses X25519 and AES-128-GCM. So a secret that leaks later does not
// open recorded traffic. There are no certificates, tickets or early data, and a handshake that has not used the secret fails.
// After any error, the session must not be used any more.
//
// Thread-safety: one thread at a time.
#pragma once

#include <memory>
#include <span>
#include <string>
#include <utility>
#include "core/async/buffer.h"
#include "core/base/hmac.h"
#include "core/base/result.h"

struct ssl_st;

namespace skua::net {

class Tls {
public:
    enum class Side : u8 { kClient, kServer };
    static constexpr std::size_t kRecordBytes = 16u << 10;
    static constexpr std::size_t kBatchBytes = 256u << 10; // for one call of the kernel; they stay in the processor's cache
    static constexpr u64 kRecordsForAKey = 1u << 22;       // RFC 8446 allows AES-GCM about 2^24

    static Result<std::unique_ptr<Tls>> make(Side side, const MacKey& secret, u64 records_for_a_key = kRecordsForAKey);
    ~Tls();
    Tls(const Tls&) = delete;

    // Continues the handshake. False: it needs more records of the other side. Either way, it may have made records.
    Result<bool> shake();

    Result<> write(std::span<const u8> plain);
    // The records that are to be sent next.
    std::string takeRecords() { return std::exchange(out_, {}); }

    // Where the next bytes of the socket go. Call it only when shake() or read() has asked for more. It is large only with
    // `many`, so an idle connection keeps little memory.
    std::span<u8> room(bool many);
    void arrived(std::size_t bytes) { end_ = bytes; }
    // Returns how much of `plain` it has filled. Less than all: it needs more records. Corrupt: they were changed on the way.
    Result<std::size_t> read(std::span<u8> plain);

private:
    struct Callbacks;
    Tls(const MacKey& secret, u64 records_for_a_key) : secret_(secret), recordsForAKey_(records_for_a_key) {}

    MacKey secret_;
    const u64 recordsForAKey_;
    u64 records_ = 0; // written with the current key
    ssl_st* ssl_ = nullptr;
    Buffer in_;
    std::size_t begin_ = 0, end_ = 0; // of what OpenSSL has not taken from in_
    std::string out_;
};

} // namespace skua::net
