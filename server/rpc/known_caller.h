/* known_caller -- caches the identity behind a connection's token.
 *
 * Most connections send the same token with each call. caller.c verifies it once, and the result is stored in the
 * connection's note for that token (grpc_call_token_note()). Apart from expiry, the result depends on the users with
 * their passwords and permissions, on removed simple tokens, and on the JWT key. One generation number stands for all
 * of these, and is compared at each use. */
#ifndef ORLOP_SERVER_RPC_KNOWN_CALLER_H
#define ORLOP_SERVER_RPC_KNOWN_CALLER_H

#include "server/auth/auth_store.h"
#include "server/auth/jwt.h"

struct grpc_call;
struct rpc_server;

struct rpc_identity {
    struct auth_caller who;
    const struct auth_user *user; /* with the current permissions; NULL: not looked up yet */
};

struct known_callers {   /* of a struct rpc_server; zeroed at first */
    uint64_t generation; /* of the notes; never repeats */
    /* What it stands for: */
    struct auth_state *users; /* a reference, so that its address is not reused */
    uint64_t tokens;          /* auth_tokens.generation or jwt_generation() */
};
/* Invalidates all cached callers. Also call it at shutdown and when the node is replaced, to release what is borrowed
 * from the node. */
void known_callers_forget(struct known_callers *k);

/* The cached identity, if its token is still valid; renews the token's TTL. NULL: not cached. Borrowed for this loop
 * iteration. */
const struct rpc_identity *known_caller_find(const struct grpc_call *call, struct rpc_server *s);
/* Caches the call's verified `token`, with its claims or their equivalent for a simple token. A caller that is not a
 * user in the newest state is not cached. */
void known_caller_note(const struct grpc_call *call, struct rpc_server *s, struct bytes token,
                       const struct jwt_claims *claims);

#endif
