// policy apply: files that were written before a policy was set, or before the cluster grew, are written anew as the policy of
// their directory says now.
#include <fmt/format.h>
#include <algorithm>
#include <filesystem>
#include <nlohmann/json.hpp>
#include <set>
#include "client/cli/all.h"
#include "client/cli/cluster/job.h"
#include "client/tree/walk.h"
#include "client/cli/progress.h"
#include "core/data/geometry.h"

namespace skua::cli {

namespace {

constexpr u64 kAtOnce = 2; // files at full speed; each has a few spans in memory
constexpr int kTries = 3;  // for a file that somebody writes to

constexpr u64 kWorkNs = 50 * kMillisecond, kLongestPauseNs = 3 * kSecond;
constexpr u64 kProgressLineNs = 5 * kSecond;

struct ApplyFlags {
    std::string path;
    bool dry = false, full_speed = false, purge = false, json = false;
    bool background = false, status = false, stop = false, log_progress = false;
};

// Leaves the cluster to other clients for three quarters of the time. Only one task may use it at a time.
class Pace {
public:
    Pace(Clock& clock, bool pauses) : clock_(clock), pauses_(pauses), since_(clock.now()) {}
    Task<> pauseIfDue() {
        const u64 worked = clock_.now().value - since_.value;
        if (!pauses_ || worked < kWorkNs) co_return Ok{};
        const u64 pause = std::min(3 * worked, kLongestPauseNs);
        Sleep nap(clock_, pause);
        co_await nap;
        paused_ns += pause;
        since_ = clock_.now();
        co_return Ok{};
    }
    u64 paused_ns = 0;

private:
    Clock& clock_;
    const bool pauses_;
    Monotonic since_;
};

// Pauses inside a file, too, because one file may take hours.
class PacedSource final : public client::Source {
public:
    PacedSource(client::FileReader& reader, Pace& pace) : source_(reader), pace_(pace) {}
    Task<Result<Some>> next() override {
        co_await pace_.pauseIfDue();
        co_return co_await source_.next();
    }

private:
    client::ReaderSource source_;
    Pace& pace_;
};

struct Applying {
    FileSystem& fs;
    Progress& progress;
    const ApplyFlags& flags;
    const bool paced = !flags.full_speed && !flags.dry;
    Pace pace{fs.client().clock, paced};
    std::vector<InodeId> dirs{}; // by depth, of the walk's place
    std::set<u64> linked{};      // files with several names, seen before
    Semaphore permits{paced ? 1 : kAtOnce};
    u64 files = 0, changed = 0, bytes = 0, failed = 0, busy = 0;
};

// Whether a writer would store the file so today.
Task<Result<bool>> fits(client::FileReader& reader, const Policy& policy) {
    if (reader.size() == 0) co_return true;
    if (reader.inlineBytes()) co_return reader.size() <= client::inlineMost(policy);
    if (reader.size() <= client::inlineMost(policy)) co_return false;
    const Geometry full = geometry::choose(policy, geometry::maxSpan(policy));
    for (u64 at = 0; at < reader.size();) {
        CO_TRY(const SpanRecord* const span, co_await reader.spanAt(at));
        at = span->end();
        if (span->geometry.hole()) continue;
        // The last span of a long file is often stored as the others.
        const Geometry own = geometry::choose(policy, std::min(span->length, geometry::maxSpan(policy)));
        const auto as = [&](const Geometry& g) { return g.data == span->geometry.data && g.parity == span->geometry.parity; };
        if (!as(own) && !as(full)) co_return false;
    }
    co_return true;
}

// Ends the retention of the old copy. This is not the default, because earlier backups know only the blocks of that copy.
Task<> forget(Client& client, InodeId inode, ContentId old) {
    shard::PastContents ask;
    ask.inode = inode;
    const auto past = co_await client.metadata.caller().query(groupOf(inode.shard()), ask);
    if (!past) co_return Ok{};
    for (const shard::PastContent& one : past->contents)
        if (one.content == old) (void)co_await client.metadata.purgeContent(inode, one.until);
    co_return Ok{};
}

Task<Result<>> copyAnew(Client& client, client::FileReader& reader, client::FileWriter& writer, Pace& pace) {
    PacedSource source(reader, pace);
    CO_TRY_OK(co_await client::appendAll(writer, source));
    shard::SetContent set;
    set.inode = reader.attributes().inode;
    set.base = reader.content();
    set.base_generation = reader.generation();
    set.mtime = reader.attributes().mtime;
    for (;;) {
        CO_TRY(set.content, co_await writer.finish());
        set.reservation = writer.reservation();
        const auto done = co_await client.metadata.setContent(set);
        if (done) break;
        if (done.code() != Code::Expired) co_return done.error();
        CO_TRY(const bool again, co_await writer.renew());
        if (!again) co_return done.error();
    }
    client.committed(writer.id());
    co_return Ok{};
}

// True: it was written anew. Conflict, Stale: somebody has changed it meanwhile.
Task<Result<bool>> rewrite(Applying& all, InodeId inode, InodeId dir) {
    Client& client = all.fs.client();
    // Not policyOf(): its limit for small files is lower while a metadata disk is filling up.
    CO_TRY(const auto set, co_await client.metadata.getPolicy(dir));
    const Policy policy = geometry::inherit(set.resolved, client.cluster.defaultPolicy());
    CO_TRY(const auto reader, co_await all.fs.open(inode));
    CO_TRY(const bool fine, co_await fits(*reader, policy));
    if (fine) co_return false;
    if (all.flags.dry) co_return true;
    client::FileWriter writer(client, policy, inode.shard());
    const auto done = co_await copyAnew(client, *reader, writer, all.pace);
    if (!done && done.code() != Code::OutcomeUnknown) co_await writer.giveUp();
    CO_TRY_OK(done);
    const ContentId old = reader->content();
    if (all.flags.purge) co_await forget(client, inode, old);
    co_return true;
}

Task<Result<>> applyTo(Applying& all, Walked file, InodeId dir) {
    auto permit = all.permits.acquire();
    co_await permit;
    co_await all.pace.pauseIfDue();
    Result<bool> done = false;
    for (int i = 0; i < kTries; i++) {
        done = co_await rewrite(all, file.attributes.inode, dir);
        if (done.code() != Code::Conflict && done.code() != Code::Stale) break;
    }
    all.permits.release();
    all.files++;
    all.progress.files++;
    all.progress.bytes += file.attributes.size;
    if (done && *done) {
        all.changed++;
        all.bytes += file.attributes.size;
    }
    if (done || done.code() == Code::NotFound) co_return Ok{};
    if (done.code() == Code::Conflict || done.code() == Code::Stale) {
        all.busy++;
        fail(fmt::format("{} was being written to, and stays as it is", shownName(file.path)));
        co_return Ok{};
    }
    if (done.code() == Code::NoSpace) co_return client::withPath(done.error(), file.path); // the others would fail, too
    all.failed++;
    fail(client::withPath(done.error(), file.path));
    co_return Ok{};
}

Task<Result<>> nothing() { co_return Ok{}; }

Task<> logProgress(Applying& all, Event& ended) {
    while (!ended.isSet()) {
        fmt::print(stderr, "after {:.0f} s: {} files checked, {} {} ({}), {} failed\n", all.progress.seconds(), all.files,
                   all.changed, all.flags.dry ? "would be written anew" : "written anew", humanBytes(all.bytes), all.failed);
        auto pause = ended.wait(all.fs.client().clock, kProgressLineNs);
        (void)co_await pause;
    }
    co_return Ok{};
}

Task<int> checkDirectory(Client& client, std::string path) {
    FileSystem fs(client);
    const auto top = co_await fs.stat(path);
    if (!top) co_return fail(top.error());
    if (!top->inode.isDirectory()) co_return fail(path + " is not a directory; only directories have policies");
    co_return kFine;
}

Task<int> applyPolicy(Client& client, std::string path, ApplyFlags flags) {
    const int checked = co_await checkDirectory(client, path);
    if (checked != kFine) co_return checked;
    FileSystem fs(client);
    Progress progress(client.clock);
    Applying all{fs, progress, flags};
    Walk walk;
    walk.enter = [&](const Walked& w) {
        if (!w.attributes.inode.isDirectory()) return true;
        all.dirs.resize(w.depth);
        all.dirs.push_back(w.attributes.inode);
        return true;
    };
    walk.after = [&](const Walked& w) -> Task<Result<>> {
        const bool again = w.attributes.nlink > 1 && !all.linked.insert(w.attributes.inode.value).second;
        if (!w.attributes.inode.isFile() || again) return nothing();
        return applyTo(all, w, all.dirs[w.depth - 1]);
    };
    Event ended;
    TaskGroup logging;
    if (flags.log_progress) logging.spawn(logProgress(all, ended));
    else progress.start();
    const auto done = co_await walkTree(fs, path, walk);
    ended.set();
    co_await logging.all();
    co_await progress.stop();
    if (flags.json)
        print(nlohmann::json{{"files", all.files},
                             {"rewritten", all.changed},
                             {"bytes", all.bytes},
                             {"changing", all.busy},
                             {"paused_ms", all.pace.paused_ns / kMillisecond}});
    else
        print(fmt::format("{}: {} of {} files {}, {}\n", shownName(path), all.changed, all.files,
                          flags.dry ? "would be written anew" : "written anew", humanBytes(all.bytes)));
    if (!flags.json && !flags.dry && all.changed > 0)
        print("next: `skua admin backup`, because earlier backups know only the old copies\n");
    flushOutput();
    if (all.busy > 0)
        fail(fmt::format("files rewritten: {}; skipped because they were being written to: {}; run the command again",
                         all.changed, all.busy));
    if (!done) co_return fail(done.error());
    co_return all.failed + all.busy > 0 || walk.failures ? kFailed : kFine;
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
            const int code = withClientCode(all.settings, [&](Client& client) { return applyPolicy(client, *path, *o); });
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
