/* The leader's part of server/apply/revision_times.h: it adds a stamp to the first entry of each time slot, and says in
 * the stamp whether the wall clock was stepped since the previous one.
 *
 * A clock is identified by its offset, wall clock minus this member's monotonic clock. Within a term the leader
 * compares its own offsets. For the first stamp of a term it uses the offset that earlier stamps had when they
 * arrived in its log, which is before any disk delays them. A late arrival makes an observed clock look behind, so that
 * is believed only after two observations some time apart agree, both with no committed entry left to apply. */
#include <stdlib.h>

#include "base/min.h"
#include "base/mutant.h"
#include "base/period.h"
#include "server/node/node_private.h"

enum {
    WATCH_CLOCK_MS = 1000, /* an idle leader looks for a step this often */
    READING_MS_MAX = 100,  /* a longer reading of the two clocks was interrupted */
    READING_TRIES = 3,
    AGREE_MS = 250,
    CONFIRM_AFTER_MS = 1000,
    ARRIVAL_SLOTS = 32,      /* of REVISION_TIMES_SLOT_MS each */
    V2_REQUEST_TAG = 1 << 3, /* the first byte of an etcd 3.5 request that is not an InternalRaftRequest */
};

struct reading {
    uint64_t term, unix_ms;
    int64_t offset_ms;
};

struct stamps {
    struct reading last;    /* of the newest stamp that this member appended; term 0: none */
    struct reading pending; /* of a stamp that raft has not appended yet; term 0: none */
    uint64_t pending_after; /* the last index before it */
    uint64_t watch_ms;
    uint64_t arrived_index;
    struct arrival {
        uint64_t term, index, at_ms;
    } arrivals[ARRIVAL_SLOTS]; /* the last one in each recent slot */
    struct observed {
        uint64_t clock_index; /* 0: nothing was observed */
        int64_t offset_ms;    /* the highest one, which had the least lag */
        uint64_t at_ms;       /* when it was first seen without a backlog; 0: not yet */
        bool confirmed;
    } observed;
};

static struct stamps *stamps_of(const struct node *n)
{
    return n->parts[PART_STAMPS];
}

static struct reading read_clocks(const struct node *n)
{
    struct reading r = {.term = n->status.term};
    uint64_t before_ms, after_ms;
    int tries = 0;

    do {
        before_ms = node_fresh_ms(n);
        r.unix_ms = n->o.wall_ms(n->o.ctx);
        after_ms = node_fresh_ms(n);
    } while (after_ms - before_ms > READING_MS_MAX && ++tries < READING_TRIES);
    r.offset_ms = (int64_t)r.unix_ms - (int64_t)after_ms;
    return r;
}

static bool has_stamped_in_term(const struct node *n)
{
    return n->status.role == RAFT_LEADER && stamps_of(n)->last.term == n->status.term;
}

static struct time_stamp stamp_of(const struct node *n, const struct reading *r)
{
    const struct stamps *s = stamps_of(n);
    const bool own = has_stamped_in_term(n);
    const int64_t step_ms = r->offset_ms - (own ? s->last.offset_ms : s->observed.offset_ms);
    const int64_t lag_ms = own ? 0 : (int64_t)n->o.raft.heartbeat_ms; /* a lost append is repeated this late */
    const bool same = step_ms >= -REVISION_TIMES_STEP_MS && step_ms <= REVISION_TIMES_STEP_MS + lag_ms;
    const bool measured = own || (s->observed.clock_index != 0 && (same || step_ms < 0 || s->observed.confirmed));

    return (struct time_stamp){r->term, r->unix_ms, measured, measured && !same ? step_ms : 0};
}

struct time_stamp node_stamp_now(const struct node *n)
{
    const struct reading r = read_clocks(n);

    return stamp_of(n, &r);
}

static bool is_due(const struct node *n)
{
    return !has_stamped_in_term(n) ||
           n->o.wall_ms(n->o.ctx) / REVISION_TIMES_SLOT_MS != stamps_of(n)->last.unix_ms / REVISION_TIMES_SLOT_MS;
}

bool node_stamp(struct node *n, enum raft_entry_type type, struct bytes *data, struct raft_block **block)
{
    struct stamps *s = stamps_of(n);
    struct raft_block *stamped;
    struct time_stamp stamp;

    if (n->status.role != RAFT_LEADER || n->status.transferee != 0 || n->o.wall_ms == NULL || !is_due(n))
        return true;
    if (type != RAFT_ENTRY_NORMAL || data->len == 0 || data->data[0] == V2_REQUEST_TAG)
        return false;
    s->pending = read_clocks(n);
    s->pending_after = n->status.last_index;
    stamp = stamp_of(n, &s->pending);
    stamped = time_stamp_attach(*data, &stamp);
    raft_block_unref(*block);
    *block = stamped;
    *data = bytes_of(stamped->data, stamped->len);
    return true;
}

static void note_arrival(struct node *n)
{
    struct stamps *s = stamps_of(n);
    const uint64_t now_ms = node_fresh_ms(n);

    s->arrived_index = n->status.last_index;
    s->arrivals[now_ms / REVISION_TIMES_SLOT_MS % ARRIVAL_SLOTS] =
        (struct arrival){raft_term_at(n->raft, s->arrived_index), s->arrived_index, now_ms};
}

void node_stamp_settle(struct node *n)
{
    struct stamps *s = stamps_of(n);

    if (s->pending.term != 0 && n->status.last_index > s->pending_after)
        s->last = s->pending;
    s->pending.term = 0;
    if (s->arrived_index != n->status.last_index)
        note_arrival(n);
}

/* --- the part --------------------------------------------------------------------------------- */

/* The earliest time at which the log is known to have had all entries of the run. */
static uint64_t arrival_ms(const struct node *n, const struct applied_run *run)
{
    const struct stamps *s = stamps_of(n);
    uint64_t at_ms = n->now_ms;

    for (const struct arrival *a = s->arrivals; a < s->arrivals + ARRIVAL_SLOTS; a++)
        if (a->term == run->term && a->index >= run->applied_index && !MUTANT(STAMP_TIMED_AT_APPLY))
            at_ms = min_u64(at_ms, a->at_ms);
    return at_ms;
}

static void observe(struct node *n, const struct applied_run *run)
{
    struct observed *o = &stamps_of(n)->observed;
    const uint64_t at_ms = arrival_ms(n, run);
    const int64_t offset_ms = (int64_t)run->stamp_unix_ms - (int64_t)at_ms;

    if (o->clock_index != run->stamp_clock_index || offset_ms > o->offset_ms + AGREE_MS)
        *o = (struct observed){run->stamp_clock_index, offset_ms, 0, false};
    if (run->applied_index < n->status.commit || llabs(offset_ms - o->offset_ms) > AGREE_MS)
        return;
    if (o->at_ms == 0)
        o->at_ms = at_ms;
    else if (at_ms >= o->at_ms + CONFIRM_AFTER_MS)
        o->confirmed = true;
}

static void applied(struct node *n, const struct applied_run *run)
{
    if (run->stamp_clock_index != 0)
        observe(n, run);
}

static uint64_t deadline_ms(const struct node *n)
{
    return n->life == LIFE_READY && has_stamped_in_term(n) ? stamps_of(n)->watch_ms : UINT64_MAX;
}

/* A step is recorded at once, even without a write: a restart would lose the evidence. */
static void timeout(struct node *n)
{
    if (n->now_ms < deadline_ms(n))
        return;
    stamps_of(n)->watch_ms = period_next_ms(n->now_ms, WATCH_CLOCK_MS);
    if (node_stamp_now(n).step_ms != 0 && !n->cluster->downgrade.enabled)
        node_version_again(n);
}

const struct node_part node_stamps_part = {
    .bytes = sizeof(struct stamps),
    .applied = applied,
    .timeout = timeout,
    .deadline_ms = deadline_ms,
};
