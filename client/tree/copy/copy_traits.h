// Traits: what a copy keeps of a file besides its bytes. Where it cannot keep something, it takes rights away rather than
// give any, and notes that in an Unkept.
#pragma once

#include <sys/stat.h>
#include <map>
#include "client/vfs/paths/access.h"

namespace skua::client {

struct Traits {
    Attributes attributes; // mode, owner and times
    Xattrs xattrs;
    bool hasAcl() const;
    u32 modeWithoutAcl() const; // nine bits that give nobody more rights than the ACL does
};

// One line for each kind of loss, however many files it concerns.
class Unkept {
public:
    void add(const std::string& path, const std::string& what, const std::string& why);
    std::vector<std::string> lines() const;

private:
    struct Files {
        std::string first;
        u64 count = 0;
    };
    std::map<std::pair<std::string, std::string>, Files> kinds_;
};

Attributes attributesOf(const struct stat& st); // without an inode
// Follows a symbolic link, unless `attributes` are those of the link.
Result<Traits> localTraits(const std::string& path, const Attributes& attributes);

// Whether this process may give its files that group.
bool mayUseGroup(u32 gid);
// The copy has this owner instead of the original's.
void changeOwner(Traits& traits, Owner owner, const std::string& path, Unkept& unkept);
// Drops the extended attributes that SkuaFS does not store, that this user may not set, or that do not fit.
void fitForSkua(Traits& traits, const std::string& path, Unkept& unkept);

struct LocalCopy {
    std::string path;
    std::string shown; // in messages
    int fd = -1;       // if it is open, `path` is not used
};
// Until this call, only the copy's owner may have access to it.
Result<> applyLocally(Traits traits, const LocalCopy& copy, Unkept& unkept);

} // namespace skua::client
