// Names: requests on an inode do not say by which name the kernel found it, and the kernel uses the names that it
// knows for a while (caches.h) without asking. Meanwhile another client may have removed, replaced or
// renamed the file: what is written then belongs to the file that has the name now.
//
// So whoever opens or changes a file by its path has the names checked by which the kernel may have found it.
// Stale (ESTALE) makes the kernel look the whole path up again and repeat the request, once. The repeated request
// is not refused again: its path was just looked up, or leads through a descriptor (/proc/self/fd/3) and names nothing.
#pragma once

#include <sys/types.h>
#include <map>
#include "fuse/nodes.h"

namespace skua::fuse {

class Mount;

// Threads whose request was refused, and whose next one repeats it.
class Repeats {
public:
    explicit Repeats(Clock& clock) : clock_(clock) {}
    // A refusal whose repetition never arrives must not count for a request with another `target`.
    void refused(pid_t caller, std::string target = {});
    bool take(pid_t caller, const std::string& target = {}); // this is the repeated one

private:
    Clock& clock_;
    std::map<std::pair<pid_t, std::string>, u64> until_;
};

// For a change by path. Stale: the kernel must look again.
Task<Result<>> checkNames(Mount& mount, NodePtr node, pid_t caller);
// The same for link(). Before the kernel repeats it, it looks up the new name and finds nothing, which ends other repeats.
Task<Result<>> checkNamesToLink(Mount& mount, NodePtr node, pid_t caller, std::string new_name);
// For changes that look alike by path and by descriptor (chmod and fchmod), of which the kernel repeats only the former: a
// process that has the file open means that file.
Task<Result<>> checkNamesUnlessOpen(Mount& mount, NodePtr node, pid_t caller);
// The file as it is now, for an open().
Task<Result<shard::Open::Reply>> openByName(Mount& mount, NodePtr node, pid_t caller);

} // namespace skua::fuse
