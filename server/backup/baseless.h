/* backup_baseless -- the way to a restored history that has stopped before its first base backup. Pure.
 *
 * Its origin note (descent.h) names the point that it was restored from, and its log has what it wrote since. That point
 * may be in another such history:
 *
 *   base backup ──── log of A ──●      ┌ log of B ──●      ┌ log of C ──┤
 *                               └──────┘            └──────┘
 *
 * The route of such a history has no base backup. It continues the history's first state, which
 * server/builder/origin_replay.h rebuilds. */
#ifndef ORLOP_SERVER_BACKUP_BASELESS_H
#define ORLOP_SERVER_BACKUP_BASELESS_H

#include "server/backup/choice.h"

/* As backup_choose() with an owner, if the current history is of this kind, and the names show a whole way to its end. */
bool backup_baseless_choose(const struct backup_catalog *c, const struct backup_owner *owner, struct backup_goal *g,
                            struct backup_route *out);
/* The point that this origin note names. It sets all of the goal except `copies_before`. False: no route leads there. */
bool backup_baseless_source(const struct backup_catalog *c, const struct backup_object *origin, struct backup_goal *g,
                            struct backup_route *out);

#endif
