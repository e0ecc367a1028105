/* read_state -- the member's newest state, for loops beside its own.
 *
 * What a moment shows is one immutable, counted `struct read_state`: the view of the tables, the users as of it, and what answers say
 * of both. The member's loop publishes the next one before anything that depends on it leaves, so whoever looks when a request
 * comes finds all that was acknowledged before. Nobody keeps one for longer than a turn: what is compacted could not go. */
#ifndef ORLOP_SERVER_RPC_READ_STATE_H
#define ORLOP_SERVER_RPC_READ_STATE_H

#include <pthread.h>
#include <stdatomic.h>

#include "server/node/node.h"

struct read_state {
    atomic_uint refs;
    struct kv_view *view;
    struct auth_state *auth;
    struct wire_header header;
    bool reads_now;  /* node_reads_now(); false: linearizable reads have to ask */
    bool has_leader; /* the member knows one */
    bool forsaken;   /* for so long there was none that streams which want one end */
};
void read_state_unref(struct read_state *s); /* NULL is fine; any thread */

struct published {
    pthread_mutex_t lock;
    struct read_state *newest;  /* a reference; NULL: come to the member's loop */
    _Atomic uint64_t number;    /* of the newest one: to see without the lock whether there is another */
    atomic_bool behind;         /* somebody has an answer already that the next one is needed for */
    void (*publish)(void *ctx); /* the member's loop: what there is by now; NULL is fine */
    void *ctx;
};

void published_init(struct published *p);
void published_deinit(struct published *p);
void published_set(struct published *p, struct node *node, bool forsaken); /* NULL: there is none */
/* Replaces what `*held` holds when there is a newer one, whose number is then in *number. Any thread. */
void published_look(struct published *p, struct read_state **held, uint64_t *number);

#endif
