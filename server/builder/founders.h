/* founders -- the members with which a restored history (server/backup/origin.h) began.
 *
 * The history's oldest member list has their names and peer URLs. Their IDs follow from a token that the backup does not
 * hold, but each member publishes its ID in the log when it starts. */
#ifndef ORLOP_SERVER_BUILDER_FOUNDERS_H
#define ORLOP_SERVER_BUILDER_FOUNDERS_H

#include "server/apply/bootstrap.h"
#include "server/backup/origin.h"

struct founders_search {
    struct arena *arena; /* for the result */
    struct backup_target *target;
    const struct backup_origin *origin;
    const struct backup_route *route; /* from the origin to the end of its history */
    const char *token;                /* a guess, for a founder that has never started */
};

/* The cluster ID is the one that the members alone give. ERR_EXISTS: the list and the log do not show the founders. Any
 * other error is the target's. */
err_t founders_find(const struct founders_search *s, struct bootstrap *out);

#endif
