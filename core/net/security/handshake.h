// The first frames of a connection (docs/internals/architecture.md): nothing else is read before both sides have proven
// that they know the key. Four frames of fixed size:
//
//   client  Hello    128 bytes   who, and a nonce            server  Hello   128 bytes  who, nonce, proof
//   client  Proof     64 bytes                               server  Verdict  64 bytes  welcome, or why not
//
// A proof is HMAC-SHA256 by the shared key (a client's own; the servers' common one) over a label of
// the direction and both hellos. Clusters that differ are told, by number, before it.
//
// Each hello says the lowest and the highest protocol that its sender speaks; both then speak the lower one of the two highest.
// Without a protocol in common the server answers with those that it speaks. Release 2 sends and compares only the lowest.
//
// If either hello demands TLS, a TLS handshake follows the verdict, and all frames are encrypted (tls.h). Its secret is derived
// like a proof. The proofs cover the demand, so nobody on the way can remove it. A side that demands TLS refuses releases without
// it.
//
// The client's hello names the generations of the cluster's key that it has, and the server's hello the one that both then use.
//
// Each side gives the other 5 s. Owns nothing: the caller closes the fd.
#pragma once

#include <functional>
#include <memory>
#include "core/async/ring.h"
#include "core/base/version.h"
#include "core/net/security/keys.h"

namespace skua::net {

inline constexpr u64 kHandshakeLimit = 5 * kSecond;

// What a process speaks; others than ours are for tests.
struct Protocols {
    u32 lowest = kOldestLevel, highest = kProtocol;
};

class Tls;

// What the clients of one key have asked of a server.
struct KeyUse {
    u64 requests = 0, received_bytes = 0, sent_bytes = 0;
};

// The other end, proven.
struct Peer {
    Role role = Role::kClient;
    std::string name;
    u32 key_version = 0;           // of a client's key
    u64 connection = 0;            // never reused in this process
    Address address;               // as seen from here
    u32 protocol = kOldestLevel;   // that both speak
    std::shared_ptr<Tls> tls{};    // for the Connection alone; null: the connection is in clear
    u16 generation = 0;            // of the cluster's key
    LimitsPtr limits{};            // of a client's key
    std::shared_ptr<KeyUse> use{}; // of a client's key, at a Server
};

// Why a server does not take a key. The numbers are sent. Those from kSuspended on may pass, and the client gets Unavailable.
enum class Refusal : u8 { kNone = 0, kRevoked, kExpired, kUnnamed, kRetired, kSuspended = 128, kUnknownYet, kNoSuchGeneration };

struct Entrance {
    Refusal refusal = Refusal::kNone;
    LimitsPtr limits{};
    explicit operator bool() const { return refusal == Refusal::kNone; }
};
// Asked by a server before it welcomes a client: is this version of the name's key still good?
using Admit = std::function<Entrance(std::string_view name, u32 key_version)>;

// In the detail of the Unavailable for Refusal::kSuspended.
inline constexpr std::string_view kIsSuspended = "is suspended";

// In the detail of the Unavailable of a server that is in its right place, in another cluster.
inline constexpr std::string_view kOfAnotherCluster = "belongs to another cluster";

// Unavailable: closed or too slow, another cluster. Denied: the key was refused. NotSupported: no protocol in
// common. `where` is for messages.
Task<Result<Peer>> openHandshake(Ring& ring, int fd, const Credentials& mine, Address where, Protocols ours = {});
Task<Result<Peer>> serveHandshake(Ring& ring, int fd, const Credentials& mine, const Admit& admit, Address from,
                                  u64 limit_ns = kHandshakeLimit, Protocols ours = {});

} // namespace skua::net
