/* Handles completed WAL writes, and reports them to Raft once they are durable. For relaxed writes of a sole voter that
 * is later: they are acknowledged without a sync, which comes with the next write that needs one, or after a short
 * delay. Until then Raft counts them as uncommitted, so that no learner applies an entry that a power loss could
 * undo. */
#include "base/mem.h"
#include "base/mutant.h"
#include "server/node/node_private.h"

/* At this interval, a sync of one millisecond costs concurrent writes two percent. */
enum { SYNC_AFTER_MS = 50 };

struct sync {
    uint64_t write_number; /* the newest that is not durable; 0: none */
    uint64_t due_ms;
    bool posted;
};

static struct sync *sync_of(const struct node *n)
{
    return n->parts[PART_SYNC];
}

void node_written(struct node *n, const struct stage_work *w)
{
    struct sync *s = sync_of(n);

    if (w->kind == STAGE_SYNC)
        s->posted = false;
    if (w->unsynced) {
        if (s->write_number == 0)
            s->due_ms = n->now_ms + SYNC_AFTER_MS;
        s->write_number = w->write_number;
        return;
    }
    if (w->write_number >= s->write_number)
        s->write_number = 0;
    if (!MUTANT(PERSISTED_NOT_WAITED))
        node_step(n, &(struct raft_event){.type = RAFT_PERSISTED, .now_ms = n->now_ms, .persisted = w->write_number});
}

bool node_sync_due(const struct node *n)
{
    return sync_of(n)->write_number != 0;
}

static uint64_t deadline_ms(const struct node *n)
{
    const struct sync *s = sync_of(n);

    return s->write_number != 0 && !s->posted && life_has_raft(n->life) ? s->due_ms : UINT64_MAX;
}

static void timeout(struct node *n)
{
    struct sync *s = sync_of(n);
    struct stage_work *w;

    if (n->now_ms < deadline_ms(n))
        return;
    s->posted = true;
    s->due_ms = n->now_ms + SYNC_AFTER_MS;
    w = mem_zalloc(sizeof *w);
    w->kind = STAGE_SYNC;
    w->write_number = s->write_number;
    node_post(n, w);
}

const struct node_part node_sync_part = {
    .bytes = sizeof(struct sync),
    .timeout = timeout,
    .deadline_ms = deadline_ms,
};
