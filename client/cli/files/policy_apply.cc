// policy apply: files that were written before a policy was set, or before the cluster grew, are written anew as the policy of
// their directory says now.
#include <fmt/format.h>
#include <filesystem>
#include <nlohmann/json.hpp>
#include "client/cli/all.h"
#include "client/cli/cluster/job.h"
#include "client/cli/progress.h"
#include "client/tree/policy.h"
#include "client/tree/snapshots/snapshots.h"

namespace skua::cli {

namespace {

constexpr u64 kProgressLineNs = 5 * kSecond;

struct ApplyFlags : client::ApplyOptions {
    std::string path;
    bool json = false, background = false, status = false, stop = false, log_progress = false;
};

Task<> logProgress(Clock& clock, const Progress& progress, const client::Applied& all, bool dry, Event& ended) {
    while (!ended.isSet()) {
        fmt::print(stderr, "after {:.0f} s: {} files checked, {} {} ({}), {} failed\n", progress.seconds(), progress.files,
                   all.changed, dry ? "would be written anew" : "written anew", humanBytes(all.bytes), all.failed);
        auto pause = ended.wait(clock, kProgressLineNs);
        (void)co_await pause;
    }
}

Task<int> checkDirectory(Client& client, std::string path) {
    FileSystem fs(client);
    const auto top = co_await fs.stat(path);
    if (!top) co_return fail(top.error());
    if (!top->inode.isDirectory()) co_return fail(path + " is not a directory; only directories have policies");
    co_return kFine;
}

Task<int> applyNow(Client& client, std::string path, ApplyFlags flags) {
    const int checked = co_await checkDirectory(client, path);
    if (checked != kFine) co_return checked;
    const bool kept = co_await client::hasSnapshots(client.metadata, path);
    if (kept) fail("this volume has snapshots, so files that are written anew take their space twice until those are deleted");
    FileSystem fs(client);
    Progress progress(client.clock);
    client::Applied all;
    flags.failed = [](const Error& error) { fail(error); };
    flags.busy = [](const std::string& file) { fail(shownName(file) + " was being written to, and stays as it is"); };
    Event ended;
    TaskGroup logging;
    if (flags.log_progress) logging.spawn(logProgress(client.clock, progress, all, flags.dry, ended));
    else progress.start();
    const auto done = co_await client::applyPolicy(fs, path, flags, progress, all);
    ended.set();
    co_await logging.all();
    co_await progress.stop();
    if (flags.json)
        print(nlohmann::json{{"files", progress.files},
                             {"rewritten", all.changed},
                             {"bytes", all.bytes},
                             {"changing", all.busy},
                             {"paused_ms", all.paused_ns / kMillisecond}});
    else
        print(fmt::format("{}: {} of {} files {}, {}\n", shownName(path), all.changed, progress.files,
                          flags.dry ? "would be written anew" : "written anew", humanBytes(all.bytes)));
    if (!flags.json && !flags.dry && all.changed > 0)
        print("next: `skua admin backup`, because earlier backups know only the old copies\n");
    flushOutput();
    if (all.busy > 0)
        fail(fmt::format("files rewritten: {}; skipped because they were being written to: {}; run the command again",
                         all.changed, all.busy));
    if (!done) co_return fail(done.error());
    co_return all.failed + all.busy + all.unreadable > 0 ? kFailed : kFine;
}

int applyAsJob(const Settings& settings, const std::string& path, const ApplyFlags& flags) {
    const auto config = Config::find(settings.config);
    if (!config) return fail(config.error());
    const std::string normal = std::filesystem::path(path + "/").lexically_normal().parent_path().string();
    Job job(config->file(), fmt::format("policy apply {}", shellQuoted(normal)), flags.json);
    if (flags.status) return job.show();
    if (flags.stop) return job.stop();
    const int checked = withClientCode(settings, [&](Client& client) { return checkDirectory(client, path); });
    if (checked != kFine) return checked;
    std::vector<std::string> arguments{"policy", "apply", path, "--log-progress"};
    if (flags.dry) arguments.push_back("--dry-run");
    if (flags.full_speed) arguments.push_back("--full-speed");
    if (flags.purge) arguments.push_back("--purge");
    return job.start(arguments);
}

} // namespace

void addPolicyApply(Commands& all) {
    auto o = std::make_shared<ApplyFlags>();
    Flags& f =
        all.add("policy apply", "Writes existing files anew as the policy says now", "skua policy apply /photos", [&all, o] {
            auto path = remotePath(o->path);
            if (!path) return usage(path.error().detail);
            if (o->background + o->status + o->stop > 1) return usage("use only one of --background, --status and --stop");
            if ((o->status || o->stop) && (o->dry || o->full_speed || o->purge || o->log_progress))
                return usage("--status and --stop take only --json; other options count when the job is started");
            if (o->background || o->status || o->stop) return applyAsJob(all.settings, *path, *o);
            const int code = withClientCode(all.settings, [&](Client& client) { return applyNow(client, *path, *o); });
            if (o->log_progress) fmt::print(stderr, "{}\n", code == kFine ? kJobFinished : kJobFailed);
            return code;
        });
    f.positional("DIR", o->path, "Directory in SkuaFS; everything below it is looked at");
    f.flag("-n,--dry-run", o->dry, "Only count the files");
    f.flag("--full-speed", o->full_speed, "Do not pause; by default the command works about a quarter of the time");
    f.flag("--purge", o->purge, "Do not keep the old copies as past versions; earlier backups then cannot restore these files");
    f.flag("--background", o->background, "Return at once, and do the work in a background job on this machine");
    f.flag("--status", o->status, "Show how far the background job for DIR is");
    f.flag("--stop", o->stop, "Stop the background job for DIR");
    f.flag("--log-progress", o->log_progress, "Print the progress to stderr every 5 seconds, for a log file");
    f.flag("--json", o->json, "Print JSON");
}

} // namespace skua::cli
