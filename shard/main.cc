// skua-shard: flags, then run.
#include "core/wire/level.h"
#include "raft/process/shell.h"
#include "shard/with_backup.h"

using namespace skua;

int main(int argc, char** argv) {
    Flags flags("skua-shard", "Runs a metadata server, which keeps directories and attributes of files.");
    raft::HostOptions options;
    raft::hostFlags(flags, options);
    options.loops = 0;
    flags.option(
        "--loops", options.loops,
        "Event loops over which the shards are spread, at most 64; 0: `loops` of the configuration, or one for every two "
        "processors and at most 8");
    flags.parse(argc, argv);
    raft::HostRole role;
    role.kind = "shard";
    role.role = registry::ServerRole::kShard;
    const auto disks = std::make_shared<shard::Disks>();
    role.answerLevel = wire::RepliesOf<shard::Request>::levelOf;
    role.machine = [disks](GroupId group, const net::Keys& keys) { return shard::machineWithBackup(group, keys, disks); };
    role.mapped = [disks](const registry::ClusterMap& map) { disks->install(map); };
    role.hinted = [disks](const std::vector<registry::DiskHint>& hints, bool tight) {
        disks->hear(hints);
        disks->setMetadataTight(tight);
    };
    return raft::runHost(options, std::move(role));
}
