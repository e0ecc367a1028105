/* Compaction: an entry says up to which revision, the stage removes what that leaves over step
 * by step. Its answer waits for the other members, and for the removal where that was asked. */
#include <assert.h>

#include "base/mem.h"
#include "base/min.h"
#include "server/node/node_pacer.h"
#include "server/node/node_private.h"

/* Until the others have applied it, too: who got the answer may go on at another member, and a
 * watch there must not begin with what is compacted. */
enum { SPREAD_MS = 10 };
enum {
    BLOCKED_PAUSE_MS = 10, /* while an old view or a full disk holds the removal up */
    BUSY_STEP_PART = 4,    /* of the batch limit: writes wait for a step */
    /* So that the removal outruns any load, each applied entry adds rows to the next step. */
    ROWS_PER_ENTRY = 3,
    OWED_ROWS_MAX = 8000,
};

struct compaction {
    bool running; /* something is left to remove, or may be */
    bool posted;  /* a step of it */
    uint64_t step_ms;
    uint64_t step_index; /* the applied index at the last step */
    int64_t goal;        /* newest compact revision scheduled */
    uint64_t started_ms; /* 0: none runs, or one from before the start has not gone on yet */
    struct list waiters; /* struct node_request */
};

static struct compaction *compaction_of(const struct node *n)
{
    return n->parts[PART_COMPACTION];
}

bool node_compact_runs(const struct node *n)
{
    return compaction_of(n)->running;
}

/* From the entry that asked for it, or after a restart from the first step that goes on with it. */
static void note_start(struct node *n)
{
    if (compaction_of(n)->started_ms == 0)
        compaction_of(n)->started_ms = n->now_ms;
}

static uint64_t owed_rows(const struct node *n)
{
    return ROWS_PER_ENTRY * (kv_view_applied_index(n->view) - compaction_of(n)->step_index);
}

static bool has_physical_compaction(const struct applied_run *run)
{
    for (size_t i = 0; i < run->result_count; i++)
        if (run->results[i].wait_compaction)
            return true;
    return false;
}

void node_collect_garbage(struct node *n)
{
    stage_set_may_keep_garbage(n->o.stage, false);
}

static void applied(struct node *n, const struct applied_run *run)
{
    struct compaction *c = compaction_of(n);

    if (c->running && n->o.compaction_pause_ms == 0 && owed_rows(n) >= n->o.compaction_batch)
        c->step_ms = n->now_ms;
    if (run->compacted_to < 0)
        return;
    stage_set_may_keep_garbage(n->o.stage, !has_physical_compaction(run));
    n->stats.compactions++;
    note_start(n);
    c->running = true;
    c->goal = run->compacted_to;
    c->step_ms = n->now_ms;
}

/* Whether its answer must wait: for the removal, where that was asked, and for the other
 * members. */
bool node_compact_holds(const struct node *n, const struct applied_run *run, const struct applied_result *result)
{
    if (result->status != STATUS_OK && result->status != STATUS_COMPACTED)
        return false;
    return (!n->alone && result->status == STATUS_OK) ||
           (result->wait_compaction && (compaction_of(n)->running || run->compacted_to >= 0));
}

/* Keeps the answer; `r` may still be forgotten. */
void node_compact_wait(struct node *n, struct node_request *r, const struct applied_result *result, struct bytes reply)
{
    r->compaction.status = result->status;
    r->compaction.until_removed = result->wait_compaction;
    r->compaction.until_ms = n->alone ? 0 : n->now_ms + SPREAD_MS;
    buf_append_bytes(&r->held_reply, reply);
    list_add_tail(&compaction_of(n)->waiters, &r->link);
}

static bool waits_for_removal(const struct node *n, const struct node_request *r)
{
    return r->compaction.until_removed && compaction_of(n)->running;
}

static void answer_waiters(struct node *n)
{
    struct list due;

    list_init(&due);
    LIST_EACH_SAFE(it, next, &compaction_of(n)->waiters) {
        const struct node_request *r = LIST_ENTRY(it, struct node_request, link);
        if (n->now_ms < r->compaction.until_ms || waits_for_removal(n, r))
            continue;
        list_remove(it);
        list_add_tail(&due, it);
    }
    while (!list_empty(&due)) {
        struct node_request *r = LIST_ENTRY(due.next, struct node_request, link);
        struct buf reply = buf_take(&r->held_reply);
        list_remove(&r->link);
        r->done(r, r->compaction.status, buf_bytes(&reply));
        buf_deinit(&reply);
    }
}

static void note_end(struct node *n)
{
    struct compaction *c = compaction_of(n);
    uint64_t took_ns = (n->now_ms - c->started_ms) * 1000000;

    n->stats.compactions_finished++;
    n->stats.compaction_finished_ms = n->now_ms;
    histogram_observe(&n->times.compaction_ms, took_ns);
    log_info(n->o.logger, "finished scheduled compaction", F_INT("compact-revision", c->goal),
             F_NS("took", (int64_t)took_ns));
}

static uint64_t pause_ms(const struct node *n, const struct stage_work *w)
{
    if (!w->compact_advanced)
        return BLOCKED_PAUSE_MS;
    if (node_quota_presses(n))
        return 0;
    return n->o.compaction_pause_ms != 0 ? n->o.compaction_pause_ms
                                         : pacer_pause_ms(node_pacer(n), PACER_REMOVAL, w->took_ns);
}

/* The first step is a whole one, and ends a small compaction. */
static size_t step_rows(const struct node *n)
{
    const size_t limit = n->o.compaction_batch;

    if (n->o.compaction_pause_ms != 0 || compaction_of(n)->step_index == 0 || pacer_is_idle(node_pacer(n)))
        return limit;
    return 1 + limit / BUSY_STEP_PART + min_size(owed_rows(n), OWED_ROWS_MAX);
}

void node_compact_done(struct node *n, const struct stage_work *w)
{
    struct compaction *c = compaction_of(n);

    c->posted = false;
    c->step_ms = n->now_ms + pause_ms(n, w);
    n->stats.compacted_bytes += (uint64_t)w->removed_bytes;
    if (w->compact_found && c->goal == 0) /* from before the start */
        c->goal = kv_view_compact_rev(n->view);
    if (!w->compact_done)
        return;
    c->running = false;
    if (c->goal > 0)
        note_end(n);
    c->started_ms = c->step_index = 0;
    answer_waiters(n);
}

static void post_step(struct node *n)
{
    struct stage_work *w = mem_zalloc(sizeof *w);

    note_start(n);
    w->kind = STAGE_COMPACT;
    w->lane = LANE_DATABASE;
    w->rows_max = step_rows(n);
    compaction_of(n)->step_index = kv_view_applied_index(n->view);
    compaction_of(n)->posted = true;
    node_post(n, w);
}

/* --- the part --------------------------------------------------------------------------------- */

static void init(struct node *n, const struct applied_run *first)
{
    struct compaction *c = compaction_of(n);

    (void)first;
    list_init(&c->waiters);
    /* whether anything is left, the first step tells */
    c->running = kv_view_compact_rev(n->view) > 0;
    c->step_ms = n->now_ms;
}

static bool wants_step(const struct node *n)
{
    return compaction_of(n)->running && !compaction_of(n)->posted && life_has_raft(n->life) && !node_wal_waits(n);
}

static void timeout(struct node *n)
{
    answer_waiters(n);
    if (wants_step(n) && n->now_ms >= compaction_of(n)->step_ms)
        post_step(n);
}

static uint64_t deadline_ms(const struct node *n)
{
    uint64_t at = wants_step(n) ? compaction_of(n)->step_ms : UINT64_MAX;

    LIST_EACH(it, &compaction_of(n)->waiters) {
        const struct node_request *r = LIST_ENTRY(it, struct node_request, link);
        if (!waits_for_removal(n, r) && r->compaction.until_ms < at)
            at = r->compaction.until_ms;
    }
    return at;
}

static void stop(struct node *n)
{
    struct list *waiters = &compaction_of(n)->waiters;

    while (!list_empty(waiters)) {
        struct node_request *r = LIST_ENTRY(waiters->next, struct node_request, link);
        list_remove(&r->link);
        buf_deinit(&r->held_reply);
        r->done(r, STATUS_STOPPED, (struct bytes){0});
    }
}

static void check(const struct node *n)
{
    const struct compaction *c = compaction_of(n);

    if (c->posted)
        assert(c->started_ms != 0);
    LIST_EACH(it, &c->waiters) {
        assert(it->next->prev == it);
        assert(LIST_ENTRY(it, struct node_request, link)->charged == 0);
    }
}

const struct node_part node_compaction_part = {
    .bytes = sizeof(struct compaction),
    .init = init,
    .applied = applied,
    .timeout = timeout,
    .deadline_ms = deadline_ms,
    .stop = stop,
    .check = check,
};
