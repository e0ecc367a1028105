/* server_backup -- runs a member's part of the continuous backup (server/backup/).
 *
 * It drives two step functions, and runs their blocking work on other threads: the log upload (writer.h), and beside it
 * the maintenance jobs (health.h). Only the leader writes. No request waits for the backup.
 *
 * Followers ask for the leader's report every second (POST /orlop/backup on the peer port), so every member can give the
 * age and the reason for a failure, and the next leader starts from them. The age is sent as a duration: it depends on
 * no wall clock, and keeps growing when no leader responds. The report also says how far the log is uploaded, and every
 * member keeps the rest in its WAL. */
#ifndef ORLOP_SERVER_DRIVERS_BACKUP_SERVER_BACKUP_H
#define ORLOP_SERVER_DRIVERS_BACKUP_SERVER_BACKUP_H

#include "admin/conditions/condition.h"
#include "server/drivers/server_boot.h"
#include "server/net/loop/runtime.h"
#include "server/peers/peers.h"

struct server_backup;
struct shared_state;

/* *out NULL: the configuration wants none. ERR_CONFIG: `report` says what is wrong with the target. On a managed
 * member that only fails the backup. */
MUST_CHECK err_t server_backup_open(const struct config *config, struct runtime *runtime, struct logger *logger,
                                    char *report, size_t report_size, struct server_backup **out);
/* All of these take NULL. `put_back` is called when the target shows that this member was put back to a snapshot, with
 * its memory (server/backup/future.h). */
void server_backup_start(struct server_backup *b, struct node *node, struct server_store *store, struct peers *peers,
                         void (*put_back)(void *ctx), void *ctx);
/* Takes the target, credentials, keys, delay and retention of a managed cluster. The old target first gets the rest of the log, for
 * five seconds at most. Returns whether these settings are in effect already. */
bool server_backup_reconfigure(struct server_backup *b, const struct shared_state *shared);
/* Before a snapshot replaces the database and the WAL: a local backup gets the committed entries that it lacks, because
 * they may exist nowhere else if the other members were reverted. Then it calls `done`, also after a failure, but not
 * after server_backup_stop(). One call at a time. */
void server_backup_save_log(struct server_backup *b, void (*done)(void *ctx), void *ctx);
/* A clean stop begins. From now on the member completes its upload even if it hands over the leadership. */
void server_backup_will_stop(struct server_backup *b);
/* When no more writes are acknowledged: uploads the rest, for five seconds at most, and then calls `done`. Without
 * server_backup_will_stop(), as before a restart in the same process, it calls `done` at once. `confirms`: it also
 * checks that the target was not emptied or unmounted meanwhile. */
void server_backup_finish(struct server_backup *b, bool confirms, void (*done)(void *ctx), void *ctx);
/* Why a restore may lack writes of this member, if it stopped now; NULL: it has no backup, or server_backup_finish() has
 * uploaded everything. Borrowed until the next call of this module. */
const char *server_backup_shortfall(const struct server_backup *b);
/* Before the process exits: uploads what is applied, interrupts all other work, for whose threads exit() would wait,
 * and calls `done`. The backup then pauses until the next call, or until server_backup_finish(), which also
 * cancels one that is under way. */
void server_backup_flush(struct server_backup *b, uint64_t timeout_ms, void (*done)(void *ctx), void *ctx);
/* After the last upload: the WAL need keep only what the target may lack. */
void server_backup_release_wal(struct server_backup *b);
/* Before the runtime is freed. It interrupts the work on other threads. */
void server_backup_stop(struct server_backup *b);
void server_backup_free(struct server_backup *b); /* after the node, before the store */

struct server_backup_stats {
    enum { BACKUP_AGE_KNOWN, BACKUP_AGE_PENDING, BACKUP_AGE_MISSING /* unknown for over a minute */ } age;
    uint64_t age_seconds;       /* if it is known */
    bool failing;               /* the target cannot be used, or what it holds cannot be restored */
    struct condition condition; /* these two as in struct backup_verdict, and borrowed until the loop goes on */
    const char *kept;
    bool shares_disk; /* the target is a directory on the file system of the data directory */
    bool is_local;    /* --backup-local-dir */
    uint64_t delay_seconds, verify_seconds, copies, failures, put_bytes, base_left_bytes;
    uint64_t verified_unix_s; /* 0: not yet */
};
void server_backup_stats(const struct server_backup *b, struct server_backup_stats *out);
/* The body of the response to a follower. It is empty unless this member leads. False: it has no target. Takes NULL. */
bool server_backup_health(const struct server_backup *b, struct buf *out);

#endif
