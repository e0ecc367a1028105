/* backup_descendant -- the histories that descend from a point of the backup. Pure: it reads only names.
 *
 * A history descends from a point if its log has that point, or if it was restored or recovered from a point that does:
 *
 *   A ──●─────P─────●────┤       A and C descend from P.
 *       └─ B ──┤    └─ C ──►     B does not: it has never had what A wrote between its origin and P.
 *
 * A snapshot file names no cluster, so a history that was restored from one descends from no earlier point. */
#ifndef ORLOP_SERVER_BACKUP_DESCENDANT_H
#define ORLOP_SERVER_BACKUP_DESCENDANT_H

#include "server/backup/route.h"

struct backup_ancestor {
    const struct backup_route *route; /* that leads to it */
    uint64_t index, revision;
};

/* Whether the log of this history has the point. */
bool backup_descendant_has_point(const struct backup_catalog *c, const struct backup_ancestor *a, uint64_t cluster,
                                 const struct backup_history *h);
/* `preferred` if that descends from the point, and otherwise the one that ends last. */
struct backup_current backup_descendant_newest(const struct backup_catalog *c, const struct backup_ancestor *a,
                                               struct backup_current preferred);

#endif
