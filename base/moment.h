/* moment -- a time as people have it at hand: from a log, from `date`, from the clock on the wall.
 *
 *   now   4s  10m  2h  3d  1h30m          so long ago; also "2 hours ago" and -2h
 *   14:30  14:30:05                       the last time that the clock showed it
 *   yesterday   yesterday 14:30   today
 *   2026-01-31  2026-01-31 14:30          local time, or with a zone: Z  +01:00  +0100  UTC
 *   2026/01/31 14:30   31.01.2026 14:30   likewise
 *   2026-01-31T12:00:00.123Z              logs, `date -Is`
 *   Sat Jan 31 12:00:00 CET 2026          `date`; also in the order of `date -R`
 *   Jan 31 12:00:00                       syslog: the last one
 *   31/Jan/2026:12:00:00 +0100            logs of web servers
 *   @1769860800   1769860800              seconds since 1970; with 13 digits milliseconds
 *
 * Local time is that of $TZ. An hour that the clocks skip does not exist; one that they show twice
 * needs a zone, or the zone's name as `date` prints it. What lies in the future is no moment. */
#ifndef ORLOP_BASE_MOMENT_H
#define ORLOP_BASE_MOMENT_H

#include <stddef.h>
#include <stdint.h>

#include "base/err.h"

/* A whole second means its first instant. ERR_MALFORMED: `why` says in one line what is wrong with `text`. */
MUST_CHECK err_t moment_parse(const char *text, uint64_t now_ms, uint64_t *unix_ms, char *why, size_t why_size);
/* In local time: "2026-01-31 14:30:00 +0100". moment_parse() reads it. */
enum { MOMENT_TEXT_BYTES = 40 };
void moment_text(uint64_t unix_ms, char out[MOMENT_TEXT_BYTES]);

#endif
