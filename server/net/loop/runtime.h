/* runtime -- threads, the event loop and timers: everything of libuv that main and the member need.
 *
 * One I/O loop (the loop), one worker thread beside it, and a small pool for long reads. The loop's owner gets callbacks
 * on the loop's thread; work is handed to the worker thread through runtime_worker_post() and comes back through `done` on the
 * loop. No globals: several runtimes live in one process. It knows no protocol. */
#ifndef ORLOP_SERVER_NET_RUNTIME_H
#define ORLOP_SERVER_NET_RUNTIME_H

#include "base/err.h"
#include "base/list.h"
#include "base/logger.h"
#include "base/memory_account.h"

struct client_accounts;
struct client_certificates;
struct connection_memory;
struct response_memory;
struct runtime;
struct thread_pool;

/* --- the worker thread -------------------------------------------------------------------------------------- */

/* A piece of work; embed it. Items are run in order of posting. */
struct worker_item {
    struct list link;
};
struct worker_ops {
    /* On the worker thread: everything that has been posted so far, in order, as one batch. Takes all items, and moves what is
     * complete to `done`. True: there is more to do with them; it is called again, without new items, when the loop has
     * been given `done`. */
    bool (*run)(void *ctx, struct list *items, struct list *done);
    /* On the loop, while the thread has nothing to do: what is quicker done than handed over is done at once. False: nothing was
     * taken; else `more` is as what run() returns. NULL: never. */
    bool (*run_brief)(void *ctx, struct list *items, struct list *done, bool *more);
    /* On the loop: completed items, in order. A turn() follows before anything leaves. */
    void (*done)(void *ctx, struct list *done);
    void *ctx;
};
/* From the loop. False: the thread has ended, with the loop; the item stays the caller's. */
MUST_CHECK bool runtime_worker_post(struct runtime *r, struct worker_item *item);
MUST_CHECK bool runtime_side_post(struct runtime *r, struct worker_item *item); /* likewise, to the side worker */
uint64_t runtime_worker_cpu_ms(const struct runtime *r);

/* --- the loop ------------------------------------------------------------------------------------------------ */

/* The shares of the memory budget that clients use, for all loops together. A share of 0 is 256 MiB. */
struct net_memory {
    size_t request_bytes;  /* large requests: server/net/conn/reservation.h */
    size_t response_bytes; /* responses that clients have not read */
    /* Open calls and watchers. Beyond the limit new ones are refused. Borrowed; NULL: there is no limit. */
    struct memory_account *clients;
    struct client_accounts *accounts;         /* who holds it; borrowed. NULL: the loop has a table of its own */
    struct connection_memory *connections;    /* borrowed; NULL: there is no limit */
    struct client_certificates *certificates; /* borrowed; NULL: they are not tracked */
    struct response_memory *responses;        /* borrowed; NULL: the loop has an account of its own */
};

struct runtime_options {
    struct logger *logger;
    struct worker_ops worker; /* .run NULL: there is no such thread */
    /* Like worker.run, on a second thread, whose results also go to worker.done. NULL: there is none. */
    bool (*run_side)(void *ctx, struct list *items, struct list *done);
    /* On the loop, once per turn after all I/O of the turn was handled and before answers are written: the place where the
     * member steps raft for all proposals of the turn together. */
    void (*turn)(void *ctx);
    /* On the loop, with turn_ctx: a timer is late because the loop has not run. May be NULL. */
    void (*paused)(void *ctx, uint64_t late_ms);
    void *turn_ctx;
    /* For a loop that mostly serves threads of its own process: while it sleeps, an idle worker thread takes its turns,
     * and "on the loop" may then mean on that thread. */
    struct {
        void (*before_turn)(void *ctx); /* on the worker thread, to set thread-local state; NULL: it takes no turns */
        void *ctx;
        bool polls; /* after a turn it also waits briefly for the sockets */
    } share;
    struct thread_pool *pool; /* for runtime_offload(); borrowed. NULL: the loop has a pool of its own */
    struct net_memory memory;
    size_t loops; /* that serve the same listeners, and so share that memory; 0: this one alone */
};

/* Starts the worker thread. */
MUST_CHECK err_t runtime_new(const struct runtime_options *o, struct runtime **out);
/* After runtime_run() has returned: closes the connections, and runs every callback that is still due. No timer fires any
 * more. It frees nothing that a callback can use. Call it again if another thread or loop may have posted since. */
void runtime_drain(struct runtime *r);
void runtime_free(struct runtime *r); /* drains first, unless the caller has; then no callback may be due */
int runtime_run(struct runtime *r);   /* until runtime_stop(); joins the worker thread; returns the exit code */
void runtime_stop(struct runtime *r, int exit_code); /* from the loop */
uint64_t runtime_now_ms(const struct runtime *r);    /* the loop's cached monotonic time */
void runtime_update_time(struct runtime *r);         /* after a long wait outside the loop */
uint64_t runtime_fresh_ns(void);                     /* a fresh monotonic reading */
void runtime_wake(struct runtime *r);                /* from the loop: make sure turn() runs again soon */
/* From the loop: an account that calls may be waiting for has more room now. */
void runtime_memory_released(struct runtime *r);

/* Something that another thread wants done on the loop. Embed it; it is the runtime's until `run` is called, and is run also when
 * the loop has stopped, at the latest by runtime_drain(). */
struct runtime_task {
    struct list link;
    void (*run)(struct runtime_task *t);
};
void runtime_post(struct runtime *r, struct runtime_task *t); /* from any thread, in order */

struct runtime_timer;
struct runtime_timer *runtime_timer_new(struct runtime *r, void (*fire)(void *ctx), void *ctx);
void runtime_timer_set(struct runtime_timer *t, uint64_t at_ms); /* loop time; UINT64_MAX = off */
void runtime_timer_free(struct runtime_timer *t);

/* From the loop: runs `work` on a pool thread, and then `after` on the loop, at the latest in runtime_drain(). */
void runtime_offload(struct runtime *r, void (*work)(void *ctx), void (*after)(void *ctx), void *ctx);

#endif
