/* revision_times -- which revision the store had at what time, for people who ask what has happened
 * since half past two.
 *
 * The store itself knows no time of day. So the member notes its revision every few seconds in
 * which something was written, in memory: after a restart the times from then on are known. The
 * oldest notes go when there are too many. */
#ifndef ORLOP_SERVER_REVISION_TIMES_H
#define ORLOP_SERVER_REVISION_TIMES_H

#include <stddef.h>
#include <stdint.h>

enum { REVISION_TIMES_EVERY_MS = 5000, REVISION_TIMES_MAX = 1 << 16 /* 1 MiB; four days of steady writes */ };

struct revision_time {
    int64_t unix_s, revision;
};

struct revision_times { /* zeroed: none */
    struct revision_time *notes;
    size_t count, cap;
};

void revision_times_deinit(struct revision_times *t);
/* A clock that was set back gives no note until it has caught up. */
void revision_times_note(struct revision_times *t, uint64_t unix_ms, int64_t revision);
/* The newest revision that the store had when that second began, at least: every later change comes after it. 0:
 * nobody knows any more, or not yet. */
int64_t revision_times_at(const struct revision_times *t, int64_t unix_s);

#endif
