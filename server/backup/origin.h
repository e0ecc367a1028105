/* backup_origin -- the first state of a restored history, where a route (route.h) can begin as at a base backup. Pure.
 *
 * The history's origin note (descent.h) names the point that it was restored from, and its log has what it wrote since.
 * That point may be before the first base backup of another restored history:
 *
 *   base backup ──── log of A ──●      ┌ log of B ──●      ┌ log of C ──┤
 *                               └──────┘            └──────┘
 *
 * server/builder/origin_replay.h rebuilds that state. The names must show that
 *   1. the log begins with the history's first entry. Releases up to 0.14.0 could begin it later, and the retention
 *      removes that beginning;
 *   2. the restores lead back to a base backup. */
#ifndef ORLOP_SERVER_BACKUP_ORIGIN_H
#define ORLOP_SERVER_BACKUP_ORIGIN_H

#include "proto/raft_state.h"
#include "server/backup/route.h"

/* The WAL of a restored cluster begins after an index for each of its founders, and one more (bootstrap_restored()). */
enum { BACKUP_FIRST_ENTRY_MIN = 3, BACKUP_FIRST_ENTRY_MAX = RAFT_VOTERS_MAX + 2 };

struct backup_origin {
    struct backup_object base;           /* for a route: of the kind BACKUP_ORIGIN, with the first state's position */
    const struct backup_object *note;    /* of the restore */
    const struct backup_object *members; /* the history's oldest member list */
    /* A leader that rises to the clock skips revisions, and the names do not show how many. The first revision that
     * clients have seen lies between these two, and they have seen the second. */
    uint64_t lowest_revision, known_revision;
};

/* False: a route of this history cannot begin at its origin. The result borrows from the catalog. */
bool backup_origin_find(const struct backup_catalog *c, uint64_t cluster, const struct backup_history *h,
                        struct backup_origin *out);
/* The route to the point that it was restored from. It sets all of the goal except `copies_before`. */
bool backup_origin_source(const struct backup_catalog *c, const struct backup_object *note, struct backup_goal *g,
                          struct backup_route *out);
/* Appends the uint64_t IDs of the clusters that this one was restored from or has replaced, also indirectly. */
void backup_origin_predecessors(const struct backup_catalog *c, uint64_t cluster, struct buf *out);

#endif
