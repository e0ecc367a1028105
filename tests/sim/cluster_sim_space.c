/* Disks that are full with their margin intact. In one seed of four, the members measure their free space, and a fault
 * fills every disk at once. Deletes must go on then, and puts must not take the margins. */
#include "proto/reason.h"
#include "tests/lib/fake/disk_memory.h"
#include "tests/sim/cluster_sim.h"

enum {
    LOW_BYTES = 1 << 20,
    MARGIN_BYTES = 1 << 30,
    FULL_CAPACITY_BYTES = MARGIN_BYTES / 2,
    KNOWN_US = 10 * 1000 * 1000, /* by then, what the voters have said earlier about their room has expired */
};

static bool measures(const struct cs *s)
{
    return s->seed % 4 == 3;
}

static uint64_t margin_bytes(void *ctx)
{
    (void)ctx;
    return MARGIN_BYTES;
}

struct disk_space *cs_space_open(struct cs_member *m)
{
    if (!measures(m->sim))
        return NULL;
    CS_CHECK(m->sim, "S4 start", disk_space_init(&m->space, m->disk, "member/orlop.reserve", LOW_BYTES, 0) == OK,
             "%s cannot measure its disk", m->name);
    return &m->space;
}

/* The tables in memory need no margin, so the stage has found none. */
void cs_space_started(struct cs_member *m)
{
    m->space.margin_bytes = margin_bytes;
}

bool cs_space_fill_all(struct cs *s)
{
    if (!measures(s) || tape_draw(&s->tape, TAPE_FAULT, 2) == 0)
        return false;
    for (size_t i = 0; i < s->member_count; i++)
        if (s->members[i].up)
            disk_memory_faults(s->members[i].disk)->capacity_bytes = FULL_CAPACITY_BYTES;
    s->had_room_us = s->now_us;
    cs_cover(s, CS_COVER_MARGINS_LEFT);
    CS_TRACE(s, "only the margins of the disks are left");
    return true;
}

static bool only_margins_are_left(const struct cs *s)
{
    for (size_t i = 0; i < s->member_count; i++) {
        const struct cs_member *m = &s->members[i];

        if (m->up && (stage_disk(m->booted.stage).level != DISK_FULL || stage_disk(m->booted.stage).shortage != OK))
            return false;
    }
    return true;
}

void cs_space_check_write(struct cs_member *m, bool adds_data, enum status status)
{
    struct cs *s = m->sim;

    if (!only_margins_are_left(s))
        s->had_room_us = s->now_us;
    if (s->now_us < s->had_room_us + KNOWN_US)
        return;
    CS_CHECK(s, "D1 margin", !adds_data || status != STATUS_OK, "%s admits a put although every disk is full", m->name);
    CS_CHECK(s, "D1 margin", adds_data || reason_of(status_text(status)) != REASON_DISK_FULL,
             "%s refuses a delete although its margin is intact", m->name);
}
