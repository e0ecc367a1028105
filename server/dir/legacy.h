/* legacy -- settles an operation that 0.3.0 or an earlier release was killed in, by the protocols of those releases.
 *
 *   orlop.part/member          an import in place, which exchanged the two members and then renamed etcd's
 *   member/orlop.aside-N       --auto-join had begun to move the member to member.aside-N
 *   auto-restore/installing    --auto-restore had moved a database into member/kv, and wrote the WAL last
 *   orloputl.part/member       a restore had begun to move its WAL into the --wal-dir, the incarnation first
 *
 * It runs before replace_recover(), which may have to finish the work. */
#ifndef ORLOP_SERVER_DIR_LEGACY_H
#define ORLOP_SERVER_DIR_LEGACY_H

#include "storage/disk/disk.h"

enum { LEGACY_SET_ASIDE_MAX = 3 };

/* The disk's root is the data directory, which is locked. `wal` is as dir_state.wal. */
MUST_CHECK err_t legacy_settle(struct disk *d, const char *wal);

#endif
