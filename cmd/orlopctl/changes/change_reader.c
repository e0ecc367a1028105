#include "cmd/orlopctl/changes/change_reader.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <pthread.h>
#include <signal.h>
#include <unistd.h>

#include "admin/health/verdict.h"
#include "base/min.h"
#include "base/os/clock.h"
#include "cmd/orlopctl/changes/change_summary.h"
#include "cmd/orlopctl/commands.h"
#include "cmd/orlopctl/extra/routine.h"
#include "cmd/orlopctl/fail.h"
#include "cmd/orlopctl/past/coverage.h"
#include "cmd/orlopctl/restore/undo/object.h"

enum {
    HOUR_MS = 3600000,
    DAY_MS = 24 * HOUR_MS,
    OVERLAP_MS = 10000, /* a write's time can be a little before that of the last mark in front of it */
    SILENCE_MS = 15000, /* an open page asks twice a second */
    WATCH_US = 100000,
    PIPE_BYTES = 1 << 20, /* so that the replay and the comparison seldom wait for each other */
};

struct cluster {
    uint64_t id; /* 0: no member responds, so the backup's newest cluster is read */
    bool serves;
    int64_t revision; /* if it serves */
};

struct period {
    struct change_index *index;
    int64_t known_revision; /* the index has the changes up to it */
    FILE *results;
    int unused_end; /* of that pipe; -1: it is closed */
    struct buf details;
    uint64_t began_ms; /* where the replay did */
    int64_t end_revision;
};

struct object_state {
    bool is_readable, is_terminating;
    bool is_opaque; /* it is a Kubernetes object, but encrypted or not decoded */
};

static struct object_state state_of(const Orloputl__Pair *pair)
{
    struct arena arena = {0};
    const struct bytes value = pair == NULL ? BYTES_LIT("") : object_plain(&arena, pb_bytes(pair->value));
    const struct object_meta meta = object_meta_of(&arena, value);
    const struct object_state state = {meta.readable, meta.deleting,
                                       object_encryption_key(value).len > 0 || object_is_cbor(value)};

    arena_deinit(&arena);
    return state;
}

static enum change_step step_of(const Orloputl__Change *c)
{
    const struct object_state is = state_of(c->after);
    struct object_state was;

    if (is.is_readable && !is.is_terminating) /* as after most writes */
        return CHANGE_STEP_NONE;
    was = state_of(c->before);
    if (was.is_terminating)
        return CHANGE_CONTINUES_DELETION;
    if (was.is_opaque || (is.is_opaque && c->before != NULL))
        return CHANGE_STEP_UNKNOWN;
    if (!was.is_readable)
        return CHANGE_STEP_NONE;
    return c->after == NULL ? CHANGE_DELETES_AT_ONCE : is.is_terminating ? CHANGE_BEGINS_DELETION : CHANGE_STEP_NONE;
}

static void take_change(struct period *p, const Orloputl__Change *c)
{
    struct change change = {
        .unix_ms = c->unix_ms, .revision = c->revision, .is_expiry = c->is_expiry, .key = pb_bytes(c->key)};

    buf_clear(&p->details);
    if (c->revision <= p->known_revision || c->unix_ms < p->index->floor_ms ||
        !change_summary_write(&p->details, c, &change.prefix_len))
        return;
    change.update_revision = c->before != NULL && c->before->version > 1 ? c->before->mod_revision : 0;
    change.type = c->before == NULL ? CHANGE_CREATED : c->after == NULL ? CHANGE_DELETED : CHANGE_CHANGED;
    change.step = step_of(c);
    change.details = buf_bytes(&p->details);
    change_index_add(p->index, change);
}

/* Appends the lines of `text` that `notes` lacks. */
static void add_notes(struct change_index *x, char *notes, size_t notes_bytes, const char *text)
{
    struct arena arena = {0};

    change_index_lock(x, CHANGE_LOCK_DATA, true);
    for (char **line = text_split(&arena, text, "\n"); *line != NULL; line++)
        if (strstr(notes, *line) == NULL)
            snprintf(notes + strlen(notes), notes_bytes - strlen(notes), "%s\n", *line);
    change_index_unlock(x, CHANGE_LOCK_DATA);
    arena_deinit(&arena);
}

/* Forgets what earlier runs have said of the present. */
static void reset_notes(struct change_index *x)
{
    change_index_lock(x, CHANGE_LOCK_DATA, true);
    *x->notes.target = *x->notes.problem = '\0';
    change_index_unlock(x, CHANGE_LOCK_DATA);
}

/* Until orloputl has closed its end. */
static void take_results(void *ctx)
{
    struct period *p = ctx;
    struct arena arena = {0};
    const Orloputl__Result *r;

    if (p->unused_end >= 0)
        close(p->unused_end);
    p->unused_end = -1;
    for (; (r = call_frame_read(p->results, &orloputl__result__descriptor, &arena)) != NULL; arena_reset(&arena)) {
        if (r->change != NULL)
            take_change(p, r->change);
        if (r->period_note != NULL)
            add_notes(p->index, p->index->notes.periods, sizeof p->index->notes.periods, r->period_note);
        if (r->state != NULL)
            p->end_revision = r->state->revision;
        if (r->has_reached_unix_ms) {
            p->began_ms = p->began_ms ?: r->reached_unix_ms;
            p->index->reached_ms = r->reached_unix_ms;
        }
    }
    arena_deinit(&arena);
}

/* Reads from `since_ms` until `until_ms`, or to the end if that is 0. Leases and Events are not even sent. */
static void read_period(struct past *past, struct period *p, uint64_t since_ms, uint64_t until_ms)
{
    struct ctl *c = past->c;
    Orloputl__Keys keys = {};
    Orloputl__Period period = {.since_unix_ms = since_ms,
                               .until_unix_ms = until_ms,
                               .follows_restores = true,
                               .tells_start = true,
                               .sends_notes = true,
                               .ends_with_log = true};
    const Orloputl__Request q = {.operation = ORLOPUTL__OPERATION__READ_CHANGES,
                                 .backup = point_source(c, &past->source),
                                 .keys = &keys,
                                 .period = &period};
    struct orloputl u = {.arena = &c->arena, .waiting = take_results, .ctx = p};
    int ends[2];

    keys.skipped_prefixes = routine_prefixes(&c->arena, OBJECT_DEFAULT_PREFIX, &keys.n_skipped_prefixes);
    p->index->reached_ms = p->index->reading_from_ms = since_ms;
    p->index->reading_to_ms = until_ms ?: clock_unix_ms();
    if (pipe2(ends, O_CLOEXEC) != 0 || (p->results = fdopen(ends[0], "r")) == NULL)
        ctl_fail(CTL_IO, "cannot create a pipe: %s", strerror(errno));
    fcntl(ends[0], F_SETPIPE_SZ, PIPE_BYTES);
    p->unused_end = ends[1];
    if (call_into(&u, q, ends[1]) != ORLOPUTL_OK)
        ctl_fail_explained(CTL_ERROR, ctl_text(c, "cannot read the backup in %s: %s", past->source.place, u.message));
    take_results(p);
    fclose(p->results);
    buf_deinit(&p->details);
    add_notes(p->index, p->index->notes.target, sizeof p->index->notes.target, u.message);
}

static void extend_back(struct change_index *x, const struct period *p, uint64_t since_ms, uint64_t until_ms)
{
    x->has_oldest = p->began_ms > since_ms;
    x->from_ms = max_u64(x->floor_ms, min_u64(max_u64(p->began_ms, since_ms), until_ms));
}

static bool serves_reads(struct ctl *c)
{
    struct orlop_request *r = orlop_get(ctl_client(c), orlop_str("health"));
    struct orlop_reply *reply = orlop_call(orlop_with(r, ORLOP_TIMEOUT_MS, ctl_timeout_ms(c)));
    const bool serves = orlop_code(reply) == ORLOP_OK || orlop_code(reply) == ORLOP_PERMISSION_DENIED;

    orlop_reply_free(reply);
    return serves;
}

/* The backup can be read without the cluster, and that is when it is needed most. */
static struct cluster ask_cluster(struct ctl *c)
{
    struct cluster cluster = {0};
    const char *why;
    const Etcdserverpb__StatusResponse *status =
        ctl_try(c, orlop_status(ctl_client(c)), &etcdserverpb__status_response__descriptor, &why);

    if (status == NULL || status->header == NULL)
        return cluster;
    cluster.id = status->header->cluster_id;
    cluster.serves = status->leader != 0 && serves_reads(c);
    cluster.revision = cluster.serves ? ctl_revision_now(c) : 0;
    return cluster;
}

static struct cluster choose_source(struct past *past)
{
    struct ctl *c = past->c;
    const char *saved = c->saved.backup_target;
    struct cluster cluster;

    if (saved == NULL)
        local_apply_defaults(c, LOCAL_OWN_MEMBER);
    cluster = ask_cluster(c);
    past->source = point_at_place(c, saved ?: managed_backup_of(c->managed).place, cluster.id);
    if (saved == NULL)
        managed_backup_export(&past->source.backup);
    return cluster;
}

/* It waits for an upload only if the backup has no base backup yet, or does not show which history is the cluster's. */
static void find_history(struct past *past)
{
    if (coverage_is_current(past) || point_again(past->c, &past->source).error == NULL)
        return;
    coverage_await(past);
    coverage_find_history(past);
}

static const char *problem_of(struct ctl *c, const struct change_index *x, struct cluster cluster, uint64_t now_ms)
{
    if (!cluster.serves)
        return "The cluster does not serve reads, so the backup may lack its last changes.";
    if (x->last_revision >= cluster.revision || x->to_ms + VERDICT_BACKUP_AGE_S * 1000 >= now_ms)
        return "";
    return ctl_text(c, "The backup lacks the changes after revision %" PRId64 ".", x->last_revision);
}

static void read_newest(struct past *past, struct change_index *x)
{
    const uint64_t now_ms = clock_unix_ms();
    const bool is_first = x->to_ms == 0;
    const uint64_t since_ms =
        is_first ? max_u64(x->wanted_from_ms, now_ms - HOUR_MS) : max_u64(x->to_ms - OVERLAP_MS, x->from_ms);
    struct period p = {.index = x, .known_revision = is_first ? 0 : x->last_revision};
    struct cluster cluster;

    x->reached_ms = x->reading_from_ms = since_ms;
    x->reading_to_ms = now_ms;
    cluster = choose_source(past);
    if (cluster.serves)
        find_history(past);
    read_period(past, &p, since_ms, 0);
    if (is_first)
        extend_back(x, &p, since_ms, UINT64_MAX);
    x->last_revision = p.end_revision;
    x->to_ms =
        max_u64(max_u64(x->to_ms, x->reached_ms), cluster.serves && p.end_revision >= cluster.revision ? now_ms : 0);
    add_notes(x, x->notes.problem, sizeof x->notes.problem, problem_of(past->c, x, cluster, now_ms));
}

static void read_older(struct past *past, struct change_index *x)
{
    const uint64_t day_ago_ms = clock_unix_ms() - DAY_MS;

    while (!x->has_oldest && x->from_ms > max_u64(x->wanted_from_ms, x->floor_ms)) {
        const uint64_t until_ms = x->from_ms, wanted_ms = x->wanted_from_ms;
        const bool stops_at_day = until_ms > day_ago_ms + HOUR_MS && wanted_ms + HOUR_MS < day_ago_ms;
        const uint64_t since_ms = stops_at_day ? day_ago_ms : wanted_ms;
        struct period p = {.index = x};

        read_period(past, &p, since_ms, until_ms);
        extend_back(x, &p, since_ms, until_ms);
    }
}

/* The main thread may be blocked on a target that hangs. */
static void *watch_page(void *ctx)
{
    struct change_index *x = ctx;

    while (!x->is_cancelled && x->seen_ms + SILENCE_MS > clock_monotonic_ms())
        usleep(WATCH_US);
    if (x->seen_ms + SILENCE_MS <= clock_monotonic_ms())
        x->is_cancelled = true;
    _exit(0);
}

void change_reader_run(struct ctl *c, struct change_index *x)
{
    struct past past = {.c = c, .history_error = "cannot list the changes", .only_reads = true};
    pthread_t watcher;

    signal(SIGCHLD, SIG_DFL);
    change_index_lock(x, CHANGE_LOCK_READER, true);
    x->is_done = false;
    x->has_begun = true;
    change_index_unlock(x, CHANGE_LOCK_NEXT_READER);
    if (ftruncate(x->errors_fd, 0) != 0 || lseek(x->errors_fd, 0, SEEK_SET) != 0 ||
        dup2(x->errors_fd, STDERR_FILENO) < 0 || pthread_create(&watcher, NULL, watch_page, x) != 0)
        ctl_fail(CTL_IO, "cannot start to read the backup");
    change_index_drop_incomplete(x);
    reset_notes(x);
    read_newest(&past, x);
    read_older(&past, x);
    x->is_done = true;
}
