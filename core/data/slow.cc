#include "core/data/slow.h"

#include <fmt/format.h>
#include <algorithm>

namespace skua {

namespace {

// The kind of work alone can make one flash disk look ten times slower than another. So a disk is only named if it also needs
// twice as long as a hard disk.
constexpr u32 kLeastSlowDiskPermille = 2000;

struct Measured {
    SlowPart part;
    u32 permille = 0;
};

void addSlowOnes(std::vector<Measured> comparable, u32 least_permille, std::vector<SlowPart>& slow) {
    if (comparable.size() < 3) return;
    std::ranges::sort(comparable, {}, &Measured::permille);
    const u32 median = comparable[(comparable.size() - 1) / 2].permille;
    for (Measured& one : comparable) {
        one.part.times = one.permille / median;
        if (one.part.times >= kMuchSlower && one.permille >= least_permille) slow.push_back(std::move(one.part));
    }
}

} // namespace

std::string SlowPart::text() const {
    if (disk.value == 0)
        return fmt::format(
            "It needs {} times as long as other servers to send and receive data. Check the speed and the errors of its network "
            "link (ethtool), and the load of its machine.",
            times);
    return fmt::format(
        "Disk {0} needs {1} times as long as comparable disks. Check it (smartctl, dmesg); `skua admin drain {0}` moves its "
        "blocks "
        "to other disks.",
        disk.value, times);
}

std::vector<SlowPart> slowParts(const std::map<std::string, Paces>& servers) {
    std::map<std::string, std::vector<Measured>> disks; // by class
    std::map<u64, std::vector<Measured>> links;         // by peer
    for (const auto& [server, paces] : servers) {
        if (paces.link.permille != 0) links[paces.link.peer].push_back({{server, {}}, paces.link.permille});
        for (const DiskPace& d : paces.disks)
            if (d.pace.permille != 0 && d.disk.value != 0) disks[d.disk_class].push_back({{server, d.disk}, d.pace.permille});
    }
    std::vector<SlowPart> slow;
    for (auto& [_, comparable] : links) addSlowOnes(std::move(comparable), 0, slow);
    for (auto& [_, comparable] : disks) addSlowOnes(std::move(comparable), kLeastSlowDiskPermille, slow);
    return slow;
}

} // namespace skua
