// The list of named keys. The registry stores it, and every server has a copy (gate.h). It contains no secrets: a key's secret
// is derived from the cluster's key, the key's name and its version (keys.h).
#pragma once

#include <algorithm>
#include <vector>
#include "core/net/security/rights.h"

namespace skua::net {

inline constexpr std::size_t kMostKeys = 25'000; // the whole list fits into one message
// Versions of named keys are drawn from this range. Lower ones belong to unnamed keys, which the list does not have.
inline constexpr u32 kLeastNamed = 100'000'000, kMostNamed = 999'999'999;
constexpr bool isNamed(u32 version) { return version >= kLeastNamed; }
inline constexpr const char* kSetupKey = "client"; // the name of the key that `skua setup` makes

enum class KeyState : u8 { kActive = 0, kSuspended = 1, kRevoked = 2, kExpired = 3 };

struct KeyRow {
    Limits limits; // with the key's name
    KeyState state{};
    u32 version = 0;
    u16 generation = 0; // of the cluster's key, from which this version was derived
    bool clear = false; // its file does not demand TLS
    bool of_setup = false;
    Wall made, expires; // expires 0: never
    u32 previous = 0;   // the version before the last rotation; 0: it has ended
    Wall previous_until;
    u64 changed = 0; // KeyVersion::number of its last change
    FIELDS(limits, state, version, generation, clear, of_setup, made, expires, previous, previous_until, changed)
    const std::string& name() const { return limits.key; }
    bool ended() const { return state == KeyState::kRevoked || state == KeyState::kExpired; }
};

// All three only grow.
struct KeySettings {
    bool secure = false; // servers refuse unnamed keys, and demand TLS
    u16 generation = 0;  // of the cluster's key: the one in use
    u16 oldest = 0;      // earlier generations are retired
    FIELDS(secure, generation, oldest)
};

inline KeySettings higherOf(const KeySettings& a, const KeySettings& b) {
    return {a.secure || b.secure, std::max(a.generation, b.generation), std::max(a.oldest, b.oldest)};
}

// The epoch is that of the cluster map, which grows when the registry may have lost changes. {0, 0}: nothing was ever changed.
struct KeyVersion {
    u64 epoch = 0, number = 0;
    FIELDS(epoch, number)
    friend auto operator<=>(const KeyVersion&, const KeyVersion&) = default;
};

struct KeyList {
    KeyVersion version;
    KeySettings settings;
    bool whole = true;        // otherwise `keys` are only those that have changed
    std::vector<KeyRow> keys; // a whole list has them in the order of their names
    FIELDS(version, settings, whole, keys)
};

struct KeyUser {
    std::string name;
    u32 version = 0;
    u16 generation = 0;
    std::string host;
    FIELDS(name, version, generation, host)
    friend auto operator<=>(const KeyUser&, const KeyUser&) = default;
};

// The body of a message of Kind::kKeys, which any server answers if the sender has the cluster's key.
struct AskAboutKeys {
    SINCE(9)
    KeyVersion wanted;   // a server that has an older list fetches the new one now
    bool reread = false; // the server reads cluster.key again
    bool users = false;
    FIELDS(wanted, reread, users)
    struct Reply {
        KeyVersion version;         // connections that this list refuses are closed
        std::vector<u64> prints;    // Generation::print of those that it accepts
        std::string trouble;        // why it has not taken cluster.key
        std::vector<KeyUser> users; // that are connected; at most kMostKeys
        FIELDS(version, prints, trouble, users)
    };
};

} // namespace skua::net
