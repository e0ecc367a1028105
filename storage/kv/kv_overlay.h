/* kv_overlay -- what an open run has read and changed, in memory.
 *
 * A hash table from user key to the chain of its versions: the ones of the run, newest first, and
 * behind them the newest committed one, once it was read. Order costs nothing until a range asks
 * for it: then the entries added since the last time are sorted and merged in. Nothing is ever
 * evicted before kv_overlay_clear(), so later entries of the run see earlier ones whatever happens
 * to caches and memtables below. */
#ifndef ORLOP_STORAGE_KV_OVERLAY_H
#define ORLOP_STORAGE_KV_OVERLAY_H

#include "base/arena.h"
#include "base/u64_map.h"
#include "storage/kv/kv_row.h"

struct overlay_version {
    struct overlay_version *older;
    struct kv_version v;
    struct bytes value;
    bool value_known; /* false only for a committed version that was read for its header */
};

struct overlay_entry {
    struct bytes key;
    uint64_t hash;
    struct overlay_version *newest; /* NULL: read, and not there */
    bool existed;                   /* alive before the run */
    bool prev_wanted;               /* by who changed it: then the next one will, too */
};

struct overlay_attachment {           /* what became of it since, the key's newest version says */
    struct overlay_attachment *older; /* of the same lease */
    struct bytes key;
    /* This key and all older keys of the lease were found to be in that kv_key_set; NULL: not checked. */
    const void *within_set;
    uint64_t within_version;
};

struct kv_overlay { /* zeroed = empty */
    struct arena arena;
    struct overlay_entry **slots;   /* open addressing */
    size_t slot_count;              /* a power of two, or 0 */
    struct overlay_entry **entries; /* in order of arrival */
    size_t count, cap;
    struct overlay_entry **sorted; /* the first `sorted_count` entries, by key */
    size_t sorted_count, sorted_cap;
    struct u64_map attachments; /* lease id -> its newest attachment */
};

void kv_overlay_deinit(struct kv_overlay *o);
void kv_overlay_clear(struct kv_overlay *o); /* keeps memory for the next run, but not much */

/* NULL when the run has not met the key. `hash` is of the same key. */
uint64_t kv_overlay_hash(struct bytes key);
struct overlay_entry *kv_overlay_find(const struct kv_overlay *o, struct bytes key, uint64_t hash);
/* The key must not be there. Copies it. */
struct overlay_entry *kv_overlay_add(struct kv_overlay *o, struct bytes key, uint64_t hash);
/* A zeroed version on top of the chain. */
struct overlay_version *kv_overlay_push(struct kv_overlay *o, struct overlay_entry *e);

/* Entries by key; the array is good until the next add. */
struct overlay_entry **kv_overlay_sorted(struct kv_overlay *o);
/* Position in it of the first key >= `key`. After kv_overlay_sorted(). */
size_t kv_overlay_first(const struct kv_overlay *o, struct bytes key);

/* `key` stays good until the clear. */
void kv_overlay_attach(struct kv_overlay *o, int64_t lease, struct bytes key);
/* newest first */
struct overlay_attachment *kv_overlay_attachments(const struct kv_overlay *o, int64_t lease);

#endif
