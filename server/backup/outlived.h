/* backup_outlived -- the histories that a leader's own has outlived by a retention period (descent.h). All calls block.
 *
 * A reader knows neither the retention nor whether to believe a clock, so the leader records them in the target. They
 * are never deleted, because each may be the only copy of its writes. */
#ifndef ORLOP_SERVER_BACKUP_OUTLIVED_H
#define ORLOP_SERVER_BACKUP_OUTLIVED_H

#include "server/backup/manifests.h"

struct backup_outlived { /* all borrowed */
    struct backup_target *target;
    const char *url;
    uint64_t cluster, writer;
    struct backup_catalog *all;         /* of the whole target, if that can be listed */
    const struct backup_catalog *own;   /* of the cluster */
    struct backup_manifests *manifests; /* kept from one call to the next */
};

/* Stores the notes for those that ended before that time, and adds them to `all`. The next call repeats a failed one. */
void backup_outlived_record(const struct backup_outlived *o, uint64_t before_unix_ms);
/* Names the size and the directories of these, and of those that a restore has replaced; "": there are none. */
void backup_outlived_describe(const struct backup_outlived *o, char *text, size_t size);

#endif
