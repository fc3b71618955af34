#include "core/net/security/handshake.h"

#include <algorithm>
#include <cstring>
#include "core/base/config.h"
#include "core/base/random.h"
#include "core/net/security/tls.h"

namespace skua::net {

namespace {

constexpr u32 kMagic = 0x41554B53; // "SKUA"

enum class Verdict : u8 { kFine = 0, kOtherProtocol = 1, kOtherCluster = 2, kKeyRefused = 3, kKeyWaits = 4 };

constexpr u16 kKnowsTls = 1, kDemandsTls = 2;

// Magic, protocol and status stay where they are in every protocol to come.
struct Hello {
    u32 magic = kMagic;
    u32 protocol = 0; // the lowest that the sender speaks
    u64 cluster = 0;
    u8 role = 0;
    u8 status = 0;       // of a server's: why it goes no further
    u16 flags = 0;       // Releases without TLS send 0, and ignore what they get.
    u32 key_version = 0; // of a client's key
    u32 highest = 0;     // 0: `protocol` is the only one
    u16 generation = 0;  // of the cluster's key: the one that a client prefers, or that a server has chosen
    u16 other = 0;       // a client's: another generation that it has, plus 1; a server's: its Refusal
    char name[32] = {};
    u8 nonce[32] = {};
    u8 proof[32] = {}; // of a server's; zero in a client's
};
static_assert(sizeof(Hello) == 128);

struct Short { // the client's proof, and the server's verdict
    u32 magic = kMagic;
    u8 status = 0;
    Refusal refusal{};
    u8 zeros[26] = {};
    u8 proof[32] = {};
};
static_assert(sizeof(Short) == 64);

std::string withHellos(std::string_view label, const Hello& client, Hello server) {
    std::memset(server.proof, 0, sizeof server.proof);
    std::string all(label);
    all.append(reinterpret_cast<const char*>(&client), sizeof client);
    all.append(reinterpret_cast<const char*>(&server), sizeof server);
    return all;
}
std::array<u8, 32> proofOf(const MacKey& key, std::string_view label, const Hello& client, const Hello& server) {
    return Hmac(key).full(withHellos(label, client, server));
}
constexpr std::string_view kServerLabel = "skua: the server knows the key\n", kClientLabel = "skua: the client knows the key\n";

constexpr std::string_view kTlsPurpose = "skua: the secret of TLS\n";

constexpr u32 kFirstHello = 2; // the protocol since which a hello looks like this

Protocols protocolsOf(const Hello& h) { return {h.protocol, std::max(h.protocol, h.highest)}; }
// The highest that both speak; 0: none.
u32 inCommon(Protocols a, Protocols b) {
    const u32 highest = std::min(a.highest, b.highest);
    return highest >= std::max(a.lowest, b.lowest) ? highest : 0;
}
std::string show(Protocols p) {
    return std::to_string(p.lowest) + (p.highest > p.lowest ? " to " + std::to_string(p.highest) : "");
}

Hello helloOf(const Credentials& mine, Protocols speaks) {
    Hello h;
    h.protocol = speaks.lowest;
    h.highest = speaks.highest > speaks.lowest ? speaks.highest : 0;
    h.cluster = mine.cluster.value;
    h.role = static_cast<u8>(mine.role);
    h.flags = mine.demandsTls() ? kKnowsTls | kDemandsTls : kKnowsTls;
    h.key_version = mine.version;
    h.generation = mine.generation;
    std::memcpy(h.name, mine.name.data(), std::min(mine.name.size(), kMaxPeerName));
    randomFromKernel(h.nonce, sizeof h.nonce);
    return h;
}

std::string nameOf(const Hello& h) { return std::string(h.name, strnlen(h.name, sizeof h.name)); }

// Whatever it says ends up in messages and logs.
bool printable(const std::string& name) {
    const auto control = [](unsigned char c) { return c < 0x20 || c == 0x7f; };
    return !name.empty() && name.size() <= kMaxPeerName && std::ranges::none_of(name, control);
}

u64 rest(Ring& ring, Monotonic deadline) {
    const u64 t = ring.now().value;
    return t < deadline.value ? deadline.value - t : 1;
}

// All of `size` bytes, or why not.
Task<Result<>> receive(Ring& ring, int fd, void* into, std::size_t size, Monotonic deadline) {
    std::size_t got = 0;
    while (got < size) {
        Operation op = ring.recv(fd, static_cast<u8*>(into) + got, size - got, MSG_WAITALL, rest(ring, deadline));
        (void)co_await op;
        if (op.result() == 0) co_return Error(Code::Unavailable, "the connection was closed");
        if (op.result() < 0) co_return kernelError(op.result());
        got += static_cast<std::size_t>(op.result());
    }
    co_return Ok{};
}

Task<Result<>> transmit(Ring& ring, int fd, const void* from, std::size_t size, Monotonic deadline) {
    std::size_t sent = 0;
    while (sent < size) {
        Operation op = ring.send(fd, static_cast<const u8*>(from) + sent, size - sent, MSG_WAITALL, rest(ring, deadline));
        (void)co_await op;
        if (op.result() <= 0) co_return kernelError(op.result() < 0 ? op.result() : -EPIPE);
        sent += static_cast<std::size_t>(op.result());
    }
    co_return Ok{};
}

// Says the last words and waits until they were read: closing over unread bytes would reset the connection
// and take our words with it.
Task<Result<>> farewell(Ring& ring, int fd, const void* from, std::size_t size, Monotonic deadline) {
    CO_TRY_OK(co_await transmit(ring, fd, from, size, deadline));
    ::shutdown(fd, SHUT_WR);
    char rest_of_it[256];
    for (int i = 0; i < 4; i++) {
        Operation op = ring.recv(fd, rest_of_it, sizeof rest_of_it, 0, std::min(rest(ring, deadline), kSecond));
        (void)co_await op;
        if (op.result() <= 0) break;
    }
    co_return Ok{};
}

// Null: neither side has demanded TLS.
Task<Result<std::shared_ptr<Tls>>> encrypt(Ring& ring, int fd, Tls::Side side, MacKey key, Hello client, Hello server,
                                           Monotonic deadline) {
    if (!((client.flags | server.flags) & kDemandsTls)) co_return std::shared_ptr<Tls>();
    CO_TRY(std::shared_ptr<Tls> tls, Tls::make(side, deriveKey(key, withHellos(kTlsPurpose, client, server))));
    for (;;) {
        CO_TRY(const bool done, tls->shake());
        const std::string records = tls->takeRecords();
        CO_TRY_OK(co_await transmit(ring, fd, records.data(), records.size(), deadline));
        if (done) co_return tls;
        if (ring.now() >= deadline) co_return Error(Code::Unavailable, "the TLS handshake has taken too long");
        const std::span<u8> room = tls->room(false);
        Operation op = ring.recv(fd, room.data(), room.size(), 0, rest(ring, deadline));
        (void)co_await op;
        if (op.result() == 0) co_return Error(Code::Unavailable, "the connection was closed during the TLS handshake");
        if (op.result() < 0) co_return kernelError(op.result());
        tls->arrived(static_cast<std::size_t>(op.result()));
    }
}

Verdict verdictOf(Refusal refusal) { return refusal >= Refusal::kSuspended ? Verdict::kKeyWaits : Verdict::kKeyRefused; }

std::string explain(Refusal refusal) {
    switch (refusal) {
        case Refusal::kNone: break;
        case Refusal::kRevoked: return "is revoked, or a rotation has replaced it";
        case Refusal::kExpired: return "has expired, and works again after `skua admin key extend`";
        case Refusal::kUnnamed: return "is not a named key, which this cluster demands; `skua admin key add` makes one";
        case Refusal::kRetired: return "comes from a cluster key that is retired";
        case Refusal::kSuspended: return std::string(kIsSuspended) + " until an administrator runs `skua admin key resume`";
        case Refusal::kUnknownYet: return "cannot be checked until this server has reached the registry";
        case Refusal::kNoSuchGeneration: return "comes from a newer cluster key than this server has";
    }
    return "is wrong or revoked";
}

std::string keyText(const std::string& name, u32 version, Refusal refusal) {
    return "the key of '" + name + "' version " + std::to_string(version) + " " + explain(refusal);
}

// The generation in use, if the client has it.
const Generation* choose(const Keys& keys, const Hello& client) {
    for (const Generation& one : keys.accepted())
        if (one.number() == client.generation || one.number() + 1 == client.other) return &one;
    return nullptr;
}

Error refused(const Address& where, u8 status, Protocols theirs, Protocols ours, const Credentials& mine, Refusal why = {}) {
    switch (static_cast<Verdict>(status)) {
        case Verdict::kOtherProtocol:
            return Error(Code::NotSupported, where.text + ": speaks protocol " + show(theirs) + ", this program speaks " +
                                                 show(ours) + "; upgrade " +
                                                 (theirs.highest < ours.highest ? "that server" : "this program"));
        case Verdict::kOtherCluster:
            return Error(Code::Unavailable,
                         where.text + ": " + std::string(kOfAnotherCluster) + " than " + toHex(mine.cluster.value));
        case Verdict::kKeyRefused:
            return Error(Code::Denied, where.text + ": key refused: " + keyText(mine.name, mine.version, why));
        case Verdict::kKeyWaits: return Error(Code::Unavailable, where.text + ": " + keyText(mine.name, mine.version, why));
        default: return Error(Code::Unavailable, where.text + ": refused us with status " + std::to_string(status));
    }
}

} // namespace

Task<Result<Peer>> openHandshake(Ring& ring, int fd, const Credentials& mine, Address where, Protocols speaks) {
    const Monotonic deadline{ring.now().value + kHandshakeLimit};
    Hello ours = helloOf(mine, speaks), theirs;
    if (mine.keys) {
        const std::vector<Generation>& all = mine.keys->accepted();
        ours.generation = all.front().number();
        if (all.size() > 1) ours.other = static_cast<u16>(all.back().number() + 1);
    }
    CO_TRY_OK(co_await transmit(ring, fd, &ours, sizeof ours, deadline));
    const auto heard = co_await receive(ring, fd, &theirs, sizeof theirs, deadline);
    if (!heard) co_return Error(heard.code(), where.text + ": " + heard.error().detail + " before the server identified itself");
    if (theirs.magic != kMagic) co_return Error(Code::Unavailable, where.text + ": this is not a SkuaFS server");
    const Protocols spoken = protocolsOf(theirs);
    const u32 protocol = inCommon(speaks, spoken);
    if (theirs.status == 0 && protocol == 0) theirs.status = static_cast<u8>(Verdict::kOtherProtocol);
    if (theirs.status != 0) co_return refused(where, theirs.status, spoken, speaks, mine, static_cast<Refusal>(theirs.other));
    if (theirs.cluster != mine.cluster.value || theirs.role != static_cast<u8>(Role::kServer))
        co_return refused(where, static_cast<u8>(Verdict::kOtherCluster), {}, {}, mine);
    const Generation* chosen = mine.keys ? mine.keys->find(theirs.generation) : nullptr;
    const MacKey key = chosen ? chosen->serverKey() : mine.keys ? mine.keys->serverKey() : mine.key;
    if (!equalConstantTime(theirs.proof, proofOf(key, kServerLabel, ours, theirs)))
        co_return refused(where, static_cast<u8>(Verdict::kKeyRefused), {}, {}, mine);
    if (mine.demandsTls() && !(theirs.flags & kKnowsTls))
        co_return Error(Code::NotSupported,
                        where.text + ": this server cannot encrypt, and the key file here has `tls = yes`; upgrade that server");

    Short proof;
    const auto value = proofOf(key, kClientLabel, ours, theirs);
    std::memcpy(proof.proof, value.data(), value.size());
    CO_TRY_OK(co_await transmit(ring, fd, &proof, sizeof proof, deadline));
    Short verdict;
    const auto judged = co_await receive(ring, fd, &verdict, sizeof verdict, deadline);
    if (!judged)
        co_return Error(Code::Unavailable,
                        where.text + ": the server closed the connection; it may have refused the key, or it is stopping");
    if (verdict.magic != kMagic || verdict.status != 0) co_return refused(where, verdict.status, {}, {}, mine, verdict.refusal);

    auto tls = co_await encrypt(ring, fd, Tls::Side::kClient, key, ours, theirs, deadline);
    if (tls.code() == Code::NotSupported) co_return tls.error();
    if (!tls) co_return Error(Code::Unavailable, where.text + ": " + tls.error().detail);

    Peer peer{.role = Role::kServer, .name = nameOf(theirs), .address = where, .protocol = protocol, .tls = std::move(*tls)};
    co_return peer;
}

Task<Result<Peer>> serveHandshake(Ring& ring, int fd, const Credentials& mine, const Admit& admit, Address from, u64 limit_ns,
                                  Protocols speaks) {
    const Monotonic deadline{ring.now().value + limit_ns};
    Hello ours = helloOf(mine, speaks), theirs;
    // Eight bytes first: a client of a protocol that we cannot share is told so, whatever the rest of its hello looks like.
    CO_TRY_OK(co_await receive(ring, fd, &theirs, 8, deadline));
    if (theirs.magic != kMagic) co_return Error(Code::Corrupt, "not a hello of ours");
    u32 protocol = 0;
    if (theirs.protocol >= kFirstHello && theirs.protocol <= speaks.highest) {
        CO_TRY_OK(co_await receive(ring, fd, reinterpret_cast<u8*>(&theirs) + 8, sizeof theirs - 8, deadline));
        protocol = inCommon(speaks, protocolsOf(theirs));
    }
    if (protocol == 0) {
        ours.status = static_cast<u8>(Verdict::kOtherProtocol);
        CO_TRY_OK(co_await farewell(ring, fd, &ours, sizeof ours, deadline));
        co_return Error(Code::NotSupported, "speaks protocol " + show(protocolsOf(theirs)) + ", we speak " + show(speaks));
    }
    if ((ours.flags & kDemandsTls) && !(theirs.flags & kKnowsTls) && theirs.cluster == mine.cluster.value) {
        ours.status = static_cast<u8>(Verdict::kOtherProtocol); // Earlier releases then ask for an upgrade.
        ours.protocol = speaks.highest;
        ours.highest = 0;
        CO_TRY_OK(co_await farewell(ring, fd, &ours, sizeof ours, deadline));
        co_return Error(Code::NotSupported, "its release cannot encrypt, and this server demands TLS");
    }
    if (theirs.cluster != mine.cluster.value) {
        ours.status = static_cast<u8>(Verdict::kOtherCluster);
        CO_TRY_OK(co_await farewell(ring, fd, &ours, sizeof ours, deadline));
        co_return Error(Code::Denied, "asked for cluster " + toHex(theirs.cluster));
    }
    const std::string name = nameOf(theirs);
    const bool client = theirs.role == static_cast<u8>(Role::kClient);
    if ((!client && theirs.role != static_cast<u8>(Role::kServer)) || !printable(name) || !mine.keys)
        co_return Error(Code::Corrupt, "a hello that makes no sense");

    const Generation* const generation = choose(*mine.keys, theirs);
    if (!generation) {
        const Refusal why = theirs.generation < mine.keys->inUse().number() ? Refusal::kRetired : Refusal::kNoSuchGeneration;
        ours.status = static_cast<u8>(verdictOf(why));
        ours.other = static_cast<u16>(why);
        CO_TRY_OK(co_await farewell(ring, fd, &ours, sizeof ours, deadline));
        co_return Error(Code::Denied, keyText(name, theirs.key_version, why));
    }
    ours.generation = generation->number();
    const MacKey key = client ? generation->clientKey(name, theirs.key_version) : generation->serverKey();
    const auto shown = proofOf(key, kServerLabel, theirs, ours);
    std::memcpy(ours.proof, shown.data(), shown.size());
    CO_TRY_OK(co_await transmit(ring, fd, &ours, sizeof ours, deadline));
    Short proof, verdict;
    CO_TRY_OK(co_await receive(ring, fd, &proof, sizeof proof, deadline));
    const bool proven = proof.magic == kMagic && equalConstantTime(proof.proof, proofOf(key, kClientLabel, theirs, ours));
    // Whether a name is known here is told only to who has proven to be it.
    const Entrance entrance = proven && client && admit ? admit(name, theirs.key_version) : Entrance();
    if (!proven || !entrance) {
        verdict.status = static_cast<u8>(verdictOf(entrance.refusal));
        verdict.refusal = entrance.refusal;
        CO_TRY_OK(co_await farewell(ring, fd, &verdict, sizeof verdict, deadline));
        if (proven) co_return Error(Code::Denied, keyText(name, theirs.key_version, entrance.refusal));
        co_return Error(Code::Denied, "wrong key for " + name + " version " + std::to_string(theirs.key_version));
    }
    CO_TRY_OK(co_await transmit(ring, fd, &verdict, sizeof verdict, deadline));

    Peer peer;
    CO_TRY(peer.tls, co_await encrypt(ring, fd, Tls::Side::kServer, key, theirs, ours, deadline));
    peer.generation = ours.generation;
    peer.limits = entrance.limits;
    peer.role = client ? Role::kClient : Role::kServer;
    peer.name = name;
    peer.key_version = theirs.key_version;
    peer.address = from;
    peer.protocol = protocol;
    co_return peer;
}

} // namespace skua::net
