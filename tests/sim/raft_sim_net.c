/* The network: copies every message by value, and delays, loses, doubles, reorders, replays or cuts
 * it off.
 *
 * A link keeps the order unless the seed says otherwise. What is under way survives the crash of
 * either end, as bytes in a kernel do. A snapshot is built when raft's message leaves, from the
 * state machine as it is then. */
#include "tests/sim/raft_sim.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "base/mem.h"

enum { DELAY_MIN_US = 50, SNAPSHOT_US = 2000 };

static struct raft_entries copy_entries(const struct raft_entries *e)
{
    struct raft_entries out = {.count = e->count};

    if (e->count == 0)
        return out;
    out.items = mem_realloc_array(NULL, e->count, sizeof *out.items);
    for (size_t i = 0; i < e->count; i++) {
        out.items[i] = e->items[i];
        raft_block_ref(out.items[i].block);
    }
    return out;
}

static struct sim_packet *packet_copy(const struct sim_packet *p)
{
    struct sim_packet *out = mem_alloc(sizeof *out);

    *out = *p;
    out->message.entries = copy_entries(&p->message.entries);
    out->copy = true;
    return out;
}

void sim_packet_free(struct sim_packet *p)
{
    if (p == NULL)
        return;
    raft_entries_deinit(&p->message.entries);
    mem_free(p);
}

/* --- sending --- */

static void post(struct sim *sim, size_t from, size_t to, struct sim_packet *p, bool in_order)
{
    uint64_t at = sim->now_us + DELAY_MIN_US + tape_exponential(&sim->tape, TAPE_NET, sim->options.delay_us);
    struct sim_event *e;

    if (p->message.type == RAFT_MSG_SNAP)
        at += SNAPSHOT_US + tape_exponential(&sim->tape, TAPE_NET, 10 * (uint64_t)sim->options.delay_us);
    if (in_order && p->message.type != RAFT_MSG_SNAP) {
        if (at < sim->link_last_us[from][to])
            at = sim->link_last_us[from][to];
        sim->link_last_us[from][to] = at;
    }
    e = sim_schedule(sim, EVENT_DELIVER, at - sim->now_us, NULL);
    e->member = (uint32_t)to;
    e->packet = p;
}

static void keep_for_replay(struct sim *sim, const struct sim_packet *p)
{
    struct sim_packet **slot = &sim->old[sim->old_count++ % SIM_OLD_PACKETS];

    sim_packet_free(*slot);
    *slot = packet_copy(p);
}

/* What a transport tells its own raft. */
static void tell_lost(struct sim_member *from, const struct raft_message *message)
{
    struct sim *sim = from->sim;
    struct sim_event *e;

    sim_cover(sim, COVER_MESSAGES_LOST);
    if (message->type == RAFT_MSG_SNAP) {
        sim_cover(sim, COVER_SNAPSHOTS_LOST);
        e = sim_schedule(sim, EVENT_SNAPSHOT_STATUS, 1000 + sim->options.delay_us, from);
        e->number = message->to;
        e->ok = false;
    } else if (tape_chance(&sim->tape, TAPE_NET, sim->options.unreachable_told)) {
        sim_schedule(sim, EVENT_UNREACHABLE, 1000, from)->number = message->to;
    }
}

static bool lost(struct sim *sim, size_t from, size_t to)
{
    if (sim->cut[from][to] || sim->now_us < sim->reset_until_us[from][to])
        return true;
    return !sim->healing && tape_chance(&sim->tape, TAPE_NET, sim->options.loss);
}

/* A leader of another make may send fewer entries, with the same commit index. */
static void shorten(struct sim *sim, struct sim_packet *p)
{
    struct raft_entries *e = &p->message.entries;
    size_t keep = e->count == 0 ? 0 : tape_draw(&sim->tape, TAPE_NET, (uint32_t)e->count);

    while (e->count > keep)
        raft_block_unref(e->items[--e->count].block);
}

void sim_net_send(struct sim_member *m, struct raft_message *message)
{
    struct sim *sim = m->sim;
    struct sim_packet *p = mem_zalloc(sizeof *p);
    size_t from = (size_t)(m->id - 1), to = (size_t)(message->to - 1);

    p->sent_us = sim->now_us;
    p->message = *message;
    message->entries = (struct raft_entries){0};
    if (message->type == RAFT_MSG_SNAP) {
        sim_cover(sim, COVER_SNAPSHOTS_SENT);
        assert(m->state.index >= message->snapshot.index);
        p->state = m->state;
        p->message.snapshot =
            (struct raft_snapshot){.index = m->state.index, .term = m->state.term, .conf = m->state.conf};
    }
    if (to >= SIM_MEMBERS_MAX || !sim->members[to].exists || lost(sim, from, to)) {
        tell_lost(m, message);
        sim_packet_free(p);
        return;
    }
    if (!sim->healing && tape_chance(&sim->tape, TAPE_NET, sim->options.duplicate)) {
        sim_cover(sim, COVER_MESSAGES_DUPLICATED);
        post(sim, from, to, packet_copy(p), false);
    }
    if (sim->options.replay_ms > 0)
        keep_for_replay(sim, p);
    if (!sim->healing && message->type == RAFT_MSG_APP && tape_chance(&sim->tape, TAPE_NET, sim->options.shorten))
        shorten(sim, p);
    post(sim, from, to, p, sim->healing || !tape_chance(&sim->tape, TAPE_NET, sim->options.reorder));
}

void sim_net_replay(struct sim *sim)
{
    uint64_t n = sim->old_count < SIM_OLD_PACKETS ? sim->old_count : SIM_OLD_PACKETS;
    const struct sim_packet *p;

    if (n == 0)
        return;
    p = sim->old[tape_draw(&sim->tape, TAPE_NET, (uint32_t)n)];
    sim_cover(sim, COVER_MESSAGES_REPLAYED);
    post(sim, (size_t)(p->message.from - 1) % SIM_MEMBERS_MAX, (size_t)(p->message.to - 1), packet_copy(p), false);
}

/* --- receiving --- */

static void tell_arrived(struct sim *sim, const struct raft_message *message, bool ok)
{
    struct sim_member *from = sim_member(sim, message->from);
    struct sim_event *e;

    if (from == NULL || !from->up)
        return;
    e = sim_schedule(sim, EVENT_SNAPSHOT_STATUS, 100 + sim->options.delay_us, from);
    e->number = message->to;
    e->ok = ok;
}

void sim_net_deliver(struct sim *sim, struct sim_event *e)
{
    struct sim_member *m = &sim->members[e->member];
    const struct raft_message *message = &e->packet->message;
    struct raft_event event = {.type = RAFT_RECEIVE, .message = message};

    if (message->type == RAFT_MSG_SNAP && !e->packet->copy)
        tell_arrived(sim, message, m->up);
    if (!m->up || e->packet->sent_us < sim->forgotten_us)
        return;
    sim_cover(sim, COVER_MESSAGES);
    if (message->type == RAFT_MSG_SNAP)
        m->incoming[m->incoming_next++ % SIM_INCOMING] = e->packet->state;
    if (message->type == RAFT_MSG_TIMEOUT_NOW)
        m->timeout_now_received = true;
    sim_check_heard(m, message->from, message->term);
    (void)sim_member_step(m, &event);
    if (message->type == RAFT_MSG_SNAP && m->up && !m->restoring)
        sim_cover(sim, COVER_SNAPSHOTS_IGNORED);
}
