#include "client/setup/machine.h"

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <ifaddrs.h>
#include <sys/stat.h>
#include <unistd.h>
#include <cerrno>
#include <cstring>
#include <filesystem>
#include "client/admin/calls.h"
#include "client/host/files.h"
#include "client/setup/services.h"
#include "core/base/durable.h"
#include "core/base/random.h"
#include "core/net/sockets/address.h"

namespace skua::setup {

namespace fs = std::filesystem;

namespace {

// --- what is there ----------------------------------------------------------------------------------------------

std::vector<std::string> ownAddresses() {
    std::vector<std::string> out;
    ifaddrs* all = nullptr;
    if (::getifaddrs(&all) != 0) return out;
    for (const ifaddrs* a = all; a; a = a->ifa_next) {
        if (!a->ifa_addr || (a->ifa_addr->sa_family != AF_INET && a->ifa_addr->sa_family != AF_INET6)) continue;
        if (a->ifa_addr->sa_family == AF_INET6 &&
            IN6_IS_ADDR_LINKLOCAL(&reinterpret_cast<const sockaddr_in6*>(a->ifa_addr)->sin6_addr))
            continue;
        net::SocketAddress at;
        at.size = a->ifa_addr->sa_family == AF_INET ? sizeof(sockaddr_in) : sizeof(sockaddr_in6);
        std::memcpy(&at.storage, a->ifa_addr, at.size);
        out.push_back(hostOf(at.text().text));
    }
    ::freeifaddrs(all);
    return out;
}

Result<DiskFacts> lookAt(const std::string& path) {
    DiskFacts disk;
    std::error_code ec;
    disk.path = fs::weakly_canonical(fs::absolute(path, ec), ec).string();
    struct stat own{}, root{};
    disk.folder = ::stat(disk.path.c_str(), &own) == 0 && S_ISDIR(own.st_mode);
    if (!disk.folder) return disk;
    disk.on_root = ::stat("/", &root) == 0 && own.st_dev == root.st_dev;
    disk.device = own.st_dev;
    disk.free = host::freeBytes(disk.path);
    if (const fs::space_info space = fs::space(disk.path, ec); !ec) disk.size = space.capacity;
    for (const auto& entry : fs::directory_iterator(disk.path, ec)) // as blocks/store/disk.cc:format has it
        if (const std::string name = entry.path().filename(); name != "lost+found" && name != "LOCK" && name != "FORMAT.new")
            disk.content = name;
    if (!fs::exists(disk.path + "/FORMAT", ec)) return disk;
    TRY(const Config format, Config::load(disk.path + "/FORMAT"));
    disk.cluster = format.stored("cluster");
    disk.used = format.stored("service") != "0";
    if (disk.cluster.empty()) return Error(Code::Corrupt, disk.path + "/FORMAT does not name a cluster");
    return disk;
}

Result<MachineFacts> lookAround(const SetupWish& wish) {
    MachineFacts machine;
    char host[256] = "";
    (void)::gethostname(host, sizeof host - 1);
    machine.host = std::string(host).substr(0, std::string(host).find('.'));
    machine.addresses = ownAddresses();
    std::error_code ec;
    if (fs::exists(kSetupConfig, ec)) { TRY(machine.config, Config::loadSettings(kSetupConfig)); }
    machine.cluster = machine.config.stored("cluster");
    if (fs::exists(kClusterKey, ec)) {
        TRY(const net::Keys keys, net::Keys::load(kClusterKey));
        const std::string id = toHex(keys.cluster().value);
        if (!machine.cluster.empty() && machine.cluster != id)
            return Error(Code::Invalid, fmt::format("{} is of cluster {}, and {} of {}: copy both from the same machine",
                                                    kSetupConfig, machine.cluster, kClusterKey, id));
        machine.cluster = id;
    } else if (!machine.cluster.empty()) {
        return Error(Code::NotFound,
                     fmt::format("{} is missing: copy it from a machine that runs servers of this cluster", kClusterKey));
    }
    if (fs::exists(kSetupEnv, ec) && ::access(kSetupEnv, R_OK) != 0)
        return Error(fromErrno(errno), fmt::format("{} cannot be read: {}", kSetupEnv, std::strerror(errno)));
    machine.env = ServerEnv::parse(host::readWhole(kSetupEnv));
    for (const Service service : {Service::kRegistry, Service::kCdc, Service::kShard}) {
        std::string folder = machine.env.get(service, "--dir");
        if (folder.empty()) folder = std::string(kSetupData) + "/" + serviceName(service);
        machine.has_metadata = machine.has_metadata || (fs::exists(folder, ec) && !fs::is_empty(folder, ec));
    }
    for (const std::string& path : wish.disks) {
        TRY(DiskFacts disk, lookAt(path));
        for (const std::string& listed : machine.env.list(Service::kBlocks, "--dir"))
            disk.listed = disk.listed || fs::equivalent(listed, disk.path, ec);
        const auto same = [&](const DiskFacts& other) { return other.path == disk.path; };
        if (std::ranges::none_of(machine.disks, same)) machine.disks.push_back(std::move(disk));
    }
    machine.has_used_disks = std::ranges::any_of(machine.disks, &DiskFacts::used);
    for (const std::string& listed : machine.env.list(Service::kBlocks, "--dir"))
        if (const auto disk = lookAt(listed); disk && disk->used) machine.has_used_disks = true;
    return machine;
}

// Two machines of one host name would take each other's place in the cluster.
Result<> checkNameIsFree(const SetupPlan& plan) {
    const std::string name = plan.env.get(plan.runs.front(), "--name");
    if (name.empty()) return Ok{}; // A gateway has none.
    TRY(const net::Keys keys, net::Keys::load(kClusterKey));
    auto ring = Ring::makeOrExit({.entries = 64});
    admin::Connections servers(*ring, net::Credentials::server(keys, "skua setup"));
    const std::string own = name.contains('-') ? "registry" + name.substr(name.find('-')) : name;
    for (const std::string& address : plan.registry) {
        if (hostOf(address) == plan.address) continue;
        const auto reply = runBlocking(*ring, admin::hostStatusOf(servers.pool(), {address}, kSecond));
        if (reply && reply->name == own)
            return Error(Code::Exists,
                         fmt::format("the machine at {} has the same name, {}: change the host name of this one, or say --name",
                                     address, own));
    }
    return Ok{};
}

// --- what is done -----------------------------------------------------------------------------------------------

Result<std::string> makeKeys(bool secure) {
    if (::access(kClusterKey, F_OK) != 0) {
        u64 id = 0;
        while (id == 0) id = randomFromKernel();
        TRY_OK(net::Keys({id}, {{net::Keys::randomGeneration({id}, 0)}, false, secure}).save(kClusterKey));
    }
    TRY(const net::Keys keys, net::Keys::load(kClusterKey));
    TRY_OK(durable::remove(kClientKey)); // of an attempt that was interrupted
    const u32 version = keys.secure() ? keys.inUse().setupVersion() : 1;
    TRY_OK(net::Credentials::client(keys, net::kSetupKey, version).saveClient(kClientKey));
    return toHex(keys.cluster().value);
}

std::string configText(const std::string& cluster, const std::vector<std::string>& registry) {
    return fmt::format(
        "# How the programs on this machine find the cluster. The file is the same on every machine.\n"
        "cluster = {}\n"
        "# The metadata machines.\n"
        "registry = {}\n"
        "# For clients. This key reaches all files; `skua admin key add` makes keys with limits.\n"
        "key = client.key\n"
        "# For servers and for `skua admin`. Clients do not need this file.\n"
        "cluster_key = cluster.key\n",
        cluster, fmt::join(registry, ", "));
}

Result<> formatDisk(const NewDisk& disk, const std::string& cluster) {
    TRY(const std::string program, host::findProgram(programOf(Service::kBlocks)));
    std::vector<std::string> command{program, "format", "--cluster", cluster};
    if (disk.capacity) command.insert(command.end(), {"--capacity", std::to_string(disk.capacity)});
    command.push_back(disk.path);
    return runChecked(command);
}

// The file keeps its mode, and a link to it stays a link.
Result<> writeEnv(const std::string& text) {
    if (text == host::readWhole(kSetupEnv)) return Ok{};
    std::error_code ec;
    const std::string path = fs::canonical(kSetupEnv, ec).string();
    struct stat st{};
    if (ec || ::stat(path.c_str(), &st) != 0) return durable::writeFile(kSetupEnv, text, durable::kShared);
    return durable::writeFile(path, text, st.st_mode & 0777);
}

} // namespace

Result<SetupPlan> planMachine(const SetupWish& wish) {
    TRY(const MachineFacts machine, lookAround(wish));
    TRY(SetupPlan plan, planSetup(wish, machine));
    if (!plan.makes_cluster && ::geteuid() == 0) TRY_OK(checkNameIsFree(plan));
    return plan;
}

// skua.conf comes last: without it the next `setup` begins this again, and finds what is done.
Result<> prepare(const SetupPlan& plan) {
    std::string cluster = plan.cluster;
    TRY_OK(durable::makeFolders(kFolder, durable::kSharedFolder));
    if (plan.makes_cluster) { TRY(cluster, makeKeys(plan.secure)); }
    TRY_OK(giveToServers(kClusterKey));
    TRY_OK(durable::makeFolders(kSetupData, durable::kSharedFolder));
    for (const Service service : plan.runs) {
        if (service == Service::kBlocks || service == Service::kS3) continue;
        const std::string folder = plan.env.get(service, "--dir");
        TRY_OK(durable::makeFolders(folder));
        TRY_OK(giveToServers(folder));
    }
    for (const NewDisk& disk : plan.format) {
        TRY_OK(formatDisk(disk, cluster));
        TRY_OK(giveToServers(disk.path, true));
    }
    for (const std::string& disk : splitList(plan.env.get(Service::kBlocks, "--dir"))) TRY_OK(giveToServers(disk));
    TRY_OK(writeEnv(plan.env.text()));
    if (!plan.makes_cluster) return Ok{};
    return durable::writeFile(kSetupConfig, configText(cluster, plan.registry), durable::kShared);
}

} // namespace skua::setup
