/* boot_record -- in which boot of the machine a member last started, and what its wall clock was then.
 *
 *   member/orlop.starts-boot   the boot's ID (base/os/boot_id.h), then `offset_ms` in 8 bytes, big-endian
 *
 * A new member has no record, and 0.13.0 wrote only the ID. `d` is the data directory's disk. */
#ifndef ORLOP_SERVER_DIR_BOOT_RECORD_H
#define ORLOP_SERVER_DIR_BOOT_RECORD_H

#include "base/os/boot_id.h"
#include "storage/disk/disk.h"

struct boot_record {
    char id[BOOT_ID_BYTES];
    int64_t offset_ms; /* Unix time minus uptime at the first start in that boot, or after its last step forward */
};

/* Whether the stored record is of another boot than `now`, or cannot be read. If it is of the same boot, its offset
 * replaces that of `now`. */
bool boot_record_differs(struct disk *d, struct boot_record *now);
/* Writes only a change. A power loss may undo that. */
err_t boot_record_save(struct disk *d, const struct boot_record *r);

#endif
