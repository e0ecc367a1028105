/* backup_fork -- finds the writers that went on after another writer had continued their log.
 *
 *   P ────────●────────►      C runs on a copy of P's disk, and continues P's log, as a new leader would.
 *             └─ C ──►
 *
 * A deposed leader may upload past that point too, but only entries that its successor also has. So where the names
 * suggest that P outlived the start of C, P's last anchor is compared with C's entry of that index. Unless they are
 * equal, P ends a history of its own. */
#ifndef ORLOP_SERVER_BACKUP_FORK_H
#define ORLOP_SERVER_BACKUP_FORK_H

#include "server/backup/catalog.h"

/* Sets `is_forked` of their objects. Blocks: it reads one log segment for each such writer. */
void backup_forks_mark(struct backup_target *t, struct backup_catalog *c);

#endif
