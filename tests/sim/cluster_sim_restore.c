/* The agreement of --auto-restore. Each empty process sees its own target, which may be unreadable or end at another
 * point than those of the others, and which changes while the members agree. The restored data itself is not modelled:
 * every point stands for an empty key space. */
#include "tests/sim/cluster_sim.h"

enum { UNREADABLE, NEWEST, STALE, LOOK_PPM = 40000 };

static uint8_t look_at_target(struct cs *s)
{
    static const uint8_t views[] = {NEWEST, NEWEST, NEWEST, NEWEST, STALE, STALE, UNREADABLE};

    return s->healing ? NEWEST : views[tape_draw(&s->tape, TAPE_FAULT, ARRAY_LEN(views))];
}

/* The simulated cluster has the ID of its flags, whichever point it began with. So that ID stands for the point that
 * was restored, and any other point has another one. */
static uint64_t id_of_point(const struct cs *s, uint8_t point)
{
    for (const struct cs_member *m = s->members; m < s->members + s->member_count && point == s->restored_point; m++)
        if (m->up)
            return m->booted.cluster_id;
    return point;
}

void cs_restore_tick(struct cs_member *m)
{
    struct cs *s = m->sim;
    uint8_t point;

    if (!s->options.auto_restore || !(s->healing || tape_chance(&s->tape, TAPE_FAULT, LOOK_PPM)))
        return;
    point = look_at_target(s);
    m->join.points_seen |= 1U << point;
    joiner_propose(m->join.joiner, bytes_of(&point, 1), id_of_point(s, point),
                   point == UNREADABLE ? "cannot read the target" : NULL);
}

void cs_restore_check(struct cs_member *m, const struct join_outcome *formed)
{
    struct cs *s = m->sim;
    uint8_t point;

    if (!s->options.auto_restore)
        return;
    CS_CHECK(s, "R1 never empty", formed->proposal.len == 1, "%s forms an empty cluster", m->name);
    point = formed->proposal.data[0];
    CS_CHECK(s, "R2 one point", s->restored_point == 0 || s->restored_point == point, "%s restores another point",
             m->name);
    s->restored_point = point;
    for (const struct cs_member *o = s->members; o < s->members + s->member_count; o++)
        for (size_t i = 0; i < formed->cluster.count; i++)
            CS_CHECK(s, "R3 seen by all",
                     o->incarnation != formed->cluster.incarnations[i] || (o->join.points_seen & 1U << point) != 0,
                     "%s restores a point that %s has never seen", m->name, o->name);
    cs_cover(s, CS_COVER_AUTO_RESTORED);
}
