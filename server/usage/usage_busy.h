/* usage_busy -- the prefixes that are written most, among those that are too small for a row of usage_table.h.
 *
 * This is the Space-Saving algorithm. A prefix without a slot takes the one with the least weight, and inherits that
 * weight. So a prefix that gets more than 1/USAGE_BUSY_MAX of these writes keeps its slot. */
#ifndef ORLOP_SERVER_USAGE_USAGE_BUSY_H
#define ORLOP_SERVER_USAGE_USAGE_BUSY_H

#include "server/usage/usage_table.h"

enum { USAGE_BUSY_MAX = 32 };

struct usage_busy_slot {
    uint64_t hash, weight;
    uint64_t writes, history_bytes; /* since the prefix took the slot */
    size_t prefix_len;
    uint8_t prefix[USAGE_PREFIX_BYTES_MAX];
};

struct usage_busy { /* zeroed: empty */
    struct usage_busy_slot slots[USAGE_BUSY_MAX];
    size_t count;
};

/* `hash` is that of the prefix. A longer one than USAGE_PREFIX_BYTES_MAX is ignored. */
void usage_busy_add(struct usage_busy *b, struct bytes prefix, uint64_t hash, uint64_t writes, uint64_t history_bytes);
/* Halves the weights, so that prefixes that have become quiet give way. */
void usage_busy_age(struct usage_busy *b);

#endif
