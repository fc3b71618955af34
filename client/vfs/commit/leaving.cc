// How a file system ends: what is not committed yet is, and what cannot be is named.
#include "client/vfs/commit/leaving.h"

#include <algorithm>
#include <map>
#include "client/vfs/vfs.h"
#include "core/base/log.h"

namespace skua::vfs {

namespace {
constexpr u64 kTogether = 64; // commits at a time, of a shard, that need nothing else
constexpr u64 kLarge = 8;     // that write to disks: each may have a span in memory, and disks that are away hold them up
constexpr u64 kReturnWithin = 2 * kSecond; // otherwise the leases expire
constexpr u64 kLookAtLeases = 2 * kMillisecond;
constexpr u64 kSettleAgain = 100 * kMillisecond;

std::string pathOf(Nodes& nodes, const shard::Decision& decision) {
    return std::visit(
        [&](const auto& op) -> std::string {
            if constexpr (requires { op.name; }) return nodes.pathOf(op.dir, op.name);
            if constexpr (requires { op.to_name; }) return nodes.pathOf(op.to_dir, op.to_name);
            if constexpr (requires { op.inode; })
                if (const NodePtr node = nodes.find(op.inode)) return nodes.pathOf(node);
            return "(a file whose name is not known)";
        },
        decision.action);
}

// Of files whose names are on one shard and whose bytes are told to another (mostly the same): who waits for a shard that is away
// takes no turn from those who need it not.
struct Turns {
    Semaphore small{kTogether}, large{kLarge};
};

Task<> commitInTurn(Vfs& vfs, NodePtr node, Turns& turns) {
    auto first = turns.small.acquire();
    co_await first;
    const Policy policy = co_await vfs.commits.policyFor(node);
    const bool large = node->dirty() && node->content->size() > client::inlineMost(policy);
    if (large) {
        turns.small.release();
        auto turn = turns.large.acquire();
        co_await turn;
    }
    auto committed = co_await vfs.commits.publish(node);
    (large ? turns.large : turns.small).release();
    if (!committed) log::error("not committed path={} error={}", vfs.nodes.pathOf(node), committed.error().message());
}

} // namespace

Task<> commitAll(Vfs& vfs, std::shared_ptr<Event> done) {
    client::Leases& leases = vfs.client.metadata.leases;
    leases.close();
    std::map<std::pair<ShardId, ShardId>, Turns> turns;
    for (bool again = true; again;) {
        again = false;
        TaskGroup all;
        for (const NodePtr& node : vfs.nodes.all()) {
            if (!node->uncommitted() || node->errors.failed()) continue;
            again = true;
            all.spawn(commitInTurn(vfs, node, turns[{node->dir.shard(), node->id.shard()}]));
        }
        (void)co_await all.all();
    }
    for (const u64 end = vfs.clock.now().value + kReturnWithin; leases.owes() || (leases.any() && vfs.clock.now().value < end);) {
        co_await sleepFor(vfs.clock, kLookAtLeases);
    }
    done->set();
}

// The next fsync() or close() of each file and directory that the decision names reports the error.
void decisionLost(Vfs& vfs, const shard::Decision& decision, const Error& why) {
    const std::string path = pathOf(vfs.nodes, decision);
    log::error("a change is lost path={} error={}", path, why.message());
    vfs.losses.add(path);
    if (vfs.options.async_close) vfs.closes.failed(why);
    shard::eachInodeOf(decision, [&](InodeId inode) {
        if (const NodePtr node = vfs.nodes.find(inode)) {
            node->errors.lose(why);
            if (vfs.options.async_close && inode.isFile()) node->errors.leftIncomplete(why);
            vfs.front.bytesChanged(*node);
        }
    });
}

bool anyDue(Vfs& vfs) {
    const std::vector<NodePtr> all = vfs.nodes.all();
    return vfs.client.metadata.leases.owes() || std::ranges::any_of(all, [](const NodePtr& node) { return node->uncommitted(); });
}

std::string uncommitted(Vfs& vfs) {
    Losses all = vfs.losses;
    vfs.client.metadata.leases.eachAcknowledged([&](const shard::Decision& decision) { all.add(pathOf(vfs.nodes, decision)); });
    for (const NodePtr& node : vfs.nodes.all())
        if (node->uncommitted() && (!node->errors.failed() || !node->errors.told())) all.add(vfs.nodes.pathOf(node));
    return all.sentence();
}

Task<> awaitClosedFiles(Vfs& vfs, std::shared_ptr<Event> done) {
    co_await vfs.closes.earlier();
    std::vector<NodePtr> waiting = vfs.nodes.all();
    std::erase_if(waiting, [](const NodePtr& node) { return !node->uncommitted(); });
    for (const NodePtr& node : waiting) {
        // A file counts as open until the commit of its RELEASE is over, and that commit holds the lock.
        Locked locked = co_await lock(node);
        if (node->uses.handles() == 0 && !node->errors.failed()) (void)co_await vfs.commits.publishLocked(node);
    }
    client::Leases& leases = vfs.client.metadata.leases;
    const ShardId first{}; // with durable=fsync, settle() waits for the other shards too
    while (leases.owes()) {
        const auto settled = co_await leases.settle(first);
        if (settled) break;
        co_await sleepFor(vfs.clock, kSettleAgain);
    }
    done->set();
}

std::string lostSoFar(Vfs& vfs) {
    Losses all = vfs.losses;
    for (const NodePtr& node : vfs.nodes.all())
        if (node->uncommitted() && node->errors.failed() && !node->errors.told()) all.add(vfs.nodes.pathOf(node));
    return all.sentence();
}

void tellWhoIsLeft(Vfs& vfs) {
    constexpr int kSaid = 20;
    int open = 0;
    for (const NodePtr& node : vfs.nodes.all()) {
        if (node->uses.handles() == 0) continue;
        if (open++ < kSaid)
            log::warn("leaving while it is open path={} descriptors={}", vfs.nodes.pathOf(node), node->uses.handles());
    }
    if (open > kSaid) log::warn("leaving while others are open files={}", open - kSaid);
    if (open == 0) log::warn("leaving users=some");
}

} // namespace skua::vfs
