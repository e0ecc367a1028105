/* backup_alarms -- the CORRUPT alarms that a member has seen, until the target has a note of them (notes.h). Followers
 * keep them too, because the leader may be the member that is replaced. They are kept in a file, because the target may
 * be unavailable across a restart:
 *
 *   member/orlop.backup-alarms   format number 1, then { member, last } for each alarm; 64-bit big-endian words */
#ifndef ORLOP_SERVER_BACKUP_ALARMS_H
#define ORLOP_SERVER_BACKUP_ALARMS_H

#include "server/apply/applier.h"
#include "storage/disk/disk.h"

enum { BACKUP_ALARMS_MAX = 16 };

struct backup_alarms {
    struct backup_alarm {
        uint64_t member; /* 0: no quorum agrees on the data */
        uint64_t last;   /* the applied index when it was last seen active */
        bool active;
    } all[BACKUP_ALARMS_MAX];
    size_t count;
};

/* True: an alarm was raised or disarmed since the last call. */
bool backup_alarms_update(struct backup_alarms *a, const struct cluster_info *cluster, uint64_t applied);
/* Whether an active alarm casts doubt on this member's data. */
bool backup_alarms_accuse(const struct backup_alarms *a, uint64_t member);
/* Drops the alarms that were already disarmed in `noted`, which may be `a` itself. True: any were dropped. */
bool backup_alarms_forget(struct backup_alarms *a, const struct backup_alarms *noted);

/* Both block. `disk` is the data directory's. A missing file holds no alarms; loaded alarms count as disarmed. */
MUST_CHECK err_t backup_alarms_load(struct backup_alarms *a, struct disk *disk);
MUST_CHECK err_t backup_alarms_save(const struct backup_alarms *a, struct disk *disk);

#endif
