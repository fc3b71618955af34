// How a mount ends: what is not committed yet is, and what cannot be is named.
#include "fuse/leaving.h"

#include <algorithm>
#include <map>
#include "core/base/log.h"
#include "fuse/mount.h"

namespace skua::fuse {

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

bool due(const Node& node) {
    return !node.dropped && !node.nameless && (node.pending || node.anyDeferred() || (node.content && node.content->dirty()));
}
} // namespace

// Of files whose names are on one shard and whose bytes are told to another (mostly the same): who waits for a shard that is away
// takes no turn from those who need it not.
struct Mount::Turns {
    Semaphore small{kTogether}, large{kLarge};
};

Task<> Mount::commitInTurn(NodePtr node, Turns& turns) {
    auto first = turns.small.acquire();
    co_await first;
    const Policy policy = co_await policyFor(node);
    const bool large = node->content && node->content->dirty() && node->content->size() > client::inlineMost(policy);
    if (large) {
        turns.small.release();
        auto turn = turns.large.acquire();
        co_await turn;
    }
    auto committed = co_await publish(node);
    (large ? turns.large : turns.small).release();
    if (!committed) log::error("not committed path={} error={}", nodes.pathOf(node), committed.error().message());
    co_return Ok{};
}

Task<> Mount::commitAll(std::shared_ptr<Event> done) {
    client::Leases& leases = client.metadata.leases();
    leases.close();
    std::map<std::pair<ShardId, ShardId>, Turns> turns;
    for (bool again = true; again;) {
        again = false;
        TaskGroup all;
        for (const NodePtr& node : nodes.all()) {
            if (!due(*node) || node->failed.code != Code::Ok) continue;
            again = true;
            all.spawn(commitInTurn(node, turns[{node->dir.shard(), node->id.shard()}]));
        }
        (void)co_await all.all();
    }
    for (const u64 end = clock.now().value + kReturnWithin; leases.owes() || (leases.any() && clock.now().value < end);) {
        Sleep nap(clock, kLookAtLeases);
        co_await nap;
    }
    done->set();
    co_return Ok{};
}

// The next fsync() or close() of each file and directory that the decision names reports the error.
void Mount::decisionLost(const shard::Decision& decision, const Error& why) {
    const std::string path = pathOf(nodes, decision);
    log::error("a change is lost path={} error={}", path, why.message());
    losses.add(path);
    if (options.async_close) closes.failed(why);
    shard::eachInodeOf(decision, [&](InodeId inode) {
        if (const NodePtr node = nodes.find(inode)) {
            node->lostBytes = why;
            if (options.async_close && inode.isFile()) node->incomplete = why;
            node->cachedContent = ContentId();
        }
    });
}

bool Mount::anyDue() {
    const std::vector<NodePtr> all = nodes.all();
    return client.metadata.leases().owes() || std::ranges::any_of(all, [](const NodePtr& node) { return due(*node); });
}

std::string Mount::uncommitted() {
    Losses all = losses;
    client.metadata.leases().eachAcknowledged([&](const shard::Decision& decision) { all.add(pathOf(nodes, decision)); });
    for (const NodePtr& node : nodes.all())
        if (due(*node) && (node->failed.code == Code::Ok || !node->told)) all.add(nodes.pathOf(node));
    return all.sentence();
}

Task<> awaitClosedFiles(Mount& mount, std::shared_ptr<Event> done) {
    co_await mount.closes.earlier();
    std::vector<NodePtr> waiting = mount.nodes.all();
    std::erase_if(waiting, [](const NodePtr& node) { return !due(*node); });
    for (const NodePtr& node : waiting) {
        // A file counts as open until the commit of its RELEASE is over, and that commit holds the lock.
        auto turn = node->lock.acquire();
        co_await turn;
        const Locked locked(node);
        if (node->handles == 0 && node->failed.code == Code::Ok) (void)co_await mount.publishLocked(node);
    }
    client::Leases& leases = mount.client.metadata.leases();
    const ShardId first{}; // with durable=fsync, settle() waits for the other shards too
    while (leases.owes()) {
        const auto settled = co_await leases.settle(first);
        if (settled) break;
        Sleep nap(mount.clock, kSettleAgain);
        co_await nap;
    }
    done->set();
    co_return Ok{};
}

std::string lostSoFar(Mount& mount) {
    Losses all = mount.losses;
    for (const NodePtr& node : mount.nodes.all())
        if (due(*node) && node->failed.code != Code::Ok && !node->told) all.add(mount.nodes.pathOf(node));
    return all.sentence();
}

void Mount::tellWhoIsLeft() {
    constexpr int kSaid = 20;
    int open = 0;
    for (const NodePtr& node : nodes.all()) {
        if (node->handles == 0) continue;
        if (open++ < kSaid) log::warn("leaving while it is open path={} descriptors={}", nodes.pathOf(node), node->handles);
    }
    if (open > kSaid) log::warn("leaving while others are open files={}", open - kSaid);
    if (open == 0) log::warn("leaving users=some");
}

} // namespace skua::fuse
