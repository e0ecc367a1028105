/* backup_space -- keeps a backup on the member's own disk from filling it. A step function.
 *
 * A reserve is left for the member and the host. The backup may take half of the remaining space. Beyond that, its
 * retention shrinks, with a base backup for each step, because only a base backup deletes old files. Without the reserve
 * it writes nothing. */
#ifndef ORLOP_SERVER_BACKUP_SPACE_H
#define ORLOP_SERVER_BACKUP_SPACE_H

#include <stdbool.h>
#include <stdint.h>

struct backup_space {  /* zeroed: there is enough */
    unsigned halvings; /* of --backup-retention */
    uint64_t next_change_ms;
    bool is_paused;
    bool wants_base; /* the caller clears it when one starts */
};

struct backup_space_facts {
    uint64_t now_ms, retention_ms;
    uint64_t disk_bytes, free_bytes, backup_bytes, db_bytes;
};

void backup_space_step(struct backup_space *s, const struct backup_space_facts *f);

#endif
