/* shifted_clock -- preloaded into a program, it adds the nanoseconds stored in OFFSET_FILE to the wall clock. A second
 * number there is added to the uptime. With BOOT_ID_FILE, that file stands for the kernel's boot ID.
 * tests/lib/python/testlib/clock.py compiles it and writes the file. */
#include <fcntl.h>
#include <stdarg.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <sys/time.h>
#include <time.h>
#include <unistd.h>

#ifndef OFFSET_FILE
#define OFFSET_FILE "clock-offset"
#endif
#ifndef ELAPSES
#define ELAPSES 0 /* 1: to every clock */
#endif

enum { NS_PER_SECOND = 1000000000 };

static const volatile struct {
    int64_t wall_ns, uptime_ns;
} *offsets;

__attribute__((constructor)) static void map_offset(void)
{
    const int fd = open(OFFSET_FILE, O_RDONLY | O_CLOEXEC);
    void *mapped = mmap(NULL, sizeof *offsets, PROT_READ, MAP_SHARED, fd, 0);

    if (mapped == MAP_FAILED)
        abort();
    close(fd);
    offsets = mapped;
}

int clock_gettime(clockid_t clock, struct timespec *now)
{
    if (syscall(SYS_clock_gettime, clock, now) != 0)
        return -1;
    if (offsets != NULL) {
        const int is_shifted = ELAPSES || clock == CLOCK_REALTIME || clock == CLOCK_REALTIME_COARSE;
        const int64_t offset_ns = is_shifted ? offsets->wall_ns : clock == CLOCK_BOOTTIME ? offsets->uptime_ns : 0;
        const int64_t ns = (int64_t)now->tv_sec * NS_PER_SECOND + now->tv_nsec + offset_ns;

        *now = (struct timespec){ns / NS_PER_SECOND, ns % NS_PER_SECOND};
    }
    return 0;
}

int gettimeofday(struct timeval *restrict now, void *restrict zone)
{
    struct timespec precise;

    (void)zone;
    if (clock_gettime(CLOCK_REALTIME, &precise) != 0)
        return -1;
    *now = (struct timeval){precise.tv_sec, precise.tv_nsec / 1000};
    return 0;
}

time_t time(time_t *out)
{
    struct timespec now;

    if (clock_gettime(CLOCK_REALTIME, &now) != 0)
        return -1;
    if (out != NULL)
        *out = now.tv_sec;
    return now.tv_sec;
}

#ifdef BOOT_ID_FILE
int open(const char *path, int flags, ...)
{
    const int is_boot_id = strcmp(path, "/proc/sys/kernel/random/boot_id") == 0;
    va_list more;
    mode_t mode;

    va_start(more, flags);
    mode = va_arg(more, mode_t); /* the kernel ignores it unless a file is created */
    va_end(more);
    return (int)syscall(SYS_openat, AT_FDCWD, is_boot_id ? BOOT_ID_FILE : path, flags, mode);
}

int open64(const char *path, int flags, ...) __attribute__((alias("open")));
#endif
