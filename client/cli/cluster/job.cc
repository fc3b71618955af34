#include "client/cli/cluster/job.h"

#include <fmt/format.h>
#include <xxhash.h>
#include <csignal>
#include <filesystem>
#include <fstream>
#include <nlohmann/json.hpp>
#include "client/cli/command.h"
#include "client/local/mounts.h"

namespace skua::cli {

namespace {

constexpr u64 kJobWaitMs = 10'000;

std::string jobName(const std::string& text) { return toHex(XXH3_64bits(text.data(), text.size())); }

std::string fromRoot(const std::string& path) {
    return path.empty() ? path : std::filesystem::absolute(path).lexically_normal().string();
}

} // namespace

Job::Job(const std::string& config, std::string title, bool json)
    : config_(fromRoot(config)),
      title_(std::move(title)),
      name_(jobName(config_ + "\n" + title_)),
      json_(json),
      keeper_(local::keeperOf(config_).path("jobs")) {}

int Job::start(const std::vector<std::string>& arguments) {
    if (const auto made = keeper_.makeOwnFolders(); !made) return fail(made.error());
    const auto lock = local::FileLock::take(keeper_.path("LOCK"), kJobWaitMs);
    if (!lock) return fail(lock.error());
    if (!keeper_.gone(name_))
        return fail(fmt::format("{} already runs in the background; --status shows it, and --stop ends it", title_));
    std::error_code error;
    local::LocalProcess process{name_, {std::filesystem::read_symlink("/proc/self/exe", error).string()}};
    if (error) return fail(fmt::format("the program cannot find its own file: {}", error.message()));
    if (!config_.empty()) process.command.insert(process.command.end(), {"--config", config_});
    process.command.insert(process.command.end(), arguments.begin(), arguments.end());
    for (const char* name : {"SKUA_KEY", "SKUA_CLUSTER_KEY"}) // the job runs in the root folder
        if (const char* path = std::getenv(name)) ::setenv(name, fromRoot(path).c_str(), 1);
    std::filesystem::remove(keeper_.logPath(name_), error);
    if (const auto started = keeper_.start(process); !started) return fail(started.error());
    const int code = show();
    if (!json_) print("next: --status shows the progress, and --stop ends the job\n");
    return code;
}

int Job::show() const {
    const bool runs = !keeper_.gone(name_);
    const std::string last = keeper_.lastLogLine(name_), path = keeper_.logPath(name_);
    const std::string now = runs ? "running" : last == kJobFinished || last == kJobFailed ? last : "stopped";
    std::ifstream log(path);
    if (!log) return fail(fmt::format("you have not started {} in the background on this machine", title_));
    std::string latest, advice;
    for (std::string line; std::getline(log, line);) {
        if (line.starts_with("next: ")) advice = line;
        else if (line != kJobFinished && line != kJobFailed) latest = line;
    }
    if (json_) {
        print(nlohmann::json{{"state", now}, {"progress", latest}, {"log", path}});
    } else {
        print(fmt::format("{}: {}; its log is {}\n", title_, now, shownName(path)));
        for (const std::string& line : {latest, advice})
            if (!line.empty()) print(line + "\n");
    }
    return runs || now == kJobFinished ? kFine : kFailed;
}

int Job::stop() const {
    if (!keeper_.commandOf(name_)) return show();
    const auto sent = keeper_.signal(name_, SIGTERM);
    if (!sent && sent.code() != Code::NotFound) return fail(sent.error());
    if (!keeper_.waitGone(name_, kJobWaitMs)) return fail(fmt::format("{} was told to stop, but has not ended yet", title_));
    (void)show();
    return kFine;
}

} // namespace skua::cli
