// The list of named keys (core/net/security/key_list.h). Parts of registry::Request (messages.h). Only the two reads are for
// clients.
#pragma once

#include "core/base/message.h"
#include "core/net/security/key_list.h"

namespace skua::registry {

// The changes since that version, or the whole list. A client can ask only for its own key (keys.h:asksForOwnKey).
struct GetKeys {
    MESSAGE(17, GetKeys)
    SINCE(9)
    net::KeyVersion since;
    FIELDS(since)
    using Reply = net::KeyList;
};
struct GetOwnKey {
    MESSAGE(18, GetOwnKey)
    SINCE(9)
    FIELDS()
    struct Reply {
        std::optional<net::Limits> limits; // of the sender's key
        net::KeySettings settings;
        FIELDS(limits, settings)
    };
};
struct ChangedKey {
    net::KeyVersion version; // of the list that has the change
    net::KeyRow key;
    FIELDS(version, key)
};
// The secret of a key follows from its name and these two.
struct NewSecret {
    u32 version = 0;    // random, and named (net::isNamed)
    u16 generation = 0; // Conflict: a later one is in use
    FIELDS(version, generation)
};
// Exists: a key of this name has not ended.
struct AddKey {
    MESSAGE(19, AddKey)
    SINCE(9)
    net::Limits limits;
    NewSecret secret;
    u64 lives_ns = 0; // 0: for ever
    bool clear = false, of_setup = false;
    FIELDS(limits, secret, lives_ns, clear, of_setup)
    using Reply = ChangedKey;
};
// The key gets a new version. The present one lasts for `keep_ns`, and the one before it ends now.
struct RotateKey {
    MESSAGE(20, RotateKey)
    SINCE(9)
    std::string name;
    NewSecret secret;
    u64 keep_ns = 0;
    std::optional<u64> lives_ns; // as in AddKey; none: its end stays
    FIELDS(name, secret, keep_ns, lives_ns)
    using Reply = ChangedKey;
};
// The key gets another end, and keeps its secret. One that has expired works again. Conflict: it is revoked.
struct ExtendKey {
    MESSAGE(24, ExtendKey)
    SINCE(12)
    std::string name;
    u64 lives_ns = 0; // as in AddKey
    FIELDS(name, lives_ns)
    using Reply = ChangedKey;
};
struct RevokeKey {
    MESSAGE(21, RevokeKey)
    SINCE(9)
    std::string name;
    FIELDS(name)
    using Reply = ChangedKey;
};
struct ResumeKeys {
    MESSAGE(22, ResumeKeys)
    SINCE(9)
    std::vector<std::string> names; // empty: all that are suspended
    FIELDS(names)
    struct Reply {
        net::KeyVersion version;
        u32 resumed = 0;
        FIELDS(version, resumed)
    };
};
// Each setting grows to this value, if it is lower.
struct RaiseKeySettings {
    MESSAGE(23, RaiseKeySettings)
    SINCE(9)
    net::KeySettings settings;
    FIELDS(settings)
    using Reply = net::KeyVersion;
};
// The leader's own: these keys, or their previous versions, have reached their end.
struct ExpireKeys {
    MESSAGE(36, ExpireKeys)
    SINCE(9)
    std::vector<std::string> names;
    FIELDS(names)
    using Reply = Done;
};

} // namespace skua::registry
