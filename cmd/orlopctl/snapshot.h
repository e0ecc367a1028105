/* snapshot -- the newest state of the source that --snapshot names (admin/managed/data_source.h), in key order.
 *
 * orloputl verifies the source and makes an index of it (proto/snapshot_index.h). Values are read from a file on demand,
 * so memory use is constant. Every function ends the program on an error. */
#ifndef ORLOP_CMD_ORLOPCTL_SNAPSHOT_H
#define ORLOP_CMD_ORLOPCTL_SNAPSHOT_H

#include "cmd/orlopctl/key_range.h"

struct snapshot;

struct snapshot_part {      /* zeroed: everything. The rest is left out, which saves space in $TMPDIR */
    struct key_range range; /* borrowed */
    bool omits_values;      /* a value then has its length, but no data */
};

/* Whether the command has --snapshot. `needs_server` are the flags that it then refuses; they end with NULL. */
bool snapshot_is_given(const struct line *l, const char *const *needs_server);
struct snapshot *snapshot_open(struct ctl *c, struct snapshot_part part);
void snapshot_close(struct snapshot *s);
int64_t snapshot_revision(const struct snapshot *s);
bool snapshot_is_short(const struct snapshot *s);    /* a warning has said that later writes are left out */
const char *snapshot_noun(const struct snapshot *s); /* "snapshot", or "data in" */

void snapshot_rewind(struct snapshot *s);
/* Moves to the next key, which is borrowed until the next move. False: there is none. */
bool snapshot_next(struct snapshot *s, struct bytes *key);
/* That key with its value, borrowed likewise. */
const struct orlop_kv *snapshot_get(struct snapshot *s);
int64_t snapshot_lease(const struct snapshot *s);     /* of that key; 0: none */
int64_t snapshot_lease_ttl(const struct snapshot *s); /* of that key, as it was granted; 0: unknown */

#endif
