/* clock -- the only place where the product reads the system's clocks.
 *
 * Every reading goes through libc's clock_gettime(), which tests replace by preloading a library. The core takes time
 * as an argument instead, and tests/lint/layers.py enforces both rules. */
#ifndef ORLOP_BASE_OS_CLOCK_H
#define ORLOP_BASE_OS_CLOCK_H

#include <stdint.h>
#include <time.h>

static inline struct timespec clock_read(clockid_t clock)
{
    struct timespec t = {0};

    (void)clock_gettime(clock, &t); /* fails only for the CPU clock of a thread that has ended */
    return t;
}

/* Also for a clock from pthread_getcpuclockid(): 0 if its thread has ended. */
static inline uint64_t clock_read_ns(clockid_t clock)
{
    const struct timespec t = clock_read(clock);

    return (uint64_t)t.tv_sec * 1000000000 + (uint64_t)t.tv_nsec;
}

static inline uint64_t clock_read_ms(clockid_t clock)
{
    return clock_read_ns(clock) / 1000000;
}

/* Monotonic time, for durations. It stops while the machine is suspended. */
static inline uint64_t clock_monotonic_ns(void)
{
    return clock_read_ns(CLOCK_MONOTONIC);
}

static inline uint64_t clock_monotonic_ms(void)
{
    return clock_read_ms(CLOCK_MONOTONIC);
}

/* Cheaper, and up to one kernel tick late. */
static inline uint64_t clock_coarse_ms(void)
{
    return clock_read_ms(CLOCK_MONOTONIC_COARSE);
}

/* Includes the time spent suspended. */
static inline uint64_t clock_uptime_ms(void)
{
    return clock_read_ms(CLOCK_BOOTTIME);
}

/* `ms` from now, for a wait on CLOCK_MONOTONIC. */
static inline struct timespec clock_deadline(uint64_t ms)
{
    const uint64_t ns = clock_monotonic_ns() + ms * 1000000;

    return (struct timespec){(time_t)(ns / 1000000000), (long)(ns % 1000000000)};
}

/* Wall-clock time since 1970. It can step in both directions. */
static inline struct timespec clock_unix(void)
{
    return clock_read(CLOCK_REALTIME);
}

static inline uint64_t clock_unix_ns(void)
{
    return clock_read_ns(CLOCK_REALTIME);
}

static inline uint64_t clock_unix_ms(void)
{
    return clock_read_ms(CLOCK_REALTIME);
}

/* Cheaper, and up to one kernel tick behind the other three. */
static inline time_t clock_unix_s(void)
{
    return clock_read(CLOCK_REALTIME_COARSE).tv_sec;
}

/* Unix time minus monotonic time. */
static inline int64_t clock_offset_ms(void)
{
    return (int64_t)clock_unix_ms() - (int64_t)clock_monotonic_ms();
}

/* For deciding that a file is old enough to delete. `offset_ms` is an earlier result of clock_offset_ms(); the result
 * is the current time without any forward step of the clock since then. */
static inline int64_t clock_earliest_unix_s(int64_t offset_ms)
{
    const int64_t current_ms = clock_offset_ms();

    return ((current_ms < offset_ms ? current_ms : offset_ms) + (int64_t)clock_monotonic_ms()) / 1000;
}

#endif
