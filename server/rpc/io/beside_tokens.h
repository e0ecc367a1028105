/* beside_tokens -- who has logged in, as a loop beside the member's knows it.
 *
 * The member has the simple tokens (server/auth/auth_tokens.h). Such a loop asks it about one that it does not know, and goes by the
 * answer for half of a token's life. A token lives on by being used: once a second the member is told which were used here, so that
 * it forgets none that is still good. What makes a token void is in the published users, which every use is checked against. */
#ifndef ORLOP_SERVER_RPC_BESIDE_TOKENS_H
#define ORLOP_SERVER_RPC_BESIDE_TOKENS_H

#include "base/buf.h"
#include "server/auth/auth_tokens.h"

enum {
    BESIDE_TELL_MS = 1000,
    /* A call that waits must not lose its token meanwhile: where they live shorter, the member alone knows them. */
    BESIDE_TOKEN_TTL_MIN_MS = 30000,
};

struct beside_tokens {
    struct auth_tokens known;
    struct buf used;          /* since the member was told: texts, a blank behind each */
    struct u64_map used_once; /* by the log index in them: any pointer */
    uint64_t tell_ms;         /* when to tell it; UINT64_MAX: nothing to tell */
};

void beside_tokens_init(struct beside_tokens *t, uint64_t ttl_ms); /* as the member's */
void beside_tokens_deinit(struct beside_tokens *t);
/* The member says that `token` is `user`'s as of `revision` of the users. */
void beside_tokens_learn(struct beside_tokens *t, struct bytes token, struct bytes user, uint64_t revision,
                         const struct auth_state *s, uint64_t now_ms);
/* As auth_tokens_find(). Empty: ask the member. */
struct bytes beside_tokens_find(struct beside_tokens *t, struct bytes token, const struct auth_state *s,
                                uint64_t now_ms);
/* What to tell the member now; empty: nothing. The caller frees it. */
struct buf beside_tokens_take_used(struct beside_tokens *t, uint64_t now_ms);
/* At home: takes the next text from the front; false: there is none. */
bool beside_tokens_next(struct bytes *used, struct bytes *token);

#endif
