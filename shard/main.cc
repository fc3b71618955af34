// skua-shard: flags, then run.
#include "core/wire/level.h"
#include "raft/process/shell.h"
#include "shard/with_backup.h"

using namespace skua;

namespace {

// After a change of a policy, the client tells every directory below.
raft::Act actOf(std::string_view request) {
    raft::Act act = raft::actIfOneOf<shard::PurgeNow, shard::SetPolicy, shard::JoinQuota>(request);
    if (act.text.empty()) return act;
    shard::SetPolicy set;
    act.routine = net::isOneOf<shard::JoinQuota>(request) ||
                  (net::isOneOf<shard::SetPolicy>(request) && wire::decode(request.substr(1), set) && !set.own);
    return act;
}

// A read in a snapshot has the answer of the read that it contains.
u8 answerTag(std::string_view request) {
    shard::ReadSnapshot outer;
    if (!net::isOneOf<shard::ReadSnapshot>(request) || !wire::decode(request.substr(1), outer))
        return static_cast<u8>(request[0]);
    return std::visit([](const auto& read) -> u8 { return read.kTag; }, outer.read);
}

} // namespace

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
    role.requests = {wire::RepliesOf<shard::Request>::fit, raft::NamesOf<shard::Request>::nameOf, actOf, answerTag};
    role.machine = [disks](GroupId group, const net::Keys& keys) { return shard::machineWithBackup(group, keys, disks); };
    role.mapped = [disks](const registry::ClusterMap& map) { disks->install(map); };
    role.hinted = [disks](const std::vector<registry::DiskHint>& hints, bool tight) {
        disks->hear(hints);
        disks->setMetadataTight(tight);
    };
    return raft::runHost(options, std::move(role));
}
