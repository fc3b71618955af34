#include "client/vfs/access_times.h"

#include <fcntl.h>
#include <sys/mount.h>
#include "client/vfs/vfs.h"

namespace skua::vfs {

namespace {
constexpr u64 kOld = 48 * kHour;
constexpr u64 kGather = 5 * kSecond;
constexpr u64 kFlagsAreGood = kSecond;
constexpr u64 kTogether = 16;
constexpr std::size_t kMostWaiting = 100'000; // more are left out; the next read tries again
} // namespace

Wall AccessTimes::of(const Node& node) const {
    auto it = waiting_.find(node.id.value);
    return it == waiting_.end() ? node.attributes.atime : it->second.at;
}

bool AccessTimes::allowed(bool directory) {
    const u64 now = vfs_.clock.now().value;
    if (now >= flagsUntil_) {
        flagsNow_ = flags();
        flagsUntil_ = now + kFlagsAreGood;
    }
    return !(flagsNow_ & (MS_RDONLY | MS_NOATIME)) && !(directory && (flagsNow_ & MS_NODIRATIME));
}

void AccessTimes::read(const NodePtr& node, int flags) {
    if ((flags & O_NOATIME) || client::isAlias(node->id)) return;
    const auto unsent = waiting_.find(node->id.value);
    if (unsent != waiting_.end()) unsent->second.certain = true;
    // Another client may have set atime since, and then the shard refuses the earlier read.
    const bool overtaken = unsent != waiting_.end() && node->attributes.ctime > unsent->second.at;
    const Wall now = vfs_.now(), before = of(*node);
    if (before.value == 0) return; // nobody has asked for its attributes yet
    if (node->dropped() || !allowed(node->directory())) return;
    if (!(flagsNow_ & MS_STRICTATIME) && !overtaken && node->mtime() < before && now.value < before.value + kOld) return;
    if (node->pending()) { // it goes with the commit
        node->attributes.atime = now;
        return;
    }
    if (waiting_.size() >= kMostWaiting) return;
    waiting_[node->id.value] = {now, node};
    if (!done_.isSet()) return;
    done_.reset();
    (void)vfs_.givesTimes(); // known by the time that it is sent
    vfs_.start(sendLater());
}

void AccessTimes::openedWithPages(const NodePtr& node, int flags) {
    if ((flags & O_ACCMODE) != O_RDONLY || (flags & O_NOATIME) || node->attributes.size == 0) return;
    const Wall before = of(*node);
    probablyRead(node);
    if (of(*node) != before) vfs_.front.attributesChanged(*node);
}

void AccessTimes::probablyRead(const NodePtr& node) {
    const auto before = waiting_.find(node->id.value);
    const bool certain = before != waiting_.end() && before->second.certain;
    read(node);
    if (const auto it = waiting_.find(node->id.value); it != waiting_.end()) it->second.certain = certain;
}

void AccessTimes::closed(const NodePtr& node, int flags) {
    const auto it = waiting_.find(node->id.value);
    if (it == waiting_.end() || it->second.certain) return;
    it->second.certain = true;
    if (!(flags & O_NOATIME)) return;
    waiting_.erase(it);
    vfs_.front.attributesChanged(*node);
}

Task<> AccessTimes::sendLater() {
    for (bool stopped = false; !stopped && !waiting_.empty();) {
        auto waiting = stop_.wait(vfs_.clock, kGather);
        stopped = co_await waiting;
        if (vfs_.givesTimes()) (void)co_await sendAll();
    }
    done_.set();
}

Task<> AccessTimes::sendAll() {
    Semaphore turns(kTogether);
    TaskGroup all;
    std::vector<u64> ids;
    for (const auto& [id, waiting] : waiting_) ids.push_back(id);
    for (u64 id : ids) {
        auto turn = turns.acquire();
        co_await turn;
        all.spawn(send(id, turns));
    }
    (void)co_await all.all();
}

Task<> AccessTimes::send(u64 id, Semaphore& turns) {
    auto it = waiting_.find(id);
    const NodePtr node = it == waiting_.end() ? nullptr : it->second.node.lock();
    std::optional<Locked> locked;
    if (node) {
        auto turn = node->lock.acquire(); // a program that sets it now is heard last
        co_await turn;
        locked.emplace(node);
    }
    // Not while it is open: closed() may take the time back.
    const bool later = node && !stop_.isSet() && (node->uses.handles() > 0 || node->dirty());
    if (waiting_.contains(id) && !allowed(InodeId{id}.isDirectory())) waiting_.erase(id);
    it = waiting_.find(id);
    if (it != waiting_.end() && !later) {
        shard::SetAttr set;
        set.inode = InodeId{id};
        set.atime = it->second.at;
        set.by_reading = true;
        const u64 before = node ? node->changed : 0;
        auto now = co_await vfs_.client.metadata.inodes.setAttr(set);
        if (now && node && node->changed == before) vfs_.attributes.heardNow(node, *now);
        it = waiting_.find(id);
        if (it != waiting_.end() && it->second.at == *set.atime) waiting_.erase(it);
        if (!now && node) vfs_.front.attributesChanged(*node);
    }
    turns.release();
}

} // namespace skua::vfs
