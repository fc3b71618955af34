// Job: a `skua` command that runs in the background on this machine, with its output in a log. It survives the end of the
// terminal, but not a reboot. Its files are in the folder `jobs`, beside those of mounts (client/local/mounts.h). Looking at a
// job and stopping it need no running cluster. The functions that return an int print their result, and return the exit code.
#pragma once

#include "client/local/local_cluster.h"

namespace skua::cli {

// The command prints one of these as its last line.
inline constexpr const char *kJobFinished = "finished", *kJobFailed = "failed";

class Job {
public:
    // `title` names the job in messages. For one configuration file, only one job with this title runs at a time.
    Job(const std::string& config, std::string title, bool json);
    int start(const std::vector<std::string>& arguments);
    int show() const; // fails unless the job runs or has finished
    int stop() const;

private:
    const std::string config_, title_, name_;
    const bool json_;
    local::LocalCluster keeper_;
};

} // namespace skua::cli
