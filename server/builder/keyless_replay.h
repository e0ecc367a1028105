/* keyless_replay -- finds the users of a later state in a backup, and what has become of a restored point's leases. It
 * stores no key, so it needs no room for what was written since that point.
 *
 *   the table `meta` of a base backup,  ──►  a scratch store  ──►  the log's entries, except those for keys
 *   or of the point itself                                         and for other leases
 *
 * The applier of every member applies them. It sees no key on any lease, so it would let each user revoke each lease. A
 * user's revocation therefore counts only if that user may write the keys that the lease has at the restored point. */
#ifndef ORLOP_SERVER_BUILDER_KEYLESS_REPLAY_H
#define ORLOP_SERVER_BUILDER_KEYLESS_REPLAY_H

#include "server/backup/route.h"
#include "server/builder/access.h"

struct keyless_replay {
    struct task *task;
    struct backup_target *target;
    struct kv_view *point;
    struct disk *disk;
    const char *scratch; /* a directory on that disk, which is created and removed */

    /* out */
    const char *obstacle; /* why the route was not read to its end, in the task's arena; NULL: it was */
};

/* A route without a base backup begins at the point. Whatever cannot be read ends it, and is no error. If that is the base
 * backup, *out stays as it is. The task's report says why on an error. */
err_t keyless_replay_run(struct keyless_replay *k, const struct backup_route *route, struct access *out);

#endif
