/* key_prefix -- the "directory" of a key in a flat key space, as if the key were a path.
 *
 * The prefix of /registry/pods/default/web is /registry/ at depth 1 and /registry/pods/ at depth 2. At depth 9 it is
 * /registry/pods/default/, because the last segment is a name, not a directory. A leading separator does not end a
 * segment. */
#ifndef ORLOP_BASE_KEY_PREFIX_H
#define ORLOP_BASE_KEY_PREFIX_H

#include "base/bytes.h"

/* The prefix of `key` with up to `depth` segments after its first `from` bytes, each including its closing separator.
 * With an empty separator there are no segments. */
struct bytes key_prefix(struct bytes key, size_t from, unsigned depth, struct bytes separator);

#endif
