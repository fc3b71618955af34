// FreeSpace: what df shows, after redundancy. Programs ask it of every mount of the machine, whether they use it or not. So while
// servers are away it answers within a second, with what was last known.
#pragma once

#include <sys/statvfs.h>
#include <map>
#include "core/async/sync.h"
#include "core/base/result.h"

namespace skua::vfs {

class Vfs;

// A question to the servers that several callers share.
struct Asked {
    Event done;
    Result<> result = Ok{};
    Monotonic since;
};
using AskedPtr = std::shared_ptr<Asked>;
// Starts `ask`, unless `slot` shows that it is running, and waits for it. After less than a second it returns Ok anyway.
Task<Result<>> heardSoon(Vfs& vfs, AskedPtr& slot, Task<Result<>> (*ask)(Vfs&));

class FreeSpace {
public:
    explicit FreeSpace(Vfs& vfs) : vfs_(vfs) {}
    // The sizes hold for the directory's scheme. With a quota, the file system is as large as the quota.
    Task<Result<struct statvfs>> in(InodeId dir);
    Task<Result<>> learn() { return heardSoon(vfs_, asked_, askServers); }

private:
    static Task<Result<>> askServers(Vfs& vfs);
    Task<> learnPolicy(InodeId dir, AskedPtr asked);

    Vfs& vfs_;
    AskedPtr asked_;
    std::map<InodeId, AskedPtr> quotaAsked_; // by directory
    std::optional<struct statvfs> known_;
};

} // namespace skua::vfs
