#include "server/start/auto_restore.h"

#include <inttypes.h>
#include <pthread.h>
#include <stdarg.h>

#include "base/mem.h"
#include "base/min.h"
#include "base/os/clock.h"
#include "base/os/thread.h"
#include "server/backup/choice.h"
#include "server/backup/deleted.h"
#include "server/backup/first_start.h"
#include "server/builder/backup_member.h"
#include "server/drivers/backup/backup_owner.h"
#include "server/drivers/backup/backup_settings.h"
#include "server/witness/store.h"

enum {
    TEXT_BYTES = JOIN_TEXT_MAX,
    ROUND_PAUSE_MS = 2000,
    NO_RESPONSE_MS = 30000, /* a longer round is reported, and goes on */
    CHECK_MS = 5000,        /* the same without --auto-restore */
    WATCH_MS = 5000,        /* a cluster that takes writes changes its backup twice in this time */
    RETRY_MS = 2000,        /* after a failed restore; it doubles, because each attempt may download everything */
    RETRY_MS_MAX = 60000,
};

#define WITH_IDENTITY                                                                                                  \
    ", adding --target, any --backup-key-file, and this member's --name, --initial-cluster, "                          \
    "--initial-cluster-token and --initial-advertise-peer-urls"

#define UNREADABLE                                                                                                     \
    "This member has no data, and starts no empty cluster until it knows that the cluster has had none. Make the "     \
    "place readable, create its directory if it is new, or correct "

struct point {
    uint64_t cluster, writer, last; /* the end of the chosen route */
    uint64_t highest, written_ms;   /* revision and time of any object in the target */
    uint64_t times;                 /* the sum over all objects: it changes with every write */
};

struct auto_restore {
    const struct config *config;
    struct data_dir *dir;
    struct logger *logger;
    atomic_bool stop;
    atomic_int stop_signal; /* the same, as task_progress() wants it */

    pthread_t thread;
    bool running;
    uint64_t due_ms; /* of the next round, or of the end of the running one */
    struct auto_restore_offer shown;

    /* The round's while it runs. */
    struct auto_restore_offer result;
    uint64_t retained_since_ms;
    struct point point;
    uint64_t point_since_ms;
    enum { WATCHING, ANNOUNCED, STAGED } phase;
    struct backup_job job; /* the results of what is staged, also once the point has moved on; zeroed: nothing */
    struct new_member staged;
    uint64_t retry_ms, retry_at_ms;
};

static const struct auto_restore_offer empty_cluster = {.state = OFFER_READY};

__attribute__((format(printf, 2, 3))) static void wait_for(struct auto_restore *a, const char *format, ...)
{
    va_list args;

    a->result.state = OFFER_NONE;
    va_start(args, format);
    vsnprintf(a->result.text, sizeof a->result.text, format, args);
    va_end(args);
}

static void wait_for_operator(struct auto_restore *a, const char *reason)
{
    wait_for(a,
             "--auto-restore cannot restore the newest point: %s. Correct that, or stop orlop and "
             "choose a point with `orloputl backup restore --data-dir DIR --history ID`" WITH_IDENTITY,
             reason);
}

static void wait_for_target(struct auto_restore *a, const char *reason)
{
    a->point = (struct point){0};
    if (a->config->auto_restore)
        wait_for(a, "--auto-restore cannot read the backup target: %s", reason);
    else
        wait_for(a, "cannot read the backup target: %s. " UNREADABLE "--backup-target", reason);
    a->result.state = OFFER_UNREADABLE;
}

/* --- a round ------------------------------------------------------------------------------------------------------- */

static void ignore_name(void *ctx, const char *name)
{
    (void)ctx, (void)name;
}

static err_t find_witness(struct auto_restore *a, char report[TEXT_BYTES], char first[BACKUP_NAME_MAX + 1])
{
    const struct config *c = a->config;
    const struct backup_access access = witness_store_access(c->witness, c->backup_s3_instance_role);
    struct backup_target *t;
    err_t err = backup_target_open(&access, &a->stop, report, TEXT_BYTES, &t);

    if (err != OK)
        return err;
    err = ERR_NOT_FOUND;
    for (size_t i = 0; err == ERR_NOT_FOUND && i < c->initial_advertise_peer_urls.count; i++)
        err = witness_store_find(t, c->initial_advertise_peer_urls.items[i], first);
    /* A missing directory, as below a share that is not mounted, is no empty one. Only a listing tells them apart. */
    if (err == ERR_NOT_FOUND && !backup_url_is_s3(c->witness) &&
        t->ops->list(t, "witness/address/", ignore_name, NULL) != OK)
        err = ERR_IO;
    snprintf(report, TEXT_BYTES, "%s", backup_target_why(t, err));
    backup_target_close(t);
    return err;
}

/* Deleting that record retires the witness, so the old servers cannot go on alone either. */
static void check_witness(struct auto_restore *a)
{
    char report[TEXT_BYTES], first[BACKUP_NAME_MAX + 1];
    const err_t err = *a->config->witness == '\0' ? ERR_NOT_FOUND : find_witness(a, report, first);

    if (err == OK) {
        wait_for(
            a,
            "the witness shows that a cluster has run at this peer URL, so no empty cluster is started. Check that "
            "the data disks are mounted. If the data is lost, restore a backup. To start empty, delete %s in %s",
            first, a->config->witness);
    } else if (err != ERR_NOT_FOUND) {
        wait_for(a, "cannot read the witness: %s. " UNREADABLE "--witness", report);
        a->result.state = OFFER_UNREADABLE;
    }
}

static void propose_empty(struct auto_restore *a, struct backup_target *t)
{
    bool allowed;
    const err_t err = backup_first_start_is_allowed(t, &allowed);

    if (err != OK)
        wait_for_target(a, backup_target_why(t, err));
    else if (!allowed)
        wait_for(a, "--auto-restore finds no backup in the target. If there should be one, check --backup-target and "
                    "its mount. If this cluster is new, run `orloputl backup init --target URL`");
    else
        a->result = empty_cluster;
    if (err == OK && allowed)
        check_witness(a);
}

static struct point point_of(const struct backup_catalog *c, const struct backup_job *j)
{
    struct point p = {
        .cluster = j->goal.cluster, .writer = j->goal.writer, .last = j->route.last, .highest = j->highest};

    for (size_t i = 0; i < c->count; i++) {
        p.times += c->objects[i].unix_ms;
        p.written_ms = c->objects[i].unix_ms > p.written_ms ? c->objects[i].unix_ms : p.written_ms;
    }
    return p;
}

/* The wall clock saves the long wait, but is not needed: a device without a battery starts in 1970. */
static bool is_silent(struct auto_restore *a, struct point now)
{
    const uint64_t now_ms = clock_monotonic_ms();

    if (memcmp(&now, &a->point, sizeof now) != 0) {
        a->point = now;
        a->point_since_ms = now_ms;
        a->phase = WATCHING;
        a->retry_ms = a->retry_at_ms = 0;
    }
    return now_ms - a->point_since_ms >=
           (clock_unix_ms() > now.written_ms + BACKUP_SILENCE_MS ? WATCH_MS : BACKUP_SILENCE_MS);
}

/* A corrupt base backup is replaced by an older one, if its log leads to the very same entry. */
static bool choose_older_copy(struct auto_restore *a, const struct backup_catalog *c, struct backup_job *j)
{
    const struct backup_owner owner = backup_owner_of(a->config);
    char unused[TEXT_BYTES];

    j->goal.copies_before = j->route.copy.last;
    backup_route_deinit(&j->route);
    return backup_choose(c, &owner, &j->goal, unused, sizeof unused, &j->route) == OK && j->route.last == a->point.last;
}

static err_t stage_once(struct auto_restore *a, struct task *task, struct backup_job *j)
{
    err_t err;

    new_member_deinit(&a->staged);
    err = new_member_begin_in(task, a->dir, "", data_dir_incarnation(a->dir), &a->staged);
    if (err == OK)
        err = backup_job_fill_member(task, j, a->config, &a->staged);
    if (err != OK)
        new_member_deinit(&a->staged);
    return err;
}

static void stage(struct auto_restore *a, const struct backup_catalog *c, struct backup_job *j)
{
    struct task task = {.logger = a->logger, .told = &a->stop_signal, .memory_bytes = a->config->cache_basis_bytes};
    err_t err;

    a->job = (struct backup_job){0};
    /* Several members must propose the same revision, and would read different times. */
    j->flags.leader_rises = a->config->initial_member_count > 1;
    j->flags.raise_unix_ms = j->flags.leader_rises ? 0 : clock_unix_ms();
    task_progress_begin(&task, "auto-restore: restoring the backup");
    while ((err = stage_once(a, &task, j)) == ERR_CORRUPT && j->copy_damaged && choose_older_copy(a, c, j))
        log_warn(a->logger, "auto-restore: trying an older base backup", F_STR("error", task.report));
    if (err == OK) {
        a->phase = STAGED;
        a->job = *j;
        a->job.target = NULL;
        a->job.route = (struct backup_route){0};
    } else {
        a->retry_ms = min_u64(a->retry_ms == 0 ? RETRY_MS : 2 * a->retry_ms, RETRY_MS_MAX);
        a->retry_at_ms = clock_monotonic_ms() + a->retry_ms;
        wait_for_operator(a, task.report[0] != '\0' ? task.report : err_text(err));
    }
    arena_deinit(&task.arena);
}

static void describe_staged(const struct auto_restore *a, char out[TEXT_BYTES])
{
    snprintf(out, TEXT_BYTES, "%" PRIx64 " %" PRIu64 " %" PRId64 " %" PRIx64, a->job.goal.writer, a->job.index,
             a->job.bump, a->job.cluster_id);
}

static void propose_point(struct auto_restore *a, const struct backup_catalog *c, struct backup_job *j)
{
    const bool silent = is_silent(a, point_of(c, j));
    char when[32];

    backup_time_text(silent ? j->route.unix_ms : a->point.written_ms, when);
    if (!silent) {
        a->phase = WATCHING;
        wait_for(a,
                 "--auto-restore waits until no cluster has written to the backup for %d s; the last write was at %s. "
                 "If that time advances, stop the cluster that still uses this target",
                 BACKUP_SILENCE_MS / 1000, when);
    } else if (a->phase == WATCHING) {
        a->phase = ANNOUNCED;
        wait_for(a, "--auto-restore is restoring revision %" PRIu64 ", as of %s", j->route.revision, when);
    } else if (a->phase == ANNOUNCED && clock_monotonic_ms() >= a->retry_at_ms) {
        stage(a, c, j);
    } else if (a->phase == STAGED && a->job.unlisted_voter[0] != '\0') {
        wait_for(
            a,
            "--auto-restore waits for the voter %s of the backed-up cluster, which --initial-cluster does not list and "
            "which may still have the data. Start it; if it is empty too, list it on all members. If it is gone "
            "for good, stop orlop and run `orloputl backup restore --data-dir "
            "DIR`" WITH_IDENTITY,
            a->job.unlisted_voter);
    } else if (a->phase == STAGED) {
        a->result.state = OFFER_READY;
        a->result.cluster_id = a->job.cluster_id;
        describe_staged(a, a->result.text);
    }
}

/* Only an empty point can be refused, so any other is checked once, just before it is staged. */
static err_t check_deleted(struct auto_restore *a, const struct backup_catalog *c, const struct backup_job *j,
                           char report[TEXT_BYTES])
{
    const bool stages = a->phase == ANNOUNCED && a->retry_ms == 0;
    err_t err;

    if (j->route.revision > 1 && !stages)
        return OK;
    err = backup_deleted_check(j->target, c, &j->route, a->retained_since_ms, report, TEXT_BYTES);
    if (err == OK && stages && report[0] != '\0')
        log_warn(a->logger, "auto-restore: passing over a backup that `orloputl backup restore` can read",
                 F_STR("reason", report));
    return err;
}

static void look_at(struct auto_restore *a, struct backup_target *t)
{
    const struct backup_owner owner = backup_owner_of(a->config);
    struct backup_job j = {.target = t, .bump = BACKUP_BUMP_AUTO, .listed = a->config};
    struct backup_catalog c;
    char report[TEXT_BYTES];
    err_t err = backup_catalog_read(t, 0, &c);

    if (err != OK) {
        wait_for_target(a, backup_target_why(t, err));
        return;
    }
    backup_job_survey(&j, &c);
    err = backup_choose(&c, &owner, &j.goal, report, sizeof report, &j.route);
    if (err == OK)
        err = check_deleted(a, &c, &j, report);
    if (err != OK)
        a->point = (struct point){0};
    if (err == OK)
        propose_point(a, &c, &j);
    else if (err == ERR_NOT_FOUND)
        propose_empty(a, t);
    else
        wait_for_operator(a, report);
    backup_route_deinit(&j.route);
    backup_catalog_deinit(&c);
}

static void check_backup(struct auto_restore *a)
{
    struct backup_own own;
    char report[TEXT_BYTES], when[32];
    const err_t err = backup_find_own(a->config, &a->stop, report, sizeof report, &own);

    if (err != OK && err != ERR_NOT_FOUND)
        wait_for_target(a, report);
    if (err != OK)
        return;
    backup_time_text(own.unix_ms, when);
    wait_for(a,
             "the backup target holds this cluster's data (revision %" PRIu64
             ", as of %s), so no empty cluster is started. %s%s%s"
             "If the data is lost, restore it with --auto-restore or `orloputl backup restore`. To start empty, use an "
             "empty --backup-%s",
             own.revision, when,
             own.unlisted_voter[0] == '\0' ? "Check that the data disks are mounted. " : "Its voter ",
             own.unlisted_voter,
             own.unlisted_voter[0] == '\0' ? "" : " is not in --initial-cluster, and may still run: list all members. ",
             *a->config->backup_target == '\0' ? "local-dir" : "target");
}

static void *check_round(void *ctx)
{
    struct auto_restore *a = ctx;

    a->result = empty_cluster;
    if (*a->config->backup_target != '\0')
        check_backup(a);
    if (a->result.state == OFFER_READY)
        check_witness(a);
    return NULL;
}

/* The key file is read again, so that a corrected one needs no restart. */
static void *run_round(void *ctx)
{
    struct auto_restore *a = ctx;
    struct backup_settings *settings = backup_settings_load(a->config);
    struct backup_target *t = NULL;
    char report[TEXT_BYTES];

    a->retained_since_ms = backup_retained_since_ms(settings);
    if (backup_settings_open(settings, &a->stop, report, sizeof report, &t) == OK)
        look_at(a, t);
    else
        wait_for_target(a, report);
    backup_target_close(t);
    backup_settings_free(settings);
    return NULL;
}

/* --- the main thread ----------------------------------------------------------------------------------------------- */

static const char *sources(const struct config *c)
{
    return *c->witness == '\0'         ? "the backup target"
           : *c->backup_target == '\0' ? "the witness"
                                       : "the backup target or the witness";
}

static void start_round(struct auto_restore *a, uint64_t now_ms)
{
    const bool may_take_long = a->phase == ANNOUNCED;
    const err_t err = thread_start(&a->thread, a->dir != NULL ? run_round : check_round, a);

    a->running = err == OK;
    a->due_ms =
        a->running && may_take_long ? UINT64_MAX : now_ms + (a->config->auto_restore ? NO_RESPONSE_MS : CHECK_MS);
    if (err != OK)
        a->shown = (struct auto_restore_offer){.state = OFFER_UNREADABLE,
                                               .text = "cannot start a thread for the backup target"};
}

static void stop_round(struct auto_restore *a)
{
    if (!a->running)
        return;
    atomic_store(&a->stop, true);
    atomic_store(&a->stop_signal, SIGTERM);
    pthread_join(a->thread, NULL);
    a->running = false;
}

const struct auto_restore_offer *auto_restore_poll(struct auto_restore *a, uint64_t now_ms)
{
    if (a == NULL)
        return &empty_cluster;
    if (a->running && pthread_tryjoin_np(a->thread, NULL) == 0) {
        a->running = false;
        a->shown = a->result;
        a->due_ms = now_ms + ROUND_PAUSE_MS;
    } else if (a->running && now_ms >= a->due_ms) {
        a->shown.state = OFFER_SLOW;
        snprintf(a->shown.text, sizeof a->shown.text,
                 "waiting for %s, which is slow or not responding: it may hold this cluster's data",
                 sources(a->config));
    } else if (now_ms >= a->due_ms) {
        start_round(a, now_ms);
    }
    return &a->shown;
}

static void log_restored(const struct auto_restore *a)
{
    char when[32];

    backup_time_text(a->job.unix_ms, when);
    log_warn(a->logger, "auto-restore: restored the cluster from its backup; later writes are lost",
             F_STR("as-of", when), F_INT("restored-revision", a->job.revision),
             F_INT("revision", a->job.revision + a->job.bump), F_ID("old-cluster-id", a->job.goal.cluster),
             F_ID("cluster-id", a->job.cluster_id));
}

err_t auto_restore_install(struct auto_restore *a, const struct joiner *j, char report[DIR_REPORT_MAX])
{
    struct task task = {.logger = a->logger};
    char staged[TEXT_BYTES];
    err_t err;

    stop_round(a);
    describe_staged(a, staged);
    if (a->job.cluster_id != 0 && bytes_eq(joiner_outcome(j)->proposal, bytes_str(staged)))
        err = joiner_record(j, a->staged.disk, DIR_PEERS_PATH, task.report, sizeof task.report);
    else
        err =
            task_fail(&task, ERR_EXISTS, "the backup changed while the members agreed on it; start this member again");
    if (err == OK)
        err = new_member_commit(&task, &a->staged);
    if (err == OK)
        log_restored(a);
    else
        snprintf(report, DIR_REPORT_MAX, "--auto-restore failed: %.990s", task.report);
    return err;
}

struct auto_restore *auto_restore_new(const struct config *config, struct data_dir *dir, struct logger *logger)
{
    struct auto_restore *a;

    if (*config->backup_target == '\0' && *config->witness == '\0')
        return NULL;
    a = mem_zalloc(sizeof *a);
    a->config = config;
    a->dir = dir;
    a->logger = logger;
    a->shown.state = OFFER_PENDING;
    snprintf(a->shown.text, sizeof a->shown.text, "reading %s", sources(config));
    return a;
}

void auto_restore_free(struct auto_restore *a)
{
    if (a == NULL)
        return;
    stop_round(a);
    new_member_deinit(&a->staged);
    mem_free(a);
}
