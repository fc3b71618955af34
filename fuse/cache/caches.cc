#include "fuse/cache/caches.h"

#include <sys/stat.h>
#include <algorithm>
#include "core/base/log.h"
#include "fuse/kernel/callers.h"
#include "fuse/mount.h"
#include "fuse/snapshot_access.h"

namespace skua::fuse {

namespace {
// Of directories and symlinks. open() checks only the last name of a path (names.h), so the kernel must ask for the others often,
// even if a watch has silently stopped. A shard leases a directory only after others have left it alone for two seconds.
constexpr double kPathTimeout = 0.1, kWatchedPathTimeout = 1;
constexpr u64 kSizeSinksIn = 100 * kMillisecond;
constexpr u64 kBetweenFollows = 10 * kMillisecond;
constexpr std::size_t kMostToExpire = 1'000'000; // further names expire by themselves
constexpr u64 kKernelFollowsWithin = 10 * kSecond;
constexpr std::size_t kFollowedAtOnce = 1024;

bool showsOther(const Node& node, const Attributes& now) { return !kernel(node).shows(now); }
} // namespace

// The kernel ignores a reply if an invalidation arrives while its request is under way, and a read() then goes on with the old
// size. So a new size is told without a timeout at first, which leaves nothing to invalidate until the kernel has taken it in.
double Caches::attributeTimeout(Node& node) {
    const u64 now = mount_.clock.now().value;
    if (checksCallers(node) || Sizes::behind(node)) return 0;
    // The kernel keeps ACLs until it has to ask for the attributes. A lookup of a new name would put that off again and again.
    if (kernel(node).aclsOf.value_or(node.ctime()) != node.ctime()) return 0;
    if (kernel(node).resized) {
        if (kernel(node).sizeToldAt == 0) kernel(node).sizeToldAt = now;
        if (now < kernel(node).sizeToldAt + kSizeSinksIn) return 0;
        kernel(node).resized = false;
    }
    double seconds = node.oursAlone() ? mount_.options.attr_timeout : mount_.vfs.attributes.fresh(node);
    if (node.locks) seconds = std::min(seconds, mount_.options.attr_timeout); // GETATTR also checks that they still hold
    if (seconds > 0)
        kernel(node).cachedUntil = std::max(kernel(node).cachedUntil, now + static_cast<u64>((seconds + 1) * kSecond));
    return seconds;
}

double Caches::nameTimeout(const Node& node) const {
    if (client::isFrozen(node.dir)) return static_cast<double>(vfs::kTrustedInSnapshots) / kSecond;
    const MountOptions& options = mount_.options;
    // Nodes remembers only a few names of a file with many links.
    const bool one_name = node.directory() || node.attributes.nlink == 1;
    const bool watched = expiresNames() && one_name && mount_.client.metadata.watches.alive(node.dir.shard());
    const double seconds = watched ? options.watched_entry_timeout : options.entry_timeout;
    if (!node.directory() && !S_ISLNK(node.attributes.mode)) return seconds;
    const double age = static_cast<double>(mount_.clock.now().value - node.heardAt) / kSecond; // a listing may be read slowly
    return std::min(seconds, watched ? std::max(kPathTimeout, kWatchedPathTimeout - age) : kPathTimeout);
}

void Caches::forgetAttributes(Node& node) {
    // The kernel may not have made the inode yet, unless it is open. Then the repeated notice has to try again.
    if (node.uses.handles() > 0) kernel(node).cachedUntil = 0;
    kernel(node).sizeToldAt = 0;
    if (const auto work = kernel(node).pageWork.lock()) work->invalidations++;
    if (mount_.notifier) mount_.notifier->session.forgetAttributes(node.ino);
}

Task<Result<>> Caches::showAnew(NodePtr node, Attributes now) {
    // Direct handles use no pages, unless they are mapped.
    const bool old_pages = showsOther(*node, now) && (node->uses.direct() == 0 || kernel(node).editors > 0);
    if (!old_pages && !Sizes::behind(*node)) co_return Ok{};
    CO_TRY_OK(co_await mount_.sizes.reveal(node, Sizes::Pages::kDrop));
    kernel(node).show(now);
    co_return Ok{};
}

bool Caches::follows(const Node& node) const {
    const bool pages = kernel(node).editors > 0 || node.uses.handles() > node.uses.direct() || Sizes::behind(node);
    return pages && node.content && !node.oursAlone() && mount_.notifier;
}

Task<> Caches::followAll(std::vector<NodePtr> nodes) {
    std::erase_if(nodes, [&](const NodePtr& node) { return node->locks || !follows(*node); });
    for (std::size_t from = 0; from < nodes.size(); from += kFollowedAtOnce) {
        std::vector<InodeId> inodes;
        for (std::size_t i = from; i < std::min(nodes.size(), from + kFollowedAtOnce); i++) inodes.push_back(nodes[i]->id);
        const auto now = co_await mount_.client.metadata.inodes.getAttrs(std::move(inodes));
        for (std::size_t i = 0; now && i < now->size(); i++)
            if ((*now)[i] && showsOther(*nodes[from + i], *(*now)[i])) follow(nodes[from + i]);
    }
}

void Caches::follow(const NodePtr& node) {
    if (!follows(*node)) return;
    kernel(node).followAgain = true;
    if (kernel(node).following) return;
    kernel(node).following = std::make_shared<Event>();
    mount_.start(dropOldPages(node));
}

Task<> Caches::dropOldPages(NodePtr node) {
    const std::shared_ptr<Event> round = kernel(node).following;
    const auto listed = followed_.insert(followed_.end(), node);
    kernel(node).followAgain = false;
    const u64 changed = node->changed;
    const auto heard = co_await mount_.vfs.attributes.refreshNow(node);
    if (heard && node->changed != changed) kernel(node).followAgain = true; // the answer was ignored
    // Dropping pages makes the kernel ignore a new size that a read() is just asking for. If the file is only read, that is left
    // out while the size keeps changing, and if the kernel asks by itself: then it drops the pages, too.
    const bool yields = kernel(node).editors == 0 && kernel(node).resized;
    if (yields && kernel(node).sizeToldAt == 0) co_await sleepFor(mount_.clock, kBetweenFollows);
    if (!yields || (kernel(node).sizeToldAt == 0 && !kernel(node).followAgain)) (void)co_await showAnew(node, node->attributes);
    kernel(node).following.reset();
    round->set();
    co_await sleepFor(mount_.clock, kBetweenFollows);
    followed_.erase(listed);
    if (kernel(node).followAgain) follow(node);
}

Task<> Caches::writeBack(NodePtr node) {
    if (kernel(node).editors == 0 || !mount_.notifier) co_return;
    for (bool written = false; !written;) { // without a limit, because the pages must not be lost
        const auto dropped = co_await mount_.notifier->dropPages(node->ino);
        written = dropped.has_value();
    }
}

Task<bool> Caches::writeBackIfMapped(NodePtr node, std::set<pid_t> processes) {
    if (kernel(node).editors == 0 || !mount_.notifier) co_return false;
    for (const auto& [_, handle] : mount_.openFiles.all())
        if (handle->node() == node && handle->edits()) processes.insert(handle->opener());
    bool mapped = false;
    auto job = mount_.notifier->run([&processes, &mapped, ino = node->ino] {
        const auto may_have_mapped = [ino](pid_t pid) {
            const auto inodes = callers::sharedMappings(pid);
            return !inodes || inodes->contains(ino);
        };
        mapped = std::ranges::any_of(processes, may_have_mapped);
    });
    co_await job;
    if (mapped) co_await writeBack(node);
    co_return mapped;
}

// Programs compare stat() of a lock file with fstat(), so expiry is not enough for its names: a lookup that is under way can
// make a name valid again, and kernels before Linux 6.5 cannot expire names.
Task<> Caches::removeIfStale(NodePtr node, Name name) {
    const auto named = co_await mount_.client.metadata.contents.checkNamed(name.dir, name.name, node->id);
    if (named) co_return;
    if (named.code() != Code::Stale || mount_.nodes.hinted(name.dir, name.name) != node || !mount_.notifier) {
        expire(name);
        co_return;
    }
    const u64 dir = mount_.nodes.inoOf(name.dir);
    auto job = mount_.notifier->run([&] { mount_.notifier->session.removeName(dir, name.name); });
    co_await job;
}

// The round that is running may have asked the shard before the last notice came.
Task<> Caches::awaitFollowed(NodePtr node, u64 until) {
    for (int rounds = 0; rounds < 2 && mount_.clock.now().value < until; rounds++) {
        if (!kernel(node).following && kernel(node).followAgain) follow(node);
        const std::shared_ptr<Event> round = kernel(node).following;
        if (!round) break;
        auto waiting = round->wait(mount_.clock, until - std::min(until, mount_.clock.now().value));
        (void)co_await waiting;
    }
}

Task<> Caches::catchUp(NodePtr locked) {
    TaskGroup all;
    all.spawn(mount_.client.metadata.watches.catchUp());
    for (const Node::Used& used : std::vector(locked->usedNames()))
        if (mount_.clock.now().value < used.until) all.spawn(removeIfStale(locked, used.name));
    (void)co_await all.all();
    const u64 until = mount_.clock.now().value + kKernelFollowsWithin, round = roundsBegun_ + !toExpire_.empty();
    for (const NodePtr& node : std::list(followed_)) all.spawn(awaitFollowed(node, until));
    for (u64 now = 0; roundsTold_ < round && (now = mount_.clock.now().value) < until;) {
        auto waiting = told_.wait(mount_.clock, until - now);
        (void)co_await waiting;
    }
    (void)co_await all.all();
    if (mount_.clock.now().value >= until)
        log::warn("a lock was granted before the kernel had dropped all old names and pages path={}",
                  mount_.nodes.pathOf(locked));
}

void Caches::changed(Node& node) {
    if (mount_.clock.now().value < kernel(node).cachedUntil) forgetAttributes(node);
    if (follows(node) && !node.locks) follow(mount_.nodes.of(node.ino)); // a lock drops old pages by itself
}

void Caches::changed(const Name& name, InodeId target) {
    const NodePtr known = mount_.nodes.hinted(name.dir, name.name);
    if (mount_.options.negative_timeout > 0 || (known && known->id != target)) expire(name);
}

void Caches::missed(ShardId shard) {
    const u64 now = mount_.clock.now().value;
    for (const NodePtr& node : mount_.nodes.all()) {
        for (const Node::Used& used : node->usedNames())
            if (used.name.dir.shard() == shard && !client::isAlias(used.name.dir) && now < used.until) expire(used.name);
    }
}

bool Caches::expiresNames() const { return mount_.notifier && mount_.notifier->session.expiresNames(); }

void Caches::expire(const Name& name) {
    if (!expiresNames() || toExpire_.size() >= kMostToExpire) return;
    toExpire_.emplace(mount_.nodes.inoOf(name.dir), name.name);
    if (roundsTold_ == roundsBegun_) mount_.start(tellKernel());
}

Task<> Caches::tellKernel() {
    while (!toExpire_.empty()) {
        const auto names = std::exchange(toExpire_, {});
        roundsBegun_++;
        auto job = mount_.notifier->run([&] {
            for (const auto& [dir, name] : names) mount_.notifier->session.expireName(dir, name);
        });
        co_await job;
        roundsTold_++;
        told_.pulse();
    }
}

} // namespace skua::fuse
