/* relay_private -- what travels between two loops, shared by relay.c, relay_http.c and relay_errand.c. */
#ifndef ORLOP_SERVER_NET_RELAY_PRIVATE_H
#define ORLOP_SERVER_NET_RELAY_PRIVATE_H

#include "server/net/grpc/grpc_private.h"
#include "server/net/loop/mail.h"
#include "server/net/relay/relay.h"

/* How much of what home gave is still in the process. Home adds, near takes off, and tells home when there is room again. */
struct relay_room {
    atomic_size_t travelling, queued;
    atomic_bool wanted;
};

/* What both loops know of a call or page, at its head: a block of its own. Near has a reference until home has said its last
 * word, and each letter to home has one: some may still be on their way then. */
struct relay_both {
    atomic_uint refs;
    struct relay_room room;
};
void relay_unref(struct relay_both *b);

struct relay_letter {
    struct letter letter;
    void (*read)(struct relay_letter *l); /* on the other loop */
    struct relay_both *of;                /* NULL: it is an errand's */
    struct relay_errand *errand;          /* likewise */
    uint64_t number;
    bool inside;    /* a block that is freed by somebody else */
    struct buf buf; /* a large message: it changes owner */
    size_t len;
    uint8_t data[]; /* a small one, or a text, with a zero behind */
};

struct relay {
    struct relay_options o;
    struct grpc_options asked; /* of the calls at home */
    struct grpc_method *methods;
    struct grpc_method_stats uncounted; /* near counts */
    struct mail to_home, to_near;
    struct memory_account asked_memory; /* on their way home */
    struct list calls, pages, errands;  /* near's: struct relay_call, struct relay_page, struct relay_errand */
    struct list ended;                  /* home's: struct relay_call whose end is not told yet */
    struct net_flusher flusher;
    bool stopped;
};

/* A letter with a copy of `data`; it is freed when it was read. */
struct relay_letter *relay_letter_new(void (*read)(struct relay_letter *l), struct relay_both *of, struct bytes data);
/* Whether home takes more: it may have too much to do already. What ends something is sent nevertheless. */
bool relay_may_ask(const struct relay *r);
void relay_ask(struct relay *r, struct relay_letter *l);
void relay_answer(struct relay *r, struct relay_letter *l);

/* Home. `part`: of a message of which more follows as soon as there is room. */
void relay_room_given(struct relay_room *m, size_t bytes, bool part);
/* Home. What waits for the client counts from GRPC_QUEUE_LOW on: near hears no more of it below. */
size_t relay_room_unread(const struct relay_room *m);
/* Near: `bytes` have come, and `queued` wait for the client now. True: home wants to know that there is room. */
bool relay_room_taken(struct relay_room *m, size_t bytes, size_t queued);

void relay_pages_stop(struct relay *r);
void relay_pages_free(struct relay *r);
void relay_errands_stop(struct relay *r);
void relay_errands_free(struct relay *r);

#endif
