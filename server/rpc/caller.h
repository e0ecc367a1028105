/* caller -- authenticates and authorizes the caller of an RPC (docs/etcd/behaviour.md 6.2, 6.6, 6.7).
 *
 * Each RPC has one rule in rpc_table.h, which is checked here before any handler runs. A handler that accesses keys
 * then checks the user's key permissions, in the state that it reads. A write is checked again when it is applied. */
#ifndef ORLOP_SERVER_RPC_CALLER_H
#define ORLOP_SERVER_RPC_CALLER_H

#include "server/rpc/rpc_private.h"

/* Identifies the caller by token, or else by client certificate. The program that embeds the server counts as the
 * member itself. The caller is anonymous while authentication is disabled, or if it has neither credential; an invalid
 * token is an error. The name is borrowed for this loop iteration. */
enum status rpc_caller(struct grpc_call *call, struct rpc_server *s, struct auth_caller *out);
/* The user whose key permissions apply, as of node_view(). NULL: authentication is disabled, and everything is
 * allowed. */
enum status rpc_user(struct grpc_call *call, struct rpc_server *s, const struct auth_user **out);

/* On an I/O loop. False: the call's token is not cached here, and a lookup on the main loop was started. Otherwise the
 * identity may be left in s->admitted, which the calling function must clear. */
bool rpc_knows_token(const struct grpc_call *call, struct rpc_server *s);
/* On an I/O loop. False: the call's token cannot be cached here at all. */
bool rpc_may_know_token(const struct grpc_call *call, const struct rpc_server *s);

/* Checks the rule in the call's row. Some rules depend on the message. */
enum status rpc_judge(struct grpc_call *call, struct rpc_server *s, struct bytes message);
/* Calls the row's handler, or ends the call. If a lagging member would reject the call, it checks again after it has
 * caught up. */
void rpc_admit(struct grpc_call *call, struct rpc_server *s, struct bytes message);
/* Whether this member's users and roles may be stale. */
bool rpc_users_may_lag(const struct rpc_server *s);
/* The call's token, unverified. .data NULL: there is none. An empty token counts as present, and is invalid. */
struct bytes rpc_token(const struct grpc_call *call);

#endif
