/* io_loop_watch -- serves watches on an I/O loop, with a watch hub of its own (watch/watch_hub.h).
 *
 *   main loop                                            I/O loop
 *     applies a run; its hub gets the events
 *     queues a reference to the event batch ───────────►   (the batch waits in `passed`)
 *     publishes the read_state, wakes the I/O loop ────►   checks permissions, delivers events, then serves reads
 *     notifies its own watchers
 *
 * This hub gets all events up to the revision of the loop's read_state, and none after it. So progress notifications are as exact
 * as on the main loop, and a read never shows a revision that the same loop's watchers have not been sent. The queue is bounded.
 * If the I/O loop falls behind, the oldest batches are dropped, and its hub reads the gap from history. */
#ifndef ORLOP_SERVER_RPC_IO_LOOP_WATCH_H
#define ORLOP_SERVER_RPC_IO_LOOP_WATCH_H

#include <pthread.h>

#include "watch/watch_hub.h"

struct publisher;
struct rpc_server;

enum { PASSED_BYTES_MAX = 16 * 1024 * 1024 }; /* the queue's bound: about the events of one busy iteration */

struct io_loop_watch {
    struct watch_hub *hub;          /* NULL: no node is attached */
    struct watch_follower follower; /* the subscription to the main loop's hub */
    struct publisher *publisher;
    int64_t rev, compact_rev; /* of the last read_state that the hub was given */
    uint64_t told;            /* that read_state's number */
    uint64_t tick_ms, retry_ms;
    bool listens, wants; /* at the end of the last iteration there were streams; there were watchers */
    pthread_mutex_t lock;
    struct list passed; /* under the lock: struct passed, in order */
    size_t passed_bytes;
};

void io_loop_watch_open(struct io_loop_watch *w, struct rpc_server *s, struct watch_hub *main_hub);
void io_loop_watch_end(struct io_loop_watch *w);   /* unsubscribes; neither loop may be running */
void io_loop_watch_close(struct io_loop_watch *w); /* all streams are closed; zeroed is fine */

/* On the main loop: whether this I/O loop has watch streams, and so must be woken for a new read_state. */
bool io_loop_watch_listens(const struct io_loop_watch *w);

/* The rest runs on the I/O loop. Delivers the events up to the revision of its read_state. */
void io_loop_watch_look(struct rpc_server *s);
/* True: there is more to do. *asks: the first watcher has arrived, so wake the main loop. */
bool io_loop_watch_turn(struct rpc_server *s, bool *asks);
uint64_t io_loop_watch_deadline_ms(const struct io_loop_watch *w); /* UINT64_MAX: none */

#endif
