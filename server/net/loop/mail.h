/* mail -- letters from one loop to another.
 *
 * What is written in one turn leaves when that turn settles, behind everything that was published in it, and wakes the other
 * loop once; what is written while that one is busy waits for it in the same box. They are read in the order they were written
 * in, however late a loop is. */
#ifndef ORLOP_SERVER_NET_MAIL_H
#define ORLOP_SERVER_NET_MAIL_H

#include "server/net/loop/runtime_private.h"

/* Embed it at the head of what is sent. */
struct letter {
    struct list link;
};

struct mail {
    struct runtime *from, *to;
    void (*read)(void *ctx, struct letter *l); /* on the loop of `to`; takes it */
    void *ctx;
    /* The writer's. */
    struct net_flusher flusher;
    struct list written;
    pthread_mutex_t lock; /* of these: */
    struct list sent;
    bool posted; /* `take` is on its way */
    struct runtime_task take;
    bool stopped;
};

void mail_open(struct mail *m, struct runtime *from, struct runtime *to, void (*read)(void *ctx, struct letter *l),
               void *ctx);
void mail_write(struct mail *m, struct letter *l); /* on the loop of `from`; takes it */
/* While neither loop runs: nothing is read any more. */
void mail_stop(struct mail *m);
/* After both runtimes: frees what was not read, each a block of its own but for what `drop` frees. */
void mail_close(struct mail *m, void (*drop)(struct letter *l));

#endif
