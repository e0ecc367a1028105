/* Every service works on slow disks and links that are steady (cluster_sim_lasting.c). The bounds follow from the round
 * trips and fsyncs that a request needs by itself. One whose bound exceeds the request timeout may time out instead.
 *
 *   SV1  a linearizable read succeeds, and waits for no round of another read
 *   SV2  each of many leases is renewed, without an fsync, and none expires
 *   SV3  every watcher gets to each revision
 *   SV4  membership changes in a row succeed, through any member */
#include "tests/sim/cluster_sim.h"

enum {
    TICK_US = 50000,
    BURST_TICKS = 400, /* the first ones, with more reads than there can be rounds */
    BURST_TICK_US = 5000,
    READS_MAX = 256,
    LEASES_MAX = 100,
    FIRST_LEASE_ID = 1000000,
    LEASE_TTL_S = 6,
    RENEW_EVERY_US = 2000000,
    SYNCS_PER_APPLY = 4, /* the one under way, the entry's, and the same for the commit of a membership change */
    SLACK_US = 25000,
    DELAYS = 30,             /* of the usual means, for their spread */
    WATCH_SLACK_US = 6000000 /* a progress request, and an I/O loop that is late */
};

struct timed_read {
    struct node_read read;
    struct cs_services *of;
    uint64_t asked_us, bound_us; /* asked_us 0: it is unused */
};

struct kept_lease {
    struct node_request grant;
    struct lease_call renewal;
    struct cs_services *of;
    uint64_t asked_us;
    bool is_renewing;
};

struct cs_services {
    struct cs *sim;
    struct cs_member *leader, *reader, *holder;
    uint64_t trip_us, sync_us, slack_us;
    struct timed_read reads[READS_MAX];
    struct kept_lease leases[LEASES_MAX];
    uint32_t ticks, lease_count;
    struct member_change change;
    uint64_t change_us; /* when it was requested; 0: none is under way */
    int64_t watched_rev;
    uint64_t watched_us;
};

static struct cs_member *some_member(struct cs *s)
{
    return &s->members[tape_draw(&s->tape, TAPE_LOAD, s->member_count)];
}

static void check_result(struct cs *s, const char *check, enum status status, uint64_t asked_us, uint64_t bound_us)
{
    CS_CHECK(s, check, s->now_us <= asked_us + bound_us && (status == STATUS_OK || bound_us > 900 * CS_REQUEST_MS),
             "'%s' after %" PRIu64 " ms; the bound is %" PRIu64, status_text(status), (s->now_us - asked_us) / 1000,
             bound_us / 1000);
}

/* --- reads --- */

static void read_done(struct node_read *read, enum status status)
{
    struct timed_read *r = LIST_ENTRY(read, struct timed_read, read);

    check_result(r->of->sim, "SV1 reads", status, r->asked_us, r->bound_us);
    cs_cover(r->of->sim, CS_COVER_LIVE_READS);
    r->asked_us = 0;
}

static void read_once(struct cs_services *v)
{
    struct timed_read *r = &v->reads[v->ticks % READS_MAX];
    const uint64_t trips_us = (v->reader == v->leader ? 1 : 2) * v->trip_us;

    if (r->asked_us != 0)
        return;
    *r = (struct timed_read){.read.done = read_done,
                             .of = v,
                             .asked_us = v->sim->now_us,
                             .bound_us = trips_us * 115 / 100 + SYNCS_PER_APPLY * v->sync_us + v->slack_us};
    node_read(v->reader->node, &r->read);
    cs_member_touch(v->reader);
}

/* --- leases --- */

static void granted(struct node_request *r, enum status status, struct bytes reply)
{
    (void)status, (void)reply;
    r->done = NULL;
}

static void grant(struct cs_services *v, uint32_t number)
{
    Etcdserverpb__LeaseGrantRequest q = ETCDSERVERPB__LEASE_GRANT_REQUEST__INIT;
    struct kept_lease *l = &v->leases[number];
    struct buf body = {0};
    enum status status;

    q.id = FIRST_LEASE_ID + number;
    q.ttl = LEASE_TTL_S;
    pb_encode(&q.base, &body);
    *l = (struct kept_lease){.grant.done = granted, .renewal.id = q.id, .of = v};
    status = node_propose(v->leader->node, &l->grant, REQUEST_LEASE_GRANT, buf_bytes(&body), 0, false);
    buf_deinit(&body);
    CS_CHECK(v->sim, "SV2 leases", status == STATUS_OK, "a grant is refused: %s", status_text(status));
}

/* On a follower it may wait for one earlier request, which takes two round trips like its own. */
static void renewed(struct lease_call *call, enum status status, Etcdserverpb__LeaseTimeToLiveResponse *reply)
{
    struct kept_lease *l = LIST_ENTRY(call, struct kept_lease, renewal);
    const struct cs_services *v = l->of;

    check_result(v->sim, "SV2 leases", status, l->asked_us, 5 * v->trip_us + 2 * v->slack_us);
    CS_CHECK(v->sim, "SV2 leases", reply->ttl == LEASE_TTL_S, "lease %" PRId64 " is gone", call->id);
    cs_cover(v->sim, CS_COVER_LIVE_RENEWALS);
    l->is_renewing = false;
}

static void renew_due(struct cs_services *v)
{
    for (struct kept_lease *l = v->leases; l < v->leases + v->lease_count; l++) {
        int64_t ttl, left_ms;

        if (l->is_renewing || v->sim->now_us < l->asked_us + RENEW_EVERY_US ||
            !lessor_get(node_lessor(v->leader->node), l->renewal.id, 0, &ttl, &left_ms))
            continue;
        l->renewal = (struct lease_call){.kind = ASK_LEASE_RENEW, .id = l->renewal.id, .done = renewed};
        l->asked_us = v->sim->now_us;
        l->is_renewing = true;
        node_lease_call(v->holder->node, &l->renewal);
    }
    cs_member_touch(v->holder);
}

void cs_services_lease_expired(struct cs *s, int64_t id)
{
    CS_CHECK(s, "SV2 leases", s->live.services == NULL || id < FIRST_LEASE_ID || lease_id_is_per_key(id),
             "lease %" PRId64 " expires, although it is renewed", id);
}

/* --- watches --- */

static void check_watchers(struct cs_services *v)
{
    struct cs *s = v->sim;

    for (const struct cs_watcher *w = s->watchers; w < s->watchers + CS_WATCHERS; w++) {
        if (w->next_rev > v->watched_rev)
            continue;
        CS_CHECK(s, "SV3 watches",
                 s->now_us <= v->watched_us + v->trip_us + SYNCS_PER_APPLY * v->sync_us + WATCH_SLACK_US,
                 "watcher %u does not get to revision %" PRId64, w->number, v->watched_rev);
        return;
    }
    v->watched_rev = s->model.rev;
    v->watched_us = s->now_us;
}

/* --- membership --- */

/* The leader may first have to apply the change before. */
static uint64_t change_bound_us(const struct cs_services *v)
{
    return 3 * (v->trip_us + SYNCS_PER_APPLY * v->sync_us + v->slack_us);
}

static void changed(struct member_change *c, enum status status, const char *text, struct bytes reply)
{
    struct cs_services *v = LIST_ENTRY(c, struct cs_services, change);

    (void)text, (void)reply;
    check_result(v->sim, "SV4 membership", status, v->change_us, change_bound_us(v));
    cs_cover(v->sim, CS_COVER_LIVE_CHANGES);
    v->change_us = 0;
}

static void change_members(struct cs_services *v)
{
    struct cs_member *m = some_member(v->sim);
    char *urls[] = {m->url};
    enum status status;

    if (v->change_us != 0) {
        CS_CHECK(v->sim, "SV4 membership", v->sim->now_us <= v->change_us + change_bound_us(v), "no response");
        return;
    }
    if (v->sim->has_witness && v->sim->now_us + change_bound_us(v) > v->sim->live.end_us)
        return; /* a member is killed then, and the witness does not stand in during a change */
    v->change = (struct member_change){.done = changed};
    v->change_us = v->sim->now_us;
    status = node_member_update(m->node, &v->change, m->id, urls, 1);
    CS_CHECK(v->sim, "SV4 membership", status == STATUS_OK, "a change is refused: %s", status_text(status));
    cs_member_touch(m);
}

/* --- all of them --- */

void cs_services_event(struct cs *s)
{
    struct cs_services *v = s->live.services;

    if (v == NULL)
        return;
    v->ticks++;
    read_once(v);
    renew_due(v);
    check_watchers(v);
    change_members(v);
    cs_schedule(s, CS_SERVICE, v->ticks < BURST_TICKS ? BURST_TICK_US : TICK_US, NULL);
}

void cs_services_begin(struct cs *s)
{
    const struct cs_options *o = &s->options;
    struct cs_services *v = s->live.services = mem_zalloc(sizeof *v);

    v->sim = s;
    v->leader = cs_leader(s);
    v->reader = some_member(s);
    v->holder = some_member(s);
    v->trip_us = 2 * s->live.link_us[0][1];
    v->sync_us = v->leader->sync_us;
    v->slack_us = SLACK_US + DELAYS * (uint64_t)(o->delay_us + o->disk_us + o->report_us + o->turn_us);
    v->lease_count = 1 + tape_draw(&s->tape, TAPE_LOAD, LEASES_MAX);
    v->watched_us = s->now_us;
    for (uint32_t i = 0; i < v->lease_count; i++)
        grant(v, i);
    cs_member_touch(v->leader);
    cs_schedule(s, CS_SERVICE, 1000 * CS_ELECTION_MS, NULL);
}

void cs_services_end(struct cs *s)
{
    struct cs_services *v = s->live.services;

    if (v == NULL)
        return;
    for (struct timed_read *r = v->reads; r < v->reads + READS_MAX; r++)
        if (r->asked_us != 0)
            node_read_forget(&r->read);
    for (struct kept_lease *l = v->leases; l < v->leases + v->lease_count; l++) {
        if (l->grant.done != NULL)
            node_forget(v->leader->node, &l->grant);
        if (l->is_renewing)
            node_lease_forget(&l->renewal);
    }
    if (v->change_us != 0)
        node_member_forget(&v->change);
    mem_free(v);
    s->live.services = NULL;
}
