/* Mailboxes between loops that run late, and the assignment of connections to loops. */
#include <criterion/criterion.h>

#include <pthread.h>
#include <unistd.h>

#include "base/mem.h"
#include "base/prng.h"
#include "server/net/loop/mailbox.h"
#include "server/net/relay/relay_private.h"
#include "server/net/spread.h"
#include "tests/lib/c/until.h"
#include "tests/unit/support/leak_check.h"

TestSuite(mailbox, .fini = leak_check, .timeout = 60);

enum { LOOPS = 3, ITEMS = 3000, UNDER_WAY = 5, LATE_US_MAX = 300 };

struct numbered {
    struct mailbox_item item;
    int number;
};

struct side { /* one I/O loop */
    struct runtime *r;
    struct mailbox out, back;
    struct prng random;
    pthread_t thread;
    struct runtime_task start, stop;
    int written, answered;
};

/* Sometimes a loop is busy with other work. */
static void be_late(struct prng *p)
{
    if (prng_below(p, 50) == 0)
        let_pass_us(prng_below(p, LATE_US_MAX));
}

static void write_item(struct mailbox *m, int number)
{
    struct numbered *l = mem_zalloc(sizeof *l);

    l->number = number;
    mailbox_write(m, &l->item);
}

static void free_item(struct mailbox_item *l)
{
    mem_free(LIST_ENTRY(l, struct numbered, item));
}

/* On the main loop: each loop's items arrive in order, and each gets a response. */
static void read_on_main_loop(void *ctx, struct mailbox_item *l)
{
    struct side *s = ctx;
    int number = LIST_ENTRY(l, struct numbered, item)->number;

    cr_assert_eq(number, s->written++, "%d", number);
    write_item(&s->back, number);
    free_item(l);
    be_late(&s->random);
}

static void read_answer(void *ctx, struct mailbox_item *l)
{
    struct side *s = ctx;
    int number = LIST_ENTRY(l, struct numbered, item)->number;

    cr_assert_eq(number, s->answered++);
    free_item(l);
    if (s->answered == ITEMS)
        runtime_stop(s->r, 0);
    for (int i = 0; i < UNDER_WAY && number % UNDER_WAY == 0 && number + UNDER_WAY < ITEMS; i++)
        write_item(&s->out, number + UNDER_WAY + i); /* one response causes several items */
}

static void start(struct runtime_task *t)
{
    struct side *s = LIST_ENTRY(t, struct side, start);

    for (int i = 0; i < UNDER_WAY; i++)
        write_item(&s->out, i);
}

static void stop(struct runtime_task *t)
{
    runtime_stop(LIST_ENTRY(t, struct side, stop)->back.from, 0);
}

static void *run(void *r)
{
    runtime_run(r);
    return NULL;
}

Test(mailbox, items_come_once_and_in_order_however_late_the_loops_are)
{
    static struct side sides[LOOPS];
    struct runtime *main_loop;
    pthread_t thread;

    cr_assert_eq(runtime_new(&(struct runtime_options){0}, &main_loop), OK);
    for (size_t i = 0; i < LOOPS; i++) {
        struct side *s = &sides[i];

        prng_init(&s->random, i + 1);
        cr_assert_eq(runtime_new(&(struct runtime_options){0}, &s->r), OK);
        mailbox_open(&s->out, s->r, main_loop, read_on_main_loop, s);
        mailbox_open(&s->back, main_loop, s->r, read_answer, s);
        s->start.run = start;
        s->stop.run = stop;
        runtime_post(s->r, &s->start);
    }
    pthread_create(&thread, NULL, run, main_loop);
    for (size_t i = 0; i < LOOPS; i++)
        pthread_create(&sides[i].thread, NULL, run, sides[i].r);
    for (size_t i = 0; i < LOOPS; i++)
        pthread_join(sides[i].thread, NULL);
    runtime_post(main_loop, &sides[0].stop);
    pthread_join(thread, NULL);
    for (size_t i = 0; i < LOOPS; i++) {
        cr_expect_eq(sides[i].written, ITEMS);
        mailbox_stop(&sides[i].out);
        mailbox_stop(&sides[i].back);
    }
    runtime_free(main_loop);
    for (size_t i = 0; i < LOOPS; i++) {
        runtime_free(sides[i].r);
        mailbox_close(&sides[i].out, free_item);
        mailbox_close(&sides[i].back, free_item);
    }
}

/* --- spread --------------------------------------------------------------------------------------------------------- */

/* A ClientHello with one other extension before ALPN. `protocols` is in wire format. */
static struct bytes hello(struct buf *b, const char *protocols, size_t len)
{
    static const uint8_t zeros[34] = {0};

    buf_clear(b);
    buf_append(b, "\x16\x03\x01\x01\x00\x01\x00\x00\xfc", 9);
    buf_append(b, zeros, 34);
    buf_append(b, "\x02ss\x00\x02\x13\x01\x01\x00\x01\x00", 11);
    buf_append(b, "\x00\x17\x00\x00\x00\x10\x00", 7);
    buf_append_byte(b, (uint8_t)(len + 2));
    buf_append_byte(b, 0);
    buf_append_byte(b, (uint8_t)len);
    buf_append(b, protocols, len);
    return buf_bytes(b);
}

Test(mailbox, only_who_offers_http2_and_nothing_else_may_leave_the_first_loop)
{
    struct buf b = {0};
    struct bytes whole = hello(&b, "\x02h2", 3);

    cr_expect(spread_offers_h2_alone(whole));
    for (size_t n = 0; n < whole.len; n++)
        cr_expect(!spread_offers_h2_alone(bytes_of(whole.data, n)), "cut at %zu", n);
    cr_expect(spread_offers_h2_alone(hello(&b, "\x08grpc-exp\x02h2", 12)));
    cr_expect(!spread_offers_h2_alone(hello(&b, "\x02h2\x08http/1.1", 12)));
    cr_expect(!spread_offers_h2_alone(hello(&b, "\x08http/1.1", 9)));
    cr_expect(!spread_offers_h2_alone(hello(&b, "\x02h3", 3)));
    buf_deinit(&b);
}

Test(mailbox, connections_go_to_the_loop_with_the_fewest_and_the_least_to_do)
{
    static const struct {
        const char *name;
        struct spread_loop loops[3];
        size_t want;
    } rows[] = {
        {"nobody has any", {{0, 0}, {0, 0}, {0, 0}}, 0},
        {"the fewest", {{5, 0}, {5, 0}, {4, 0}}, 2},
        {"the fewest, though it has much to do", {{5, 0}, {4, 0}, {2, 9}}, 2},
        {"as many, and less to do", {{5, 5}, {5, 0}, {5, 4}}, 1},
        {"one more, and less to do", {{5, 5}, {5, 4}, {6, 0}}, 2},
        {"two more", {{5, 5}, {5, 4}, {7, 0}}, 1},
    };

    for (size_t i = 0; i < ARRAY_LEN(rows); i++)
        cr_expect_eq(spread_choose(rows[i].loops, 3), rows[i].want, "%s", rows[i].name);
}

/* A sender of small parts waits until each is sent, and is notified once. */
Test(mailbox, room_is_told_of_when_nothing_travels)
{
    struct relay_room room = {0};

    relay_room_given(&room, 100, true);
    cr_expect(relay_room_taken(&room, 100, 100), "the first piece has come");
    relay_room_given(&room, 100, true);
    cr_expect(!relay_room_taken(&room, 0, 0), "the first piece has left, the second one is on its way");
    cr_expect(relay_room_taken(&room, 100, 100), "the second one has come");
    cr_expect(!relay_room_taken(&room, 0, 0), "nobody waits");
}
