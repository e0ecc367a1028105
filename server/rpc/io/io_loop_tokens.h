/* io_loop_tokens -- who has logged in, as a loop beside the member's knows it.
 *
 * The member has the simple tokens (server/auth/auth_tokens.h). Such a loop asks it about one that it does not know, and goes by the
 * answer for half of a token's life. A token lives on by being used: once a second the member is told which were used here, so that
 * it forgets none that is still good. What makes a token void is in the published users, which every use is checked against. */
#ifndef ORLOP_SERVER_RPC_IO_LOOP_TOKENS_H
#define ORLOP_SERVER_RPC_IO_LOOP_TOKENS_H

#include "base/buf.h"
#include "server/auth/auth_tokens.h"

enum {
    IO_LOOP_TOKEN_REPORT_MS = 1000,
    /* A call that waits must not lose its token meanwhile: where they live shorter, the member alone knows them. */
    IO_LOOP_TOKEN_TTL_MIN_MS = 30000,
};

struct io_loop_tokens {
    struct auth_tokens known;
    struct buf used;          /* since the member was told: texts, a blank behind each */
    struct u64_map used_once; /* by the log index in them: any pointer */
    uint64_t tell_ms;         /* when to tell it; UINT64_MAX: nothing to tell */
};

void io_loop_tokens_init(struct io_loop_tokens *t, uint64_t ttl_ms); /* as the member's */
void io_loop_tokens_deinit(struct io_loop_tokens *t);
/* The member says that `token` is `user`'s as of `revision` of the users. */
void io_loop_tokens_learn(struct io_loop_tokens *t, struct bytes token, struct bytes user, uint64_t revision,
                          const struct auth_state *s, uint64_t now_ms);
/* As auth_tokens_find(). Empty: ask the member. */
struct bytes io_loop_tokens_find(struct io_loop_tokens *t, struct bytes token, const struct auth_state *s,
                                 uint64_t now_ms);
/* What to tell the member now; empty: nothing. The caller frees it. */
struct buf io_loop_tokens_take_used(struct io_loop_tokens *t, uint64_t now_ms);
/* On the main loop: takes the next text from the front; false: there is none. */
bool io_loop_tokens_next(struct bytes *used, struct bytes *token);

#endif
