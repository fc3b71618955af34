// Brings a cluster on this machine up: makes its folder if it is new, starts what does not run, and waits until it serves.
// It can be repeated. Blocking calls. The detail of an error is a whole message.
#pragma once

#include "client/local/folder.h"

namespace skua::local {

// They count only for a new cluster. 0: the default.
struct Settings {
    u64 capacity = 0, retention = 0, dead_after = 0, most_dead = 0, reservation = 0;
    std::string log_level = "info";
    std::vector<std::string> understood; // "retention=30s" for "retention=30"
};
Result<Settings> parseSettings(const std::vector<std::string>& words); // NAME=VALUE

struct UpOptions : Counts {
    std::string dir, mount;
    std::vector<std::string> disk_folders; // absolute; the other disks lie in `dir`
    Settings settings;
    bool s3 = false, disks_given = false, shards_given = false, replicas_given = false;
};
// Invalid: a file system is smaller than the capacity of a disk on it.
Result<> checkCapacity(const UpOptions& options);

struct Observer {
    Tell progress, warn;
};
struct Serving {
    LocalCluster cluster;
    u64 disks = 0;
    std::string s3_variables; // if it has a gateway
};
// Holds LocalCluster::lock() until the process ends. Expired: its servers run, but the cluster has not begun to work.
Result<Serving> bringUp(UpOptions options, const Observer& observer);

} // namespace skua::local
