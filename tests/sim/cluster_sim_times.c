/* Revision times: a member maps a timestamp to the last revision that a leader had appended by then. Runs with wrong
 * wall clocks have no true answer to compare with; there the stamps only have to do no harm. */
#include "tests/sim/cluster_sim.h"

enum { SAMPLE_EVERY_MS = 3 * REVISION_TIMES_SLOT_MS };

static uint64_t entry_key(uint64_t term, uint64_t index)
{
    return term << 32 | index;
}

/* False: it is known already. */
static bool note_appended(struct cs *s, uint64_t term, uint64_t index)
{
    if (u64_map_get(&s->model.appended, entry_key(term, index)) != NULL)
        return false;
    u64_map_set(&s->model.appended, entry_key(term, index), (void *)(uintptr_t)(s->now_us / 1000 + 1));
    return true;
}

/* The leader has an entry before any other member. */
void cs_times_appended(struct cs_member *m)
{
    struct raft_status st;

    node_raft_status(m->node, &st);
    for (uint64_t index = st.last_index; st.role == RAFT_LEADER && !m->forked && index > st.persisted; index--)
        if (!note_appended(m->sim, st.term, index))
            break;
}

static int64_t revision_at(const struct cs_model *m, uint64_t applied_index, uint64_t ms)
{
    int64_t revision = 1;

    for (uint64_t index = 1; index <= applied_index; index++) {
        const struct cs_commit *c = &m->commits[index - 1];

        if (c->changed && (uintptr_t)u64_map_get(&m->appended, entry_key(c->term, index)) > ms)
            break;
        revision = c->rev;
    }
    return revision;
}

void cs_times_check(struct cs_member *m)
{
    struct cs *s = m->sim;
    struct kv_view *view = node_view(m->node);
    const struct time_stamp now = node_stamp_now(m->node);

    if (s->options.clock_jump_s != 0 || s->options.clock_resets)
        return;
    for (uint64_t ms = 0; ms < s->now_us / 1000; ms += SAMPLE_EVERY_MS) {
        const int64_t want = revision_at(&s->model, kv_view_applied_index(view), ms);
        struct time_answer got = {0};
        const err_t err = revision_times_find(view, &now, (uint64_t)m->wall_offset_ms + ms, &got);
        const bool found = got.verdict == TIME_KNOWN || got.verdict == TIME_BEFORE_CLUSTER;
        /* A monotonic clock that drifts against the wall clock looks like a step. */
        const bool excused =
            want < kv_view_compact_rev(view) || (s->options.drift_ppm != 0 && got.verdict != TIME_NOT_RECORDED);

        CS_CHECK(s, "S6 times", err == OK && (found ? got.revision == want : excused),
                 "%s maps %" PRIu64 " ms to revision %" PRId64 " (verdict %d, %s), not %" PRId64, m->name, ms,
                 got.revision, (int)got.verdict, err_text(err), want);
        if (found)
            cs_cover(s, CS_COVER_TIMES_FOUND);
    }
}
