// Mount: the state of a mounted file system, and what its requests have in common.
//
// One thread, that of the clock: requests (requests/*.cc, one file each) are coroutines on it, and between
// two awaits nothing else runs. Starts with Mount(...), then a Session is made with it as `user`; ends with
// commitAll() and finish().
#pragma once

#include <sys/statvfs.h>
#include <functional>
#include "client/client.h"
#include "fuse/access_times.h"
#include "fuse/allowance.h"
#include "fuse/cache/caches.h"
#include "fuse/cache/directory_checks.h"
#include "fuse/cache/names.h"
#include "fuse/cache/unlocking.h"
#include "fuse/closed_holders.h"
#include "fuse/closes.h"
#include "fuse/directory_holds.h"
#include "fuse/kernel/request.h"
#include "fuse/locks.h"
#include "fuse/losses.h"
#include "fuse/memory.h"
#include "fuse/nodes.h"
#include "fuse/options.h"
#include "fuse/permissions.h"
#include "fuse/requests/handles.h"

namespace skua::fuse {

class Mount {
public:
    Mount(Clock& clock, client::Client& client, MountOptions options);
    ~Mount();
    static Mount& of(fuse_req_t req) { return *static_cast<Mount*>(fuse_req_userdata(req)); }

    // A request's coroutine; runs at once, up to its first wait.
    void start(Task<> task) { tasks_.spawn(std::move(task)); }
    void startBackground(); // holds, watches, leases
    // --- leaving (leaving.cc) ---------------------------------------------------------------------------------
    // Commits everything, several files at a time, then sets `done`; what fails is logged.
    Task<> commitAll(std::shared_ptr<Event> done);
    // "3 files were not committed: /a, /b, /c", of those whose programs have not heard it; empty: there are none.
    std::string uncommitted();
    bool anyDue(); // something is to be committed
    // Leaving: says in the log what is still open; whoever goes on using it hears an error from now on.
    void tellWhoIsLeft();
    // After the session, all being committed: ends what still runs, then sets `done`. Servers that are away are not waited for.
    Task<> finish(std::shared_ptr<Event> done);

    // --- answering ---------------------------------------------------------------------------------------
    Wall now() { return clock.wall(); }
    struct stat statOf(const Node& node);
    struct stat statOf(InodeId inode, const Attributes& attributes);
    fuse_entry_param entryOf(Node& node);
    // The kernel did not take an entry: one lookup less.
    void untake(const NodePtr& node) { nodes.forget(node->ino, 1); }
    void interrupted(std::shared_ptr<Request::InFlight> flight);

    // --- what programs ask of every mount, whether they use it or not -------------------------------------
    // One task at a time asks the servers; who wants to know waits for it, but less than a second: where they are away, what was
    // heard last will do, and it is Ok.
    struct Asked {
        Event done;
        Result<> result = Ok{};
        Monotonic since;
    };
    using AskedPtr = std::shared_ptr<Asked>;
    Task<Result<>> heardSoon(AskedPtr& asked, Task<Result<>> (*ask)(Mount&));
    Task<Result<>> waitBriefly(AskedPtr asked);
    static Task<Result<>> learnSpace(Mount& mount);
    AskedPtr spaceAsked, rootAsked;
    std::map<InodeId, AskedPtr> quotaAsked; // by directory
    struct statvfs space{};
    bool spaceKnown = false;

    // --- attributes and names ------------------------------------------------------------------------------
    // What the servers say now, or ours.
    Task<Result<>> refresh(NodePtr node);
    Task<Result<>> refreshNow(NodePtr node); // however fresh they are
    void changed(const NodePtr& node) {
        changedHere(node);
        node->heardAt = 0;
    }
    void changedDir(InodeId dir);
    // Of what the servers hear with the next commit only: what they said before still holds.
    void changedHere(const NodePtr& node) { node->changed = nodes.tick(); }
    // `dir` has one name more or less since `when`, by one operation of its shard: it knows nothing newer of the times.
    void newIn(InodeId dir, Wall when);
    void heardNow(const NodePtr& node, const Attributes& attributes);
    // With the node's lock: changes them here, if they go with its commit, else at the servers.
    Task<Result<>> setAttributes(NodePtr node, shard::SetAttr set);
    // How long, in seconds, its attributes may still be taken for the servers': what the kernel asks again because
    // of its own changes is answered from here, as it would have from its cache. 0: they must be asked.
    double fresh(const Node& node);
    // A new name that the servers made; counts as looked up.
    NodePtr made(InodeId dir, const std::string& name, const Attributes& attributes, bool has_acls);
    // A name that only this mount sees; counts as looked up. `truncating`: should the name turn out to be taken.
    Task<Result<NodePtr>> makeOurs(NodePtr dir, std::string name, u32 mode, client::Owner owner, bool truncating);
    // O_TMPFILE. It is forgotten with its last close() unless giveName() makes it everybody's, whole; Exists: the name is taken.
    Task<Result<NodePtr>> makeNameless(NodePtr dir, u32 mode, client::Owner owner);
    Task<Result<>> giveName(NodePtr node, InodeId dir, std::string name);
    // An empty file, exclusively: Exists if the name is taken.
    Task<Result<Attributes>> makeEmpty(InodeId dir, std::string name, Inherited is, client::Commit when);
    // A name is gone (unlink, or replaced by a rename).
    void removed(const NodePtr& node);
    // Our name `node`, locked, is nobody's any more.
    void drop(const NodePtr& node);

    // --- contents (publish.cc) --------------------------------------------------------------------------------
    Task<Policy> policyFor(NodePtr node);
    Content& contentOf(const NodePtr& node);
    // With the lock. Afterwards everybody sees what was written; the error also stays in node->failed.
    Task<Result<>> publishLocked(NodePtr node);
    Task<Result<>> publish(NodePtr node); // after files that were closed earlier
    // The same, and it waits for what was decided under leases (client/meta/leases.h), which publish() may leave for later.
    Task<Result<>> makeDurable(NodePtr node);
    // Chooses the ctime that the next commit gives the file, and shows it from now on.
    void fixChangeTime(Node& node);
    // The same for what is pending in a directory; the first error.
    Task<Result<>> publishNames(InodeId dir);
    // NoSpace: what the file would be after a write of so many bytes has no room on the disks, as far as is known.
    Task<Result<>> room(NodePtr node, u64 size);
    // After a write: sends what can be sent, and waits if too much is unsent.
    Task<> pour(NodePtr node);
    // Nobody has it open, and what it has is committed or wanted by nobody.
    void forgetContent(const NodePtr& node);
    // A handle of the node is closed; `commit`: what it may have written is committed, else forgotten with it.
    Task<> closed(NodePtr node, bool commit);

    // What others have written is seen from now on, also in pages that the kernel has: a program has just got a lock.
    Task<Result<>> seeUnderLock(NodePtr node, Attributes now);
    // Changes that could not be committed before their lock was released are nobody's.
    Task<> giveUp(NodePtr node, Error why);
    void locksLost(const std::vector<InodeId>& inodes);

    Clock& clock;
    client::Client& client;
    const MountOptions options;
    std::map<InodeId, std::weak_ptr<LocksOfFile>> locksOfFiles; // outlives the nodes
    std::function<Task<Result<>>(u64 ino)> dropPages;           // lets the kernel forget what it has of a file; may be null
    u64 handles = 0;                                            // numbers given
    Nodes nodes;
    Repeats repeats, linkRepeats;
    Memory memory;
    fuse_session* session = nullptr; // once mounted
    bool directIo = false;           // the kernel can map files that are open so
    Closes closes;
    Caches caches{*this};
    Losses losses;
    AccessTimes accessTimes{*this, stop_};
    Allowance allowance{*this, stop_};
    DirectoryChecks directoryChecks{*this};
    DirectoryHolds directoryHolds{*this};
    LockWaits lockWaits;
    OpenFiles openFiles;
    Unlocking unlocking{*this};
    ClosedHolders closedHolders{*this};

private:
    Task<Result<>> commitFresh(NodePtr node);
    Task<Result<>> commitExisting(NodePtr node);
    Task<Result<>> commitAttributes(NodePtr node);
    void committed(const NodePtr& node, const Attributes& now);
    Task<Result<>> commitInline(NodePtr node, Policy policy);
    Task<Result<>> commitWhole(NodePtr node, Policy policy, bool unconditionally);
    Task<Result<>> prepareStream(NodePtr node);
    bool beginAnew(const NodePtr& node, Code refusal, int attempt);
    Task<Result<>> moveToNewHome(NodePtr node);
    void renewIds(const NodePtr& node, ShardId shard);
    static Task<> feed(std::shared_ptr<Content> content, std::shared_ptr<Stream> stream);
    void giveBack(Content& content); // what was stored in vain
    static Task<> askOnce(Mount& mount, AskedPtr& slot, AskedPtr asked, Task<Result<>> (*ask)(Mount&));
    Task<> keepSpaceKnown();
    Task<> learnLevel();
    bool givesTimes() { return client.metadata.spread().hasLevel(shard::kGivenTimesLevel); }
    static Task<Result<>> refreshRoot(Mount& mount);
    Task<Result<bool>> arrivedUnheard(NodePtr node);
    Task<> watchInterrupted();
    Task<> renewHolds();
    Task<> holdAll(std::vector<NodePtr> open); // of one shard
    struct Turns;
    Task<> commitInTurn(NodePtr node, Turns& turns);
    void decisionLost(const shard::Decision& decision, const Error& why);
    void discard(const NodePtr& node, const Error& why);
    Task<> dropPagesOf(u64 ino);

    TaskGroup tasks_;
    std::vector<std::shared_ptr<Request::InFlight>> interrupted_;
    std::map<u64, std::weak_ptr<Node>> withContent_; // by the kernel's number; these are few among all nodes
    bool watching_ = false;
    Event stop_;
};

} // namespace skua::fuse
