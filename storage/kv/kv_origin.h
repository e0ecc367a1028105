/* kv_origin -- the point from which a store was last restored or forcibly recovered.
 *
 * The continuous backup copies it into the target (server/backup/descent.h). It is one row of KV_META_LOCAL, so it
 * reaches new members with a snapshot, and is outside every hash and every file for etcd. Older releases ignore it. */
#ifndef ORLOP_STORAGE_KV_ORIGIN_H
#define ORLOP_STORAGE_KV_ORIGIN_H

#include "storage/kv/kv_load.h"

struct kv_origin {
    enum kv_origin_kind { KV_ORIGIN_NONE, KV_ORIGIN_RESTORED, KV_ORIGIN_FORCED } kind; /* the numbers are on disk */
    uint64_t cluster, index, revision; /* the point; cluster 0: not known, as for a snapshot file */
    uint64_t first_revision;           /* the revision after any bump */
    bool leader_rises; /* to the clock, before the restored cluster serves (server/node/node_rise.c); since 0.14.0 */
};

MUST_CHECK err_t kv_origin_load(struct kv_load *l, const struct kv_origin *o);
void kv_origin_put(struct kv_store *s, const struct kv_origin *o); /* inside a run */
MUST_CHECK err_t kv_origin_get(struct kv_view *v, struct kv_origin *out);

/* A second such row: the revisions before and after the last raise that a member has made by itself. 0: none. */
struct kv_raise {
    uint64_t from, to;
};
void kv_raise_put(struct kv_store *s, struct kv_raise raise); /* inside a run */
MUST_CHECK err_t kv_raise_get(struct kv_view *v, struct kv_raise *out);

#endif
