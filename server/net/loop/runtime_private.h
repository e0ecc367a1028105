/* runtime_private -- the inside of a runtime, shared by the files of server/net.
 *
 * One turn of the loop:
 *
 *   epoll ─► sockets are read, handlers run            (conn.c, h2.c, http1.c; output is only queued)
 *        ─► what other threads posted is run
 *        ─► turn()                                     the member steps raft once for all proposals of the turn
 *        ─► what was posted goes to the worker thread   one hand-over, so that the disk starts before we answer
 *        ─► done()                                     what the worker completed; answers are queued
 *        ─► flush                                      one write per connection that has something to say
 *
 * The three after that repeat (a few times at most) while done() asks for another turn(), so that a batch which the worker
 * completed is answered, and its successor posted, in the same turn. The same steps run before the loop sleeps if
 * a timer did something, because libuv fires timers ahead of the poll. */
#ifndef ORLOP_SERVER_NET_RUNTIME_PRIVATE_H
#define ORLOP_SERVER_NET_RUNTIME_PRIVATE_H

#include <nghttp2/nghttp2.h>
#include <pthread.h>
#include <stdatomic.h>
#include <uv.h>

#include "base/buf.h"
#include "base/os/descriptors.h"
#include "base/heap.h"
#include "server/net/loop/runtime.h"
#include "server/net/loop/worker.h"

enum {
    READ_BYTES = 64 * 1024, /* one read; as much as a socket's buffer holds under load */
    CALLS_FREE_MAX = 256,   /* call objects kept for reuse, each with an arena block: 5 KiB */
    CALLS_MAX = 131072,     /* open at once; one that waits costs 1 KiB here and in nghttp2 */
    /* Emptied buffers of answers: their pages are warm, fresh ones cost a fault each. Together they hold as many lists of
     * 1000 objects as a busy turn of the loop makes. */
    SPARE_BUFFERS = 16,
    SPARE_BYTES_MAX = 1024 * 1024,
    SPARES_BYTES_MAX = 6 * 1024 * 1024,
    STALL_MS = 10 * 1000, /* without progress for this long, waiting for memory ends */
};

/* A timer in the runtime's heap: one libuv timer serves them all, so that a deadline per call costs a heap insertion.
 * A field of its owner. */
struct net_timer {
    struct heap_entry entry;
    void (*fire)(struct net_timer *t);
};

/* Something else that writes when a turn settles: the peers. True when it must be called again soon. */
struct net_flusher {
    struct list link;
    bool (*flush)(struct net_flusher *f);
};

struct runtime {
    uv_loop_t loop;
    uv_prepare_t prepare;
    uv_check_t check;
    uv_idle_t busy; /* active: do not sleep in the next poll */
    uv_poll_t signal_poll;
    int signal_fd; /* an eventfd: the worker thread has something done, or another thread something to do */
    pthread_mutex_t tasks_lock;
    struct list tasks;    /* struct runtime_task, under the lock */
    atomic_bool has_task; /* a hint, to look without the lock */
    uv_timer_t alarm;
    struct runtime_options options;
    struct worker_thread *worker;
    bool stage_ended;
    struct list posted; /* struct worker_item, not handed over yet */
    bool unsettled;     /* something happened since the last settle() */
    bool woken;         /* turn() was asked for */
    bool stopping;
    int exit_code;

    struct heap timers;
    uint64_t timer_tie, alarm_at_ms;
    bool alarm_put_off; /* for one look at the sockets */

    struct list dirty;         /* struct conn with something to write */
    struct list listeners;     /* struct listener */
    struct list flushers;      /* struct net_flusher */
    atomic_size_t connections; /* other loops look at it */
    atomic_int clock;          /* of its thread's processor time, likewise; 0: it does not run yet */
    struct spread_lately {     /* for who spreads connections (spread.c) */
        uint64_t at_ns, used_ns;
        uint32_t busy; /* in tenths of a processor's time */
    } lately;
    size_t connections_max;
    uint64_t full_quiet_until_ms; /* it was said that they are too many */
    uint8_t *read_buffer;         /* READ_BYTES */
    uint8_t *plain_buffer;        /* READ_BYTES, decrypted input */
    struct buf gather;            /* what one connection writes in one turn, */
    struct buf sealed;            /* and the same encrypted */

    nghttp2_session_callbacks *h2_callbacks;
    nghttp2_option *h2_option;
    struct grpc_call *calls_free;
    struct buf spare[SPARE_BUFFERS];
    size_t spare_count, spare_bytes;
    size_t calls_free_count, call_count;
    size_t calls_max;    /* of this loop */
    struct relay *relay; /* NULL: what comes here is answered here */

    struct memory_account requests, responses;                /* this loop's part of options.memory */
    int64_t clients_untold;                                   /* not charged to options.memory.clients yet */
    size_t collecting_count;                                  /* calls that hold a whole JSON response: grpc_held.c */
    bool memory_released;                                     /* the queues below may move */
    struct list reservations_waiting, reservations_receiving; /* reservation.c */
    struct list waiting_for_responses, waiting_for_account;   /* grpc_wait.c */
    uint64_t responses_moved_ms, account_moved_ms;
    struct net_timer reservations_timer, waits_timer;

    const struct grpc_method *methods; /* of all that serve gRPC */
    struct grpc_method_stats *method_stats;
    size_t method_count;
};

void net_timer_init(struct runtime *r, struct net_timer *t, void (*fire)(struct net_timer *t));
void net_timer_set(struct runtime *r, struct net_timer *t, uint64_t at_ms); /* UINT64_MAX: off */
void net_timer_off(struct runtime *r, struct net_timer *t);

/* For another thread to read: nobody else writes there. */
static inline void stat_add(uint64_t *at, uint64_t n)
{
    __atomic_store_n(at, __atomic_load_n(at, __ATOMIC_RELAXED) + n, __ATOMIC_RELAXED);
}

/* Calls are counted per method over all listeners and callers inside the process, which share one table of methods. */
void runtime_share_methods(struct runtime *r, const struct grpc_options *o);
/* An empty buffer, with memory if there is one to spare; and back, when it has done its work. */
struct buf runtime_take_spare(struct runtime *r);
void runtime_give_spare(struct runtime *r, struct buf *b);
/* Flushes every connection of the dirty list (conn.c). True when some must be flushed again soon. */
bool conn_flush_dirty(struct runtime *r);
/* Closes whatever listeners and connections are left (listener.c). */
void listener_close_all(struct runtime *r);
/* Charges options.memory.clients (grpc_held.c). */
void runtime_charge_clients(struct runtime *r, int64_t bytes);
/* Resumes the calls that wait for memory and fit now (grpc_wait.c). */
void grpc_waits_init(struct runtime *r);
void grpc_waits_step(struct runtime *r);
/* Frees the calls kept for reuse (grpc_call.c). */
void grpc_calls_free(struct runtime *r);

#endif
