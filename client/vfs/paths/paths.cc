#include "client/vfs/paths/paths.h"

#include <stdio.h>
#include <algorithm>
#include "client/vfs/paths/path_error.h"
#include "client/vfs/paths/path_walk.h"
#include "core/data/names.h"

namespace skua::vfs {

using client::Follow;

// A wait for servers may take minutes, and the program may have written the same path again since it gave up.
static Result<> stillWanted(const Call& call) {
    if (call.gone()) return Error(Code::Busy, "the call was interrupted");
    return Ok{};
}

Paths::Found::~Found() {
    for (const NodePtr& one : lookedUp_) nodes_.forget(one->ino, 1);
}

Task<Result<Paths::Found>> Paths::walk(std::string path, Follow follow) {
    Found found(vfs_.nodes);
    CO_TRY(const auto names, client::splitPath(path));
    const bool dot = path.ends_with("/.") || path.ends_with("/./");
    found.slash = dot || path.ends_with('/');
    client::PathWalk walk(vfs_.nodes.of(1), path, names, dot ? Follow::kLast : follow, found.slash);
    for (auto name = walk.next(); name; name = walk.next()) {
        found.name = *name;
        found.dir = walk.here();
        const auto next = co_await vfs_.names.lookup(found.dir, *name);
        if (next) found.lookedUp_.push_back(*next);
        CO_TRY_OK(stillWanted(call_));
        if (next.code() == Code::NotFound && walk.atLastName() && !dot) co_return std::move(found);
        CO_TRY_AT(path, const NodePtr node, next);
        CO_TRY(const bool follows, walk.follows(node->attributes.mode));
        if (follows) {
            CO_TRY(const std::string target, co_await vfs_.names.readLink(node));
            CO_TRY_OK(walk.expand(target));
        } else if (!walk.enter(node, node->attributes.mode)) {
            co_return Error(Code::NotDirectory, path);
        }
    }
    found.node = walk.here();
    if (dot || found.lookedUp_.empty() || found.node != found.lookedUp_.back()) { // The path ends without a name.
        found.dir = found.node;
        found.name = ".";
    }
    co_return std::move(found);
}

Task<Result<Paths::Found>> Paths::find(std::string path, Follow follow) {
    auto found = co_await walk(path, follow);
    if (found && !found->node) co_return Error(Code::NotFound, path);
    co_return std::move(found);
}

Task<Result<>> Paths::open(File& file, std::string path, int flags, u32 mode) {
    const bool exclusive = (flags & O_CREAT) && (flags & O_EXCL);
    const Follow follow = exclusive || (flags & O_NOFOLLOW) ? Follow::kNotLast : Follow::kLast;
    CO_TRY(Found at, co_await walk(path, follow));
    if (!at.node && !(flags & O_CREAT)) co_return Error(Code::NotFound, path);
    if (!at.node && at.slash) co_return Error(Code::IsDirectory, path);
    if (!at.node) {
        CO_TRY_OK(co_await vfs_.attributes.refresh(at.dir)); // The file may inherit its group.
        CO_TRY_OK(stillWanted(call_));
        CO_TRY_OK(co_await file.create(call_, at.dir, at.name, flags, S_IFREG | (mode & 07777)));
        at.lookedUp_.push_back(file.node());
    } else {
        if (exclusive) co_return Error(Code::Exists, path);
        if (at.node->directory()) co_return Error(Code::IsDirectory, path);
        if (S_ISLNK(at.node->attributes.mode)) co_return client::pathError(Code::Invalid, path + " is a symlink");
        if (!at.node->id.isFile()) co_return client::pathError(Code::Invalid, path + " is not a regular file");
        CO_TRY_OK(co_await file.open(call_, at.node, flags));
    }
    if ((flags & O_ACCMODE) == O_WRONLY) file.bypassCache();
    co_return Ok{};
}

Task<Result<>> Paths::openForReading(File& file, NodePtr dir, std::string path) {
    const std::string name = path.substr(path.rfind('/') + 1);
    if (path.size() <= client::kMaxPath && checkName(name)) {
        Found at(vfs_.nodes);
        CO_TRY_AT(path, const NodePtr node, co_await vfs_.names.lookup(dir, name));
        at.lookedUp_.push_back(node);
        if (node->id.isFile()) co_return co_await file.open(call_, node, O_RDONLY);
    }
    co_return co_await open(file, path, O_RDONLY, 0);
}

Task<Result<>> Paths::make(std::string path, NewName wanted) {
    CO_TRY(Found at, co_await walk(path, Follow::kNotLast));
    if (at.node) co_return Error(Code::Exists, path);
    if (at.slash && !S_ISDIR(wanted.mode)) co_return Error(Code::NotFound, path);
    wanted.name = at.name;
    CO_TRY_OK(co_await vfs_.attributes.refresh(at.dir));
    CO_TRY(const NodePtr made, co_await vfs_.names.make(call_, at.dir, wanted));
    at.lookedUp_.push_back(made);
    co_return Ok{};
}

Task<Result<>> Paths::link(std::string existing, std::string path) {
    CO_TRY(const Found from, co_await find(existing, Follow::kNotLast));
    CO_TRY(Found to, co_await walk(path, Follow::kNotLast));
    if (to.node) co_return Error(Code::Exists, path);
    if (to.slash) co_return Error(Code::NotFound, path);
    if (from.node->directory()) co_return client::pathError(Code::NotPermitted, existing + " is a directory");
    CO_TRY(const NodePtr linked, co_await vfs_.names.link(call_, from.node, to.dir, to.name));
    to.lookedUp_.push_back(linked);
    co_return Ok{};
}

Task<Result<>> Paths::unlink(std::string path) {
    CO_TRY(const Found at, co_await find(path, Follow::kNotLast));
    if (at.node->directory()) co_return Error(Code::IsDirectory, path);
    co_return co_await vfs_.names.unlink(call_, at.dir, at.name);
}

Task<Result<>> Paths::rmdir(std::string path) {
    CO_TRY(const Found at, co_await find(path, Follow::kNotLast));
    if (!at.node->directory()) co_return Error(Code::NotDirectory, path);
    if (at.name == ".") co_return client::pathError(Code::Invalid, path + " does not end with a name");
    co_return co_await vfs_.names.rmdir(call_, at.dir, at.name);
}

Task<Result<>> Paths::rename(std::string from, std::string to, unsigned flags) {
    CO_TRY(const Found source, co_await walk(from, Follow::kNotLast));
    CO_TRY(const Found target, co_await walk(to, Follow::kNotLast));
    const bool exchange = flags & RENAME_EXCHANGE;
    if (!source.node) co_return Error(Code::NotFound, from);
    if (source.name == "." || target.name == ".") co_return Error(Code::Invalid, "both paths must end with a name");
    if (target.slash && !exchange && !source.node->directory()) co_return Error(Code::NotDirectory, from);
    if (target.node && (flags & RENAME_NOREPLACE)) co_return Error(Code::Exists, to);
    if (!target.node && exchange) co_return Error(Code::NotFound, to);
    const auto contains = [this](const NodePtr& node, const NodePtr& dir) {
        return std::ranges::count(vfs_.nodes.upFrom(dir->id), node) > 0;
    };
    if (contains(source.node, target.dir)) co_return client::pathError(Code::Invalid, from + " cannot be moved into itself");
    if (contains(target.node, source.dir))
        co_return client::pathError(exchange ? Code::Invalid : Code::NotEmpty, to + " contains the source");
    if (source.node == target.node) co_return Ok{};
    if (target.node && !exchange && source.node->directory() != target.node->directory())
        co_return Error(source.node->directory() ? Code::NotDirectory : Code::IsDirectory, to);
    CO_TRY_OK(co_await vfs_.closes.earlierSucceeded());
    const Move move{source.dir, target.dir, source.name, target.name, flags};
    co_return co_await vfs_.names.rename(move);
}

bool isSymlinkLoop(const Error& error) {
    return error.code == Code::Invalid &&
           (error.detail.ends_with("symlinks (a loop?)") || error.detail.ends_with(" is a symlink"));
}

} // namespace skua::vfs
