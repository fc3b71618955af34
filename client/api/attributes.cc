// The calls of skua.h on attributes.
#include <sys/xattr.h>
#include "client/api/connection.h"
#include "client/vfs/paths/file_time.h"

namespace skua::api {

namespace {

using Found = vfs::Paths::Found;
constexpr std::size_t kLongestValue = 64u << 10; // as on Linux

Task<Result<Found>> findNode(Request& request, std::string path, int flags) {
    const auto follow = flags & SKUA_NOFOLLOW ? client::Follow::kNotLast : client::Follow::kLast;
    return request.paths->find(std::move(path), follow);
}

Task<Result<struct skua_stat>> statPath(Request& request, std::string path, int flags) {
    CO_TRY(const Found found, co_await findNode(request, path, flags));
    CO_TRY_OK(co_await request.session->vfs.attributes.refresh(found.node));
    co_return attributesOf(request.session->vfs, *found.node);
}

Task<Result<struct skua_stat>> statHandle(Request& request, skua_file number) {
    CO_TRY(const Use handle, request.session->use(request, number));
    const vfs::NodePtr node = handle->listing ? handle->listing->node() : handle->file.node();
    CO_TRY_OK(co_await request.session->vfs.attributes.refresh(node));
    co_return attributesOf(request.session->vfs, *node);
}

Task<Result<>> changePath(Request& request, std::string path, int flags, vfs::AttributeChange change) {
    CO_TRY(const Found found, co_await findNode(request, path, flags));
    co_return co_await vfs::changeAttributes(request.session->vfs, request, found.node, change);
}

Task<Result<std::string>> xattrValue(Request& request, std::string path, std::string name) {
    CO_TRY(const Found found, co_await findNode(request, path, 0));
    co_return co_await vfs::getXattr(request.session->vfs, found.node, name);
}

Task<Result<std::string>> xattrNames(Request& request, std::string path) {
    CO_TRY(const Found found, co_await findNode(request, path, 0));
    CO_TRY(const auto names, co_await vfs::listXattr(request.session->vfs, found.node));
    std::string all;
    for (const std::string& name : names) all += name + '\0';
    co_return all;
}

Task<Result<>> putXattr(Request& request, std::string path, std::string name, std::string value, int flags) {
    CO_TRY(const Found found, co_await findNode(request, path, 0));
    co_return co_await vfs::setXattr(request.session->vfs, request, found.node, name, value, flags);
}

Task<Result<>> dropXattr(Request& request, std::string path, std::string name) {
    CO_TRY(const Found found, co_await findNode(request, path, 0));
    co_return co_await vfs::removeXattr(request.session->vfs, request, found.node, name);
}

} // namespace

struct skua_stat attributesOf(vfs::Vfs& vfs, const vfs::Node& node) {
    const struct stat st = vfs.attributes.statOf(node);
    return {st.st_ino, static_cast<u64>(st.st_size), st.st_mode,           static_cast<u32>(st.st_nlink), st.st_uid,
            st.st_gid, timeFrom(st.st_atim),         timeFrom(st.st_mtim), timeFrom(st.st_ctim),          {}};
}

} // namespace skua::api

using namespace skua;
using namespace skua::api;

int skua_stat(skua_fs* fs, const char* path, int flags, struct skua_stat* attributes) {
    if (flags & ~SKUA_NOFOLLOW) return unknownFlags();
    return attributes ? performInto(*attributes, fs, statPath, path, flags) : missingArgument();
}

int skua_fstat(skua_fs* fs, skua_file file, struct skua_stat* attributes) {
    return attributes ? performInto(*attributes, fs, statHandle, file) : missingArgument();
}

int skua_chmod(skua_fs* fs, const char* path, uint32_t mode) {
    vfs::AttributeChange change;
    change.mode = mode & 07777;
    return perform(fs, changePath, path, 0, change);
}

int skua_chown(skua_fs* fs, const char* path, int flags, uint32_t uid, uint32_t gid) {
    if (flags & ~SKUA_NOFOLLOW) return unknownFlags();
    vfs::AttributeChange change;
    if (uid != ~0u) change.uid = uid;
    if (gid != ~0u) change.gid = gid;
    return perform(fs, changePath, path, flags, change);
}

int skua_set_times(skua_fs* fs, const char* path, int flags, const skua_time* atime, const skua_time* mtime) {
    if (flags & ~SKUA_NOFOLLOW) return unknownFlags();
    for (const skua_time* time : {atime, mtime})
        if (time && (time->nanoseconds < 0 || time->nanoseconds >= i64{kSecond}))
            return fail(EINVAL, "nanoseconds must be between 0 and 999,999,999");
    struct skua_stat unchanged;
    if (!atime && !mtime) return skua_stat(fs, path, flags, &unchanged);
    vfs::AttributeChange change;
    if (atime) change.atime = client::wallOf({atime->seconds, atime->nanoseconds});
    if (mtime) change.mtime = client::wallOf({mtime->seconds, mtime->nanoseconds});
    return perform(fs, changePath, path, flags, change);
}

int64_t skua_get_xattr(skua_fs* fs, const char* path, const char* name, void* value, size_t size) {
    return performForBytes(value, size, fs, xattrValue, path, name);
}

int64_t skua_list_xattrs(skua_fs* fs, const char* path, char* names, size_t size) {
    return performForBytes(names, size, fs, xattrNames, path);
}

int skua_set_xattr(skua_fs* fs, const char* path, const char* name, const void* value, size_t size, int flags) {
    if (!value && size > 0) return missingArgument();
    if (flags != 0 && flags != XATTR_CREATE && flags != XATTR_REPLACE) return unknownFlags();
    if (size > kLongestValue) return fail(E2BIG, "an extended attribute has at most 64 KiB");
    return perform(fs, putXattr, path, name, std::string_view(static_cast<const char*>(value), size), flags);
}

int skua_remove_xattr(skua_fs* fs, const char* path, const char* name) { return perform(fs, dropXattr, path, name); }
