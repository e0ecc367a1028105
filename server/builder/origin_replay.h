/* origin_replay -- rebuilds the first state of a restored history that has no base backup (server/backup/baseless.h), by
 * repeating the restore that began it.
 *
 * No note says which users and leases that restore chose. But they are mixed into the history's cluster ID
 * (backup_member.h), so each possible choice is tried, and only one that gives this ID is taken. */
#ifndef ORLOP_SERVER_BUILDER_ORIGIN_REPLAY_H
#define ORLOP_SERVER_BUILDER_ORIGIN_REPLAY_H

#include "server/builder/backup_member.h"

struct origin_replay {
    struct task *task;
    struct backup_target *target;
    const struct backup_catalog *catalog;
    const char *token; /* the --initial-cluster-token of those restores */
    struct new_member *member;
};

/* For the history that `goal` names. backup_job_fill_member() then continues the member's database with its log. */
err_t origin_replay_run(const struct origin_replay *o, const struct backup_goal *goal);

#endif
