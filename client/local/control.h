// Kills, starts and stops the processes of a cluster on this machine. Blocking calls. The detail of an error is a whole message.
#pragma once

#include "client/local/local_cluster.h"

namespace skua::local {

// Sends SIGKILL, and waits until the process is gone.
Result<> killProcess(const LocalCluster& cluster, const std::string& name);

// Starts processes again, one after the other, and reports each outcome. One that still runs is watched for a few seconds,
// because it may have been told to end.
using StartReport = std::function<void(const std::string& name, const Result<Started>&)>;
void startProcesses(const LocalCluster& cluster, const std::vector<std::string>& names, const StartReport& report,
                    const Tell& warn);

struct Stopped {
    std::vector<std::string> unmounted; // mount points
    std::vector<std::string> outlived;  // those whose driver still served a copy of the mount, and was stopped
    u64 servers = 0;
};
// Unmounts the cluster in `dir`, and stops all its processes. Without `force`, a mount that is in use is an error, and the
// servers keep running. `failed` hears of failures after which the rest is still stopped.
Result<Stopped> bringDown(const std::string& dir, bool force, const Tell& failed);

} // namespace skua::local
