// Decide: the leader's conclusions from silence and return. Checked again here: rows may have changed since.
#include <algorithm>
#include <set>
#include "registry/ops/apply.h"

namespace skua::registry {

bool mayDie(Meta& meta, const std::string& domain, u32 most, Age now) {
    std::erase_if(meta.dead_lately, [&](const DeadDomain& d) { return d.at.value + kHour < now.value; });
    if (std::ranges::count(meta.dead_lately, domain, &DeadDomain::domain) > 0) return true;
    if (meta.dead_lately.size() >= most) return false;
    meta.dead_lately.push_back({domain, now});
    return true;
}

void countReturned(Context& c) {
    if (!c.now.has(Feature::kReturnedDomains)) return;
    std::set<std::string> dead;
    forEach<Disks>(c.rows, [&](const StoredDisk& row) {
        if (row.by_silence) dead.insert(domainOf(c.rows, row.disk));
    });
    std::erase_if(c.meta.dead_lately, [&](const DeadDomain& d) { return !dead.contains(d.domain); });
}

template <>
Result<Decide::Reply> apply(Context& c, const Decide& op) {
    bool any = false, back = false;
    const u32 most = op.most_dead ? op.most_dead : deadDomainsPerHour(c.rows, c.meta);
    for (const DiskRow& wanted : op.disks) {
        auto row = Disks::get(c.rows, {wanted.id});
        if (!row || row->disk.incarnation != wanted.incarnation || row->disk.state == wanted.state) continue;
        if (row->disk.state == DiskState::kRemoved) continue;
        if (wanted.state == DiskState::kDead) {
            if (!mayDie(c.meta, domainOf(c.rows, row->disk), most, c.now.age)) continue;
            row->by_silence = true;
            row->before = row->disk.state;
            row->disk.state = DiskState::kDead;
        } else {
            if (!row->by_silence) continue; // a human's word
            row->by_silence = false;
            row->disk.state = row->before;
            back = true;
        }
        Disks::put(c.rows, {wanted.id}, *row);
        any = true;
    }
    if (back) countReturned(c);
    if (any) c.changed();
    return Done{};
}

} // namespace skua::registry
