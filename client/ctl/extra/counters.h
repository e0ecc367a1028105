/* counters -- what members count by prefix (--usage-prefix-depth), which tells in a moment what
 * otherwise takes a look at every key. */
#ifndef ORLOP_CLIENT_CTL_COUNTERS_H
#define ORLOP_CLIENT_CTL_COUNTERS_H

#include "client/ctl/ctl.h"

struct counter {
    struct bytes prefix;
    uint64_t keys, bytes, writes, reads;
};

struct counters { /* in an arena */
    unsigned depth;
    struct counter *items; /* by prefix */
    size_t count;
    struct counter others; /* of prefixes that have none of their own */
};

/* Of all endpoints: reads are added up, the rest is the same everywhere. False: one of them does
 * not count, has not counted all yet, or does not tell this user. */
bool counters_read(struct ctl *c, struct arena *arena, struct counters *out);
/* Whether they say of every key below `prefix` which one it belongs to, when keys are cut behind
 * `depth` parts. */
bool counters_tell(const struct counters *all, struct bytes prefix, int64_t depth, const char *separator);
/* That part of a key; all of --separator and --depth. */
struct bytes counters_group(const struct line *l, struct bytes key, size_t prefix_len);
/* In the simple format, with a newline: what is no text never reaches a terminal. */
void counters_print_prefix(const struct ctl *c, struct bytes prefix);

#endif
