/* auth_tokens -- the simple tokens of logged-in users, as in etcd (docs/etcd/behaviour.md 6.1).
 *
 * A token is 16 letters, a dot and the log index before the login entry, so every member knows it once it has applied
 * that entry. Tokens are kept in memory only, and expire one TTL after their last use. A token becomes invalid when the
 * password changes, the user is recreated, or authentication is disabled. auth_tokens_find() checks that against the
 * auth state. */
#ifndef ORLOP_SERVER_AUTH_AUTH_TOKENS_H
#define ORLOP_SERVER_AUTH_AUTH_TOKENS_H

#include "base/list.h"
#include "base/u64_map.h"
#include "server/auth/auth_store.h"

enum { AUTH_TOKENS_MAX = 1 << 20 }; /* 200 MB; beyond that the least recently used token is evicted */

struct auth_token;
struct auth_tokens { /* initialize with auth_tokens_init() */
    uint64_t ttl_ms;
    uint64_t generation; /* changes whenever a token is removed */
    struct u64_map by_index;
    struct list by_use; /* least recently used first */
};

void auth_tokens_init(struct auth_tokens *t, uint64_t ttl_ms);
void auth_tokens_deinit(struct auth_tokens *t);
/* `revision`: the auth revision at which the token was issued. */
void auth_tokens_add(struct auth_tokens *t, const char *letters, uint64_t index, const char *user, uint64_t revision,
                     uint64_t now_ms);
/* The token's user, borrowed until the next call of this module. Renews the token's TTL. Empty: the token is unknown or
 * no longer valid. */
struct bytes auth_tokens_find(struct auth_tokens *t, struct bytes token, const struct auth_state *s, uint64_t now_ms);

/* For callers that cache the lookup. NULL: the token is not valid. The result stays valid until it expires, as long as
 * the auth state and `generation` are unchanged. */
struct auth_token *auth_tokens_get(struct auth_tokens *t, struct bytes token, const struct auth_state *s,
                                   uint64_t now_ms);
/* Renews the token's TTL. False: it has expired. */
bool auth_tokens_use(struct auth_tokens *t, struct auth_token *token, uint64_t now_ms);

#endif
