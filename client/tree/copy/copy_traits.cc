#include "client/tree/copy/copy_traits.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/xattr.h>
#include <unistd.h>
#include <algorithm>
#include <cstring>
#include "client/tree/copy/local_files.h"
#include "client/vfs/paths/file_time.h"

namespace skua::client {

namespace {

constexpr std::size_t kMostLocalXattr = 65'536; // of a value, and of the list of names, in Linux
constexpr std::size_t kMostKindsUnkept = 50;

Acl aclOf(const Traits& traits) {
    const auto stored = std::ranges::find(traits.xattrs, kAccessAcl, &Xattr::name);
    const auto acl = stored == traits.xattrs.end() ? std::nullopt : Acl::parse(stored->value);
    return acl.value_or(Acl::ofMode(traits.attributes.mode));
}

void setPermissions(Traits& traits, u32 permissions) { traits.attributes.mode = (traits.attributes.mode & ~0777u) | permissions; }

// The caller leaves the attribute out.
void giveUpXattr(Traits& traits, const std::string& name, const std::string& path, const std::string& why, Unkept& unkept) {
    if (name == kAccessAcl) setPermissions(traits, traits.modeWithoutAcl());
    const std::string what = name == kAccessAcl    ? "the ACL"
                             : name == kDefaultAcl ? "the default ACL"
                                                   : "the extended attribute " + name;
    unkept.add(path, what, why + (name == kAccessAcl ? "; the copy's mode gives nobody more rights than the ACL did" : ""));
}

// False: errno says why.
bool setLocalXattr(const LocalCopy& copy, const Xattr& xattr) {
    const std::string& value = xattr.value;
    return (copy.fd >= 0 ? ::fsetxattr(copy.fd, xattr.name.c_str(), value.data(), value.size(), 0)
                         : ::lsetxattr(copy.path.c_str(), xattr.name.c_str(), value.data(), value.size(), 0)) == 0;
}

bool removeLocalXattr(const LocalCopy& copy, const char* name) {
    const int done = copy.fd >= 0 ? ::fremovexattr(copy.fd, name) : ::lremovexattr(copy.path.c_str(), name);
    return done == 0 || errno == ENODATA || errno == EOPNOTSUPP;
}

} // namespace

bool Traits::hasAcl() const { return std::ranges::any_of(xattrs, isAcl, &Xattr::name); }

u32 Traits::modeWithoutAcl() const { return aclOf(*this).modeWithoutList(); }

void Unkept::add(const std::string& path, const std::string& what, const std::string& why) {
    std::pair kind(what, why);
    if (kinds_.size() >= kMostKindsUnkept && !kinds_.contains(kind))
        kind = {"something else", "the reasons are like those above"};
    Files& files = kinds_[kind];
    if (files.count++ == 0) files.first = path;
}

std::vector<std::string> Unkept::lines() const {
    std::vector<std::string> all;
    for (const auto& [kind, files] : kinds_)
        all.push_back(fmt::format("{}{}: {} was not kept: {}", files.first,
                                  files.count > 1 ? fmt::format(" and {} more", files.count - 1) : "", kind.first, kind.second));
    return all;
}

Attributes attributesOf(const struct stat& st) {
    Attributes a;
    a.mode = st.st_mode;
    a.uid = st.st_uid;
    a.gid = st.st_gid;
    a.nlink = static_cast<u32>(st.st_nlink);
    a.size = static_cast<u64>(st.st_size);
    a.atime = wallOf(st.st_atim);
    a.mtime = wallOf(st.st_mtim);
    a.device = st.st_rdev;
    return a;
}

Result<Traits> localTraits(const std::string& path, const Attributes& attributes) {
    Traits traits{attributes, {}};
    const bool link = S_ISLNK(attributes.mode);
    const auto list = link ? ::llistxattr : ::listxattr;
    const auto get = link ? ::lgetxattr : ::getxattr;
    ssize_t length = list(path.c_str(), nullptr, 0);
    if (length == 0 || (length < 0 && errno == EOPNOTSUPP)) return traits;
    std::string names(kMostLocalXattr, '\0'), value(kMostLocalXattr, '\0');
    length = list(path.c_str(), names.data(), names.size());
    if (length < 0) return localError(path);
    for (const char* name = names.data(); name < names.data() + length; name += std::strlen(name) + 1) {
        const ssize_t size = get(path.c_str(), name, value.data(), value.size());
        if (size >= 0) traits.xattrs.push_back({name, value.substr(0, static_cast<std::size_t>(size))});
        else if (errno != ENODATA && errno != EOPNOTSUPP) return localError(path + ", attribute " + name);
    }
    return traits;
}

bool mayUseGroup(u32 gid) { return ::geteuid() == 0 || gid == ::getegid() || ::group_member(gid); }

void changeOwner(Traits& traits, Owner owner, const std::string& path, Unkept& unkept) {
    Attributes& a = traits.attributes;
    if (owner.uid != a.uid) {
        a.mode &= ~u32{S_ISUID};
        unkept.add(path, "the owner", "this user may not give files away");
    }
    if (owner.gid != a.gid) {
        if (!S_ISDIR(a.mode)) a.mode &= ~u32{S_ISGID};
        Acl acl = aclOf(traits);
        if (!S_ISLNK(a.mode)) acl.changeGroup();
        setPermissions(traits, acl.mode());
        for (Xattr& xattr : traits.xattrs)
            if (xattr.name == kAccessAcl) xattr.value = acl.bytes();
        unkept.add(path, "the group", "this user may not set it; the copy's group has no more rights than other users");
    }
    a.uid = owner.uid;
    a.gid = owner.gid;
}

void fitForSkua(Traits& traits, const std::string& path, Unkept& unkept) {
    std::ranges::partition(traits.xattrs, isAcl, &Xattr::name); // these get the room first
    Xattrs kept;
    std::size_t bytes = 0;
    for (const Xattr& xattr : traits.xattrs) {
        const std::string& name = xattr.name;
        const std::size_t size = name.size() + xattr.value.size();
        if (!isStoredXattr(name)) {
            giveUpXattr(traits, name, path, "SkuaFS does not store it", unkept);
        } else if (::geteuid() != 0 && (name.starts_with("security.") || name.starts_with("trusted."))) {
            giveUpXattr(traits, name, path, "only root may set it", unkept);
        } else if (bytes + size > kMaxXattrs) {
            giveUpXattr(traits, name, path, "the ACLs and extended attributes of a file have 4 KiB in SkuaFS", unkept);
        } else {
            bytes += size;
            kept.push_back(xattr);
        }
    }
    traits.xattrs = std::move(kept);
}

// The owner comes first, because a change of it drops setuid bits and capabilities. The ACL comes after the other attributes,
// which need the right to write, and before the mode, which would otherwise give the owning group all that the mask allows.
Result<> applyLocally(Traits traits, const LocalCopy& copy, Unkept& unkept) {
    const Attributes& a = traits.attributes;
    const char* const path = copy.path.c_str();
    const auto own = [&](u32 uid) { return (copy.fd >= 0 ? ::fchown(copy.fd, uid, a.gid) : ::lchown(path, uid, a.gid)) == 0; };
    if (!own(a.uid)) (void)own(~0u);
    struct stat now;
    if ((copy.fd >= 0 ? ::fstat(copy.fd, &now) : ::lstat(path, &now)) != 0) return localError(copy.shown);
    changeOwner(traits, {now.st_uid, now.st_gid}, copy.shown, unkept);
    // The copy may have inherited ACLs from its directory.
    if (!S_ISLNK(a.mode) && !removeLocalXattr(copy, kAccessAcl)) return localError(copy.shown);
    if (S_ISDIR(a.mode) && !removeLocalXattr(copy, kDefaultAcl)) return localError(copy.shown);
    std::ranges::partition(traits.xattrs, [](const Xattr& xattr) { return !isAcl(xattr.name); });
    for (const Xattr& xattr : traits.xattrs)
        if (!setLocalXattr(copy, xattr)) giveUpXattr(traits, xattr.name, copy.shown, std::strerror(errno), unkept);
    const timespec times[2] = {timeOf(a.atime), timeOf(a.mtime)};
    const bool done = copy.fd >= 0 ? ::fchmod(copy.fd, a.mode & 07777) == 0 && ::futimens(copy.fd, times) == 0
                                   : (S_ISLNK(a.mode) || ::chmod(path, a.mode & 07777) == 0) &&
                                         ::utimensat(AT_FDCWD, path, times, AT_SYMLINK_NOFOLLOW) == 0;
    if (!done) return localError(copy.shown);
    return Ok{};
}

} // namespace skua::client
