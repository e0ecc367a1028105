#include "base/queue/fair_queue.h"

#include <criterion/criterion.h>

#include "base/err.h"
#include "tests/unit/support/leak_check.h"

TestSuite(fair_queue, .fini = leak_check);

struct item {
    struct list link;
    struct fair_key key;
    uint64_t work, served;
};

/* Serves the first item, which then waits again. */
static struct item *serve(struct fair_queue *q)
{
    struct item *first = LIST_ENTRY(fair_queue_first(q), struct item, link);

    list_remove(&first->link);
    fair_queue_charge(q, first->key, first->work);
    fair_queue_add(q, first->key, &first->link);
    return first;
}

static void add_all(struct fair_queue *q, struct item *items, size_t count)
{
    for (size_t i = 0; i < count; i++)
        fair_queue_add(q, items[i].key, &items[i].link);
}

static void drain(struct fair_queue *q)
{
    for (struct list *first; (first = fair_queue_first(q)) != NULL;)
        list_remove(first);
    fair_queue_deinit(q);
}

Test(fair_queue, the_items_of_a_connection_keep_their_order)
{
    struct item items[3] = {0};
    struct fair_queue q = {0};

    cr_expect_null(fair_queue_first(&q));
    add_all(&q, items, 3);
    list_remove(&items[1].link);
    cr_expect(fair_queue_has(&q, items[0].key) && !fair_queue_has(&q, (struct fair_key){0, 1}));
    cr_expect_eq(serve(&q), &items[0]);
    cr_expect_eq(serve(&q), &items[2]);
    drain(&q);
}

Test(fair_queue, clients_get_equal_work_whatever_their_connections_and_requests)
{
    enum { CONNECTIONS = 21, EACH = 100000 };
    struct item items[2 * CONNECTIONS];
    uint64_t served[CONNECTIONS] = {0};
    struct fair_queue q = {0};

    for (uint64_t i = 0; i < ARRAY_LEN(items); i++)
        items[i] = (struct item){.key = {i / 2 > 0, i / 2}, .work = 10 + i / 2 * 10};
    add_all(&q, items, ARRAY_LEN(items));
    while (served[0] < (CONNECTIONS - 1) * EACH) {
        const struct item *first = serve(&q);

        served[first->key.connection] += first->work;
    }
    for (size_t i = 1; i < CONNECTIONS; i++)
        cr_expect(served[i] >= EACH - 500 && served[i] <= EACH + 500, "%zu", i);
    drain(&q);
}

Test(fair_queue, a_quiet_client_goes_ahead_of_a_backlog_at_any_point_of_a_round)
{
    struct item flood[100], quiet = {.key = {1, 1000}, .work = 10};
    struct fair_queue q = {0};

    for (uint64_t i = 0; i < ARRAY_LEN(flood); i++)
        flood[i] = (struct item){.key = {1, i}, .work = 100000};
    add_all(&q, flood, ARRAY_LEN(flood));
    for (int i = 0; i < 1000; i++) {
        serve(&q);
        if (i < 100)
            continue;
        fair_queue_add(&q, quiet.key, &quiet.link);
        for (int waits = 0; serve(&q) != &quiet; waits++)
            cr_assert_lt(waits, 2, "after %d turns", i);
        list_remove(&quiet.link);
    }
    drain(&q);
}

Test(fair_queue, a_connection_for_each_request_starves_nobody)
{
    struct item steady = {.key = {1, 0}, .work = 1000}, brief[10];
    struct fair_queue q = {0};

    for (uint64_t i = 0; i < ARRAY_LEN(brief); i++)
        brief[i] = (struct item){.key = {1, i + 1}, .work = 1000};
    add_all(&q, brief, ARRAY_LEN(brief));
    add_all(&q, &steady, 1);
    for (int i = 0; i < 10000; i++) {
        struct item *first = LIST_ENTRY(fair_queue_first(&q), struct item, link);

        list_remove(&first->link);
        fair_queue_charge(&q, first->key, first->work);
        first->served++;
        first->key.connection += first == &steady ? 0 : ARRAY_LEN(brief);
        fair_queue_add(&q, first->key, &first->link);
    }
    cr_expect_gt(steady.served, 400);
    drain(&q);
}

Test(fair_queue, clients_that_have_left_are_forgotten)
{
    struct fair_queue q = {0};
    struct list link;

    for (uint64_t i = 0; i < 20000; i++) {
        fair_queue_add(&q, (struct fair_key){i, i}, &link);
        cr_assert_eq(fair_queue_first(&q), &link);
        list_remove(&link);
        fair_queue_charge(&q, (struct fair_key){i, i}, 5);
    }
    cr_expect_lt(q.flows.count, 2100);
    drain(&q);
}
