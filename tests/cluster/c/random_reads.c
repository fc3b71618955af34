/* random_reads MIB COUNT library PATH, or ... mount FILE: reads 4 KiB at random, and prints the reads a second. The library gets
 * batches from one thread. The mount gets 16 threads, and O_DIRECT, so that the servers answer in both cases. */
#define _GNU_SOURCE
#include <fcntl.h>
#include <pthread.h>
#include <skua.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

enum { PAGE = 4096, BATCH = 1024, THREADS = 16 };
static long pages, count;
static int fd;
static char buffers[BATCH][PAGE] __attribute__((aligned(PAGE)));

static double now(void) {
    struct timespec t;
    clock_gettime(CLOCK_MONOTONIC, &t);
    return (double)t.tv_sec + (double)t.tv_nsec / 1e9;
}

static void* readMount(void* buffer) {
    unsigned seed = (unsigned)(uintptr_t)buffer + (unsigned)getpid();
    for (long n = 0; n < count / THREADS; n++)
        if (pread(fd, buffer, PAGE, rand_r(&seed) % pages * PAGE) != PAGE) exit(1);
    return NULL;
}

int main(int argc, char** argv) {
    if (argc != 5) return 2;
    pages = atol(argv[1]) * 256, count = atol(argv[2]) / BATCH * BATCH;
    double started;
    if (strcmp(argv[3], "mount") == 0) {
        pthread_t threads[THREADS];
        fd = open(argv[4], O_RDONLY | O_DIRECT);
        started = now();
        for (int i = 0; i < THREADS; i++) pthread_create(threads + i, NULL, readMount, buffers[i]);
        for (int i = 0; i < THREADS; i++) pthread_join(threads[i], NULL);
    } else {
        static struct skua_range ranges[BATCH];
        unsigned seed = (unsigned)getpid();
        skua_fs* fs;
        if (skua_connect(NULL, NULL, &fs) != 0) return 1;
        const skua_file file = skua_open(fs, argv[4], O_RDONLY, 0);
        started = now();
        for (long n = 0; n < count; n += BATCH) {
            for (int i = 0; i < BATCH; i++)
                ranges[i] = (struct skua_range){file, NULL, rand_r(&seed) % pages * PAGE, PAGE, buffers[i], 0};
            if (skua_read_many(fs, ranges, BATCH) != 0 || ranges[0].result != PAGE) return 1;
        }
    }
    printf("%.0f\n", (double)count / (now() - started));
    return 0;
}
