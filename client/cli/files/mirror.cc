// mirror: copies a volume to another cluster, once or again and again; mirror promote.
#include "client/tree/snapshots/mirror.h"
#include <fmt/format.h>
#include <cstdlib>
#include <filesystem>
#include <nlohmann/json.hpp>
#include "client/budgets.h"
#include "client/cli/all.h"
#include "client/cli/progress.h"
#include "client/vfs/paths/path_error.h"
#include "core/base/machine.h"
#include "core/base/values.h"
#include "core/net/monitoring/monitor.h"
#include "core/store/kv_rocksdb.h"

namespace skua::cli {

namespace {

constexpr u64 kRetryAfter = 30 * kSecond;

struct MirrorFlags {
    std::vector<std::string> words;
    std::string to, state, monitor;
    u64 every_s = 0;
    client::MirrorOptions options;
    bool json = false;
};

// Runs the rounds, and tells people and Prometheus about them.
class MirrorRun {
public:
    MirrorRun(Clock& clock, client::Mirror& mirror, MirrorFlags flags, net::Monitor& monitor)
        : clock_(clock), mirror_(mirror), flags_(std::move(flags)), monitor_(monitor), started_(clock.wall()) {}

    Task<int> run() {
        TaskGroup publishing;
        publishing.spawn(publish());
        Result<> done = Ok{};
        for (bool again = true; again;) {
            const u64 begun = clock_.now().value;
            done = co_await round();
            if (done.code() == Code::Conflict) fail(done.error().detail);
            else if (!done) fail(done.error());
            trouble_ = done ? "" : told(done.error());
            failures_ += done ? 0 : 1;
            again = flags_.every_s != 0 && done.code() != Code::Invalid;
            const u64 period = done ? flags_.every_s * kSecond : std::min(flags_.every_s * kSecond, kRetryAfter);
            const u64 passed = done ? std::min(period, clock_.now().value - begun) : 0;
            if (again) co_await sleepFor(clock_, period - passed);
        }
        stop_.set();
        co_await publishing.all();
        co_return done ? kFine : kFailed;
    }

private:
    // A resumed round copies its old snapshot, but a single run must bring all that was written before it.
    Task<Result<client::MirrorRound>> catchUp(client::MirrorRound resumed, Progress& progress) {
        flags_.options.verify = false;
        CO_TRY(const client::MirrorRound fresh, co_await mirror_.round(flags_.options, progress));
        resumed.snapshot = fresh.snapshot;
        co_return resumed;
    }

    Task<Result<>> round() {
        Progress& progress = progress_.emplace(clock_);
        progress.start();
        const SnapshotId unfinished = mirror_.unfinished();
        auto round = co_await mirror_.round(flags_.options, progress);
        if (round && round->snapshot.id == unfinished && flags_.every_s == 0) round = co_await catchUp(*round, progress);
        co_await progress.stop();
        const u64 bytes = std::exchange(progress.bytes, 0);
        bytes_ += bytes;
        // They hold for one round. A failed one goes on as an interrupted round, once it has begun to write.
        if (round || mirror_.unfinished() != unfinished) flags_.options.overwrite = false;
        CO_TRY_OK(round);
        flags_.options.verify = false;
        rounds_++;
        if (flags_.json) {
            const nlohmann::json row{{"snapshot", round->snapshot.name}, {"files", progress.files},     {"bytes", bytes},
                                     {"seconds", progress.seconds()},    {"compared", round->compared}, {"mended", round->mended},
                                     {"overwritten", round->overwritten}};
            print(row.dump() + "\n");
        } else {
            if (!round->overwritten.empty()) print("the target's earlier state is in its snapshot " + round->overwritten + "\n");
            if (round->mended > 0) print(fmt::format("{} files had wrong bytes, and were copied again\n", round->mended));
            print(fmt::format("{}: copied {} of {} in {:.1f} s\n", round->snapshot.name, humanBytes(bytes),
                              admin::counted(progress.files, "file"), progress.seconds()));
        }
        flushOutput();
        co_return Ok{};
    }

    Task<> publish() {
        for (bool stopped = false; !stopped;) {
            const Wall now = clock_.wall(), copied = mirror_.copiedUpTo() == Wall{} ? started_ : mirror_.copiedUpTo();
            net::Observed observed;
            const auto add = [&](const char* name, const char* help, u64 value) {
                observed.samples.push_back({name, help, {{"volume", flags_.words[0]}}, static_cast<double>(value)});
            };
            add("skua_mirror_lag_seconds", "Age of the newest complete copy",
                (now.value - std::min(now, copied).value) / kSecond);
            add("skua_mirror_period_seconds", "Time between two rounds", flags_.every_s);
            add("skua_mirror_rounds_total", "Complete rounds", rounds_);
            add("skua_mirror_failures_total", "Rounds that have failed", failures_);
            add("skua_mirror_copied_bytes_total", "Bytes of files that were copied", bytes_ + (progress_ ? progress_->bytes : 0));
            if (!trouble_.empty()) observed.troubles.push_back("The last round has failed: " + trouble_);
            monitor_.publish(std::move(observed));
            auto waiting = stop_.wait(clock_, kSecond);
            stopped = co_await waiting;
        }
    }

    Clock& clock_;
    client::Mirror& mirror_;
    MirrorFlags flags_;
    net::Monitor& monitor_;
    const Wall started_;
    std::optional<Progress> progress_;
    u64 rounds_ = 0, failures_ = 0, bytes_ = 0;
    std::string trouble_;
    Event stop_;
};

Result<std::unique_ptr<client::Process>> connectToTarget(client::Process& source, const std::string& config) {
    // These describe the source.
    for (const char* variable : {"SKUA_REGISTRY", "SKUA_KEY", "SKUA_CLUSTER", "SKUA_CLUSTER_KEY"}) ::unsetenv(variable);
    client::ProcessOptions options;
    options.config = config;
    options.shared_ring = &source.ring();
    client::fitBudgets(options.client, usableMemory());
    return client::Process::make(std::move(options));
}

Result<std::unique_ptr<store::KvRocksdb>> openState(const std::string& given, const std::string& pair) {
    const std::string folder = (given.empty() ? homeFolder() + "/.local/state/skua/mirrors" : given) + "/" + pair;
    std::error_code ec;
    std::filesystem::create_directories(folder, ec);
    auto state = store::KvRocksdb::open(folder, {.memtable_bytes = 16u << 20});
    if (state) return state;
    if (state.code() == Code::Busy) return Error(Code::Busy, "another mirror of these volumes is running here");
    if (state.code() == Code::NoSpace)
        return client::pathError(Code::NoSpace, folder + " is on a full disk; free space, or name another folder with --state");
    return client::pathError(state.code(), folder + " cannot be opened; remove it, or name another folder with --state");
}

Result<int> mirrorFrom(client::Process& source, const MirrorFlags& o, const std::string& config, const std::string& path) {
    std::unique_ptr<client::Process> other;
    if (!config.empty()) { TRY(other, connectToTarget(source, config)); }
    Client& target = other ? other->client() : source.client();
    TRY(const client::VolumeRef from, source.run(client::findVolume(source.client(), *remotePath(o.words[0]))));
    const auto to = source.run(client::findVolume(target, path));
    if (!to)
        return Error(to.code(),
                     "the target " + to.error().detail + (to.code() == Code::NotFound ? "; `skua volume create` makes it" : ""));
    TRY(const auto state, openState(o.state, client::volumeName(source.client(), from) + "-" + client::volumeName(target, *to)));
    net::Monitor monitor;
    if (!o.monitor.empty()) TRY_OK(monitor.start(o.monitor));
    client::Mirror mirror(source.client(), from, target, *to, *state);
    MirrorRun run(source.ring(), mirror, o, monitor);
    return source.run(run.run());
}

Task<Result<>> promote(FileSystem& fs, std::string path) {
    CO_TRY(const client::VolumeRef volume, co_await client::findVolume(fs.client(), path));
    client::Tally tally;
    CO_TRY(const client::Promoted done, co_await client::promoteMirror(fs.client(), volume, tally));
    print(fmt::format("{} equals its snapshot {} now, and mirrors no longer write to it\n", shownName(volume.path),
                      done.snapshot.name));
    if (!done.undone.empty()) print("later changes were undone; the snapshot " + done.undone + " has them\n");
    co_return Ok{};
}

int mirror(Commands& all, const MirrorFlags& o) {
    if (o.words.size() == 2 && o.words[0] == "promote" && o.to.empty()) return forPath(all.settings, o.words[1], promote);
    const std::size_t colon = o.to.starts_with("skua:/") ? 4 : o.to.find(":/");
    if (o.words.size() != 1 || !remotePath(o.words[0]) || colon == o.to.npos || colon == 0)
        return usage("write `skua mirror VOLUME --to CONFIG:VOLUME`, or `skua mirror promote VOLUME`");
    if (o.options.keep == 0 || o.options.keep > client::kMostScheduled) return usage("--keep takes a number from 1 to 200");
    const std::string config = isRemote(o.to) ? "" : o.to.substr(0, colon);
    return withProcess(all.settings,
                       [&](client::Process& source) { return mirrorFrom(source, o, config, o.to.substr(colon + 1)); });
}

} // namespace

void addMirror(Commands& all) {
    auto o = std::make_shared<MirrorFlags>();
    Flags& f = all.add("mirror", "Copies a volume to another cluster, and later only what has changed",
                       "skua mirror /lab --to far.conf:/lab --every 5m", [&all, o] { return mirror(all, *o); });
    f.positional("VOLUME", o->words, "The source; or `promote VOLUME`, which makes a copy ready for use when its source is lost");
    f.option("--to", o->to, "CONFIG:VOLUME, the configuration file of the other cluster and a volume there; or skua:VOLUME");
    f.option("--every", o->every_s, kInSeconds, "Begin a round so often, as 5m (default: only once)");
    f.option("--bandwidth", o->options.bytes_per_s, kInBytes, "Copy at most so many bytes a second, as 50M");
    f.option("--keep", o->options.keep, "How many of the mirror's snapshots the target keeps");
    f.option("--state", o->state, "Folder for the mirror's database (default: ~/.local/state/skua/mirrors)");
    f.option("--monitor", o->monitor, net::kMonitorHelp);
    f.flag("--overwrite", o->options.overwrite,
           "Replace a target that has other files or changes, after taking a snapshot of it");
    f.flag("--verify", o->options.verify, "In the first round, compare all bytes, and copy again what differs");
    f.flag("--json", o->json, "Print a line of JSON for each round");
}

} // namespace skua::cli
