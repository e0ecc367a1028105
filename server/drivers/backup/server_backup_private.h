/* What server_backup.c (the log upload, reports and the life cycle) shares with server_backup_jobs.c (maintenance).
 *
 * While a pool thread runs a step or a job, it owns that struct. Everything else belongs to the main loop. */
#ifndef ORLOP_SERVER_DRIVERS_BACKUP_SERVER_BACKUP_PRIVATE_H
#define ORLOP_SERVER_DRIVERS_BACKUP_SERVER_BACKUP_PRIVATE_H

#include "server/backup/bucket.h"
#include "server/backup/choice.h"
#include "server/backup/copy.h"
#include "server/backup/descent.h"
#include "server/backup/gap.h"
#include "server/backup/health.h"
#include "server/backup/memory.h"
#include "server/backup/notes.h"
#include "server/backup/space.h"
#include "server/backup/writer.h"
#include "server/drivers/backup/backup_settings.h"
#include "server/drivers/backup/server_backup.h"

struct log_step {
    struct server_backup *backup;
    struct backup_target *target;
    struct backup_step step;
    uint64_t silent_ms; /* when it counts as hanging; 0: no step is running */
    err_t err;
    struct backup_catalog catalog; /* only while the step runs: the main loop gets the results below */
    bool listed_copy;              /* LOOK, CHECK: the listing showed a base backup */
    struct backup_tips tips;       /* LOOK */
    struct backup_object newest;   /* LOOK: the last log of the last writer */
    bool has_doubt;                /* LOOK: backup_notes_have_doubt() */
    struct backup_excerpt excerpt; /* CHECK */
    uint64_t verified_unix_ms;     /* CHECK: backup_notes_verified_unix_ms(), or 0 if there is a doubt */
    uint64_t other_logs;           /* CHECK: as in struct server_backup */
    struct backup_event choice;    /* CHECK: with a `detail` if the choice of a restore is to be tested */
    char choice_report[768];
    struct backup_other_leaf rival;                 /* found with that test*/
    char gap[BACKUP_GAP_TEXT_BYTES], outlived[700]; /* found with that test; "": none */
    struct backup_manifests manifests;              /* for the size of outlived histories */
    uint64_t oldest_unix_ms;                        /* as in struct server_backup, when the step began */
    bool was_used;                                  /* this member has seen its cluster's backup in the target */
    uint64_t put_bytes;                             /* PUT */
    struct buf storage;                             /* READ */
    struct raft_log_entry *entries;
    size_t count;
    struct backup_identity identity; /* IDENTIFY */
    struct buf members;
    struct kv_view *view;
};

struct maintenance_job {
    struct backup_target *target;
    struct backup_job_plan plan; /* BACKUP_JOB_NONE: none is running */
    err_t err, verify_err, retention_err;
    char report[512], verify_report[512];
    struct backup_copy copy;
    struct kv_manifest uploaded; /* of the last base backup, unless that failed */
    struct kv_manifest blocked;  /* or else, if it was made */
    uint64_t blocked_ms;         /* since when the target can be listed, but takes no base backup; 0: it does */
    uint64_t number, frozen_ms;
    struct kv_view *view;        /* what a test restore is compared with */
    uint64_t paused_bytes;       /* how much a test restore had read at its last pause */
    uint64_t resumed_ns;         /* after its last pause */
    _Atomic uint64_t left_bytes; /* of the base backup; the main loop reads it */
    _Atomic err_t permit;        /* backup_writer_copy_permit(); the main loop writes it */
    struct backup_garbage garbage;
    uint64_t lost_unix_ms, oldest_unix_ms; /* as the last retention found them */
    uint64_t sample_cursor;
    unsigned halvings; /* of the retention, as in struct backup_space */
};

struct state_files {
    struct backup_alarms alarms; /* saved, or being saved */
    uint64_t alarms_version, saved_version;
    struct backup_memory memory; /* saved, or being saved */
    enum { FILES_IDLE, FILES_SAVING_ALARMS, FILES_SAVING_MEMORY } state;
    err_t err;
};

struct local_space {
    struct backup_target *target; /* NULL: the backup is not local */
    struct backup_space_facts facts;
    struct backup_space state;
    uint64_t measure_ms; /* UINT64_MAX: a pool thread has `target` and `facts` */
    uint64_t list_ms;    /* when the backup's files are added up next */
    bool may_write;      /* false until the first measurement */
};

struct server_backup {
    const struct config *config;
    struct runtime *runtime;
    struct logger *logger;
    struct node *node;
    struct server_store *store;
    struct peers *peers;
    void (*put_back)(void *ctx);
    void *ctx;
    struct backup_settings *settings;
    struct backup_settings *next; /* NULL: no change is under way */
    uint64_t change_ms;           /* when the upload with the old settings is given up */
    uint64_t reopen_ms;           /* 0: the targets are open */
    struct backup_bucket *bucket; /* NULL: the target is a directory */
    uint64_t renew_ms;            /* as in struct backup_copy */
    struct backup_owner owner;
    struct runtime_timer *timer;
    atomic_bool stop; /* of the work on other threads: for good, or until `next` is in effect */
    /* A stop:   RUNNING -> STOPPING -> FINISHING -> FINISHED
     * An exit:  RUNNING -> FLUSHING -> DRAINING -> PAUSED, or FINISHED if the upload has failed.
     * Either may follow while it is PAUSED. */
    enum {
        BACKUP_RUNNING,
        BACKUP_STOPPING,
        BACKUP_FLUSHING,
        BACKUP_DRAINING,
        BACKUP_PAUSED,
        BACKUP_FINISHING,
        BACKUP_FINISHED
    } life;
    struct {
        void (*done)(void *ctx);
        void *ctx;
        uint64_t deadline_ms, failures; /* `failures`: stats.failures at its start */
        uint64_t applied;               /* at its start */
        bool is_complete;
        bool confirms; /* as in struct backup_facts */
    } finish;
    struct {
        void (*done)(void *ctx); /* NULL: no snapshot waits */
        void *ctx;
        uint64_t deadline_ms, failures;
        bool is_needless; /* the target has all committed entries */
    } save;

    struct backup_writer *writer;
    struct backup_health health;
    struct backup_alarms alarms;
    struct backup_memory memory;
    struct server_backup_stats stats;
    uint64_t data_volume, data_device, target_device;
    uint64_t started_ms;
    uint64_t asked_ms;       /* when the leader was asked for its report; 0: no request is under way */
    uint64_t other_logs;     /* a digest of the other writers' logs at the last test */
    uint64_t choice_ms;      /* when the choice of a restore is tested next */
    uint64_t oldest_unix_ms; /* as in struct backup_retention */

    struct log_step log, aside; /* the writer's two sequences of steps */
    struct maintenance_job job;
    struct state_files files;
    struct local_space space;
};

void server_backup_note(struct server_backup *b, struct backup_event e);
/* After a listing that found the target on this device. `writer`: its backup was seen there; 0: none was. */
void server_backup_saw_target(struct server_backup *b, const struct backup_target *t, uint64_t writer);
void server_backup_forget_alarms(struct server_backup *b, const struct backup_alarms *noted);
void server_backup_turn(void *ctx);

/* server_backup_space.c */
void server_backup_measure_space(struct server_backup *b, const struct backup_facts *f); /* if that is due */
void server_backup_report_space(const struct server_backup *b, struct server_backup_stats *out);

/* Starts the maintenance job that is due, if none runs. */
void server_backup_start_job(struct server_backup *b, struct backup_situation situation);

#endif
