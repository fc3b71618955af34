#include "fuse/caches.h"

#include <sys/stat.h>
#include "fuse/mount.h"

namespace skua::fuse {

namespace {
// Of directories and symlinks. open() checks only the last name of a path (names.h), so the kernel must ask for the others often,
// even if a watch has silently stopped.
constexpr double kPathTimeout = 0.1;
constexpr u64 kSizeSinksIn = 100 * kMillisecond;
constexpr u64 kBetweenFollows = 10 * kMillisecond;
constexpr std::size_t kMostToExpire = 1'000'000; // further names expire by themselves
} // namespace

u64 Caches::attributesLast(InodeId inode) const {
    const bool watched = mount_.client.metadata.watches().alive(inode.shard());
    return static_cast<u64>((watched ? mount_.options.watched_attr_timeout : mount_.options.attr_timeout) * kSecond);
}

// The kernel ignores a reply if an invalidation arrives while its request is under way, and a read() then goes on with the old
// size. So a new size is told without a timeout at first, which leaves nothing to invalidate until the kernel has taken it in.
double Caches::attributeTimeout(Node& node) {
    const u64 now = mount_.clock.now().value;
    if (node.resized) {
        if (node.sizeToldAt == 0) node.sizeToldAt = now;
        if (now < node.sizeToldAt + kSizeSinksIn) return 0;
        node.resized = false;
    }
    double seconds = node.pending || node.dropped ? mount_.options.attr_timeout : mount_.fresh(node);
    if (node.locks) seconds = std::min(seconds, mount_.options.attr_timeout); // GETATTR also checks that they still hold
    if (seconds > 0) node.cachedUntil = std::max(node.cachedUntil, now + static_cast<u64>((seconds + 1) * kSecond));
    return seconds;
}

double Caches::nameTimeout(const Node& node) const {
    const MountOptions& options = mount_.options;
    if (node.directory() || S_ISLNK(node.attributes.mode)) return std::min(options.entry_timeout, kPathTimeout);
    // Nodes remembers only a few names of a file with many links.
    const bool watched = expireNames && node.attributes.nlink == 1 && mount_.client.metadata.watches().alive(node.dir.shard());
    return watched ? options.watched_entry_timeout : options.entry_timeout;
}

void Caches::forgetAttributes(Node& node) {
    // The kernel may not have made the inode yet, unless it is open. Then the repeated notice has to try again.
    if (node.handles > 0) node.cachedUntil = 0;
    node.sizeToldAt = 0;
    // Its pages stay (a negative offset), so this waits for nobody.
    if (mount_.session) fuse_lowlevel_notify_inval_inode(mount_.session, node.ino, -1, 0);
}

void Caches::follow(const NodePtr& node) {
    if (node->editors == 0 || node->direct > 0 || node->pending || node->dropped || !mount_.dropPages) return;
    node->followAgain = true;
    if (node->following) return;
    node->following = std::make_shared<Event>();
    mount_.start(dropOldPages(node));
}

Task<> Caches::dropOldPages(NodePtr node) {
    const std::shared_ptr<Event> round = node->following;
    node->followAgain = false;
    const u64 changed = node->changed;
    const auto heard = co_await mount_.refreshNow(node);
    if (heard && node->changed != changed) node->followAgain = true; // the answer was ignored
    const Attributes now = node->attributes;
    if (node->cachedContent != now.content || node->cachedGeneration != now.generation) {
        const auto dropped = co_await mount_.dropPages(node->ino);
        if (dropped) node->cachedContent = now.content, node->cachedGeneration = now.generation;
    }
    node->following.reset();
    round->set();
    Sleep nap(mount_.clock, kBetweenFollows);
    co_await nap;
    if (node->followAgain) follow(node);
    co_return Ok{};
}

void Caches::drop(Node& node, bool has_no_xattrs) {
    node.heardAt = 0;
    if (!has_no_xattrs) node.bareUntil = 0;
    if (!has_no_xattrs || node.acls.any()) node.acls.until = 0;
    if (mount_.clock.now().value < node.cachedUntil) forgetAttributes(node);
    if (node.editors > 0 && !node.locks) follow(mount_.nodes.of(node.ino)); // a lock drops old pages by itself
}

void Caches::changed(const shard::Notice& notice) {
    lastNotice_[notice.inode.shard()] = mount_.nodes.tick();
    if (notice.kind != shard::NoticeKind::kName) {
        mount_.client.metadata.doubtPolicyOf(notice.inode);
        if (const NodePtr node = mount_.nodes.find(notice.inode)) drop(*node, notice.kind == shard::NoticeKind::kBareInode);
        return;
    }
    const NodePtr known = mount_.nodes.hinted(notice.inode, notice.name);
    if (mount_.options.negative_timeout > 0 || (known && known->id != notice.target)) expire({notice.inode, notice.name});
}

void Caches::missed(ShardId shard) {
    lastNotice_[shard] = mount_.nodes.tick();
    const u64 now = mount_.clock.now().value;
    for (const NodePtr& node : mount_.nodes.all()) {
        if (node->id.shard() == shard) drop(*node, false);
        for (const Node::Used& used : node->used)
            if (used.name.dir.shard() == shard && now < used.until) expire(used.name);
    }
}

u64 Caches::lastNotice(ShardId shard) const {
    const auto found = lastNotice_.find(shard);
    return found == lastNotice_.end() ? 0 : found->second;
}

void Caches::expire(const Name& name) {
    if (!expireNames || toExpire_.size() >= kMostToExpire) return;
    toExpire_.emplace(Nodes::inoOf(name.dir), name.name);
    if (!std::exchange(telling_, true)) mount_.start(tellKernel());
}

Task<> Caches::tellKernel() {
    while (!toExpire_.empty()) {
        const KernelNames names = std::exchange(toExpire_, {});
        co_await expireNames(names);
    }
    telling_ = false;
    co_return Ok{};
}

} // namespace skua::fuse
