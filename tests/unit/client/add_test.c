/* The calls that liborlop makes for orlop_add(). */
#include "base/status.h"
#include "client/add_pace.h"
#include "tests/unit/support/leak_check.h"
#include "tests/unit/support/transport_rig.h"

static struct server server;
static struct orlop_client *client;
static struct arena arena;

static void set_up(void)
{
    client = client_of(&server, 1, &(struct orlop_options){ORLOP_OPTIONS});
}

static void tear_down(void)
{
    orlop_client_free(client);
    arena_deinit(&arena);
    leak_check();
}

TestSuite(add, .init = set_up, .fini = tear_down, .timeout = 60);

static struct orlop_stream *add(int64_t amount)
{
    return orlop_open(orlop_add(client, S("k"), amount), NULL, NULL);
}

static void respond(int n, struct buf *message)
{
    say(client, &server.calls[n], buf_bytes(message));
    hang_up(client, &server.calls[n], GRPC_OK, "", false);
    buf_deinit(message);
}

/* Call `n` is the read. */
static void find_value(int n, const char *value)
{
    struct buf m = {0};

    cr_assert_str_eq(await(client, &server, n)->o.path, "/etcdserverpb.KV/Range");
    wire_append_kv(&m, WIRE_TAG(2),
                   &(struct wire_kv){.key = BYTES_LIT("k"), .value = bytes_str(value), .mod_revision = 7});
    respond(n, &m);
}

/* `value` NULL: the swap has no put. */
static void expect_swap(int n, const char *value)
{
    const struct transport_call *call = await(client, &server, n);
    const Etcdserverpb__TxnRequest *q;

    cr_assert_str_eq(call->o.path, "/etcdserverpb.KV/Txn");
    q = (void *)pb_decode(&etcdserverpb__txn_request__descriptor, &arena, buf_bytes(&call->sent));
    cr_expect_eq(q->compare[0]->mod_revision, 7);
    cr_assert_eq(q->n_success, value != NULL);
    if (value != NULL)
        cr_expect(bytes_eq(pb_bytes(q->success[0]->request_put->value), bytes_str(value)) &&
                  q->success[0]->request_put->ignore_lease);
}

static void end_swap(int n, bool won)
{
    struct buf m = {0};

    wire_append_header(&m, WIRE_TAG(1), &(struct wire_header){.revision = 8});
    wire_append_uint(&m, 2, won);
    respond(n, &m);
}

static void expect_sum(struct orlop_stream *s, int64_t sum)
{
    struct orlop_reply *r = now(s);

    cr_assert_not_null(r);
    cr_expect_eq(orlop_code(r), ORLOP_OK, "%s", orlop_text(r));
    cr_expect_eq(orlop_number(r, ORLOP_SUM), sum);
    orlop_reply_free(r);
}

Test(add, waiting_adds_share_a_swap_and_an_overflow_fails_alone)
{
    struct orlop_stream *a = add(1), *huge = add(INT64_MAX), *b = add(-20);

    find_value(0, "10");
    expect_swap(1, "-9");
    end_swap(1, true);
    expect_sum(a, 11);
    expect_end(huge, ORLOP_OUT_OF_RANGE, "64-bit");
    expect_sum(b, -9);
    cr_expect_eq(server.count, 2);
}

Test(add, a_lost_swap_is_computed_again_without_the_adds_that_have_left)
{
    struct orlop_stream *a = add(1), *cancelled = add(100);

    find_value(0, "1");
    expect_swap(1, "102");
    orlop_cancel(cancelled);
    cr_expect_not(server.calls[1].closed);
    end_swap(1, false);
    find_value(2, "5");
    expect_swap(3, "6");
    end_swap(3, true);
    expect_sum(a, 6);
}

Test(add, an_unknown_outcome_fails_the_merged_adds_and_no_later_one)
{
    struct orlop_stream *a = add(1), *b = add(2), *later;

    find_value(0, "0");
    later = add(10);
    hang_up(client, &server.calls[1], GRPC_UNAVAILABLE, status_text(STATUS_TIMEOUT), false);
    expect_end(a, ORLOP_UNAVAILABLE, "timed out");
    expect_end(b, ORLOP_UNAVAILABLE, "timed out");
    find_value(2, "3");
    expect_swap(3, "13");
    end_swap(3, true);
    expect_sum(later, 13);
}

Test(add, an_add_that_times_out_says_whether_it_was_sent)
{
    struct orlop_stream *patient = add(1), *hasty = add(2), *unsent;
    struct orlop_reply *r;

    find_value(0, "0");
    unsent = orlop_open(orlop_with(orlop_add(client, S("k"), 4), ORLOP_TIMEOUT_MS, 1), NULL, NULL);
    r = orlop_next(unsent, -1);
    cr_expect(orlop_code(r) == ORLOP_DEADLINE_EXCEEDED && !reply_may_be_applied(r));
    orlop_reply_free(r);
    hasty->deadline_ms = client_now_ms();
    client_timer_set(client->loop, &hasty->timer, hasty->deadline_ms);
    r = orlop_next(hasty, -1);
    cr_expect(orlop_code(r) == ORLOP_DEADLINE_EXCEEDED && reply_may_be_applied(r));
    orlop_reply_free(r);
    end_swap(1, true);
    expect_sum(patient, 1);
}

Test(add, the_last_add_to_leave_ends_the_call_and_the_next_one_goes_on)
{
    struct orlop_stream *first = add(1);

    find_value(0, "0");
    add(2);
    orlop_close(first);
    cr_expect(server.calls[1].closed);
    find_value(2, "1");
    expect_swap(3, "3");
}

Test(add, only_a_decimal_integer_is_a_counter)
{
    static const struct {
        const char *value, *next;
    } rows[] = {{"010", "11"}, {"+5", "6"},   {"-9223372036854775808", "-9223372036854775807"},
                {"", NULL},    {"-", NULL},   {"1.0", NULL},
                {"0x1", NULL}, {"1\n", NULL}, {"9223372036854775808", NULL}};

    for (int i = 0; i < (int)ARRAY_LEN(rows); i++) {
        struct orlop_stream *s = add(1);

        find_value(2 * i, rows[i].value);
        expect_swap(2 * i + 1, rows[i].next);
        end_swap(2 * i + 1, true);
        expect_end(s, rows[i].next != NULL ? ORLOP_OK : ORLOP_FAILED_PRECONDITION, "");
    }
}

/* A model in which a swap takes a millisecond, and wins if no other has won since it began. */
Test(add, many_clients_waste_few_swaps_and_none_starves)
{
    enum { CLIENTS = 64, SWAP_US = 1000, STEP_US = 100 };
    struct {
        struct add_pace pace;
        uint64_t began_us, seen;
        unsigned wins;
    } clients[CLIENTS] = {0};
    uint64_t wins = 0, swaps = 0;
    struct prng prng;

    prng_init(&prng, 1);
    for (uint64_t t = STEP_US; t < 20000000; t += STEP_US) {
        for (typeof(*clients) *c = clients; c < clients + CLIENTS; c++) {
            if (c->began_us != 0 && t >= c->began_us + SWAP_US) {
                const bool won = c->seen == wins;

                add_pace_note_swap(&c->pace, &prng, c->began_us, t, won);
                c->began_us = 0;
                c->wins += won;
                wins += won;
                swaps++;
            }
            if (c->began_us == 0 && t >= c->pace.next_us) {
                c->began_us = t;
                c->seen = wins;
            }
        }
    }
    cr_expect_lt(swaps, 3 * wins);
    for (size_t i = 0; i < CLIENTS; i++)
        cr_expect_gt(clients[i].wins, wins / CLIENTS / 4, "client %zu", i);
}
