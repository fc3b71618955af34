// skua-registry: flags, then run.
#include <algorithm>
#include <cstdio>
#include <memory>
#include "core/base/config.h"
#include "core/data/geometry.h"
#include "core/net/monitoring/monitor.h"
#include "core/wire/level.h"
#include "raft/process/shell.h"
#include "registry/page.h"
#include "registry/watch.h"
#include "registry/with_backup.h"

using namespace skua;

namespace {

constexpr std::size_t kReplicas = 3, kMostReplicas = 7;

// How many members of the registry the flags or the configuration name; runHost() says what is wrong with these.
std::size_t membersNamed(const Common& common) {
    if (!common.registry.empty()) return common.registry.size();
    const auto config = Config::find(common.config);
    const auto named = config ? config->registry() : config.error();
    return named ? named->size() : 1;
}

raft::Act actOf(std::string_view request) {
    using namespace registry;
    return raft::actIfOneOf<SetDisk, SetDefaultPolicy, ReplaceServer, AbandonCopies, Upgrade, AddShards, AddKey, RotateKey,
                            ExtendKey, RevokeKey, ResumeKeys, RaiseKeySettings>(request);
}

} // namespace

int main(int argc, char** argv) {
    Flags flags("skua-registry", "Runs a registry server, which knows the servers and disks of a cluster.");
    raft::HostOptions options;
    raft::hostFlags(flags, options);
    bool format = false, local = false;
    u32 shards = 8, domains = 8;
    u64 retention_s = 0, replicas = 0, dead_after_s = 0;
    u32 most_dead = 0;
    flags.flag("--format", format, "Make the registry of a new cluster; no effect if it exists");
    flags.flag("--local", local,
               "With --format: the cluster is on one machine (disks are dead after 30 s, past versions are kept for 1 hour)");
    flags.option("--shards", shards, "With --format: number of metadata shards; `skua admin add-shards` adds more later");
    flags.option("--replicas", replicas,
                 "With --format: number of copies of the metadata, 1 to 7; while fewer servers run, groups have fewer members. "
                 "0: 3, or as many as `registry` names if these are more; 1 if --local");
    flags.option(
        "--domains", domains,
        "With --format: number of failure domains that hold disks, such as racks or machines; decides the default scheme");
    flags.option("--retention", retention_s, kInSeconds,
                 "With --format: how many seconds past versions are kept; 0: 7 days, with --local 1 hour");
    flags.option(
        "--dead-after", dead_after_s, kInSeconds,
        "After how many seconds without an answer a disk is dead, so that its blocks are written to other disks; use the "
        "same value for all registries. 0: 600, with --local 30");
    flags.option("--dead-domains-per-hour", most_dead,
                 "How many failure domains the registry may declare dead by itself within an hour; if more are silent, it waits "
                 "for an administrator, because the network may be the reason. Use the same value for all registries. "
                 "0: an eighth of them; with --local as many as there are parity blocks");
    flags.parse(argc, argv);
    if (dead_after_s != 0 && dead_after_s < 5) {
        std::fprintf(stderr, "skua-registry: --dead-after must be at least 5 seconds, because servers restart now and then\n");
        return 2;
    }
    if (format && (shards < 1 || shards > kMostShards || replicas > kMostReplicas || domains < 1)) {
        std::fprintf(stderr, "skua-registry: use 1 to 4096 --shards, 1 to 7 --replicas, and at least 1 for --domains\n");
        return 2;
    }
    raft::HostRole role;
    role.kind = "registry";
    role.role = registry::ServerRole::kRegistry;
    role.requests = {wire::RepliesOf<registry::Request>::fit, raft::NamesOf<registry::Request>::nameOf, actOf};
    const registry::DeadSettings dead{dead_after_s * kSecond, most_dead};
    role.machine = [dead](GroupId, const net::Keys&) { return registry::machineWithBackup(dead); };
    if (format) {
        registry::RegistryConfig config;
        config.shards = static_cast<u16>(shards);
        if (replicas == 0) {
            const std::size_t named = local ? 1 : std::clamp<std::size_t>(membersNamed(options.common), 1, kMostReplicas);
            role.founders = static_cast<u32>(named);
            replicas = local ? 1 : std::max(kReplicas, named);
        }
        config.replicas = static_cast<u8>(replicas);
        config.local = local;
        config.policy = geometry::defaultPolicy(domains);
        config.policy.retention = 1 + (retention_s ? retention_s * kSecond : local ? kHour : 7 * kDay);
        config.policy.commit = kCommitAppends;
        role.bootstrap = config;
    }
    const auto watch = std::make_shared<registry::Watch>(options.name, options.common);
    net::addPage({"/", "text/html; charset=utf-8", [] { return std::string(registry::kPage); }});
    net::addPage({"/overview.json", "application/json", [watch] { return watch->json(); }});
    net::addPage({"/metrics/cluster", "text/plain; version=0.0.4; charset=utf-8", [watch] { return watch->metrics(); }});
    return raft::runHost(options, std::move(role));
}
