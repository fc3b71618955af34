#include "fuse/cache/names.h"

#include "fuse/kernel/callers.h"
#include "fuse/mount.h"

namespace skua::fuse {

namespace {

constexpr u64 kRepeatsWithin = 10 * kSecond;
constexpr std::size_t kMostRepeats = 10'000;

} // namespace

void Repeats::refused(pid_t caller, std::string target) {
    const u64 now = clock_.now().value;
    if (until_.size() >= kMostRepeats) std::erase_if(until_, [&](const auto& one) { return one.second <= now; });
    if (until_.size() >= kMostRepeats) until_.clear();
    until_[{caller, std::move(target)}] = now + kRepeatsWithin;
}

bool Repeats::take(pid_t caller, const std::string& target) {
    const auto refusal = until_.extract({caller, target});
    return refusal && clock_.now().value < refusal.mapped();
}

// Before the kernel repeats link(), it looks up the new name and finds nothing, which ends other repeats.
Repeats& KernelCall::repeatsOf(const std::string& target) { return target.empty() ? mount.repeats : mount.linkRepeats; }

bool KernelCall::hasOpen(const Node& node) const {
    return callers::hasDescriptor(pid(), mount.client.metadata.snapshots.shownNumber(node.ino));
}

} // namespace skua::fuse
