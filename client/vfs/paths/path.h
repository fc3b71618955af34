// Paths as text, and their resolution at the servers, by the rules of path_walk.h.
//
// Errors name the path, or the part of it that failed. A path has at most 4,096 bytes.
#pragma once

#include <optional>
#include <string>
#include <tuple>
#include <vector>
#include "client/client.h"
#include "client/vfs/paths/access.h"

// As CO_TRY and CO_TRY_OK, but an error gets `path` in front of its detail.
#define CO_TRY_AT(path, decl, ...)                                                                             \
    auto SKUA_CAT(try_, __LINE__) = (__VA_ARGS__);                                                             \
    if (!SKUA_CAT(try_, __LINE__)) co_return ::skua::client::withPath(SKUA_CAT(try_, __LINE__).error(), path); \
    decl = std::move(*SKUA_CAT(try_, __LINE__))
#define CO_TRY_OK_AT(path, ...) \
    do { CO_TRY_AT(path, std::ignore, __VA_ARGS__); } while (0)

namespace skua::client {

inline constexpr std::size_t kMaxPath = 4096;

enum class Follow : u8 { kLast, kNotLast }; // a symlink at the end: followed, or what is meant

struct Place {
    InodeId dir;                          // where the last name is; the root: none
    std::string name;                     // empty: the root itself
    std::optional<Attributes> attributes; // none: the name is free (its directory exists)
    std::string path;                     // cleaned, absolute
    bool exists() const { return attributes.has_value(); }
    bool isDirectory() const { return attributes && attributes->inode.isDirectory(); }
};

// NotFound if a directory on the way is missing, unless `make` says for whom to make it; a missing last name is no error.
Task<Result<Place>> resolve(Metadata& metadata, std::string path, Follow follow, std::optional<Creator> make = {});
// As resolve(), but NotFound if it does not exist.
Task<Result<Place>> resolveExisting(Metadata& metadata, std::string path, Follow follow);

// "/a//b/./c/" -> {"a","b","c"}; ".." stays. Invalid, NameTooLong.
Result<std::vector<std::string>> splitPath(std::string_view path);
std::string joinPath(std::string_view dir, std::string_view name);
std::string parentOf(std::string_view path); // "/" of "/"
std::string lastName(std::string_view path);

// Users write "skua:/a" where a path could also be a local one.
inline bool isRemote(const std::string& text) { return text.starts_with("skua:"); }
// "skua:/a" -> "/a"; a bare "/a" too. Invalid: it is no remote path.
Result<std::string> remotePath(const std::string& text);

} // namespace skua::client
