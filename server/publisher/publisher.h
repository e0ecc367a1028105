/* publisher -- gives the node's newest read_state to other threads: the I/O loops and embedded callers.
 *
 * The main loop publishes a state before any response that depends on it is sent. So a thread that looks when a request arrives
 * sees every write that this member has acknowledged.
 *
 * The newest state is a pointer under a mutex, which is held only to take a reference. A seqlock is the fast path:
 *
 *   - An I/O loop compares the sequence number with that of the state it holds, and takes the mutex only if they differ.
 *   - An embedded get reads the response header and the key cache through the seqlock. On a cache hit it takes no lock and no
 *     reference. It writes only to the reader slot of its own core, so readers on different cores share no written cache line. */
#ifndef ORLOP_SERVER_PUBLISHER_PUBLISHER_H
#define ORLOP_SERVER_PUBLISHER_PUBLISHER_H

#include <pthread.h>

#include "server/apply/range.h"
#include "server/publisher/kept_views.h"
#include "server/publisher/read_state.h"
#include "storage/kv/kv_memory_only.h"
#include "storage/kv/kv_store.h"

enum { PUBLISHER_SLOTS = 64 };

struct publisher_source {
    struct node *node;
    uint64_t leaderless_ms; /* the timeout for read_state.leaderless */
    /* Calls publisher_update() and wakes the I/O loops, ahead of the end of the main loop's iteration. May be NULL. */
    void (*publish_now)(void *ctx);
    void *ctx;
};

struct publisher {
    struct publisher_source source; /* zeroed while detached */
    pthread_mutex_t lock;
    struct read_state *newest; /* a reference; NULL: all reads go to the main loop */
    struct kept_views kept;    /* add and use one only during a publisher_read */

    /* The seqlock counter: odd while a write is in progress. Its even values number the states. */
    _Atomic uint64_t sequence;
    _Atomic uint64_t cluster_id, member_id, revision, raft_term, leader_id, auth_enabled; /* copied from `newest` */
    struct kv_cache *_Atomic cache; /* NULL: publisher_get() cannot serve linearizable reads */

    /* The padding keeps each slot in its own cache line, whatever the alignment of the struct. */
    uint8_t padding[64];
    struct {
        /* The low 16 bits count the gets in progress, and the rest counts cache hits. One atomic operation updates both. */
        _Atomic uint64_t readers_and_hits;
        _Atomic uint64_t lookups;
        uint8_t padding[112];
    } slots[PUBLISHER_SLOTS];
};

void publisher_init(struct publisher *p);
void publisher_deinit(struct publisher *p); /* detached */

/* --- the main loop ------------------------------------------------------------------------------------------------ */

/* A publisher may outlive its node: an embedded server attaches a new one after a restart. */
void publisher_attach(struct publisher *p, const struct publisher_source *source);
/* Withdraws the state and the kept views, and waits for the gets in progress. The I/O loops must have stopped. */
void publisher_detach(struct publisher *p);

/* Publishes the node's state, or none if the member is not ready, a learner or stopping. True: that changed something. */
bool publisher_update(struct publisher *p, bool stopping);

/* --- any thread --------------------------------------------------------------------------------------------------- */

/* Replaces the reference in *held with one to the newest state, or NULL, and sets *sequence to its number. */
void publisher_refresh(struct publisher *p, struct read_state **held, uint64_t *sequence);

/* A linearizable kv_view_get() of the newest state. It checks no permissions, so with authentication on it serves only `as_root`:
 * the program that embeds the server. ERR_BUSY: send the request to the main loop, as every member of a cluster must, and
 * as kv_memory_only_set() may cause. */
MUST_CHECK err_t publisher_get(struct publisher *p, bool as_root, struct bytes key, int64_t rev, struct arena *arena,
                               struct wire_header *header, struct kv_pair *out);

/* A longer read of the newest state. publisher_detach() waits for its end, so it must ask now and then whether it may continue. */
struct publisher_read {
    struct read_state *state; /* a reference */
    struct publisher *publisher;
    size_t slot;
    uint64_t started_ns;
};
bool publisher_read_begin(struct publisher *p, bool as_root, struct publisher_read *out); /* false: as ERR_BUSY above */
bool publisher_read_may_continue(const struct publisher_read *r);
void publisher_read_end(struct publisher_read *r, bool served);

struct publisher_stats { /* reads that were served in these two ways */
    uint64_t cache_hits, lookups;
};
struct publisher_stats publisher_stats(const struct publisher *p);

#endif
