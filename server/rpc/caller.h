/* caller -- who makes a call, and whether he may (docs/etcd/behaviour.md 6.2, 6.6, 6.7).
 *
 * One rule per call, from rpc_table.h, is checked here before any handler runs; a handler
 * that touches keys asks once more for the user and his rights to them, at the state that it reads.
 * What is written is checked again when it is applied. */
#ifndef ORLOP_SERVER_RPC_CALLER_H
#define ORLOP_SERVER_RPC_CALLER_H

#include "server/rpc/rpc_private.h"

/* By token, or else by client certificate; the program that holds the member is as the member
 * itself. Nobody while authentication is off, and nobody without either; a bad token is an error.
 * The name is borrowed for this turn. */
enum status rpc_caller(struct grpc_call *call, struct rpc_server *s, struct auth_caller *out);
/* Whose rights to keys count, as of node_view(). NULL: authentication is off, everybody may do
 * everything. */
enum status rpc_user(struct grpc_call *call, struct rpc_server *s, const struct auth_user **out);

/* On an I/O loop: false, and the member is asked, when the call has a token of which nothing is known. Else who it
 * is may be in s->admitted, until the caller clears that. */
bool rpc_knows_token(const struct grpc_call *call, struct rpc_server *s);
/* Likewise: false, when it cannot even be learnt. */
bool rpc_may_know_token(const struct grpc_call *call, const struct rpc_server *s);

/* By the rule of the call's row; the message matters where that says so. */
enum status rpc_judge(struct grpc_call *call, struct rpc_server *s, struct bytes message);
/* Calls the row's handler, or ends the call. Who is refused by a member that lags is judged once
 * more when it has caught up. */
void rpc_admit(struct grpc_call *call, struct rpc_server *s, struct bytes message);
/* Whether the users that are known here may be those of a moment ago. */
bool rpc_users_may_lag(const struct rpc_server *s);
/* As it came, not looked at. .data NULL: there is none. An empty one is one, and no good. */
struct bytes rpc_token(const struct grpc_call *call);

#endif
