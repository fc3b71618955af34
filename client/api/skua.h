/* libskua: SkuaFS for programs, without a mount. This header is the reference; docs/using/programs.md has examples.
 *
 *   cc program.c $(pkg-config --cflags --libs skua)
 *
 * Compatibility. A program that is built with this header keeps working with every later libskua.so.1. Structures keep their
 * size and layout, and flags keep their values.
 *
 * Errors. A call returns 0 or a count on success, and a negative errno value on failure. skua_error() then has a message.
 * Besides the errors of the Linux call with the same name, any call can return:
 *   ETIMEDOUT  The servers did not answer in time, and nothing was changed.
 *   EIO        Data is unreadable, or a change was not confirmed and may or may not have happened.
 *   EACCES     The key lacks the right. The key alone decides: like `skua`, the library does not check modes or ACLs.
 *   ENOTCONN   The library cannot connect, for example because the key's file is missing.
 *   EINTR      The function that was given to skua_on_wait() has ended the wait.
 * If the process runs out of memory, the library may end it.
 *
 * Paths begin at the root of the key's volume, with or without a slash. "DIR/.snapshots/NAME" leads into a snapshot. New files
 * belong to the effective user and group of the process. The umask is read when a connection starts.
 *
 * Threads. Any number of threads may use a connection and its files at once. A connection has threads of its own, which block
 * all signals. The library installs no signal handler, and neither a signal nor pthread_cancel() interrupts a call.
 *
 * fork(). The child can use the parent's connections: its first call connects again. The parent's open files and directories
 * stay the parent's, and give EBADF in the child.
 *
 * Consistency is that of a mount. Other clients see a new file, and changes to a file, after skua_sync() or skua_close(). What a
 * process has not synced or closed when it ends may be lost.
 */
#ifndef SKUA_H
#define SKUA_H

#include <stddef.h>
#include <stdint.h>

#ifdef __cplusplus
extern "C" {
#endif

/* A connection to a cluster. */
typedef struct skua_fs skua_fs;
/* An open file or directory. It is greater than 0, and a process never uses the same value twice. */
typedef int64_t skua_file;

/* ---- Connections ---- */

/* The release of the library, such as "0.1.0". */
const char* skua_release(void);
/* The message of this thread's last failed call. It is valid until the thread's next call. */
const char* skua_error(void);

/* `config` is the path of a skua.conf. With NULL, it is searched as by `skua`. `options` is NULL or a list with commas:
 *   timeout=TIME   how long a request waits for servers that are away, such as 30s (default: 4 minutes, and 30 s to connect)
 * The environment variable SKUA_LOG_LEVEL=debug|info|warn|error sets what the library writes to stderr (default: error). */
int skua_connect(const char* config, const char* options, skua_fs** fs);
/* Closes the files that are still open, and frees the connection even if that fails. No other call may be using `fs`. */
int skua_disconnect(skua_fs* fs);

/* While a call of this thread waits or moves data, it calls give_up(context) every 50 ms. If the result is not 0, the call
 * returns -EINTR and no longer uses the caller's memory. A change that it has begun may still take effect. NULL removes the
 * function. */
void skua_on_wait(int (*give_up)(void* context), void* context);

/* ---- Files ---- */

/* Opens a regular file. `flags` are those of <fcntl.h>: O_RDONLY, O_WRONLY or O_RDWR, and O_CREAT, O_EXCL, O_TRUNC, O_APPEND,
 * O_NOFOLLOW, O_NOATIME, O_SYNC or O_DSYNC. O_CLOEXEC is ignored, and any other flag gives EINVAL. */
skua_file skua_open(skua_fs* fs, const char* path, int flags, uint32_t mode);
/* Makes the changes durable, and releases the file's locks. Check the result: writes can fail as late as here. The file or
 * directory is closed in any case. */
int skua_close(skua_fs* fs, skua_file file);
/* Returns fewer than `size` bytes only at the end of the file. In this call and the next two, an offset or a size that would be
 * negative as an off_t gives EINVAL, and so does such a sum of both. */
int64_t skua_read(skua_fs* fs, skua_file file, void* buffer, size_t size, uint64_t offset);
/* Returns `size`, or an error after which a part may have been written. With O_APPEND, `offset` is ignored, and
 * the writes of other threads can come between the parts of a write of over 1 MiB. */
int64_t skua_write(skua_fs* fs, skua_file file, const void* buffer, size_t size, uint64_t offset);
int skua_truncate(skua_fs* fs, skua_file file, uint64_t size);
int skua_sync(skua_fs* fs, skua_file file);

/* One range for skua_read_many(). */
struct skua_range {
    skua_file file;   /* An open file, or 0 to use `path`. */
    const char* path; /* The call opens and closes this file, once for all ranges with the same path. */
    int64_t offset;   /* A negative offset counts from the end of the file. */
    size_t size;      /* The most bytes to read. */
    void* buffer;     /* If NULL, the call allocates what it needs, and the caller gives that to skua_free(). */
    int64_t result;   /* Set by the call: the number of bytes, or a negative errno value. */
};
/* Reads all ranges, many at a time and in any order. It returns 0, or the error of the first range that has failed. The others
 * are read all the same, but after ETIMEDOUT those that have not begun get that error, too. All ranges get the error if the call
 * is interrupted, cannot connect, or has a range with neither a file nor a path.
 *
 * If the file of a path is replaced, or emptied and written again, its ranges come from one version or fail with ESTALE. Edits in
 * place and appends may show in part. */
int skua_read_many(skua_fs* fs, struct skua_range* ranges, size_t count);
/* The same with the caller's own memory for ranges whose buffer is NULL. When the size of such a range is known, this thread
 * calls allocate(context, range), while other ranges are being read. range->result is the number of bytes that it needs, which
 * may be 0, and the function sets range->buffer. If that stays NULL, the range fails with ENOMEM. The caller frees the buffers,
 * also those of ranges that fail later. */
int skua_read_many_into(skua_fs* fs, struct skua_range* ranges, size_t count,
                        void (*allocate)(void* context, struct skua_range* range), void* context);

/* The same in steps and without a callback, for languages whose runtime may end a thread that calls into it, as Python does at
 * exit. The ranges must stay in place, and the connection open, until skua_batch_end(). One thread at a time may use a batch. */
typedef struct skua_batch skua_batch;
/* If it fails, *batch is NULL, and all ranges get the error. */
int skua_batch_begin(skua_fs* fs, struct skua_range* ranges, size_t count, skua_batch** batch);
/* A result greater than 0 is the number of ranges that now need memory. *indexes has their positions until the next call with
 * this batch. Treat each as allocate() would, and call this again. Any other result is final, and is that of skua_read_many(). */
int64_t skua_batch_continue(skua_batch* batch, const size_t** indexes);
/* Stops a batch that is unfinished, and frees it. NULL is allowed. */
void skua_batch_end(skua_batch* batch);

/* Frees what a call has allocated for the caller. NULL is allowed. */
void skua_free(void* memory);

/* ---- Locks ---- */

enum {
    SKUA_UNLOCK = 0,
    SKUA_SHARED = 1,
    SKUA_EXCLUSIVE = 2,
    SKUA_WAIT = 4 /* Add this to wait for the lock. Without it, a lock that is taken gives EAGAIN. */
};
/* Locks are advisory, hold across the cluster, and belong to the open file. The next holder sees what was written to this file,
 * and to files that were synced or closed. This one is like flock() on a mount. */
int skua_lock(skua_fs* fs, skua_file file, int how);
/* This one is like fcntl(F_OFD_SETLK), and independent of skua_lock(). A size of 0 reaches to any end of the file. */
int skua_lock_range(skua_fs* fs, skua_file file, int how, uint64_t offset, uint64_t size);

/* ---- Attributes ---- */

struct skua_time {
    int64_t seconds; /* since 1970 */
    int64_t nanoseconds;
};
struct skua_stat {
    uint64_t inode; /* In a snapshot, its highest bit is set. Each snapshot has its own numbers, the same for all clients. */
    uint64_t size;
    uint32_t mode; /* with the type, for S_ISDIR() and the like */
    uint32_t links;
    uint32_t uid;
    uint32_t gid;
    struct skua_time atime;
    struct skua_time mtime;
    struct skua_time ctime;
    uint64_t reserved[6];
};
enum {
    SKUA_NOFOLLOW = 1 /* A symbolic link at the end of the path is meant itself. */
};
int skua_stat(skua_fs* fs, const char* path, int flags, struct skua_stat* attributes);
int skua_fstat(skua_fs* fs, skua_file file, struct skua_stat* attributes);
int skua_chmod(skua_fs* fs, const char* path, uint32_t mode);
/* (uint32_t)-1 leaves the owner or the group as it is. */
int skua_chown(skua_fs* fs, const char* path, int flags, uint32_t uid, uint32_t gid);
/* NULL leaves that time as it is. */
int skua_set_times(skua_fs* fs, const char* path, int flags, const struct skua_time* atime, const struct skua_time* mtime);

/* These two return the length of the value, or of the names with a NUL after each. With a size of 0, they return only that
 * length. Another size that is too small gives ERANGE. */
int64_t skua_get_xattr(skua_fs* fs, const char* path, const char* name, void* value, size_t size);
int64_t skua_list_xattrs(skua_fs* fs, const char* path, char* names, size_t size);
/* `flags` is 0, or XATTR_CREATE or XATTR_REPLACE of <sys/xattr.h>. */
int skua_set_xattr(skua_fs* fs, const char* path, const char* name, const void* value, size_t size, int flags);
int skua_remove_xattr(skua_fs* fs, const char* path, const char* name);

/* ---- Names and directories ---- */

int skua_mkdir(skua_fs* fs, const char* path, uint32_t mode);
int skua_rmdir(skua_fs* fs, const char* path);
int skua_unlink(skua_fs* fs, const char* path);
enum { SKUA_NOREPLACE = 1, SKUA_EXCHANGE = 2 };
/* `flags` is 0 or one of the two above, which work as in renameat2(). */
int skua_rename(skua_fs* fs, const char* from, const char* to, int flags);
int skua_link(skua_fs* fs, const char* existing, const char* path);
int skua_symlink(skua_fs* fs, const char* target, const char* path);
/* Returns the length of the target, and stores no NUL after it. `size` works as in skua_get_xattr(). */
int64_t skua_readlink(skua_fs* fs, const char* path, char* target, size_t size);

struct skua_entry {
    struct skua_stat attributes; /* of a symbolic link itself */
    char name[256];              /* ends with a NUL */
};
/* skua_close() closes it. */
skua_file skua_opendir(skua_fs* fs, const char* path);
/* Stores the next entries, in no particular order and without "." and "..". It returns their number, which is 0 only at the
 * end. After an error, the next call returns the same entries. After EINTR, it may skip them. */
int64_t skua_readdir(skua_fs* fs, skua_file directory, struct skua_entry* entries, size_t most);

/* ---- Past versions and snapshots ---- */

struct skua_version {
    uint64_t number; /* as `skua versions` shows it; numbers change when versions come or go */
    uint64_t size;
    uint32_t is_directory;
    uint32_t reserved0;
    struct skua_time mtime;
    struct skua_time ended;  /* when it was removed or replaced */
    struct skua_time purged; /* when its retention ends */
    uint64_t reserved[4];
};
/* Returns the number of past versions of a path, and an array of them for skua_free(). */
int64_t skua_versions(skua_fs* fs, const char* path, struct skua_version** versions);
/* Restores a version under the free name `to`. If `to` is NULL, it replaces `path`, whose file becomes a past version. Number 0
 * means the name that was removed last, and replaces nothing. A directory comes back empty. */
int skua_undelete(skua_fs* fs, const char* path, uint64_t number, const char* to);

struct skua_snapshot {
    struct skua_time taken;
    uint64_t reserved[6];
    char name[256]; /* ends with a NUL */
};
/* `volume` is "/" or the top directory of a volume. A snapshot has what was synced or closed before it. */
int skua_create_snapshot(skua_fs* fs, const char* volume, const char* name);
int skua_delete_snapshot(skua_fs* fs, const char* volume, const char* name);
/* Returns the number of snapshots, and an array of them for skua_free(). The oldest comes first. */
int64_t skua_snapshots(skua_fs* fs, const char* volume, struct skua_snapshot** snapshots);

#ifdef __cplusplus
}
#endif

#endif
