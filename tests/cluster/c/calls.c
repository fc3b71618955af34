/* calls PART DIRECTORY: checks one part of skua.h on the cluster of SKUA_CONFIG, below a directory that it makes. */
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <signal.h>
#include <skua.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <sys/xattr.h>
#include <unistd.h>

#define IS(expected, call) is(__LINE__, #call, (int64_t)(expected), (int64_t)(call))
#define TRUE(condition) is(__LINE__, #condition, 1, !!(condition))
enum { LARGE = 9000001, THREADS = 8 };

static skua_fs* fs;
static const char* top;
static char *bytes, *back;

static void is(int line, const char* what, int64_t expected, int64_t got) {
    if (expected == got) return;
    fprintf(stderr, "line %d: %s is %ld, not %ld (%s)\n", line, what, got, expected, skua_error());
    _exit(1);
}

/* The last four results of a thread are valid. */
static const char* at(const char* name) {
    static __thread char paths[4][400];
    static __thread int next;
    char* path = paths[next++ % 4];
    snprintf(path, sizeof *paths, "%s/%s", top, name);
    return path;
}

static skua_file opened(const char* name, int flags) {
    const skua_file file = skua_open(fs, at(name), flags, 0644);
    TRUE(file > 0);
    return file;
}

static void put(const char* name, const void* from, size_t size) {
    const skua_file file = opened(name, O_WRONLY | O_CREAT | O_TRUNC);
    IS(size, skua_write(fs, file, from, size, 0));
    IS(0, skua_close(fs, file));
}

static void expect(const char* name, const void* wanted, size_t size) {
    char* got = malloc(size + 1);
    const skua_file file = opened(name, O_RDONLY);
    IS(size, skua_read(fs, file, got, size + 1, 0));
    IS(0, memcmp(got, wanted, size));
    IS(0, skua_close(fs, file));
    free(got);
}

static void files(void) {
    struct skua_stat st;
    put("large", bytes, LARGE);
    expect("large", bytes, LARGE);
    skua_file file = opened("large", O_RDWR);
    IS(3, skua_write(fs, file, "abc", 3, 5));
    IS(0, skua_truncate(fs, file, 8));
    IS(0, skua_sync(fs, file));
    IS(3, skua_read(fs, file, back, 100, 5));
    IS(0, memcmp(back, "abc", 3));
    IS(0, skua_read(fs, file, back, 100, INT64_MAX - 100));
    IS(-EINVAL, skua_read(fs, file, back, 100, INT64_MAX));
    IS(-EINVAL, skua_read(fs, file, back, 100, -1));
    IS(-EINVAL, skua_read(fs, file, back, -1, 0));
    IS(-EFBIG, skua_write(fs, file, "x", 1, 1ull << 60));
    IS(-EINVAL, skua_write(fs, file, "x", 1, -1));
    IS(-EINVAL, skua_truncate(fs, file, -1));
    IS(-EINVAL, skua_lock_range(fs, file, SKUA_SHARED, -1, 1));
    IS(0, skua_unlink(fs, at("large")));
    IS(0, skua_fstat(fs, file, &st));
    IS(8, st.size);
    IS(0, skua_close(fs, file));
    IS(-EBADF, skua_close(fs, file));
    IS(-EBADF, skua_read(fs, file, back, 1, 0));
    put("log", "a", 1);
    file = opened("log", O_WRONLY | O_APPEND);
    IS(1, skua_write(fs, file, "b", 1, 0));
    IS(-EBADF, skua_read(fs, file, back, 1, 0));
    IS(0, skua_close(fs, file));
    expect("log", "ab", 2);
    IS(-EBADF, skua_write(fs, opened("log", O_RDONLY), "x", 1, 0));
    IS(-EEXIST, skua_open(fs, at("log"), O_WRONLY | O_CREAT | O_EXCL, 0600));
    IS(-EISDIR, skua_open(fs, top, O_RDONLY, 0));
    IS(-EINVAL, skua_open(fs, NULL, O_RDONLY, 0));
    IS(-EINVAL, skua_open(fs, at("log"), O_DIRECTORY, 0));
    IS(-ENOENT, skua_open(fs, at("missing"), O_RDONLY, 0));
    TRUE(strstr(skua_error(), at("missing")));
    IS(4, skua_write(fs, opened("unclosed", O_WRONLY | O_CREAT), "kept", 4, 0));
    IS(0, skua_disconnect(fs));
    IS(-EINVAL, skua_connect(NULL, "colour=red", &fs));
    IS(0, skua_connect(NULL, "timeout=2m", &fs));
    expect("unclosed", "kept", 4);
}

static void names(void) {
    struct skua_stat st;
    const struct skua_time then = {1000000000, 7};
    struct skua_entry entries[3];
    /* Programs that were built with the first header rely on these. */
    TRUE(sizeof st == 128 && sizeof *entries == 384 && sizeof(struct skua_range) == 48 && sizeof(struct skua_version) == 104 &&
         sizeof(struct skua_snapshot) == 320);
    IS(0, skua_mkdir(fs, at("d"), 0750));
    put("d/a", "12345", 5);
    IS(0, skua_link(fs, at("d/a"), at("d/b")));
    IS(0, skua_symlink(fs, "a", at("d/c")));
    IS(0, skua_mkdir(fs, at("d/d"), 0700));
    IS(1, skua_readlink(fs, at("d/c"), back, 10));
    IS(-ELOOP, skua_open(fs, at("d/c"), O_RDONLY | O_NOFOLLOW, 0));
    IS(0, skua_symlink(fs, "loop", at("loop")));
    IS(-ELOOP, skua_stat(fs, at("loop"), 0, &st));
    char long_name[256] = {0};
    memset(long_name, 'x', sizeof long_name - 1);
    IS(0, skua_symlink(fs, "loop", at(long_name)));
    IS(-ELOOP, skua_stat(fs, at(long_name), 0, &st));
    IS(-ELOOP, skua_open(fs, at(long_name), O_RDONLY | O_NOFOLLOW, 0));
    IS(0, skua_unlink(fs, at(long_name)));
    IS(0, skua_chmod(fs, at("d/c"), 0600));
    IS(0, skua_chown(fs, at("d/a"), 0, 7, (uint32_t)-1));
    IS(0, skua_set_times(fs, at("d/a"), 0, NULL, &then));
    IS(0, skua_stat(fs, at("d/c"), 0, &st));
    TRUE(st.mode == (S_IFREG | 0600) && st.links == 2 && st.uid == 7 && st.gid == getegid() && st.size == 5);
    TRUE(st.mtime.seconds == then.seconds && st.mtime.nanoseconds == 7 && st.atime.seconds > then.seconds);
    IS(0, skua_stat(fs, at("d/c"), SKUA_NOFOLLOW, &st));
    TRUE(S_ISLNK(st.mode));
    IS(0, skua_set_xattr(fs, at("d/a"), "user.k", "v\0w", 3, 0));
    IS(-EEXIST, skua_set_xattr(fs, at("d/a"), "user.k", "", 0, XATTR_CREATE));
    IS(3, skua_get_xattr(fs, at("d/a"), "user.k", NULL, 0));
    IS(-ERANGE, skua_get_xattr(fs, at("d/a"), "user.k", back, 2));
    IS(7, skua_list_xattrs(fs, at("d/a"), back, 100));
    IS(0, skua_remove_xattr(fs, at("d/a"), "user.k"));
    IS(-ENODATA, skua_get_xattr(fs, at("d/a"), "user.k", back, 100));
    IS(2, skua_write(fs, opened("d/e", O_WRONLY | O_CREAT), "12", 2, 0));
    const skua_file dir = skua_opendir(fs, at("d"));
    int seen = 0;
    for (int64_t count; (count = skua_readdir(fs, dir, entries, 3)) != 0;) {
        TRUE(count > 0);
        for (const struct skua_entry* e = entries; e < entries + count; e++) {
            seen += 1 << (e->name[0] - 'a');
            IS(e->name[0] == 'd', S_ISDIR(e->attributes.mode));
            if (e->name[0] == 'e') IS(2, e->attributes.size);
        }
    }
    IS(31, seen);
    IS(-EISDIR, skua_read(fs, dir, back, 1, 0));
    IS(0, skua_close(fs, dir));
    IS(-ENOTDIR, skua_opendir(fs, at("d/a")));
    IS(-EEXIST, skua_rename(fs, at("d/a"), at("d/c"), SKUA_NOREPLACE));
    IS(0, skua_rename(fs, at("d/a"), at("moved"), 0));
    IS(-ENOTEMPTY, skua_rmdir(fs, at("d")));
    IS(0, skua_rmdir(fs, at("d/d")));
}

static void ranges(void) {
    enum { MANY = 1000 };
    static struct skua_range many[MANY];
    put("large", bytes, LARGE);
    put("small", "hello", 5);
    IS(0, skua_symlink(fs, "small", at("link")));
    const skua_file file = opened("large", O_RDONLY);
    const char* path = at("large");
    for (int i = 0; i < MANY; i++)
        many[i] = (struct skua_range){i % 2 ? file : 0, path, i * 7919 % MANY * 8000, 4097, back + i * 4097, 0};
    IS(0, skua_read_many(fs, many, MANY));
    for (int i = 0; i < MANY; i++) TRUE(many[i].result == 4097 && memcmp(many[i].buffer, bytes + many[i].offset, 4097) == 0);
    struct skua_range odd[] = {{0, path, 0, SIZE_MAX, NULL, 0},
                               {0, at("link"), -2, 9, back, 0},
                               {0, at("gone"), 0, 1, NULL, 0},
                               {file, NULL, LARGE + 1, 1, back, 0},
                               {99999, NULL, 0, 1, back, 0},
                               {0, top, 0, 1, back, 0},
                               {0, at("small"), INT64_MIN, 1, back + 2, 0}};
    IS(-ENOENT, skua_read_many(fs, odd, 7));
    TRUE(strstr(skua_error(), "gone"));
    TRUE(odd[0].result == LARGE && memcmp(odd[0].buffer, bytes, LARGE) == 0 && odd[1].result == 2 && memcmp(back, "loh", 3) == 0);
    TRUE(odd[2].result == -ENOENT && !odd[2].buffer && odd[3].result == 0 && odd[4].result == -EBADF && odd[5].result == -EISDIR);
    skua_free(odd[0].buffer);
    IS(0, skua_read_many(fs, NULL, 0));
}

static int thirdTime(void* asked) { return ++*(int*)asked == 3; }

struct arena {
    pthread_t owner;
    size_t used;
    int calls;
};
static void allocateInBack(void* context, struct skua_range* range) {
    struct arena* arena = context;
    struct skua_stat st;
    TRUE(pthread_equal(arena->owner, pthread_self()));
    IS(0, skua_stat(fs, top, 0, &st));
    arena->calls++;
    if ((size_t)range->result > LARGE - arena->used) return;
    range->buffer = back + arena->used;
    arena->used += (size_t)range->result;
}

static void ownMemory(void) {
    struct arena arena = {pthread_self(), 0, 0};
    char given[5];
    put("large", bytes, LARGE);
    put("small", "hello", 5);
    const skua_file huge = opened("huge", O_RDWR | O_CREAT);
    IS(0, skua_truncate(fs, huge, 1ull << 50)); /* The call would not end if it read this. */
    struct skua_range all[] = {{0, at("large"), 10, SIZE_MAX, NULL, 0}, {huge, NULL, 0, SIZE_MAX, NULL, 0},
                               {0, at("small"), 1, SIZE_MAX, NULL, 0},  {0, at("small"), 9, 9, NULL, 0},
                               {0, at("gone"), 0, 1, NULL, 0},          {0, NULL, 0, 5, given, 0}};
    all[5].path = all[2].path;
    IS(-ENOMEM, skua_read_many_into(fs, all, 6, allocateInBack, &arena));
    IS(4, arena.calls);
    TRUE(all[0].result == LARGE - 10 && memcmp(all[0].buffer, bytes + 10, LARGE - 10) == 0);
    TRUE(all[1].result == -ENOMEM && all[2].result == 4 && memcmp(all[2].buffer, "ello", 4) == 0 && all[3].result == 0);
    TRUE(all[4].result == -ENOENT && !all[4].buffer && all[5].result == 5 && memcmp(given, "hello", 5) == 0);
    IS(-EINVAL, skua_read_many_into(fs, all, 6, NULL, NULL));
    for (int finishes = 0; finishes < 2; finishes++) {
        struct skua_range two[] = {{0, at("small"), 0, 5, given, 0}, {0, at("large"), 1, SIZE_MAX, NULL, 0}};
        skua_batch* batch;
        const size_t* indexes;
        IS(0, skua_batch_begin(fs, two, 2, &batch));
        TRUE(skua_batch_continue(batch, &indexes) == 1 && indexes[0] == 1 && two[1].result == LARGE - 1);
        two[1].buffer = back;
        for (int i = 0; i < 2 * finishes; i++) IS(0, skua_batch_continue(batch, &indexes));
        skua_batch_end(batch);
    }
    IS(0, memcmp(back, bytes + 1, LARGE - 1));
    skua_batch_end(NULL);
}

struct meddler {
    skua_file writer;
    int rewrites, done;
};
static void meddle(void* context, struct skua_range* range) {
    struct meddler* m = context;
    range->buffer = malloc((size_t)range->result);
    if (m->done++) return;
    if (m->rewrites) IS(0, skua_truncate(fs, m->writer, 0));
    if (m->rewrites) IS(2, skua_write(fs, m->writer, "BB", 2, 0));
    else IS(0, skua_sync(fs, m->writer));
}

/* The batch is too long to wait in memory, so most of it is read after the commit or the rewrite. */
static void versions(void) {
    enum { MANY = 12000 };
    static struct skua_range many[MANY];
    for (int rewrites = 0; rewrites < 2; rewrites++) {
        struct meddler m = {opened("f", O_WRONLY | O_CREAT | O_TRUNC), rewrites, 0};
        IS(2, skua_write(fs, m.writer, "AA", 2, 0));
        const char* path = at("f");
        for (int i = 0; i < MANY; i++) many[i] = (struct skua_range){0, path, 0, 2, NULL, 0};
        IS(rewrites ? -ESTALE : 0, skua_read_many_into(fs, many, MANY, meddle, &m));
        for (int i = 0; i < MANY; i++) {
            TRUE(many[i].result == -ESTALE || (many[i].result == 2 && memcmp(many[i].buffer, "AA", 2) == 0));
            free(many[i].buffer);
        }
        IS(0, skua_close(fs, m.writer));
    }
}

static void* rewriteOften(void* file) {
    for (int i = 0; i < 100; i++) {
        IS(0, skua_truncate(fs, *(skua_file*)file, 0));
        IS(300000, skua_write(fs, *(skua_file*)file, bytes, 300000, 0));
    }
    return NULL;
}

/* The readers may hold the last reference to memory that the writer has dropped. */
static void uncommitted(void) {
    pthread_t writer;
    skua_file file = opened("f", O_RDWR | O_CREAT);
    pthread_create(&writer, NULL, rewriteOften, &file);
    for (int i = 0; i < 200; i++) {
        struct skua_range range = {file, NULL, 0, LARGE, back, 0};
        if (i % 2) IS(0, skua_read_many(fs, &range, 1));
        else range.result = skua_read(fs, file, back, LARGE, 0);
        TRUE(range.result == 0 || (range.result == 300000 && memcmp(back, bytes, 300000) == 0));
    }
    pthread_join(writer, NULL);
}

static int atOnce(void* nothing) { return nothing == NULL; }

static int closeFile(void* file) {
    skua_close(fs, *(skua_file*)file);
    return 0;
}

/* No step of these calls waits for long, because the file has only a hole, and all ranges use the same memory. */
static void longCalls(void) {
    enum { MANY = 20000 };
    static struct skua_range many[MANY];
    skua_file file = opened("hole", O_RDWR | O_CREAT);
    IS(0, skua_truncate(fs, file, 1ull << 40));
    IS(0, skua_sync(fs, file));
    for (int i = 0; i < MANY; i++) many[i] = (struct skua_range){file, NULL, 0, LARGE, back, 0};
    const size_t size = 4ull << 30;
    char* const memory = mmap(NULL, size, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);
    skua_on_wait(atOnce, NULL);
    IS(-EINTR, skua_read_many(fs, many, MANY));
    IS(-EINTR, many[MANY - 1].result);
    IS(-EINTR, skua_read(fs, file, memory, size, 0));
    IS(-EINTR, skua_write(fs, file, memory, size, 0));
    skua_on_wait(NULL, NULL);
    munmap(memory, size);
    IS(0, skua_truncate(fs, file, 0));
    IS(0, skua_truncate(fs, file, LARGE));
    skua_on_wait(closeFile, &file); /* The batch must not keep the file in use while it waits for this thread. */
    IS(-EBADF, skua_read_many(fs, many, MANY));
    skua_on_wait(NULL, NULL);
}

static void* waitForLock(void* file) { return (void*)(intptr_t)skua_lock(fs, *(skua_file*)file, SKUA_EXCLUSIVE | SKUA_WAIT); }

static void locks(void) {
    skua_fs* other;
    int asked = 0;
    pthread_t waiter;
    void* result;
    put("f", "x", 1);
    IS(0, skua_connect(NULL, NULL, &other));
    skua_file ours = opened("f", O_RDWR), theirs = skua_open(other, at("f"), O_RDWR, 0);
    IS(0, skua_lock(other, theirs, SKUA_SHARED));
    IS(-EAGAIN, skua_lock(fs, ours, SKUA_EXCLUSIVE));
    IS(0, skua_lock_range(other, theirs, SKUA_EXCLUSIVE, 10, 10));
    IS(-EAGAIN, skua_lock_range(fs, ours, SKUA_SHARED, 19, 0));
    IS(0, skua_lock_range(fs, ours, SKUA_EXCLUSIVE, 20, 0));
    skua_on_wait(thirdTime, &asked);
    IS(-EINTR, skua_lock(fs, ours, SKUA_EXCLUSIVE | SKUA_WAIT));
    skua_on_wait(NULL, NULL);
    pthread_create(&waiter, NULL, waitForLock, &ours);
    IS(1, skua_write(other, theirs, "y", 1, 0));
    IS(0, skua_close(other, theirs));
    pthread_join(waiter, &result);
    IS(0, (intptr_t)result);
    TRUE(skua_read(fs, ours, back, 1, 0) == 1 && *back == 'y');
    IS(0, skua_close(fs, ours));
    IS(0, skua_lock_range(other, skua_open(other, at("f"), O_RDWR, 0), SKUA_EXCLUSIVE, 0, 0));
    IS(0, skua_disconnect(other));
    IS(0, skua_lock_range(fs, opened("f", O_RDWR), SKUA_EXCLUSIVE, 0, 0));
}

static void history(void) {
    struct skua_version* versions;
    struct skua_snapshot* snapshots;
    put("f", "first", 5);
    IS(0, skua_create_snapshot(fs, "/", top + 1));
    put("f", "the second", 10);
    IS(1, skua_versions(fs, at("f"), &versions));
    IS(5, versions[0].size);
    IS(0, skua_undelete(fs, at("f"), versions[0].number, at("old")));
    expect("old", "first", 5);
    IS(0, skua_undelete(fs, at("f"), versions[0].number, NULL));
    expect("f", "first", 5);
    skua_free(versions);
    IS(1, skua_snapshots(fs, "/", &snapshots));
    snprintf(back, 300, ".snapshots/%s/f", snapshots[0].name);
    skua_free(snapshots);
    expect(back, "first", 5);
    IS(-EROFS, skua_open(fs, at(back), O_RDWR, 0));
    IS(0, skua_delete_snapshot(fs, "/", top + 1));
    IS(-ENOENT, skua_delete_snapshot(fs, "/", top + 1));
}

static void* writeAndRead(void* number) {
    char name[20];
    for (int i = 0; i < 10; i++) {
        snprintf(name, sizeof name, "%d-%d", (int)(intptr_t)number, i);
        put(name, bytes + i, 30000 * (size_t)i);
        expect(name, bytes + i, 30000 * (size_t)i);
        expect("shared", bytes, 300000);
    }
    return NULL;
}

static void* writeWhileCancelled(void* nothing) {
    pthread_cancel(pthread_self());
    put("cancelled", bytes, LARGE);
    return nothing;
}

static void threads(void) {
    pthread_t all[THREADS];
    put("shared", bytes, 300000);
    for (intptr_t i = 0; i < THREADS; i++) pthread_create(all + i, NULL, writeAndRead, (void*)i);
    for (int i = 0; i < THREADS; i++) pthread_join(all[i], NULL);
    pthread_create(all, NULL, writeWhileCancelled, NULL);
    pthread_join(all[0], NULL);
    expect("cancelled", bytes, LARGE);
}

static void* idle(void* nothing) { return pause() ? nothing : NULL; }

/* The thread takes the stack that glibc would reuse first, so the child's engine may get that of the parent's. */
static void forkAndAllocate(void* child, struct skua_range* range) {
    pthread_t thread;
    range->buffer = malloc((size_t)range->result);
    if ((*(pid_t*)child = fork()) == 0) pthread_create(&thread, NULL, idle, NULL);
}

static void forkInsideOfABatch(void) {
    pid_t child = -1;
    int status;
    const skua_file file = opened("hole", O_RDWR | O_CREAT);
    IS(0, skua_truncate(fs, file, 4 * LARGE)); /* more than one portion */
    IS(0, skua_close(fs, file));
    struct skua_range range = {0, at("hole"), 0, SIZE_MAX, NULL, 0};
    const int outcome = skua_read_many_into(fs, &range, 1, forkAndAllocate, &child);
    if (child == 0) _exit(outcome != -EBADF);
    TRUE(outcome == 0 && wait(&status) == child && status == 0);
}

static void forks(void) {
    forkInsideOfABatch();
    pthread_t busy;
    put("shared", bytes, 300000);
    const skua_file parents = opened("unfinished", O_WRONLY | O_CREAT);
    IS(2, skua_write(fs, parents, "ab", 2, 0));
    pthread_create(&busy, NULL, writeAndRead, NULL);
    for (int i = 0, status; i < 5; i++) {
        if (fork() == 0) {
            expect("shared", bytes, 300000);
            IS(-EBADF, skua_write(fs, parents, "x", 1, 0));
            exit(i % 2 ? 0 : skua_disconnect(fs));
        }
        TRUE(wait(&status) > 0 && status == 0);
    }
    pthread_join(busy, NULL);
    IS(0, skua_close(fs, parents));
    expect("unfinished", "ab", 2);
    if (geteuid() != 0) return;
    struct skua_stat made;
    IS(0, seteuid(1234));
    put("of a daemon", "x", 1);
    IS(0, seteuid(0));
    TRUE(skua_stat(fs, at("of a daemon"), 0, &made) == 0 && made.uid == 1234);
}

/* The caller stops block servers between these two parts. */
static void writeOnly(void) { put("large", bytes, LARGE); }
static void readOnly(void) { expect("../written/large", bytes, LARGE); }

static int descriptors(void) {
    int count = 0;
    DIR* all = opendir("/proc/self/fd");
    while (readdir(all)) count++;
    closedir(all);
    return count;
}

int main(int argc, char** argv) {
    const struct {
        const char* name;
        void (*run)(void);
    } parts[] = {{"files", files},
                 {"names", names},
                 {"ranges", ranges},
                 {"memory", ownMemory},
                 {"versions", versions},
                 {"long", longCalls},
                 {"uncommitted", uncommitted},
                 {"locks", locks},
                 {"history", history},
                 {"threads", threads},
                 {"forks", forks},
                 {"write", writeOnly},
                 {"read", readOnly}};
    struct sigaction before[32] = {0}, after;
    size_t part = 0;
    while (argc == 3 && part < sizeof parts / sizeof *parts && strcmp(parts[part].name, argv[1]) != 0) part++;
    TRUE(argc == 3 && part < sizeof parts / sizeof *parts);
    top = argv[2];
    bytes = malloc(LARGE), back = malloc(LARGE);
    for (size_t i = 0; i < LARGE; i++) bytes[i] = (char)(i * i >> 7);
    for (int i = 1; i < 32; i++) sigaction(i, NULL, before + i);
    const int open_before = descriptors();
    IS(0, skua_connect(NULL, NULL, &fs));
    IS(0, skua_mkdir(fs, top, 0755));
    parts[part].run();
    IS(0, skua_disconnect(fs));
    for (int i = 1; i < 32; i++) TRUE(sigaction(i, NULL, &after) == 0 && after.sa_handler == before[i].sa_handler);
    int open_now; /* It is counted only once in each look, because an ending thread can open a file for a moment. */
    for (int i = 0; (open_now = descriptors()) != open_before && i < 3000; i++) usleep(10000);
    IS(open_before, open_now);
    return 0;
}
