// Vfs: the file system as a library. It holds what this client knows of inodes, and the changes that it has not committed yet.
//
//   Vfs vfs(client, front, options);  vfs.startBackground();
//   ... file.h, names.h, listing.h, attributes.h, xattrs.h by node; paths/paths.h by path ...
//   commitAll() of commit/leaving.h, then finish()
//
// Calls of this client see a change at once; other clients see it after close or sync (docs/internals/consistency.md). The
// library checks no permissions: that is the front end's job. A Vfs and its files belong to the thread of the client's clock, and
// between two awaits nothing else runs. The client and the front end outlive it.
#pragma once

#include "client/client.h"
#include "client/vfs/access_times.h"
#include "client/vfs/attributes.h"
#include "client/vfs/commit/closes.h"
#include "client/vfs/commit/commits.h"
#include "client/vfs/commit/directory_holds.h"
#include "client/vfs/commit/losses.h"
#include "client/vfs/commit/timed_commits.h"
#include "client/vfs/front.h"
#include "client/vfs/locks/closed_holders.h"
#include "client/vfs/names.h"
#include "client/vfs/options.h"
#include "client/vfs/small_files.h"
#include "client/vfs/space_account.h"

namespace skua::vfs {

class Vfs {
public:
    Vfs(client::Client& client, Front& front, Options options);
    ~Vfs();

    // Runs the task at once, up to its first wait. finish() waits for it.
    void start(Task<> task) { tasks_.spawn(std::move(task)); }
    // Programs such as df look at every file system of the machine, so these questions wait less than a second for the servers.
    Task<Result<>> askBriefly(client::SharedQuestion& shared, Task<Result<>> question) {
        return shared.ask(clock, tasks_, 700 * kMillisecond, std::move(question));
    }
    void startBackground(); // holds, watches, leases
    // Ends what still runs, then sets `done`. Servers that are away are not waited for.
    Task<> finish(std::shared_ptr<Event> done);
    Wall now() { return clock.wall(); }
    bool givesTimes() { return client.metadata.features.has(Feature::kGivenTimes); }

    Clock& clock;
    client::Client& client;
    Front& front;
    const Options options;
    std::map<InodeId, std::weak_ptr<LocksOfFile>> locksOfFiles; // outlives the nodes
    LockWaits lockWaits;
    std::set<u64> openFiles; // File::number()
    u64 lastFile = 0;
    Nodes nodes;
    Memory memory;
    SmallFiles smallFiles;
    Closes closes;
    Losses losses;
    AttributeCache attributes{*this};
    Names names{*this};
    Commits commits{*this, stop_};
    TimedCommits timedCommits{*this, stop_};
    AccessTimes accessTimes{*this, stop_};
    SpaceAccount space{*this, stop_};
    DirectoryHolds directoryHolds{*this};
    ClosedHolders closedHolders{*this};

private:
    Task<> keepSpaceKnown();
    Task<> learnLevel();
    void locksLost(const std::vector<InodeId>& inodes);

    TaskGroup tasks_;
    Event stop_;
};

} // namespace skua::vfs
