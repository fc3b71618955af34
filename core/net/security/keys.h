// Keys (docs/internals/architecture.md, "Keys and connections"): one secret per cluster, everything else derived from it by
// HKDF-SHA256.
//
//   cluster.key   servers only    "cluster = <16 hex>", "key = <64 hex>"; mode 0600
//   NAME.key      a client's      "name = N", "version = 1", "cluster = <16 hex>", "key = <64 hex>"; mode 0600
//
// Both files may have these lines:
//   tls = yes        A process that loads the file accepts only encrypted connections (handshake.h).
//   generation = N   Which secret of the cluster `key` is, or is derived from. The first one is 0.
// The file of a key with limits (rights.h) also has:
//   limits = <16 hex>     A hash of them. It only tells a running client whether it can go on with this key.
// cluster.key may also have:
//   next_key = <64 hex>   The next generation, during a rotation.
//   secure = yes          The cluster is secure, whatever a restored registry says (KeySettings::secure).
//
// A key file that its group or others can read is refused. Keys are never logged.
#pragma once

#include <algorithm>
#include <atomic>
#include <deque>
#include <optional>
#include <string>
#include "core/base/hmac.h"
#include "core/net/security/key_list.h"
#include "core/net/transport.h"

namespace skua::net {

inline constexpr std::size_t kMaxPeerName = 31;

// One secret of a cluster, and what is derived from it.
class Generation {
public:
    Generation(ClusterId cluster, u16 number, const MacKey& secret);

    u16 number() const { return number_; }
    const MacKey& secret() const { return secret_; }
    u64 print() const;                                    // tells it from other secrets, and reveals nothing
    MacKey receiptKey(BlockServiceId service) const;      // of one disk's receipts
    const MacKey& readKeyKey() const { return readKey_; } // of all read keys and write keys
    MacKey serverKey() const;                             // that servers show each other
    MacKey clientKey(std::string_view name, u32 version) const;
    u32 setupVersion() const; // of the key kSetupKey

private:
    MacKey derive(std::string_view kind, std::string_view rest = {}) const;

    ClusterId cluster_;
    u16 number_;
    MacKey secret_, readKey_;
};

// The cluster's key, in one generation or two. Copies share their state, so a rotation reaches all parts of a process. One
// thread may change it while others read.
class Keys {
public:
    struct File {
        std::vector<Generation> generations; // one or two, the older one first
        bool tls = false, secure = false;
    };
    Keys(ClusterId cluster, File file);
    Keys(ClusterId cluster, const MacKey& key, bool tls = false) : Keys(cluster, File{{{cluster, 0, key}}, tls}) {}
    static Keys random(ClusterId cluster, bool tls = false);
    static Generation randomGeneration(ClusterId cluster, u16 number);
    static Result<Keys> load(const std::string& path);
    Result<> save(const std::string& path) const; // refuses to overwrite; durable when it returns
    std::string text() const;                     // what cluster.key has in it

    ClusterId cluster() const { return cluster_; }
    const File& file() const { return state().file; }
    bool secure() const { return file().secure || state().settings.secure; }
    bool demandsTls() const { return file().tls || secure(); }

    // Those that are not retired, the one in use first. It is never empty.
    const std::vector<Generation>& accepted() const { return state().accepted; }
    const Generation& inUse() const { return accepted().front(); }
    const Generation* find(u16 number) const; // among the accepted ones
    template <class Holds>
    bool any(Holds&& holds) const {
        return std::ranges::any_of(accepted(), holds);
    }
    // Of the generation in use.
    MacKey receiptKey(BlockServiceId service) const { return inUse().receiptKey(service); }
    const MacKey& readKeyKey() const { return inUse().readKeyKey(); }
    MacKey serverKey() const { return inUse().serverKey(); }
    MacKey clientKey(std::string_view name, u32 version) const { return inUse().clientKey(name, version); }

    void follow(const KeySettings& settings);
    // Takes the generations of a file that was read again. It refuses one that lacks the generation in use.
    Result<> takeGenerations(const Keys& read);

private:
    struct State {
        File file;
        KeySettings settings;
        std::vector<Generation> accepted;
    };
    struct Shared {
        std::deque<State> states; // never freed, because readers take no lock
        std::atomic<const State*> current;
    };
    const State& state() const { return *shared_->current.load(std::memory_order_acquire); }
    void publish(File file, const KeySettings& settings);

    ClusterId cluster_;
    std::shared_ptr<Shared> shared_ = std::make_shared<Shared>();
};

// What a process shows at the other end, and, a server, checks others by.
struct Credentials {
    Role role = Role::kClient;
    std::string name;   // at most kMaxPeerName bytes; a server's is for logs
    u32 version = 0;    // of a client's key
    u16 generation = 0; // of a client's key
    u64 limits = 0;     // of a client's key: Limits::print()
    ClusterId cluster;
    MacKey key{};             // clientKey() or serverKey()
    std::optional<Keys> keys; // servers
    bool demands_tls = false;

    bool demandsTls() const { return demands_tls || (keys && keys->demandsTls()); }
    static Credentials server(const Keys& keys, const std::string& name);
    static Credentials client(const Keys& keys, const std::string& name, u32 version = 1);
    static Result<Credentials> loadClient(const std::string& path);
    Result<> saveClient(const std::string& path) const;
    std::string clientText() const; // what NAME.key has in it
};

// The list with which a new cluster begins. If its key file says `secure = yes`, the list has the key kSetupKey.
KeyList firstKeysOf(const Keys& keys);

// Named keys have letters, digits, '.', '_', '-' and '@', and begin with a letter or a digit.
Result<> checkKeyName(std::string_view name);

} // namespace skua::net
