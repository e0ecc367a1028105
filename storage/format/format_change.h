/* format_change -- moves a member between storage formats 1 and 2 (kv_store.h).
 *
 *   up     the format file, synced; then the store, which converts its old rows in the background
 *   down   all rows, flushed; then the format file
 *
 * So after a crash at any point, a release that knows only format 1 either refuses the file or finds no reference.
 * The node decides when to go up (server/node/node_upkeep.c). Only an operator decides to go down. */
#ifndef ORLOP_STORAGE_FORMAT_FORMAT_CHANGE_H
#define ORLOP_STORAGE_FORMAT_FORMAT_CHANGE_H

#include "storage/format/format_file.h"
#include "storage/kv/kv_store.h"

struct format_plan {
    unsigned accepted; /* the newest format that this member may write or receive */
    bool at_once;      /* it does not wait for a large value */
};

/* At a start. `wanted` is --storage-format, 0 for auto. With 1 it converts a store in format 2, which reads every large
 * value. */
MUST_CHECK err_t format_change_open(struct disk *d, struct kv_store *s, unsigned wanted, struct logger *logger,
                                    char *report, size_t report_size, struct format_plan *out);
/* The format file alone, before a database in this format comes into use. On the writer's thread, as the next. */
MUST_CHECK err_t format_change_admit(struct disk *d, unsigned format, struct logger *logger);
/* Outside runs only. */
MUST_CHECK err_t format_change_upgrade(struct disk *d, struct kv_store *s, struct logger *logger);

#endif
