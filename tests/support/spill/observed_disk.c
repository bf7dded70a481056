/* A library for LD_PRELOAD that logs the inode and length of each synced file, and can hold syncs back. */
#define _GNU_SOURCE
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

static int observe(long number, int descriptor) {
    struct stat before;
    if (fstat(descriptor, &before) != 0) {
        return -1;
    }
    while (access(getenv("OBSERVED_DISK_STALL"), F_OK) == 0) {
        usleep(1000);
    }
    /* Like a real disk, it takes long enough for a premature confirmation to overtake the sync. */
    usleep(20000);
    int result = syscall(number, descriptor);
    FILE *log = fopen(getenv("OBSERVED_DISK_LOG"), "a");
    if (log) {
        fprintf(log, "%llu %lld\n", (unsigned long long)before.st_ino, (long long)before.st_size);
        fclose(log);
    }
    return result;
}

int fsync(int descriptor) { return observe(SYS_fsync, descriptor); }
int fdatasync(int descriptor) { return observe(SYS_fdatasync, descriptor); }
