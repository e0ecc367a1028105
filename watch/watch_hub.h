/* watch_hub -- who wants which events, and what each watcher has had.
 *
 * A pure step machine for the loop's thread. The member tells it about applied revisions (a `struct
 * watch_batch`, events encoded once, shared and counted), the RPC layer creates streams and
 * watchers and drains responses at the speed of its flow control. A watcher is a cursor plus a
 * filter, never a copy of events: about 350 bytes or less, and with prev_kv a second copy of its range.
 *
 * Live ("synced") watchers are found through an interval index over ranges and served from the
 * batch at hand. A watcher whose stream is full, or that starts in the past, or that needs a
 * prev_kv the batch does not carry, is "unsynced": it owes everything from `next_rev` on and is
 * served by reading history through the store (watch_source), in bounded slices, fairly among
 * streams, until it has reached the newest revision; then it is live again. Values are read only
 * for the events that some watcher gets.
 *
 * Responses are produced as encoded WatchResponse bytes into the stream's sink, in order. A
 * progress response can never overtake an event it covers: it is only made when every event up to
 * its revision has been given to the sink.
 *
 * Rules of what is sent: docs/etcd/behaviour.md 2. */
#ifndef ORLOP_WATCH_WATCH_HUB_H
#define ORLOP_WATCH_WATCH_HUB_H

#include <stdatomic.h>

#include "base/arena.h"
#include "base/buf.h"
#include "base/err.h"
#include "base/list.h"
#include "base/queue/fair_queue.h"
#include "watch/watch_index.h"
#include "watch/watch_prev_ranges.h"

struct watch_hub;
struct watch_stream;

/* --- events ---------------------------------------------------------------------------------------------- */

struct watch_event {
    int64_t rev;
    struct bytes key;
    bool is_delete;
    bool is_create;    /* a put that made the key: never has a prev_kv */
    bool has_prev;     /* prev was captured (or the event needs none) */
    uint32_t sub;      /* its place in the revision; set only in events from history */
    struct bytes body; /* mvccpb.Event fields type and kv, encoded; empty: not loaded yet */
    struct bytes prev; /* field prev_kv with its tag, encoded; empty: none, or not captured */
    struct {
        uint32_t revs_back, sub;
    } guess; /* of the key's previous change (watch_guesses.h); revs_back 0: none */
};

static inline bool watch_event_has_prev(const struct watch_event *e)
{
    return e->is_create || e->has_prev;
}

/* All events of consecutive revisions, in order; bytes live in the batch. Immutable after it is
 * handed over. */
struct watch_batch {
    atomic_uint refs;
    int64_t first_rev, last_rev; /* revisions covered, also those without events */
    struct watch_event *events;
    size_t count;
    struct buf storage; /* owns keys and bodies */
};
void watch_batch_unref(struct watch_batch *b); /* frees events, storage and itself */

/* --- what the hub asks of the store (answers at once, on the same thread) -------------------------------------------- */

struct watch_read {
    int64_t from_rev, to_rev;
    const struct watch_range *range; /* of the watcher that asks */
    /* Copies an event without body and prev, and returns the copy. NULL: no more are wanted. */
    struct watch_event *(*add)(void *ctx, const struct watch_event *e, size_t stored_bytes);
    void *ctx;
    struct arena *arena; /* for a body that the store has at hand, if the key is in the range */
};

struct watch_load {
    struct watch_event *events;
    const uint32_t *numbers; /* those to complete, ascending */
    size_t count;
    bool want_prev;
    struct arena *arena;
    size_t bytes; /* it may stop after adding so many, which leaves at least the first event complete */
};

/* Past events of one state of the store. Each may fail with ERR_COMPACTED. */
struct watch_history {
    err_t (*by_revision)(void *view, const struct watch_read *r); /* of all keys, in order */
    /* Of the range alone, in any order. ERR_TOO_LARGE: that costs more than reading so many changes by revision. */
    err_t (*by_key)(void *view, const struct watch_read *r, uint64_t changes);
    err_t (*load)(void *view, const struct watch_load *l);
};

struct watch_source {
    int64_t (*revision)(void *ctx);    /* newest */
    int64_t (*compact_rev)(void *ctx); /* -1: never */
    void *(*view)(void *ctx);          /* newest, for `history`; NULL: none at the moment */
    const struct watch_history *history;
    void *ctx;
};

/* Where a stream's responses go. */
struct watch_sink {
    /* one encoded WatchResponse; copied by the callee */
    void (*send)(void *ctx, struct bytes response);
    /* stop producing for this stream until watch_stream_writable() */
    bool (*full)(void *ctx);
    void *ctx;
    /* Asked before these encoded events are sent. False: the sink counts as full. NULL: it takes any size. */
    bool (*takes)(void *ctx, struct bytes events);
};

struct watch_hub_options {
    struct watch_source source;
    uint64_t cluster_id, member_id; /* for response headers */
    size_t fragment_bytes;          /* max-request-bytes + 524288 */
    uint64_t progress_interval_ms;  /* --watch-progress-notify-interval; 0 = 600000 */
    uint64_t seed;                  /* of the index */
    /* Of all responses that may wait for watchers that are behind, and a quarter of it for the newest revisions. 0: 16 MiB */
    size_t catch_up_bytes;
};

struct watch_hub *watch_hub_new(const struct watch_hub_options *o);
void watch_hub_free(struct watch_hub *h);                           /* all streams closed before */
void watch_hub_set_term(struct watch_hub *h, uint64_t raft_term);   /* for headers */
void watch_hub_set_leader(struct watch_hub *h, uint64_t leader_id); /* likewise */

/* The store moved on to batch->last_rev. Takes references of its own while it keeps a tail for slow
 * watchers. Live watchers get one response per revision, however many a batch covers. */
void watch_hub_notify(struct watch_hub *h, struct watch_batch *batch);
/* The store moved on and no batch was captured (nobody watched when the run began): whoever watches
 * by now has to read the revisions since from history. A batch that does not begin at the revision
 * after the last one means the same for the gap. */
void watch_hub_advance(struct watch_hub *h);
/* Serves unsynced watchers until about `bytes_max` bytes were read and sent. Returns true when more
 * work is ready now. Call it from the loop's idle phase, and at least every 100 ms while
 * watch_hub_behind(): some watcher could go on (those whose sink is full do not count). */
bool watch_hub_step(struct watch_hub *h, uint64_t now_ms, size_t bytes_max);
bool watch_hub_behind(const struct watch_hub *h);
/* Periodic progress; *next_ms = when to call again, which also covers streams that are opened in
 * the meantime. */
void watch_hub_tick(struct watch_hub *h, uint64_t now_ms, uint64_t *next_ms);
/* What the apply stage should capture; each is more than the one before. */
enum { WATCH_NOTHING, WATCH_EVENTS, WATCH_EVENTS_WITH_PREV };
int watch_hub_demand(const struct watch_hub *h);
struct watch_prev_ranges *watch_hub_prev_ranges(const struct watch_hub *h); /* borrowed; its followers share them */

struct watch_stream *watch_stream_open(struct watch_hub *h, const struct watch_sink *sink, uint64_t now_ms);
void watch_stream_set_client(struct watch_stream *s, struct fair_key client); /* whose turns it uses to catch up */
void watch_stream_close(struct watch_stream *s);
void watch_stream_writable(struct watch_stream *s); /* the sink is no longer full */

struct watch_create {
    struct bytes key, end; /* as received; copied */
    int64_t start_rev, watch_id;
    bool progress_notify, prev_kv, fragment, no_put, no_delete;
    /* NULL, or the cancel_reason of a caller who may not have it */
    const char *denied;
};
/* Each answers through the sink as docs/etcd/behaviour.md 2.2 to 2.6 say. */
void watch_stream_create(struct watch_stream *s, const struct watch_create *c);
void watch_stream_cancel(struct watch_stream *s, int64_t watch_id);
void watch_stream_progress(struct watch_stream *s);
size_t watch_stream_bytes(const struct watch_stream *s); /* of its watchers, as if none shared its range */
size_t watch_stream_watchers(const struct watch_stream *s);
/* Ends the watchers whose ranges somebody may not read any more: `denied` gives the cancel_reason,
 * or NULL. */
void watch_stream_expel(struct watch_stream *s, const char *(*denied)(void *ctx, struct bytes key, struct bytes end),
                        void *ctx);
/* Whether a watcher that starts there waits for more than WATCH_FAR_AHEAD revisions. */
enum { WATCH_FAR_AHEAD = 100000 };
bool watch_stream_is_far_ahead(const struct watch_stream *s, int64_t start_rev);
void watch_stream_end_far_ahead(struct watch_stream *s); /* tells those watchers that their revision is compacted */

struct watch_hub_stats {
    uint64_t streams, watchers, slow_watchers;
    /* at most: revisions that slow watchers have not been taken through, summed */
    uint64_t pending_events;
    uint64_t events_sent;
};
void watch_hub_stats(const struct watch_hub *h, struct watch_hub_stats *out); /* its followers' included */
void watch_hub_check(const struct watch_hub *h);

/* --- hubs on other threads ----------------------------------------------------------------------------------- */

/* Another hub of the same store, seen from the one that the member tells: it wants the same batches, and whoever connects the
 * two carries them there. One that is late is told of what there is by then, and reads the rest from history. */
struct watch_follower {
    struct list link;
    /* On this hub's thread, for each batch while the other one wants events. Takes references of its own. */
    void (*notify)(struct watch_follower *f, struct watch_batch *batch);
    /* Of the last one of these, before this hub's own watchers are told: the others may begin. NULL is fine. */
    void (*begin)(struct watch_follower *f);
    int demand;                   /* written by watch_follower_note(), */
    struct watch_hub_stats stats; /* likewise */
};
/* A hub as `h` is, but with a source of its own, for another thread; `f`, of which only the functions are set, follows `h` for it. */
struct watch_hub *watch_hub_new_beside(struct watch_hub *h, const struct watch_source *source,
                                       struct watch_follower *f);
void watch_follower_end(struct watch_follower *f); /* on the thread of `h` */
/* On the other hub's thread, whenever it did something: what it wants and has done. */
void watch_follower_note(struct watch_follower *f, const struct watch_hub *own);

#endif
