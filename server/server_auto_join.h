/* server_auto_join -- runs --auto-join (server/join/) on a member's loop and peer transport, and reports its status.
 *
 * Every function but server_auto_join_open() accepts NULL, which stands for a member without the flag. */
#ifndef ORLOP_SERVER_SERVER_AUTO_JOIN_H
#define ORLOP_SERVER_SERVER_AUTO_JOIN_H

#include "server/auto_join.h"
#include "server/peers/peers.h"
#include "server/server_boot.h"

struct server_auto_join;

struct server_auto_join_options { /* all borrowed */
    const struct config *config;
    struct auto_join *state;
    struct runtime *runtime;
    struct peers *peers;
    struct logger *logger;
    void (*waits)(void *ctx); /* once: the member will not be ready soon, so probes should be answered */
    /* The member must stop, and with `error` NULL start again. */
    void (*ended)(void *ctx, const char *error);
    void *ctx;
};

/* Completes an interrupted move of the data directory, so call it before that is opened. */
MUST_CHECK err_t server_auto_join_open(const struct server_auto_join_options *o, char *report, size_t report_size,
                                       struct server_auto_join **out);
/* For a member without a node. `unusable` is the result of server_store_open(), with its `report`; ERR_NOT_FOUND
 * also if it was not called, because the member was removed. On error, the member cannot start. */
MUST_CHECK err_t server_auto_join_wait(struct server_auto_join *a, err_t unusable, char *report, size_t report_size);
/* For a member that runs. Borrows both. */
void server_auto_join_start(struct server_auto_join *a, struct node *node, const struct server_store *store);
/* False: not a request for this module, and not answered. */
bool server_auto_join_handle(struct server_auto_join *a, struct peer_request *r);
/* What keeps the member from serving as a voter; NULL: nothing that --auto-join knows of. */
const char *server_auto_join_status(const struct server_auto_join *a);
bool server_auto_join_urls_pending(const struct server_auto_join *a); /* a ready member may wait for this too */
/* How many members would form a second cluster by this member's flags if they all started empty; 0: none can. */
size_t server_auto_join_split_members(const struct server_auto_join *a);

void server_auto_join_stop(struct server_auto_join *a); /* before the transport and the loop close */
void server_auto_join_free(struct server_auto_join *a); /* after them */

#endif
