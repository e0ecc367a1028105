/* watch_private -- the structs that the files of the hub share.
 *
 * A watcher is in one of three states, and `place` says in which list:
 *
 *                 notify: sink full, or a prev_kv is missing, or revisions were skipped
 *          LIVE  --------------------------------------------------------------------->  BEHIND
 *   range->live  <---------------------------------------------------------------------  stream->behind
 *                                     step: next_rev > hub->rev
 *
 *   COMPACTED (in no list): what it needed next is gone; the client has been told, and its id stays taken until it cancels.
 *
 * Invariants, checked by watch_hub_check():
 *   1. Everything below next_rev that a watcher wants has been given to its sink. For a LIVE one, so has everything up
 *      to hub->rev.
 *   2. A stream is in hub->ready exactly if it has watchers behind and is not blocked.
 *   3. The counts are the lengths of the lists, and behind_rev_sum is what it says. */
#ifndef ORLOP_WATCH_WATCH_PRIVATE_H
#define ORLOP_WATCH_WATCH_PRIVATE_H

#include "base/arena.h"
#include "base/heap.h"
#include "base/list.h"
#include "watch/watch_encode.h"
#include "watch/watch_guesses.h"
#include "watch/watch_hub.h"
#include "watch/watch_index.h"

enum watcher_state { WATCHER_LIVE, WATCHER_BEHIND, WATCHER_COMPACTED };

struct watcher {
    struct list in_stream;
    struct list place;
    struct watcher *next_in_bucket; /* hub->ids */
    struct watch_stream *stream;
    struct watch_range *range;
    struct watch_range *prev_range; /* with prev_kv: its entry in hub->prev_ranges */
    int64_t id, next_rev;
    uint8_t state;
    uint8_t changes_per_rev; /* in the first slice of all keys since it fell behind; 0: it has read none */
    bool prev_kv : 1, fragment : 1, no_put : 1, no_delete : 1, progress_notify : 1;
    /* never served yet and next_rev is what the client asked for: no progress before it */
    bool future : 1;
    bool sent : 1;    /* got events since the last tick of its stream */
    bool touched : 1; /* is in hub->touched */
    bool wide : 1;    /* since it fell behind, finding its events by key has proved too costly */
};

struct watch_stream {
    struct watch_hub *hub;
    struct watch_sink sink;
    struct fair_key client;
    struct list in_hub, in_ready;
    struct list watchers, behind;
    struct heap_entry tick; /* .tie is the stream's serial number */
    int64_t next_id;
    size_t watcher_count, live_count;
    size_t bytes; /* of its watchers */
    bool blocked; /* the sink was full; watch_stream_writable() ends it */
};

/* Events of consecutive revisions, and how to find those of one watcher. */
struct watch_slice {
    struct list link; /* hub->tail */
    int64_t first_rev, last_rev;
    const struct watch_event *events;
    size_t count, bytes;       /* bytes: in memory, without `loaded` */
    size_t covered_bytes;      /* of its events as they are stored */
    bool prevs;                /* in the tail: every event carries what prev_kv needs */
    uint32_t *by_key;          /* event numbers in order of key; made when it pays */
    uint32_t searches;         /* so far */
    struct watch_batch *batch; /* whose events they are, or NULL: read from history, */
    struct watch_event *own;
    struct watch_range *range; /* with a reference: it has only these keys; NULL: all */
    struct arena keys, loaded;
    uint64_t used; /* hub->read_clock */
};

struct watch_hub {
    struct watch_hub_options o;
    struct prng prng;
    uint64_t term, leader_id;
    int64_t rev; /* everything up to here has been notified or skipped */
    struct watch_index index;
    struct watch_prev_ranges *prev_ranges; /* a reference */
    struct watcher **ids;                  /* buckets by (stream, id) */
    size_t id_bucket_count;
    struct list streams;
    struct fair_queue ready;
    size_t ready_count;
    struct heap ticks;
    uint64_t stream_serial;
    size_t stream_count, watcher_count, live_count, behind_count;
    size_t prev_count;       /* live or behind ones with prev_kv */
    uint64_t behind_rev_sum; /* of next_rev, of those behind; wraps */
    struct list followers;   /* struct watch_follower */

    /* slices of recent batches, oldest first; kept only while somebody is behind */
    struct list tail;
    size_t tail_bytes, tail_count;
    struct watch_slice **read; /* slices read from history (watch_history.c), likewise */
    size_t read_count, read_bytes;
    uint64_t read_clock;
    struct watch_guesses guesses; /* part of that cache, and of read_bytes */
    uint64_t retry_ms;            /* reading history failed: not before */
    struct {                      /* the catch-up response that is being gathered (watch_catch_up.c) */
        struct watcher *watcher;  /* NULL: none */
        struct watch_frames frames;
        int64_t rev;      /* where to look next */
        int64_t last_rev; /* of the last event gathered */
        size_t revs, read_bytes;
    } turn;

    /* scratch, reused */
    struct watch_frames frames[2];
    struct buf control;
    struct watcher **touched;
    size_t touched_count, touched_cap;
    uint32_t *selected;
    size_t selected_cap;
    uint64_t events_sent;
};

/* --- watch_slice.c ------------------------------------------------------------------------------------ */

struct watch_slice *watch_slice_new(int64_t first_rev, int64_t last_rev);
void watch_slice_free(struct watch_slice *s); /* also takes it out of its list */
/* Fills hub->selected with the numbers of the slice's events from `rev` on that `w` wants,
 * ascending; returns how many. */
size_t watch_slice_select(struct watch_hub *h, struct watch_slice *s, const struct watcher *w, int64_t rev);
/* Whether the first `count` events of hub->selected have what prev_kv needs. */
bool watch_selected_have_prevs(const struct watch_hub *h, const struct watch_slice *s, size_t count);
/* The slice of the tail that holds `rev`, and the previous values that `w` needs; or NULL. Overwrites hub->selected. */
struct watch_slice *watch_tail_slice(struct watch_hub *h, const struct watcher *w, int64_t rev);
void watch_tail_keep(struct watch_hub *h, struct watch_batch *batch);
void watch_slices_drop(struct watch_hub *h); /* tail and cache */

/* --- watch_history.c ---------------------------------------------------------------------------------- */

/* Borrows a slice that holds the watcher's events of `rev`, until the next call. Adds the bytes read to *cost. */
MUST_CHECK err_t watch_history_slice(struct watch_hub *h, struct watcher *w, int64_t rev, struct watch_slice **out,
                                     size_t *cost);
/* Completes the first of these events of such a slice, and some that follow it. */
MUST_CHECK err_t watch_history_load(struct watch_hub *h, struct watch_slice *s, bool want_prev, const uint32_t *numbers,
                                    size_t count, size_t *cost);
void watch_history_drop(struct watch_hub *h);

/* --- watch_hub.c --------------------------------------------------------------------------------------- */

void watch_stream_block(struct watch_stream *s);
void watch_stream_refresh(struct watch_stream *s); /* puts it into hub->ready, or out */
void watcher_go_live(struct watcher *w);
void watcher_go_behind(struct watcher *w, int64_t next_rev);
void watcher_move_on(struct watcher *w, int64_t next_rev); /* one that is behind */
void watcher_go_compacted(struct watcher *w);              /* and tells the client */
struct wire_header watch_header(const struct watch_hub *h, int64_t revision);
void watch_control(struct watch_stream *s, int64_t header_rev, const struct watch_control *c);
bool watch_stream_takes(const struct watch_stream *s, const struct watch_frames *f);
/* Sends frames as one response of `w`. False: the frames were used up. */
bool watch_events_send(struct watcher *w, struct watch_frames *f, int64_t header_rev);
/* Gives back what one enormous revision made the scratch grow to. */
void watch_scratch_trim(struct watch_hub *h);

#endif
