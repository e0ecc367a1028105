/* known_caller -- who makes the calls of a connection, remembered beside the text of his token.
 *
 * Most connections bring the same token with each call. What it proves is worked out by caller.c once, and stands in the note that
 * the connection has for the text (grpc_call_token_note()). All that this depends on, but for the time, is one number: the users
 * with their passwords and rights, the simple tokens that have gone, the key of JSON web tokens. It is compared at each use. */
#ifndef ORLOP_SERVER_RPC_KNOWN_CALLER_H
#define ORLOP_SERVER_RPC_KNOWN_CALLER_H

#include "server/auth/auth_store.h"
#include "server/auth/jwt.h"

struct grpc_call;
struct rpc_server;

struct rpc_identity {
    struct auth_caller who;
    const struct auth_user *user; /* with the rights of this moment; NULL: not looked up yet */
};

struct known_callers {   /* of a struct rpc_server; zeroed at first */
    uint64_t generation; /* of notes; never the same again */
    /* What it stands for: */
    struct auth_state *users; /* a reference, so that no others come to lie there */
    uint64_t tokens;          /* auth_tokens.generation or jwt_generation() */
};
/* Also at the end, and when there is another node: whatever is borrowed from the last one goes. */
void known_callers_forget(struct known_callers *k);

/* Who it is, whose token is as good as ever; its time begins again. NULL: he is not known. Borrowed for this turn. */
const struct rpc_identity *known_caller_find(const struct grpc_call *call, struct rpc_server *s);
/* `token`, the call's, is good and says that, or a simple one means it. Who is no user as of the newest state is not remembered. */
void known_caller_note(const struct grpc_call *call, struct rpc_server *s, struct bytes token,
                       const struct jwt_claims *claims);

#endif
