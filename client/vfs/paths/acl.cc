#include "client/vfs/paths/acl.h"

#include <algorithm>
#include <bit>
#include <cstring>

namespace skua::client {

namespace {
constexpr std::string_view kAclVersion("\2\0\0\0", 4);
constexpr u16 kOwnerTag = 0x01, kUserTag = 0x02, kOwningGroupTag = 0x04, kGroupTag = 0x08, kMaskTag = 0x10, kOthersTag = 0x20;
static_assert(std::endian::native == std::endian::little);
} // namespace

std::optional<Acl> Acl::parse(std::string_view bytes) {
    if (!bytes.starts_with(kAclVersion)) return std::nullopt;
    bytes.remove_prefix(kAclVersion.size());
    if (bytes.empty() || bytes.size() % sizeof(Entry) != 0) return std::nullopt;
    Acl acl;
    acl.entries_.resize(bytes.size() / sizeof(Entry));
    std::memcpy(acl.entries_.data(), bytes.data(), bytes.size());
    const auto once = [&](u16 tag) { return std::ranges::count(acl.entries_, tag, &Entry::tag) == 1; };
    if (!once(kOwnerTag) || !once(kOwningGroupTag) || !once(kOthersTag) || once(kMaskTag) != acl.saysMoreThanMode())
        return std::nullopt;
    return acl;
}

Acl Acl::ofMode(u32 mode) {
    Acl acl;
    acl.entries_ = {{kOwnerTag, 0, ~0u}, {kOwningGroupTag, 0, ~0u}, {kOthersTag, 0, ~0u}};
    acl.setMode(mode);
    return acl;
}

std::string Acl::bytes() const {
    return std::string(kAclVersion).append(reinterpret_cast<const char*>(entries_.data()), entries_.size() * sizeof(Entry));
}

std::optional<u32> Acl::shiftOf(const Entry& entry) const {
    if (entry.tag == kOwnerTag) return 6;
    if (entry.tag == (saysMoreThanMode() ? kMaskTag : kOwningGroupTag)) return 3;
    if (entry.tag == kOthersTag) return 0;
    return std::nullopt;
}

u32 Acl::mode() const {
    u32 mode = 0;
    for (const Entry& entry : entries_)
        if (const auto shift = shiftOf(entry)) mode |= (entry.permissions & 7u) << *shift;
    return mode;
}

void Acl::setMode(u32 mode) {
    for (Entry& entry : entries_)
        if (const auto shift = shiftOf(entry)) entry.permissions = static_cast<u16>(mode >> *shift & 7u);
}

void Acl::changeGroup() {
    const u32 mask = mode() >> 3 & 7;
    u32 group = mode() & 7, others = mode() & 7;
    for (const Entry& entry : entries_) {
        if (entry.tag == kOwningGroupTag || entry.tag == kGroupTag) group &= entry.permissions;
        if (entry.tag == kOwningGroupTag) others &= entry.permissions & mask;
    }
    for (Entry& entry : entries_) {
        if (entry.tag == kOwningGroupTag) entry.permissions = static_cast<u16>(group);
        if (entry.tag == kOthersTag) entry.permissions = static_cast<u16>(others);
    }
}

bool Acl::permits(u32 uid, std::span<const u32> gids, u32 owner, u32 group, u32 wanted) const {
    const auto has = [wanted](u32 bits) { return (bits & wanted) == wanted; };
    const auto member = [gids](u32 gid) { return std::ranges::count(gids, gid) > 0; };
    if (uid == owner) return has(mode() >> 6);
    const u32 mask = mode() >> 3;
    std::optional<bool> by_group;
    for (const Entry& entry : entries_) {
        if (entry.tag == kUserTag && entry.id == uid) return has(entry.permissions & mask);
        if ((entry.tag == kOwningGroupTag && member(group)) || (entry.tag == kGroupTag && member(entry.id)))
            by_group = by_group.value_or(false) || has(entry.permissions & mask);
    }
    return by_group.value_or(has(mode()));
}

// If some set of groups is refused, so is one of them alone.
bool Acl::permitsInAnyGroups(u32 uid, u32 gid, u32 owner, u32 group, u32 wanted) const {
    return std::ranges::all_of(entries_, [&](const Entry& entry) {
        const u32 gids[] = {gid, entry.tag == kGroupTag ? entry.id : entry.tag == kOwningGroupTag ? group : gid};
        return permits(uid, gids, owner, group, wanted);
    });
}

u32 Acl::modeWithoutList() const {
    const u32 mask = mode() >> 3 & 7;
    u32 group = mask, others = mode() & 7;
    for (const Entry& entry : entries_) {
        if (entry.tag == kUserTag || entry.tag == kOwningGroupTag) group &= entry.permissions;
        if (entry.tag == kUserTag || entry.tag == kGroupTag) others &= entry.permissions & mask;
    }
    return (mode() & 0700) | group << 3 | others;
}

} // namespace skua::client
