/* backup_room -- keeps a replay from taking the reserve of its disk.
 *
 * The size of a log says little about the space that its replay needs: tables are compressed, and compactions remove
 * most of what was written. So the free space is measured after each segment. */
#ifndef ORLOP_SERVER_BACKUP_ROOM_H
#define ORLOP_SERVER_BACKUP_ROOM_H

#include "server/backup/restore.h"

/* ERR_NO_SPACE: less than r->reserve_bytes is free, although the tables have returned their garbage. If the replay goes on,
 * there must also be room for another segment like the last. May block. */
MUST_CHECK err_t backup_room_check(const struct backup_restore *r, bool goes_on);

#endif
