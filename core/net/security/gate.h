// Gate: decides which clients a server lets in, and with which limits, by the server's copy of the list of named keys.
//
//   start: the stored list ─► install()      heartbeats ─► hear() ─► behind() ─► the owner asks the registry ─► install()
//
// A stored list may lack a revocation. So a starting server lets its clients wait until it has reached the registry, but for at
// most two seconds. A cluster that has never had a named key does not wait. Belongs to the clock's thread.
#pragma once

#include <functional>
#include "core/async/sync.h"
#include "core/net/security/handshake.h"

namespace skua::net {

class Gate {
public:
    static constexpr u64 kTrustsStoredAfter = 2 * kSecond;
    static constexpr u64 kCurrentFor = 3 * kSecond; // after the registry has confirmed the list

    // `key_file` is where `keys` come from; it may be empty.
    Gate(Clock& clock, Keys keys, std::string key_file = {})
        : clock_(clock), keys_(std::move(keys)), keyFile_(std::move(key_file)) {}

    Entrance admit(std::string_view name, u32 version) const;

    const KeyList& list() const { return list_; }
    // Takes a whole list, or the changes since list().version. It ignores an older one.
    void install(KeyList list);
    // A stored list is damaged. Unless another copy is installed, all clients wait for the registry.
    void lose() { lost_ = true; }
    // The registry has this version now.
    void hear(KeyVersion version);
    // Set when the owner should ask the registry for changes.
    Event& behind() { return behind_; }
    // Called after each change that can end a connection. It is for the Server.
    void onChange(std::function<void()> told) { onChange_ = std::move(told); }
    // Without the users.
    AskAboutKeys::Reply answer(const AskAboutKeys& ask);

private:
    void reread();

    Clock& clock_;
    Keys keys_;
    const std::string keyFile_;
    KeyList list_;
    mutable std::optional<Monotonic> firstAsked_;
    std::optional<Monotonic> confirmed_;
    bool lost_ = false;
    std::string trouble_; // with the key file
    Event behind_;
    std::function<void()> onChange_;
};

} // namespace skua::net
