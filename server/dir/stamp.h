/* stamp -- detects a copy that was unpacked over a member, instead of into an empty directory.
 *
 * Such a copy replaces the files that have the same names, and leaves the others, such as newer WAL segments. So one empty
 * file, the stamp, gets a new name at every start and clean stop, and a file with a fixed name holds that name:
 *
 *   member/orlop.starts-stamp-1-INCARNATION-TIME   format 1; 16 hexadecimal digits each; TIME only grows
 *   member/orlop.starts-stamp
 *
 * A copy adds its own stamp, and replaces the fixed file. The member is mixed if a stamp has another incarnation, or if
 * there are several and the fixed file does not name the newest. A newer copy over an older one is no mixture, because it
 * replaces all that counts. Nothing needs a sync, because a crash leaves one stamp. Older releases ignore these files.
 *
 * In both functions, the disk's root is the data directory. */
#ifndef ORLOP_SERVER_DIR_STAMP_H
#define ORLOP_SERVER_DIR_STAMP_H

#include "storage/disk/disk.h"

#define STAMP_FOREIGN "a restore or another member" /* as the mixture */

/* A failure, as on a full disk, only lets a later mixture pass. */
void stamp_renew(struct disk *d, uint64_t incarnation);
/* `*mixture` says what was copied over the member, for a message; NULL: nothing. */
MUST_CHECK err_t stamp_check(struct disk *d, uint64_t incarnation, const char **mixture);

#endif
