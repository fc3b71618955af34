#include "client/setup/plan.h"

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <algorithm>
#include <map>
#include "client/wording.h"
#include "core/base/values.h"
#include "core/data/geometry.h"
#include "core/net/sockets/address.h"

namespace skua::setup {

namespace {

constexpr u64 kMostMachines = 100'000;
constexpr std::size_t kMostMetadata = 7, kLongestHost = 22; // so that "registry-HOST" fits into a peer's name

Error refused(std::string why) { return Error(Code::Invalid, std::move(why)); }

// "10.0.0.1" -> "10.0.0.1:4711", in the usual spelling of that address.
Result<std::string> withPort(const std::string& host, u64 port) {
    const bool v6 = host.find(':') != host.npos && !host.starts_with('[');
    const auto parsed = net::parseAddress({fmt::format("{}{}{}:{}", v6 ? "[" : "", host, v6 ? "]" : "", port)});
    if (!parsed || host.empty()) return refused(fmt::format("\"{}\" is not an IP address, as 10.0.0.1", host));
    return parsed->text().text;
}

u64 portOf(const std::string& address) { return std::strtoull(address.c_str() + address.rfind(':') + 1, nullptr, 10); }

// What the cluster can lose, said when it is made: later it costs more to change.
void sayRedundancy(std::size_t metadata, u64 machines, std::vector<std::string>& notes) {
    if (metadata == 1)
        notes.push_back(
            "Metadata has one copy only, on this machine: all files are lost with its disk. With three machines in "
            "--metadata there are three copies.");
    else if (metadata % 2 == 0)
        notes.push_back(fmt::format("With {} metadata machines a majority is {}: {} can be away, no more than with {}.", metadata,
                                    metadata / 2 + 1, metadata == 2 ? "none" : fmt::format("{}", metadata / 2 - 1),
                                    metadata - 1));
    const auto scheme = geometry::defaultPolicy(static_cast<u32>(std::min<u64>(machines, 1000))).scheme.back();
    if (scheme.parity == 0)
        notes.push_back(
            fmt::format("Files have one copy only, since data is kept on {} machine{}: a file is lost with its disk. "
                        "With --machines 3 there are three copies.",
                        machines, machines == 1 ? "" : "s"));
    else
        notes.push_back(fmt::format("Files survive the loss of any {} of {} machines, and take {:.3g} times their size.",
                                    scheme.parity, machines, (scheme.data + scheme.parity) / static_cast<double>(scheme.data)));
}

Result<> checkNewCluster(const SetupWish& wish, const MachineFacts& machine) {
    if (wish.metadata.empty())
        return refused(
            fmt::format("{} is missing. To join a cluster, copy it, cluster.key and client.key from a machine that is in "
                        "it. To make a cluster, add --metadata ADDRESS,ADDRESS,ADDRESS",
                        kSetupConfig));
    if (machine.has_metadata)
        return refused(
            fmt::format("{} has metadata, but {} is missing: copy it and cluster.key from another machine. For a new "
                        "cluster, move {} away",
                        kSetupData, kSetupConfig, kSetupData));
    if (wish.metadata.size() > kMostMetadata) return refused(fmt::format("--metadata takes 1 to {} machines", kMostMetadata));
    if (wish.port > 65'532) return refused("--port takes 1 to 65532: it is the first of four");
    if (wish.machines > kMostMachines) return refused(fmt::format("--machines takes 1 to {}", kMostMachines));
    if (wish.shards > 4096) return refused("--shards takes 1 to 4096");
    return Ok{};
}

// --- a cluster that is there ------------------------------------------------------------------------------------

Result<> checkSame(const SetupWish& wish, SetupPlan& plan, const ServerEnv& before) {
    std::vector<std::string> hosts;
    for (const std::string& one : plan.registry) hosts.push_back(hostOf(one));
    for (const std::string& one : wish.metadata) {
        TRY(const std::string named, withPort(one, 1));
        if (std::ranges::count(hosts, hostOf(named)) && wish.metadata.size() == hosts.size()) continue;
        return refused(fmt::format("{} says that the metadata machines are {}. --metadata is for a new cluster", kSetupConfig,
                                   fmt::join(hosts, ", ")));
    }
    if (wish.clear) plan.notes.emplace_back("--clear has no effect here: it is for a new cluster.");
    for (const auto& [flag, given, option] :
         {std::tuple{"--machines", wish.machines, "--domains"}, std::tuple{"--shards", wish.shards, "--shards"}}) {
        const std::string made = before.get(Service::kRegistry, option);
        if (given == 0 || made == std::to_string(given)) continue;
        if (!made.empty())
            return refused(fmt::format("this cluster was made with {} {}, and {} is for a new one", flag, made, flag));
        plan.notes.push_back(fmt::format("{} has no effect here: it is for the machine that makes the cluster.", flag));
    }
    return Ok{};
}

bool anyAddress(const std::string& host) { return host == "0.0.0.0" || host == "::"; }

// An administrator may have added addresses to --listen. That of a metadata machine is the one in skua.conf.
std::string addressBefore(const MachineFacts& machine, const std::string& wished) {
    std::vector<std::string> hosts;
    for (const Service service : kServices)
        for (const std::string& at : machine.env.list(service, "--listen"))
            if (!anyAddress(hostOf(at))) hosts.push_back(hostOf(at));
    for (const std::string& at : splitList(machine.config.stored("registry")))
        if (std::ranges::count(hosts, hostOf(at))) return hostOf(at);
    return hosts.empty() ? std::string() : std::ranges::count(hosts, wished) ? wished : hosts.front();
}

// A server keeps its addresses, except the one that the machine no longer has.
Result<> setListen(SetupPlan& plan, Service service, const std::string& before, u64 port) {
    std::vector<std::string> all = splitList(plan.env.get(service, "--listen"));
    if (all.empty()) {
        TRY(const std::string first, withPort(plan.address, port));
        all.push_back(first);
    }
    for (std::string& at : all)
        if (hostOf(at) == before && before != plan.address) { TRY(at, withPort(plan.address, portOf(at))); }
    plan.env.set(service, "--listen", fmt::format("{}", fmt::join(all, ",")));
    return Ok{};
}

Result<> addGateway(SetupPlan& plan, const std::string& before) {
    const bool is_new = !plan.env.has(Service::kS3);
    TRY_OK(setListen(plan, Service::kS3, before, kSetupS3Port));
    if (is_new) plan.env.set(Service::kS3, "--monitor", fmt::format("127.0.0.1:{}", kSetupS3Port + kSetupToMonitor));
    plan.runs.push_back(Service::kS3);
    if (!plan.env.given(Service::kS3, "--certificate"))
        plan.notes.push_back(fmt::format(
            "S3 traffic travels in clear. For HTTPS, add --certificate and --certificate-key to S3_OPTIONS in {}.", kSetupEnv));
    return Ok{};
}

// --- disks --------------------------------------------------------------------------------------------------------

Result<> checkDisk(const SetupWish& wish, const DiskFacts& disk, const std::string& cluster) {
    if (!disk.folder) return refused(disk.path + " is not a directory; create it on the disk that you want to use");
    // The units split options at blanks, and --dir at commas.
    if (disk.path.find_first_of(" \t\n,\"'\\$%#") != disk.path.npos)
        return refused(fmt::format("\"{}\": the path of a disk may not have blanks, commas, quotes, $, % or #", disk.path));
    if (!disk.cluster.empty() && disk.cluster != cluster)
        return refused(fmt::format("{} is a disk of another cluster, {}", disk.path, disk.cluster));
    if (disk.cluster.empty() && !disk.content.empty())
        return refused(fmt::format("{} is not empty (it has {}); use an empty folder", disk.path, disk.content));
    if (disk.on_root && disk.cluster.empty() && !wish.yes)
        return refused(
            fmt::format("{} is on the root file system: is its disk mounted? To use the root file system, add --yes", disk.path));
    return Ok{};
}

// Of each new disk; 0: not given.
Result<u64> capacityOf(const SetupWish& wish, const MachineFacts& machine) {
    if (wish.capacity.empty()) return u64{0};
    const auto bytes = parseBytes(wish.capacity);
    if (!bytes) return refused("--capacity: " + bytes.error().detail);
    if (*bytes < kLeastCapacity)
        return refused(
            fmt::format("--capacity {}: a disk must have at least {}", wish.capacity, client::humanBytes(kLeastCapacity)));
    for (const DiskFacts& disk : machine.disks)
        if (disk.cluster.empty() && disk.folder && *bytes > disk.size)
            return refused(fmt::format("--capacity {} is more than the file system of {} has ({})", wish.capacity, disk.path,
                                       client::humanBytes(disk.size)));
    return *bytes;
}

Result<> addDisks(const SetupWish& wish, const MachineFacts& machine, SetupPlan& plan) {
    std::vector<std::string> all = splitList(plan.env.get(Service::kBlocks, "--dir"));
    std::map<u64, std::vector<std::string>> fresh; // by file system
    for (const DiskFacts& disk : machine.disks) {
        TRY_OK(checkDisk(wish, disk, machine.cluster));
        const bool known = disk.listed || std::ranges::count(all, disk.path) > 0;
        if (known && disk.cluster.empty()) {
            if (disk.on_root)
                return refused(
                    fmt::format("{} was a disk of this machine, and is an empty folder on the root file system now: "
                                "mount its disk",
                                disk.path));
            plan.notes.push_back(
                fmt::format("{} had a disk, and has another one now: the old one's blocks count as lost.", disk.path));
        }
        if (!known) all.push_back(disk.path);
        if (disk.cluster.empty()) fresh[disk.device].push_back(disk.path);
        else if (!known) plan.notes.push_back(disk.path + " is a disk of this cluster already, and keeps its blocks.");
    }
    TRY(const u64 capacity, capacityOf(wish, machine));
    for (const DiskFacts& disk : machine.disks) {
        const auto& together = fresh[disk.device];
        if (!std::ranges::count(together, disk.path)) continue;
        const bool shares = disk.on_root || together.size() > 1;
        plan.format.push_back({disk.path, capacity ? capacity : shares ? disk.free / 10 * 9 / together.size() : 0});
        if (together.size() > 1 && disk.path == together.front())
            plan.notes.push_back(
                fmt::format("{} are on one file system: they share its space, and fail together.", fmt::join(together, " and ")));
    }
    if (!all.empty()) plan.env.set(Service::kBlocks, "--dir", fmt::format("{}", fmt::join(all, ",")));
    return Ok{};
}

// --- the servers --------------------------------------------------------------------------------------------------

Result<> chooseRegistry(const SetupWish& wish, SetupPlan& plan) {
    for (const std::string& one : wish.metadata) {
        TRY(std::string at, withPort(one, wish.port ? wish.port : kSetupPort));
        if (std::ranges::count(plan.registry, at)) return refused("--metadata names " + one + " twice");
        plan.registry.push_back(std::move(at));
    }
    if (const std::string first = hostOf(plan.registry.front()); first != plan.address)
        return refused(
            fmt::format("a new cluster is made on the first machine that --metadata names, {}. If that is done, "
                        "copy skua.conf, cluster.key and client.key from its /etc/skua to this machine",
                        first));
    return Ok{};
}

Result<> findRegistry(const SetupWish& wish, const MachineFacts& machine, SetupPlan& plan) {
    TRY(const auto named, machine.config.registry());
    for (const std::string& one : named) {
        const auto parsed = net::parseAddress({one});
        if (!parsed)
            return refused(
                fmt::format("{}: \"{}\" is not an IP address with a port, which `skua setup` needs", kSetupConfig, one));
        plan.registry.push_back(parsed->text().text);
    }
    return checkSame(wish, plan, machine.env);
}

Result<std::string> endingOfNames(const SetupWish& wish, const MachineFacts& machine) {
    std::string name = wish.name.empty() ? machine.host : wish.name;
    for (const Service service : kServices) { // a changed host name makes no other server
        const std::string kept = machine.env.get(service, "--name");
        if (wish.name.empty() && kept.starts_with(serviceName(service) + "-"))
            name = kept.substr(serviceName(service).size() + 1);
    }
    if (name.empty() || name.size() > kLongestHost || name.find_first_of(" \t,\"'\\$%#") != name.npos)
        return refused(fmt::format("the host name \"{}\" cannot name servers: say --name with at most {} letters and digits",
                                   name, kLongestHost));
    return name;
}

struct WantedServer {
    Service service;
    std::string ending; // of its name
    u64 port = 0;
};

Result<> addServer(const SetupWish& wish, const WantedServer& wanted, const std::string& before, SetupPlan& plan) {
    const auto& [service, ending, port] = wanted;
    const std::string old = plan.env.get(service, "--listen"), server = serviceName(service) + "-" + ending;
    const std::string was = plan.env.get(service, "--name");
    if (!was.empty() && was != server && !wish.name.empty())
        return refused(fmt::format("this machine's servers are there already, as {}; they keep their names", was));
    if (was.empty()) plan.env.set(service, "--name", server);
    if (service != Service::kBlocks && plan.env.get(service, "--dir").empty())
        plan.env.set(service, "--dir", std::string(kSetupData) + "/" + serviceName(service));
    if (service == Service::kBlocks && (!wish.domain.empty() || !plan.env.given(service, "--domain")))
        plan.env.set(service, "--domain", wish.domain.empty() ? ending : wish.domain);
    TRY_OK(setListen(plan, service, before, port));
    const u64 monitor = port + kSetupToMonitor;
    if (old.empty() && monitor <= 65'535) plan.env.set(service, "--monitor", fmt::format("127.0.0.1:{}", monitor));
    plan.runs.push_back(service);
    return Ok{};
}

// Decides whether the registry server of this machine makes a new registry.
void planFormat(const SetupWish& wish, const MachineFacts& machine, SetupPlan& plan) {
    if (machine.has_used_disks && !machine.has_metadata) {
        plan.env.clear(Service::kRegistry, "--format");
        plan.notes.push_back(
            "The disks of this machine have been used, but it has no metadata. It copies the metadata from the other machines. "
            "If they have lost it too, set them up, and then run `skua admin restore BACKUP`.");
    } else if (plan.makes_cluster) {
        const u64 machines = wish.machines ? wish.machines : plan.registry.size();
        plan.env.set(Service::kRegistry, "--format");
        plan.env.set(Service::kRegistry, "--replicas", std::to_string(plan.registry.size()));
        plan.env.set(Service::kRegistry, "--domains", std::to_string(machines));
        plan.env.set(Service::kRegistry, "--shards", std::to_string(wish.shards ? wish.shards : kSetupShards));
        sayRedundancy(plan.registry.size(), machines, plan.notes);
    }
}

} // namespace

std::string hostOf(const std::string& address) {
    const std::string host = address.substr(0, address.rfind(':'));
    return host.starts_with('[') ? host.substr(1, host.size() - 2) : host;
}

std::vector<std::string> SetupPlan::others() const {
    std::vector<std::string> out;
    for (const std::string& one : registry)
        if (hostOf(one) != address) out.push_back(hostOf(one));
    return out;
}

Result<SetupPlan> planSetup(const SetupWish& wish, const MachineFacts& machine) {
    if (const std::string why = machine.env.objection(); !why.empty()) return refused(fmt::format("{} {}", kSetupEnv, why));
    SetupPlan plan;
    plan.env = machine.env;
    plan.cluster = machine.cluster;
    plan.secure = !wish.clear;
    const std::string before = addressBefore(machine, wish.address);
    plan.makes_cluster = machine.config.stored("cluster").empty();
    if (plan.makes_cluster) TRY_OK(checkNewCluster(wish, machine));
    if (wish.address.empty() && before.empty())
        return refused("--address is missing: the IP address of this machine that the other machines connect to");
    TRY(const std::string own, withPort(wish.address.empty() ? before : wish.address, 1));
    plan.address = hostOf(own);
    if (!std::ranges::count(machine.addresses, plan.address))
        return refused(
            fmt::format("{} is not an address of this machine. It has {}", plan.address, fmt::join(machine.addresses, ", ")));

    TRY_OK(plan.makes_cluster ? chooseRegistry(wish, plan) : findRegistry(wish, machine, plan));
    const auto mine = std::ranges::find_if(plan.registry, [&](const std::string& one) { return hostOf(one) == plan.address; });
    const bool metadata = mine != plan.registry.end();
    if (!metadata && machine.env.has(Service::kRegistry))
        return refused(fmt::format("this machine runs metadata servers at {}, and `registry` in {} does not name {}", before,
                                   kSetupConfig, plan.address));
    const u64 port = portOf(metadata ? *mine : plan.registry.front());

    TRY(const std::string name, endingOfNames(wish, machine));
    TRY_OK(addDisks(wish, machine, plan));
    const bool blocks = plan.env.has(Service::kBlocks);
    const bool gateway = wish.s3 || plan.env.has(Service::kS3);
    if (!metadata && !blocks && !gateway) return refused("name the folders of this machine's disks, as /data/disk0");
    for (std::size_t i = 0; kServices[i] != Service::kS3; i++)
        if (kServices[i] == Service::kBlocks ? blocks : metadata)
            TRY_OK(addServer(wish, {kServices[i], name, port + i}, before, plan));
    if (gateway) TRY_OK(addGateway(plan, before));
    if (metadata) planFormat(wish, machine, plan);
    for (const Service service : plan.runs)
        if (plan.env.options(service) != machine.env.options(service) || (service == Service::kBlocks && !plan.format.empty()))
            plan.changed.push_back(service);
    if (!before.empty() && before != plan.address)
        plan.notes.push_back(fmt::format("This machine's address changes from {} to {}.", before, plan.address));
    return plan;
}

} // namespace skua::setup
