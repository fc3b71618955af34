// The calls of skua.h on names and directories.
#include <cstdio>
#include "client/api/connection.h"
#include "client/vfs/paths/path_error.h"

namespace skua::api {

namespace {

static_assert(SKUA_NOREPLACE == RENAME_NOREPLACE && SKUA_EXCHANGE == RENAME_EXCHANGE);
constexpr std::size_t kMostEntries = 1024; // of one call

Task<Result<>> makeName(Request& request, std::string path, u32 mode, std::string target) {
    return request.paths->make(std::move(path), {"", mode, 0, std::move(target)});
}

Task<Result<>> removeFile(Request& request, std::string path) { return request.paths->unlink(std::move(path)); }

Task<Result<>> removeDirectory(Request& request, std::string path) { return request.paths->rmdir(std::move(path)); }

Task<Result<>> renamePath(Request& request, std::string from, std::string to, unsigned flags) {
    return request.paths->rename(std::move(from), std::move(to), flags);
}

Task<Result<>> linkPath(Request& request, std::string existing, std::string path) {
    return request.paths->link(std::move(existing), std::move(path));
}

Task<Result<std::string>> targetOf(Request& request, std::string path) {
    CO_TRY(const auto found, co_await request.paths->find(path, client::Follow::kNotLast));
    if (!S_ISLNK(found.node->attributes.mode)) co_return client::pathError(Code::Invalid, path + " is not a symbolic link");
    co_return co_await request.session->vfs.names.readLink(found.node);
}

Task<Result<>> openDirectory(Request& request, std::string path, skua_file number, int, u32) {
    const Use handle = request.session->add(number, path);
    CO_TRY(const auto found, co_await request.paths->find(path, client::Follow::kLast));
    if (!found.node->directory()) co_return Error(Code::NotDirectory, path);
    handle->listing.emplace(request.session->vfs, found.node);
    co_return Ok{};
}

// An entry that has been removed since the listing keeps a mode of 0.
Task<> lookUpEntry(vfs::Vfs& vfs, vfs::NodePtr dir, skua_entry& entry, Result<>& all) {
    const auto node = co_await vfs.names.lookup(dir, entry.name);
    if (!node && node.code() != Code::NotFound) all = node.error();
    if (!node) co_return;
    entry.attributes = attributesOf(vfs, **node);
    vfs.nodes.forget((*node)->ino, 1);
}

// `offset` moves behind the entries.
Task<Result<std::vector<skua_entry>>> entriesFrom(vfs::Vfs& vfs, vfs::Listing& listing, u64& offset, std::size_t most) {
    std::vector<skua_entry> entries;
    const vfs::Listing::Visit add = [&](const vfs::Listing::Item& item, u64 next) {
        if (entries.size() == most) return false;
        offset = next;
        if (item.name == "." || item.name == "..") return true;
        skua_entry& entry = entries.emplace_back();
        item.name.copy(entry.name, sizeof entry.name - 1);
        if (const vfs::NodePtr node = listing.take(item)) {
            entry.attributes = attributesOf(vfs, *node);
            vfs.nodes.forget(node->ino, 1);
        }
        return true;
    };
    for (u64 before = ~offset; entries.empty() && offset != before;) {
        before = offset;
        CO_TRY_OK(co_await listing.read(before, true, add));
        Result<> all = Ok{};
        TaskGroup lookups;
        for (skua_entry& entry : entries)
            if (entry.attributes.mode == 0) lookups.spawn(lookUpEntry(vfs, listing.node(), entry, all));
        co_await lookups.all();
        CO_TRY_OK(all);
        std::erase_if(entries, [](const skua_entry& entry) { return entry.attributes.mode == 0; });
    }
    co_return entries;
}

Task<Result<std::vector<skua_entry>>> nextEntries(Request& request, skua_file number, std::size_t most) {
    CO_TRY(const Use handle, request.session->use(request, number));
    if (!handle->listing) co_return Error(Code::NotDirectory, handle->path);
    auto turn = handle->listingTurn.acquire();
    co_await turn;
    u64 offset = handle->listed;
    auto entries = co_await entriesFrom(request.session->vfs, *handle->listing, offset, most);
    if (entries && !request.gone()) handle->listed = offset;
    handle->listingTurn.release();
    co_return entries;
}

} // namespace

} // namespace skua::api

using namespace skua;
using namespace skua::api;

int skua_mkdir(skua_fs* fs, const char* path, uint32_t mode) { return perform(fs, makeName, path, S_IFDIR | (mode & 01777), ""); }

int skua_rmdir(skua_fs* fs, const char* path) { return perform(fs, removeDirectory, path); }

int skua_unlink(skua_fs* fs, const char* path) { return perform(fs, removeFile, path); }

int skua_rename(skua_fs* fs, const char* from, const char* to, int flags) {
    if (flags != 0 && flags != SKUA_NOREPLACE && flags != SKUA_EXCHANGE) return unknownFlags();
    return perform(fs, renamePath, from, to, flags);
}

int skua_link(skua_fs* fs, const char* existing, const char* path) { return perform(fs, linkPath, existing, path); }

int skua_symlink(skua_fs* fs, const char* target, const char* path) {
    if (target && !*target) return fail(ENOENT, "the target of a symbolic link is empty");
    if (target && std::strlen(target) >= client::kMaxPath)
        return fail(ENAMETOOLONG, "the target of a symbolic link has at most 4,095 bytes");
    return perform(fs, makeName, path, S_IFLNK | 0777, target);
}

int64_t skua_readlink(skua_fs* fs, const char* path, char* target, size_t size) {
    return performForBytes(target, size, fs, targetOf, path);
}

skua_file skua_opendir(skua_fs* fs, const char* path) { return openHandle(fs, openDirectory, path, 0, 0); }

int64_t skua_readdir(skua_fs* fs, skua_file directory, skua_entry* entries, size_t most) {
    if (!entries || most == 0) return fail(EINVAL, "there is no room for an entry");
    std::vector<skua_entry> next;
    if (const int failed = performInto(next, fs, nextEntries, directory, std::min(most, kMostEntries))) return failed;
    std::ranges::copy(next, entries);
    return std::ssize(next);
}
