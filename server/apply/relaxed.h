/* relaxed -- writes that a sole voter may acknowledge before they are synced: those whose keys all have one of the
 * prefixes of --relaxed-prefix.
 *
 * For a transaction, every write in either branch counts. A request is not relaxed if it writes anything other than
 * keys, or if the request alone does not show which keys it writes. */
#ifndef ORLOP_SERVER_APPLY_RELAXED_H
#define ORLOP_SERVER_APPLY_RELAXED_H

#include "base/arena.h"

struct relaxed_prefixes { /* borrowed; empty: no write is relaxed */
    const char *const *items;
    size_t count;
};

/* The request is decoded into `arena`. */
bool request_is_relaxed(const struct relaxed_prefixes *p, struct bytes envelope, struct arena *arena);

#endif
