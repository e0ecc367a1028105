/* kv_store -- the MVCC key space of one member, and all other replicated state.
 *
 * Writing side (one thread, the apply stage). Entries are applied in raft order in *runs*:
 * kv_run_begin(), any number of entries, kv_run_commit(), which writes one backend batch {data,
 * applied index, term} and publishes a new view. Inside a run every read sees all earlier writes of
 * the run (an overlay that is never evicted), so results do not depend on where runs begin and end.
 *
 * Reading side (any thread). A `struct kv_view` is one immutable, reference-counted state of the store: {applied index,
 * term, revision, compact revision, snapshot, count root}. Every read uses exactly one view.
 *
 * Tables (kv_backend.h)
 *   latest       user key -> row {create, mod (main, sub), version, lease, value}, tombstones until compacted. In format 2
 *                a large value is left out, and read from its record in history
 *   history      17/18-byte revision key -> KeyValue in protobuf, byte for byte etcd's records (a tombstone's value holds
 *                only the key)
 *   key_history  escaped user key + ~(main, sub) -> kind, sizes: finds a key's version at an old revision without values.
 *                The escape keeps order and makes no key a prefix of another (0x00 -> 00 ff, end -> 00 01).
 *   meta         one byte of table id + key -> value (enum kv_meta): leases, (lease, key) rows, alarms, members, ...
 * The empty key of every table but history holds the marker {applied index, term}; meta's also
 * {revision, compact revision, byte counters, last history main} and, from format 2 on, the format. At open they must agree, else
 * ERR_CORRUPT.
 *
 * Compaction. kv_run_compact() moves the compact revision at once; kv_compact_step() removes in the
 * background, in small steps between runs: with C = the lowest compact revision of any open view,
 * only records below C that a newer record of the same key at or below C supersedes, and tombstones
 * below C.
 *
 * Invariants, checked by kv_store_check():
 *   1. compact_rev <= current_rev, and neither ever decreases.
 *   2. A transaction is visible whole or not at all, also after a crash.
 *   3. The applied index moves in the same batch as the changes it stands for.
 *
 * A row of `latest` is the newest version of its key, and compaction never removes that record while the key lives. So
 * every reference has its value, in every view; one without is reported as corruption. */
#ifndef ORLOP_STORAGE_KV_STORE_H
#define ORLOP_STORAGE_KV_STORE_H

#include "base/arena.h"
#include "storage/kv/kv_backend.h"

struct kv_store;
struct kv_view;
struct kv_scan;

struct kv_pair { /* bytes are borrowed; each function says until when */
    struct bytes key, value;
    int64_t create_rev, mod_rev, version, lease;
    /* Of a value that was left out for speed: its length and its place in the revision, for kv_values_load(). */
    uint32_t omitted_len, sub;
};

static inline size_t kv_pair_value_bytes(const struct kv_pair *p)
{
    return p->value.len + p->omitted_len;
}

/* key / range_end as in the API: end empty = the single key; end = one zero byte: everything >=
 * key. */
struct kv_range {
    struct bytes key, end;
};

/* The first byte of a key of KV_META; the numbers are on disk. */
/* In KV_META_CLUSTER, followed by a member's name. Outside of kv_view_hash(), because older releases write no such row. */
#define KV_BARRED_NAME_PREFIX "removed-name/"
/* In KV_META_CLUSTER, and outside every hash: server/apply/applier_witness.c. */
#define KV_WITNESS_KEY "witness"
/* The value of an alarm that a quota raised, here and in etcd's file. Outside of kv_view_hash() for the same reason. */
#define KV_ALARM_BY_QUOTA "quota"

enum kv_meta {
    KV_META_LEASE = 1,     /* lease id BE8 -> leasepb.Lease */
    KV_META_LEASE_KEY = 2, /* lease id BE8 + user key -> empty; kept by put and delete themselves */
    KV_META_ALARM = 3,     /* member id BE8 + type BE4 -> empty, or KV_ALARM_BY_QUOTA */
    KV_META_MEMBER = 4,    /* member id BE8 -> member record */
    KV_META_REMOVED = 5,   /* member id BE8 -> empty */
    KV_META_CLUSTER = 6,   /* name -> value: cluster version, downgrade, conf state */
    /* "auth/", "authRoles/", "authUsers/" + key -> value, as in these buckets of etcd */
    KV_META_AUTH = 7,
    KV_META_FENCE = 8, /* kv_count's */
    KV_META_LOCAL = 9, /* outside every hash; a release ignores the rows that it does not know */
};

enum {
    KV_FORMAT_INLINE = 1,     /* `latest` holds a copy of every live value */
    KV_FORMAT_REFERENCES = 2, /* its rows may be references instead, and new ones are above KV_INLINE_BYTES_MAX */
    KV_FORMAT_NEWEST = KV_FORMAT_REFERENCES,
    /* Up to this size a second copy costs less than a second lookup (kv_bench). Readers do not depend on it. */
    KV_INLINE_BYTES_MAX = 2047,
};

struct kv_store_options {
    struct kv_backend *backend; /* outlives the store */
    struct logger *logger;
    /* Memory for the writer's cache of key metadata (kv_heads.h). The readers' caches (kv_cache.h, kv_pages.h) take
     * another 9/8 of it. 0: no caches. */
    size_t heads_bytes_max;
};

struct kv_store_status { /* of the newest committed run */
    uint64_t applied_index, term;
    int64_t revision, compact_rev, removed_rev;
    int64_t db_bytes; /* keys and values of all rows of history: what the quota checks */
    /* of them, the newest records of live keys: what remains after a compaction to the newest revision */
    int64_t db_bytes_in_use;
    int64_t latest_value_bytes; /* an upper bound of the values in `latest` */
    bool compacting;            /* kv_compact_step() has work */
    bool converting;            /* kv_convert_step() has work */
    bool removal_waits;         /* the last kv_compact_step() had to wait for an older view */
    uint64_t removed_count;     /* records of history that compactions removed since the open */
};

/* A fresh backend gives revision 1, compact revision -1, applied index 0. report: what disagrees,
 * on ERR_CORRUPT; ERR_VERSION: the format is newer than this program. */
MUST_CHECK err_t kv_store_open(const struct kv_store_options *o, char *report, size_t report_size,
                               struct kv_store **out);
void kv_store_close(struct kv_store *s); /* all views must be released; NULL is fine */
void kv_store_status(const struct kv_store *s, struct kv_store_status *out);
void kv_store_check(const struct kv_store *s);
/* The applied index of a corrupt database, from the first column family whose marker is readable; 0: none is. */
uint64_t kv_store_last_applied(struct kv_backend *tables);
/* Likewise, one of its rows. */
MUST_CHECK err_t kv_store_last_meta(struct kv_backend *tables, enum kv_meta table, struct bytes key, struct buf *value);
/* The applied index that would survive a crash now. The WAL may be trimmed up to it. */
MUST_CHECK err_t kv_store_persisted_index(struct kv_store *s, uint64_t *index);
/* Flushes all committed runs to SST files. Blocks for milliseconds. */
MUST_CHECK err_t kv_store_flush(struct kv_store *s);

/* --- writing ------------------------------------------------------------------------------------------- */

void kv_run_begin(struct kv_store *s);
/* On OK *view is a new reference to the state after the run. On error (disk trouble) nothing of the
 * run is visible and the run stays open: after a passing error and ERR_BUSY the commit may be tried
 * again, after others the member stops. */
MUST_CHECK err_t kv_run_commit(struct kv_store *s, uint64_t applied_index, uint64_t term, struct kv_view **view);
/* While it is on, a commit that would stall for a memtable flush returns ERR_BUSY instead, and may be retried. */
void kv_store_hurry(struct kv_store *s, bool on);

/* One transaction inside a run = at most one new main revision, taken by the first change. */
struct kv_txn {
    struct kv_store *store;
    int64_t main; /* revision of its changes: current + 1 */
    int64_t sub;  /* of the next change; > 0: something changed */
    /* Optional: called when a key changes its lease. 0 stands for no lease, and for no key. */
    void (*lease_changed)(void *ctx, int64_t from, int64_t to);
    void *ctx;
};
void kv_txn_begin(struct kv_store *s, struct kv_txn *t);
/* the revision counts if sub > 0; there is no undo: check first */
void kv_txn_end(struct kv_txn *t);

/* All pairs below are copied into `arena`, or borrowed until the run's commit. */
/* ERR_NOT_FOUND. `value` false: it may be left empty for speed. */
MUST_CHECK err_t kv_txn_get(struct kv_txn *t, struct bytes key, bool value, struct arena *arena, struct kv_pair *out);
/* `lease` 0 detaches. *prev (optional) gets the pair that was there, *had whether there was one; *now the new pair (borrows
 * key and value of the caller). The lease's existence is the caller's check. */
MUST_CHECK err_t kv_txn_put(struct kv_txn *t, struct bytes key, struct bytes value, int64_t lease, struct arena *arena,
                            struct kv_pair *now, struct kv_pair *prev, bool *had);
/* Deletes one existing key (prev as above). ERR_NOT_FOUND: not there, nothing done. */
MUST_CHECK err_t kv_txn_delete(struct kv_txn *t, struct bytes key, struct arena *arena, struct kv_pair *prev);
/* Keys (and pairs) of a range in key order, as the txn sees them now, at most `limit` (0 = all).
 * With rev > 0: as of that revision (<= current; ERR_COMPACTED, ERR_FUTURE_REV). `values` false:
 * the value may be left empty for speed. *count is the number of keys in the whole range. It is meant for keys
 * that are about to be deleted; see `is_last_read` below. */
struct kv_pairs {
    struct kv_pair *items; /* in the arena */
    size_t count;
};
MUST_CHECK err_t kv_txn_range(struct kv_txn *t, struct kv_range range, int64_t rev, size_t limit, bool values,
                              struct arena *arena, struct kv_pairs *out, int64_t *count);
/* For a pair that kv_txn_range() has just returned at the newest revision: saves the lookup when its key is changed. */
void kv_txn_remember(struct kv_txn *t, const struct kv_pair *p);
/* As kv_txn_range(), without keeping the pairs. */
struct kv_visit {
    size_t limit; /* of pairs; 0: all */
    bool values;
    err_t (*each)(void *ctx, const struct kv_pair *p); /* `p` is borrowed for the call; an error ends the visit */
    void *ctx;
    const bool *enough; /* optional: `each` sets it to end the visit */
    /* Begins with the last keys: the range is visited in parts, each in ascending order, and ends only between parts. */
    bool from_end;
    bool is_last_read; /* the keys are about to be deleted, so a long visit caches none of them */
    /* Optional, for a thread that must not block: bytes that may still be read. ERR_BUSY when it has become negative. */
    int64_t *budget;
};
/* `count` may be NULL. */
MUST_CHECK err_t kv_txn_visit(struct kv_txn *t, struct kv_range range, int64_t rev, const struct kv_visit *v,
                              int64_t *count);
/* The revision a read inside the txn sees: main if something changed, else main - 1. */
static inline int64_t kv_txn_rev(const struct kv_txn *t)
{
    return t->sub > 0 ? t->main : t->main - 1;
}
/* Keys attached to a lease, ascending, as the run sees them. */
MUST_CHECK err_t kv_run_lease_keys(struct kv_store *s, int64_t lease, struct arena *arena, struct bytes **keys,
                                   size_t *count);
/* Before those keys are deleted: one scan saves their lookups, if they are many and lie close together. */
MUST_CHECK err_t kv_txn_remember_keys(struct kv_txn *t, const struct bytes *keys, size_t count, struct arena *arena);
/* Whether all keys of a lease lie in a set of key ranges. Costs one seek per range, however many keys the lease has. */
struct kv_key_set {
    /* If so, *end is the end of the range that holds the key; empty: it has none. */
    bool (*contains)(const void *set, struct bytes key, struct bytes *end);
    const void *set;
    uint64_t version; /* within a run, the same `set` and `version` mean the same keys */
};
MUST_CHECK err_t kv_run_lease_within(struct kv_store *s, int64_t lease, const struct kv_key_set *keys, bool *within);
MUST_CHECK err_t kv_view_lease_within(struct kv_view *v, int64_t lease, const struct kv_key_set *keys, bool *within);
/* A hint at the start of a run: the keys of these leases will be needed, and are cheaper to read together. */
void kv_run_end_leases(struct kv_store *s, const int64_t *leases, size_t count);

/* Other replicated rows, in the same batch. */
void kv_run_meta_put(struct kv_store *s, enum kv_meta table, struct bytes key, struct bytes value);
void kv_run_meta_delete(struct kv_store *s, enum kv_meta table, struct bytes key);

/* Current state as the run sees it. */
int64_t kv_run_revision(const struct kv_store *s);
int64_t kv_run_compact_rev(const struct kv_store *s);
int64_t kv_run_db_bytes_in_use(const struct kv_store *s);
uint64_t kv_run_chain(const struct kv_store *s); /* as kv_view_chain() */
/* An estimate of the memory that the run's changes take until the commit. */
size_t kv_run_bytes(const struct kv_store *s);
/* ERR_COMPACTED: rev <= compact rev. ERR_FUTURE_REV: rev > current. Else rev is the compact
 * revision from now on. */
MUST_CHECK err_t kv_run_compact(struct kv_store *s, int64_t rev);
/* The same for a compaction that was already done before a restart. It records no hash, because hashes do not survive a
 * restart. */
MUST_CHECK err_t kv_run_compact_again(struct kv_store *s, int64_t rev);
/* Raises the revision without changing a key. Compact at the new revision in the same run: history has no gaps above
 * the compact revision. */
void kv_run_bump(struct kv_store *s, uint32_t amount);

/* A run's changes to one key. */
struct kv_key_change {
    struct bytes key;
    int64_t before, after; /* bytes of key and value; -1: there was, or is, no such key */
    uint32_t writes;       /* puts and deletes */
};
/* From the next run on, `changed` is called for every key that a run has changed, after the commit and on the
 * committing thread. Two listeners with different `ctx` may be set; `changed` NULL removes one. */
void kv_store_tell_changes(struct kv_store *s, void (*changed)(void *ctx, const struct kv_key_change *c), void *ctx);

/* Removes a bounded amount (about `rows_max` rows examined); outside runs only. *done: nothing is left to remove up to
 * the newest compact revision. A step publishes a new view: release the previous one, or it pins the removed rows.
 * While an open view has a lower compact revision, steps remove nothing and *done stays false. */
MUST_CHECK err_t kv_compact_step(struct kv_store *s, size_t rows_max, bool *done);

/* Outside runs only. Later runs write this format, and kv_convert_step() rewrites the rows that exist. The tables are in
 * format 2 from the next write on. There is no way back. */
void kv_store_set_format(struct kv_store *s, unsigned format);
/* Rewrites a bounded amount (milliseconds); outside runs only. Makes a new newest view, as kv_compact_step() does. */
MUST_CHECK err_t kv_convert_step(struct kv_store *s, bool *done);

/* --- reading ------------------------------------------------------------------------------------------- */

/* the newest, a new reference (apply thread only) */
struct kv_view *kv_store_view(struct kv_store *s);
struct kv_view *kv_view_ref(struct kv_view *v);
void kv_view_unref(struct kv_view *v); /* NULL is fine; any thread */
/* The same state for a long-running reader. It does not hold back compaction, although the removed rows stay on disk as
 * long as this view lives. Only for readers that need nothing but the rows of its snapshot, such as kv_rows. */
struct kv_view *kv_view_copy(struct kv_view *v);
/* The readers' shared cache (kv_cache.h), valid as long as the store is open. */
struct kv_cache *kv_view_cache(const struct kv_view *v);
const struct kv_work *kv_view_work(const struct kv_view *v); /* of its store */
/* These three describe the view's store as it is now. */
unsigned kv_view_format(const struct kv_view *v); /* that it writes */
bool kv_view_converting(const struct kv_view *v); /* kv_convert_step() has work */
/* Format 2 would save space: a large value was written since the open, or the mean value was large then. */
bool kv_view_has_large_values(const struct kv_view *v);
uint64_t kv_view_applied_index(const struct kv_view *v);
uint64_t kv_view_term(const struct kv_view *v);
int64_t kv_view_revision(const struct kv_view *v);
/* What members compare: a hash chained over every record up to the view's revision. It is computed as they are written,
 * and kept in the same batch. Members that applied the same entries have the same chain at the same revision. */
uint64_t kv_view_chain(const struct kv_view *v);
/* A store that was loaded (kv_load.h) has its own chain from that revision on; 0: the chain covers all records. Only
 * chains with the same start are comparable. */
int64_t kv_view_chain_from(const struct kv_view *v);
/* A digest of the records before that start, as they were loaded; 0: none, or a release before 0.5.0 loaded them. */
uint64_t kv_view_load_digest(const struct kv_view *v);
int64_t kv_view_compact_rev(const struct kv_view *v);
/* The rows that compactions up to this revision made obsolete have been removed; -1: there was no compaction. */
int64_t kv_view_removed_rev(const struct kv_view *v);
/* Excludes what compaction has removed since the view was made, because an idle store gets no newer view. */
int64_t kv_view_db_bytes(const struct kv_view *v);
int64_t kv_view_db_bytes_in_use(const struct kv_view *v);

/* Whether the key's newest version is cached. `arena` is for scratch memory. */
bool kv_view_has_cached(struct kv_view *v, struct bytes key, struct arena *arena);
/* Reads into the caches what a write of the key needs. Errors are left to that write. */
void kv_view_prefetch_for_write(struct kv_view *v, struct bytes key);
/* One key at `rev` (0 = the view's). Copied into arena. ERR_NOT_FOUND, ERR_COMPACTED,
 * ERR_FUTURE_REV. */
MUST_CHECK err_t kv_view_get(struct kv_view *v, struct bytes key, int64_t rev, struct arena *arena,
                             struct kv_pair *out);
/* The same. `value` false: it may be left out for speed. */
MUST_CHECK err_t kv_view_find(struct kv_view *v, struct bytes key, int64_t rev, bool value, struct arena *arena,
                              struct kv_pair *out);
/* Number of keys in the range at `rev`, without scanning it (kv_count.h). */
MUST_CHECK err_t kv_view_count(struct kv_view *v, struct kv_range range, int64_t rev, int64_t *count);
/* A lower bound for the newest revision, from memory alone. It misses at most 1024 keys. */
int64_t kv_view_count_at_least(struct kv_view *v, struct kv_range range);
/* The nearest key at or below `key` from which a count reads no rows; empty: the start. Borrowed from the view. */
struct bytes kv_view_fence_of(const struct kv_view *v, struct bytes key);

/* As kv_txn_visit(). */
MUST_CHECK err_t kv_view_visit(struct kv_view *view, struct kv_range range, int64_t rev, const struct kv_visit *v,
                               int64_t *count);

/* Reads the values that visits and scans of one view, or of the open run, have left out. */
struct kv_values {
    struct kv_store *store;
    struct kv_view *view; /* borrowed; NULL: the open run */
    struct kv_record record;
    struct kv_iter *versions;
};
struct kv_values kv_view_values(struct kv_view *v);
struct kv_values kv_txn_values(struct kv_txn *t);
/* Completes the pair, if need be. That value is borrowed until the next call. */
MUST_CHECK err_t kv_values_load(struct kv_values *values, struct kv_pair *p);
/* The stored KeyValue of a put, borrowed in the same way. */
MUST_CHECK err_t kv_values_record(struct kv_values *values, struct bytes key, int64_t main, uint32_t sub,
                                  struct bytes *record);
/* The same for the version that a view has at `rev`. ERR_NOT_FOUND, ERR_COMPACTED. */
MUST_CHECK err_t kv_values_record_at(struct kv_values *values, struct bytes key, int64_t rev, struct bytes *record);
/* A cheaper way to the version before the put `record`, for a caller that guesses its place. It is borrowed in the same way.
 * ERR_NOT_FOUND: the guess is wrong. ERR_COMPACTED: the revision before the put is. */
MUST_CHECK err_t kv_values_record_before(struct kv_values *values, struct bytes record, int64_t main, uint32_t sub,
                                         struct bytes *before);
void kv_values_deinit(struct kv_values *values);

/* A scan of keys in order at `rev`. `values` false leaves the value unset where that is
 * cheaper. The scan holds a reference to the view. */
MUST_CHECK err_t kv_scan_open(struct kv_view *v, struct kv_range range, int64_t rev, bool values, struct kv_scan **out);
/* The next pair, borrowed until the next call. ERR_NOT_FOUND: the end. */
MUST_CHECK err_t kv_scan_next(struct kv_scan *s, struct kv_pair *out);
/* For a caller that stops early, after `last`, the key of the last pair returned: checks that the scan missed no key up
 * to there. A scan that reaches its end checks that itself. */
MUST_CHECK err_t kv_scan_check(struct kv_scan *s, struct bytes last);
/* From now on the scan returns ERR_TOO_LARGE once it has passed more than `rows` dead keys; 0: no limit. */
void kv_scan_limit_dead(struct kv_scan *s, size_t rows);
/* After that error: the last key that it has passed, borrowed until the scan goes on. */
struct bytes kv_scan_passed(const struct kv_scan *s);
void kv_scan_close(struct kv_scan *s); /* NULL is fine */

/* History in revision order from `from` (inclusive), for watch catch-up. ERR_COMPACTED: from <
 * compact revision. */
struct kv_history;
struct kv_change {
    int64_t main, sub;
    bool tombstone;
    struct bytes key;
    struct bytes record; /* the stored KeyValue; for a tombstone only the key is in it */
    int64_t create_rev;  /* put: == main means a creation */
};
MUST_CHECK err_t kv_history_open(struct kv_view *v, int64_t from, struct kv_history **out);
/* borrowed; ERR_NOT_FOUND: the end */
MUST_CHECK err_t kv_history_next(struct kv_history *h, struct kv_change *out);
void kv_history_close(struct kv_history *h);

/* The changes of a range in [from, to], found by key: in no particular order, and without their records. */
struct kv_changes {
    struct kv_range range;
    int64_t from, to;
    uint64_t records; /* the cost limit: as much as reading this many history records */
    void (*each)(void *ctx, const struct kv_change *c);
    void *ctx;
};
/* ERR_TOO_LARGE: it would cost more, and `each` was not called. ERR_COMPACTED. */
MUST_CHECK err_t kv_view_changes(struct kv_view *v, const struct kv_changes *q);

/* Rows of a meta table with a key prefix, in order; stops when `each` returns false. Keys without
 * the table byte. */
MUST_CHECK err_t kv_view_meta_scan(struct kv_view *v, enum kv_meta table, struct bytes prefix,
                                   bool (*each)(void *ctx, struct bytes key, struct bytes value), void *ctx);

/* Raw rows in key order, for copying a store: all of history (revision -> record), or the rows of a meta table with a
 * key prefix. Keys are returned without the table byte and the prefix. Each iterator holds a reference to the view. */
struct kv_rows;
struct kv_rows *kv_rows_of_history(struct kv_view *v);
struct kv_rows *kv_rows_of_meta(struct kv_view *v, enum kv_meta table, struct bytes prefix);
/* Borrowed until the next call. ERR_NOT_FOUND: the end. */
MUST_CHECK err_t kv_rows_next(struct kv_rows *r, struct bytes *key, struct bytes *value);
void kv_rows_free(struct kv_rows *r); /* NULL is fine */

/* HashKV (docs/etcd/behaviour.md 5.6) at `rev` (0 = the view's revision), exact. Long: call from a worker. A restart
 * forgets the hashes of past compactions, as in etcd. */
MUST_CHECK err_t kv_view_hash_kv(struct kv_view *v, int64_t rev, uint32_t *hash, int64_t *compact_rev,
                                 int64_t *hash_rev);
/* The same result from less work. Above the compact revision it takes the CRC that the records had when they were written,
 * and only verifies their blocks on disk. It finds corrupt files and diverged writes, but not a record that the database
 * itself has changed or lost. */
MUST_CHECK err_t kv_view_hash_kv_quick(struct kv_view *v, int64_t rev, uint32_t *hash, int64_t *compact_rev,
                                       int64_t *hash_rev);
/* Hash over everything replicated, stable for equal stores; quick in the same way. Long: call from a worker. */
MUST_CHECK err_t kv_view_hash(struct kv_view *v, uint32_t *hash);
/* Reads all that kv_view_hash() covers, and compares `history` with `key_history`. */
MUST_CHECK err_t kv_view_verify(struct kv_view *v);

#endif
