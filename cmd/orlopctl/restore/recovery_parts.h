/* recovery_parts -- what has changed since a recovery file was written, and whether a recovery needs it.
 *
 * A part is something that a person can name, such as the backup keys or one setting of k3s. The file may be anywhere, so
 * the shared state has a digest of each part of the newest one, in SHARED_RECOVERY_PARTS:
 *
 *     DIGEST          that of SHARED_RECOVERY. Release 0.9.0 writes a file without its parts, and then the two differ
 *     PART=DIGEST     one line for each part that is set */
#ifndef ORLOP_CMD_ORLOPCTL_RESTORE_RECOVERY_PARTS_H
#define ORLOP_CMD_ORLOPCTL_RESTORE_RECOVERY_PARTS_H

#include "admin/managed/managed_dir.h"

#define RECOVERY_UNKNOWN_PARTS "the cluster's keys, settings or ID"

struct recovery_changes { /* lists for a sentence; NULL: none */
    const char *vital;    /* they make the file stale */
    const char *other;    /* a recovery works without them */
};

void recovery_parts_record(struct managed *m); /* m->shared is the content of the newest file */
struct recovery_changes recovery_parts_since(const struct managed *m, const struct shared_state *file);
/* `at_hand` is any recovery file, or NULL. It helps if it is the newest one, and that is of release 0.9.0. */
struct recovery_changes recovery_parts_since_newest(const struct managed *m, const struct shared_state *at_hand);

#endif
