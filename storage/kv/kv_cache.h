/* kv_cache -- a lock-free cache of the newest versions of recently read keys, for readers on any thread.
 *
 * A database lookup costs microseconds, and most programs read the same keys repeatedly. So a reader stores what it
 * found, and the writer stores what the next change of a key will need (kv_run.c). No operation waits: a get takes no
 * lock and writes no shared memory, and a put that collides with another one is skipped.
 *
 * Consistency. An entry records the revision of the view that it was read from, and each bucket records the newest
 * revision that changed any of its keys. While the bucket's revision is not above the entry's, the entry is valid for
 * every view from its `mod_rev` on. The writer records a change before it publishes the view that shows it, and a
 * reader gets its revision from a view.
 *
 * Memory. Entries are appended to a ring buffer, where the newest overwrites the oldest. So a reader copies an entry
 * first, and then checks that it was not overwritten meanwhile. At first only the start of the ring is used. When many
 * lookups miss because their entry was overwritten, the ring restarts at twice the size. Memory that was never written
 * is never touched.
 *
 *   ring     units of two words: seen, mod, create, version, lease, lengths; key; value, each padded to a word
 *   bucket   changed; entry slots: 16 bits of the hash, 48 bits of the entry's first unit, counted from the start */
#ifndef ORLOP_STORAGE_KV_CACHE_H
#define ORLOP_STORAGE_KV_CACHE_H

#include "storage/kv/kv_store.h"

/* Below 1 KiB it keeps nothing. `entry_bytes_max` is for key and value together. */
struct kv_cache *kv_cache_new(size_t bytes_max, size_t entry_bytes_max);
void kv_cache_free(struct kv_cache *c); /* NULL is fine */

/* The key with this kv_overlay_hash() changes in a run that ends with revision `rev`. Call it from one thread, in the
 * order of runs, and before a view shows the change. */
void kv_cache_changed(struct kv_cache *c, uint64_t hash, int64_t rev);
/* The pair as of revision `rev`, copied into `arena`. False: a cache miss. */
bool kv_cache_get(struct kv_cache *c, struct bytes key, int64_t rev, struct arena *arena, struct kv_pair *out);
/* `pair` is the newest version in a view of revision `seen`. */
void kv_cache_put(struct kv_cache *c, int64_t seen, const struct kv_pair *pair);

#endif
