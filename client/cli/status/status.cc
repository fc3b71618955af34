// status: adds what only this machine knows to the cluster's status. status_text.h puts it into words.
#include <fmt/format.h>
#include <ctime>
#include "client/admin/status/troubles.h"
#include "client/cli/all.h"
#include "client/cli/status/status_text.h"
#include "client/local/disks.h"
#include "client/local/mounts.h"
#include "core/net/security/handshake.h"

namespace skua::cli {

namespace {

constexpr u64 kStartLimit = 4 * kSecond; // a new leader is chosen within one or two

// Of a cluster on this machine, and of mounts: which processes have ended, and the last line of their logs.
void addLocal(const std::string& config, const std::vector<local::MountPoint>& mounts, StatusReport& report) {
    const local::LocalCluster cluster = local::keeperOf(config);
    report.facts["mounts"] = nlohmann::json::array();
    for (const auto& m : mounts) {
        std::string waiting;
        for (const auto& w : m.waiting) waiting += (waiting.empty() ? "" : "; ") + w.which;
        report.facts["mounts"].push_back(
            {{"name", m.name}, {"point", m.point}, {"transport", m.transport}, {"waiting", waiting}, {"lost", m.lost}});
    }
    report.local = admin::isLocalCluster(config);
    for (const auto& name : cluster.names()) {
        if (cluster.pidOf(name)) continue;
        const auto mount = std::ranges::find(mounts, name, &local::MountPoint::name);
        report.ended.push_back({name, mount == mounts.end() ? std::string() : mount->point, cluster.lastLogLine(name)});
        // The registry notices it after some seconds.
        const bool noticed = std::ranges::none_of(
            report.facts["servers"], [&](const nlohmann::json& s) { return s["name"] == name && s["up"].get<bool>(); });
        if (noticed || !report.facts["healthy"].get<bool>()) continue;
        report.facts["healthy"] = false;
        report.facts["degraded"] = true;
    }
}

void addFolders(client::Process& process, StatusReport& report) {
    const std::map<u32, std::string> folders = local::diskFolders(process);
    for (nlohmann::json& disk : report.facts["disks"])
        if (const auto at = folders.find(disk["id"].get<u32>()); at != folders.end()) disk["folder"] = at->second;
}

std::string mountsText(const std::string& config, const std::vector<local::MountPoint>& mounts, bool details) {
    const local::LocalCluster cluster = local::keeperOf(config);
    std::string text;
    for (const auto& m : mounts) {
        if (!cluster.running(m.name)) continue;
        if (details)
            text += fmt::format("mount at {}: requests by {}\n", m.point,
                                m.transport == "io_uring" ? "FUSE over io_uring" : "/dev/fuse");
        if (!m.lost.empty()) text += fmt::format("mount at {}: {}\n", m.point, m.lost);
        const auto now = static_cast<u64>(std::time(nullptr));
        for (const auto& w : m.waiting)
            text += fmt::format("programs that use {} have been waiting for {} for {} s: {}\n", m.point, w.what,
                                now - std::min(now, w.since), w.which);
    }
    for (const auto& name : cluster.names())
        if (const auto pid = cluster.pidOf(name); pid && !cluster.running(name))
            text += fmt::format("process {} is ending, pid {}\n", name, *pid);
    return text;
}

struct StatusFlags {
    bool json = false, details = false;
};

Result<int> status(client::Process& process, StatusFlags o) {
    const std::string& config = process.config().file();
    const std::vector<local::MountPoint> mounts = local::mountsOf(local::keeperOf(config));
    TRY(admin::Status found, admin::statusOf(process));
    StatusReport report{std::move(found), false, {}};
    addLocal(config, mounts, report);
    const bool healthy = report.facts["healthy"].get<bool>();
    if (o.json || o.details || !healthy) addFolders(process, report);
    if (o.json) print(report.facts);
    else print(statusText(report, o.details) + mountsText(config, mounts, o.details));
    return healthy ? kFine : kFailed;
}

// As withProcess(), for a cluster on several machines: gives up after some seconds, and says which metadata machines do not
// answer, and what to do there.
int withProcessOrAdvice(const Settings& settings, const ProcessWork& work, net::CallerLimits limits) {
    const auto config = Config::find(settings.config);
    const auto registry = config ? config->registry() : Result<std::vector<std::string>>(Code::NotFound);
    if (!registry || config->file().empty() || admin::isLocalCluster(config->file())) return withProcess(settings, work, limits);
    client::ProcessOptions options;
    options.config = settings.config;
    options.client.limits = limits;
    options.start_limit_ns = kStartLimit;
    const auto process = client::Process::make(std::move(options));
    if (process) return exitCode(work(**process));
    const Error& e = process.error();
    const auto key = net::Credentials::loadClient(config->path("key"));
    // Another key or address is needed: that is said there.
    if (e.code != Code::Unavailable || e.detail.find(net::kOfAnotherCluster) != std::string::npos || !key) return fail(e);
    const auto ring = Ring::makeOrExit({.entries = 64});
    admin::Connections servers(*ring, *key);
    const auto silent = runBlocking(*ring, admin::silentRegistries(servers.pool(), *registry));
    printProgress("skua: " + notWorkingText(*registry, silent)); // fail() would show its line breaks as \012.
    return kFailed;
}

} // namespace

void addStatus(Commands& all) {
    auto o = std::make_shared<StatusFlags>();
    Flags& f = all.add("status", "Says whether the cluster is healthy, and what to do if it is not", "skua status -v", [&all, o] {
        // A group whose leader has just gone is not waited for: that is what is to be told.
        const net::CallerLimits soon{.total_ns = 5 * kSecond};
        return withProcessOrAdvice(all.settings, [&](client::Process& process) { return status(process, *o); }, soon);
    });
    f.note(
        "Prints one line if all is well, and otherwise everything that is wrong. Exit code: 0 if the cluster is healthy, else 1, "
        "also if it is only degraded (everything works, but a server, a disk or a copy of metadata is missing).");
    f.flag("-v,--verbose", o->details, "Also prints space, servers, disks, metadata groups and mounts");
    f.flag("--json", o->json, "Print JSON: servers[], disks[], groups[], space");
}

} // namespace skua::cli
