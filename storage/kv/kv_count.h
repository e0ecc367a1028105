/* kv_count -- counts the keys of a range without scanning it.
 *
 * A fence is {first key, live count} for about 256 live keys. Fences are kept in an ordered copy-on-write tree with
 * subtree sums. A count adds up whole fences, and counts at most two partial ones through a callback that scans keys.
 * Only creations and deletions change the tree. A fence splits at 512 keys and merges at 128, entry by entry (never per
 * batch), so that equal logs give equal fences. Each fence keeps a bounded journal (revision, +1 or -1) above a floor
 * revision, so a count at a slightly old revision does not scan whole fences either. Below the floor it scans rows.
 *
 * A root is immutable and reference-counted. Readers on any thread use it while the writer builds the next one. Changed
 * fences are passed to the caller as rows to store, and are loaded from those rows at startup (with empty journals, and
 * the loaded revision as the floor).
 *
 * Requirements on the caller: store_row is called for every change, so a run that touches one fence many times stores
 * its row many times. The run must keep only the last row per key (an overlay does), so that a batch holds one small
 * row per changed fence. The rows that `io` shows to the writer must include the change being reported. */
#ifndef ORLOP_STORAGE_KV_COUNT_H
#define ORLOP_STORAGE_KV_COUNT_H

#include "base/buf.h"
#include "base/err.h"

struct kv_count;      /* the writer's handle */
struct kv_count_root; /* an immutable version */

/* Callbacks into the enclosing store. */
struct kv_count_io {
    /* Counts live keys in [from, to) (to empty = end) at revision `rev` (INT64_MAX: the newest) by looking at key-only
     * rows, in the state of the `source` that was passed along (a view for readers, the open run
     * for the writer). */
    err_t (*count_rows)(void *source, struct bytes from, struct bytes to, int64_t rev, int64_t *count);
    /* The key at position `n` (0-based) of live keys in [from, to), newest state: where a fence
     * splits. Appended to key. */
    err_t (*key_at)(void *source, struct bytes from, struct bytes to, int64_t n, struct buf *key);
    /* A fence row to store (value NULL: delete). */
    void (*store_row)(void *source, struct bytes first_key, const struct bytes *value);
};

struct kv_count *kv_count_new(const struct kv_count_io *io);
void kv_count_free(struct kv_count *c);
/* At startup: pass the stored rows in key order, then their revision. ERR_CORRUPT: a row is invalid. */
MUST_CHECK err_t kv_count_load_row(struct kv_count *c, struct bytes first_key, struct bytes value);
void kv_count_load_done(struct kv_count *c, int64_t revision);

/* For a store that is bulk-loaded in key order. The first fence always has the empty key, and a new one begins after
 * every KV_FENCE_KEYS live keys. Appends the row of such a fence. */
enum { KV_FENCE_KEYS = 256 };
void kv_count_row_encode(int64_t count, struct buf *out);

/* Writer: a key was created (+1) or deleted (-1) at `rev`. `source` is passed to io, which must see the changed row.
 * ERR_CORRUPT: the stored fences and the rows contradict each other. */
MUST_CHECK err_t kv_count_change(struct kv_count *c, void *source, struct bytes key, int delta, int64_t rev);
/* a new reference to the current version */
struct kv_count_root *kv_count_publish(struct kv_count *c);
struct kv_count_root *kv_count_root_ref(struct kv_count_root *r);
void kv_count_root_unref(struct kv_count_root *r); /* any thread */

/* Live keys in [from, to) (to empty = end) at `rev` >= the compact revision; a rev above the root's
 * means its newest state. */
MUST_CHECK err_t kv_count_range(const struct kv_count_root *r, const struct kv_count_io *io, void *source,
                                struct bytes from, struct bytes to, int64_t rev, int64_t *count);
/* Checks that [from, to) holds `count` keys in the newest state, which is `rev`. It uses the fences; where the range
 * begins or ends within a fence, it counts that fence's rows outside the range. ERR_CORRUPT: the count differs. */
MUST_CHECK err_t kv_count_expect(const struct kv_count_root *r, const struct kv_count_io *io, void *source,
                                 struct bytes from, struct bytes to, int64_t rev, int64_t count);
/* A lower bound for the newest state, from the fences alone: the keys of the fences that lie wholly in [from, to). */
int64_t kv_count_at_least(const struct kv_count_root *r, struct bytes from, struct bytes to);
/* The first key of the fence that begins about `keys` > 0 keys below `to` (empty: the end), and in any case below it.
 * Borrowed from the root; empty for the first fence. */
struct bytes kv_count_fence_before(const struct kv_count_root *r, struct bytes to, int64_t keys);
/* The fence that holds `key`, in the newest state. Its bounds are borrowed from the root. */
struct kv_fence_span {
    struct bytes from, to; /* empty: no bound */
    int64_t count;
    int64_t changed_rev; /* no key was created or deleted there after it */
};
struct kv_fence_span kv_count_span(const struct kv_count_root *r, struct bytes key);
int64_t kv_count_total(const struct kv_count_root *r);
void kv_count_check(const struct kv_count_root *r);

#endif
