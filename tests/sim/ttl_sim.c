/* ttl_sim -- the TTLs of a lone store (server/node/lessor.h), over stops, kills, boots and suspends.
 *
 * The member is the real one, on a disk in memory. Clients grant leases, put the keys of per-key leases early or late, and
 * renew, also behind long writes. A boot may have no wall clock, or one that is behind until it is set. The data may also
 * move to a machine that has been up for days. Other keys are put with a TTL in one request (server/node/node_put_ttl.h),
 * while a rival grants the IDs that the member is about to choose. Such a key must get a lease of its own.
 *
 * The model has the earliest and the latest end of each lease, in true time. Every start checks:
 *
 *   1. No lease ends before its earliest end, unless a wrong clock has dated it.
 *   2. No lease ends after its latest end. Only a kill after the renewal of a long lease, or a boot with a wrong clock,
 *      moves that, and only until a start has committed its dates.
 *   3. The member is not ready while it has a lease that expired before the start.
 *
 * And while it runs, a long lease that was renewed gets no date, so that its renewals write only once.
 *
 * The command line is that of seeds.h. */
#include <inttypes.h>
#include <stdio.h>

#include "base/mem.h"
#include "base/min.h"
#include "base/mutant.h"
#include "server/apply/applier_private.h"
#include "server/node/node_checkpoint.h"
#include "server/node/node_put_ttl.h"
#include "server/node/stage_private.h"
#include "tests/lib/fake/disk_memory.h"
#include "tests/sim/small_sim.h"
#include "tests/sim/ttl_member.h"

enum { LEASES = 6, RIVAL_TTL_S = 1000, WATCH_MS = 1000, HOUR_MS = 3600000, DAY_MS = 24 * HOUR_MS };

static const uint64_t epoch_ms = 1800000000000;

enum {
    COVER_STOP,
    COVER_KILL,
    COVER_BOOT,
    COVER_MOVE,
    COVER_SUSPEND,
    COVER_KEPT,
    COVER_EXPIRED,
    COVER_SHORT_RENEWAL,
    COVER_PUT_TTL,
    COVER_DECLINED
};
static const char *const cover[] = {"stop",           "kill",
                                    "boot",           "move to another machine",
                                    "suspend",        "lease kept",
                                    "lease expired",  "renewal behind a long write",
                                    "put with a TTL", "put with a TTL declined"};

struct lease {
    struct sim *sim;
    enum { FREE, GRANTING, AWAITS_KEY, PUTTING, LIVE } state;
    int64_t id, ttl_s; /* ID 0: the member chooses it */
    int64_t key;
    struct node_request request;
    struct lease_call renewal;
    bool is_renewing;
    uint64_t asked_ms; /* of the request or the renewal in flight */
    uint64_t earliest_ms, latest_ms;
    uint64_t settled_earliest_ms;  /* holds once the log is durable */
    bool is_renewal_open;          /* it may take effect at any time until the log is durable */
    bool was_renewed, was_cleared; /* a long lease, in this run */
    bool may_be_undated;           /* at the next start */
    bool may_be_misdated;          /* after a boot with a wrong clock, or from one */
    bool has_wrong_date, has_date_behind, saw_boot;
};

struct sim {
    struct tape *tape;
    struct seeds_totals *totals;
    uint64_t now_ms, boot, boot_ms, suspended_ms;
    enum { WALL_RIGHT, WALL_UNKNOWN, WALL_BEHIND } wall;
    struct ttl_member member;
    bool is_busy; /* with a long write */
    struct lease leases[LEASES];
    int64_t lease_count;
    int64_t chosen_id; /* by the member, for the last put with a TTL */
    struct node_request rival;
    bool rival_waits;
};

#define EACH_LEASE(l, s) for (struct lease *l = (s)->leases; l < (s)->leases + LEASES; l++)

static uint32_t draw(struct sim *s, uint32_t bound)
{
    return tape_draw(s->tape, TAPE_LOAD, bound);
}

/* --- the member ------------------------------------------------------------------------------- */

static void advance(struct sim *s, uint64_t ms)
{
    s->now_ms += ms;
    s->member.now_ms = s->now_ms - s->suspended_ms;
}

static struct clock_reading read_clocks(void *ctx)
{
    const struct sim *s = LIST_ENTRY(ctx, struct sim, member);
    const uint64_t unix_ms = epoch_ms + s->now_ms - (s->wall == WALL_BEHIND ? HOUR_MS : 0);

    return (struct clock_reading){s->boot, s->now_ms - s->boot_ms, s->wall == WALL_UNKNOWN ? 0 : unix_ms};
}

static void observe(struct ttl_member *m, const struct lease_change *change)
{
    struct sim *s = LIST_ENTRY(m, struct sim, member);

    EACH_LEASE(l, s) {
        if (l->id != change->id || change->kind != LEASE_CHECKPOINTED || !l->was_renewed)
            continue;
        CHECK(s, !l->was_cleared || change->checkpoint_ms == 0, "a renewed lease is dated again");
        l->was_cleared |= change->checkpoint_ms == 0;
    }
}

static void open_member(struct sim *s)
{
    ttl_member_open(&s->member, 0, 1, 1 + draw(s, 60),
                    (struct node_options){.incarnation = 1,
                                          .request_timeout_ms = DAY_MS,
                                          .is_embedded = true,
                                          .keeps_ttls = true,
                                          .read_clocks = read_clocks});
}

static uint64_t ttl_ms(const struct lease *l)
{
    return (uint64_t)l->ttl_s * 1000;
}

/* A renewed per-key date has a tenth of the TTL as slack, and at least a second. */
static void follow_time(struct sim *s)
{
    EACH_LEASE(l, s) {
        if (l->is_renewal_open)
            l->latest_ms = s->now_ms + ttl_ms(l) + (lease_id_is_per_key(l->id) ? max_u64(ttl_ms(l) / 10, 1000) : 0);
        l->has_wrong_date |= s->wall != WALL_RIGHT;
        l->has_date_behind |= s->wall == WALL_BEHIND;
    }
}

static void close_member(struct sim *s, bool flushes)
{
    follow_time(s);
    EACH_LEASE(l, s) {
        if (l->state == GRANTING || l->state == PUTTING)
            node_forget(s->member.node, &l->request);
        if (l->is_renewing)
            node_lease_forget(&l->renewal);
        l->state = l->state == LIVE ? LIVE : FREE;
        l->is_renewing = l->is_renewal_open = l->was_renewed = l->was_cleared = false;
        l->settled_earliest_ms = 0;
    }
    if (s->rival_waits)
        node_forget(s->member.node, &s->rival);
    s->rival_waits = false;
    ttl_member_close(&s->member, flushes);
    s->is_busy = false;
}

/* A long write ends with this. */
static void run_stage(struct sim *s)
{
    s->is_busy = false;
    s->member.booted.stage->o.applier->applying = 0;
    ttl_member_run_stage(&s->member);
    CHECK(s, !s->member.has_failed, "the member has failed");
}

/* Afterwards the dates are durable, and were read from the present clocks. */
static void settle(struct sim *s)
{
    struct ttl_member *m = &s->member;

    /* A renewal that is judged again in one turn may need a checkpoint in the next. */
    for (int idle_turns = 0; idle_turns < 2; idle_turns++) {
        for (node_turn(m->node, m->now_ms); !list_empty(&m->posted); node_turn(m->node, m->now_ms)) {
            run_stage(s);
            idle_turns = 0;
        }
    }
    follow_time(s);
    EACH_LEASE(l, s) {
        l->earliest_ms = max_u64(l->earliest_ms, l->settled_earliest_ms);
        l->is_renewal_open = l->may_be_misdated = false;
        l->may_be_undated = l->was_renewed;
        l->has_wrong_date = s->wall != WALL_RIGHT;
        l->has_date_behind = s->wall == WALL_BEHIND;
    }
}

static void pass_time(struct sim *s, uint64_t ms)
{
    advance(s, ms);
    ttl_member_tick(&s->member);
    node_turn(s->member.node, s->member.now_ms);
}

/* --- clients ---------------------------------------------------------------------------------- */

/* A checkpoint has a millisecond less than the full TTL. */
static uint64_t end_after(uint64_t start_ms, int64_t ttl_s)
{
    return start_ms + (uint64_t)ttl_s * 1000 - 1;
}

static struct bytes key_of(const struct lease *l)
{
    return bytes_of(&l->key, sizeof l->key);
}

static void learn_id(struct lease *l)
{
    struct sim *s = l->sim;
    struct arena arena = {0};
    struct kv_pair pair;
    const err_t err = kv_view_get(node_view(s->member.node), key_of(l), 0, &arena, &pair);
    int64_t ttl, left_ms;

    arena_deinit(&arena);
    CHECK(s, err == OK && lease_id_is_per_key(pair.lease), "a put with a TTL has no per-key lease");
    CHECK(s, lessor_get(node_lessor(s->member.node), pair.lease, 0, &ttl, &left_ms) && ttl == l->ttl_s,
          "a put with a TTL has the lease of another client");
    l->id = s->chosen_id = pair.lease;
    s->totals->cover[COVER_PUT_TTL]++;
}

static void request_done(struct node_request *request, enum status status, struct bytes reply)
{
    struct lease *l = LIST_ENTRY(request, struct lease, request);
    const bool was_put = l->state == PUTTING;

    (void)reply;
    CHECK(l->sim, status == STATUS_OK || (was_put && status == STATUS_LEASE_NOT_FOUND), status_text(status));
    l->state = status != STATUS_OK ? FREE : was_put || !lease_id_is_per_key(l->id) ? LIVE : AWAITS_KEY;
    if (l->state != LIVE)
        return;
    if (l->id == 0)
        learn_id(l);
    l->earliest_ms = end_after(l->asked_ms, l->ttl_s) - (was_put ? LEASE_DATE_LAG_MS : 0);
    l->settled_earliest_ms = was_put ? end_after(l->sim->now_ms, l->ttl_s) - LEASE_DATE_LAG_MS : 0;
    l->latest_ms = end_after(l->sim->now_ms, l->ttl_s) + 1;
}

static void propose(struct lease *l, enum request_kind kind, const ProtobufCMessage *message)
{
    l->asked_ms = l->sim->now_ms;
    l->request = (struct node_request){.done = request_done};
    CHECK(l->sim, ttl_member_propose(&l->sim->member, &l->request, kind, message) == STATUS_OK, "refused");
}

static void grant(struct sim *s, struct lease *l)
{
    Etcdserverpb__LeaseGrantRequest q = ETCDSERVERPB__LEASE_GRANT_REQUEST__INIT;

    q.id = ++s->lease_count + (draw(s, 2) == 1 ? (int64_t)PER_KEY_LEASE_PREFIX << PER_KEY_LEASE_SHIFT : 0);
    q.ttl = 2 + draw(s, 20);
    *l = (struct lease){.sim = s, .state = GRANTING, .id = q.id, .ttl_s = q.ttl, .key = s->lease_count};
    propose(l, REQUEST_LEASE_GRANT, &q.base);
}

static void put_key(struct lease *l)
{
    Etcdserverpb__PutRequest q = ETCDSERVERPB__PUT_REQUEST__INIT;

    q.key = pb_binary(key_of(l));
    q.lease = l->id;
    l->state = PUTTING;
    propose(l, REQUEST_PUT, &q.base);
}

static void put_with_ttl(struct sim *s, struct lease *l)
{
    Etcdserverpb__PutRequest q = ETCDSERVERPB__PUT_REQUEST__INIT;
    struct buf body = {0};
    enum status status;

    *l = (struct lease){.sim = s,
                        .ttl_s = 2 + draw(s, 20),
                        .key = ++s->lease_count,
                        .request.done = request_done,
                        .asked_ms = s->now_ms};
    q.key = pb_binary(key_of(l));
    pb_encode(&q.base, &body);
    status = node_propose_put_ttl(s->member.node, &l->request, buf_bytes(&body), l->ttl_s, 0);
    buf_deinit(&body);
    CHECK(s, status == STATUS_OK || status == STATUS_LEASE_NOT_FOUND, status_text(status));
    l->state = status == STATUS_OK ? PUTTING : FREE;
    s->totals->cover[COVER_DECLINED] += status != STATUS_OK;
}

static void rival_done(struct node_request *request, enum status status, struct bytes reply)
{
    struct sim *s = LIST_ENTRY(request, struct sim, rival);

    (void)reply;
    CHECK(s, status == STATUS_OK || status == STATUS_LEASE_EXISTS, status_text(status));
    s->rival_waits = false;
}

static void grant_as_rival(struct sim *s)
{
    Etcdserverpb__LeaseGrantRequest q = ETCDSERVERPB__LEASE_GRANT_REQUEST__INIT;

    if (s->rival_waits || s->chosen_id == 0)
        return;
    q.id = s->chosen_id + 1 + draw(s, 2);
    q.ttl = RIVAL_TTL_S;
    s->rival = (struct node_request){.done = rival_done};
    s->rival_waits = true;
    CHECK(s, ttl_member_propose(&s->member, &s->rival, REQUEST_LEASE_GRANT, &q.base) == STATUS_OK, "refused");
}

static void renewed(struct lease_call *c, enum status status, Etcdserverpb__LeaseTimeToLiveResponse *reply)
{
    struct lease *l = LIST_ENTRY(c, struct lease, renewal);

    CHECK(l->sim, status == STATUS_OK, status_text(status));
    l->is_renewing = false;
    if (reply->ttl > 0)
        l->earliest_ms = max_u64(l->earliest_ms, end_after(l->asked_ms, reply->ttl));
    l->sim->totals->cover[COVER_SHORT_RENEWAL] += reply->ttl > 0 && reply->ttl < l->ttl_s;
}

static void renew(struct lease *l)
{
    l->is_renewing = l->is_renewal_open = true;
    l->was_renewed = !lease_id_is_per_key(l->id);
    l->may_be_undated |= l->was_renewed;
    l->asked_ms = l->sim->now_ms;
    l->renewal = (struct lease_call){.kind = ASK_LEASE_RENEW, .id = l->id, .done = renewed};
    node_lease_call(l->sim->member.node, &l->renewal);
}

/* 0: it is gone. */
static uint64_t end_of(const struct lease *l)
{
    int64_t left_ms;

    return ttl_member_left_ms(&l->sim->member, l->id, &left_ms) ? l->sim->now_ms + (uint64_t)left_ms : 0;
}

/* Only every other lease is ever renewed. */
static void use_lease(struct sim *s)
{
    const uint32_t index = draw(s, LEASES);
    struct lease *l = &s->leases[index];

    s->totals->work++;
    if (draw(s, 8) == 1)
        grant_as_rival(s);
    if (l->state == FREE && draw(s, 2) == 1)
        put_with_ttl(s, l);
    else if (l->state == FREE)
        grant(s, l);
    else if (l->state == AWAITS_KEY)
        put_key(l);
    else if (l->state == LIVE && !l->is_renewing && index % 2 == 1)
        renew(l);
}

static void check_expiries(struct sim *s)
{
    EACH_LEASE(l, s) {
        if (l->state != LIVE || l->is_renewing || end_of(l) != 0)
            continue;
        CHECK(s, s->now_ms >= l->earliest_ms, "a lease has expired early");
        s->totals->cover[COVER_EXPIRED]++;
        l->state = FREE;
    }
}

/* --- runs ------------------------------------------------------------------------------------- */

static void set_wall_clock(struct sim *s)
{
    s->wall = WALL_RIGHT;
    pass_time(s, WATCH_MS);
    settle(s);
}

/* The timers of undated leases stand still. */
static void suspend(struct sim *s)
{
    const uint64_t slept_ms = 2000 + draw(s, 15000);

    s->totals->cover[COVER_SUSPEND]++;
    settle(s);
    s->suspended_ms += slept_ms;
    pass_time(s, slept_ms + WATCH_MS);
    EACH_LEASE(l, s) {
        l->latest_ms += l->may_be_undated ? slept_ms : 0;
        CHECK(s, l->state != LIVE || end_of(l) <= max_u64(l->latest_ms, s->now_ms), "a suspend has extended a lease");
    }
}

static void step(struct sim *s)
{
    const uint32_t roll = draw(s, 100);

    if (roll < 40) {
        use_lease(s);
    } else if (roll < 65) {
        pass_time(s, draw(s, draw(s, 2) == 1 ? 1500 : 50));
    } else if (roll < 97 && s->is_busy && draw(s, 8) != 0) {
        pass_time(s, draw(s, 600));
    } else if (roll < 85) {
        run_stage(s);
    } else if (roll < 96) {
        settle(s);
    } else if (roll < 97) {
        suspend(s);
    } else if (roll < 99) {
        s->is_busy = true;
        s->member.booted.stage->o.applier->applying = 1;
    } else {
        set_wall_clock(s);
    }
    node_check(s->member.node);
    follow_time(s);
    check_expiries(s);
}

static void check_start(struct sim *s, struct lease *l, uint64_t started_ms)
{
    const uint64_t end_ms = end_of(l);

    if (l->may_be_undated || (l->may_be_misdated && s->wall != WALL_UNKNOWN))
        l->latest_ms = max_u64(l->latest_ms, s->now_ms + ttl_ms(l));
    else if (l->may_be_misdated)
        l->latest_ms = max_u64(l->latest_ms, s->boot_ms + ttl_ms(l));
    CHECK(s, end_ms >= l->earliest_ms, "a start has shortened a lease");
    CHECK(s, end_ms <= l->latest_ms, "a start has extended a lease");
    CHECK(s, end_ms > started_ms, "the member serves an expired lease");
    s->totals->cover[COVER_KEPT]++;
}

static void start(struct sim *s)
{
    const uint64_t started_ms = s->now_ms + 1;

    advance(s, 1);
    open_member(s);
    for (int turn = 0; !s->member.is_ready; turn++) {
        CHECK(s, turn < 100, "the member does not become ready");
        pass_time(s, 1);
        run_stage(s);
    }
    check_expiries(s);
    EACH_LEASE(l, s)
        if (l->state == LIVE)
            check_start(s, l, started_ms);
}

static void stop(struct sim *s)
{
    settle(s);
    EACH_LEASE(l, s)
        l->was_renewed = false;
    node_checkpoint_ttls(s->member.node);
    settle(s);
    close_member(s, true);
}

static void boot_machine(struct sim *s, bool is_another)
{
    s->totals->cover[is_another ? COVER_MOVE : COVER_BOOT]++;
    disk_memory_crash(s->member.disk);
    s->boot++;
    s->boot_ms = is_another ? s->now_ms - DAY_MS : s->now_ms;
    s->wall = is_another || draw(s, 2) == 0 ? WALL_RIGHT : draw(s, 2) == 0 ? WALL_UNKNOWN : WALL_BEHIND;
    EACH_LEASE(l, s) {
        if (l->has_date_behind && s->wall == WALL_RIGHT)
            l->earliest_ms = 0;
        l->saw_boot = true;
        l->may_be_misdated |= l->has_wrong_date || s->wall != WALL_RIGHT;
    }
}

/* For a date of an earlier boot, that looks like time that has passed. */
static void set_wall_clock_while_closed(struct sim *s)
{
    s->wall = WALL_RIGHT;
    EACH_LEASE(l, s)
        if (l->has_date_behind && l->saw_boot)
            l->earliest_ms = 0;
}

static void live_one_run(struct sim *s)
{
    const bool stops = draw(s, 3) == 0;

    start(s);
    for (uint32_t steps = draw(s, draw(s, 2) == 1 ? 120 : 10); steps > 0; steps--)
        step(s);
    s->totals->cover[stops ? COVER_STOP : COVER_KILL]++;
    if (stops)
        stop(s);
    else
        close_member(s, false);
    advance(s, 1 + draw(s, draw(s, 2) == 1 ? 8000 : 20));
    if (draw(s, 3) == 1)
        boot_machine(s, draw(s, 4) == 1);
    else if (draw(s, 4) == 1)
        set_wall_clock_while_closed(s);
    advance(s, 1 + draw(s, draw(s, 2) == 1 ? 4000 : 20));
}

/* --- the program ------------------------------------------------------------------------------ */

static struct sim *open_run(const struct seeds_attempt *a, struct tape *tape, struct seeds_totals *totals)
{
    struct sim *s = mem_zalloc(sizeof *s);

    s->totals = totals;
    s->now_ms = s->boot_ms = 2 * (uint64_t)DAY_MS;
    s->boot = 1;
    s->member.observe = observe;
    ttl_member_init(&s->member, a->seed);
    s->tape = tape;
    return s;
}

static void simulate(struct sim *s, uint64_t seconds)
{
    const uint64_t began_ms = s->now_ms;

    while (s->now_ms < began_ms + seconds * 1000)
        live_one_run(s);
    s->totals->seeds++;
    s->totals->virtual_us += (s->now_ms - began_ms) * 1000;
}

static uint64_t hash(const struct sim *s)
{
    return s->now_ms << 16 ^ (uint64_t)s->lease_count;
}

static void print_options(const struct sim *s)
{
    printf("boot %" PRIu64 ", wall clock %d, at %" PRIu64 " ms\n", s->boot, (int)s->wall, s->now_ms);
}

static void close_run(struct sim *s, bool ok)
{
    if (ok)
        ttl_member_deinit(&s->member);
    mem_free(s);
}

static const struct seeds_mutant mutants[] = {TTL_MUTANTS(SEEDS_MUTANT)};

const struct small_sim small_sim = {.name = "ttl_sim",
                                    .work = "requests",
                                    .seconds = 120,
                                    .cover = cover,
                                    .cover_count = ARRAY_LEN(cover),
                                    .mutants = mutants,
                                    .mutant_count = ARRAY_LEN(mutants),
                                    .open = open_run,
                                    .simulate = simulate,
                                    .hash = hash,
                                    .print_options = print_options,
                                    .close = close_run};
