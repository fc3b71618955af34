// Acl: a POSIX access control list, as Linux passes it in an extended attribute. Pure.
//
//   u32 version (2), then for each entry:  u16 tag   u16 permissions   u32 user or group          little-endian
//
// Three entries mirror the mode: the owner, the mask (without one, the owning group) and the others. The inode's mode is the
// truth about these. So chmod needs to know nothing of ACLs, whichever client or release it comes from.
#pragma once

#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>
#include "core/base/types.h"

namespace skua::client {

inline constexpr const char* kAccessAcl = "system.posix_acl_access";
inline constexpr const char* kDefaultAcl = "system.posix_acl_default";
inline bool isAcl(std::string_view xattr) { return xattr == kAccessAcl || xattr == kDefaultAcl; }

class Acl {
public:
    static std::optional<Acl> parse(std::string_view bytes); // none: malformed
    static Acl ofMode(u32 mode);
    std::string bytes() const;

    bool saysMoreThanMode() const { return entries_.size() > 3; }
    u32 mode() const; // the nine permission bits
    void setMode(u32 mode);
    // For a file that gets another owning group: neither the new group's members nor the old one's gain a right.
    void changeGroup();
    // Whether a user in these groups has all of the `wanted` bits: 4 to read, 2 to write, 1 to search.
    bool permits(u32 uid, std::span<const u32> gids, u32 owner, u32 group, u32 wanted) const;
    bool permits(u32 uid, u32 gid, u32 owner, u32 group, u32 wanted) const {
        return permits(uid, {&gid, 1}, owner, group, wanted);
    }
    // The same, whichever groups the user has beside `gid`.
    bool permitsInAnyGroups(u32 uid, u32 gid, u32 owner, u32 group, u32 wanted) const;
    // The mode under which nobody but the owner has more rights without this list than with it.
    u32 modeWithoutList() const;

private:
    struct Entry {
        u16 tag = 0, permissions = 0;
        u32 id = 0;
    };
    // Where the entry's permissions stand in the mode.
    std::optional<u32> shiftOf(const Entry& entry) const;
    std::vector<Entry> entries_;
};

} // namespace skua::client
