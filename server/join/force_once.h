/* force_once -- limits --force-new-cluster under --auto-join, where other members join without an operator.
 *
 * Invariants:
 *   1. A member with the flag never joins a cluster, so it cannot force a second one from data that it has received.
 *   2. The flag acts once. A second time it would leave the members that have joined since as a cluster of their own.
 *      The empty file member/orlop.forced records the first time, until a start without the flag. A restore writes
 *      it too, because the flag may be left over from an earlier recovery. */
#ifndef ORLOP_SERVER_JOIN_FORCE_ONCE_H
#define ORLOP_SERVER_JOIN_FORCE_ONCE_H

#include "server/node/boot.h"

/* Before boot_open(), for every member: clears o->force_new_cluster if it has acted. ERR_CONFIG: it must not start. */
MUST_CHECK err_t force_once_check(struct boot_options *o, bool auto_join, bool fresh, char *report, size_t size);
/* After a forced boot_open() with --auto-join, before any member can join; and for the directory of a new cluster. */
MUST_CHECK err_t force_once_record(struct disk *disk);

#endif
