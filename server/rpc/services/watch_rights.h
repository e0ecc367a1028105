/* watch_rights -- permission checks for watches. A watcher is checked when it is created, and all watchers are checked
 * again when users or roles change, so revoking a permission cancels its watchers at once.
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
    struct stream_user user; /* the user that created a watcher */
};

void watch_rights_init(struct watch_rights *r, struct grpc_call *call, struct watch_stream *stream);
void watch_rights_deinit(struct watch_rights *r);
/* For a new watcher, with the range as the client sent it. */
enum status watch_rights_check(struct watch_rights *r, struct bytes key, struct bytes end);
/* The cancel_reason that etcd's clients know; NULL: STATUS_OK. */
const char *watch_denial_text(enum status status);
/* Call it when the users may have changed, before delivering any event that was applied with that change. */
void watch_rights_turn(struct rpc_server *s);

#endif
