/* usage -- keys, bytes, writes and reads below each prefix of so many parts (base/key_prefix.h), as
 * the newest committed run left them.
 *
 * Keys and bytes are exact. Everything is read once after the start, in steps on the thread that
 * writes the store, so that nothing changes during a step; from then on the store tells what each
 * run has done to a key. When something among the others may have outgrown a row
 * (usage_table.h), all is counted anew, beside the table that is shown meanwhile.
 *
 * Reads are counted where requests are answered, on any number of threads, without a lock: a prefix
 * that has a row has a place for them, which is found by its hash. Two prefixes with the same hash
 * would share it. */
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

/* One step of counting, of about `rows_max` keys. *done: everything is counted, and nothing asks to
 * be counted anew. From the first call on the store tells `u` what changes. On error it begins
 * again. */
MUST_CHECK err_t usage_count(struct usage *u, struct kv_store *s, size_t rows_max, bool *done);

/* --- on any thread */

/* A request for one key (`end` empty), or for a range of them: below one prefix, or else of the
 * others. */
void usage_note_read(struct usage *u, struct bytes key, struct bytes end);

struct usage_line {
    struct bytes prefix;
    uint64_t keys, bytes, writes, reads;
};

struct usage_lines {
    unsigned depth;
    bool counted; /* else there is nothing yet */
    struct usage_line *items;
    size_t count;
    struct usage_line others; /* of prefixes without a line; its own is empty */
};

/* In the arena, by prefix. */
void usage_read(struct usage *u, struct arena *arena, struct usage_lines *out);

#endif
