/* watch_rights -- who may watch what. It is looked at when a watcher is made, and again for all
 * that run when users or roles have changed, so that a right that is taken away ends at once what
 * it allowed.
 *
 * A stream that only lacks valid credentials (authentication was enabled, or the password was changed) ends with
 * UNAVAILABLE. Clients take a cancelled watch as final; after UNAVAILABLE they log in and resume. */
#ifndef ORLOP_SERVER_RPC_WATCH_RIGHTS_H
#define ORLOP_SERVER_RPC_WATCH_RIGHTS_H

#include "server/rpc/rpc_private.h"
#include "server/rpc/stream_user.h"

struct watch_rights { /* of a stream */
    struct list link; /* in rpc_server.watches */
    struct grpc_call *call;
    struct watch_stream *stream;
    struct stream_user user; /* who made a watcher */
};

void watch_rights_init(struct watch_rights *r, struct grpc_call *call, struct watch_stream *stream);
void watch_rights_deinit(struct watch_rights *r);
/* Of a new watcher, whose range is given as it came. */
enum status watch_rights_check(struct watch_rights *r, struct bytes key, struct bytes end);
/* The cancel_reason that etcd's clients know; NULL: STATUS_OK. */
const char *watch_denial_text(enum status status);
/* When the users may have changed, before any event that came with that. */
void watch_rights_turn(struct rpc_server *s);

#endif
