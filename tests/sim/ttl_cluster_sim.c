/* The machines of ttl_cluster_sim, their network and their faults. */
#include "tests/sim/ttl_cluster_sim.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/mem.h"
#include "base/min.h"
#include "base/mutant.h"
#include "server/node/node_clocks.h"
#include "server/node/node_private.h"
#include "tests/lib/fake/disk_memory.h"

enum {
    STEP_MS = 40,
    PROBE_MS = 4000,
    CALM_MS = 10000, /* longer than a request's timeout, and than a probe and a look at the clocks */
    HOUR_MS = 3600000,
    LEASE_BYTES_MAX = 3000, /* half of it is reached, and all of it rarely */
};

static const uint64_t epoch_ms = 1800000000000;

static const char *const cover[] = {"takeover",
                                    "wrong clock",
                                    "step of all clocks",
                                    "etcd member",
                                    "lease expired",
                                    "keyless lease revoked",
                                    "renewal that a slow disk has shortened",
                                    "date followed"};

struct transit {
    struct list link;
    struct raft_message message;
};

static bool is_healthy(const struct machine *m)
{
    return m->member.is_ready && m->program == RUNS_ORLOP && !m->has_wrong_clock && !m->is_cut_off && m->disk_ms == 0;
}

bool sim_is_calm(const struct sim *s)
{
    return s->now_ms >= s->calm_ms + CALM_MS;
}

/* --- what a member sees ----------------------------------------------------------------------- */

static struct machine *machine_of(void *ctx)
{
    return LIST_ENTRY(ctx, struct machine, member);
}

/* NULL: it has never run. */
static struct machine *find(struct sim *s, uint64_t id)
{
    EACH_MEMBER(m, s)
        if (m->id == id)
            return m;
    return NULL;
}

static bool can_reach(const struct machine *from, const struct machine *to)
{
    return from != NULL && to != NULL && to->member.node != NULL && !from->is_cut_off && !to->is_cut_off;
}

static struct clock_reading read_clocks(void *ctx)
{
    const struct machine *m = machine_of(ctx);
    const struct sim *s = m->sim;
    const uint64_t unix_ms = epoch_ms + s->now_ms + m->step_ms + (uint64_t)m->skew_ms;

    return (struct clock_reading){m->boot, s->now_ms - m->boot_ms + 1, unix_ms + (m->has_wrong_clock ? HOUR_MS : 0)};
}

static bool peer_clock(void *ctx, uint64_t peer, struct peer_clock *out)
{
    const struct machine *m = machine_of(ctx), *other = find(m->sim, peer);

    if (other == NULL)
        return false;
    *out = m->peers[other - m->sim->machines];
    return out->uptime_ms != 0;
}

/* Release 0.14.0 ignores a clock that differs by over a second, and takes any other for its own. */
static bool peer_clock_of_0_14(void *ctx, uint64_t peer, struct peer_clock *out)
{
    const struct clock_reading own = read_clocks(ctx);
    struct peer_clock theirs;

    if (!peer_clock(ctx, peer, &theirs))
        return false;
    *out = (struct peer_clock){theirs.uptime_ms, own.unix_ms - (own.uptime_ms - theirs.uptime_ms), 0};
    return llabs((int64_t)(out->unix_ms - theirs.unix_ms)) + (int64_t)theirs.error_ms <= CLOCK_READING_SKEW_MS;
}

static void probe(struct machine *m, struct machine *peer)
{
    if (m->member.node != NULL && can_reach(m, peer))
        m->peers[peer - m->sim->machines] =
            (struct peer_clock){read_clocks(&m->member).uptime_ms, read_clocks(&peer->member).unix_ms, PROBE_ERROR_MS};
}

static void send(void *ctx, struct raft_messages *messages)
{
    for (size_t i = 0; i < messages->count; i++) {
        struct transit *t = mem_alloc(sizeof *t);

        t->message = messages->items[i];
        list_add_tail(&machine_of(ctx)->sim->in_transit, &t->link);
    }
    messages->count = 0;
    raft_messages_deinit(messages);
}

/* Only the probes of a link succeed, so clients renew at the leader. */
static void ask(void *ctx, uint64_t to, uint64_t ask_id, enum node_question kind, struct bytes body,
                uint64_t timeout_ms)
{
    struct machine *m = machine_of(ctx);
    const bool is_probe = kind == ASK_LINK_MESSAGES || kind == ASK_LINK_DIAL;

    (void)body, (void)timeout_ms;
    CHECK(m->sim, m->ask_count < ASKS_MAX, "too many requests to peers");
    m->asks[m->ask_count].id = ask_id;
    m->asks[m->ask_count++].http_status = is_probe && can_reach(m, find(m->sim, to)) ? 200 : 0;
}

static uint64_t connected_ms(void *ctx, uint64_t peer)
{
    const struct machine *m = machine_of(ctx);

    return can_reach(m, find(m->sim, peer)) ? HOUR_MS : 0;
}

static bool knows(void *ctx, uint64_t peer, const char *capability)
{
    const struct machine *other = find(machine_of(ctx)->sim, peer);

    (void)capability;
    return other != NULL && other->program != RUNS_ETCD;
}

/* --- machines --------------------------------------------------------------------------------- */

static void start(struct machine *m)
{
    struct sim *s = m->sim;
    const struct node_options o = {.incarnation = m->program == RUNS_ETCD ? 0 : 1,
                                   .request_timeout_ms = 7000,
                                   .lease_bytes_max = LEASE_BYTES_MAX,
                                   .send = send,
                                   .ask = ask,
                                   .connected_ms = connected_ms,
                                   .knows = knows,
                                   .read_clocks = m->program <= RUNS_0_14 ? read_clocks : NULL,
                                   .peer_clock = m->program == RUNS_0_14 ? peer_clock_of_0_14 : peer_clock};

    m->member.now_ms = s->now_ms;
    ttl_member_open(&m->member, (size_t)(m - s->machines), TTL_MEMBERS_MAX, 1 + draw(s, 60), o);
    m->id = m->member.booted.member_id;
    EACH_MEMBER(peer, s) {
        probe(m, peer);
        probe(peer, m);
    }
}

static void stop(struct machine *m, bool flushes)
{
    leases_forget_calls(m);
    ttl_member_close(&m->member, flushes);
    m->ask_count = 0;
    m->disk_due_ms = 0;
    memset(m->peers, 0, sizeof m->peers);
}

static void boot_machine(struct machine *m)
{
    struct sim *s = m->sim;

    disk_memory_crash(m->member.disk);
    m->boot = s->now_ms * TTL_MEMBERS_MAX + (uint64_t)(m - s->machines);
    m->boot_ms = s->now_ms;
}

static void deliver(struct sim *s)
{
    struct list arrived;

    list_init(&arrived);
    list_move_all(&arrived, &s->in_transit);
    LIST_EACH_SAFE(it, next, &arrived) {
        struct transit *t = LIST_ENTRY(it, struct transit, link);
        struct machine *to = find(s, t->message.to);

        if (can_reach(find(s, t->message.from), to))
            node_receive(to->member.node, s->now_ms, &t->message);
        else
            raft_message_deinit(&t->message);
        mem_free(t);
    }
}

static void run_machine(struct machine *m)
{
    struct sim *s = m->sim;

    while (m->ask_count > 0) {
        m->ask_count--;
        node_answered(m->member.node, m->asks[m->ask_count].id, m->asks[m->ask_count].http_status, (struct bytes){0});
    }
    if (m->disk_due_ms == 0 && !list_empty(&m->member.posted))
        m->disk_due_ms = s->now_ms + m->disk_ms;
    if (m->disk_due_ms != 0 && s->now_ms >= m->disk_due_ms) {
        m->disk_due_ms = 0;
        ttl_member_run_stage(&m->member);
    }
    node_turn(m->member.node, s->now_ms);
    CHECK(s, !m->member.has_failed, "a member has failed");
}

/* As in a loop iteration, messages arrive between a member's timeout and its turn. */
static void step(struct sim *s)
{
    s->now_ms += STEP_MS;
    EACH_MEMBER(m, s) {
        m->member.now_ms = s->now_ms;
        if (m->member.node != NULL)
            ttl_member_tick(&m->member);
        if (!is_healthy(m) || s->is_correcting)
            s->calm_ms = s->now_ms;
    }
    deliver(s);
    EACH_MEMBER(m, s) {
        if (m->member.node != NULL)
            run_machine(m);
        for (size_t i = 0; i < TTL_MEMBERS_MAX && s->now_ms % PROBE_MS == 0; i++)
            probe(m, &s->machines[i]);
    }
    leases_check(s);
}

static void pass_time(struct sim *s, uint64_t ms)
{
    for (const uint64_t end_ms = s->now_ms + ms; s->now_ms < end_ms;) {
        if (draw(s, 3) == 1)
            leases_use(s);
        step(s);
    }
}

/* --- faults ----------------------------------------------------------------------------------- */

/* Mostly the leader. */
static struct machine *some_machine(struct sim *s)
{
    EACH_MEMBER(m, s)
        if (m->member.node != NULL && m->member.node->status.role == RAFT_LEADER && draw(s, 3) != 0)
            return m;
    return &s->machines[draw(s, TTL_MEMBERS_MAX)];
}

/* A member that ran etcd is migrated at some restart, and never goes back. */
static void restart(struct machine *m)
{
    struct sim *s = m->sim;
    const uint32_t how = draw(s, 3);

    if (how == 0 && node_hand_over(m->member.node))
        pass_time(s, draw(s, 500));
    stop(m, how == 0);
    if (how == 2)
        boot_machine(m);
    pass_time(s, draw(s, 6000));
    if (!s->is_correcting && (m->program != RUNS_ETCD || draw(s, 2) == 1))
        m->program = draw(s, 5) != 1 ? RUNS_ORLOP : draw(s, 2) == 1 ? RUNS_0_13 : RUNS_0_14;
    start(m);
}

static void cut_off(struct machine *m)
{
    m->is_cut_off = true;
    pass_time(m->sim, draw(m->sim, 5000));
    m->is_cut_off = false;
}

static void slow_disks(struct sim *s)
{
    EACH_MEMBER(m, s)
        m->disk_ms = 1 + draw(s, 900);
    pass_time(s, draw(s, 5000));
    restart(some_machine(s));
    EACH_MEMBER(m, s)
        m->disk_ms = 0;
}

static void wrong_clock(struct machine *m)
{
    struct sim *s = m->sim;

    s->totals->cover[COVER_WRONG_CLOCK]++;
    m->has_wrong_clock = true;
    if (node_lease_is_promoted(m->member.node) || s->spread_ms > 2 * SKEW_MS)
        leases_doubt_dates(s);
    for (uint32_t restarts = draw(s, 3); restarts > 0; restarts--) {
        pass_time(s, draw(s, 6000));
        restart(some_machine(s));
    }
    pass_time(s, draw(s, 6000));
    m->has_wrong_clock = false;
    pass_time(s, PROBE_MS);
}

/* Until the leader has written the dates again, the majority's clocks are wrong for them. */
static void step_all_clocks(struct sim *s)
{
    if (!sim_is_calm(s))
        return;
    s->totals->cover[COVER_STEP]++;
    EACH_MEMBER(m, s)
        m->step_ms += HOUR_MS;
    s->calm_ms = s->now_ms;
    leases_doubt_dates(s);
    pass_time(s, CALM_MS);
}

static void await_leader(struct sim *s)
{
    for (;; pass_time(s, STEP_MS))
        EACH_MEMBER(m, s)
            if (m->member.node != NULL && node_lease_is_promoted(m->member.node) &&
                m->member.node->status.term == s->term)
                return;
}

/* A leader sees the clocks before and after. Without one, a majority's step cannot be told from time that has passed. */
static void correct_clock(struct machine *m, uint64_t by_ms)
{
    struct sim *s = m->sim;
    const bool reboots = draw(s, 2) == 1;

    if (reboots) {
        stop(m, false);
        boot_machine(m);
    }
    await_leader(s);
    m->step_ms += by_ms;
    if (reboots)
        start(m);
    pass_time(s, PROBE_MS + 2000);
}

static void correct_all_clocks(struct sim *s)
{
    const uint64_t by_ms = draw(s, 2) == 1 ? HOUR_MS : 4000 + draw(s, 90000);
    const uint32_t first = draw(s, TTL_MEMBERS_MAX);

    EACH_MEMBER(m, s)
        if (m->program != RUNS_ORLOP)
            return;
    s->is_correcting = true;
    s->calm_ms = s->now_ms;
    leases_doubt_dates(s);
    for (uint32_t i = 0; i < TTL_MEMBERS_MAX; i++) {
        pass_time(s, 3000);
        correct_clock(&s->machines[(first + i) % TTL_MEMBERS_MAX], by_ms);
        if (draw(s, 2) == 1)
            restart(some_machine(s));
    }
    s->is_correcting = false;
    EACH_LEASE(l, s)
        l->corrected_ms += min_u64(by_ms, CLOCKS_NEAR_MS);
}

static void inject_fault(struct sim *s)
{
    struct machine *m = some_machine(s);
    const uint32_t roll = draw(s, 24);

    if (roll < 9)
        restart(m);
    else if (roll < 13)
        cut_off(m);
    else if (roll < 16)
        slow_disks(s);
    else if (roll < 18)
        wrong_clock(m);
    else if (roll < 20)
        step_all_clocks(s);
    else
        correct_all_clocks(s);
}

static void spread_clocks(struct sim *s)
{
    const bool is_wide = draw(s, 2) == 1;

    EACH_MEMBER(m, s)
        m->skew_ms = is_wide ? (int64_t)draw(s, 2 * WIDE_SKEW_MS) - WIDE_SKEW_MS : m->skew_ms;
    EACH_MEMBER(a, s)
        EACH_MEMBER(b, s)
            s->spread_ms = max_u64(s->spread_ms, (uint64_t)llabs(a->skew_ms - b->skew_ms));
}

/* The third member starts late, when there are dated leases. */
static void found_cluster(struct sim *s)
{
    struct machine *last = &s->machines[TTL_MEMBERS_MAX - 1];

    EACH_MEMBER(m, s)
        if (m != last)
            start(m);
    pass_time(s, 3000 + draw(s, 10000));
    last->program = draw(s, 3) == 1 ? RUNS_ETCD : RUNS_ORLOP;
    s->totals->cover[COVER_ETCD] += last->program == RUNS_ETCD;
    start(last);
    pass_time(s, 1000);
}

static void simulate(struct sim *s, uint64_t seconds)
{
    const uint64_t began_ms = s->now_ms;

    spread_clocks(s);
    found_cluster(s);
    while (s->now_ms < began_ms + seconds * 1000) {
        pass_time(s, draw(s, draw(s, 2) == 1 ? 25000 : 3000));
        inject_fault(s);
        EACH_MEMBER(m, s)
            node_check(m->member.node);
    }
    EACH_MEMBER(m, s)
        stop(m, false);
    deliver(s);
    s->totals->seeds++;
    s->totals->virtual_us += (s->now_ms - began_ms) * 1000;
}

/* --- the program ------------------------------------------------------------------------------ */

static struct sim *open_run(const struct seeds_attempt *a, struct tape *tape, struct seeds_totals *totals)
{
    struct sim *s = mem_zalloc(sizeof *s);

    s->totals = totals;
    s->now_ms = s->calm_ms = HOUR_MS;
    list_init(&s->in_transit);
    s->tape = tape;
    EACH_MEMBER(m, s) {
        m->sim = s;
        m->member.observe = leases_observe;
        m->skew_ms = ((int64_t)draw(s, 3) - 1) * SKEW_MS;
        ttl_member_init(&m->member, a->seed);
        boot_machine(m);
    }
    return s;
}

static uint64_t hash(const struct sim *s)
{
    return s->term << 16 ^ (uint64_t)s->lease_count;
}

static void print_options(const struct sim *s)
{
    printf("term %" PRIu64 " since %" PRIu64 " ms, at %" PRIu64 " ms\n", s->term, s->led_ms, s->now_ms);
}

static void close_run(struct sim *s, bool ok)
{
    for (size_t i = 0; i < TTL_MEMBERS_MAX && ok; i++)
        ttl_member_deinit(&s->machines[i].member);
    mem_free(s);
}

static const struct seeds_mutant mutants[] = {CLUSTER_TTL_MUTANTS(SEEDS_MUTANT)};

const struct small_sim small_sim = {.name = "ttl_cluster_sim",
                                    .work = "requests",
                                    .seconds = 200,
                                    .cover = cover,
                                    .cover_count = ARRAY_LEN(cover),
                                    .mutants = mutants,
                                    .mutant_count = ARRAY_LEN(mutants),
                                    .open = open_run,
                                    .simulate = simulate,
                                    .hash = hash,
                                    .print_options = print_options,
                                    .close = close_run};
