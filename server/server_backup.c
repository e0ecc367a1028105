#include "server/server_backup.h"

#include <inttypes.h>
#include <stdio.h>
#include <time.h>

#include "base/mem.h"
#include "base/min.h"
#include "base/os/clock.h"
#include "server/backup/copy.h"
#include "server/backup/first_start.h"
#include "server/backup/key_usage.h"
#include "server/backup/notes.h"
#include "server/backup/restore.h"
#include "server/backup/writer.h"
#include "server/backup_owner.h"

#define TRIAL_DIR "member/backup-trial"
enum {
    TRIAL_RESERVE_BYTES = 256 << 20, /* a trial must never be what fills the disk */
    TRIAL_CACHE_BYTES = 8 << 20,
    TRIAL_BUFFER_BYTES = 4 << 20,
    LOOK_AGAIN_MS = 500,
    LOG_WAIT_MS = 30000,
    SILENCE_MS = 30000,
    LOG_AGAIN_MS = 30000,
    ASK_TIMEOUT_MS = 5000,
    AGE_PENDING_MS = 60000,
    COPY_POLL_MS = 1000, /* a copy starts up to this long after it is due */
    HEALTH_BYTES = 17,   /* age in milliseconds BE8, verified_unix_s BE8, failing */
    WRITER_BYTES = 8,    /* may follow: the ID that the leader writes under, or 0 */
    CHOOSE_AGAIN_MS = 60000,
    PROBE_AGAIN_MS = 2000,
    UNREPORTED_MAX = 3, /* a leader that was just elected reports none either */
    PROBE_MISSES = 2,   /* a network file system may show a new directory late */
};
#define COPY_NUMBER ((uint64_t)1 << 32) /* apart from those of snapshots for followers */

struct log_line {
    struct backup_target *target;
    struct runtime_timer *timer;
    struct backup_writer *writer;
    struct backup_step step;
    bool busy;
    uint64_t silent_ms; /* from then on the target is said to hang */
    err_t err;
    struct backup_catalog catalog;
    struct buf storage; /* READ */
    struct raft_log_entry *entries;
    size_t count;
};

struct copy_line {
    struct backup_target *target;
    bool busy;
    uint64_t number;
    uint64_t frozen_ms;
    bool failed; /* the last one, or its retention lacked a key */
    struct backup_copy copy;
    struct backup_garbage garbage;
    err_t err, retain_err;
    char report[512];
    bool try_it; /* restore it aside, too */
    uint64_t tried_ms;
    struct kv_view *view; /* what the trial is compared with */
    enum { TRIAL_NONE, TRIAL_GOOD, TRIAL_BAD } trial;
    bool doubted;       /* see the header */
    bool urgent;        /* the next copy is due now */
    bool accused;       /* this copy holds data that a CORRUPT alarm casts doubt on */
    bool settled;       /* this copy ends the doubt */
    uint64_t rested_at; /* bytes of a trial */
};

struct probe { /* a follower's look for the leader's objects; it runs on the copy line */
    uint64_t writer, found_writer;
    uint64_t next_ms;
    err_t err;
    unsigned misses;
    unsigned unreported; /* responses in a row in which the leader reported no backup */
};

struct restorability { /* with --auto-restore: would it work after a total loss? */
    struct backup_owner owner;
    uint64_t next_ms; /* of the next look at the whole target */
    bool due;         /* with this check, on the log line; it writes `found` */
    char found[768];
    uint64_t writer; /* of the history that would be restored */
    bool target_refused, voter_unlisted;
};

struct alarm_file {
    bool outdated, busy;
    struct backup_alarms content; /* being saved */
    err_t err;
};

struct server_backup {
    const struct config *config;
    struct runtime *runtime;
    struct logger *logger;
    struct node *node;
    struct server_store *store;
    struct backup_keys *keys; /* NULL: none */
    atomic_bool stop;
    struct log_line log;
    struct copy_line copy;
    struct probe probe;
    struct restorability restorability;
    struct backup_alarms alarms;
    struct alarm_file alarm_file;
    struct server_backup_stats stats;
    bool failing, unlisted; /* the last operation, the last check */
    bool behind;            /* parts have vanished, or the last leader was failing, and this one has not caught up */
    struct peers *peers;
    uint64_t asked_ms; /* the leader, for the health; 0: no request is under way */
    uint64_t started_ms;
    uint64_t logged_ms; /* the last failure that was logged, and its reason */
    char logged_why[512];
};

/* A reason can contain an object's name, and so differ at every attempt. */
static bool is_new_failure(struct server_backup *b, const char *why, bool was_failing)
{
    const uint64_t now_ms = runtime_now_ms(b->runtime);

    if (was_failing && (now_ms < b->logged_ms + LOG_AGAIN_MS || strcmp(why, b->logged_why) == 0))
        return false;
    b->logged_ms = now_ms;
    snprintf(b->logged_why, sizeof b->logged_why, "%s", why);
    return true;
}

/* One line when it begins to fail, one from time to time while the reason changes, and one when it works again. */
static void note_result(struct server_backup *b, const struct backup_target *t, err_t err, bool *failing)
{
    const bool is_news = err != OK && is_new_failure(b, backup_target_why(t, err), *failing);

    b->stats.failures += err != OK;
    if (is_news && err == ERR_CONFIG)
        log_error(b->logger, "this member cannot read the backup, and makes none while it leads",
                  F_STR("target", b->config->backup_target), F_STR("error", backup_target_why(t, err)));
    else if (is_news)
        log_warn(b->logger, "the backup target is unavailable; keeping the log entries and retrying",
                 F_STR("target", b->config->backup_target), F_STR("error", backup_target_why(t, err)));
    else if (err == OK && *failing)
        log_info(b->logger, "the backup target is available again", F_STR("target", b->config->backup_target));
    *failing = err != OK;
}

/* --- alarms ------------------------------------------------------------------------------------------------------ */

static void doubt(struct server_backup *b)
{
    b->copy.doubted = b->copy.urgent = true;
}

static void save_alarms(void *ctx)
{
    struct server_backup *b = ctx;

    b->alarm_file.err = backup_alarms_save(&b->alarm_file.content, data_dir_disk(b->store->dir));
}

static void alarms_saved(void *ctx)
{
    struct server_backup *b = ctx;

    b->alarm_file.busy = false;
    if (b->alarm_file.err != OK)
        log_warn(b->logger, "cannot save the CORRUPT alarms for the backup; a restart would lose them",
                 F_STR("error", err_text(b->alarm_file.err)));
}

static void watch_alarms(struct server_backup *b, uint64_t applied)
{
    struct alarm_file *f = &b->alarm_file;

    if (backup_alarms_update(&b->alarms, node_cluster(b->node), applied)) {
        doubt(b);
        f->outdated = true;
    }
    if (!f->outdated || f->busy)
        return;
    *f = (struct alarm_file){.busy = true, .content = b->alarms};
    runtime_offload(b->runtime, save_alarms, alarms_saved, b);
}

static void forget_alarms(struct server_backup *b, const struct backup_alarms *noted)
{
    if (backup_alarms_forget(&b->alarms, noted))
        b->alarm_file.outdated = true;
}

static void load_alarms(struct server_backup *b)
{
    const err_t err = backup_alarms_load(&b->alarms, data_dir_disk(b->store->dir));

    if (err != OK)
        log_warn(b->logger, "cannot read the saved CORRUPT alarms; the backup will not note them",
                 F_STR("error", err_text(err)));
    if (b->alarms.count > 0)
        doubt(b);
}

/* --- health ------------------------------------------------------------------------------------------------------ */

static bool leads(const struct server_backup *b)
{
    struct raft_status raft;

    node_raft_status(b->node, &raft);
    return raft.role == RAFT_LEADER && node_term(b->node) == raft.term;
}

static bool is_failing(const struct server_backup *b)
{
    const bool hangs = b->log.busy && runtime_now_ms(b->runtime) >= b->log.silent_ms;

    if (b->restorability.voter_unlisted || (leads(b) && b->restorability.target_refused))
        return true;
    if (!leads(b))
        return b->behind || b->probe.misses >= PROBE_MISSES || b->probe.unreported >= UNREPORTED_MAX;
    return b->behind || b->failing || b->unlisted || b->copy.failed || b->copy.doubted || hangs;
}

bool server_backup_health(const struct server_backup *b, struct buf *out)
{
    uint8_t health[HEALTH_BYTES + WRITER_BYTES];

    if (b == NULL || b->log.writer == NULL || !leads(b))
        return false;
    be64_encode(health, backup_writer_age_ms(b->log.writer, runtime_now_ms(b->runtime)));
    be64_encode(health + 8, b->stats.verified_unix_s);
    health[16] = is_failing(b);
    be64_encode(health + HEALTH_BYTES, backup_writer_is_current(b->log.writer) ? backup_writer_id(b->log.writer) : 0);
    buf_append(out, health, sizeof health);
    return true;
}

static void probe(void *ctx)
{
    struct server_backup *b = ctx;

    b->probe.err = backup_key_usage_probe(b->copy.target, b->store->booted.cluster_id, b->probe.writer);
}

static void probed(void *ctx)
{
    struct server_backup *b = ctx;
    struct probe *p = &b->probe;

    b->copy.busy = false;
    if (atomic_load(&b->stop))
        return;
    p->found_writer = p->err == OK ? p->writer : 0;
    p->misses = p->err == OK ? 0 : p->misses + 1;
    p->next_ms = runtime_now_ms(b->runtime) + PROBE_AGAIN_MS;
    if (p->misses == PROBE_MISSES && p->err == ERR_CONFIG)
        log_error(b->logger,
                  "this member's keys do not match the leader's backup; give all members the same --backup-key-file",
                  F_STR("error", b->copy.target->report));
    else if (p->misses == PROBE_MISSES)
        log_warn(b->logger,
                 "this member's backup target does not show the leader's backup; give all members the same one",
                 F_STR("target", b->config->backup_target));
}

static void probe_if_due(struct server_backup *b, uint64_t writer)
{
    if (writer == 0 || writer == b->probe.found_writer || b->copy.busy || runtime_now_ms(b->runtime) < b->probe.next_ms)
        return;
    b->copy.busy = true;
    b->probe.writer = writer;
    runtime_offload(b->runtime, probe, probed, b);
}

/* A leader of an older release writes the backup in the clear, and does not report on it. */
static void note_unreported(struct server_backup *b, bool reported)
{
    if (reported)
        b->probe.unreported = 0;
    else if (backup_keys_current(b->keys) != 0 && ++b->probe.unreported == UNREPORTED_MAX)
        log_warn0(
            b->logger,
            "the leader makes no encrypted backup; upgrade it, and give it --backup-target and --backup-key-file");
}

static void leader_responded(void *ctx, const struct peers_response *r)
{
    struct server_backup *b = ctx;

    if (r->status == 200 && r->body.len >= HEALTH_BYTES && !atomic_load(&b->stop) && !leads(b)) {
        const uint64_t verified_unix_s = be64_decode(r->body.data + 8);

        backup_writer_heard(b->log.writer, b->asked_ms, be64_decode(r->body.data));
        b->stats.verified_unix_s = verified_unix_s != 0 ? verified_unix_s : b->stats.verified_unix_s;
        b->behind = r->body.data[16] != 0;
        b->failing = b->unlisted = b->copy.failed = false; /* of this member's own time as the leader */
        if (!b->behind) {                                  /* the leader has dealt with them */
            b->copy.doubted = b->copy.urgent = false;
            forget_alarms(b, &b->alarms);
        }
        if (!b->behind && r->body.len >= HEALTH_BYTES + WRITER_BYTES)
            probe_if_due(b, be64_decode(r->body.data + HEALTH_BYTES));
    }
    if (r->status != 0 && !atomic_load(&b->stop))
        note_unreported(b, r->status == 200);
    b->asked_ms = 0;
}

static void ask_leader(struct server_backup *b)
{
    struct raft_status raft;

    node_raft_status(b->node, &raft);
    if (b->asked_ms != 0 || raft.leader == 0 || raft.role == RAFT_LEADER)
        return;
    b->asked_ms = runtime_now_ms(b->runtime);
    peers_request(b->peers, &(struct peers_request){.peer = raft.leader,
                                                    .method = "POST",
                                                    .path = "/orlop/backup",
                                                    .content_type = "application/octet-stream",
                                                    .timeout_ms = ASK_TIMEOUT_MS,
                                                    .done = leader_responded,
                                                    .ctx = b});
}

/* --- would --auto-restore work? ----------------------------------------------------------------------------------- */

/* Gaps and missing files are left to the check of the own history. */
static void try_to_choose(struct server_backup *b)
{
    struct restorability *r = &b->restorability;
    struct backup_route route = {0};
    struct backup_goal goal = {0};
    struct backup_catalog all;
    err_t err = backup_catalog_read(b->log.target, 0, &all);

    if (err != OK) {
        snprintf(r->found, sizeof r->found, "%s", backup_target_why(b->log.target, err));
        return;
    }
    err = backup_choose(&all, &r->owner, &goal, r->found, sizeof r->found, &route);
    r->writer = goal.writer;
    if (err == OK && goal.cluster != b->store->booted.cluster_id)
        snprintf(r->found, sizeof r->found, "it would restore cluster %" PRIx64 ", which is not this one",
                 goal.cluster);
    else if (err != ERR_EXISTS)
        r->found[0] = '\0';
    backup_route_deinit(&route);
    backup_catalog_deinit(&all);
}

/* A verdict lasts only if it is about this leader's history, which may not be in the target yet. */
static void note_choice(struct server_backup *b)
{
    struct restorability *r = &b->restorability;
    const bool refused = r->found[0] != '\0';
    const bool lasts = !refused && r->writer == backup_writer_id(b->log.writer);

    if (refused && !r->target_refused)
        log_warn(b->logger, "--auto-restore would not restore this cluster", F_STR("reason", r->found),
                 F_STR("advice", "compare the histories in `orloputl backup list`. If another one has writes that you "
                                 "need, restore it. Otherwise give this cluster a new, empty --backup-target"));
    r->target_refused = refused;
    r->next_ms = lasts ? runtime_now_ms(b->runtime) + CHOOSE_AGAIN_MS : 0;
}

static void watch_voters(struct server_backup *b)
{
    const struct member_info *m =
        b->config->auto_restore ? backup_owner_unlisted_voter(b->config, node_cluster(b->node)) : NULL;

    if (m != NULL && !b->restorability.voter_unlisted)
        log_warn(b->logger, "--auto-restore would not restore this cluster; list every voter in --initial-cluster",
                 F_STR("unlisted-voter", m->name));
    b->restorability.voter_unlisted = m != NULL;
}

/* --- the log --------------------------------------------------------------------------------------------------- */

static void next_step(void *ctx);
static void copy_if_due(struct server_backup *b);

static void look(void *ctx)
{
    struct server_backup *b = ctx;

    b->log.err = backup_catalog_read(b->log.target, b->store->booted.cluster_id, &b->log.catalog);
    if (b->log.err == OK)
        b->log.err = backup_key_usage_take_over(b->log.target, backup_token_hash(b->config->initial_cluster_token),
                                                &b->log.catalog);
}

static void looked(void *ctx)
{
    struct server_backup *b = ctx;

    b->log.busy = false;
    if (!atomic_load(&b->stop)) {
        note_result(b, b->log.target, b->log.err, &b->failing);
        if (backup_notes_have_doubt(&b->log.catalog) || b->alarms.count > 0)
            doubt(b);
        backup_writer_looked(b->log.writer, runtime_now_ms(b->runtime), b->log.err, &b->log.catalog);
        next_step(b);
    }
    backup_catalog_deinit(&b->log.catalog);
}

static void check(void *ctx)
{
    struct server_backup *b = ctx;

    b->log.err = backup_catalog_read(b->log.target, b->store->booted.cluster_id, &b->log.catalog);
    if (b->log.err == OK)
        b->log.err = backup_copies_check(b->log.target, b->log.step.writer, &b->log.catalog);
    if (b->log.err == OK && b->restorability.due)
        try_to_choose(b);
}

static void checked(void *ctx)
{
    struct server_backup *b = ctx;

    b->log.busy = false;
    if (!atomic_load(&b->stop)) {
        note_result(b, b->log.target, b->log.err, &b->unlisted);
        if (b->log.err == OK && b->restorability.due)
            note_choice(b);
        if (backup_writer_checked(b->log.writer, runtime_now_ms(b->runtime), b->log.err, &b->log.catalog)) {
            b->stats.failures++;
            b->behind = true;
            log_warn(b->logger, "parts of the backup have disappeared from the target; starting a new base backup",
                     F_STR("target", b->config->backup_target));
        }
        next_step(b);
    }
    backup_catalog_deinit(&b->log.catalog);
}

static void put(void *ctx)
{
    struct server_backup *b = ctx;
    struct log_line *l = &b->log;

    l->err = backup_target_put_bytes(l->target, l->step.name, l->step.content);
    if (l->err == OK && l->step.old[0] != '\0') {
        err_t gone = l->target->ops->remove(l->target, l->step.old);
        (void)gone; /* retention finds it */
    }
}

static void was_put(void *ctx)
{
    struct server_backup *b = ctx;

    b->log.busy = false;
    if (atomic_load(&b->stop))
        return;
    note_result(b, b->log.target, b->log.err, &b->failing);
    b->stats.put_bytes += b->log.err == OK ? b->log.step.content.len : 0;
    backup_writer_put(b->log.writer, runtime_now_ms(b->runtime), b->log.err);
    next_step(b);
}

/* On the stage's thread: the log has one reader and writer. A MiB that was written a moment ago
 * takes a millisecond. */
static void read_log(void *ctx)
{
    struct server_backup *b = ctx;
    struct log_line *l = &b->log;

    l->err = raft_log_read(stage_log(b->store->booted.stage), l->step.from, l->step.to, BACKUP_READ_BYTES, &l->storage,
                           &l->entries, &l->count);
}

static void free_entries(struct log_line *l)
{
    buf_deinit(&l->storage);
    mem_free(l->entries);
    l->entries = NULL;
    l->count = 0;
}

static void was_read(void *ctx)
{
    struct server_backup *b = ctx;
    struct log_line *l = &b->log;

    l->busy = false;
    if (!atomic_load(&b->stop)) {
        backup_writer_read(l->writer, runtime_now_ms(b->runtime), l->err, l->entries, l->count);
        next_step(b);
    }
    free_entries(l);
}

static struct backup_facts facts(const struct server_backup *b)
{
    struct kv_view *view = node_view(b->node);

    return (struct backup_facts){
        .now_ms = runtime_now_ms(b->runtime),
        .unix_ms = clock_unix_ms(),
        .leads = leads(b),
        .applied = kv_view_applied_index(view),
        .revision = kv_view_revision(view),
    };
}

static void next_step(void *ctx)
{
    struct server_backup *b = ctx;
    struct log_line *l = &b->log;
    struct backup_facts now;

    if (l->busy && !atomic_load(&b->stop) && runtime_now_ms(b->runtime) >= l->silent_ms) {
        log_warn(b->logger, "the backup target is not responding", F_STR("target", b->config->backup_target));
        return;
    }
    if (l->busy || atomic_load(&b->stop))
        return;
    now = facts(b);
    watch_alarms(b, now.applied);
    watch_voters(b);
    backup_writer_next(l->writer, &now, &l->step);
    b->behind = b->behind && !backup_writer_is_current(l->writer);
    ask_leader(b);
    stage_hold_log(b->store->booted.stage, STAGE_HOLD_BACKUP, backup_writer_hold(l->writer));
    l->busy = l->step.kind != BACKUP_REST;
    l->silent_ms = now.now_ms + SILENCE_MS;
    runtime_timer_set(l->timer, l->silent_ms);
    switch (l->step.kind) {
    case BACKUP_REST:
        runtime_timer_set(l->timer, l->step.at_ms);
        break;
    case BACKUP_LOOK:
        b->restorability.next_ms = 0;
        runtime_offload(b->runtime, look, looked, b);
        break;
    case BACKUP_CHECK:
        b->restorability.due = b->config->auto_restore && now.now_ms >= b->restorability.next_ms;
        runtime_offload(b->runtime, check, checked, b);
        break;
    case BACKUP_READ:
        node_call(b->node, read_log, was_read, b);
        break;
    case BACKUP_PUT:
        runtime_offload(b->runtime, put, was_put, b);
        break;
    }
    copy_if_due(b);
}

/* --- trials ---------------------------------------------------------------------------------------------------- */

static err_t open_trial(void *ctx, const char *name, bool read_only, char *report, size_t size, struct kv_backend **out)
{
    const struct server_backup *b = ctx;
    char path[4096];
    struct rocksdb_backend_options o = {.path = path,
                                        .cache_bytes = TRIAL_CACHE_BYTES,
                                        .write_buffer_bytes = TRIAL_BUFFER_BYTES,
                                        .read_only = read_only};

    snprintf(path, sizeof path, "%s/" TRIAL_DIR "/%s", b->config->data_dir, name);
    return rocksdb_backend_open(&o, report, size, out);
}

static err_t go_on(void *ctx, uint64_t done, uint64_t total)
{
    struct server_backup *b = ctx;

    (void)total;
    if (done >= b->copy.rested_at + BACKUP_PART_BYTES) {
        nanosleep(&(struct timespec){.tv_nsec = BACKUP_PAUSE_NS}, NULL);
        b->copy.rested_at = done;
    }
    return atomic_load(&b->stop) ? ERR_STOPPED : OK;
}

/* The same history up to the copy's revision? A compaction in between leaves nothing to compare;
 * then it is good that all of it could be read. */
static bool is_equal(const struct backup_restore *r, struct kv_view *own)
{
    int64_t revision = kv_view_revision(own), compacted[2], hashed;
    uint32_t hash[2];

    if (kv_view_hash_kv(own, revision, &hash[0], &compacted[0], &hashed) != OK ||
        kv_view_hash_kv(r->view, revision, &hash[1], &compacted[1], &hashed) != OK)
        return false;
    return compacted[0] != compacted[1] || hash[0] == hash[1];
}

static err_t restore_aside(struct server_backup *b, const struct backup_route *route, const struct backup_goal *goal,
                           const struct kv_place *place)
{
    struct copy_line *l = &b->copy;
    struct backup_restore r = {.target = l->target,
                               .route = route,
                               .goal = *goal,
                               .place = place,
                               .reserve_bytes = TRIAL_RESERVE_BYTES,
                               .progress = go_on,
                               .ctx = b};
    err_t err = place->disk->ops->mkdir(place->disk, place->dir);

    l->rested_at = 0;

    if (err == OK)
        err = backup_restore(&r);
    if (err == OK && !is_equal(&r, l->view)) {
        snprintf(r.report, sizeof r.report, "the restored data differs from this member's data");
        err = ERR_CORRUPT;
    }
    if (err != OK)
        snprintf(l->report, sizeof l->report, "%s", r.report[0] != '\0' ? r.report : err_text(err));
    backup_restore_close(&r);
    return err;
}

/* The log line puts what is behind the copy in a moment; when it does not, its own trouble is told
 * elsewhere. */
static err_t wait_for_route(struct server_backup *b, const struct backup_goal *goal, struct backup_route *out)
{
    const struct timespec pause = {.tv_nsec = LOOK_AGAIN_MS * 1000000};
    struct backup_catalog catalog;
    err_t err = ERR_NOT_FOUND;

    for (int waited_ms = 0; err == ERR_NOT_FOUND && waited_ms < LOG_WAIT_MS; waited_ms += LOOK_AGAIN_MS) {
        nanosleep(&pause, NULL);
        err = atomic_load(&b->stop) ? ERR_STOPPED : backup_catalog_read(b->copy.target, goal->cluster, &catalog);
        if (err != OK)
            return err;
        err = backup_route_find(&catalog, goal, b->copy.report, sizeof b->copy.report, out);
        backup_catalog_deinit(&catalog);
    }
    return err;
}

/* About the backup: it is this disk that is full, or the way to the target that is broken. */
static bool says_nothing(err_t err)
{
    return err == ERR_STOPPED || err == ERR_NO_SPACE || err == ERR_IO;
}

static void try_backup(struct server_backup *b)
{
    struct copy_line *l = &b->copy;
    struct kv_place place = {data_dir_disk(b->store->dir), TRIAL_DIR, open_trial, b};
    struct backup_goal goal = {
        .cluster = l->copy.cluster, .writer = l->copy.writer, .revision = kv_view_revision(l->view)};
    struct backup_route route;
    err_t err = backup_restore_remove(&place), gone; /* of a process that was killed */

    if (err == OK)
        err = wait_for_route(b, &goal, &route);
    if (err != OK)
        return;
    err = restore_aside(b, &route, &goal, &place);
    backup_route_deinit(&route);
    gone = backup_restore_remove(&place);
    (void)gone; /* tried again next time */
    l->trial = err == OK ? TRIAL_GOOD : says_nothing(err) ? TRIAL_NONE : TRIAL_BAD;
}

static void note_trial(struct server_backup *b)
{
    struct copy_line *l = &b->copy;

    if (l->trial != TRIAL_GOOD && l->try_it)
        l->tried_ms = 0; /* again with the next copy */
    if (l->settled && !l->urgent)
        l->doubted = false;
    if (l->trial == TRIAL_BAD && !l->copy.put_all)
        doubt(b);
    if (l->trial == TRIAL_GOOD) {
        b->stats.verified_unix_s = clock_unix_ms() / 1000;
        log_info(b->logger, "backup verification succeeded", F_INT("revision", kv_view_revision(l->view)));
    } else if (l->trial == TRIAL_BAD) {
        b->stats.failures++;
        log_error(b->logger, "backup verification failed", F_STR("error", l->report));
    } else if (l->try_it && l->err == OK) {
        log_warn(b->logger, "backup verification skipped", F_STR("error", l->report));
    }
}

/* --- full copies ------------------------------------------------------------------------------------------------- */

static void freeze(void *ctx)
{
    struct server_backup *b = ctx;
    struct stage *stage = b->store->booted.stage;

    b->copy.err = kv_send_new(stage_place(stage), stage_tables(stage), COPY_NUMBER + ++b->copy.number, b->copy.report,
                              sizeof b->copy.report, &b->copy.copy.send);
}

/* Stores the result of a copy and its trial in the target. */
static err_t put_result(struct server_backup *b)
{
    struct copy_line *l = &b->copy;
    struct backup_object note = {
        .cluster = l->copy.cluster, .writer = l->copy.writer, .kind = BACKUP_DOUBT, .last = l->copy.last};

    if (l->trial == TRIAL_BAD)
        return backup_note_put(l->target, &note);
    /* Where trials are switched off, a full upload must do. */
    l->settled = l->trial == TRIAL_GOOD || (l->copy.put_all && !l->accused && b->config->backup_verify_interval == 0);
    note.kind = BACKUP_VERIFIED;
    return l->settled ? backup_notes_settle(l->target, &note) : OK;
}

static void put_copy(void *ctx)
{
    struct server_backup *b = ctx;
    struct copy_line *l = &b->copy;
    struct backup_retention r = {.target = l->target,
                                 .cluster = l->copy.cluster,
                                 .writer = l->copy.writer,
                                 .now_unix_ms = l->copy.unix_ms,
                                 .keep_ms = (uint64_t)b->config->backup_retention / 1000000,
                                 .keep_verified = b->config->backup_verify_interval != 0,
                                 .garbage = &l->garbage};

    l->err = backup_copy_put(&l->copy);
    kv_send_free(l->copy.send);
    l->copy.send = NULL;
    if (l->err == OK && l->try_it)
        try_backup(b);
    r.copy_every_ms = (uint64_t)b->config->backup_copy_interval / 1000000 + COPY_POLL_MS +
                      (runtime_fresh_ns() / 1000000 - l->frozen_ms);
    if (l->err == OK)
        l->retain_err = put_result(b);
    if (l->err == OK && l->retain_err == OK)
        l->retain_err = backup_first_start_end(l->target);
    /* Nothing old goes while what is new is in doubt. */
    if (l->err == OK && l->retain_err == OK && (l->settled || (l->trial != TRIAL_BAD && !l->copy.put_all)))
        l->retain_err = backup_retain(&r);
    if (l->err != OK || (l->retain_err != OK && l->trial != TRIAL_BAD))
        snprintf(l->report, sizeof l->report, "%s",
                 backup_target_why(l->target, l->err != OK ? l->err : l->retain_err));
}

static void copy_ended(void *ctx)
{
    struct server_backup *b = ctx;
    struct copy_line *l = &b->copy;

    l->busy = false;
    if (!atomic_load(&b->stop)) {
        if (l->copy.writer == backup_writer_id(b->log.writer))
            backup_writer_copied(b->log.writer, l->frozen_ms, runtime_now_ms(b->runtime), l->err);
        l->failed = l->err != OK || l->retain_err != OK;
        if (l->err == OK)
            forget_alarms(b, &l->copy.alarms);
        b->stats.copies += l->err == OK;
        b->stats.failures += l->err != OK || l->retain_err != OK;
        b->stats.put_bytes += l->copy.put_bytes;
        if (l->err == OK)
            log_info(b->logger, "base backup complete: put a full copy into the backup",
                     F_UINT("new-bytes", l->copy.put_bytes));
        else
            log_warn(b->logger, "base backup failed; retrying", F_STR("error", l->report));
        if (l->retain_err != OK && l->trial != TRIAL_BAD)
            log_warn(b->logger, "cannot delete expired backup files", F_STR("error", l->report));
        note_trial(b);
    }
    kv_view_unref(l->view);
    l->view = NULL;
}

static void frozen(void *ctx)
{
    struct server_backup *b = ctx;
    struct copy_line *l = &b->copy;

    if (l->err != OK || atomic_load(&b->stop)) {
        copy_ended(b);
        return;
    }
    l->copy.unix_ms = clock_unix_ms(); /* what is in it was so by now */
    if (l->try_it) {
        l->tried_ms = runtime_now_ms(b->runtime);
        l->view = kv_view_ref(node_view(b->node));
    }
    runtime_offload(b->runtime, put_copy, copy_ended, b);
}

/* Retention waits for a verified copy, so a trial is due at least once per retention period. */
static bool is_trial_due(const struct server_backup *b, uint64_t now_ms)
{
    const struct copy_line *l = &b->copy;
    const uint64_t every_ms =
        min_u64((uint64_t)b->config->backup_verify_interval, (uint64_t)b->config->backup_retention) / 1000000;

    return b->config->backup_verify_interval != 0 && !l->accused &&
           (l->doubted || l->tried_ms == 0 || now_ms >= l->tried_ms + every_ms);
}

static void copy_if_due(struct server_backup *b)
{
    struct copy_line *l = &b->copy;
    const uint64_t now_ms = runtime_now_ms(b->runtime);

    if (l->busy || !backup_writer_copy_due(b->log.writer, l->urgent ? UINT64_MAX : now_ms))
        return;
    l->urgent = l->settled = false;
    l->accused = backup_alarms_accuse(&b->alarms, b->store->booted.member_id);
    l->busy = true;
    l->frozen_ms = now_ms;
    l->trial = TRIAL_NONE;
    l->retain_err = OK;
    l->report[0] = '\0';
    l->try_it = is_trial_due(b, now_ms);
    l->copy = (struct backup_copy){.target = l->target,
                                   .cluster = b->store->booted.cluster_id,
                                   .writer = backup_writer_id(b->log.writer),
                                   .member = b->store->booted.member_id,
                                   .token = backup_token_hash(b->config->initial_cluster_token),
                                   .identity = b->restorability.owner.token,
                                   .alarms = b->alarms,
                                   .put_all = l->doubted};
    node_call(b->node, freeze, frozen, b);
}

/* --- life -------------------------------------------------------------------------------------------------------- */

err_t server_backup_open(const struct config *config, struct runtime *runtime, struct logger *logger, char *report,
                         size_t report_size, struct server_backup **out)
{
    struct backup_access access = {.url = config->backup_target, .instance_role = config->backup_s3_instance_role};
    struct server_backup *b;
    err_t err;

    *out = NULL;
    if (config->backup_target[0] == '\0')
        return OK;
    b = mem_zalloc(sizeof *b);
    b->config = config;
    b->runtime = runtime;
    b->logger = logger;
    b->restorability.owner = backup_owner_of(config);
    err = backup_keys_load(config->backup_key_file, report, report_size, &b->keys);
    access.keys = b->keys;
    if (err == OK)
        err = backup_target_open(&access, &b->stop, report, report_size, &b->log.target);
    if (err == OK)
        err = backup_target_open(&access, &b->stop, report, report_size, &b->copy.target);
    if (err == OK)
        *out = b;
    else
        server_backup_free(b);
    return err;
}

static void log_settings(const struct server_backup *b)
{
    char key_id[17];

    snprintf(key_id, sizeof key_id, "%016" PRIx64, backup_keys_current(b->keys));
    if (backup_keys_current(b->keys) != 0)
        log_info(b->logger, "backups are encrypted", F_STR("key-id", key_id));
    if (b->config->backup_retention == 0)
        log_warn0(b->logger, "--backup-retention is 0, so each base backup deletes all earlier restore points; give a "
                             "long period to keep them");
}

void server_backup_start(struct server_backup *b, struct node *node, struct server_store *store, struct peers *peers)
{
    if (b == NULL)
        return;
    b->node = node;
    b->store = store;
    b->peers = peers;
    b->started_ms = runtime_now_ms(b->runtime);
    log_settings(b);
    load_alarms(b);
    b->log.writer =
        backup_writer_new(store->booted.cluster_id, (uint64_t)b->config->backup_copy_interval / 1000000,
                          store->booted.lease_min_ttl, b->keys, data_dir_incarnation(store->dir) ^ clock_unix_ms());
    b->log.timer = runtime_timer_new(b->runtime, next_step, b);
    runtime_timer_set(b->log.timer, runtime_now_ms(b->runtime));
}

void server_backup_stop(struct server_backup *b)
{
    if (b == NULL)
        return;
    atomic_store(&b->stop, true);
    if (b->log.timer != NULL)
        runtime_timer_free(b->log.timer);
    b->log.timer = NULL;
}

void server_backup_free(struct server_backup *b)
{
    if (b == NULL)
        return;
    kv_send_free(b->copy.copy.send);
    kv_view_unref(b->copy.view);
    mem_free(b->copy.garbage.files);
    free_entries(&b->log);
    backup_writer_free(b->log.writer);
    backup_target_close(b->log.target);
    backup_target_close(b->copy.target);
    backup_keys_free(b->keys);
    mem_free(b);
}

void server_backup_stats(const struct server_backup *b, struct server_backup_stats *out)
{
    const uint64_t now_ms = runtime_now_ms(b->runtime), age_ms = backup_writer_age_ms(b->log.writer, now_ms);

    *out = b->stats;
    out->failing = is_failing(b);
    if (age_ms != BACKUP_AGE_UNKNOWN)
        out->age_seconds = age_ms / 1000;
    else
        out->age = now_ms - b->started_ms < AGE_PENDING_MS ? BACKUP_AGE_PENDING : BACKUP_AGE_MISSING;
}
