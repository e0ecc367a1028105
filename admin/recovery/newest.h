/* newest -- whether a host's own data or the newest point of the backup has the later writes. Pure.
 *
 * Within one history, log entries decide, as in ranking.h and server/builder/sources.h. Revisions never do, because a
 * rollback raises them. But they grow with the entries of one log, so where they contradict those, the logs have forked.
 * Between clusters, the successor wins. */
#ifndef ORLOP_ADMIN_RECOVERY_NEWEST_H
#define ORLOP_ADMIN_RECOVERY_NEWEST_H

#include <stdbool.h>
#include <stdint.h>

struct newest_candidate {
    uint64_t cluster, index; /* of the last entry */
    int64_t revision;
    bool is_replaced; /* a restore has replaced its cluster */
};

enum newest { NEWEST_DATA, NEWEST_BACKUP, NEWEST_FORKED, NEWEST_UNRELATED };

enum newest newest_of(const struct newest_candidate *data, const struct newest_candidate *backup);

#endif
