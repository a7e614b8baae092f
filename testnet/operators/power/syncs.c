// A preloaded library that intercepts the syncs of an unmodified binary.
//
// Every sync has two *moments*: just before it, and just after it. The library counts the moments of chosen files, and stalls
// the calling thread forever at one of them, so that the test can cut the power exactly there. The other threads keep
// running, which exposes any that acknowledges a write without waiting for its sync.
//
// POWER_CONTROL names the file that holds a `struct control`, which all processes of a machine share with the test.
// POWER_DROP plants a fault: the syncs that match this pattern succeed without doing anything.
// A pattern is an extended shell glob, and is matched against THREAD:PATH.

#define _GNU_SOURCE
#include <fcntl.h>
#include <fnmatch.h>
#include <limits.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <unistd.h>

// The layout must match `Control` in machine.py.
struct control {
    atomic_int is_armed;
    atomic_int moment_count;
    atomic_int stall_at;
    atomic_int is_stalled;
    char pattern[256];
    char place[PATH_MAX + 64];
};

static struct control *control;
static const char *drop_pattern;

__attribute__((constructor)) static void attach(void) {
    const char *path = getenv("POWER_CONTROL");
    int descriptor = path ? open(path, O_RDWR) : -1;
    control = mmap(NULL, sizeof *control, PROT_READ | PROT_WRITE, MAP_SHARED, descriptor, 0);
    if (control == MAP_FAILED) {
        perror("POWER_CONTROL");
        abort();
    }
    close(descriptor);
    drop_pattern = getenv("POWER_DROP");
}

static bool matches(const char *pattern, const char *name) {
    return pattern && fnmatch(pattern, name, FNM_EXTMATCH) == 0;
}

static void pass_moment(const char *side, const char *name) {
    if (!control->is_armed || !matches(control->pattern, name)) {
        return;
    }
    if (++control->moment_count != control->stall_at) {
        return;
    }
    snprintf(control->place, sizeof control->place, "%s the sync %s", side, name);
    control->is_stalled = true;
    for (;;) {
        pause();
    }
}

static int intercept(long call, int descriptor) {
    char link[32];
    char path[PATH_MAX] = {0};
    snprintf(link, sizeof link, "/proc/self/fd/%d", descriptor);
    if (readlink(link, path, sizeof path - 1) < 0) {
        return syscall(call, descriptor);
    }
    char thread[16] = {0};
    char name[sizeof thread + sizeof path];
    prctl(PR_GET_NAME, thread);
    snprintf(name, sizeof name, "%s:%s", thread, path);

    pass_moment("before", name);
    if (!matches(drop_pattern, name) && syscall(call, descriptor) != 0) {
        return -1;
    }
    pass_moment("after", name);
    return 0;
}

int fsync(int descriptor) {
    return intercept(SYS_fsync, descriptor);
}

int fdatasync(int descriptor) {
    return intercept(SYS_fdatasync, descriptor);
}
