// GETXATTR, SETXATTR, LISTXATTR, REMOVEXATTR.
#include "fuse/kernel/operations.h"
#include "fuse/mount.h"

namespace skua::fuse {

namespace {

void answer(Request& request, const std::string& value, std::size_t size) {
    if (size == 0) request.reply(fuse_reply_xattr, value.size());
    else if (value.size() > size) request.fail(ERANGE);
    else request.bytes(value);
}

Task<Result<>> getOne(Mount& mount, Request& request, u64 ino, std::string name, std::size_t size) {
    const NodePtr node = mount.nodes.of(ino);
    if (client::isAcl(name) && !kernel(node).aclsOf) kernel(node).aclsOf = node->ctime();
    CO_TRY(const std::string value, co_await getXattr(mount.vfs, node, name));
    answer(request, value, size);
    co_return Ok{};
}

Task<Result<>> listAll(Mount& mount, Request& request, u64 ino, std::size_t size) {
    CO_TRY(const auto all, co_await listXattr(mount.vfs, mount.nodes.of(ino)));
    std::string names;
    for (const std::string& name : all) names += name + '\0';
    answer(request, names, size);
    co_return Ok{};
}

Task<Result<>> setOne(Mount& mount, Request& request, u64 ino, std::string name, std::string value, int flags) {
    return setXattr(mount.vfs, request, mount.nodes.of(ino), std::move(name), std::move(value), flags);
}

Task<Result<>> removeOne(Mount& mount, Request& request, u64 ino, std::string name) {
    return removeXattr(mount.vfs, request, mount.nodes.of(ino), std::move(name));
}

} // namespace

void addXattrRequests(fuse_lowlevel_ops& ops) {
    ops.getxattr = [](fuse_req_t req, fuse_ino_t ino, const char* name, size_t size) { serve(req, getOne, ino, name, size); };
    ops.setxattr = [](fuse_req_t req, fuse_ino_t ino, const char* name, const char* value, size_t size, int flags) {
        serve(req, setOne, ino, name, std::string(value, size), flags);
    };
    ops.listxattr = [](fuse_req_t req, fuse_ino_t ino, size_t size) { serve(req, listAll, ino, size); };
    ops.removexattr = [](fuse_req_t req, fuse_ino_t ino, const char* name) { serve(req, removeOne, ino, name); };
}

} // namespace skua::fuse
