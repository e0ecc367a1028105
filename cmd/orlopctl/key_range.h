/* key_range -- a range of keys, for commands that select keys themselves, without a server. */
#ifndef ORLOP_CMD_ORLOPCTL_KEY_RANGE_H
#define ORLOP_CMD_ORLOPCTL_KEY_RANGE_H

#include "cmd/orlopctl/ctl.h"

struct key_range {
    struct bytes key, end; /* it excludes `end`; empty: it has no end */
};
struct key_range key_range_of_prefix(struct ctl *c, struct bytes prefix);
struct key_range key_range_of_line(struct ctl *c); /* of KEY [END], --prefix and --from-key */
bool key_range_contains(struct key_range r, struct bytes key);
const char *key_range_prefix(struct ctl *c, struct key_range r);     /* a prefix that all its keys have */
struct bytes key_range_after(struct arena *arena, struct bytes key); /* the next possible key */

#endif
