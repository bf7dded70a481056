/* A library for LD_PRELOAD that counts syncs, and can slow them down to those of a network volume. */
#define _GNU_SOURCE
#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

#define SECOND 1000000000LL

/* The file that all processes share with cloud_disk.py. Times are in nanoseconds. */
struct control {
    _Atomic int64_t latency;
    _Atomic int64_t interval;
    _Atomic int64_t syncs;
};

static struct control *control;

/* Each process has its own rate limit, as each replica has its own volume. */
static int64_t next_start;
static pthread_mutex_t next_start_lock = PTHREAD_MUTEX_INITIALIZER;

__attribute__((constructor)) static void map_control_file(void) {
    const char *path = getenv("CLOUD_DISK_CONTROL");
    int descriptor = path ? open(path, O_RDWR) : -1;
    if (descriptor < 0) {
        return;
    }
    control = mmap(NULL, sizeof *control, PROT_READ | PROT_WRITE, MAP_SHARED, descriptor, 0);
    if (control == MAP_FAILED) {
        abort();
    }
    close(descriptor);
}

/* Returns the time at which the volume would finish a sync that is requested now. */
static struct timespec schedule_sync(void) {
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    int64_t start = now.tv_sec * SECOND + now.tv_nsec;

    pthread_mutex_lock(&next_start_lock);
    if (start < next_start) {
        start = next_start;
    }
    next_start = start + control->interval;
    pthread_mutex_unlock(&next_start_lock);

    int64_t end = start + control->latency;
    return (struct timespec){.tv_sec = end / SECOND, .tv_nsec = end % SECOND};
}

static int emulate(long number, int descriptor) {
    if (control) {
        control->syncs++;
    }
    if (!control || !control->latency) {
        return syscall(number, descriptor);
    }
    struct timespec end = schedule_sync();
    int result = syscall(number, descriptor);
    while (clock_nanosleep(CLOCK_MONOTONIC, TIMER_ABSTIME, &end, NULL) == EINTR) {
    }
    return result;
}

int fsync(int descriptor) { return emulate(SYS_fsync, descriptor); }
int fdatasync(int descriptor) { return emulate(SYS_fdatasync, descriptor); }
int syncfs(int descriptor) { return emulate(SYS_syncfs, descriptor); }
