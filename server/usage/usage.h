/* usage -- keys, bytes, writes and reads for each key prefix of a given depth (base/key_prefix.h), as of the newest
 * committed run.
 *
 * Key and byte counts are exact. After the start all keys are scanned once, in steps on the thread that writes the
 * store, so nothing changes during a step. From then on the store reports each run's changes. When a prefix in the
 * "others" row may have outgrown one with its own row (usage_table.h), all keys are scanned again into a second table,
 * while the first is still shown.
 *
 * A prefix's history is an estimate: the bytes of the versions that writes have replaced since the start. When a
 * compaction has left less history than the sum of the estimates, all are scaled down alike.
 *
 * Reads are counted where requests are served, on any thread and without a lock. Each prefix with a row has a counter
 * slot, found by its hash. Two prefixes with the same hash would share a slot. */
#ifndef ORLOP_SERVER_USAGE_USAGE_H
#define ORLOP_SERVER_USAGE_USAGE_H

#include "base/arena.h"
#include "storage/kv/kv_store.h"

struct usage;

enum { USAGE_DEPTH_MAX = 16 };

/* Outlives the store's use of it: see usage_count(). */
struct usage *usage_new(unsigned depth);
void usage_free(struct usage *u); /* NULL is fine */

/* --- on the thread that writes the store */

/* One step of the scan, of about `rows_max` keys. *done: all keys are counted, and no new scan is needed. From the
 * first call on, the store reports its changes to `u`. After an error the scan restarts. Call it every few seconds
 * after that too, which ages the estimates. */
MUST_CHECK err_t usage_count(struct usage *u, struct kv_store *s, size_t rows_max, bool *done);

/* --- on any thread */

/* Counts a read of one key (`end` empty) or of a range. A range that is not within one prefix counts for "others". */
void usage_note_read(struct usage *u, struct bytes key, struct bytes end);

struct usage_line {
    struct bytes prefix;
    uint64_t keys, bytes, writes, reads, history_bytes;
};

struct usage_lines {
    unsigned depth;
    bool counted; /* false: the first scan is not complete */
    struct usage_line *items;
    size_t count;
    struct usage_line others; /* all prefixes without a line; its prefix is empty */
    struct usage_line *busy;  /* the most written of those (usage_busy.h), unsorted, with only writes and history */
    size_t busy_count;
};

/* The lines are allocated in the arena, and sorted by prefix. */
void usage_read(struct usage *u, struct arena *arena, struct usage_lines *out);

#endif
