/* kv_heads -- what `latest` says about the keys that are being written, without their values.
 *
 * A write needs four numbers of the version before it, and reading them from the tables costs more
 * than all the rest of a transaction. Keys that were written once tend to be written again, so the
 * numbers of keys that existed when a run wrote or read them are kept here from run to run.
 *
 * Only the apply thread writes `latest`, and it alone uses this: an entry is never wrong, at most
 * missing, and results are the same with any size. It changes when a run is in the tables, never
 * before.
 *
 * Bounded in bytes. When full, a hand goes round the table: an entry used since it last came by
 * stays, another one goes.
 *
 * Invariants, checked by kv_heads_check():
 *   1. Every entry is of a living key (compaction removes tombstones from `latest` without asking here).
 *   2. `bytes` is the sum of the entries and the table, and not above `bytes_max` by more than one entry.
 *   3. No chain is longer than CHAIN_MAX, whatever keys a client chooses. */
#ifndef ORLOP_STORAGE_KV_HEADS_H
#define ORLOP_STORAGE_KV_HEADS_H

#include "storage/kv/kv_row.h"

struct kv_heads { /* zeroed = keeps nothing */
    size_t bytes_max;
    size_t bytes, count;
    struct kv_head **chains;
    size_t chain_count; /* a power of two, or 0 */
    size_t hand;
};

void kv_heads_deinit(struct kv_heads *h);
/* `hash` is kv_overlay_hash() of the key. Borrowed until the next note; NULL: not known here. */
const struct kv_version *kv_heads_find(struct kv_heads *h, struct bytes key, uint64_t hash);
/* The newest committed version of a key; not alive: forget it. */
void kv_heads_note(struct kv_heads *h, struct bytes key, uint64_t hash, const struct kv_version *v);
void kv_heads_check(const struct kv_heads *h);

#endif
