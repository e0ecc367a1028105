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

struct period {
    struct change_index *index;
    int64_t known_revision; /* the index has the changes up to it */
    FILE *results;
    int unused_end; /* of that pipe; -1: it is closed */
    struct buf details;
    uint64_t began_ms; /* where the replay did */
    int64_t end_revision;
};

static bool is_terminating(const Orloputl__Pair *pair)
{
    struct arena arena = {0};
    const bool is = pair != NULL && object_meta_of(&arena, pb_bytes(pair->value)).deleting;

    arena_deinit(&arena);
    return is;
}

static enum change_step step_of(const Orloputl__Change *c)
{
    if (c->after == NULL)
        return is_terminating(c->before) ? CHANGE_ENDS_DELETION : CHANGE_STEP_NONE;
    return c->before != NULL && is_terminating(c->after) && !is_terminating(c->before) ? CHANGE_BEGINS_DELETION
                                                                                       : CHANGE_STEP_NONE;
}

static void take_change(struct period *p, const Orloputl__Change *c)
{
    const enum change_type type = c->before == NULL  ? CHANGE_CREATED
                                  : c->after == NULL ? CHANGE_DELETED
                                                     : CHANGE_CHANGED;

    buf_clear(&p->details);
    if (c->revision > p->known_revision && c->unix_ms >= p->index->floor_ms && change_summary_write(&p->details, c))
        change_index_add(p->index, (struct change){c->unix_ms, c->revision, type, step_of(c), pb_bytes(c->key),
                                                   buf_bytes(&p->details)});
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
        if (r->state != NULL)
            p->end_revision = r->state->revision;
        if (r->has_reached_unix_ms) {
            p->began_ms = p->began_ms ?: r->reached_unix_ms;
            p->index->reached_ms = r->reached_unix_ms;
        }
    }
    arena_deinit(&arena);
}

static void add_note(struct change_index *x, const char *text)
{
    const size_t len = strlen(x->note);

    change_index_lock(x, CHANGE_LOCK_DATA, true);
    if (strstr(x->note, text) == NULL)
        snprintf(x->note + len, sizeof x->note - len, "%s%s", len == 0 ? "" : "\n", text);
    change_index_unlock(x, CHANGE_LOCK_DATA);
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
    add_note(p->index, u.message);
}

static void extend_back(struct change_index *x, const struct period *p, uint64_t since_ms, uint64_t until_ms)
{
    x->has_oldest = p->began_ms > since_ms;
    x->from_ms = max_u64(x->floor_ms, min_u64(max_u64(p->began_ms, since_ms), until_ms));
}

/* It waits for an upload only if the backup has no base backup yet, or does not show which history is the cluster's. */
static void find_history(struct past *past)
{
    if (coverage_is_current(past) || point_again(past->c, &past->source).error == NULL)
        return;
    coverage_await(past);
    coverage_find_history(past);
}

static void read_newest(struct past *past, struct change_index *x)
{
    const uint64_t now_ms = clock_unix_ms();
    const int64_t revision = ctl_revision_now(past->c);
    const bool is_first = x->to_ms == 0;
    const uint64_t since_ms =
        is_first ? max_u64(x->wanted_from_ms, now_ms - HOUR_MS) : max_u64(x->to_ms - OVERLAP_MS, x->from_ms);
    struct period p = {.index = x, .known_revision = is_first ? 0 : x->last_revision};

    x->reached_ms = x->reading_from_ms = since_ms;
    x->reading_to_ms = now_ms;
    find_history(past);
    read_period(past, &p, since_ms, 0);
    if (is_first)
        extend_back(x, &p, since_ms, UINT64_MAX);
    x->last_revision = p.end_revision;
    x->to_ms = max_u64(x->reached_ms, p.end_revision >= revision ? now_ms : 0);
    if (p.end_revision < revision && x->to_ms + VERDICT_BACKUP_AGE_S * 1000 < now_ms)
        add_note(x, ctl_text(past->c,
                             "The backup lacks the changes after revision %" PRId64 ". `orlopctl doctor` says why.",
                             p.end_revision));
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

static void choose_source(struct past *past)
{
    struct ctl *c = past->c;

    if (c->saved.backup_target != NULL) {
        past->source = point_at_place(c, c->saved.backup_target, past_cluster_id(c));
        return;
    }
    local_apply_defaults(c, LOCAL_OWN_MEMBER);
    past->source = point_at_place(c, managed_backup_of(c->managed).place, past_cluster_id(c));
    managed_backup_export(&past->source.backup);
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
    choose_source(&past);
    read_newest(&past, x);
    read_older(&past, x);
    x->is_done = true;
}
