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
#include "fuse/cache/kernel_node.h"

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

// A call whose node the kernel has found.
class KernelCall : public vfs::Call {
public:
    KernelCall(Mount& mount, vfs::Caller caller) : Call(caller), mount(mount) {}
    bool cachesNames() const override { return true; }
    bool repeated(const std::string& target) override { return repeatsOf(target).take(pid(), target); }
    void refusedAsStale(std::string target) override { repeatsOf(target).refused(pid(), target); }
    bool hasOpen(const Node& node) const override;

    Mount& mount;

private:
    Repeats& repeatsOf(const std::string& target);
};

} // namespace skua::fuse
