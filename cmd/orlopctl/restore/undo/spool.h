/* spool -- keeps the values of a plan until they are written, in any order.
 *
 * The newest 16 MiB are in memory, so a small plan needs no disk. The rest is in a file without a name, which takes at
 * most half of the free space. Every function ends the program on an error. */
#ifndef ORLOP_CMD_ORLOPCTL_RESTORE_UNDO_SPOOL_H
#define ORLOP_CMD_ORLOPCTL_RESTORE_UNDO_SPOOL_H

#include <stdio.h>

#include "base/buf.h"
#include "cmd/orlopctl/ctl.h"

struct spool { /* starts zeroed */
    FILE *file;
    uint64_t file_bytes;
    struct buf newest;
};

struct spooled {
    uint64_t offset;
    size_t len;
};

struct spooled spool_add(struct spool *s, struct ctl *c, struct bytes value);
struct bytes spool_read(const struct spool *s, struct arena *arena, struct spooled place); /* copies */
void spool_deinit(struct spool *s);

#endif
