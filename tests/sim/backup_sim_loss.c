/* The last part of backup_sim: all machines are lost, and the newest state is restored into a new cluster, several times in
 * a row. A loss comes at any moment, often right after the restore. The restored cluster writes at once, while the target
 * is slow or fails, and its first base backup may take long. After every upload, a restore of the newest state
 *   L1. equals the model at the revision that it reports;
 *   L2. has every write that the target has acknowledged;
 *   L3. is refused only while a history's notes are missing, or the cluster's log begins late and it has no base backup. */
#include <stdio.h>

#include "server/backup/origin.h"
#include "tests/sim/backup_sim.h"

enum { LOSSES = 4, LIFE_MS_MAX = 30000, BURST_MAX = 60, BUMP = 1000000 };

static uint32_t draw(struct sim *s, uint32_t bound)
{
    return tape_draw(s->tape, TAPE_FAULT, bound);
}

/* As in bootstrap_restored(). */
static uint64_t first_index(const struct sim *s)
{
    return s->member_count + 1;
}

/* As origin_replay_run(). */
struct replay backup_sim_first_state(struct sim *s, const struct backup_catalog *c, const struct backup_route *route)
{
    struct backup_origin origin;
    struct backup_route source;
    struct backup_history h;
    struct replay r;

    backup_history_find(c, route->copy.cluster, route->writer, &h);
    if (!backup_origin_find(c, route->copy.cluster, &h, &origin) ||
        !backup_origin_source(c, origin.note, &(struct backup_goal){0}, &source))
        fail(s, "L1 origin", "a route begins at an origin that has no source");
    r = backup_sim_replay(s, c, &source, origin.note->last);
    if (r.index != origin.note->last || r.revision != origin.note->source_revision)
        fail(s, "L1 origin", "the source of an origin is another point than its note names");
    s->totals->cover[COVER_ORIGIN]++;
    s->totals->cover[COVER_ORIGIN_CHAIN] += source.copy.kind == BACKUP_ORIGIN;
    backup_route_deinit(&source);
    backup_history_deinit(&h);
    return (struct replay){first_index(s), r.state, origin.note->revision, .is_from_origin = true};
}

struct restored {
    uint64_t cluster; /* 0: the restore is refused */
    struct replay end;
};

/* A leader that finds no anchor in its predecessor's log begins another history. */
static bool lacks_notes(const struct sim *s, const struct backup_catalog *c)
{
    const struct backup_span all = backup_catalog_cluster(c, s->cluster);
    bool lacks = false;

    BACKUP_SPAN_EACH(o, all) {
        struct backup_history h;
        bool has_members = false;

        if (!backup_history_ends(c, o))
            continue;
        backup_history_find(c, s->cluster, o->writer, &h);
        for (const struct backup_object *n = c->notes; n < c->notes + c->note_count; n++)
            has_members |= n->kind == BACKUP_MEMBERS && backup_history_reach(&h, n) != 0;
        lacks |= !has_members;
        backup_history_deinit(&h);
    }
    return lacks;
}

static void check_refusal(struct sim *s, const struct backup_catalog *c, const char *report)
{
    if (lacks_notes(s, c))
        return;
    if (s->acknowledged.has_copy || !s->uploads_late)
        fail(s, "L3 refused", report);
    s->totals->cover[COVER_LATE_LOG]++;
}

/* While the target has nothing of the cluster, a restore gives its origin again. */
static void check_state(struct sim *s, const struct restored *r)
{
    const bool is_own = r->cluster == s->cluster;
    const struct entry *e = &s->log[is_own ? r->end.index : first_index(s)];

    if (r->end.state != e->states[1] || r->end.revision != (is_own ? e->revision : s->origin.revision))
        fail(s, "L1 state", "a restore differs from the cluster at the revision that it reports");
    if (e->revision < s->log[s->acknowledged.last].revision)
        fail(s, "L2 acknowledged", "a restore lacks a write that the target has acknowledged");
}

static struct restored restore_newest(struct sim *s)
{
    struct backup_catalog c = backup_sim_catalog(s);
    struct backup_goal goal = {0};
    struct backup_route route;
    struct restored r = {0};
    char report[1024];

    if (backup_choose(&c, NULL, &goal, report, sizeof report, &route) == OK) {
        r.end = backup_sim_replay(s, &c, &route, UINT64_MAX);
        if (!r.end.has_gap && backup_route_is_reached(&route, r.end.index, r.end.revision))
            r.cluster = goal.cluster;
        snprintf(report, sizeof report, "the restore does not reach the end of its route");
        backup_route_deinit(&route);
    }
    if (r.cluster != 0)
        check_state(s, &r);
    else
        check_refusal(s, &c, report);
    backup_catalog_deinit(&c);
    return r;
}

static void found_cluster(struct sim *s, const struct restored *r)
{
    const uint64_t revision = s->log[s->committed].revision + BUMP;

    s->cluster++;
    s->origin = (struct kv_origin){KV_ORIGIN_RESTORED, r->cluster, r->end.index, r->end.revision, revision, false};
    s->committed = first_index(s);
    for (uint64_t i = 0; i <= s->committed; i++)
        s->log[i] = (struct entry){1, revision, s->now_ms, {r->end.state, r->end.state}};
    s->acknowledged = (__typeof__(s->acknowledged)){0};
    s->uploads_late = draw(s, 4) == 1;
    s->copy_ms = draw(s, 2) * (uint64_t)draw(s, 2 * LIFE_MS_MAX);
    s->first_revision = 0;
    s->leader = NULL;
    s->election_ms = s->now_ms;
    EACH_MEMBER(m, s) {
        m->applied = m->trimmed = s->committed;
        backup_sim_start(s, m);
    }
}

/* Its members publish themselves, so the first leader always has a request. */
static void live(struct sim *s)
{
    const uint64_t end_ms = s->now_ms + draw(s, draw(s, 2) == 0 ? LIFE_MS_MAX : LIFE_MS_MAX / 10);

    while (s->leader == NULL)
        backup_sim_tick(s);
    for (uint32_t count = 1 + draw(s, BURST_MAX); count > 0; count--)
        backup_sim_commit(s, true);
    s->is_idle = draw(s, 2) == 1;
    while (s->now_ms < end_ms) {
        backup_sim_disturb(s);
        backup_sim_tick(s);
        if (s->acknowledged.is_new)
            (void)restore_newest(s);
        s->acknowledged.is_new = false;
    }
}

void backup_sim_lose_machines(struct sim *s)
{
    s->has_snapshots = false;
    for (int i = 0; i < LOSSES; i++) {
        const struct restored r = restore_newest(s);

        if (r.cluster == 0)
            return;
        s->now_ms += BACKUP_SILENCE_MS;
        s->round_trip_ms = draw(s, 2) * (uint64_t)draw(s, 1500);
        found_cluster(s, &r);
        live(s);
    }
    (void)restore_newest(s);
}
