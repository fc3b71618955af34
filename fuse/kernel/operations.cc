#include "fuse/kernel/operations.h"

#include "fuse/mount.h"

namespace skua::fuse {

namespace {

constexpr unsigned kReadAhead = 1u << 20;
constexpr unsigned kMaxBackground = 128;

void onInit(void* user, fuse_conn_info* connection) {
    const MountOptions& options = static_cast<const Mount*>(user)->options;
    const unsigned locks = FUSE_CAP_FLOCK_LOCKS | FUSE_CAP_POSIX_LOCKS;
    const unsigned acls = FUSE_CAP_POSIX_ACL | FUSE_CAP_DONT_MASK; // a default ACL takes the place of the umask
    const unsigned wanted = (options.acl ? acls : 0) | (options.local_locks ? 0 : locks) | FUSE_CAP_ASYNC_READ |
                            FUSE_CAP_ATOMIC_O_TRUNC | FUSE_CAP_AUTO_INVAL_DATA | FUSE_CAP_READDIRPLUS | FUSE_CAP_ASYNC_DIO |
                            FUSE_CAP_PARALLEL_DIROPS | FUSE_CAP_CACHE_SYMLINKS | FUSE_CAP_EXPORT_SUPPORT;
    // Never READDIRPLUS_AUTO: attributes come with the names anyway, and `ls -l` reads all names before it looks.
    // Never WRITEBACK_CACHE: with it the kernel keeps its own idea of a file's end, and appends over what others appended.
    const unsigned never = FUSE_CAP_READDIRPLUS_AUTO | FUSE_CAP_SPLICE_READ | FUSE_CAP_SPLICE_WRITE | FUSE_CAP_SPLICE_MOVE |
                           FUSE_CAP_WRITEBACK_CACHE | FUSE_CAP_HANDLE_KILLPRIV | (options.local_locks ? locks : 0);
    connection->want &= ~never;
    connection->want |= wanted & connection->capable;
    connection->max_read = options.max_read; // libfuse wants the same as in -o
    connection->max_readahead = kReadAhead;
    connection->max_background = kMaxBackground;
    connection->congestion_threshold = kMaxBackground * 3 / 4;
    connection->time_gran = 1;
}

} // namespace

fuse_lowlevel_ops operations() {
    fuse_lowlevel_ops ops{};
    ops.init = onInit;
    addLookupRequests(ops);
    addAttributeRequests(ops);
    addXattrRequests(ops);
    addNameRequests(ops);
    addDirectoryRequests(ops);
    addOpenRequests(ops);
    addDataRequests(ops);
    addLockRequests(ops);
    addCloseRequests(ops);
    return ops;
}

} // namespace skua::fuse
