/* kv_load -- fills empty tables with a store that was written elsewhere.
 *
 * What comes in is history: etcd's records in the order of their revisions. The table of that name
 * gets them as they are. The others are in the order of keys, so the rows are sorted (kv_sort.h),
 * and then the versions of a key are neighbours: the newest one tells whether it lives, its size
 * and its lease. Every table is written once, in its order, and ten million keys take no more
 * memory than one.
 *
 * The result is in format 1, unless the caller knows that whoever opens it reads format 2.
 *
 * The markers are written last: tables that were not finished are refused by kv_store_open(). */
#ifndef ORLOP_STORAGE_KV_LOAD_H
#define ORLOP_STORAGE_KV_LOAD_H

#include "storage/kv/kv_store.h"

struct kv_load;

struct kv_load_position { /* where the store stands */
    uint64_t applied_index, term;
    int64_t revision, compact_rev; /* compact_rev -1: none */
    int64_t removed_rev;           /* what this compaction made useless is not among the records */
};

/* All are borrowed. `tables` hold nothing: else ERR_EXISTS. `scratch` is a path on `disk` for what
 * does not fit into memory. */
MUST_CHECK err_t kv_load_new(struct kv_backend *tables, struct disk *disk, const char *scratch, struct kv_load **out);
void kv_load_free(struct kv_load *l); /* NULL is fine */
/* Before the first record. Large values are then neither sorted nor written twice, and the first one makes it format 2. */
void kv_load_allow_references(struct kv_load *l);
unsigned kv_load_format(const struct kv_load *l); /* of the records so far */

/* ERR_CORRUPT: not a record, or not in the one form that etcd writes, or not above the one before.
 * An empty record under a revision that is no tombstone's is the phantom of etcdutl's
 * --bump-revision: it takes part in HashKV and is nothing else. */
MUST_CHECK err_t kv_load_record(struct kv_load *l, struct bytes revision, struct bytes record);
/* A row of KV_META. Rows of KV_META_LEASE_KEY and KV_META_FENCE are made here, from the records. */
MUST_CHECK err_t kv_load_meta(struct kv_load *l, enum kv_meta table, struct bytes key, struct bytes value);
int64_t kv_load_revision(const struct kv_load *l); /* of the last record; 0: none yet */

/* After the last record: writes up to `rows_max` versions of keys. *more false: everything is
 * there, and durable. */
MUST_CHECK err_t kv_load_finish(struct kv_load *l, const struct kv_load_position *at, size_t rows_max, bool *more);

/* Leaves the tables of an open store as if they had been loaded at `at`, durably. With `phantom`, one marks that
 * revision in place of all others. Afterwards the store can only be closed. */
MUST_CHECK err_t kv_load_move(struct kv_store *s, const struct kv_load_position *at, bool phantom);

#endif
