// skua-cdc: flags, then run.
#include "cdc/with_backup.h"
#include "core/wire/level.h"
#include "raft/process/shell.h"

using namespace skua;

int main(int argc, char** argv) {
    Flags flags("skua-cdc", "Runs a coordinator, which carries out operations on two directories.");
    raft::HostOptions options;
    raft::hostFlags(flags, options);
    flags.parse(argc, argv);
    raft::HostRole role;
    role.kind = "cdc";
    role.role = registry::ServerRole::kCoordinator;
    role.requests = {wire::RepliesOf<cdc::Request>::fit, raft::NamesOf<cdc::Request>::nameOf,
                     raft::actIfOneOf<cdc::MakeVolume, cdc::RemoveVolume>};
    role.machine = [](GroupId, const net::Keys&) { return cdc::machineWithBackup(); };
    return raft::runHost(options, std::move(role));
}
