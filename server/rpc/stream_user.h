/* stream_user -- the user that a long-lived stream runs as. The stream outlives the TTL of its token, but not the
 * password that the token was issued for. */
#ifndef ORLOP_SERVER_RPC_STREAM_USER_H
#define ORLOP_SERVER_RPC_STREAM_USER_H

#include "base/buf.h"
#include "server/auth/auth_store.h"

struct grpc_call;

struct stream_user { /* zeroed: no user */
    struct buf name;
    /* The hash is compared, because password_since also advances when a snapshot is installed. */
    struct buf password_hash;
    bool by_token; /* else by certificate, which no password affects */
};

void stream_user_deinit(struct stream_user *s); /* leaves it without a user */
void stream_user_set(struct stream_user *s, const struct grpc_call *call, const struct auth_user *user);
/* `user`: the current state of the user s->name. */
bool stream_user_is_revoked(const struct stream_user *s, const struct auth_user *user);

#endif
