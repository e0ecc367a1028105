/* write_estimate -- the memory that a write will need while it is applied, for what it finds in the store.
 *
 * A few bytes of a request can delete a million keys, or bring them into its answer. Once it is in the log it cannot be refused any more,
 * and a member that dies of it does so again at each start. So it is weighed before. The figures are measured, and rather too high: both
 * branches of a transaction count. */
#ifndef ORLOP_SERVER_APPLY_WRITE_ESTIMATE_H
#define ORLOP_SERVER_APPLY_WRITE_ESTIMATE_H

#include "server/apply/reader.h"
#include "server/auth/auth_store.h"

/* One key or range of a write, or the keys of a lease. */
struct write_estimate_part {
    struct kv_range range; /* borrowed from the request */
    int64_t rev;           /* 0: the newest */
    uint64_t limit;        /* of keys; 0: none */
    bool picks;            /* the `limit` keys may be any of the range, not just the first ones */
    int64_t lease;         /* not 0: the part is the expiry of this lease, which the write puts a key on */
    uint64_t added_bytes;  /* what that key adds to it */
    uint32_t each_bytes;   /* for a key, whatever its size */
    uint32_t key_copies, value_copies;
};

struct write_estimate_walk {
    /* What he may not touch is left out: he is to hear that, and nothing of its size. NULL: authentication is off. */
    const struct auth_user *user;
    bool prev_events; /* watchers want previous values */
    void (*each)(void *ctx, const struct write_estimate_part *p);
    void *ctx;
};
void write_estimate_walk_put(const struct write_estimate_walk *w, const Etcdserverpb__PutRequest *q);
void write_estimate_walk_delete(const struct write_estimate_walk *w, const Etcdserverpb__DeleteRangeRequest *q);
void write_estimate_walk_txn(const struct write_estimate_walk *w, const Etcdserverpb__TxnRequest *q);

/* Without reading: it is no more than this, if no key with its value has more than `pair_bytes_max`. */
uint64_t write_estimate_bound(struct kv_view *view, const struct write_estimate_part *p, uint64_t pair_bytes_max);
/* Reads its keys and adds to *sum, until that is above `sum_max`. Long: call from a worker. */
MUST_CHECK err_t write_estimate_add(struct kv_view *view, const struct write_estimate_part *p, uint64_t sum_max,
                                    uint64_t *sum);

#endif
