/* runtime_private -- the inside of a runtime, for the layers that are built on it.
 *
 * One turn of the loop:
 *
 *   epoll ─► sockets are read, handlers run            (output is only queued)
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

#include <pthread.h>
#include <stdatomic.h>
#include <uv.h>

#include "base/buf.h"
#include "base/heap.h"
#include "server/net/loop/response_memory.h"
#include "server/net/loop/runtime.h"
#include "server/net/loop/worker.h"

enum {
    READ_BYTES = 64 * 1024, /* one read; as much as a socket's buffer holds under load */
    /* Emptied buffers of answers: their pages are warm, fresh ones cost a fault each. Together they hold as many lists of
     * 1000 objects as a busy turn of the loop makes. */
    SPARE_BUFFERS = 16,
    KEEP_BUFFER_BYTES = 4096, /* the owner keeps an empty buffer up to this size; a larger one becomes a spare */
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

/* The state that a higher layer keeps per loop; embed it. The runtime calls the layers in the reverse order of their addition. */
struct runtime_part;
struct runtime_part_ops {
    void (*close)(struct runtime_part *p); /* from runtime_drain(), while handles can still be closed; may be NULL */
    void (*free)(struct runtime_part *p);
};
struct runtime_part {
    struct runtime_part *next;
    const struct runtime_part_ops *ops;
};

/* Requests that wait for memory; embed it. After runtime_memory_released(), the next turn calls step(). */
struct memory_queue {
    struct memory_queue *next;
    struct list waiting;
    void (*step)(struct memory_queue *q);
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
    struct worker_thread *worker, *side;
    bool stage_ended;
    bool is_draining;                /* or has drained: no timer fires, and there are no turns */
    struct list posted, side_posted; /* struct worker_item, not handed over yet */
    bool unsettled;                  /* something happened since the last runtime_settle() */
    bool woken;                      /* turn() was asked for */
    bool stopping;
    int exit_code;

    struct heap timers;
    uint64_t timer_tie, alarm_at_ms;
    bool alarm_put_off; /* for one look at the sockets */

    _Atomic(struct runtime_part *) parts;
    struct list flushers;       /* struct net_flusher */
    struct net_flusher *output; /* writes to clients: after the flushers; may be NULL */
    atomic_int clock;           /* of its thread's processor time, for other loops; 0: it does not run yet */
    uint8_t *read_buffer;       /* READ_BYTES */
    uint8_t *plain_buffer;      /* READ_BYTES, decrypted input */

    struct { /* runtime_shared.c */
        pthread_mutex_t owner;
        atomic_bool asleep; /* the loop's thread has released `owner` */
        uint64_t wake_ms;   /* when it wakes without an event */
        int sleep_fd;       /* an epoll set with only libuv's in it, if the worker polls; otherwise -1 */
    } shared;

    struct {                          /* runtime_offload.c */
        struct thread_pool *own_pool; /* NULL: it uses options.pool */
        size_t count;                 /* whose `after` has not run */
        pthread_mutex_t lock;         /* of these: */
        pthread_cond_t has_done;
        struct list done;
    } offloads;

    /* response_memory.c */
    struct memory_account responses; /* this loop's charges, and the member's limit */
    int64_t responses_published;
    struct response_memory own_responses;

    /* runtime_memory.c */
    struct memory_account requests; /* this loop's part of options.memory */
    int64_t clients_untold;         /* not charged to options.memory.clients yet */
    struct memory_queue *memory_queues;
    bool memory_released; /* the queues may move */
    struct buf spare[SPARE_BUFFERS];
    size_t spare_count, spare_bytes, spare_bytes_max;
};

void runtime_add_part(struct runtime *r, struct runtime_part *p, const struct runtime_part_ops *ops);
struct runtime_part *runtime_find_part(const struct runtime *r,
                                       const struct runtime_part_ops *ops); /* any thread; or NULL */

void net_timer_init(struct runtime *r, struct net_timer *t, void (*fire)(struct net_timer *t));
void net_timer_set(struct runtime *r, struct net_timer *t, uint64_t at_ms); /* UINT64_MAX: off */
void net_timer_off(struct runtime *r, struct net_timer *t);

/* For another thread to read: nobody else writes there. */
static inline void stat_add(uint64_t *at, uint64_t n)
{
    __atomic_store_n(at, __atomic_load_n(at, __ATOMIC_RELAXED) + n, __ATOMIC_RELAXED);
}

void runtime_settle(struct runtime *r); /* the steps of a turn that follow epoll */
void runtime_signal(struct runtime *r); /* from any thread: wakes the loop */

/* runtime_offload.c */
MUST_CHECK err_t runtime_offloads_init(struct runtime *r); /* deinit also after an error */
void runtime_offloads_deinit(struct runtime *r);
void runtime_offloads_collect(struct runtime *r); /* runs `after` for the work that is done */
void runtime_offloads_finish(struct runtime *r);  /* likewise, and waits until none is left */

/* runtime_shared.c */
void runtime_shared_run(struct runtime *r); /* until runtime_stop() */
/* On the worker thread. False: the loop's thread must be woken, because no turn was taken or it has left work. */
bool runtime_shared_turn(struct runtime *r);

/* runtime_memory.c */
void runtime_memory_init(struct runtime *r);
void runtime_memory_deinit(struct runtime *r);
void runtime_memory_step(struct runtime *r);
/* A queue that is added later is served earlier. */
void runtime_add_memory_queue(struct runtime *r, struct memory_queue *q, void (*step)(struct memory_queue *q));
void runtime_charge_clients(struct runtime *r, int64_t bytes); /* options.memory.clients */
/* An empty buffer, with memory if there is one to spare; and back, when it has done its work. */
struct buf runtime_take_spare(struct runtime *r);
void runtime_give_spare(struct runtime *r, struct buf *b);

#endif
