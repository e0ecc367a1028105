/* The calls that liborlop makes for orlop_add(). */
#include "base/min.h"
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
static void find_pair(int n, const char *value, int64_t lease)
{
    struct buf m = {0};

    cr_assert_str_eq(await(client, &server, n)->o.path, "/etcdserverpb.KV/Range");
    wire_append_kv(
        &m, WIRE_TAG(2),
        &(struct wire_kv){.key = BYTES_LIT("k"), .value = bytes_str(value), .mod_revision = 7, .lease = lease});
    respond(n, &m);
}

static void find_value(int n, const char *value)
{
    find_pair(n, value, 5);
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

Test(add, a_key_without_a_ttl_gets_that_of_the_first_add_that_succeeds)
{
    static const struct {
        int64_t amount, ttl;
    } adds[] = {{INT64_MAX, 50}, {1, 60}, {1, 70}};
    const Etcdserverpb__LeaseGrantRequest *q;

    add(1);
    for (size_t i = 0; i < ARRAY_LEN(adds); i++)
        orlop_open(orlop_with(orlop_add(client, S("k"), adds[i].amount), ORLOP_PUT_TTL, adds[i].ttl), NULL, NULL);
    find_pair(0, "0", 0);
    cr_assert_str_eq(await(client, &server, 1)->o.path, "/etcdserverpb.Lease/LeaseGrant");
    q = (void *)pb_decode(&etcdserverpb__lease_grant_request__descriptor, &arena, buf_bytes(&server.calls[1].sent));
    cr_expect_eq(q->ttl, 60);
}

Test(add, only_a_decimal_integer_is_a_counter)
{
    static const struct {
        const char *value, *next;
    } rows[] = {{"010", "11"},
                {"+5", "6"},
                {"-9223372036854775808", "-9223372036854775807"},
                {"", NULL},
                {"-", NULL},
                {"1.0", NULL},
                {"0x1", NULL},
                {"1\n", "2"},
                {"\n", NULL},
                {"1\n\n", NULL},
                {"9223372036854775808", NULL}};

    for (int i = 0; i < (int)ARRAY_LEN(rows); i++) {
        struct orlop_stream *s = add(1);

        find_value(2 * i, rows[i].value);
        expect_swap(2 * i + 1, rows[i].next);
        end_swap(2 * i + 1, true);
        expect_end(s, rows[i].next != NULL ? ORLOP_OK : ORLOP_FAILED_PRECONDITION, "");
    }
}

/* --- a model of clients on a disk with group commit ------------------------------------------- */

enum { CLIENTS_MAX = 64, SYNC_US = 5000, STEP_US = 100, RUN_US = 3000 * SYNC_US };

struct adder {
    struct add_pace pace;
    uint64_t add_us, swap_us; /* when they began, or will */
    uint64_t seen;            /* the counter that it has read */
    enum { RESTS, QUEUED, SYNCS } state;
};

struct model {
    bool is_paced; /* false: a plain loop of compare-and-swap */
    size_t clients;
    uint64_t pause_us; /* of every client but the first */
    struct adder adders[CLIENTS_MAX];
    struct adder *log[CLIENTS_MAX]; /* the swaps in flight, in order */
    size_t log_count;
    struct prng prng;
    uint64_t counter, longest_us;
};

static void end_sync(struct model *m, uint64_t now_us)
{
    size_t kept = 0;

    for (size_t i = 0; i < m->log_count; i++) {
        struct adder *a = m->log[i];
        const bool won = a->seen == m->counter;

        if (a->state == QUEUED) {
            m->log[kept++] = a;
            continue;
        }
        m->counter += won;
        a->state = RESTS;
        if (m->is_paced)
            add_pace_note_swap(&a->pace, &m->prng, a->swap_us, now_us, won);
        if (won)
            a->add_us = now_us + (a == m->adders ? 0 : m->pause_us);
    }
    m->log_count = kept;
}

static void begin_swaps(struct model *m, uint64_t now_us)
{
    const size_t first = prng_below(&m->prng, m->clients);

    for (size_t i = 0; i < m->clients; i++) {
        struct adder *a = &m->adders[(first + i) % m->clients];

        m->longest_us = max_u64(m->longest_us, sub_or_zero(now_us, a->add_us));
        if (a->state != RESTS || now_us < max_u64(a->add_us, a->pace.next_us) || prng_below(&m->prng, 2) == 0)
            continue;
        a->seen = m->counter;
        a->swap_us = now_us;
        a->state = QUEUED;
        m->log[m->log_count++] = a;
    }
}

static struct model run_model(bool is_paced, size_t clients, uint64_t pause_us)
{
    struct model m = {.is_paced = is_paced, .clients = clients, .pause_us = pause_us};
    uint64_t synced_us = 0;

    prng_init(&m.prng, 1);
    for (uint64_t now_us = STEP_US; now_us < RUN_US; now_us += STEP_US) {
        if (now_us == synced_us)
            end_sync(&m, now_us);
        if (now_us >= synced_us && m.log_count > 0) {
            synced_us = now_us + SYNC_US;
            for (size_t i = 0; i < m.log_count; i++)
                m.log[i]->state = SYNCS;
        }
        begin_swaps(&m, now_us);
    }
    return m;
}

Test(add, several_clients_are_as_fast_as_a_loop_of_swaps)
{
    static const size_t clients[] = {2, 4, 16, 64};

    for (size_t i = 0; i < ARRAY_LEN(clients); i++)
        cr_expect_geq(run_model(true, clients[i], 0).counter, run_model(false, clients[i], 0).counter * 98 / 100,
                      "%zu clients", clients[i]);
}

Test(add, a_client_that_never_pauses_starves_no_other)
{
    for (size_t clients = 2; clients <= 4; clients++) {
        cr_expect_gt(run_model(false, clients, 20 * SYNC_US).longest_us, RUN_US / 2, "the model starves nobody");
        cr_expect_lt(run_model(true, clients, 20 * SYNC_US).longest_us, 200 * SYNC_US, "%zu clients", clients);
    }
}

Test(add, in_a_crowd_no_add_takes_many_times_longer_than_the_others)
{
    for (size_t clients = 16; clients <= CLIENTS_MAX; clients *= 2) {
        const struct model m = run_model(true, clients, 0);
        const uint64_t mean_us = clients * RUN_US / m.counter;

        cr_expect_lt(m.longest_us, 5 * mean_us, "%zu clients: %.1f times the mean", clients,
                     (double)m.longest_us / (double)mean_us);
    }
}
