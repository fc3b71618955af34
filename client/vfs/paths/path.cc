#include "client/vfs/paths/path.h"

#include "client/vfs/paths/path_error.h"
#include "client/vfs/paths/path_walk.h"
#include "client/vfs/paths/removable.h"
#include "core/base/text.h"
#include "core/data/names.h"

namespace skua::client {

Result<std::vector<std::string>> splitPath(std::string_view path) {
    if (path.size() > kMaxPath) return Error(Code::NameTooLong, "a path has at most 4,096 bytes");
    if (path.empty()) return Error(Code::NotFound, "a path is empty");
    std::vector<std::string> parts;
    for (const std::string_view part : splitAt(path, '/')) {
        if (part.empty() || part == ".") continue;
        if (part != "..") TRY_OK(checkName(part));
        parts.emplace_back(part);
    }
    return parts;
}

std::string joinPath(std::string_view dir, std::string_view name) {
    std::string path(dir);
    if (path.empty() || path.back() != '/') path += '/';
    return path.append(name);
}

std::string parentOf(std::string_view path) {
    while (path.size() > 1 && path.back() == '/') path.remove_suffix(1);
    const auto cut = path.rfind('/');
    if (cut == std::string_view::npos || cut == 0) return "/";
    return std::string(path.substr(0, cut));
}

std::string lastName(std::string_view path) {
    while (path.size() > 1 && path.back() == '/') path.remove_suffix(1);
    return std::string(path.substr(path.rfind('/') + 1));
}

Result<std::string> remotePath(const std::string& text) {
    std::string path = isRemote(text) ? text.substr(5) : text;
    if (path.empty() && isRemote(text)) path = "/";
    if (path.empty() || path[0] != '/')
        return pathError(Code::Invalid, "\"" + text + "\" is not a path in SkuaFS; write /dir/file or skua:/dir/file");
    return path;
}

namespace {

struct Step {
    std::string name;
    Attributes attributes;
};

std::string textOf(const std::vector<Step>& way) {
    std::string path;
    for (std::size_t i = 1; i < way.size(); i++) path += "/" + way[i].name;
    return path.empty() ? "/" : path;
}

} // namespace

Task<Result<Place>> resolve(Metadata& metadata, std::string path, Follow follow, std::optional<Creator> make) {
    CO_TRY_AT(path, const auto names, splitPath(path));
    const bool directory = path.ends_with('/') || path.ends_with("/.");
    Step root;
    root.attributes.inode = metadata.root();
    PathWalk walk(root, path, names, directory ? Follow::kLast : follow, directory);
    const std::vector<Step>& way = walk.way();
    for (auto name = walk.next(); name; name = walk.next()) {
        const InodeId dir = walk.here().attributes.inode;
        const auto named = [&] { return joinPath(textOf(way), *name); };
        const auto entry = co_await metadata.inodes.lookup(dir, *name);
        if (entry.code() == Code::NotFound && walk.atLastName()) co_return Place{dir, *name, {}, named()};
        if (entry.code() == Code::NotFound && make) {
            CO_TRY_AT(textOf(way), Access access, co_await accessIn(metadata, dir, *make, S_IFDIR));
            access.mode |= 0300;
            const auto made = co_await makeDirectory(metadata, dir, *name, access);
            if (!made && made.code() != Code::Exists) co_return withPath(made.error(), named());
            walk.repeat(*name); // it is there now, by us or somebody else
            continue;
        }
        CO_TRY_OK_AT(named(), entry);
        CO_TRY(const bool follows, walk.follows(entry->attributes.mode));
        if (follows) {
            CO_TRY_AT(named(), const std::string target, co_await metadata.inodes.readLink(entry->inode));
            CO_TRY_OK(walk.expand(target));
        } else if (!walk.enter({*name, entry->attributes}, entry->attributes.mode)) {
            co_return Error(Code::NotDirectory, textOf(way));
        }
    }
    Place place{{}, walk.here().name, walk.here().attributes, textOf(way)};
    if (way.size() > 1) {
        place.dir = way[way.size() - 2].attributes.inode;
    } else {
        CO_TRY_AT(path, place.attributes, co_await metadata.inodes.getAttr(metadata.root()));
    }
    co_return place;
}

Task<Result<Place>> resolveExisting(Metadata& metadata, std::string path, Follow follow) {
    CO_TRY(Place place, co_await resolve(metadata, path, follow));
    if (!place.exists()) co_return Error(Code::NotFound, place.path);
    co_return place;
}

Task<Result<Place>> resolveRemovable(Metadata& metadata, std::string path) {
    const std::string name = lastName(path), bare = joinPath(parentOf(path), name);
    CO_TRY(Place place, co_await resolveExisting(metadata, bare, Follow::kNotLast));
    if (place.name.empty()) co_return Error(Code::NotPermitted, "the root directory cannot be removed");
    if (name == "." || name == "..") co_return pathError(Code::Invalid, path + ": to remove " + place.path + ", write that path");
    if (path.ends_with('/') && !place.isDirectory()) co_return Error(Code::NotDirectory, place.path);
    co_return place;
}

} // namespace skua::client
