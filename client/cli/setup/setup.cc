#include "client/cli/setup/setup.h"

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <ifaddrs.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>
#include <cerrno>
#include <cstring>
#include <filesystem>
#include "client/admin/status/startup.h"
#include "client/cli/cluster/local_cluster.h"
#include "client/cli/setup/plan.h"
#include "client/cli/setup/services.h"
#include "core/base/durable.h"
#include "core/base/random.h"
#include "core/net/sockets/address.h"

namespace skua::cli {

namespace fs = std::filesystem;

namespace {

constexpr const char *kFolder = "/etc/skua", *kClusterKey = "/etc/skua/cluster.key", *kClientKey = "/etc/skua/client.key";
constexpr u64 kListenLimitMs = 20'000;

std::string whyOf(const Error& error) { return error.detail.empty() ? error.message() : error.detail; }

struct SetupOptions {
    SetupWish wish;
    bool dry_run = false, foreground = false;
};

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
        std::string text = at.text().text;
        text.resize(text.rfind(':'));
        out.push_back(text.starts_with('[') ? text.substr(1, text.size() - 2) : text);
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
    struct statvfs space{};
    if (::statvfs(disk.path.c_str(), &space) == 0) {
        disk.free = static_cast<u64>(space.f_bavail) * space.f_frsize;
        disk.size = static_cast<u64>(space.f_blocks) * space.f_frsize;
    }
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
    machine.env = ServerEnv::parse(readWhole(kSetupEnv));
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

// --- what is done -----------------------------------------------------------------------------------------------

// For the servers' user, with all that is in it. A folder that is that user's already is so to its end, unless it is `fresh`.
Result<> giveToServers(const std::string& path, bool fresh = false) {
    const auto user = serviceUser();
    struct stat st{};
    if (!user || ::stat(path.c_str(), &st) != 0 || (st.st_uid == user->uid && !fresh)) return Ok{};
    std::error_code ec;
    if (S_ISDIR(st.st_mode))
        for (const auto& entry : fs::recursive_directory_iterator(path, ec))
            if (::lchown(entry.path().c_str(), user->uid, user->gid) != 0)
                return Error(fromErrno(errno), fmt::format("{}: {}", entry.path().string(), std::strerror(errno)));
    if (ec || ::chown(path.c_str(), user->uid, user->gid) != 0)
        return Error(fromErrno(errno), fmt::format("{}: {}", path, ec ? ec.message() : std::strerror(errno)));
    return Ok{};
}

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
    TRY(const std::string program, findProgram(programOf(Service::kBlocks)));
    std::vector<std::string> command{program, "format", "--cluster", cluster};
    if (disk.capacity) command.insert(command.end(), {"--capacity", std::to_string(disk.capacity)});
    command.push_back(disk.path);
    return runProgram(command);
}

// The file keeps its mode, and a link to it stays a link.
Result<> writeEnv(const std::string& text) {
    if (text == readWhole(kSetupEnv)) return Ok{};
    std::error_code ec;
    const std::string path = fs::canonical(kSetupEnv, ec).string();
    struct stat st{};
    if (ec || ::stat(path.c_str(), &st) != 0) return durable::writeFile(kSetupEnv, text, durable::kShared);
    return durable::writeFile(path, text, st.st_mode & 0777);
}

// skua.conf comes last: without it the next `setup` begins this again, and finds what is done.
Result<> prepare(const SetupPlan& plan, std::string cluster, bool secure) {
    TRY_OK(durable::makeFolders(kFolder, durable::kSharedFolder));
    if (plan.makes_cluster) { TRY(cluster, makeKeys(secure)); }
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

Result<> checkNames(const SetupPlan& plan) {
    const std::string name = plan.env.get(plan.runs.front(), "--name");
    if (name.empty()) return Ok{}; // A gateway has none.
    TRY(const net::Keys keys, net::Keys::load(kClusterKey));
    auto ring = Ring::makeOrExit({.entries = 64});
    admin::Connections servers(*ring, net::Credentials::server(keys, "skua setup"));
    const std::string own = name.contains('-') ? "registry" + name.substr(name.find('-')) : name;
    return runBlocking(*ring, admin::checkNameIsFree(servers.pool(), plan.otherRegistries(), own));
}

void sayPlan(const SetupPlan& plan) {
    if (plan.makes_cluster) print(fmt::format("new cluster: skua.conf, cluster.key and client.key in {}\n", kFolder));
    for (const NewDisk& disk : plan.format) print(fmt::format("new disk: {}\n", disk.path));
    for (const Service service : plan.runs)
        print(fmt::format("{}: {} at {}\n", std::ranges::count(plan.changed, service) ? "start" : "as before",
                          service == Service::kS3 ? "S3 gateway" : plan.env.get(service, "--name"),
                          plan.env.get(service, "--listen")));
    for (const std::string& note : plan.notes) print(note + "\n");
}

// For the machines that are still to be added, as they are typed.
void sayNext(const SetupPlan& plan) {
    const std::vector<std::string> others = plan.others();
    const std::string next = others.empty() ? "ADDRESS" : others.front();
    const std::vector<std::string> disks = splitList(plan.env.get(Service::kBlocks, "--dir"));
    print(
        fmt::format("\nNext, for each other machine: copy three files to it.\n"
                    "  sudo scp -p {} {} {} root@{}:{}/\n"
                    "Then, on that machine:\n"
                    "  sudo skua setup --address {} {}\n",
                    kSetupConfig, kClusterKey, kClientKey, next, kFolder, next,
                    disks.empty() ? "/data/disk0" : fmt::format("{}", fmt::join(disks, " "))));
    if (!others.empty())
        print(fmt::format("The cluster begins to work when {} {} set up.\n", fmt::join(others, " and "),
                          others.size() == 1 ? "is" : "are"));
    print("Check it:\n  sudo skua status\n");
}

int startServers(const SetupPlan& plan, bool foreground) {
    if (foreground) return runInForeground(plan.env, plan.runs);
    if (!systemdRuns()) {
        print(
            "\nsystemd does not run here. In a container, repeat this with --foreground. Otherwise start the servers like "
            "this:\n");
        for (const Service service : plan.runs) {
            auto command = commandLine(plan.env, service);
            if (!command) return fail(command.error());
            for (std::string& word : *command)
                if (word.empty() || word.find_first_of(" \t\n\"'\\$`;&|()<>") != word.npos) word = shellQuoted(word);
            print(fmt::format("  {}\n", fmt::join(*command, " ")));
        }
        return kFine;
    }
    if (auto started = startUnits(plan.runs, plan.changed); !started) return fail(whyOf(started.error()));
    if (auto listening = waitListening(plan.env, plan.runs, kListenLimitMs); !listening)
        return fail(listening.error().detail + ". Its log: journalctl -u 'skua-*' -n 50");
    return kFine;
}

int setup(const SetupOptions& o) {
    if (::geteuid() != 0 && !o.dry_run) return fail("`skua setup` writes to /etc/skua and starts services: run it with sudo");
    const auto machine = lookAround(o.wish);
    if (!machine) return fail(whyOf(machine.error()));
    const auto plan = planSetup(o.wish, *machine);
    if (!plan) return fail(whyOf(plan.error()));
    if (!plan->makes_cluster && ::geteuid() == 0)
        if (auto unique = checkNames(*plan); !unique) return fail(whyOf(unique.error()));
    if (o.dry_run) print("Nothing is changed. Without --dry-run:\n");
    sayPlan(*plan);
    if (o.dry_run) return kFine;
    if (auto done = prepare(*plan, machine->cluster, !o.wish.clear); !done) return fail(whyOf(done.error()));
    const bool tell = plan->makes_cluster;
    if (tell && o.foreground) sayNext(*plan);
    flushOutput();
    const int code = startServers(*plan, o.foreground);
    if (tell && !o.foreground && code == kFine) sayNext(*plan);
    return code;
}

} // namespace

void addSetup(Commands& all) {
    auto o = std::make_shared<SetupOptions>();
    Flags& f = all.add("setup", "Prepares this machine for a cluster on several machines, and starts its servers; safe to repeat",
                       "sudo skua setup --address 10.0.0.1 --metadata 10.0.0.1,10.0.0.2,10.0.0.3 /data/disk0 /data/disk1",
                       [o] { return setup(*o); });
    f.positional(
        "DISK", o->wish.disks,
        "Empty folders, each on a disk of its own. They are formatted; those that are disks of this cluster stay as they are",
        false);
    f.option("--address", o->wish.address, "IP address of this machine that the others connect to; servers listen there only");
    f.option("--metadata", o->wish.metadata,
             "New cluster: addresses of the machines that keep its metadata, this one first; three, or five");
    f.option("--machines", o->wish.machines,
             "New cluster: how many machines will have disks; files are spread accordingly; 0: as many as --metadata");
    f.option("--shards", o->wish.shards, "New cluster: number of metadata shards to begin with; 0: 16");
    f.option("--port", o->wish.port, "New cluster: first of the four ports that servers use on each machine; 0: 4711");
    f.option("--domain", o->wish.domain, "What this machine's disks fail together with, as rack1 (default: the machine)");
    f.option("--name", o->wish.name, "Ending of the servers' names (default: the host name)");
    f.option("--capacity", o->wish.capacity, "How much of each new disk to use, as 500G (default: all)");
    f.flag("--clear", o->wish.clear,
           "New cluster: do not encrypt, and accept unnamed keys; `skua admin secure` changes that later");
    f.flag("--s3", o->wish.s3, "Also run an S3 gateway on this machine, on port 9000");
    f.flag("--yes", o->wish.yes, "Also take folders on the root file system");
    f.flag("--dry-run", o->dry_run, "Say what would be done, and change nothing");
    f.flag("--foreground", o->foreground, "Run the servers as children of this command, as in a container, until it is ended");
    f.note(
        "Every machine but the first needs skua.conf, cluster.key and client.key from the first one's /etc/skua. See "
        "docs/operating/deploy.md.");
}

} // namespace skua::cli
