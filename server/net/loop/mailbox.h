/* mailbox -- a one-way FIFO queue from one event loop to another.
 *
 * The sender collects the items of one loop iteration and hands them over as a batch when that iteration ends, after it has
 * published its state. A batch costs one lock and at most one wakeup. If the receiver is busy, later batches join the waiting
 * one. Each item is delivered once, in the order of writing. */
#ifndef ORLOP_SERVER_NET_MAILBOX_H
#define ORLOP_SERVER_NET_MAILBOX_H

#include "server/net/loop/runtime_private.h"

/* Embed it at the head of the struct to send. */
struct mailbox_item {
    struct list link;
};

struct mailbox {
    struct runtime *from, *to;
    void (*read)(void *ctx, struct mailbox_item *l); /* on the loop of `to`; takes ownership */
    void *ctx;
    /* Used by the sender only. */
    struct net_flusher flusher;
    struct list written;
    pthread_mutex_t lock; /* guards `sent` and `posted` */
    struct list sent;
    bool posted; /* `take` is queued on the receiving loop */
    struct runtime_task take;
    bool stopped;
};

void mailbox_open(struct mailbox *m, struct runtime *from, struct runtime *to,
                  void (*read)(void *ctx, struct mailbox_item *l), void *ctx);
void mailbox_write(struct mailbox *m, struct mailbox_item *l); /* on the loop of `from`; takes ownership */
/* Stops delivery. Call it while neither loop runs. */
void mailbox_stop(struct mailbox *m);
/* Calls `drop` for each undelivered item. Call it after both runtimes are freed. */
void mailbox_close(struct mailbox *m, void (*drop)(struct mailbox_item *l));

#endif
