// Overview: the state of a cluster as the registry's web page shows it (page.h), judged as `skua status` judges it.
//
// Pure: watch.cc asks the servers.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>
#include "blocks/messages.h"
#include "core/cluster/host_messages.h"
#include "core/cluster/registry_messages.h"
#include "core/data/backup.h"

namespace skua::registry {

struct RepairWork { // the sums of shard::GetRepairs
    u64 spans = 0, blocked = 0, unreadable = 0, spans_per_hour = 0, bytes_per_s = 0;
    bool known = true;        // all shards have answered
    bool complete = true;     // and have looked at everything
    std::vector<u8> referred; // of disksToEmpty(): a span has a block there
};

struct Seen {
    u64 at_ms = 0; // when: by a clock that only goes forward, for rates
    ClusterMap map;
    std::vector<DiskHint> disks; // the registry leader's
    std::vector<ServerHint> servers;
    std::map<u32, blocks::DiskInfo> infos;                     // by disk; only of those that answered
    std::map<u32, u64> operations;                             // by metadata server: requests since it started
    std::vector<std::pair<std::string, std::string>> troubles; // server, whole sentences
    std::map<std::string, Paces> paces;                        // by block server; only of those that answered
    RepairWork repair;
    std::optional<backup::GetLastBackup::Reply> last_backup; // none: the registry cannot tell
    std::map<std::string, u64> key_seconds;                  // how long each named key that has an end still works
};

// Disks that are dead or draining. If no span refers to one, nobody misses it.
std::vector<BlockServiceId> disksToEmpty(const ClusterMap& map);

// JSON: health, troubles[], machines[].servers[], disks[], groups[], space, repair. Counters grow since the server started.
std::string overview(const Seen& seen);
// The same when the registry has no leader that answers: what was known `age_s` ago. `map`: without servers, nothing was.
std::string overviewWithoutLeader(const ClusterMap& map, u64 age_s);
// Metrics of the whole cluster, in the text format of Prometheus. `seen` is null if the registry has no leader that answers.
std::string clusterMetrics(const Seen* seen);

} // namespace skua::registry
