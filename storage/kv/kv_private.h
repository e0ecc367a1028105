/* kv_private -- the internals shared by the files of the store: kv_store.c (open, close, views), kv_run.c and
 * kv_lease.c (writing), kv_scan.c, kv_skip.c, kv_paged.c, kv_visit.c and kv_value.c (reading), kv_hash.c, kv_past_hash.c,
 * kv_stretch.c, kv_compact.c and kv_convert.c. Only they include it. */
#ifndef ORLOP_STORAGE_KV_PRIVATE_H
#define ORLOP_STORAGE_KV_PRIVATE_H

#include <pthread.h>
#include <stdatomic.h>

#include "base/list.h"
#include "storage/kv/kv_cache.h"
#include "storage/kv/kv_count.h"
#include "storage/kv/kv_gaps.h"
#include "storage/kv/kv_heads.h"
#include "storage/kv/kv_lease.h"
#include "storage/kv/kv_overlay.h"
#include "storage/kv/kv_pages.h"
#include "storage/kv/kv_store.h"

enum {
    KV_HASHES_KEPT = 10, /* as etcd: results of the newest finished compactions */
};

/* The contents of the `meta` marker, which is written with every batch. */
struct kv_numbers {
    uint64_t applied_index, term;
    int64_t revision, compact_rev;
    /* all rows that a compaction to this revision makes obsolete have been removed */
    int64_t removed_rev;
    /* main revision of the last record of `history`; 0: none. Never removed */
    int64_t last_history_main;
    int64_t db_bytes;     /* all records of `history` */
    int64_t live_bytes;   /* of them, the newest ones of live keys */
    uint64_t chain;       /* over every record ever written, in order (kv_view_chain()) */
    uint64_t old_mark[2]; /* up to 0.12.0, an earlier revision and its chain; zeros mean none */
    /* The marker of format 1 ends here. Releases that know no other format refuse a longer one. */
    uint32_t format;
    uint32_t converting; /* 1: rows of `latest` may be of either format */
};

static inline struct bytes kv_numbers_marker(const struct kv_numbers *n)
{
    return bytes_of(n, n->format == KV_FORMAT_INLINE ? offsetof(struct kv_numbers, format) : sizeof *n);
}

struct kv_pin { /* a snapshot, shared by a view and its copies */
    atomic_uint refs;
    struct kv_snapshot *snapshot;
};

struct kv_view {
    atomic_uint refs;
    struct list link; /* in the store's list `views`, oldest first, or in `copies` */
    struct kv_store *store;
    struct kv_pin *pin;
    struct kv_snapshot *snapshot; /* the pin's */
    struct kv_count_root *counts;
    struct kv_numbers n;
    int64_t compacted_bytes; /* the store's value when the view was made */
};

struct kv_checksum { /* of records of history, each after its revision key */
    uint32_t crc;
    uint64_t bytes;
};

struct kv_stretch { /* all records of the revisions [first, last] */
    int64_t first, last;
    uint64_t records; /* without phantoms */
    struct kv_checksum sum;
};

struct kv_position { /* in history */
    int64_t main;
    uint32_t sub;
};

struct kv_removed {
    struct kv_position at;
    struct kv_checksum sum;
};

struct kv_past_hash { /* kv_past_hash.c */
    int64_t rev, compact_rev;
    bool known;
    uint32_t hash;
    /* Until it is known: */
    struct kv_checksum tail; /* the records in (compact_rev, rev] */
    struct buf removed;      /* struct kv_removed: records up to compact_rev that later compactions have removed */
    uint64_t removed_cost;
};

struct kv_ending { /* a lease and the keys that it had before the run */
    int64_t lease;
    struct bytes *keys;
    size_t count;
    bool known; /* false: they were not read */
};

/* A compaction in progress: first its stretches (kv_stretch.c), then the removal of rows. */
struct kv_compaction {
    bool waits; /* for an older view */
    bool active, hash_wanted, removing;
    int64_t rev, previous;
    struct kv_stretch tail; /* the checksum of the records above `previous`, so far */
    int64_t next_stretch;   /* the rows of earlier ones are deleted */
    /* the removal scans key_history, not the changes in history */
    bool walk;
    /* Where the removal continues: in `history`, */
    int64_t next_main;
    uint32_t next_sub;
    /* or in `key_history`: the newest version of walk_key at or below the revision has been seen, */
    bool walk_seen;
    /* and it is an obsolete tombstone, which is removed after all older versions */
    bool walk_tombstone;
    int64_t tombstone_main;
    uint32_t tombstone_sub;
};

struct kv_store {
    struct kv_backend *backend;
    struct logger *logger;
    struct kv_numbers committed;
    struct kv_count *counts;
    struct kv_heads heads; /* as of the newest committed run */
    struct kv_cache *cache;
    /* The same for rows of `latest` that are references, with the row as the value. Many more of them fit than of their
     * values, and each saves a get one of its two lookups. */
    struct kv_cache *references;
    struct kv_gaps *gaps;
    struct kv_pages *pages;
    int64_t chain_from; /* 0: the chain covers every record ever written */
    uint64_t load_digest;

    /* Written by the writer, read by any thread: kv_view_format() and the two next to it. */
    atomic_uint format;
    atomic_bool converting, has_large_values;
    struct buf convert_next; /* the key at which kv_convert_step() goes on; empty: the first */

    _Atomic int64_t detached_revs[KV_LEASE_BUCKETS]; /* kv_lease_detached_rev() */

    /* The open run. */
    bool run_open;
    bool hurried;    /* kv_store_hurry() */
    bool run_sealed; /* its batch is complete; the write may have failed and be tried again */
    struct kv_numbers run;
    struct kv_batch *batch;
    struct kv_overlay overlay, fences; /* fences: changed fence rows, the last value of each */
    struct kv_ending *ending;          /* kv_run_end_leases(); by id, in the overlay's arena */
    size_t ending_count;
    atomic_bool prevs_wanted;            /* by the last put: a key that is compared first is read only once */
    struct kv_compaction run_compaction; /* begins with the commit */
    struct kv_stretch stretch;           /* the open one */
    struct buf row, version_key, record; /* scratch */
    struct kv_listener {                 /* kv_store_tell_changes() */
        void (*changed)(void *ctx, const struct kv_key_change *c);
        void *ctx;
    } listeners[2];
    size_t listener_count;

    /* Compaction; writer thread only. */
    struct kv_compaction compaction;
    /* of a walk: the next row's key; the escaped user key it was last at */
    struct buf walk_next, walk_key;
    struct kv_batch *compact_batch;
    uint64_t removed_count;          /* records of history, since the open */
    _Atomic int64_t compacted_bytes; /* their bytes; any thread reads it */

    pthread_mutex_t lock; /* guards what readers on any thread use: */
    struct list views, copies;
    struct kv_past_hash hashes[KV_HASHES_KEPT]; /* oldest first; in memory only, as in etcd */
    size_t hash_count;

    struct kv_view *view; /* the newest */
};

static inline const struct kv_backend_ops *kv_ops(const struct kv_store *s)
{
    return s->backend->ops;
}

/* --- kv_store.c --- */
/* meta's marker */
void kv_numbers_put(struct kv_store *s, struct kv_batch *w, const struct kv_numbers *n);
bool kv_numbers_make_sense(const struct kv_numbers *n);
void kv_store_publish(struct kv_store *s); /* a new newest view */
/* In KV_META_LOCAL: the revision at which the chain of a loaded store begins, and kv_view_load_digest(). */
extern const struct bytes kv_chain_from_key, kv_load_digest_key;
/* The smallest key after all that start with `prefix`; false: there is none. Appended. */
bool kv_prefix_end(struct bytes prefix, struct buf *out);

/* --- kv_scan.c --- */

struct kv_found_gaps {
    struct found_gap *newest; /* a list in the arena */
    struct arena arena;
};

/* A state to read: the newest committed one plus the open run's overlay, or a snapshot alone. */
struct kv_source {
    struct kv_store *store;
    struct kv_view *view;               /* NULL: the open run */
    const struct kv_snapshot *snapshot; /* the view's, or NULL: newest */
    struct kv_overlay *overlay;         /* the run's, or NULL */
    /* Set while the fences are being changed or compared, so that they cannot confirm a new gap. Scans then leave their
     * gaps here, and whoever checks their counts confirms them. */
    struct kv_found_gaps *unconfirmed;
    bool bypasses_cache; /* its scans add no blocks of `latest` to the cache */
};

static inline struct kv_source kv_view_source(struct kv_view *v)
{
    return (struct kv_source){.store = v->store, .view = v, .snapshot = v->snapshot};
}

struct kv_skip {
    bool in_run;         /* of tombstones, up to the iterator */
    struct buf from, to; /* the run's bounds */
    size_t rows;         /* of the run that the scan has stepped over */
    int64_t since, alive_before;
    struct kv_found_gaps found;
};

struct kv_scan {
    struct kv_source from;
    struct kv_view *view; /* a reference; NULL for the run's own scans */
    int64_t rev;
    bool values;
    bool started, moved;       /* moved: the current row of `latest` was returned, so step first */
    struct bytes lower, upper; /* in `bounds`; upper empty: no end */
    struct buf bounds;
    struct kv_iter *latest, *versions; /* versions: only when an old one is asked for */
    size_t overlay_at, overlay_end;
    size_t dead, dead_max; /* dead rows passed, and their limit; 0: no limit */
    bool checked;          /* the end of the range is checked against the fences */
    int64_t alive;         /* keys passed that are live in the newest state, whatever `rev` is */
    struct buf version_key;
    int versions_credit; /* kv_iter_advance() */
    struct kv_record record;
    struct kv_skip skip;
    bool paged; /* it has no iterators, and reads pages: */
    struct kv_page *page;
    struct kv_pair_queue page_rest;
};

/* The key as [lower, upper) of a range; false: the range is empty. Upper empty means to the end. */
bool kv_range_bounds(struct kv_range range, struct buf *bounds, struct bytes *lower, struct bytes *upper);
struct kv_range kv_range_of_bounds(struct bytes lower, struct bytes upper);
void kv_scan_init(struct kv_scan *c, struct kv_source from, struct kv_range range, int64_t rev, bool values);
/* The same for a request's scan, which is checked, and reads pages if `rev` is far behind. */
void kv_scan_init_checked(struct kv_scan *c, struct kv_source from, struct kv_range range, int64_t rev, bool values);
void kv_scan_deinit(struct kv_scan *c);
struct kv_iter *kv_versions_iter(const struct kv_source *from, struct bytes lower, struct bytes upper);
/* <= 0 becomes the newest */
MUST_CHECK err_t kv_check_rev(const struct kv_numbers *n, int64_t *rev);

/* The version of `key` at `rev`. Not alive: ERR_NOT_FOUND. */
MUST_CHECK err_t kv_version_seek(const struct kv_source *from, struct kv_iter *versions, struct bytes key, int64_t rev,
                                 struct kv_version *v);
/* Moves `i` to the first key that is not below `key`, which must lie ahead: by a few steps while that tends to be enough,
 * else by a seek. *credit starts at 0. */
void kv_iter_advance(const struct kv_backend_ops *ops, struct kv_iter *i, struct bytes key, int *credit);

/* --- kv_skip.c --- */

void kv_skip_start(struct kv_scan *c);
void kv_skip_next(struct kv_scan *c);
/* The row under the iterator is a tombstone at or below the scan's revision; or it is something else. */
void kv_skip_tombstone(struct kv_scan *c, struct bytes key, int64_t rev);
void kv_skip_end_run(struct kv_scan *c);
void kv_skip_finish(struct kv_scan *c); /* hands over the gaps that were found, and frees */
/* Frees them. `are_true`: their scans have left out no live key, so later scans may seek past them. */
void kv_found_gaps_finish(struct kv_found_gaps *found, const struct kv_source *from, bool are_true);

/* --- kv_paged.c --- */

MUST_CHECK err_t kv_paged_count(struct kv_view *v, struct bytes from, struct bytes to, int64_t rev, int64_t *count);
/* As kv_scan_next(), but values may be left out. */
MUST_CHECK err_t kv_paged_next(struct kv_scan *c, struct kv_pair *out);

/* --- kv_visit.c --- */

/* `rev` has been checked. */
MUST_CHECK err_t kv_visit_source(const struct kv_source *from, struct kv_range range, int64_t rev,
                                 const struct kv_visit *v, int64_t *count);

/* --- kv_value.c --- */

/* The value of a live version of `key`, from history; it borrows from `record`. ERR_CORRUPT: the record is missing, or is
 * another one. */
MUST_CHECK err_t kv_value_read(const struct kv_source *from, struct bytes key, const struct kv_version *v,
                               struct kv_record *record, struct bytes *value);
/* The same with one copy, into an arena. */
MUST_CHECK err_t kv_value_read_arena(const struct kv_source *from, struct bytes key, const struct kv_version *v,
                                     struct arena *arena, struct bytes *value);
/* The same for a record that the caller has looked up, with the result `lookup`. */
MUST_CHECK err_t kv_value_of_record(struct kv_store *s, err_t lookup, struct bytes record, struct bytes key,
                                    const struct kv_version *v, struct bytes *value);

/* --- kv_expect.c --- */

/* So many keys have changed since `rev` that stepping over them is much of a scan's work. */
bool kv_is_far_behind(const struct kv_view *v, int64_t rev);
struct kv_count_root *kv_source_counts(const struct kv_source *from); /* a new reference */
MUST_CHECK err_t kv_count_keys(const struct kv_source *from, struct kv_range range, int64_t rev, int64_t *count);
/* A scan of [lower, upper) (upper empty: to the end) has found `alive` keys that are live in the newest state.
 * ERR_CORRUPT: the fences have a different count. */
MUST_CHECK err_t kv_expect_keys(const struct kv_source *from, struct bytes lower, struct bytes upper, int64_t alive);
/* The same comparison alone: a mismatch is not tried again, and not recorded as corruption. */
MUST_CHECK err_t kv_compare_keys(const struct kv_source *from, struct bytes lower, struct bytes upper, int64_t alive);
MUST_CHECK err_t kv_damaged(struct kv_store *s); /* tells the backend; returns ERR_CORRUPT */
/* For rows that no counter covers: a summary of one scan, to compare with the same scan in reverse. */
struct kv_walked {
    uint64_t rows, mix;
};
void kv_walked_add(struct kv_walked *w, struct bytes key);
/* `i` has reached its end, with the rows summarized in `forward`. If it has read files, scans it in reverse and
 * compares. */
MUST_CHECK err_t kv_expect_same(struct kv_store *s, struct kv_iter *i, struct kv_walked forward);
/* Checks the total size of keys and records after all of `history` was read. */
MUST_CHECK err_t kv_expect_history(struct kv_view *v, int64_t bytes);

/* --- kv_run.c --- */
/* The row of `latest`, in the format that the store writes. */
void kv_latest_put(struct kv_store *s, struct kv_batch *w, struct bytes key, const struct kv_version *v,
                   struct bytes value);
static inline bool kv_writes_reference(const struct kv_store *s, const struct kv_version *v)
{
    return v->value_len > KV_INLINE_BYTES_MAX && s->format == KV_FORMAT_REFERENCES;
}
/* its source is a struct kv_store with an open run */
extern const struct kv_count_io kv_run_count_io;

/* --- kv_history.c --- */

/* `i` has moved from the row *at of history to `next`, or to its end: then next.main is INT64_MAX. ERR_CORRUPT: it has
 * missed a record. Before the first row, *at is the revision before the first wanted one, with sub UINT32_MAX. */
MUST_CHECK err_t kv_history_follow(struct kv_view *v, const struct kv_iter *i, struct kv_position *at,
                                   struct kv_position next);

/* --- kv_hash.c --- */

/* The beginning of h's hash, up to its compact revision. Sorts h->removed. */
MUST_CHECK err_t kv_hash_head(struct kv_view *v, struct kv_past_hash *h, uint32_t *crc);

/* --- kv_past_hash.c --- */

void kv_past_hash_add(struct kv_store *s, const struct kv_compaction *c);
/* Before the running compaction removes the record of a live version. */
MUST_CHECK err_t kv_past_hashes_note_removal(struct kv_store *s, const struct kv_version *v);
/* ERR_NOT_FOUND: no compaction to `rev` has left a hash. */
MUST_CHECK err_t kv_past_hash_get(struct kv_view *v, int64_t rev, uint32_t *hash, int64_t *compact_rev);
void kv_past_hashes_deinit(struct kv_store *s);

/* --- kv_stretch.c --- */

void kv_checksum_add(struct kv_checksum *sum, struct bytes bytes);
/* Adds a record, given in two parts, to the open stretch. May first end that one, with a row in `w`. */
void kv_stretch_add(struct kv_stretch *open, const struct kv_backend_ops *ops, struct kv_batch *w,
                    struct bytes revision, struct bytes record, struct bytes rest);
/* The records in (after, last], which lie above the view's compact revision. */
MUST_CHECK err_t kv_stretches_sum(struct kv_view *v, int64_t after, int64_t last, struct kv_stretch *out);
/* Deletes the rows of the running compaction's stretches, and completes its `tail` if the hash is wanted. */
MUST_CHECK err_t kv_stretches_step(struct kv_store *s, size_t rows_max, bool *done);

/* --- kv_compact.c --- */
/* After a commit or at open: starts any pending compaction work. */
void kv_compaction_begin(struct kv_store *s);

#endif
