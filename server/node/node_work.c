/* Gives work items to the storage thread or the WAL's, and tracks them until they have completed.
 *
 * They start in the order in which they were posted. The two threads run side by side, except that an item of LANE_BOTH
 * waits until the WAL's thread is idle, and the other lanes wait for it. */
#include <assert.h>

#include "base/mem.h"
#include "server/node/node_private.h"

enum {
    WAITS_MS = 250, /* a thread that completes nothing for this long probably waits for the disk */
    APPLY_BYTES_MAX = 1 << 20,
};

struct works {
    size_t out;
    struct list waiting; /* of them, those that have not started */
    size_t started[LANE_COUNT];
    size_t writes_out;    /* of them, log writes */
    uint64_t progress_ms; /* when the first of those was posted, or the last one completed */
    uint64_t written_ms;
    size_t apply_bytes; /* of those that have started */
    uint64_t apply_progress_ms;
};

static struct works *works_of(const struct node *n)
{
    return n->parts[PART_WORKS];
}

/* A sole voter applies what its own sync commits, so a second thread would only add a wakeup. */
static enum stage_lane lane_of(const struct node *n, const struct stage_work *w)
{
    return n->alone || node_sync_due(n) ? LANE_BOTH : w->lane;
}

static bool may_start(const struct works *o, enum stage_lane lane)
{
    return o->started[lane == LANE_BOTH ? LANE_WAL : LANE_BOTH] == 0;
}

static void start(struct node *n, struct stage_work *w, enum stage_lane lane)
{
    assert(may_start(works_of(n), lane));
    w->lane = lane;
    works_of(n)->started[lane]++;
    if (works_of(n)->apply_bytes == 0)
        works_of(n)->apply_progress_ms = n->now_ms;
    works_of(n)->apply_bytes += w->apply_bytes;
    n->o.post(n->o.ctx, w);
}

/* A member acknowledges entries only as fast as it applies them. That bounds its memory, and makes a stuck database
 * show as a stuck WAL. */
static bool is_held_back(const struct node *n, enum stage_lane lane)
{
    const struct works *o = works_of(n);
    const bool apply_lags =
        o->apply_bytes > APPLY_BYTES_MAX || (o->apply_bytes > 0 && n->now_ms >= o->apply_progress_ms + WAITS_MS);

    return !may_start(o, lane) || (lane == LANE_WAL && apply_lags);
}

void node_start_works(struct node *n)
{
    struct works *o = works_of(n);

    while (!list_empty(&o->waiting) && !is_held_back(n, lane_of(n, stage_work_of(o->waiting.next)))) {
        struct stage_work *w = stage_work_of(o->waiting.next);

        list_remove(&w->link);
        start(n, w, lane_of(n, w));
    }
}

void node_post(struct node *n, struct stage_work *w)
{
    struct works *o = works_of(n);

    o->out++;
    w->posted_ms = n->now_ms;
    if (w->write_number != 0 && o->writes_out++ == 0)
        o->progress_ms = n->now_ms;
    list_add_tail(&o->waiting, &w->link);
    node_start_works(n);
}

void node_post_upkeep(struct node *n, struct stage_work *w)
{
    struct works *o = works_of(n);

    o->out++;
    if (o->started[LANE_BOTH] > 0)
        start(n, w, LANE_BOTH);
    else
        start(n, w, o->started[LANE_WAL] > 0 ? w->lane : lane_of(n, w));
}

void node_work_back(struct node *n, const struct stage_work *w)
{
    struct works *o = works_of(n);

    if (!w->has_rest) {
        o->out--;
        o->started[w->lane]--;
        o->apply_bytes -= w->apply_bytes;
    }
    if (w->apply_bytes > 0)
        o->apply_progress_ms = n->now_ms;
    if (w->write_number == 0)
        return;
    node_pacer_note_write(n, w->posted_ms);
    o->writes_out--;
    o->progress_ms = o->written_ms = n->now_ms;
}

static struct stage_work *work_of_call(enum stage_lane lane, void (*call)(void *ctx), void (*called)(void *ctx),
                                       void *ctx)
{
    struct stage_work *w = mem_zalloc(sizeof *w);

    w->kind = STAGE_CALL;
    w->lane = lane;
    w->call = call;
    w->called = called;
    w->call_ctx = ctx;
    return w;
}

void node_call(struct node *n, enum stage_lane lane, void (*call)(void *ctx), void (*called)(void *ctx), void *ctx)
{
    assert(lane != LANE_NEITHER);
    node_post(n, work_of_call(lane, call, called, ctx));
}

void node_call_aside(struct node *n, void (*call)(void *ctx), void (*called)(void *ctx), void *ctx)
{
    if (n->o.post_aside == NULL) {
        node_call(n, LANE_DATABASE, call, called, ctx);
        return;
    }
    works_of(n)->out++;
    works_of(n)->started[LANE_NEITHER]++;
    n->o.post_aside(n->o.ctx, work_of_call(LANE_NEITHER, call, called, ctx));
}

static void do_nothing(void *ctx)
{
    (void)ctx;
}

void node_barrier(struct node *n, void (*called)(void *ctx), void *ctx)
{
    node_call(n, LANE_DATABASE, do_nothing, called, ctx);
}

size_t node_works_out(const struct node *n)
{
    return works_of(n)->out;
}

uint64_t node_write_progress_ms(const struct node *n)
{
    const struct works *const o = works_of(n);

    return o->writes_out > 0 ? o->progress_ms : 0;
}

uint64_t node_written_ms(const struct node *n)
{
    return works_of(n)->written_ms;
}

bool node_wal_waits(const struct node *n)
{
    const struct works *const o = works_of(n);

    return n->status.applies_ahead && o->writes_out > 0 && n->now_ms >= o->progress_ms + WAITS_MS &&
           disk_takes_writes(node_disk(n));
}

static void init(struct node *n, const struct applied_run *first)
{
    (void)first;
    list_init(&works_of(n)->waiting);
}

static void deinit(struct node *n)
{
    LIST_EACH_SAFE(it, next, &works_of(n)->waiting)
        stage_work_free(stage_work_of(it));
}

static void check(const struct node *n)
{
    assert(works_of(n)->started[LANE_BOTH] == 0 || works_of(n)->started[LANE_WAL] == 0);
    assert(works_of(n)->writes_out <= works_of(n)->out);
}

const struct node_part node_works_part = {
    .bytes = sizeof(struct works),
    .init = init,
    .deinit = deinit,
    .check = check,
};
