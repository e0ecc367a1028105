#include "tests/lib/c/until.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

static uint64_t clock_ns(clockid_t clock)
{
    struct timespec t;

    clock_gettime(clock, &t);
    return (uint64_t)t.tv_sec * 1000000000 + (uint64_t)t.tv_nsec;
}

uint64_t monotonic_ms(void)
{
    return clock_ns(CLOCK_MONOTONIC) / 1000000;
}

void until_require(bool met, const char *condition, const char *file, int line)
{
    if (met)
        return;
    fprintf(stderr, "%s:%d: timed out after %d s waiting for: %s\n", file, line, UNTIL_MS / 1000, condition);
    abort();
}

void until_next_file_time(void)
{
    const uint64_t now_ns = clock_ns(CLOCK_REALTIME);

    UNTIL(clock_ns(CLOCK_REALTIME_COARSE) > now_ns);
}

void let_pass_us(uint64_t us)
{
    struct timespec left = {(time_t)(us / 1000000), (long)(us % 1000000 * 1000)};

    while (nanosleep(&left, &left) != 0 && errno == EINTR)
        continue;
}

void let_pass_ms(uint64_t ms)
{
    let_pass_us(ms * 1000);
}
