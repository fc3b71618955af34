// The policy of a directory, its quota, and writing the files below it anew as that policy says.
#pragma once

#include "client/tree/walk.h"

namespace skua::client {

struct DirectoryPolicy {
    InodeId dir;
    Policy own, resolved; // what is set on the directory, and what is in force there
};
Task<Result<DirectoryPolicy>> policyAt(Metadata& metadata, std::string path);

// Sets `own`, and gives the directories below what they now inherit. Returns how many directories were changed.
// With `with_files`, existing files count towards the quota of their directory from now on.
Task<Result<u64>> setPolicy(Metadata& metadata, InodeId dir, Policy own, bool with_files = false);

struct QuotaUse {
    u64 bytes = 0, entries = 0;
    u64 bytes_most = 0, entries_most = 0; // 0: unlimited
};
// `root` is Policy::quota_root.
Task<Result<QuotaUse>> quotaUse(Metadata& metadata, InodeId root);
// Whether a quota that is set now is enforced. This waits up to 20 seconds for a new cluster to reach its level.
Task<bool> shardsKnowQuotas(Client& client);

struct ApplyOptions {
    bool dry = false;        // only count the files
    bool full_speed = false; // otherwise the work takes about a quarter of the time
    bool purge = false;      // keep no past versions of the old copies
    // Both are required. They hear of what is left out, while the work goes on.
    std::function<void(const Error&)> failed;
    std::function<void(const std::string& path)> busy; // a file that another client kept writing to
};
struct Applied {
    u64 changed = 0, bytes = 0; // files that were written anew
    u64 failed = 0, busy = 0;   // files that were left out
    u64 unreadable = 0;         // directories
    u64 paused_ns = 0;
};
// Writes the files below the directory anew that a writer would store differently today. `seen` counts all files. It and
// `result` grow during the work, and are valid after an error. NoSpace ends the work. The references outlive the task.
Task<Result<>> applyPolicy(FileSystem& fs, std::string path, const ApplyOptions& options, Tally& seen, Applied& result);

} // namespace skua::client
