/* origin_replay -- rebuilds the first state of a restored history (server/backup/origin.h), by repeating the restore that
 * began it.
 *
 * No note says which users and leases that restore chose. But they are mixed into the history's cluster ID
 * (backup_member.h), so each possible choice is tried, and only one that gives this ID is taken. The ID also depends on
 * those of the founders, which they have published in the log. */
#ifndef ORLOP_SERVER_BUILDER_ORIGIN_REPLAY_H
#define ORLOP_SERVER_BUILDER_ORIGIN_REPLAY_H

#include "server/builder/backup_member.h"

/* For a job whose route begins at its origin. It leaves the database in `dir`, where the route's logs continue it. */
err_t origin_replay_run(struct task *task, const struct backup_job *j, struct disk *disk, const char *dir);

#endif
