// KeyFeed: follows the registry's list of named keys on the main loop, for all loops.
//
// An old list lets nobody in for longer, because the servers check the version of the key that signed.
#pragma once

#include <atomic>
#include <mutex>
#include "client/process.h"
#include "core/net/security/gate.h"

namespace skua::s3 {

class KeyFeed {
public:
    struct Known {
        net::KeyList list;
        std::vector<std::string> registry;
    };

    // `process` shows the cluster's key.
    explicit KeyFeed(client::Process& process);
    Task<> run(); // until stop()
    void stop() { wake_.set(); }
    const std::string& trouble() const { return trouble_; } // empty: the last request has worked

    // The rest is for any thread.
    const net::Keys& keys() const { return keys_; }
    std::shared_ptr<const Known> known() const; // null: the registry has not answered yet
    // For a key that may be newer than the list: waits a short while for a list that was asked for after this call.
    Task<> refresh(Clock& clock);

private:
    Task<Result<>> ask();
    void readKeyFile();

    client::Process& process_;
    net::Keys keys_; // shares its state with those of the process
    net::Gate gate_;
    std::string trouble_ = "The gateway has not got the list of keys yet.";
    Event wake_; // It stays set when the feed is stopping.

    std::atomic<u64> begun_ = 0, ended_ = 0; // requests for the list
    std::atomic<bool> wanted_ = false;
    mutable std::mutex mutex_;
    std::shared_ptr<const Known> known_; // guarded by mutex_
};

} // namespace skua::s3
