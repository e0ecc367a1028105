/* One seed, from its options to its verdict: the event loop, and what a failure leaves behind. */
#include "tests/sim/raft_sim.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "base/mem.h"

/* --- words --- */

void sim_line(struct sim *sim, const char *format, ...)
{
    char text[200];
    va_list args;

    if (!sim->tracing)
        return;
    va_start(args, format);
    vsnprintf(text, sizeof text, format, args);
    va_end(args);
    snprintf(sim->lines[sim->line_count++ % SIM_TRACE_LINES], sizeof sim->lines[0], "%10.3f ms  %s",
             (double)sim->now_us / 1000, text);
    if (sim->trace_all)
        printf("%s\n", sim->lines[(sim->line_count - 1) % SIM_TRACE_LINES]);
}

_Noreturn void sim_fail(struct sim *sim, const char *check, const char *format, ...)
{
    va_list args;

    va_start(args, format);
    vsnprintf(sim->reason, sizeof sim->reason, format, args);
    va_end(args);
    snprintf(sim->failure, sizeof sim->failure, "%s", check);
    sim_line(sim, "FAILED %s: %s", check, sim->reason);
    siglongjmp(sim->failed, 1);
}

/* --- options --- */

static uint32_t one_of(struct sim *sim, const uint32_t *choices, uint32_t count)
{
    return choices[tape_draw(&sim->tape, TAPE_OPTIONS, count)];
}

#define ONE_OF(sim, ...) one_of(sim, (const uint32_t[]){__VA_ARGS__}, ARRAY_LEN(((const uint32_t[]){__VA_ARGS__})))

/* Off for a third of the seeds; else between the two, the small ones as often as the large. */
static uint32_t sometimes(struct sim *sim, uint32_t low, uint32_t high)
{
    uint32_t doublings = 0;

    if (tape_draw(&sim->tape, TAPE_OPTIONS, 3) == 0)
        return 0;
    while ((low << doublings) < high)
        doublings++;
    return low << tape_draw(&sim->tape, TAPE_OPTIONS, doublings + 1);
}

static void draw_faults(struct sim *sim)
{
    struct sim_options *o = &sim->options;

    o->loss = sometimes(sim, 1000, 256000);
    o->duplicate = sometimes(sim, 1000, 256000);
    o->unreachable_told = ONE_OF(sim, 0, 500000, 1000000);
    o->reorder = ONE_OF(sim, 0, 0, 1000, 30000, 200000);
    o->shorten = ONE_OF(sim, 0, 20000, 200000, 500000);
    o->one_way = tape_draw(&sim->tape, TAPE_OPTIONS, 2) == 1;
    o->stall = sometimes(sim, 100, 6400);
    o->crash_in_step = sometimes(sim, 10, 1000);
    o->keep_write = ONE_OF(sim, 0, 500000, 900000);
    o->restart_restored = tape_draw(&sim->tape, TAPE_OPTIONS, 2) == 1;
    /* On a network without order every acknowledgement that finds a probe sends the whole window
     * again, and every refusal of an append that came too early starts a probe: a wide window feeds
     * itself. A stream between members keeps the order; here the window is kept small. */
    if (o->reorder + o->shorten + o->duplicate >= 30000 && o->inflight_max == 0)
        o->inflight_max = 16;
    o->partition_ms = sometimes(sim, 200, 12800);
    o->crash_ms = sometimes(sim, 500, 16000);
    o->pause_ms = sometimes(sim, 500, 16000);
    o->slow_ms = sometimes(sim, 500, 8000);
    o->replay_ms = sometimes(sim, 1, 256);
    o->drift_ppm = ONE_OF(sim, 0, 0, 500, 50000, 500000);
    o->late_timer_us = sometimes(sim, 100, o->heartbeat_ms * 500);
    o->reset_ms = sometimes(sim, 400, 12800);
}

/* A healthy cluster on a fast network, with the default timeouts. */
static void draw_calm(struct sim *sim)
{
    struct sim_options *o = &sim->options;

    *o = (struct sim_options){.calm = true,
                              .reset_ms = 1,
                              .heartbeat_ms = 100,
                              .election_ms = 1000,
                              .pre_vote = o->pre_vote,
                              .keep_entries = 1000,
                              .keep_bytes = 1 << 20,
                              .apply_us = 100,
                              .flush_ms = o->flush_ms,
                              .propose_us = o->propose_us,
                              .read_us = o->read_us,
                              .data_max = o->data_max};
    o->members = ONE_OF(sim, 3, 3, 5, 5, 4, 7);
    o->delay_us = ONE_OF(sim, 100, 500, 2000);
    o->disk_us = ONE_OF(sim, 100, 1000, 5000);
}

void sim_options_draw(struct sim *sim)
{
    struct sim_options *o = &sim->options;

    o->members = ONE_OF(sim, 3, 3, 3, 5, 1, 2, 4, 7, 5, 6);
    o->heartbeat_ms = ONE_OF(sim, 100, 100, 50, 20);
    o->election_ms = o->heartbeat_ms * ONE_OF(sim, 10, 10, 5, 20);
    o->pre_vote = tape_draw(&sim->tape, TAPE_OPTIONS, 8) != 7;
    o->append_bytes_max = ONE_OF(sim, 0, 1, 64, 300, 2000);
    o->inflight_max = ONE_OF(sim, 0, 1, 2, 8);
    o->inflight_bytes_max = ONE_OF(sim, 0, 0, 100, 2000);
    o->keep_entries = ONE_OF(sim, 1000, 100, 20, 5, 1);
    o->keep_bytes = ONE_OF(sim, 1 << 20, 1 << 20, 2000, 100);
    o->delay_us = 100u << tape_draw(&sim->tape, TAPE_OPTIONS, 10);
    o->disk_us = 50u << tape_draw(&sim->tape, TAPE_OPTIONS, 10);
    o->apply_us = 10u << tape_draw(&sim->tape, TAPE_OPTIONS, 12);
    o->report_us = sometimes(sim, 10, 10000);
    o->apply_report_us = ONE_OF(sim, 0, 1000, 30000, 300000, 1000000);
    o->flush_ms = 20u << tape_draw(&sim->tape, TAPE_OPTIONS, 8);
    o->propose_us = 10000u << tape_draw(&sim->tape, TAPE_OPTIONS, 5);
    o->read_us = 10000u << tape_draw(&sim->tape, TAPE_OPTIONS, 5);
    o->conf_ms = sometimes(sim, 100, 6400);
    o->transfer_ms = sometimes(sim, 200, 12800);
    o->data_max = ONE_OF(sim, 17, 64, 300);
    draw_faults(sim);
    if (sim->has_witness) {
        o->members = 2;
        witness_model_draw(&sim->witness, &sim->tape);
    } else if (tape_draw(&sim->tape, TAPE_OPTIONS, 8) == 7) {
        draw_calm(sim);
    }
}

void sim_options_print(const struct sim *sim)
{
    const struct sim_options *o = &sim->options;

    printf("  members %u heartbeat %u election %u pre_vote %d | append_bytes %u inflight %u/%u keep %u/%u\n",
           o->members, o->heartbeat_ms, o->election_ms, o->pre_vote, o->append_bytes_max, o->inflight_max,
           o->inflight_bytes_max, o->keep_entries, o->keep_bytes);
    printf("  delay_us %u loss %u duplicate %u reorder %u shorten %u one_way %d replay_ms %u unreachable %u "
           "partition_ms %u\n",
           o->delay_us, o->loss, o->duplicate, o->reorder, o->shorten, o->one_way, o->replay_ms, o->unreachable_told,
           o->partition_ms);
    printf(
        "  disk_us %u stall %u slow_ms %u flush_ms %u apply_us %u report_us %u/%u | crash_ms %u in_step %u keep_write "
        "%u restart_restored %d "
        "pause_ms %u\n",
        o->disk_us, o->stall, o->slow_ms, o->flush_ms, o->apply_us, o->report_us, o->apply_report_us, o->crash_ms,
        o->crash_in_step, o->keep_write, o->restart_restored, o->pause_ms);
    printf("  drift_ppm %u late_timer_us %u | propose_us %u read_us %u conf_ms %u transfer_ms %u data_max %u\n",
           o->drift_ppm, o->late_timer_us, o->propose_us, o->read_us, o->conf_ms, o->transfer_ms, o->data_max);
    printf("  reset_ms %u calm %d\n", o->reset_ms, o->calm);
}

/* --- events --- */

struct sim_event *sim_schedule(struct sim *sim, enum sim_event_kind kind, uint64_t delay_us, const struct sim_member *m)
{
    struct sim_event *e = mem_zalloc(sizeof *e);

    e->at.tie = ++sim->order;
    e->kind = kind;
    e->member = m == NULL ? SIM_MEMBERS_MAX : (uint32_t)(m->id - 1);
    e->life = m == NULL ? 0 : m->life;
    heap_set(&sim->events, &e->at, sim->now_us + delay_us);
    return e;
}

void sim_event_free(struct sim_event *e)
{
    if (e->kind == EVENT_TIMER)
        return; /* a part of its member */
    sim_packet_free(e->packet);
    mem_free(e->conf);
    mem_free(e);
}

/* A paused process does nothing; its disk goes on. */
static bool wait_for_pause(struct sim *sim, struct sim_event *e)
{
    const struct sim_member *m;

    if (e->member >= SIM_MEMBERS_MAX || e->kind == EVENT_WRITE_DONE || e->kind == EVENT_START || e->kind == EVENT_FLUSH)
        return false;
    m = &sim->members[e->member];
    if (!m->up || m->paused_until_us <= sim->now_us)
        return false;
    e->at.tie = ++sim->order;
    heap_set(&sim->events, &e->at, m->paused_until_us);
    return true;
}

static void on_persisted(struct sim_member *m)
{
    if (m->told_number == m->durable_number)
        return; /* an earlier report said it already */
    m->told_number = m->durable_number;
    sim_member_step(m, &(struct raft_event){.type = RAFT_PERSISTED, .persisted = m->told_number});
}

/* Raft does not say which configuration it goes by, but refuses to hand the lead to who does not
 * vote in it. */
static void check_still_in_force(struct sim_member *m)
{
    for (uint64_t id = 1; id <= SIM_MEMBERS_MAX && m->up; id++) {
        bool taken = !sim_conf_has(m->told_conf.voters, m->told_conf.voter_count, id) &&
                     sim_member_step(m, &(struct raft_event){.type = RAFT_TRANSFER, .peer = id});

        SIM_CHECK(m->sim, "R11 configuration", !taken,
                  "member %" PRIu64 " takes %" PRIu64 " for a voter, the snapshot it received says otherwise", m->id,
                  id);
    }
}

static void on_applied(struct sim_member *m, const struct sim_event *e)
{
    if (e->restores != m->restores)
        return;
    if (e->conf != NULL) {
        /* One older than the snapshot that raft has just taken is not in force any more: raft knows
         * that. */
        if (!m->restoring)
            m->told_conf = *e->conf;
        sim_check_heard_all(m);
        SIM_CHECK(m->sim, "configure",
                  sim_member_step(m, &(struct raft_event){.type = RAFT_CONFIGURE, .conf = e->conf}),
                  "member %" PRIu64 " refuses a configuration", m->id);
        if (m->restoring) {
            sim_cover(m->sim, COVER_CONFS_LATE);
            check_still_in_force(m);
        }
    }
    if (!m->up)
        return;
    m->told_applied = e->number;
    sim_member_step(m, &(struct raft_event){.type = RAFT_APPLIED, .applied = e->number});
}

static void flush(struct sim_member *m)
{
    if (m->up)
        sim_disk_flush(m);
    sim_schedule(m->sim, EVENT_FLUSH,
                 1000 + tape_exponential(&m->sim->tape, TAPE_DISK, (uint64_t)m->sim->options.flush_ms * 1000), m);
}

static void member_event(struct sim_member *m, struct sim_event *e)
{
    switch (e->kind) {
    case EVENT_WRITE_DONE:
        sim_disk_done(m);
        break;
    case EVENT_PERSISTED:
        on_persisted(m);
        break;
    case EVENT_APPLY:
        sim_member_apply(m);
        break;
    case EVENT_APPLIED:
        on_applied(m, e);
        break;
    case EVENT_FLUSH:
        flush(m);
        break;
    case EVENT_STOP:
        sim_stop_removed(m);
        break;
    case EVENT_SNAPSHOT_STATUS:
        sim_member_step(m, &(struct raft_event){.type = RAFT_SNAPSHOT_STATUS, .peer = e->number, .ok = e->ok});
        break;
    case EVENT_LOADED:
        sim_disk_load(m);
        break;
    case EVENT_WITNESSED:
        sim_witness_respond(m, (size_t)e->number);
        break;
    case EVENT_PEER_DOWN:
        sim_reset_deliver(m, e->number);
        break;
    case EVENT_UNREACHABLE:
        sim_member_step(m, &(struct raft_event){.type = RAFT_UNREACHABLE, .peer = e->number});
        break;
    default:
        break;
    }
}

static void dispatch(struct sim *sim, struct sim_event *e)
{
    switch (e->kind) {
    case EVENT_DELIVER:
        sim_net_deliver(sim, e);
        break;
    case EVENT_LOAD:
        sim_load(sim, e);
        break;
    case EVENT_FAULT:
        sim_fault(sim, e);
        break;
    case EVENT_RESET:
        sim_reset(sim);
        break;
    case EVENT_WITNESS_LANDS:
        sim_witness_land(sim, (size_t)e->number);
        break;
    case EVENT_WITNESS_UPKEEP:
        sim_witness_upkeep(sim);
        break;
    case EVENT_GOAL:
        sim_goal(sim);
        break;
    case EVENT_START:
        sim_member_start(&sim->members[e->member]);
        break;
    case EVENT_TIMER:
        sim_member_step(&sim->members[e->member], &(struct raft_event){.type = RAFT_TIMEOUT});
        break;
    default:
        if (sim->members[e->member].up && e->life == sim->members[e->member].life)
            member_event(&sim->members[e->member], e);
        break;
    }
}

static void loop(struct sim *sim)
{
    while (!sim->finished) {
        struct heap_entry *next = heap_min(&sim->events);
        struct sim_event *e = (struct sim_event *)next;

        SIM_CHECK(sim, "LV2 livelock", next != NULL, "nothing happens any more");
        sim->now_us = next->key;
        if (!sim->healing && sim->now_us >= sim->faults_end_us)
            sim_heal(sim);
        heap_remove(&sim->events, next);
        if (wait_for_pause(sim, e))
            continue;
        dispatch(sim, e);
        sim_event_free(e);
    }
}

bool sim_run(struct sim *sim, uint64_t seconds)
{
    if (sim->tracing)
        sim->lines = mem_zalloc(SIM_TRACE_LINES * sizeof sim->lines[0]);
    if (sigsetjmp(sim->failed, 1) != 0)
        return false;
    sim_options_draw(sim);
    sim->faults_end_us = seconds * 1000000;
    for (uint64_t id = 1; id <= sim->options.members; id++)
        sim_member_bootstrap(sim, id);
    sim_load_start(sim);
    loop(sim);
    sim->totals->virtual_us += sim->now_us;
    sim->totals->seeds++;
    for (size_t i = 0; i < SIM_MEMBERS_MAX; i++) {
        raft_close(sim->members[i].raft);
        sim->members[i].raft = NULL;
    }
    return true;
}

/* After a failure the raft instances stay where they are: they may be in the middle of a step. */
void sim_close(struct sim *sim)
{
    while (heap_min(&sim->events) != NULL) {
        struct heap_entry *next = heap_min(&sim->events);

        heap_remove(&sim->events, next);
        sim_event_free((struct sim_event *)next);
    }
    heap_deinit(&sim->events);
    for (size_t i = 0; i < SIM_OLD_PACKETS; i++)
        sim_packet_free(sim->old[i]);
    for (size_t i = 0; i < SIM_MEMBERS_MAX; i++)
        if (sim->members[i].exists)
            sim_member_deinit(&sim->members[i]);
    sim_checks_deinit(&sim->checks);
    sim_log_deinit(&sim->image.log);
    witness_model_deinit(&sim->witness);
    tape_deinit(&sim->tape);
    mem_free(sim->lines);
}
