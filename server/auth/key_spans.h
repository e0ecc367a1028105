/* key_spans -- a set of keys as sorted intervals that neither overlap nor touch, so that one binary search decides
 * whether it contains a range.
 *
 * Ranges are as in the API: `end` empty = the single key, one zero byte = everything from `key`
 * on. */
#ifndef ORLOP_SERVER_AUTH_KEY_SPANS_H
#define ORLOP_SERVER_AUTH_KEY_SPANS_H

#include "base/arena.h"

struct key_span {
    struct bytes from, to; /* [from, to); `to` empty: no end */
    bool is_prefix;        /* the keys with the prefix `from`: the common case, which saves a comparison */
};
struct key_spans {
    struct key_span *items;
    size_t count;
};

/* Appends a granted range, with bytes that live in `arena`. An empty range is skipped. The caller allocates `items`. */
void key_spans_add(struct key_spans *s, struct bytes key, struct bytes end, struct arena *arena);
/* Sorts and merges the added ranges. */
void key_spans_join(struct key_spans *s);
/* Whether every key of the range is in the set. An empty range returns no keys, but still needs permission for its
 * `key`. */
bool key_spans_cover(const struct key_spans *s, struct bytes key, struct bytes end);

#endif
