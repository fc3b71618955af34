#include "fuse/acl.h"

#include <algorithm>
#include <bit>
#include <cstring>

namespace skua::fuse {

namespace {
constexpr std::string_view kAclVersion("\2\0\0\0", 4);
constexpr u16 kOwnerTag = 0x01, kOwningGroupTag = 0x04, kMaskTag = 0x10, kOthersTag = 0x20;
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

} // namespace skua::fuse
