/* auth_tokens -- who has logged in: simple tokens as etcd's (docs/etcd/behaviour.md 6.1).
 *
 * A token is 16 letters, a dot and the log index before the log-in, so every member knows it once it
 * has applied that. It lives in memory only, for a while after its last use. A new password,
 * another user of that name, or authentication turned off make it void: auth_tokens_find() looks at
 * the state for that. */
#ifndef ORLOP_SERVER_AUTH_AUTH_TOKENS_H
#define ORLOP_SERVER_AUTH_AUTH_TOKENS_H

#include "base/list.h"
#include "base/u64_map.h"
#include "server/auth/auth_store.h"

enum { AUTH_TOKENS_MAX = 1 << 20 }; /* 200 MB; then the one that was used longest ago goes */

struct auth_token;
struct auth_tokens { /* init with a time to live, list by auth_tokens_init() */
    uint64_t ttl_ms;
    uint64_t generation; /* another one whenever a token has gone */
    struct u64_map by_index;
    struct list by_use; /* longest ago first */
};

void auth_tokens_init(struct auth_tokens *t, uint64_t ttl_ms);
void auth_tokens_deinit(struct auth_tokens *t);
/* `revision`: of authentication, when it was given out. */
void auth_tokens_add(struct auth_tokens *t, const char *letters, uint64_t index, const char *user, uint64_t revision,
                     uint64_t now_ms);
/* The user it was given to, borrowed until the next call here; its time begins again. Empty: it is
 * none, or no more. */
struct bytes auth_tokens_find(struct auth_tokens *t, struct bytes token, const struct auth_state *s, uint64_t now_ms);

/* For who remembers what became of a text. NULL: nobody's. The token is good for the same users and as long as `generation` stays,
 * until its time is over. */
struct auth_token *auth_tokens_get(struct auth_tokens *t, struct bytes token, const struct auth_state *s,
                                   uint64_t now_ms);
/* Its time begins again. False: that was over. */
bool auth_tokens_use(struct auth_tokens *t, struct auth_token *token, uint64_t now_ms);

#endif
