/* What goes wrong. */
#include <string.h>

#include "tests/lib/fake/disk_memory.h"
#include "tests/sim/cluster_sim.h"

enum fault {
    FAULT_PARTITION,
    FAULT_RESET,
    FAULT_CRASH,
    FAULT_PAUSE,
    FAULT_FULL,
    FAULT_TRANSFER,
    FAULT_CONF,
    FAULT_MEND,
    FAULT_FOLLOW,
    FAULT_LOSS,
    FAULT_REPLACE,
    FAULT_ROT,
};

enum { FOLLOW_MS = 500, REPLACE_MS = 700 };

static uint32_t draw(struct cs *s, uint32_t bound)
{
    return tape_draw(&s->tape, TAPE_FAULT, bound);
}

static void again(struct cs *s, enum fault what, uint32_t mean_ms)
{
    if (mean_ms == 0)
        return;
    cs_schedule(s, CS_FAULT, (10 + tape_exponential(&s->tape, TAPE_FAULT, mean_ms)) * 1000, NULL)->number = what;
}

static struct cs_member *some_member(struct cs *s)
{
    struct cs_member *leader = cs_leader(s), *m;

    m = &s->members[draw(s, s->member_count)];
    if (leader != NULL && draw(s, 3) == 2)
        m = leader;
    return m->up && !m->closing && !m->gone && m->paused_until_us <= s->now_us ? m : NULL;
}

/* --- partitions --------------------------------------------------------------------------------------------------- */

static void mend(struct cs *s)
{
    memset(s->cut, 0, sizeof s->cut);
    cs_net_links(s);
}

static void partition(struct cs *s)
{
    const struct cs_member *leader = cs_leader(s);
    bool one_way = tape_chance(&s->tape, TAPE_FAULT, s->options.one_way), isolate;
    uint32_t side = draw(s, 1u << s->member_count);

    isolate = leader != NULL && tape_chance(&s->tape, TAPE_FAULT, s->options.isolate_leader);
    if (isolate)
        side = 1u << leader->place;
    for (uint32_t i = 0; i < s->member_count; i++)
        for (uint32_t k = 0; k < s->member_count; k++)
            if ((side >> i & 1) != (side >> k & 1) && (!one_way || (side >> i & 1) != 0))
                s->cut[i][k] = true;
    cs_net_links(s);
    cs_cover(s, one_way ? CS_COVER_ONE_WAY : CS_COVER_PARTITIONS);
    if (isolate)
        cs_cover(s, CS_COVER_LEADER_ISOLATED);
    CS_TRACE(s, "partition: side %x%s", side, one_way ? ", one way" : "");
    cs_schedule(s, CS_FAULT, (100 + tape_exponential(&s->tape, TAPE_FAULT, s->options.partition_ms)) * 1000, NULL)
        ->number = FAULT_MEND;
}

/* Some followers or all of them take a running leader for down. Their links keep working, or fail in one direction
 * or both, as when a proxy restarts or a firewall rejects. */
static void false_reset(struct cs *s)
{
    const struct cs_member *leader = cs_leader(s);
    const uint32_t misled = draw(s, 2) == 1 ? UINT32_MAX : draw(s, 1u << s->member_count), directions = draw(s, 6);

    if (leader == NULL)
        return;
    for (uint32_t i = 0; i < s->member_count; i++) {
        if ((misled >> i & 1) == 0 || i == leader->place)
            continue;
        s->cut[i][leader->place] = s->cut[i][leader->place] || directions == 1 || directions > 2;
        s->cut[leader->place][i] = s->cut[leader->place][i] || directions >= 2;
        cs_net_reset(&s->members[i], leader);
    }
    cs_net_links(s);
    cs_cover(s, CS_COVER_FALSE_RESETS);
    CS_TRACE(s, "false reset of %s: members %x, directions %u", leader->name, misled, directions);
    cs_schedule(s, CS_FAULT, (1 + draw(s, 3 * CS_ELECTION_MS / 2)) * 1000, NULL)->number = FAULT_MEND;
}

/* --- crashes ------------------------------------------------------------------------------------------------------ */

static void crash(struct cs *s, struct cs_member *m)
{
    if (tape_chance(&s->tape, TAPE_FAULT, s->options.stop_gracefully)) {
        cs_cover(s, CS_COVER_STOPS);
        if (node_hand_over(m->node)) {
            cs_cover(s, CS_COVER_HAND_OVERS);
            cs_member_touch(m);
            cs_schedule(s, CS_REBOOT, 500000, m);
            return;
        }
        cs_member_stop(m);
    } else {
        cs_member_crash(m, tape_chance(&s->tape, TAPE_FAULT, s->options.power_loss));
    }
    /* At times at once, while what it promised still matters. */
    cs_schedule(s, CS_START, (10 + tape_exponential(&s->tape, TAPE_FAULT, draw(s, 3) == 0 ? 50 : 2000)) * 1000, m);
}

/* Once in a run, of a cluster that can do without it and whose members stay. */
static void lose(struct cs *s)
{
    struct cs_member *m = some_member(s);

    if (m == NULL)
        again(s, FAULT_LOSS, 1000);
    else
        cs_loss(s, m);
}

static void pause_member(struct cs *s, struct cs_member *m)
{
    m->paused_until_us = s->now_us + (1 + tape_exponential(&s->tape, TAPE_FAULT, draw(s, 4) == 3 ? 5000 : 1500)) * 1000;
    if (m->paused_until_us > s->faults_end_us + 1000000)
        m->paused_until_us = s->faults_end_us + 1000000;
    m->wakes_deaf_us = draw(s, 20000);
    cs_cover(s, CS_COVER_PAUSES);
    CS_TRACE(s, "%s is paused until %" PRIu64 " ms", m->name, m->paused_until_us / 1000);
}

static void toggle_full(struct cs *s, struct cs_member *m)
{
    struct disk_memory_faults *f = disk_memory_faults(m->disk);

    if (f->capacity_bytes != 0 || f->shortage != OK) {
        f->capacity_bytes = 0;
        f->shortage = OK;
    } else if (m->up && m->place % 2 == 1) {
        f->shortage = ERR_TOO_MANY_FILES; /* it ends with the process */
    } else {
        f->capacity_bytes = 1;
        cs_cover(s, CS_COVER_DISK_FULL);
    }
    CS_TRACE(s, "the disk of %s is %s", m->name,
             f->shortage != OK        ? "short"
             : f->capacity_bytes == 0 ? "well"
                                      : "full");
    /* Somebody cleans up while others write. */
    if (draw(s, 4) == 0) {
        struct cs_event *e = cs_schedule(s, CS_FAULT, (1 + draw(s, 300)) * 1000, NULL);
        e->number = FAULT_FULL;
        e->from = m->place + 1;
    }
}

/* --- transfers ---------------------------------------------------------------------------------------------------- */

static void transfer_done(struct node_transfer *t, enum status status)
{
    struct cs_member *m = LIST_ENTRY(t, struct cs_member, transfer);

    m->transferring = false;
    if (status == STATUS_OK)
        cs_cover(m->sim, CS_COVER_TRANSFERS_DONE);
}

static void transfer(struct cs *s)
{
    struct cs_member *m = cs_leader(s), *to = &s->members[draw(s, s->member_count)];

    if (m == NULL || m->transferring || m->closing || m->gone || m->paused_until_us > s->now_us)
        return;
    m->transfer = (struct node_transfer){.done = transfer_done};
    if (node_move_leader(m->node, &m->transfer, to->id) == STATUS_OK) {
        m->transferring = true;
        cs_cover(s, CS_COVER_TRANSFERS_ASKED);
        CS_TRACE(s, "%s hands the lead to %s", m->name, to->name);
    }
    cs_member_touch(m);
}

/* --- all of it ---------------------------------------------------------------------------------------------------- */

void cs_fault_event(struct cs *s, struct cs_event *e)
{
    const struct cs_options *o = &s->options;
    struct cs_member *m;

    if (e->number == FAULT_FOLLOW) {
        cs_conf_follow(s);
        again(s, FAULT_FOLLOW, FOLLOW_MS);
        return;
    }
    if (e->number == FAULT_REPLACE) {
        cs_loss_replace(s);
        again(s, FAULT_REPLACE, REPLACE_MS);
        return;
    }
    if (s->healing)
        return;
    switch ((enum fault)e->number) {
    case FAULT_PARTITION:
        partition(s);
        again(s, FAULT_PARTITION, 2 * o->partition_ms);
        break;
    case FAULT_RESET:
        false_reset(s);
        again(s, FAULT_RESET, o->reset_ms);
        break;
    case FAULT_MEND:
        mend(s);
        break;
    case FAULT_CRASH:
        m = some_member(s);
        if (m != NULL)
            crash(s, m);
        again(s, FAULT_CRASH, o->crash_ms);
        break;
    case FAULT_PAUSE:
        m = some_member(s);
        if (m != NULL)
            pause_member(s, m);
        again(s, FAULT_PAUSE, o->pause_ms);
        break;
    case FAULT_FULL: /* `from`: of this one */
        m = e->from != 0 ? &s->members[e->from - 1] : some_member(s);
        if (m != NULL && m->up && (e->from != 0 || !cs_space_fill_all(s)))
            toggle_full(s, m);
        if (e->from == 0)
            again(s, FAULT_FULL, o->full_ms);
        break;
    case FAULT_TRANSFER:
        transfer(s);
        again(s, FAULT_TRANSFER, o->transfer_ms);
        break;
    case FAULT_CONF:
        m = some_member(s);
        if (m != NULL)
            cs_conf_change(s, m);
        again(s, FAULT_CONF, o->conf_ms);
        break;
    case FAULT_LOSS:
        lose(s);
        break;
    case FAULT_ROT:
        m = some_member(s);
        if (m != NULL)
            cs_loss_of_tables(s, m);
        again(s, FAULT_ROT, o->rot_ms);
        break;
    case FAULT_FOLLOW:
    case FAULT_REPLACE:
        break;
    }
}

void cs_fault_operator(struct cs *s)
{
    again(s, FAULT_REPLACE, REPLACE_MS);
}

void cs_fault_start(struct cs *s)
{
    const struct cs_options *o = &s->options;

    again(s, FAULT_PARTITION, o->partition_ms);
    again(s, FAULT_CRASH, o->crash_ms);
    again(s, FAULT_PAUSE, o->pause_ms);
    again(s, FAULT_FULL, o->full_ms);
    again(s, FAULT_TRANSFER, o->transfer_ms);
    again(s, FAULT_CONF, o->conf_ms);
    again(s, FAULT_RESET, o->reset_ms);
    again(s, FAULT_FOLLOW, FOLLOW_MS);
    if (o->members >= 3 && o->conf_ms == 0 && o->loss_ms != 0) {
        again(s, FAULT_LOSS, o->loss_ms);
        cs_fault_operator(s);
    }
    if (o->members >= 3 && o->conf_ms == 0 && o->loss_ms == 0)
        again(s, FAULT_ROT, o->rot_ms);
}

void cs_heal(struct cs *s)
{
    s->healing = true;
    mend(s);
    for (uint32_t i = 0; i < s->member_count; i++) {
        disk_memory_faults(s->members[i].disk)->capacity_bytes = 0;
        disk_memory_faults(s->members[i].disk)->shortage = OK;
        s->members[i].slow = 100;
        s->members[i].sync_us = 0;
    }
    CS_TRACE(s, "-- no more faults");
}
