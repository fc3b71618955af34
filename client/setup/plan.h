// What `skua setup` does with a machine: from the command line and from what is there to a list of things to write, format and
// start. Pure; machine.h looks at the machine and carries it out.
//
//   no skua.conf, --metadata     a new cluster, made on the first machine that --metadata names
//   skua.conf                    this machine joins its cluster, or gets more disks
//   used disks, no metadata      no server formats a registry: the others have it, or `skua admin restore` makes it
//
// A machine runs metadata servers if `registry =` of skua.conf has its address. Ports: the registry's as it stands there, then
// coordinator, shards and blocks on the next three. A server that is there keeps its name, its folder and its addresses.
#pragma once

#include <string>
#include <vector>
#include "client/setup/server_env.h"
#include "core/base/config.h"
#include "core/base/result.h"

namespace skua::setup {

inline constexpr u64 kLeastCapacity = 128u << 20; // of a disk, as blocks/store/disk.h has it
inline constexpr const char* kSetupConfig = "/etc/skua/skua.conf";
inline constexpr const char* kSetupEnv = "/etc/skua/server.env";
inline constexpr const char* kSetupData = "/var/lib/skua";
inline constexpr u64 kSetupPort = 4711, kSetupShards = 16, kSetupS3Port = 9000;
inline constexpr u64 kSetupToMonitor = 5000; // from a server's port to that of its metrics (core/net/monitoring/monitor.h)

struct SetupWish {
    std::string address, name, domain;
    std::vector<std::string> metadata, disks;
    u64 machines = 0, shards = 0, port = 0; // 0: not given
    std::string capacity;                   // of each new disk, as 500G; empty: all
    bool yes = false;                       // folders on the root file system, too
    bool s3 = false;                        // run a gateway, too
    bool clear = false;                     // a new cluster is not secure
};

struct DiskFacts {
    std::string path;                   // absolute, without links
    bool folder = false;                // there is such a folder
    bool listed = false;                // server.env names it, perhaps by another path
    bool on_root = false;               // on the file system of /
    std::string cluster;                // it is a disk of this cluster already
    bool used = false;                  // and has registered with it
    std::string content;                // a file or folder that is there and keeps it from being formatted
    u64 device = 0, free = 0, size = 0; // of its file system
};

struct MachineFacts {
    std::string host;                   // its name, up to the first dot
    std::vector<std::string> addresses; // IP addresses
    Config config;                      // of kSetupConfig; empty: there is none
    std::string cluster;                // the id in it, else in a cluster.key that is there
    ServerEnv env;
    bool has_metadata = false;    // kSetupData has some
    bool has_used_disks = false;  // a disk here, named now or in server.env, has registered with the cluster
    std::vector<DiskFacts> disks; // as in SetupWish
};

struct NewDisk {
    std::string path;
    u64 capacity = 0; // bytes; 0: all of its file system
};

struct SetupPlan {
    bool makes_cluster = false;
    bool secure = false; // the cluster that it makes
    std::string cluster; // the id of the one that it joins
    std::string address;
    std::vector<std::string> registry; // HOST:PORT
    ServerEnv env;
    std::vector<NewDisk> format;
    std::vector<Service> runs, changed; // changed: runs, with other options than before, or for the first time
    std::vector<std::string> notes;     // a sentence each

    // The machines of `registry` but this one.
    std::vector<std::string> others() const;
};

std::string hostOf(const std::string& address); // "[::1]:4711" -> "::1"

// An Error's detail says what to do; then nothing is to be changed.
Result<SetupPlan> planSetup(const SetupWish& wish, const MachineFacts& machine);

} // namespace skua::setup
