/* shared_view -- linearizable gets on other threads than the loop's.
 *
 * A member that may serve such a read at once (node_reads_now()) keeps its newest view here, from
 * before anything that depends on it leaves. Who gets a key here sees what every write acknowledged
 * so far has left. A cluster's member keeps none: there the others have to be asked.
 *
 * Nobody is asked here who he is. While authentication is on, the view is there for the program
 * that holds the member, and everybody else comes to the loop, whose handlers know users and their
 * rights. That is said together with the view: who has an answer of a member that asks for users
 * finds a view that says so, too.
 *
 * Readers share nothing that they write. What kv_cache.h knows needs only the numbers of the view,
 * which are read without a lock; for the rest a reference to the view is taken under one, which
 * nobody holds while he reads. Each core has a place where it is said that somebody reads, and what
 * was read: metrics are gathered from them when somebody asks. */
#ifndef ORLOP_SERVER_SHARED_VIEW_H
#define ORLOP_SERVER_SHARED_VIEW_H

#include <pthread.h>
#include <stdatomic.h>

#include "proto/wire.h"
#include "storage/kv/kv_store.h"

struct node;

enum { SHARED_VIEW_PLACES = 64 };

struct shared_view {
    pthread_mutex_t lock;
    struct kv_view *view; /* a reference; NULL: none */
    struct node *node;    /* whose it is */
    /* What the lock guards, once more for those who do not take it: */
    /* odd: the others are being changed */
    _Atomic uint64_t turn;
    /* `asks`: authentication is on */
    _Atomic uint64_t cluster_id, member_id, revision, raft_term, asks;
    struct kv_cache *_Atomic cache; /* NULL: no view */
    /* Two places, or one and what is above, never meet in a cache line, wherever the struct begins. */
    uint8_t apart[64];
    struct {
        /* The lowest 16 bits: who reads now; above them: gets that needed the numbers alone. */
        _Atomic uint64_t readers_known;
        _Atomic uint64_t looked_up;
        uint8_t apart[112];
    } places[SHARED_VIEW_PLACES];
};

void shared_view_init(struct shared_view *s);
void shared_view_deinit(struct shared_view *s);

/* For the member. NULL: readers have to come to the loop. */
void shared_view_set(struct shared_view *s, struct node *node);
/* and waits until nobody reads: the node and its store may go */
void shared_view_clear(struct shared_view *s);

struct shared_view_gets { /* answered here since the start */
    uint64_t known, looked_up;
};
struct shared_view_gets shared_view_gets(const struct shared_view *s);

/* As kv_view_get() of the newest view, on any thread. `by_master`: for the program itself, and for
 * no user. ERR_BUSY: not here, come to the loop. */
MUST_CHECK err_t shared_view_get(struct shared_view *s, bool by_master, struct bytes key, int64_t rev,
                                 struct arena *arena, struct wire_header *header, struct kv_pair *out);

#endif
