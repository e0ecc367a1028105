/* backup -- what the commands on continuous backups share. */
#ifndef ORLOP_CMD_ORLOPUTL_BACKUP_H
#define ORLOP_CMD_ORLOPUTL_BACKUP_H

#include "cmd/orloputl/utl.h"
#include "server/backup/choice.h"
#include "server/builder/backup_member.h"

/* The time in the value of this flag; 0: it is NULL. */
MUST_CHECK err_t utl_backup_time_flag(struct utl *u, const char *flag, const char *text, uint64_t *unix_ms);
/* Without --target, sets u->backup and the S3 variables of this host's managed cluster, if it has one. */
MUST_CHECK err_t utl_backup_take_host(struct utl *u);
/* Of u->backup. */
MUST_CHECK err_t utl_backup_open(struct utl *u, struct backup_target **out);
void utl_backup_close(struct backup_target *t); /* also after a failed open */
MUST_CHECK err_t utl_backup_catalog(struct utl *u, struct backup_target *t, struct backup_catalog *out);
/* The same, or that of the noncurrent versions if a bucket has no base backup any more. */
MUST_CHECK err_t utl_backup_catalog_or_deleted(struct utl *u, struct backup_target *t, struct backup_catalog *c);
/* Warns if a restore without flags would refuse, or would pass over a deleted backup. */
void utl_backup_explain_choice(struct utl *u, struct backup_target *t, const struct backup_catalog *c);
MUST_CHECK err_t utl_backup_cluster(struct utl *u, uint64_t *out); /* of --cluster, which was given */
/* Whether the object at `index` ends a history that has writes but no range. `text` then says so. */
bool utl_backup_lacks_base(const struct backup_catalog *c, const struct backup_ranges *all, size_t index, char *text,
                           size_t size);
MUST_CHECK err_t utl_backup_goal(struct utl *u, const Orloputl__Moment *m, struct backup_goal *out);

typedef err_t utl_backup_work(struct utl *u, struct backup_job *j, void *ctx);
/* Sets the route to j->goal in the open j->target, unless the job has one. */
err_t utl_backup_find_route(struct utl *u, struct backup_job *j);
err_t utl_backup_on_route(struct utl *u, struct backup_job *j, utl_backup_work *work, void *ctx); /* as below */
/* Opens the target, and calls `work` with the route to the point that the flags name; again with an older base backup
 * if it finds one corrupt. `what` is shown with the progress. */
MUST_CHECK err_t utl_backup_at_point(struct utl *u, struct backup_job *j, const char *what, utl_backup_work *work,
                                     void *ctx);

#endif
