/* io_loop_tokens -- an I/O loop's cache of simple auth tokens.
 *
 * The main loop owns the tokens (server/auth/auth_tokens.h). An I/O loop looks an unknown token up there, and caches the result for
 * half the token's TTL. Using a token renews it, so the I/O loop reports the tokens it has seen once a second. No invalidation
 * message is needed: every use is checked against the users in the read_state. */
#ifndef ORLOP_SERVER_RPC_IO_LOOP_TOKENS_H
#define ORLOP_SERVER_RPC_IO_LOOP_TOKENS_H

#include "base/buf.h"
#include "server/auth/auth_tokens.h"

enum {
    IO_LOOP_TOKEN_REPORT_MS = 1000,
    /* With a shorter TTL nothing is cached, because a token could expire while its request waits. */
    IO_LOOP_TOKEN_TTL_MIN_MS = 30000,
};

struct io_loop_tokens {
    struct auth_tokens known;
    struct buf used;          /* tokens used since the last report, each followed by a space */
    struct u64_map used_once; /* the same as a set, keyed by the log index in the token */
    uint64_t tell_ms;         /* when the next report is due; UINT64_MAX: never */
};

void io_loop_tokens_init(struct io_loop_tokens *t, uint64_t ttl_ms); /* the tokens' full TTL */
void io_loop_tokens_deinit(struct io_loop_tokens *t);
/* Caches the main loop's response: `token` belongs to `user` at auth revision `revision`. */
void io_loop_tokens_learn(struct io_loop_tokens *t, struct bytes token, struct bytes user, uint64_t revision,
                          const struct auth_state *s, uint64_t now_ms);
/* As auth_tokens_find(). Empty: ask the main loop. */
struct bytes io_loop_tokens_find(struct io_loop_tokens *t, struct bytes token, const struct auth_state *s,
                                 uint64_t now_ms);
/* The report for the main loop; empty if none is due. The caller frees it. */
struct buf io_loop_tokens_take_used(struct io_loop_tokens *t, uint64_t now_ms);
/* On the main loop: takes the next token from a report. False: there is none left. */
bool io_loop_tokens_next(struct bytes *used, struct bytes *token);

#endif
