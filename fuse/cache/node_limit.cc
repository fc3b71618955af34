#include "fuse/cache/node_limit.h"

#include <algorithm>
#include "core/base/log.h"
#include "fuse/kernel/session.h"
#include "fuse/mount.h"

namespace skua::fuse {

namespace {

// The numbers of unused nodes, at most this share of all. Those that the kernel has looked up last are left out.
std::vector<u64> oldestOf(const std::vector<NodePtr>& nodes, double share) {
    std::vector<std::pair<u64, u64>> unused; // until when the kernel uses its name, and its number
    for (const NodePtr& node : nodes)
        if (node->uses.handles() == 0 && !node->pending() && node->ino != FUSE_ROOT_ID)
            unused.emplace_back(node->usedNames().empty() ? 0 : node->usedNames().back().until, node->ino);
    const auto count = std::min(unused.size(), static_cast<std::size_t>(share * static_cast<double>(nodes.size())));
    std::ranges::nth_element(unused, unused.begin() + static_cast<i64>(count));
    std::vector<u64> numbers;
    for (std::size_t i = 0; i < count; i++) numbers.push_back(unused[i].second);
    return numbers;
}

} // namespace

bool NodeLimit::admitsListed() {
    constexpr u64 kNodesInAMib = 1000;
    const u64 mib = mount_.options.names_mib;
    return mount_.nodes.bytes() >> 20 < mib && 2 * listed_++ / kNodesInAMib < mib;
}

void NodeLimit::grown() {
    const u64 limit = mount_.options.names_mib << 20, bytes = mount_.nodes.bytes();
    again_ = std::min(again_, bytes + std::max(limit, bytes) / 16);
    if (!mayPrune_ || !mount_.notifier || bytes < std::max(limit / 4 * 3, again_)) return;
    again_ = bytes + std::max(limit, bytes) / 16;
    mayPrune_ = false;
    mount_.start(prune());
}

Task<> NodeLimit::prune() {
    const auto bytes = static_cast<double>(mount_.nodes.bytes()), wanted = static_cast<double>(mount_.options.names_mib << 19);
    const std::vector<u64> numbers = oldestOf(mount_.nodes.all(), 1 - wanted / bytes);
    bool done = false;
    auto job = mount_.notifier->run([&] { done = mount_.notifier->session.prune(numbers); });
    co_await job;
    if (!done) log::info("this kernel keeps unused files in memory, so the mount can grow beyond -o names_mib");
    mayPrune_ = done;
}

} // namespace skua::fuse
