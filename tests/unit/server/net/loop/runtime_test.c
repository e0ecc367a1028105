/* runtime: work for the stage that is done on the loop. */
#include <criterion/criterion.h>

#include "server/net/loop/runtime.h"
#include "tests/unit/support/leak_check.h"

TestSuite(runtime, .fini = leak_check);

enum { STEPS = 100, CHAINS = 50, GIVEN_UP_MS = 30000, GIVEN_UP = 1 };

/* One item that is posted again and again, as answers lead to new work. */
struct chain {
    struct runtime *r;
    struct worker_item item;
    int steps;
    bool held; /* run_brief() left something to do with it */
    int on_loop, on_thread;
    bool turn_due;
};

static bool run(void *ctx, struct list *items, struct list *done)
{
    struct chain *c = ctx;

    if (c->held)
        list_add_tail(done, &c->item.link);
    c->held = false;
    list_move_all(done, items);
    c->on_thread++;
    return false;
}

/* Takes most; some must go on on the thread, or start there. */
static bool run_brief(void *ctx, struct list *items, struct list *done, bool *more)
{
    struct chain *c = ctx;

    if (c->steps % 20 == 3)
        return false;
    *more = c->held = c->steps % 20 == 13;
    if (c->held)
        list_remove(items->next);
    else
        list_move_all(done, items);
    c->on_loop++;
    return true;
}

static void done(void *ctx, struct list *items)
{
    struct chain *c = ctx;

    cr_assert_eq(items->next, &c->item.link);
    cr_expect_not(c->turn_due, "a turn follows whatever was done");
    c->turn_due = true;
    list_remove(&c->item.link);
    if (++c->steps == STEPS)
        runtime_stop(c->r, 0);
    else if (!runtime_worker_post(c->r, &c->item))
        return; /* given up */
}

static void turn(void *ctx)
{
    ((struct chain *)ctx)->turn_due = false;
}

static void give_up(void *ctx)
{
    runtime_stop(((struct chain *)ctx)->r, GIVEN_UP);
}

static struct chain run_chain(void)
{
    struct chain c = {0};
    struct runtime_options o = {.worker = {run, run_brief, done, &c}, .turn = turn, .turn_ctx = &c};
    struct runtime_timer *t;

    cr_assert_eq(runtime_new(&o, &c.r), OK);
    t = runtime_timer_new(c.r, give_up, &c);
    runtime_timer_set(t, runtime_now_ms(c.r) + GIVEN_UP_MS);
    cr_assert(runtime_worker_post(c.r, &c.item));
    cr_expect_eq(runtime_run(c.r), 0, "after %d steps", c.steps);
    runtime_timer_free(t);
    runtime_free(c.r);
    return c;
}

/* Nothing else wakes the loop: what it does itself must not be left lying until something does. On
 * a busy machine the thread may not be asleep again when the next one comes: then that goes there,
 * too. */
Test(runtime, a_chain_of_brief_work_never_stands_still)
{
    int most = 0;

    for (int i = 0; i < CHAINS && most <= STEPS / 2; i++) {
        struct chain c = run_chain();
        cr_expect_geq(c.on_thread, STEPS / 10);
        most = c.on_loop > most ? c.on_loop : most;
    }
    cr_expect_gt(most, STEPS / 2);
}
