// LocalCluster: the folder D of a cluster on this machine and its processes (docs/using/local-cluster.md).
//
//   D/skua.conf   D/cluster.key   D/local.key   D/LOCK           D/run/NAME.pid, .addr, .cmd, .lock, .retired
//   D/logs/NAME.log               D/NAME/ the data of a process
//
// A pid file says which process it is, not only its pid (process_life.h), so that another program is never taken for it, nor
// killed. One that is ending does not run, and another is started only when it is gone; while NAME.lock is held nobody else
// starts NAME. Blocking calls; the object itself has no state but the path.
#pragma once

#include <optional>
#include <string>
#include <vector>
#include "client/admin/sentences.h"
#include "client/host/programs.h"
#include "client/local/process_life.h"
#include "core/base/config.h"
#include "core/base/result.h"

namespace skua::local {

using admin::explained;
using admin::Tell;
using admin::wholeError;

inline constexpr u64 kSignalMs = 10'000; // until a process has ended after a signal
inline constexpr u64 kCommitMs = 90'000; // until a driver has committed what it has, and ended
inline constexpr const char* kGateway = "s3-0";
inline bool isMount(const std::string& name) { return name.starts_with("mount"); }

struct LocalProcess {
    std::string name;
    host::Command command;
};

struct Started {
    int pid = 0;
    bool already = false; // it ran before
};

class LocalCluster {
public:
    explicit LocalCluster(std::string dir) : dir_(std::move(dir)) {}
    static LocalCluster of(const std::string& config); // the folder of this configuration file

    const std::string& dir() const { return dir_; }
    std::string path(const std::string& below) const { return dir_ + "/" + below; }
    std::string runPath(const std::string& name, const std::string& ending) const { return path("run/" + name + ending); }
    std::string configPath() const { return path("skua.conf"); }
    bool exists() const; // it has a skua.conf

    // One `up` or `down` at a time; Busy names the holder's pid. Until the process ends.
    Result<> lock() const;
    // Starts it detached, its output in D/logs/NAME.log; remembers the command for `start`. Unless it runs.
    Result<> start(const LocalProcess& process) const;
    Result<host::Command> commandOf(const std::string& name) const;
    std::string optionOf(const std::string& name, const std::string& flag) const; // in its command; may be empty
    Result<> rememberCommand(const LocalProcess& process) const;                  // for `start`
    Result<> makeOwnFolders() const;                                              // run/ and logs/, for the owner only
    void remember(const std::string& name, int pid) const;                        // writes the pid file of a running process
    // Of the very process that was started.
    Life life(const std::string& name) const { return lifeOf(markOf(name)); }
    std::optional<int> running(const std::string& name) const; // its pid, if it runs and is not ending
    bool gone(const std::string& name) const { return life(name) == Life::kGone; }
    std::optional<int> pidOf(const std::string& name) const;                    // unless it is gone
    int recordedPid(const std::string& name) const { return markOf(name).pid; } // also if it is gone; 0: there is none
    std::vector<std::string> names() const;                                     // all that were ever started, sorted
    Result<> signal(const std::string& name, int number) const;                 // also to one that is ending
    void forget(const std::string& name) const;                                 // its pid file
    void remove(const std::string& name) const; // all about it: it is no process of this cluster any more
    // Its disk was removed from the cluster: `up` does not make or start it again.
    Result<> retire(const std::string& name) const;
    bool retired(const std::string& name) const;
    std::string logPath(const std::string& name) const { return path("logs/" + name + ".log"); }
    std::string addressPath(const std::string& name) const { return runPath(name, ".addr"); }
    std::string registryAddresses() const;              // as skua.conf lists them
    std::string address(const std::string& name) const; // where it listens, or did; may be empty
    std::string lastLogLine(const std::string& name) const;
    // A process for serve(), with this cluster's configuration, a log, a free port and further options.
    LocalProcess daemon(const std::string& name, const std::string& program, const host::Command& options) const;
    // Starts a daemon that has --listen and --address-file, and waits until it listens: at its old port if that
    // is free. One that runs is watched for watch_ms: if it ends meanwhile it is started. The registry's address is
    // written to skua.conf. The Error has the last line of its log.
    Result<Started> serve(LocalProcess process, u64 watch_ms = 0) const;
    // After its start. The Error says why it has ended, and what to do.
    Result<Started> stillRuns(const std::string& name) const;
    // Moves the folder of one that does not run out of the way, beside what was put there before: a human throws it away. Where
    // it is now; empty: there was none.
    Result<std::string> setAside(const LocalProcess& process) const;
    bool waitGone(const std::string& name, u64 limit_ms) const;
    // Waits for one that is ending. Busy, with what to do, if it does not end, or if somebody who is not remembered
    // here holds the folder of its command.
    Result<> mayStart(const LocalProcess& process) const;
    Result<> configure(const std::string& key, const std::string& value) const; // a line of skua.conf
    Result<> writeConfig(const Config& config) const;                           // all of it; who may read it stays

private:
    ProcessMark markOf(const std::string& name) const;
    std::string dir_;
};

// The value of an option; empty: it is not there.
std::string valueAfter(const host::Command& command, const std::string& flag);
// By the last line of its log: a metadata server whose copies were given up by recover-group. It ends whenever it is started.
bool wasLockedOut(const std::string& last_log_line);

} // namespace skua::local
