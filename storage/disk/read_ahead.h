/* read_ahead -- loads files into the kernel's page cache, on a background thread.
 *
 * After a reboot or a restore, random reads take minutes to warm the cache of a large database, and sequential reads
 * take seconds. The thread pauses for half of the time, because the WAL is synced on the same disk.
 *
 * It is only a hint: a file that is missing or unreadable is skipped. */
#ifndef ORLOP_STORAGE_READ_AHEAD_H
#define ORLOP_STORAGE_READ_AHEAD_H

#include <stdint.h>

#include "base/bytes.h"

struct read_ahead;

/* Copies `paths`, which are NUL-terminated, and reads at most `bytes_max` in that order. */
struct read_ahead *read_ahead_start(struct bytes paths, uint64_t bytes_max);
/* Stops reading. */
void read_ahead_free(struct read_ahead *r);

#endif
