/* start_private -- what outlasts the runs of a member, and the phases that use it. On error they set `why`. */
#ifndef ORLOP_SERVER_START_START_PRIVATE_H
#define ORLOP_SERVER_START_START_PRIVATE_H

#include <pthread.h>
#include <stdatomic.h>

#include "admin/conditions/condition.h"
#include "server/dir/boot_record.h"
#include "server/drivers/peers/join_link.h"
#include "server/drivers/peers/server_recover.h"
#include "server/drivers/server_boot.h"
#include "server/drivers/server_ports.h"
#include "server/metrics/snapshot_stats.h"
#include "server/start/next_step.h"
#include "server/start/start.h"

struct endpoints; /* server/pages/endpoints.h */

enum { START_TICK_MS = 50 }; /* a phase that waits looks at `stop` this often */

struct start {
    struct start_options o;
    const struct config *config;
    struct logger *logger;
    char why[DIR_REPORT_MAX];
    err_t error;              /* start_error() */
    enum condition_id damage; /* if damaged files are the cause of `why` */
    char damage_reason[DIR_REPORT_MAX];
    struct installation installation;
    int activity; /* see activity_publish() */

    /* from prepare */
    struct data_dir *dir;
    struct server_tls tls;
    struct server_ports ports;
    struct auto_join auto_join;
    struct snapshot_stats snapshots;
    bool watches_boots; /* only a member of `init --k3s` does */
    struct boot_record boot;
    bool has_clock_stepped;
    bool may_be_reverted; /* the machine was booted or its clock stepped, and the revision has not been raised since */

    /* from decide: the run borrows from both */
    struct arena memory;
    struct joiner *joiner;

    /* from the earlier runs */
    struct earlier_runs runs;
    uint64_t member_id, cluster_id;
    struct recover_attempt recover;
    struct dropped_locks dropped_locks;

    struct {
        uint64_t since_ms; /* of a passing error other than for space, across runs; 0: there is none */
        err_t given_up;    /* the one for which `stop` was set */
        bool has_paused;   /* since the last run */
        struct log_limit log;
    } shortage;

    atomic_int stop;      /* start_stop() was called; of this type for task_progress() */
    pthread_mutex_t lock; /* of `running` */
    struct server *running;
};

MUST_CHECK err_t start_prepare(struct start *m);
/* ERR_STOPPED: see `stop`. */
MUST_CHECK err_t start_decide(struct start *m, struct server_store *out);
/* `o` says whether to form, join or force a cluster. */
MUST_CHECK err_t start_open_store(struct start *m, struct boot_options o, struct server_store *out);
/* With --auto-join: responds to probes and to other members until m->joiner has an outcome. If that is a restored
 * cluster, the data directory then holds it. ERR_STOPPED as above. */
MUST_CHECK err_t start_wait(struct start *m, struct join_identity self);
/* The boot or the run has failed with `cause`, as `why` says. OK: the member was rebuilt. Otherwise that error stays. */
MUST_CHECK err_t start_heal_damaged(struct start *m, err_t cause, bool distrusts_database);
/* The boot or the heal has failed for good with `cause`. Sets `damage` if that may be the reason. */
void start_note_damage(struct start *m, err_t cause, bool is_alone);
void start_note_damaged_directory(struct start *m, bool is_alone); /* likewise, after dir_decide() has refused it */
/* Appends the claim of a damaged member (admin/recovery/survivor.h), or nothing if its files cannot be read. */
void start_claim(struct start *m, struct buf *out);
/* Compares a booted member with its backup, and boots it again if that changes it. On error `store` is closed. */
MUST_CHECK err_t start_heal_behind(struct start *m, struct server_store *store);
/* After SERVER_PUT_BACK: raises the revision above all that the backup shows. */
MUST_CHECK err_t start_heal_put_back(struct start *m);
/* If `may_be_reverted`: boots the member again, and raises its revision if it is the only one. On error `store` is closed. */
MUST_CHECK err_t start_heal_reverted(struct start *m, struct server_store *store);

/* Listens on the client ports while no member serves them. */
MUST_CHECK err_t start_serve_probes(struct start *m, struct runtime *r, struct endpoints *e, char *report, size_t size);

/* local_backup.c */
void start_describe_local_backup(struct start *m, struct buf *out); /* see admin/recovery/survivor.h */

/* machine_boot.c */
void start_read_boot(struct start *m);       /* may set `may_be_reverted` */
void start_note_clock_step(struct start *m); /* likewise */
bool start_clock_has_stepped(void *start);   /* see struct server_options */
void start_record_boot(struct start *m);

/* shortage.c */
void start_note_shortage(void *start, err_t cause); /* see struct server_options */
void start_pause(struct start *m, err_t cause);     /* before the next attempt; `why` says what has failed */
void start_end_pauses(struct start *m);             /* before a run */

void start_set_stoppable(struct start *m, bool stoppable);
/* Publishes what it does while no port responds; CONDITION_NONE: they do again. */
void start_set_busy(struct start *m, const struct condition *c);
void start_end_activity(struct start *m);
void start_add_advice(struct start *m); /* to `why`, once the member gives up */
void start_note_failure(const struct start *m);

#endif
