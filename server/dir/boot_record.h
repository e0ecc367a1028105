/* boot_record -- in which boot of the machine a member last started.
 *
 *   member/orlop.starts-boot   the boot's ID (base/os/boot_id.h)
 *
 * A new member has no record, and neither has one that only older releases have run. `d` is the data directory's disk. */
#ifndef ORLOP_SERVER_DIR_BOOT_RECORD_H
#define ORLOP_SERVER_DIR_BOOT_RECORD_H

#include "storage/disk/disk.h"

/* False without a record, and true if it cannot be read. */
bool boot_record_differs(struct disk *d, struct bytes boot_id);
/* Writes only a change. A power loss may undo that. */
MUST_CHECK err_t boot_record_save(struct disk *d, struct bytes boot_id);

#endif
