/* io_loop_watch -- the watchers of a loop beside the member's.
 *
 *   member's loop                                        this one
 *     a run is applied: its hub hears the events
 *       one reference to the batch ──── passed ─────►       waits
 *     the new state is published, the loop is woken ──►   looks: rights, then events, then reads
 *     its own watchers are told
 *
 * The hub here (watch/watch_hub.h) is told of all events up to the published state that the loop sees, and never of a later one. So
 * all that it says of revisions is as on the member's own loop, and a connection reads nothing that its watchers were not told of.
 * Batches that a late loop does not take in time are dropped: its hub sees the gap, and reads from history. */
#ifndef ORLOP_SERVER_RPC_IO_LOOP_WATCH_H
#define ORLOP_SERVER_RPC_IO_LOOP_WATCH_H

#include <pthread.h>

#include "watch/watch_hub.h"

struct published;
struct rpc_server;

enum { PASSED_BYTES_MAX = 16 * 1024 * 1024 }; /* a busy turn's events; more are cheaper read than kept */

struct io_loop_watch {
    struct watch_hub *hub;          /* NULL: no member is attached */
    struct watch_follower follower; /* of the member's hub */
    struct published *published;
    int64_t rev, compact_rev; /* of the state that the hub knows, */
    uint64_t told;            /* and its number */
    uint64_t tick_ms, retry_ms;
    bool listens, wants; /* there were streams and watchers when the last turn ended */
    pthread_mutex_t lock;
    struct list passed; /* under the lock: struct passed, in order */
    size_t passed_bytes;
};

void io_loop_watch_open(struct io_loop_watch *w, struct rpc_server *s, struct watch_hub *of_member);
void io_loop_watch_end(struct io_loop_watch *w);   /* neither loop runs: the member's hub may go */
void io_loop_watch_close(struct io_loop_watch *w); /* all streams are closed; zeroed is fine */

/* On the member's loop, when something was published: whether this one has to be woken for it. */
bool io_loop_watch_listens(const struct io_loop_watch *w);

/* The rest is this loop's. Tells the hub what is new in what the loop sees. */
void io_loop_watch_look(struct rpc_server *s);
/* True: there is more to do. *asks: the member should know that somebody waits for events. */
bool io_loop_watch_turn(struct rpc_server *s, bool *asks);
uint64_t io_loop_watch_deadline_ms(const struct io_loop_watch *w); /* UINT64_MAX: none */

#endif
