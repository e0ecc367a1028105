/* format_change -- moves a member from storage format 1 to format 2 (kv_store.h).
 *
 * The format file is written and synced first. Then the store converts its old rows in the background. So after a crash
 * at any point, the file names at least the format of the rows. The node decides when to change
 * (server/node/node_upkeep.c). There is no way back. */
#ifndef ORLOP_STORAGE_FORMAT_FORMAT_CHANGE_H
#define ORLOP_STORAGE_FORMAT_FORMAT_CHANGE_H

#include "storage/format/format_file.h"
#include "storage/kv/kv_store.h"

struct format_plan {
    unsigned accepted; /* the newest format that this member may write or receive */
    bool at_once;      /* it does not wait for a large value */
};

/* At a start. `wanted` is --storage-format: 0 for auto, and 1 to keep the present format. */
MUST_CHECK err_t format_change_open(struct disk *d, struct kv_store *s, unsigned wanted, char *report,
                                    size_t report_size, struct format_plan *out);
/* The format file alone, before a database in this format comes into use. On the writer's thread, as the next. */
MUST_CHECK err_t format_change_admit(struct disk *d, unsigned format, struct logger *logger);
/* Outside runs only. */
MUST_CHECK err_t format_change_upgrade(struct disk *d, struct kv_store *s, struct logger *logger);

#endif
