/* runtime: work that moves between the loop and the worker thread. */
#include <criterion/criterion.h>
#include <pthread.h>
#include <semaphore.h>
#include <unistd.h>

#include "server/net/loop/runtime.h"
#include "server/net/loop/worker.h"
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

/* --- a loop that is shared with its worker --- */

struct shared {
    struct runtime *r;
    struct runtime_task request;
    struct worker_item item;
    struct runtime_timer *timeout;
    sem_t responded, disk;
    bool disk_hangs;
    pthread_t loop;
    int on_worker; /* requests that the loop's thread had no part in */
    bool began_on_worker;
};

static void take_request(struct runtime_task *t)
{
    struct shared *s = LIST_ENTRY(t, struct shared, request);

    s->began_on_worker = !pthread_equal(pthread_self(), s->loop);
    if (s->disk_hangs)
        runtime_timer_set(s->timeout, runtime_now_ms(s->r) + 1);
    cr_assert(runtime_worker_post(s->r, &s->item));
}

static bool write_to_disk(void *ctx, struct list *items, struct list *written)
{
    struct shared *s = ctx;

    if (s->disk_hangs)
        sem_wait(&s->disk);
    list_move_all(written, items);
    return false;
}

static void respond(void *ctx, struct list *items)
{
    struct shared *s = ctx;

    list_remove(items->next);
    s->on_worker += s->began_on_worker && !pthread_equal(pthread_self(), s->loop);
    if (s->on_worker == STEPS)
        runtime_stop(s->r, 0);
    sem_post(&s->responded);
}

static void time_out(void *ctx)
{
    sem_post(&((struct shared *)ctx)->disk);
}

static void no_thread_state(void *ctx)
{
    (void)ctx;
}

static void *call_until_served_by_worker(void *ctx)
{
    struct shared *s = ctx;

    while (s->on_worker < STEPS) {
        usleep(200); /* lets both threads fall asleep, most of the time */
        runtime_post(s->r, &s->request);
        sem_wait(&s->responded);
    }
    return NULL;
}

static void *call_until_begun_by_worker(void *ctx)
{
    struct shared *s = ctx;

    while (!s->began_on_worker) {
        usleep(200);
        runtime_post(s->r, &s->request);
        sem_wait(&s->responded);
    }
    s->disk_hangs = false;
    return call_until_served_by_worker(s);
}

static void run_shared(bool disk_hangs, void *(*caller)(void *))
{
    struct shared s = {.request.run = take_request, .disk_hangs = disk_hangs, .loop = pthread_self()};
    const struct runtime_options o = {.worker = {write_to_disk, NULL, respond, &s}, .share = {no_thread_state, NULL}};
    pthread_t thread;

    sem_init(&s.responded, 0, 0);
    sem_init(&s.disk, 0, 0);
    cr_assert_eq(runtime_new(&o, &s.r), OK);
    s.timeout = runtime_timer_new(s.r, time_out, &s);
    cr_assert_eq(pthread_create(&thread, NULL, caller, &s), 0);
    cr_expect_eq(runtime_run(s.r), 0);
    pthread_join(thread, NULL);
    cr_expect_eq(s.on_worker, STEPS);
    runtime_timer_free(s.timeout);
    runtime_free(s.r);
}

Test(runtime, the_worker_serves_a_caller_and_stops_the_loop_while_it_sleeps, .timeout = 120)
{
    run_shared(false, call_until_served_by_worker);
}

Test(runtime, a_timer_that_the_worker_has_set_fires_while_its_disk_hangs, .timeout = 120)
{
    run_shared(true, call_until_begun_by_worker);
}

/* A caller that was woken by its response, and sends the next request before the worker is asleep again. */
struct quick_caller {
    struct worker_thread *worker;
    int turns;
    sem_t served;
};

static bool complete_all(void *ctx, struct list *items, struct list *completed)
{
    (void)ctx;
    list_move_all(completed, items);
    return false;
}

static void ask_during_first_turn(void *ctx, bool idle)
{
    struct quick_caller *c = ctx;

    if (++c->turns > 1 || !idle || !worker_thread_ask_for_turn(c->worker))
        sem_post(&c->served);
}

Test(runtime, a_worker_that_is_still_responding_takes_the_next_request, .timeout = 120)
{
    struct quick_caller c = {0};
    struct worker_item item;
    struct list items;

    sem_init(&c.served, 0, 0);
    list_init(&items);
    list_add_tail(&items, &item.link);
    cr_assert_eq(worker_thread_start(&(struct worker_ops){.run = complete_all}, ask_during_first_turn, &c, &c.worker),
                 OK);
    worker_thread_submit(c.worker, &items);
    sem_wait(&c.served);
    worker_thread_stop(c.worker);
    cr_expect_eq(c.turns, 2);
    worker_thread_free(c.worker);
}
