// Mount: a file system (client/vfs/vfs.h) under a kernel. It runs the kernel's requests, and tells the kernel what has changed.
//
// One thread, that of the clock: requests (requests/*.cc, one file each) are coroutines on it, and between two awaits nothing
// else runs. A Session is made with the mount as `user`.
#pragma once

#include "client/vfs/vfs.h"
#include "fuse/cache/caches.h"
#include "fuse/cache/directory_checks.h"
#include "fuse/cache/node_limit.h"
#include "fuse/cache/notifier.h"
#include "fuse/cache/sizes.h"
#include "fuse/cache/unlocking.h"
#include "fuse/kernel/callers.h"
#include "fuse/kernel/request.h"
#include "fuse/options.h"
#include "fuse/requests/handles.h"

namespace skua::fuse {

class Mount final : vfs::Front {
public:
    Mount(client::Client& client, MountOptions options);
    static Mount& of(fuse_req_t req) { return *static_cast<Mount*>(fuse_req_userdata(req)); }
    void start(Task<> task) { vfs.start(std::move(task)); }
    void startBackground();
    fuse_entry_param entryOf(Node& node);

    Clock& clock;
    client::Client& client;
    const MountOptions options;
    Interrupts interrupts{*this}; // outlives the requests, which are tasks of `vfs`
    vfs::Vfs vfs{client, *this, options};
    Nodes& nodes = vfs.nodes;
    Notifier* notifier = nullptr; // null without a kernel
    bool directIo = false;        // the kernel can map files that are open so
    u32 askingForLocks = 0;       // requests that are not answered yet, including those that wait
    Repeats repeats{clock}, linkRepeats{clock};
    Caches caches{*this};
    Sizes sizes{*this};
    DirectoryChecks directoryChecks{*this};
    NodeLimit nodeLimit{*this};
    OpenFiles openFiles;
    Unlocking unlocking{*this};

private:
    NodePtr newNode() override { return std::make_shared<KernelNode>(); }
    void attributesChanged(Node& node) override { caches.forgetAttributes(node); }
    void sizeChanged(Node& node) override { kernel(node).resize(); }
    void bytesChanged(Node& node) override { kernel(node).cachedContent = ContentId(); }
    void changesDiscarded(const NodePtr& node) override;
    void committedWhole(Node& node) override;
    void committedEdit(const NodePtr& node, const Attributes& before) override;
    bool opened(Node& node, bool anew, bool differs) override;
    void changedElsewhere(Node& node) override { caches.changed(node); }
    void nameChanged(const Name& name, InodeId target) override { caches.changed(name, target); }
    void namesChanged(ShardId shard) override { caches.missed(shard); }
    void stillOpen(std::vector<NodePtr> open) override { start(caches.followAll(std::move(open))); }
    Task<Result<>> locked(NodePtr node, Attributes now, bool everything) override;
    Task<> beforeUnlock(NodePtr node, LockKind kind, vfs::LockCaller caller, bool whole) override {
        return unlocking.prepare(std::move(node), kind, {{caller.pid, caller.opener}, whole});
    }
    Task<bool> stillClosing(std::shared_ptr<vfs::LocksOfFile> locks) override { return unlocking.stillClosing(std::move(locks)); }
    bool sameProcess(pid_t a, pid_t b) override { return callers::sameGroup(a, b); }
    bool inGroup(pid_t pid, gid_t group) override { return callers::inGroup(pid, group); }
    Remover remover(client::Client& client, pid_t pid) override;

    Task<> dropPagesOf(u64 ino);

    callers::Process lastRemover_;
    Monotonic removerSeenAt_;
};

template <class... Parameters>
Task<> answerWith(Request request, Task<Result<>> (*handler)(Mount&, Request&, Parameters...), Parameters... arguments) {
    Task<Result<>> task = handler(request.mount, request, std::move(arguments)...);
    const Result<> done = co_await std::move(task);
    if (done) request.ok();
    else request.fail(done.error());
}

// Runs the handler of a request at once, up to its first wait. Unless the handler has answered, its result is the answer.
template <class... Parameters>
void serve(fuse_req_t req, Task<Result<>> (*handler)(Mount&, Request&, Parameters...),
           std::type_identity_t<Parameters>... arguments) {
    Mount& mount = Mount::of(req);
    mount.start(answerWith<Parameters...>(Request(mount, req), handler, std::move(arguments)...));
}

} // namespace skua::fuse
