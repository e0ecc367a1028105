/* read_ahead -- brings files into the kernel's page cache, beside whoever reads them.
 *
 * After a reboot or a restore each get waits for the disk: block by block it takes
 * minutes until a large table is in memory. Read in order it takes seconds. The disk is left to others for half of the time,
 * because the log is synced on it, too.
 *
 * It is advice only. A file that has gone or cannot be read is left out; who needs it will find out. */
#ifndef ORLOP_STORAGE_READ_AHEAD_H
#define ORLOP_STORAGE_READ_AHEAD_H

#include <stdint.h>

#include "base/bytes.h"

struct read_ahead;

/* `paths`: each ends with a zero; copied. They are read in this order, `bytes_max` at most. NULL: no thread was to be had. */
struct read_ahead *read_ahead_start(struct bytes paths, uint64_t bytes_max);
/* Ends it where it is. */
void read_ahead_free(struct read_ahead *r);

#endif
