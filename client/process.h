// Process: a Client with everything that a program needs: ring, connections, keys, configuration.
//
//   CO: auto process = Process::make({.config = flag});   if (!process) say process.error().message()
//   process->run(work(process->client()))                 blocking: gives the task's value
//
// Configuration is looked for as core/base/config.h says: flags, SKUA_*, skua.conf. While the registry does not answer, it
// is read again: after a restart the registry may have another port. The destructor stops everything in order. The only file of
// client/ that knows of the ring.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include "client/client.h"
#include "core/async/offload.h"
#include "core/async/ring.h"
#include "core/async/sync.h"
#include "core/base/config.h"
#include "core/net/pool.h"

namespace skua::client {

struct ProcessOptions {
    std::string config;                // --config; empty: searched
    std::vector<std::string> registry; // --registry; empty: from the configuration
    std::string administrator;         // not empty: the process shows the cluster's key under this name, and no client's key
    RingOptions ring;
    Ring* shared_ring = nullptr; // of another Process, which outlives this one; then one task can use both clusters
    unsigned loops = 0;          // event loops that move data; 0: from the configuration, or by the machine
    net::PoolOptions pool;
    ClientOptions client;              // registry, client id and seed are filled in
    u64 start_limit_ns = 30 * kSecond; // for the first map
    // Told once if that takes more than two seconds: which address, and why it does not answer.
    std::function<void(const std::string&)> waiting;
};

class Process {
public:
    // With a running client (the first map is here). The Error says what to do: of the registry's addresses what each
    // answered, and who named them. It does not wait where waiting cannot help: a refused key, another cluster's or
    // another release's registry, an address that is none.
    static Result<std::unique_ptr<Process>> make(ProcessOptions options);
    ~Process();
    Process(const Process&) = delete;

    Ring& ring() { return *ring_; }
    Loops& loops() { return *loops_; }
    net::Pool& pool() { return *pool_; }
    Client& client() { return *client_; }
    const net::Credentials& credentials() const { return credentials_; } // as they were at the start
    const Config& config() const { return config_; }

    template <class T>
    T run(Task<T> task) {
        return runBlocking(*ring_, std::move(task));
    }

private:
    Process() = default;
    Task<> readAgain();
    Config config_;
    net::Credentials credentials_;
    std::unique_ptr<Ring> ownRing_;
    Ring* ring_ = nullptr;
    std::unique_ptr<Loops> loops_;
    std::unique_ptr<net::Pool> pool_;
    std::unique_ptr<Offload> coder_;  // one thread for each loop
    std::unique_ptr<Offload> reader_; // of the configuration: its file may be where reading takes long, be it in a mount of ours
    Monotonic read_;
    std::unique_ptr<Client> client_;
    TaskGroup tasks_; // runs readAgain()
};

} // namespace skua::client
