/* backup_sim -- the backup of one cluster, while leaders change, members restart, and the target is slow, narrow or
 * absent, and members are put back to a snapshot with their memory. seeds.h has the command line.
 *
 * Writers, retention and the choice of a restore are the real ones. Raft is a model: one committed log, which each
 * member applies at its own pace, and trims as far as its writer allows. After each period of faults:
 *   B1. Every committed revision in the retention can be restored without --history, and without a warning.
 *   B2. So can the newest state.
 *   B3. No member holds its WAL for entries that the target has.
 * At all times:
 *   B4. A writer leads in one term. Each but the first continues a log, and needs no new base backup.
 *   B5. No restore joins two runs of a member, and the end of an abandoned run can still be restored.
 *   B6. Only a member that was put back finds its future.
 * After a retention period without faults:
 *   B7. The target has one range of one history.
 * A cluster's only member forks its log when it is put back. From then on B2 names the history, and B1, B7 and the
 * second half of B4 do not apply.
 *
 * Then all machines are lost, several times in a row: see backup_sim_loss.c. */
#include "tests/sim/backup_sim.h"

#include <assert.h>
#include <inttypes.h>
#include <stdio.h>

#include "base/min.h"
#include "base/mutant.h"
#include "server/backup/copy.h"
#include "server/backup/fetch.h"
#include "server/backup/notes.h"
#include "tests/unit/support/backup_target_memory.h"

static const char *const cover[] = {
    "checks with a contained branch",          "uploads that arrived after their member had stopped",
    "writers that found their future",         "restores that began at an origin",
    "restores that repeated several restores", "refusals of a log that begins late"};

static uint32_t draw(struct sim *s, uint32_t bound)
{
    return tape_draw(s->tape, TAPE_FAULT, bound);
}

static bool about_every(struct sim *s, uint32_t ms)
{
    return draw(s, ms / TICK_MS) == 1;
}

static void trace_event(const struct sim *s, const struct member *m, const char *text)
{
    if (s->tracing)
        printf("%7" PRIu64 " m%td, WAL %" PRIx64 "-%" PRIx64 ": %s\n", s->now_ms, m - s->members, m->trimmed + 1,
               m->applied, text);
}

static uint64_t unix_ms_of(const struct sim *s, const struct member *m)
{
    return EPOCH_MS + s->now_ms + m->clock_ahead_ms;
}

static bool leads(const struct sim *s, const struct member *m)
{
    return m == s->leader && m->applied >= s->term_index;
}

/* --- what a restore would give ------------------------------------------------------------------------------------ */

struct backup_catalog backup_sim_catalog(struct sim *s)
{
    const err_t trouble = s->target->trouble;
    struct backup_catalog c;

    s->target->trouble = OK;
    if (backup_catalog_read(&s->target->base, 0, &c) != OK)
        fail(s, "X3 listing", "the target cannot be listed");
    s->target->trouble = trouble;
    return c;
}

static void replay_log(struct sim *s, const struct backup_stretch *stretch, uint64_t last, struct replay *r)
{
    struct backup_log_reader reader = {0};
    struct backup_log_item item;
    struct bytes rest;
    uint64_t states[2];

    if (backup_fetch_log(&s->target->base, &stretch->log, &reader, &rest) != OK)
        fail(s, "X4 download", s->target->base.report);
    while (backup_log_next(&rest, &item) == OK) {
        if (item.is_mark || item.is_setting || item.entry.index <= r->index ||
            item.entry.index > min_u64(stretch->last, last))
            continue;
        r->has_gap |= r->is_from_origin && item.entry.index != r->index + 1;
        if (r->has_gap)
            break;
        r->index = item.entry.index;
        if (item.entry.data.len == 0)
            continue;
        memcpy(states, item.entry.data.data, sizeof states);
        if (states[0] != r->state)
            fail(s, "B5 joined", "a restore joins two runs");
        r->revision++;
        r->state = states[1];
        r->has_abandoned_state |= r->state == s->abandoned_state;
    }
    backup_log_reader_deinit(&reader);
}

static struct replay read_copy(struct sim *s, const struct backup_object *copy)
{
    struct kv_manifest manifest;
    struct replay r = {.index = copy->last, .revision = copy->revision};

    if (backup_fetch_manifest(&s->target->base, copy, &manifest) != OK)
        fail(s, "X4 download", s->target->base.report);
    r.state = be64_decode(manifest.files[0].hash);
    r.has_abandoned_state = r.state == s->abandoned_state;
    kv_manifest_deinit(&manifest);
    return r;
}

/* Up to the entry `last`. */
struct replay backup_sim_replay(struct sim *s, const struct backup_catalog *c, const struct backup_route *route,
                                uint64_t last)
{
    const err_t trouble = s->target->trouble;
    struct replay r;

    s->target->trouble = OK;
    r = route->copy.kind == BACKUP_COPY ? read_copy(s, &route->copy) : backup_sim_first_state(s, c, route);
    for (size_t i = 0; i < route->count; i++)
        replay_log(s, &route->logs[i], last, &r);
    s->target->trouble = trouble;
    return r;
}

/* From every base backup of a history to its end. Returns the newest state. */
static struct replay replay_history(struct sim *s, const struct backup_catalog *c, uint64_t writer,
                                    struct replay newest)
{
    struct backup_history h;

    backup_history_find(c, s->cluster, writer, &h);
    for (const struct backup_object *o = c->objects; o < c->objects + c->count; o++) {
        struct backup_route route;
        struct replay r;

        if (o->kind != BACKUP_COPY || o->last > backup_history_reach(&h, o))
            continue;
        backup_route_from(c, &h, o, &(struct backup_goal){0}, &route);
        r = backup_sim_replay(s, c, &route, UINT64_MAX);
        newest.state = max_u64(newest.state, r.state);
        newest.has_abandoned_state |= r.has_abandoned_state;
        backup_route_deinit(&route);
    }
    backup_history_deinit(&h);
    return newest;
}

static struct replay replay_all(struct sim *s)
{
    struct backup_catalog c = backup_sim_catalog(s);
    struct replay newest = {0};
    struct backup_ranges all;

    backup_ranges_find(&c, s->cluster, &all);
    for (size_t i = 0; i < all.count; i++)
        if (i == 0 || all.ranges[i].writer != all.ranges[i - 1].writer)
            newest = replay_history(s, &c, all.ranges[i].writer, newest);
    backup_ranges_deinit(&all);
    backup_catalog_deinit(&c);
    return newest;
}

/* The disk may be lost after any upload. */
static void check_upload(struct sim *s)
{
    if (s->now_ms < s->watch_until_ms && !replay_all(s).has_abandoned_state)
        fail(s, "B5 abandoned", "the end of the abandoned run cannot be restored");
}

static void acknowledge(struct sim *s, uint64_t last)
{
    s->acknowledged.last = max_u64(s->acknowledged.last, last);
    s->acknowledged.is_new = true;
}

/* --- the writer's steps ------------------------------------------------------------------------------------------- */

static void read_wal(const struct sim *s, struct member *m, const struct backup_step *step)
{
    const size_t count = step->from <= m->trimmed ? 0 : (size_t)min_u64(step->to - step->from, READ_MAX);
    struct raft_log_entry entries[READ_MAX];

    assert(step->to <= m->applied + 1);
    for (size_t i = 0; i < count; i++) {
        const struct entry *e = &s->log[step->from + i];
        const size_t len = e->revision == e[-1].revision ? 0 : sizeof e->states;

        entries[i] =
            (struct raft_log_entry){.term = e->term, .index = step->from + i, .data = bytes_of(e->states, len)};
    }
    EACH_WRITER(w, m)
        backup_writer_read(*w, s->now_ms, count == 0 ? ERR_COMPACTED : OK, entries, count);
}

static void list(struct sim *s, struct member *m, const struct backup_step *step)
{
    struct backup_catalog c = {0};
    const err_t err = backup_catalog_read(&s->target->base, s->cluster, &c);

    EACH_WRITER(w, m) {
        struct backup_excerpt excerpt = {0};
        struct backup_tips tips = {0};

        if (step->kind == BACKUP_LOOK) {
            backup_tips_find(&c, s->cluster, step->writer, &tips);
            backup_writer_looked(*w, s->now_ms, err, &tips);
        } else {
            backup_excerpt_take(&c, s->cluster, step->writer, &excerpt);
            backup_writer_checked(*w, s->now_ms, err, &excerpt);
        }
        backup_tips_deinit(&tips);
        backup_excerpt_deinit(&excerpt);
    }
    backup_catalog_deinit(&c);
}

static void put_or_remove(struct sim *s, struct member *m, const struct backup_step *step)
{
    uint64_t bytes = 0;
    err_t err;

    s->target->base.is_connected = m->is_connected;
    err = backup_step_run(step, &s->target->base, &bytes);
    if (step->kind != BACKUP_PUT)
        return;
    if (err == OK)
        check_upload(s);
    if (err == OK && s->loses_responses && draw(s, 4) == 1)
        err = ERR_IO;
    m->is_connected = err == OK && draw(s, 16) != 1;
    if (m == s->snapshot.of)
        s->snapshot.member.is_connected = false;
    if (err == OK && step->log.format != 0)
        acknowledge(s, step->log.last);
    trace_event(s, m, err == OK ? step->name : "an upload fails");
    s->totals->cover[COVER_LATE_UPLOAD] += err == OK && m->life == DOWN;
    EACH_WRITER(w, m)
        backup_writer_put(*w, s->now_ms, err, bytes);
}

static void identify(struct sim *s, struct member *m, const struct backup_step *step)
{
    const struct backup_identity id = {.cluster = s->cluster,
                                       .writer = step->writer,
                                       .start = {.origin = s->origin, .passed_over = step->passed_over},
                                       .applied = m->applied,
                                       .members = BYTES_LIT("a=b")};
    const err_t err = backup_identity_put(&s->target->base, &id);

    s->acknowledged.is_new |= err == OK;
    EACH_WRITER(w, m)
        backup_writer_identified(*w, s->now_ms, err);
}

static void complete(struct sim *s, struct member *m, struct request *r)
{
    if (r->step.kind == BACKUP_REST || s->now_ms < r->end_ms)
        return;
    if (r->step.kind == BACKUP_READ)
        read_wal(s, m, &r->step);
    else if (r->step.kind == BACKUP_LOOK || r->step.kind == BACKUP_CHECK)
        list(s, m, &r->step);
    else if (r->step.kind == BACKUP_IDENTIFY)
        identify(s, m, &r->step);
    else
        put_or_remove(s, m, &r->step);
    r->step = r->twin_step = (struct backup_step){.kind = BACKUP_REST};
    s->totals->work++;
}

static void schedule(struct sim *s, struct request *r)
{
    const uint64_t entries = r->step.log.format == 0 ? 0 : r->step.log.last + 1 - r->step.log.first;

    r->end_ms = s->now_ms + (r->step.kind == BACKUP_LOOK ? draw(s, 3000) : 0); /* a listing has many pages */
    if (r->step.kind != BACKUP_READ)
        r->end_ms += min_u64(s->round_trip_ms + entries * s->ms_per_entry, CALM_MS / 2);
}

/* --- base backups ------------------------------------------------------------------------------------------------- */

static void begin_copy(const struct sim *s, struct member *m)
{
    m->copy = (struct backup_object){.cluster = s->cluster,
                                     .writer = backup_writer_id(m->writers[OWN]),
                                     .kind = BACKUP_COPY,
                                     .last = m->applied,
                                     .revision = s->log[m->applied].revision,
                                     .unix_ms = unix_ms_of(s, m)};
    m->copy_state = s->log[m->applied].states[1];
    m->frozen_ms = s->now_ms;
    m->copy_end_ms = s->now_ms + 3 * s->round_trip_ms + s->copy_ms;
    EACH_WRITER(w, m)
        backup_writer_copy_began(*w, m->applied);
    m->log.step.at_ms = m->log.twin_step.at_ms = 0;
}

static err_t put_manifest(struct sim *s, const struct member *m)
{
    const struct kv_manifest manifest = {
        .at = {.index = m->copy.last, .term = s->log[m->copy.last].term, .conf = {.voters = {1}, .voter_count = 1}},
        .revision = (int64_t)m->copy.revision,
        .files = &(struct kv_manifest_file){.name = "000001.sst", .bytes = 1},
        .file_count = 1};
    char name[BACKUP_NAME_MAX + 1];
    struct buf bytes = {0};
    err_t err;

    be64_encode(manifest.files[0].hash, m->copy_state);
    kv_manifest_encode(&manifest, &bytes);
    backup_object_name(&m->copy, name);
    err = backup_target_put_bytes(&s->target->base, name, buf_bytes(&bytes));
    trace_event(s, m, err == OK ? name : "a base backup fails");
    buf_deinit(&bytes);
    return err;
}

static void end_copy(struct sim *s, struct member *m)
{
    struct backup_garbage garbage = {0};
    struct backup_retention r = {.target = &s->target->base,
                                 .cluster = s->cluster,
                                 .writer = m->copy.writer,
                                 .now_unix_ms = m->copy.unix_ms,
                                 .keep_ms = RETENTION_MS,
                                 .copy_every_ms = COPY_EVERY_MS,
                                 .garbage = &garbage};
    err_t err = backup_writer_copy_permit(m->writers[OWN], m->copy.writer);

    if (err == ERR_BUSY)
        return;
    err = err ?: put_manifest(s, m);
    if (err == OK && backup_retain(&r) != OK)
        fail(s, "X2 retention", s->target->base.report);
    if (err == OK) {
        check_upload(s);
        acknowledge(s, m->copy.last);
        s->acknowledged.has_copy = true;
    }
    EACH_WRITER(w, m)
        if (m->copy.writer == backup_writer_id(*w))
            backup_writer_copied(*w, m->frozen_ms, s->now_ms, err);
    m->copy.writer = 0;
    backup_garbage_deinit(&garbage);
}

/* --- a member, as server_backup.c drives it ----------------------------------------------------------------------- */

static void free_writers(struct member *m)
{
    EACH_WRITER(w, m)
        backup_writer_free(*w);
}

void backup_sim_start(struct sim *s, struct member *m)
{
    const struct backup_writer_options o = {.cluster = s->cluster,
                                            .delay_ms = 2000,
                                            .copy_every_ms = COPY_EVERY_MS,
                                            .seed = draw(s, UINT32_MAX),
                                            .restored_revision = s->uploads_late ? 0 : s->origin.first_revision};

    free_writers(m);
    m->writers[OWN] = backup_writer_new(&o);
    m->writers[TWIN] = backup_writer_new(&o);
    m->life = RUNS;
    m->log = m->aside = (struct request){.step.kind = BACKUP_REST};
    m->copy.writer = m->stale_until_ms = m->put_back_id = 0;
    m->is_connected = m->was_put_back = false;
    trace_event(s, m, "starts");
}

static void depose(struct sim *s)
{
    s->leader = NULL;
    s->election_ms = s->now_ms + (draw(s, 8) == 1 ? draw(s, 30000) : 0);
}

/* An upload that has left may still arrive. */
static void halt(struct sim *s, struct member *m)
{
    m->life = DOWN;
    m->until_ms = s->now_ms + draw(s, 8000);
    if (m == s->leader)
        depose(s);
    trace_event(s, m, "is down");
}

static void check_writer(struct sim *s, struct member *m)
{
    if (m->led_writer == backup_writer_id(m->writers[OWN]) && m->led_term != s->term)
        fail(s, "B4 term", "a writer leads in a second term");
    if (s->first_revision != 0 && !s->has_forked && backup_writer_history(m->writers[OWN]) != 0 &&
        backup_writer_lacks_copy(m->writers[OWN]))
        fail(s, "B4 log", "a writer has found no log to continue");
    m->led_writer = backup_writer_id(m->writers[OWN]);
    m->led_term = s->term;
}

static void ask(struct sim *s, struct member *m, const struct backup_facts *f, struct request *r,
                void (*next)(struct backup_writer *w, const struct backup_facts *f, struct backup_step *out))
{
    next(m->writers[OWN], f, &r->step);
    if (m->writers[TWIN] != NULL)
        next(m->writers[TWIN], f, &r->twin_step);
    schedule(s, r);
}

static void advance(struct sim *s, struct member *m)
{
    const bool is_stale = s->now_ms < m->stale_until_ms && m != s->leader;
    const struct backup_facts f = {.now_ms = s->now_ms,
                                   .unix_ms = unix_ms_of(s, m),
                                   .leads = is_stale || leads(s, m),
                                   .flush = m->life == STOPS || s->leader == NULL,
                                   .term = is_stale ? m->led_term : s->term,
                                   .committed = is_stale ? m->applied : s->committed,
                                   .applied = m->applied,
                                   .revision = (int64_t)s->log[m->applied].revision,
                                   .writes_plain = true}; /* compression would take most of the time */

    if (s->leader != NULL && m != s->leader && leads(s, s->leader))
        EACH_WRITER(w, m)
            backup_writer_heard_uploaded(*w, backup_writer_uploaded(s->leader->writers[OWN]));
    ask(s, m, &f, &m->log, backup_writer_next);
    if (m->aside.step.kind == BACKUP_REST)
        ask(s, m, &f, &m->aside, backup_writer_next_aside);
    if (leads(s, m))
        check_writer(s, m);
    if (f.leads && m->copy.writer == 0 && backup_writer_copy_due(m->writers[OWN], s->now_ms))
        begin_copy(s, m);
}

/* A cluster's only member restarts. Its raised revision is left out, because no restore may depend on it. */
static void note_future(struct sim *s, struct member *m)
{
    if (!m->was_put_back)
        fail(s, "B6 future", "a member that was not put back finds its future");
    m->put_back_id = backup_writer_put_back_id(m->writers[OWN]);
    s->totals->cover[COVER_FUTURE]++;
    trace_event(s, m, "finds its future");
    if (s->member_count == 1)
        halt(s, m);
}

static void run_member(struct sim *s, struct member *m)
{
    if (s->now_ms >= max_u64(m->stalled_until_ms, m->stale_until_ms))
        m->applied = s->committed;
    complete(s, m, &m->aside);
    if (m->copy.writer != 0 && s->now_ms >= m->copy_end_ms)
        end_copy(s, m);
    if (m->log.step.kind == BACKUP_REST && s->now_ms >= m->log.step.at_ms)
        advance(s, m);
    EACH_WRITER(w, m)
        backup_writer_tick(*w, s->now_ms, m->applied);
    m->trimmed =
        max_u64(m->trimmed, min_u64(backup_writer_hold(m->writers[OWN]), backup_writer_uploaded(m->writers[OWN])));
    if (backup_writer_put_back_id(m->writers[OWN]) != m->put_back_id)
        note_future(s, m);
    if (m->life == STOPS && s->now_ms >= m->until_ms)
        halt(s, m);
}

/* --- the cluster and its faults ----------------------------------------------------------------------------------- */

void backup_sim_commit(struct sim *s, bool is_write)
{
    const struct entry *last = &s->log[s->committed];

    assert(s->committed + 1 < LOG_MAX);
    s->log[++s->committed] = (struct entry){s->term,
                                            last->revision + is_write,
                                            s->now_ms,
                                            {last->states[1], is_write ? ++s->state_count : last->states[1]}};
}

static void elect(struct sim *s, struct member *m)
{
    if (m->life != RUNS)
        return;
    s->leader = m;
    s->term++;
    backup_sim_commit(s, false);
    s->term_index = s->committed;
    trace_event(s, m, "is elected");
}

void backup_sim_tick(struct sim *s)
{
    s->now_ms += TICK_MS;
    if (s->leader == NULL && s->now_ms >= s->election_ms)
        elect(s, &s->members[draw(s, s->member_count)]);
    else if (s->leader != NULL && !s->is_idle && draw(s, 2) == 0)
        backup_sim_commit(s, true);
    EACH_MEMBER(m, s) {
        complete(s, m, &m->log);
        if (m->life != DOWN)
            run_member(s, m);
        else if (s->now_ms >= m->until_ms)
            backup_sim_start(s, m);
    }
}

static void disturb_member(struct sim *s, struct member *m)
{
    enum { TRANSFER, STOP, CRASH, KINDS };
    const uint32_t kind = draw(s, KINDS);

    if (m->life != RUNS)
        return;
    if (kind == CRASH) {
        halt(s, m);
    } else if (kind == STOP) {
        m->life = STOPS;
        m->until_ms = s->now_ms + STOP_MS;
    }
    if (m == s->leader)
        depose(s);
}

static void take_snapshot(struct sim *s, struct member *m)
{
    struct member *image = &s->snapshot.member;

    if (m->life != RUNS || m->writers[TWIN] == NULL)
        return;
    s->snapshot =
        (struct snapshot){m, *m, s->now_ms, s->committed, s->term, s->term_index, s->election_ms, m == s->leader};
    image->writers[OWN] = m->writers[TWIN];
    image->writers[TWIN] = m->writers[TWIN] = NULL;
    image->log.step = m->log.twin_step;
    image->aside.step = m->aside.twin_step;
    trace_event(s, m, "is in a snapshot");
}

/* Its clock goes back too, or the hypervisor corrects it. */
static void put_cluster_back(struct sim *s)
{
    const struct snapshot *old = &s->snapshot;

    s->now_ms = draw(s, 2) == 0 ? old->now_ms : s->now_ms;
    s->committed = old->committed;
    s->term = old->term;
    s->term_index = old->term_index;
    s->election_ms = old->election_ms;
    s->leader = old->leads ? old->of : NULL;
    s->has_forked = true;
    s->abandoned_state = replay_all(s).state;
    s->watch_until_ms = s->now_ms + WATCH_MS;
}

static void put_back(struct sim *s)
{
    struct member *m = s->snapshot.of;

    free_writers(m);
    *m = s->snapshot.member;
    m->was_put_back = true;
    if (s->member_count == 1)
        put_cluster_back(s);
    else if (m == s->leader)
        depose(s);
    /* Left out: a deposed leader that still looks for its log. It cannot match a log that is ahead, and begins another. */
    if (s->member_count > 1 && s->snapshot.leads && m->led_term == s->snapshot.term &&
        backup_writer_history(m->writers[OWN]) != 0)
        m->stale_until_ms = s->now_ms + draw(s, 4000);
    s->snapshot.of = NULL;
    trace_event(s, m, "is put back");
}

void backup_sim_disturb(struct sim *s)
{
    if (s->has_snapshots && s->snapshot.of == NULL && about_every(s, 10000))
        take_snapshot(s, s->leader ?: s->members);
    else if (s->has_snapshots && s->snapshot.of != NULL && about_every(s, 10000))
        put_back(s);
    if (about_every(s, 25000)) {
        s->target->trouble = draw(s, 3) == 1 ? ERR_IO : OK;
        s->round_trip_ms = draw(s, 2) * (uint64_t)draw(s, 3000);
        s->ms_per_entry = draw(s, 2) * (uint64_t)draw(s, 800);
        s->is_idle = draw(s, 6) == 1;
        s->loses_responses = draw(s, 4) == 1;
    }
    if (s->leader != NULL && about_every(s, 8000))
        disturb_member(s, s->leader);
    if (about_every(s, 30000))
        disturb_member(s, &s->members[draw(s, s->member_count)]);
    if (s->leader != NULL && about_every(s, s->committed == s->term_index ? 500 : 10000))
        s->leader->stalled_until_ms = s->now_ms + draw(s, 8000);
}

static void calm(struct sim *s, uint64_t ms)
{
    const uint64_t end_ms = s->now_ms + ms;

    s->target->trouble = OK;
    s->loses_responses = false;
    s->round_trip_ms = s->ms_per_entry = 0;
    while (s->now_ms < end_ms) {
        s->is_idle = s->now_ms + STOP_MS >= end_ms;
        backup_sim_tick(s);
    }
    s->is_idle = false;
}

/* --- the checks --------------------------------------------------------------------------------------------------- */

/* Revision 0: the newest state. */
static void check_restore(struct sim *s, const struct backup_catalog *c, uint64_t revision)
{
    const char *check = revision == 0 ? "B2 newest state" : "B1 revision";
    struct backup_goal goal = {.revision = (int64_t)revision,
                               .writer = s->has_forked ? backup_writer_id(s->members[0].writers[OWN]) : 0};
    struct backup_route route;
    char report[1024];

    if (backup_choose(c, NULL, &goal, report, sizeof report, &route) != OK)
        fail(s, check, report);
    if (revision == 0 && backup_sim_replay(s, c, &route, UINT64_MAX).state != s->log[s->committed].states[1])
        fail(s, check, "the restore has other data than the cluster");
    if (route.passes_over && !s->has_forked)
        fail(s, check, "the restore warns of another history");
    if (route.revision < (revision ?: s->log[s->committed].revision))
        fail(s, check, "the route ends early");
    backup_route_deinit(&route);
}

static void check_backup(struct sim *s)
{
    struct backup_catalog c = backup_sim_catalog(s);
    bool has_contained = false;

    for (const struct entry *e = &s->log[s->committed];
         !s->has_forked && e->revision > s->first_revision && e->at_ms + RETENTION_MS - SKEW_MS > s->now_ms; e--)
        check_restore(s, &c, e->revision);
    check_restore(s, &c, 0);
    if (s->has_forked)
        replay_all(s);
    EACH_MEMBER(m, s)
        if (s->log[backup_writer_hold(m->writers[OWN])].revision > s->log[m->trimmed].revision + 1)
            fail(s, "B3 hold", "a member keeps entries that are uploaded");
    for (size_t i = 0; i < c.count; i++)
        has_contained |= c.objects[i].contained_in != 0;
    s->totals->cover[COVER_CONTAINED] += has_contained;
    backup_catalog_deinit(&c);
}

static void check_expiry(struct sim *s)
{
    struct backup_catalog c = backup_sim_catalog(s);
    struct backup_ranges all;
    char report[1024] = "a branch has not expired";

    backup_ranges_find(&c, 0, &all);
    backup_ranges_tell(&c, 0, report, sizeof report);
    if (all.count != 1 && !s->has_forked)
        fail(s, "B7 expiry", report);
    backup_ranges_deinit(&all);
    backup_catalog_deinit(&c);
}

static void simulate(struct sim *s, uint64_t seconds)
{
    s->member_count = draw(s, 3) == 1 ? 1 : MEMBERS_MAX;
    s->has_snapshots = draw(s, 3) != 0;
    s->log[0].revision = 1;
    EACH_MEMBER(m, s) {
        m->clock_ahead_ms = draw(s, 2) * (uint64_t)draw(s, SKEW_MS);
        backup_sim_start(s, m);
    }
    calm(s, CALM_MS / 2);
    s->first_revision = s->log[s->committed].revision;
    for (uint64_t done_ms = 0; done_ms < seconds * 1000; done_ms += FAULTS_MS) {
        for (int i = 0; i < FAULTS_MS / TICK_MS; i++) {
            backup_sim_disturb(s);
            backup_sim_tick(s);
        }
        calm(s, CALM_MS);
        check_backup(s);
    }
    calm(s, RETENTION_MS + 2 * COPY_EVERY_MS);
    check_expiry(s);
    check_backup(s);
    if (!s->has_forked)
        backup_sim_lose_machines(s);
    s->totals->seeds++;
    s->totals->virtual_us += s->now_ms * 1000;
}

/* --- for small_sim.h ---------------------------------------------------------------------------------------------- */

static struct sim *open_run(const struct seeds_attempt *a, struct tape *tape, struct seeds_totals *totals)
{
    struct sim *s = mem_zalloc(sizeof *s);

    s->totals = totals;
    s->cluster = FIRST_CLUSTER;
    s->tracing = a->trace_all;
    s->target = memory_target_new();
    s->tape = tape;
    return s;
}

static uint64_t hash(const struct sim *s)
{
    return s->committed << 32 ^ s->target->puts;
}

static void print_options(const struct sim *s)
{
    printf("members %" PRIu32 ", at %" PRIu64 " ms\n", s->member_count, s->now_ms);
}

static void close_run(struct sim *s, bool ok)
{
    for (size_t i = 0; ok && i < s->member_count; i++)
        free_writers(&s->members[i]);
    if (ok && s->snapshot.of != NULL)
        free_writers(&s->snapshot.member);
    memory_close(&s->target->base);
    mem_free(s);
}

static const struct seeds_mutant mutants[] = {BACKUP_MUTANTS(SEEDS_MUTANT)};

const struct small_sim small_sim = {.name = "backup_sim",
                                    .work = "steps",
                                    .seconds = 300,
                                    .cover = cover,
                                    .cover_count = ARRAY_LEN(cover),
                                    .mutants = mutants,
                                    .mutant_count = ARRAY_LEN(mutants),
                                    .open = open_run,
                                    .simulate = simulate,
                                    .hash = hash,
                                    .print_options = print_options,
                                    .close = close_run};
