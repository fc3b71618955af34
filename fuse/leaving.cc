// How a mount ends: what is not committed yet is, and what cannot be is named.
#include <algorithm>
#include <map>
#include "core/base/log.h"
#include "fuse/mount.h"

namespace skua::fuse {

namespace {
constexpr u64 kTogether = 64; // commits at a time, of a shard, that need nothing else
constexpr u64 kLarge = 8;     // that write to disks: each may have a span in memory, and disks that are away hold them up
constexpr std::size_t kNamed = 5;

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
    done->set();
    co_return Ok{};
}

void Mount::lose(const NodePtr& node) {
    lost_++;
    if (lostNames_.size() < kNamed) lostNames_.push_back(nodes.pathOf(node));
}

bool Mount::anyDue() {
    const std::vector<NodePtr> all = nodes.all();
    return std::ranges::any_of(all, [](const NodePtr& node) { return due(*node); });
}

std::string Mount::uncommitted() {
    u64 files = lost_;
    std::vector<std::string> names = lostNames_;
    for (const NodePtr& node : nodes.all()) {
        if (!due(*node) || (node->failed.code != Code::Ok && node->told)) continue;
        files++;
        if (names.size() < kNamed) names.push_back(nodes.pathOf(node));
    }
    if (files == 0) return "";
    std::string text = std::to_string(files) + (files == 1 ? " file was" : " files were") + " not committed: ";
    for (std::size_t i = 0; i < names.size(); i++) text += (i == 0 ? "" : ", ") + names[i];
    if (files > names.size()) text += " and " + std::to_string(files - names.size()) + " more";
    for (char& c : text)
        if (static_cast<u8>(c) < ' ') c = '?'; // it is one line
    return text;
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
