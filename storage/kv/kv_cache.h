/* kv_cache -- the newest versions of keys that were read lately, for readers on any thread.
 *
 * A lookup in the tables costs microseconds, and most programs read the same keys again and again.
 * So a reader leaves here what it found, and the writer what the next change of a key will ask for
 * (kv_run.c). Nobody ever waits: a get takes no lock and writes nothing
 * that others read; a put that meets another one is left out.
 *
 * Exact. An entry knows the revision of the view it was read from, and each bucket the newest
 * revision that changed any key of it. While the second is not above the first, the entry is what
 * every view of a revision from its own `mod_rev` on has. The writer notes a change before the view
 * that shows it is published, and a reader learns its revision from a view.
 *
 * Bounded. Entries follow one another in a ring, and the newest one overwrites the oldest. So a
 * reader copies first and then looks whether the ring has come round meanwhile. Only the beginning of
 * the ring is used, until many are looked for that it has overwritten: then it begins anew with twice
 * as much. Memory that was never written is never touched.
 *
 *   ring     units of two words: seen, mod, create, version, lease, lengths; key; value, each filled up to a word
 *   bucket   changed; places of entries: 16 bits of the hash, 48 bits of the unit it begins at, counted from the start */
#ifndef ORLOP_STORAGE_KV_CACHE_H
#define ORLOP_STORAGE_KV_CACHE_H

#include "storage/kv/kv_store.h"

/* Below 1 KiB it keeps nothing. `entry_bytes_max` is for key and value together. */
struct kv_cache *kv_cache_new(size_t bytes_max, size_t entry_bytes_max);
void kv_cache_free(struct kv_cache *c); /* NULL is fine */

/* The key with this kv_overlay_hash() changes in a run that ends with revision `rev`. By one
 * thread, in the order of runs, and before a view shows it. */
void kv_cache_changed(struct kv_cache *c, uint64_t hash, int64_t rev);
/* What a view of revision `rev` has, copied into `arena`. False: it is not known here. */
bool kv_cache_get(struct kv_cache *c, struct bytes key, int64_t rev, struct arena *arena, struct kv_pair *out);
/* `pair` is the newest version in a view of revision `seen`. */
void kv_cache_put(struct kv_cache *c, int64_t seen, const struct kv_pair *pair);

#endif
