/* backup_member -- turns one point of a continuous backup into a database, or into a member of a new cluster.
 *
 * The point is mixed into the cluster ID, and so is what the newest state changes in it (access_choice.h). So members that
 * were restored to different states refuse each other, and they refuse the members of the old cluster. */
#ifndef ORLOP_SERVER_BUILDER_BACKUP_MEMBER_H
#define ORLOP_SERVER_BUILDER_BACKUP_MEMBER_H

#include "server/backup/restore.h"
#include "server/builder/access_choice.h"
#include "server/builder/new_member.h"
#include "server/config/config.h"

#define BACKUP_BUMP_AUTO INT64_MIN

struct backup_job {
    struct backup_target *target;
    struct backup_goal goal;
    struct backup_route route;
    uint64_t highest;            /* revision of any cluster in the target */
    bool is_behind_clock;        /* that revision, at the target's newest time */
    size_t cluster_count;        /* in the target */
    const char *token;           /* NULL, or a guess at that of earlier restores (founders.h) */
    int64_t bump;                /* of a member; BACKUP_BUMP_AUTO is replaced by backup_job_bump() */
    struct restore_flags flags;  /* of a member */
    struct access_choice choice; /* of a member or a file; the caller releases its access */
    enum backup_newer {          /* what later states in the backup give to `choice` (backup_access.h) */
                        BACKUP_NEWER_NOTHING,
                        BACKUP_NEWER_LEASES,
                        BACKUP_NEWER_ACCESS
    } newer;
    uint64_t founding;                      /* with that: as in struct backup_catalog */
    const struct backup_catalog *newer_in;  /* with that: the part of the backup to search; NULL: all */
    const struct config *listed;            /* NULL, or the flags to compare the old voters with */
    const struct backup_observer *observer; /* may be NULL */
    uint64_t reserve_bytes;                 /* as in struct backup_restore */
    bool is_scratch;                        /* the database is removed afterwards, so its close writes nothing */

    /* out */
    char unlisted_voter[256];           /* its name and peer URL: see backup_owner_unlisted_voter(); "": none */
    bool copy_damaged, log_damaged;     /* with ERR_CORRUPT */
    const struct backup_object *unread; /* as in struct backup_restore */
    int64_t revision;                   /* before the bump */
    uint64_t index, unix_ms;            /* of the last entry */
    uint64_t member_id, cluster_id;     /* of a member */
    uint64_t dropped_keys;
};

/* Sets `highest` and the two fields after it. */
void backup_job_survey(struct backup_job *j, const struct backup_catalog *c);
/* A multiple of 1,000,000,000 that takes the restored revision well past `highest`. */
int64_t backup_job_bump(const struct backup_job *j);
/* Restores the point into `dir`, calls `use`, and closes the database. */
MUST_CHECK err_t backup_job_restore(struct task *task, struct backup_job *j, struct disk *disk, const char *dir,
                                    err_t (*use)(void *ctx, const struct backup_restore *r), void *ctx);
/* Writes a snapshot file at `path`. The new or empty directory `scratch` holds the database meanwhile, and is removed. */
MUST_CHECK err_t backup_job_write_file(struct task *task, struct backup_job *j, const char *scratch, const char *path);
/* Fills `m`, which is then ready for new_member_commit(). `config` gives the name, the members and the token. */
MUST_CHECK err_t backup_job_fill_member(struct task *task, struct backup_job *j, const struct config *config,
                                        struct new_member *m);
/* Two of its steps, once the job has run and chosen its access. `id` is the one that the members and the token alone give. */
uint64_t backup_job_cluster_id(const struct backup_job *j, uint64_t id);
err_t backup_job_write_first_state(struct task *task, struct backup_job *j, const struct backup_restore *r,
                                   const struct bootstrap *b);
/* The identity of that member, once the job has run. */
MUST_CHECK err_t backup_job_name_cluster(struct task *task, const struct backup_job *j, const struct config *config,
                                         struct arena *arena, struct bootstrap *out);

#endif
