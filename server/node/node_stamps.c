/* The leader's part of server/apply/revision_times.h: it adds a stamp to the first entry of each time slot, and says in
 * the stamp whether the wall clock was stepped since the previous one.
 *
 * A clock is identified by its offset, wall clock minus this member's monotonic clock. A leader compares only its own
 * offsets within a term. An earlier leader's clock is known only from stamps, and a late stamp looks like a clock that is
 * behind. So the first stamp of a term is unmeasured, as after a restart. */
#include <stdlib.h>

#include "base/period.h"
#include "server/node/node_private.h"

enum {
    WATCH_CLOCK_MS = 1000, /* an idle leader looks for a step this often */
    READING_MS_MAX = 100,  /* a longer reading of the two clocks was interrupted */
    READING_TRIES = 3,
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
    const bool measured = has_stamped_in_term(n);
    const int64_t step_ms = measured ? r->offset_ms - stamps_of(n)->last.offset_ms : 0;

    return (struct time_stamp){r->term, r->unix_ms, measured, llabs(step_ms) > REVISION_TIMES_STEP_MS ? step_ms : 0};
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

void node_stamp_settle(struct node *n)
{
    struct stamps *s = stamps_of(n);

    if (s->pending.term != 0 && n->status.last_index > s->pending_after)
        s->last = s->pending;
    s->pending.term = 0;
}

/* --- the part --------------------------------------------------------------------------------- */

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
    .timeout = timeout,
    .deadline_ms = deadline_ms,
};
