#include "client/vfs/commit/directory_holds.h"

#include <utility>
#include "client/vfs/vfs.h"

namespace skua::vfs {

namespace {
constexpr u64 kRenewEvery = shard::kDirectoryHoldFor / 3, kRetryAfter = kSecond;
constexpr u64 kSettleWithin = 2 * kSecond; // no program waits for a shard that is away only to release a hold
} // namespace

bool DirectoryHolds::needed(InodeId dir) const { return !stop_.isSet() && vfs_.nodes.anyPendingIn(dir); }

void DirectoryHolds::created(const NodePtr& file) {
    if (file->dir == vfs_.nodes.root()) return; // nobody can remove it
    young_.push_back({vfs_.clock.now().value + kYoung, file});
    if (!std::exchange(watching_, true)) vfs_.start(watchYoung());
}

Task<> DirectoryHolds::watchYoung() {
    while (!young_.empty() && !stop_.isSet()) {
        auto waiting = stop_.wait(vfs_.clock, kYoung / 4);
        (void)co_await waiting;
        for (; !young_.empty() && young_.front().until <= vfs_.clock.now().value; young_.pop_front()) {
            const NodePtr file = young_.front().file.lock();
            if (!file || !file->pending() || held_.contains(file->dir)) continue;
            const auto held = held_[file->dir] = std::make_shared<Held>();
            vfs_.start(keep(file->dir, held));
        }
    }
    watching_ = false;
}

// One task per directory sends its requests, so a release cannot overtake a hold.
Task<> DirectoryHolds::keep(InodeId dir, std::shared_ptr<Held> held) {
    client::Metadata& metadata = vfs_.client.metadata;
    for (bool sent = false; sent || needed(dir); held->progress.pulse()) {
        if (!needed(dir)) {
            (void)co_await metadata.inodes.hold(dir, true); // if this fails, the hold expires
            sent = false;
            continue;
        }
        Result<> done = Error(Code::NotSupported);
        if (metadata.features.has(Feature::kDirectoryHolds)) {
            done = co_await metadata.inodes.hold(dir);
            sent = true;
        }
        if (!needed(dir)) continue;
        held->progress.pulse();
        auto waiting = held->emptied.wait(vfs_.clock, done ? kRenewEvery : kRetryAfter);
        (void)co_await waiting;
    }
    held_.erase(dir);
    held->progress.set();
}

void DirectoryHolds::left(InodeId dir) {
    if (const auto at = held_.find(dir); at != held_.end() && !needed(dir)) at->second->emptied.pulse();
}

Task<> DirectoryHolds::settle(InodeId dir) {
    const u64 until = vfs_.clock.now().value + kSettleWithin;
    while (held_.contains(dir) && !needed(dir) && vfs_.clock.now().value < until) {
        const std::shared_ptr<Held> held = held_.at(dir);
        held->emptied.pulse();
        auto waiting = held->progress.wait(vfs_.clock, kSettleWithin);
        (void)co_await waiting;
    }
}

void DirectoryHolds::stop() {
    stop_.set();
    for (const auto& one : std::map(held_)) one.second->emptied.pulse();
}

} // namespace skua::vfs
