/* server_managed -- the peer routes of --managed-dir (admin/managed/join_token.h), and the spread of the shared state.
 *
 * A member sends its state to all others when it starts, when the state has changed, and every minute. Each responds with
 * the merged state. A member that waits for its data takes part too. */
#ifndef ORLOP_SERVER_DRIVERS_SERVER_MANAGED_H
#define ORLOP_SERVER_DRIVERS_SERVER_MANAGED_H

#include "server/config/config.h"
#include "server/node/node.h"
#include "server/peers/peers.h"

struct server_managed;

struct server_managed_options { /* all borrowed */
    const struct config *config;
    struct runtime *runtime;
    struct peers *peers;
    struct logger *logger;
    struct node *node; /* NULL: the member waits */
};

struct server_managed *server_managed_new(const struct server_managed_options *o); /* NULL without the flag */
/* The rest accept NULL. */
bool server_managed_handle(struct server_managed *m, struct peer_request *r); /* false: it is not for this module */
void server_managed_stop(struct server_managed *m);                           /* before the peers are closed */
void server_managed_free(struct server_managed *m);                           /* after the runtime */

#endif
