/* server_auto_join -- --auto-join for a member that runs: it admits other members, and asks for its own promotion and peer
 * URLs (server/join/). A member without data waits in server/start/wait.c instead. */
#ifndef ORLOP_SERVER_DRIVERS_PEERS_SERVER_AUTO_JOIN_H
#define ORLOP_SERVER_DRIVERS_PEERS_SERVER_AUTO_JOIN_H

#include "server/drivers/peers/join_link.h"
#include "server/drivers/server_boot.h"
#include "server/drivers/shared_ca.h"

struct server_auto_join;
struct server_managed;

struct server_auto_join_options { /* all borrowed */
    struct join_link link;        /* without `answered` */
    struct node *node;
    const struct server_store *store;
    struct shared_ca *shared_ca;
    void (*waits)(void *ctx);          /* once: the member will not be ready soon, so probes should be answered */
    void (*found_original)(void *ctx); /* another process runs as this member */
    void *ctx;
    const struct server_managed *managed; /* may be NULL */
};

/* NULL: the flag is off. The functions below accept that, except the two for metrics. */
struct server_auto_join *server_auto_join_new(const struct server_auto_join_options *o);
/* Serves ROUTE_AUTO_JOIN. False: `a` is NULL or stopped, and the request is not answered. */
bool server_auto_join_handle(struct server_auto_join *a, struct peer_request *r);
/* What keeps the member from serving as a voter; NULL: nothing that --auto-join knows of. */
const char *server_auto_join_status(const struct server_auto_join *a);
bool server_auto_join_may_be_copy(const struct server_auto_join *a);  /* for node_options */
bool server_auto_join_urls_pending(const struct server_auto_join *a); /* a ready member may wait for this too */
/* How many members would form a second cluster by this member's flags if they all started empty; 0: none can. */
size_t server_auto_join_split_members(const struct server_auto_join *a);

void server_auto_join_stop(struct server_auto_join *a); /* it ignores further responses */
void server_auto_join_free(struct server_auto_join *a);

#endif
