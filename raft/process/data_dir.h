// DataDir: the folder of a metadata process: FORMAT (kind, format, cluster, name, log id, heir), LOCK (the pid of
// who has it), log/ and rows/. A folder of another cluster or kind, or one in use, is refused with a message that names
// both. So is one whose format this build does not know (core/base/folder_format.h), and then nothing in it changes.
// The same holds if FORMAT does not match its checksum, or if rows/ is gone and the log cannot replace it.
#pragma once

#include <sys/types.h>
#include <atomic>
#include <functional>
#include <memory>
#include <mutex>
#include <string>
#include <utility>
#include <vector>
#include "core/base/config.h"
#include "core/base/result.h"
#include "core/cluster/registry_messages.h"

namespace skua::raft {

class DataDir {
public:
    // Makes it if it is new or empty. Holds the lock until it dies.
    static Result<DataDir> open(const std::string& path, const std::string& kind, const std::string& name, ClusterId cluster);
    DataDir(DataDir&& o) noexcept
        : path_(std::move(o.path_)),
          lock_(std::exchange(o.lock_, -1)),
          folder_(o.folder_),
          log_(o.log_),
          format_(o.format_.load()),
          hold_(o.hold_),
          heir_(o.heir_),
          changing_(std::move(o.changing_)) {}
    ~DataDir();

    const std::string& path() const { return path_; }
    // Why what this process writes is not in its folder any more: that was removed, emptied, moved or replaced. Empty: it is.
    std::string lost() const;
    std::string logPath() const { return path_ + "/log"; }
    std::string rowsPath() const { return path_ + "/rows"; }
    // The last cluster map, and one from which this registry is made (map_file.h).
    std::string mapPath() const { return path_ + "/map"; }
    std::string rebuildPath() const { return path_ + "/REBUILD"; }
    // Room that is given up where there is no other (room_watch.h).
    std::string reservePath() const { return path_ + "/reserve"; }
    u64 logId() const { return log_; }
    // Gives the FORMAT of an earlier release a checksum. Call it when the log has shown that logId() is right.
    Result<> addChecksum();
    u32 format() const { return format_; }
    // From now on only releases that know this level open the folder; durable when it returns. It never falls.
    Result<> raiseFormat(u32 level);
    // An administrator's word about the cluster's level, for the registry's next leader (registry/levels.h).
    const registry::Hold& hold() const { return hold_; }
    Result<> setHold(const registry::Hold& hold);
    // What is there is not to be relied on: this has a new store id, which promised nothing. `registry`: where it is known to be.
    Result<> giveUp(const std::vector<std::string>& registry);
    // Then it goes to suspect/ (what was there goes for good), and this folder is empty. Nobody may have its files open.
    // Whoever opens the folder does it first, where it was not done, or not to the end.
    Result<> setAside();
    // What was here is set aside: the cluster is there, whatever this folder has, and its registry was there.
    bool isHeir() const { return !heir_.empty(); }
    std::vector<std::string> registryOfOld() const { return splitList(heir_); }
    // By a human's word the next start goes on with what is left of a damaged log; until it has done so.
    Result<> mendLog(bool due);
    bool logIsToBeMended() const;
    std::string asidePath() const { return path_ + "/suspect"; }

private:
    DataDir(std::string path, int lock) : path_(std::move(path)), lock_(lock) {}
    void lockAgain(const std::string& path) const;
    // Replaces FORMAT, durably.
    Result<> change(const std::function<void(Config&)>& edit);
    std::string path_;
    int lock_;
    std::pair<dev_t, ino_t> folder_;
    u64 log_ = 0;
    std::atomic<u32> format_ = 0; // The ring's thread reads it while another one raises it.
    registry::Hold hold_;
    std::string heir_;
    // Of FORMAT: raiseFormat() and setHold() may run in another thread than the rest.
    std::unique_ptr<std::mutex> changing_ = std::make_unique<std::mutex>();
};

} // namespace skua::raft
