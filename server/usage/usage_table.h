/* usage_table -- the usage of a bounded number of prefixes. The smallest are folded into one row, "others".
 *
 * Keys are counted in key order, up to the cursor, interleaved with changes to keys that were already counted. All
 * counted keys of a prefix are either in its own row or in "others", never split between them:
 *   - The prefix at the cursor is never folded, because more of its keys may follow.
 *   - Once any prefix was folded, only the prefix at the cursor gets a new row. Any other prefix might already be
 *     part of "others".
 * So a new prefix that has become large shows up only after the next full scan. */
#ifndef ORLOP_SERVER_USAGE_USAGE_TABLE_H
#define ORLOP_SERVER_USAGE_USAGE_TABLE_H

#include "base/buf.h"

enum {
    USAGE_ROWS_MAX = 256,
    USAGE_PREFIX_BYTES_MAX = 256, /* longer prefixes count for "others" */
};

struct usage_row {
    int64_t keys, bytes; /* of live keys, including their values */
    uint64_t writes;
    uint64_t history_bytes; /* for the owner */
    size_t reads_at;        /* for the owner: the slot that counts its reads */
    struct bytes prefix;
};

struct usage_table {                        /* zeroed: nothing is counted yet */
    struct usage_row *rows[USAGE_ROWS_MAX]; /* sorted by prefix */
    size_t count;
    struct usage_row others;
    bool folded, ended;
    struct buf cursor; /* the last key that was counted; until `ended` */
    /* Called when a row is folded. May be NULL. */
    void (*folds)(void *ctx, const struct usage_row *r);
    void *ctx;
};

void usage_table_deinit(struct usage_table *t);
/* Counts the next key in key order. */
void usage_table_count(struct usage_table *t, struct bytes key, struct bytes prefix, int64_t bytes);
void usage_table_end(struct usage_table *t); /* there are no more keys */
/* Advances the cursor to `key`: there is no uncounted key up to it. */
void usage_table_skip(struct usage_table *t, struct bytes key);
/* Whether the cursor has passed the key, whether or not it exists. */
bool usage_table_has_passed(const struct usage_table *t, struct bytes key);
/* Records a change to such a key. Returns the row that now counts it. */
struct usage_row *usage_table_change(struct usage_table *t, struct bytes prefix, int64_t keys, int64_t bytes);
/* NULL: it has no row. */
struct usage_row *usage_table_find(const struct usage_table *t, struct bytes prefix);
int64_t usage_table_smallest(const struct usage_table *t); /* the bytes of the smallest row */

#endif
