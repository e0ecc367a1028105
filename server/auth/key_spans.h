/* key_spans -- a set of keys as sorted intervals that neither overlap nor touch, so that whether a
 * range lies inside is one binary search.
 *
 * Ranges are as in the API: `end` empty = the single key, one zero byte = everything from `key`
 * on. */
#ifndef ORLOP_SERVER_AUTH_KEY_SPANS_H
#define ORLOP_SERVER_AUTH_KEY_SPANS_H

#include "base/arena.h"

struct key_span {
    struct bytes from, to; /* [from, to); `to` empty: no end */
    bool is_prefix;        /* it has the keys that begin with `from`, as most do: one comparison less */
};
struct key_spans {
    struct key_span *items;
    size_t count;
};

/* Appends a range as it was granted, with bytes that live in `arena`; one without keys is left out.
 * Room for `items` is the caller's. */
void key_spans_add(struct key_spans *s, struct bytes key, struct bytes end, struct arena *arena);
/* Sorts and joins what was added. */
void key_spans_join(struct key_spans *s);
/* Whether every key of the range is in the set. One without keys counts as its `key`: it shows
 * nothing, but asks for it. */
bool key_spans_cover(const struct key_spans *s, struct bytes key, struct bytes end);

#endif
