#include "client/vfs/vfs.h"

#include "client/vfs/commit/leaving.h"

namespace skua::vfs {

namespace {

constexpr u64 kAccessTimesGrace = 2 * kSecond; // in the end
constexpr u64 kSpaceEvery = kMinute;

} // namespace

Vfs::Vfs(client::Client& c, Front& f, Options o)
    : clock(c.clock),
      client(c),
      front(f),
      options(o),
      nodes(clock, front, static_cast<u64>(options.watched_entry_timeout * kSecond),
            options.root.none() ? client.metadata.root() : options.root),
      memory(options.dirty_mib << 20) {
    client.metadata.locks.setTold([this](const std::vector<InodeId>& inodes) { locksLost(inodes); });
}

Vfs::~Vfs() {
    client.metadata.locks.setTold({});
    client.metadata.locks.setLeaseEnds({});
    directoryHolds.stop();
}

void Vfs::startBackground() {
    client.metadata.watches.start({[this](const shard::Notice& notice) { attributes.noticed(notice); },
                                   [this](ShardId shard) { attributes.missed(shard); },
                                   [this](InodeId inode, u64 question) { closedHolders.asked(inode, question); }});
    if (options.leases)
        client.metadata.leases.start(
            options.async_close ? client::Commit::kLater : client::Commit::kNow,
            [this](const shard::Decision& decision, const Error& why) { decisionLost(*this, decision, why); },
            // If programs wait for every commit, a lease saves too little to be worth the wait of others when this client fails.
            [this] { return options.async_close && client.metadata.features.has(Feature::kTakenLeases); });
    tasks_.spawn(learnLevel());
    tasks_.spawn(commits.renewHolds());
    tasks_.spawn(keepSpaceKnown());
}

// The first file and the first mkdir should know the level already, also soon after it has risen.
Task<> Vfs::learnLevel() {
    constexpr int kEagerLooks = 60;
    for (int look = 0; !stop_.isSet() && !client.metadata.features.hasAll(); look += look < kEagerLooks) {
        auto next = stop_.wait(clock, look < kEagerLooks ? kSecond : kSpaceEvery);
        (void)co_await next;
    }
}

// So that what df shows while servers are away is not much older.
Task<> Vfs::keepSpaceKnown() {
    for (bool stopped = false; !stopped;) {
        (void)co_await space.learn();
        auto next = stop_.wait(clock, kSpaceEvery);
        stopped = co_await next;
    }
}

Task<> Vfs::finish(std::shared_ptr<Event> done) {
    stop_.set();
    client.metadata.locks.setLeaseEnds({});
    client.folds.stop();
    space.close();
    auto told = accessTimes.done().wait(clock, kAccessTimesGrace);
    (void)co_await told;
    // What still asks does so for callers that have gone, or lets go of something: once more, and no longer.
    client.metadata.watches.stop();
    client.metadata.leases.stop();
    client.metadata.caller.end();
    client.services.end();
    (void)co_await tasks_.all();
    done->set();
}

void Vfs::locksLost(const std::vector<InodeId>& inodes) {
    std::set<InodeId> written;
    for (const NodePtr& node : nodes.all())
        if (node->dirty()) written.insert(node->id);
    // What was written under them is refused when it is committed (publishLocked).
    for (const InodeId inode : inodes)
        if (!written.contains(inode)) client.metadata.locks.gaveUp(inode);
}

} // namespace skua::vfs
