// A preloaded library that shifts the wall clock of a running process.
//
// CLOCK_SHIFT_FILE names a file that holds the shift in seconds, as a 64-bit integer. The test overwrites it in place.

#define _GNU_SOURCE
#include <dlfcn.h>
#include <fcntl.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <time.h>
#include <unistd.h>

static const volatile int64_t *shift_seconds;
static int (*read_clock)(clockid_t, struct timespec *);

__attribute__((constructor)) static void attach(void) {
    const char *path = getenv("CLOCK_SHIFT_FILE");
    int descriptor = path ? open(path, O_RDONLY) : -1;
    shift_seconds = mmap(NULL, sizeof *shift_seconds, PROT_READ, MAP_SHARED, descriptor, 0);
    if (shift_seconds == MAP_FAILED) {
        perror("CLOCK_SHIFT_FILE");
        abort();
    }
    close(descriptor);
    read_clock = dlsym(RTLD_NEXT, "clock_gettime");
}

int clock_gettime(clockid_t clock, struct timespec *time) {
    int result = read_clock(clock, time);
    if (result == 0 && clock == CLOCK_REALTIME) {
        time->tv_sec += *shift_seconds;
    }
    return result;
}
