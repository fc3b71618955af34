// Shell: a host process: what owns the ring, the rows, the log and the sockets, and does what the pure Server
// (server.h) says. A turn: take all that has arrived, step, one batch to the log; when it is durable apply,
// answer. Nothing else decides anything.
//
//   host_log.h, host_rows.h   the disk          peers.h      the other metadata servers
//   open_requests.h           the clients       presence.h   the registry
//
// Crash-only: SIGTERM ends the process where it is; what was acknowledged is in the log, and the next start
// replays it from the applied index that RocksDB flushed last.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include "core/base/flags.h"
#include "core/cluster/registry_messages.h"
#include "raft/process/open_requests.h"
#include "raft/state_machine.h"

namespace skua::raft {

// What a role's main.cc says of itself.
struct HostRole {
    std::string kind; // "shard": of the data folder and the log
    registry::ServerRole role{};
    // Makes the machine of a group; of another kind than the role's: null.
    std::function<std::unique_ptr<StateMachine>(GroupId, const net::Keys&)> machine;
    RequestKinds requests;
    // Told of every map that this process installs; for admit() of its machines.
    std::function<void(const registry::ClusterMap&)> mapped{};
    // Told every few seconds what the disks of blocks have reported, and whether this server's own disk is filling up.
    std::function<void(const std::vector<registry::DiskHint>&, bool tight)> hinted{};
    // The registry's own: its group is formatted with this at the start of an empty folder (the cluster's id
    // is filled in). Other groups are made when the registry says so.
    std::optional<registry::RegistryConfig> bootstrap;
    u32 founders = 0; // so many members make it, and others join; 0: all of bootstrap->replicas
};

struct HostOptions {
    Common common;
    std::string name;         // "shard-0"
    std::string advertise;    // --advertise (core/net/sockets/advertise.h)
    std::string address_file; // written once listening: the first address
    std::string cache_mib;    // --cache-mib (cache_size.h)
    std::string monitor;      // --monitor (core/net/monitoring/monitor.h)
    u64 loops = 1;            // --loops (group_loops.h); 0: as configured, or by the machine
};
// Adds the options that every host has.
void hostFlags(Flags& flags, HostOptions& options);

// Runs until a signal; the exit code.
int runHost(const HostOptions& options, HostRole role);

} // namespace skua::raft
