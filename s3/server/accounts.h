// Accounts: the clients of one loop. For each key that is in use, it runs a client with that key's own credentials, so that the
// servers enforce the key's limits. It ends a client that has been idle for a minute.
#pragma once

#include "s3/protocol/signature.h"
#include "s3/server/key_feed.h"
#include "s3/store/tree.h"

namespace skua::s3 {

struct Account {
    Account(Ring& ring, net::Credentials credentials, client::ClientOptions options)
        : pool(ring, std::move(credentials)), client(ring, pool, std::move(options)) {}

    net::Pool pool;
    client::Client client;
    Tree tree{client};
    Event ready;
    Result<> started = Ok{};
    Monotonic used;
};

struct Signer {
    std::shared_ptr<Account> account; // It stays open while somebody has this.
    std::optional<SignatureChain> chain;
};

class Accounts {
public:
    static constexpr std::size_t kMost = 1000;

    Accounts(Ring& ring, KeyFeed& feed, Offload& coder, BufferPool& blocks)
        : ring_(ring), feed_(feed), coder_(coder), blocks_(blocks) {}

    Task<Outcome<Signer>> signIn(const Signature& signature);
    // For what no request has signed. The keys are active, and not squashed if a volume has such a one.
    std::vector<net::KeyRow> keyOfEachVolume(std::size_t most) const;
    Task<Outcome<std::shared_ptr<Account>>> open(net::KeyRow key);
    Task<> endIdle();
    // Makes all requests to the cluster fail.
    void interrupt();
    // After interrupt(), when nobody has an account any more.
    Task<> endAll();

private:
    struct Match {
        net::KeyRow key; // with the version and the generation that signed
        std::string secret;
    };
    Outcome<Match> match(const Signature& signature) const;
    Task<> endUnusedSince(Monotonic since);

    Ring& ring_;
    KeyFeed& feed_;
    Offload& coder_;
    BufferPool& blocks_;
    std::map<std::string, std::shared_ptr<Account>> open_;
    std::vector<std::shared_ptr<Account>> failed_; // to start
    bool interrupted_ = false;
};

} // namespace skua::s3
