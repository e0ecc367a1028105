/* backup_holes -- the periods between a target's ranges that cannot be restored, although they should. Pure.
 *
 * It reads only names, so it cannot tell who has removed an object. These periods are no hole:
 *   - the revisions that a restore or a recovery has skipped;
 *   - the start of a history, until its first base backup;
 *   - what retention has removed: all that precedes some base backup. It keeps only the objects that another history
 *     shares, and in a full target the verified base backup, where it leaves a note. */
#ifndef ORLOP_SERVER_BACKUP_HOLES_H
#define ORLOP_SERVER_BACKUP_HOLES_H

#include "server/backup/route.h"

struct backup_hole {
    uint64_t revision, unix_ms; /* it begins after this point */
    bool is_at_end_of_log;      /* so the base backup that ends it may only be ahead of the log's upload */
};

/* Whether one ends where the range at `index` begins. */
bool backup_hole_precedes(const struct backup_catalog *c, const struct backup_ranges *all, size_t index,
                          struct backup_hole *out);

#endif
