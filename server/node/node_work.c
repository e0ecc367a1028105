/* Tracks the work items that were posted to the storage thread and have not completed. */
#include <assert.h>

#include "base/mem.h"
#include "server/node/node_private.h"

struct works {
    size_t out;
    size_t writes_out;    /* of them, log writes */
    uint64_t progress_ms; /* when the first of those was posted, or the last one completed */
};

static struct works *works_of(const struct node *n)
{
    return n->parts[PART_WORKS];
}

static struct stage_work *work_of_call(void (*call)(void *ctx), void (*called)(void *ctx), void *ctx)
{
    struct stage_work *w = mem_zalloc(sizeof *w);

    w->kind = STAGE_CALL;
    w->call = call;
    w->called = called;
    w->call_ctx = ctx;
    return w;
}

void node_post(struct node *n, struct stage_work *w)
{
    struct works *o = works_of(n);

    o->out++;
    w->posted_ms = n->now_ms;
    if (w->write_number != 0 && o->writes_out++ == 0)
        o->progress_ms = n->now_ms;
    n->o.post(n->o.ctx, w);
}

void node_work_back(struct node *n, const struct stage_work *w)
{
    struct works *o = works_of(n);

    if (!w->has_rest)
        o->out--;
    if (w->write_number == 0)
        return;
    node_pacer_note_write(n, w->posted_ms);
    o->writes_out--;
    o->progress_ms = n->now_ms;
}

void node_call(struct node *n, void (*call)(void *ctx), void (*called)(void *ctx), void *ctx)
{
    node_post(n, work_of_call(call, called, ctx));
}

void node_call_aside(struct node *n, void (*call)(void *ctx), void (*called)(void *ctx), void *ctx)
{
    if (n->o.post_aside == NULL) {
        node_call(n, call, called, ctx);
        return;
    }
    works_of(n)->out++;
    n->o.post_aside(n->o.ctx, work_of_call(call, called, ctx));
}

static void do_nothing(void *ctx)
{
    (void)ctx;
}

void node_barrier(struct node *n, void (*called)(void *ctx), void *ctx)
{
    node_call(n, do_nothing, called, ctx);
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

static void check(const struct node *n)
{
    assert(works_of(n)->writes_out <= works_of(n)->out);
}

const struct node_part node_works_part = {
    .bytes = sizeof(struct works),
    .check = check,
};
