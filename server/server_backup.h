/* server_backup -- a member's part in the continuous backup (server/backup/).
 *
 * Every member with --backup-target has one; it works while the member leads. Two lines of work run
 * beside each other, each one step at a time, on the runtime's pool threads: the log, every two
 * seconds, as backup_writer says; and full copies, each followed by what retention removes and, now
 * and then, a trial: the backup is restored aside and its hash compared with the member's own.
 * Nothing of it is ever waited for.
 *
 * Followers ask the leader for the health of the backup every second (POST /orlop/backup on the peer
 * port), so every member reports it and the next leader starts from it. The age is sent as a
 * duration: it depends on no wall clock, and keeps growing when no leader responds. A follower also
 * checks that its own target shows what the leader writes, and that its keys fit (server/backup/key_usage.h).
 *
 * With --auto-restore, the backup also counts as failing while that would refuse to restore this cluster.
 *
 * After a failed trial or a CORRUPT alarm the backup is in doubt: it counts as failing, nothing old is
 * removed, and every full copy uploads all files and is tried, until a trial succeeds. The target
 * holds a note of that (server/backup/notes.h), which the next leader reads. */
#ifndef ORLOP_SERVER_SERVER_BACKUP_H
#define ORLOP_SERVER_SERVER_BACKUP_H

#include "server/net/loop/runtime.h"
#include "server/peers/peers.h"
#include "server/server_boot.h"

struct server_backup;

/* *out NULL: the configuration wants none. ERR_CONFIG: `report` says what is wrong with the target. */
MUST_CHECK err_t server_backup_open(const struct config *config, struct runtime *runtime, struct logger *logger,
                                    char *report, size_t report_size, struct server_backup **out);
/* All of these take NULL. */
void server_backup_start(struct server_backup *b, struct node *node, struct server_store *store, struct peers *peers);
/* before the runtime goes, which waits for what runs: not long */
void server_backup_stop(struct server_backup *b);
void server_backup_free(struct server_backup *b); /* after the node, before the store */

struct server_backup_stats {
    enum { BACKUP_AGE_KNOWN, BACKUP_AGE_PENDING, BACKUP_AGE_MISSING /* unknown for over a minute */ } age;
    uint64_t age_seconds; /* if it is known */
    bool failing;         /* the target cannot be used, or what it holds cannot be restored */
    uint64_t copies, failures, put_bytes;
    uint64_t verified_unix_s; /* 0: not yet */
};
void server_backup_stats(const struct server_backup *b, struct server_backup_stats *out);
/* The body of the response to a follower. False: this member makes no backup now. Takes NULL. */
bool server_backup_health(const struct server_backup *b, struct buf *out);

#endif
