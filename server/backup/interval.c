#include "server/backup/interval.h"

#include "proto/wire.h"
#include "server/apply/bootstrap.h"
#include "server/apply/revision_times.h"

enum { STAMP_FIELD = 2001 }; /* InternalRaftRequest.time_stamp */

static bool find_stamp(struct bytes request, struct time_stamp *out)
{
    struct wire_field field;
    const char *why;

    while (request.len > 0 && wire_read_field(&request, &field, &why) == OK)
        if (field.number == STAMP_FIELD && field.kind == WIRE_BYTES)
            return time_stamp_decode(field.bytes, out);
    return false;
}

static bool forces_new_cluster(const struct raft_log_entry *e)
{
    struct arena arena = {0};
    const Raftpb__ConfChange *change;
    bool forces;

    if (e->type != RAFT_ENTRY_CONF_CHANGE)
        return false;
    change = (const Raftpb__ConfChange *)pb_decode(&raftpb__conf_change__descriptor, &arena, e->data);
    forces = change != NULL && bootstrap_is_forced_removal(change);
    arena_deinit(&arena);
    return forces;
}

void backup_interval_begin(struct backup_interval *i, const struct backup_mark *m)
{
    i->state = INTERVAL_OPEN;
    i->index = m->index;
    i->unix_ms = m->unix_ms;
    i->drift_ms = 0;
}

/* An entry precedes the time if its whole slot does, by the clock of its stamp and by the clock of the mark. */
static void place(struct backup_interval *i, const struct raft_log_entry *e, int64_t unix_ms)
{
    const int64_t end_ms = (int64_t)(i->stamp_ms / REVISION_TIMES_SLOT_MS + 1) * REVISION_TIMES_SLOT_MS - 1;

    if ((end_ms <= unix_ms) != (end_ms - i->drift_ms <= unix_ms)) {
        i->state = INTERVAL_UNKNOWN;
    } else if (end_ms > unix_ms) {
        i->state = INTERVAL_CLOSED;
    } else {
        i->index = e->index;
        i->unix_ms = i->stamp_ms > i->unix_ms ? i->stamp_ms : i->unix_ms;
    }
}

int64_t backup_interval_add(struct backup_interval *i, const struct raft_log_entry *e, uint64_t unix_ms)
{
    const bool is_request = e->type == RAFT_ENTRY_NORMAL && e->data.len > 0;
    struct time_stamp stamp;
    int64_t step_ms = 0;

    if (is_request && find_stamp(e->data, &stamp) && stamp.term == e->term) {
        i->stamp_term = stamp.term;
        i->stamp_ms = stamp.unix_ms;
        step_ms = stamp.step_ms;
    }
    if (i->state != INTERVAL_OPEN || e->index <= i->index)
        return step_ms;
    if (e->index != i->index + 1 || __builtin_add_overflow(i->drift_ms, step_ms, &i->drift_ms))
        i->state = INTERVAL_UNKNOWN;
    else if (forces_new_cluster(e))
        i->state = INTERVAL_FORCED;
    else if (!is_request)
        i->index = e->index;
    else if (i->stamp_term != e->term)
        i->state = INTERVAL_UNSTAMPED;
    else
        place(i, e, (int64_t)unix_ms);
    return step_ms;
}
