/* add -- orlop_add(): a decimal counter, changed by compare-and-swap.
 *
 *   read the key --> swap: one transaction for all waiting adds --> each add gets its own sum
 *     ^                |
 *     +----- rest -----+  another client has changed the key, or gets its turn (add_pace.h)
 *
 * The adds of one client to one key share a `struct counter`, which owns the call in flight. So an add that times out or
 * is cancelled does not disturb the others. A swap whose outcome is unknown fails all its adds, and is never repeated. */
#include <inttypes.h>
#include <stdio.h>

#include "base/fnv.h"
#include "base/mem.h"
#include "base/min.h"
#include "base/os/clock.h"
#include "client/add_pace.h"
#include "client/local_get.h"

enum {
    IDLE_COUNTERS_MAX = 64, /* are kept for their pace */
    RECHECK_MS = 10,
};

struct counter {
    struct orlop_client *client;
    struct buf key;
    uint64_t hash;
    struct list idle;          /* in the client's list, while it has no add */
    struct list batch;         /* struct add: those that `part` is for */
    struct list waiting;       /* the others */
    struct orlop_stream *part; /* reads or swaps; NULL: neither */
    bool is_swapping;
    struct client_timer rest;
    struct add_pace pace;
    uint64_t swap_began_us;
    /* The key as it was read, or as the swap leaves it. */
    int64_t value, mod_revision; /* revision 0: the key does not exist */
    bool is_integer, has_lease;
};

struct add {
    struct list link;
    struct orlop_stream *stream;
    struct counter *counter; /* NULL: it has left */
    bool in_batch, overflows;
    int64_t sum;
};

static uint64_t now_us(void)
{
    return clock_monotonic_ns() / 1000;
}

static struct add *first_add(const struct list *adds)
{
    return LIST_ENTRY(adds->next, struct add, link);
}

static struct orlop_bytes key_of(const struct counter *k)
{
    return (struct orlop_bytes){k->key.data, k->key.len};
}

/* --- the client's counters -------------------------------------------------------------------- */

static void free_counter(struct counter *k)
{
    struct counters *all = &k->client->counters;

    if (u64_map_get(&all->by_hash, k->hash) == k)
        u64_map_remove(&all->by_hash, k->hash);
    list_remove(&k->idle);
    all->idle_count--;
    buf_deinit(&k->key);
    mem_free(k);
}

void add_free_counters(struct orlop_client *c)
{
    while (!list_empty(&c->counters.idle))
        free_counter(LIST_ENTRY(c->counters.idle.next, struct counter, idle));
    u64_map_deinit(&c->counters.by_hash);
}

/* A key whose hash collides takes over the table's slot. That only costs merging, since every swap compares. */
static struct counter *take_counter(struct orlop_client *c, struct bytes key)
{
    const uint64_t hash = fnv_hash(key) | 1;
    struct counter *k = u64_map_get(&c->counters.by_hash, hash);

    if (k != NULL && bytes_eq(buf_bytes(&k->key), key)) {
        c->counters.idle_count -= !list_empty(&k->idle);
        list_remove(&k->idle);
        return k;
    }
    k = mem_zalloc(sizeof *k);
    k->client = c;
    k->hash = hash;
    buf_append_bytes(&k->key, key);
    list_init(&k->idle);
    list_init(&k->batch);
    list_init(&k->waiting);
    u64_map_set(&c->counters.by_hash, hash, k);
    return k;
}

static void set_idle(struct counter *k)
{
    struct counters *all = &k->client->counters;

    client_timer_clear(k->client->loop, &k->rest);
    list_add_tail(&all->idle, &k->idle);
    if (++all->idle_count > IDLE_COUNTERS_MAX)
        free_counter(LIST_ENTRY(all->idle.next, struct counter, idle));
}

/* --- the batch -------------------------------------------------------------------------------- */

static void end_add(struct add *a, struct orlop_reply *reply)
{
    list_remove(&a->link);
    a->counter = NULL;
    run_end(a->stream, reply);
}

/* Moves the waiting adds into the batch, in order. */
static void fill_batch(struct counter *k)
{
    while (!list_empty(&k->waiting)) {
        struct add *a = first_add(&k->waiting);

        if (run_left_ms(a->stream) == 0) {
            end_add(a, run_too_late());
            continue;
        }
        list_remove(&a->link);
        list_add_tail(&k->batch, &a->link);
        a->in_batch = true;
    }
}

static void dissolve_batch(struct counter *k)
{
    LIST_EACH(it, &k->batch)
        LIST_ENTRY(it, struct add, link)->in_batch = false;
    list_move_all(&k->batch, &k->waiting);
    list_move_all(&k->waiting, &k->batch);
}

static void fail_batch(struct counter *k, const struct orlop_reply *error)
{
    while (!list_empty(&k->batch))
        end_add(first_add(&k->batch), reply_copy_error(error));
}

/* The call lasts as long as the most patient add of the batch. */
static void begin_part(struct counter *k, struct orlop_request *r,
                       void (*sink)(void *ctx, struct orlop_stream *part, struct orlop_reply *reply))
{
    uint64_t deadline_ms = 0;

    LIST_EACH(it, &k->batch) {
        const uint64_t its_ms = LIST_ENTRY(it, struct add, link)->stream->deadline_ms;

        deadline_ms = max_u64(deadline_ms, its_ms != 0 ? its_ms : UINT64_MAX);
    }
    r->timeout_ms = 0;
    k->part = run_new(r, run_unary_runner(r));
    k->part->deadline_ms = deadline_ms != UINT64_MAX ? deadline_ms : 0;
    k->part->sink = sink;
    k->part->ctx = k;
    run_begin(k->part);
}

static void stop_part(struct counter *k)
{
    run_stop(k->part);
    k->part = NULL;
    k->is_swapping = false;
}

/* --- the swap --------------------------------------------------------------------------------- */

static void go_on(struct counter *k, bool knows_value);

static struct orlop_reply *result_of(const struct counter *k, const struct add *a, const struct orlop_reply *swap)
{
    struct orlop_reply *r;

    if (!k->is_integer)
        return reply_error(ORLOP_FAILED_PRECONDITION, BYTES_LIT(TEXT_NOT_AN_INTEGER));
    if (a->overflows)
        return reply_error(ORLOP_OUT_OF_RANGE, BYTES_LIT(TEXT_OVERFLOW));
    r = reply_empty(0);
    memcpy(r->numbers, swap->numbers, sizeof r->numbers);
    r->numbers[ORLOP_SUM] = a->sum;
    return r;
}

static void swapped(void *ctx, struct orlop_stream *part, struct orlop_reply *reply)
{
    struct counter *k = ctx;
    const bool won = reply->code == ORLOP_OK && reply->succeeded;

    if (won && part->request->m.txn.n_success > 0)
        k->mod_revision = reply->numbers[ORLOP_HEADER_REVISION];
    stop_part(k);
    if (reply->code != ORLOP_OK)
        fail_batch(k, reply);
    else
        add_pace_note_swap(&k->pace, &k->client->prng, k->swap_began_us, now_us(), won);
    while (won && !list_empty(&k->batch))
        end_add(first_add(&k->batch), result_of(k, first_add(&k->batch), reply));
    dissolve_batch(k);
    orlop_reply_free(reply);
    go_on(k, won);
}

/* False: no add changes the key. */
static bool sum_up(struct counter *k)
{
    bool changes = false;

    LIST_EACH(it, &k->batch) {
        struct add *a = LIST_ENTRY(it, struct add, link);

        a->overflows = __builtin_add_overflow(k->value, a->stream->request->m.add.amount, &a->sum);
        if (!a->overflows)
            k->value = a->sum;
        changes |= !a->overflows;
    }
    return changes;
}

/* That of the first add that has one and succeeds; 0: none. */
static int64_t ttl_of_batch(const struct counter *k)
{
    LIST_EACH(it, &k->batch) {
        const struct add *a = LIST_ENTRY(it, struct add, link);

        if (!a->overflows && a->stream->request->ttl != 0)
            return a->stream->request->ttl;
    }
    return 0;
}

static struct orlop_request *new_put(struct counter *k)
{
    const int64_t ttl = ttl_of_batch(k);
    struct orlop_request *put;
    char text[sizeof "-9223372036854775808"];

    snprintf(text, sizeof text, "%" PRId64, k->value);
    put = orlop_put(k->client, key_of(k), orlop_str(text));
    if (k->has_lease)
        return orlop_with(put, ORLOP_IGNORE_LEASE, 1);
    k->has_lease = ttl != 0;
    return ttl != 0 ? orlop_with(put, ORLOP_PUT_TTL, ttl) : put;
}

/* Without a put, the comparison alone shows that the adds' errors are about the present value. */
static void swap(struct counter *k)
{
    struct orlop_request *txn = orlop_txn(k->client);

    orlop_txn_if(txn, key_of(k), (struct orlop_bytes){0}, ORLOP_MOD_REVISION_OF, ORLOP_EQUAL, k->mod_revision);
    if (k->is_integer && sum_up(k))
        orlop_txn_then(txn, new_put(k));
    k->is_swapping = true;
    k->swap_began_us = now_us();
    begin_part(k, txn, swapped);
}

/* --- the read --------------------------------------------------------------------------------- */

/* As `echo 0 | orlopctl put KEY` stores it. */
static struct orlop_bytes without_newline(struct orlop_bytes text)
{
    text.len -= text.len > 0 && ((const char *)text.data)[text.len - 1] == '\n';
    return text;
}

static bool parse_decimal(struct orlop_bytes text, int64_t *out)
{
    const char *at = text.data;
    const bool is_negative = text.len > 0 && at[0] == '-';
    const size_t first = is_negative || (text.len > 0 && at[0] == '+');
    int64_t value = 0;

    for (size_t i = first; i < text.len; i++)
        if (at[i] < '0' || at[i] > '9' || __builtin_mul_overflow(value, 10, &value) ||
            __builtin_add_overflow(value, is_negative ? '0' - at[i] : at[i] - '0', &value))
            return false;
    *out = value;
    return text.len > first;
}

static void note_value(struct counter *k, const struct orlop_reply *reply)
{
    k->value = 0;
    k->mod_revision = reply->kv_count > 0 ? reply->kvs[0].mod_revision : 0;
    k->is_integer = reply->kv_count == 0 || parse_decimal(without_newline(reply->kvs[0].value), &k->value);
    k->has_lease = reply->kv_count > 0 && reply->kvs[0].lease != 0;
}

static void was_read(void *ctx, struct orlop_stream *part, struct orlop_reply *reply)
{
    struct counter *k = ctx;
    const bool is_read = reply->code == ORLOP_OK;

    (void)part;
    stop_part(k);
    if (is_read) {
        note_value(k, reply);
        dissolve_batch(k);
    } else {
        reply = reply_before_write(reply);
        fail_batch(k, reply);
    }
    orlop_reply_free(reply);
    go_on(k, is_read);
}

static void read_and_swap(struct counter *k)
{
    struct orlop_request *get = orlop_get(k->client, key_of(k));
    struct orlop_reply *cached = local_get_cached(get);

    if (cached == NULL) {
        begin_part(k, get, was_read);
        return;
    }
    note_value(k, cached);
    orlop_reply_free(cached);
    orlop_request_free(get);
    swap(k);
}

static void has_rested(struct client_timer *t)
{
    go_on(LIST_ENTRY(t, struct counter, rest), false);
}

static void rest_until(struct counter *k, uint64_t at_ms)
{
    k->rest.due = has_rested;
    client_timer_set(k->client->loop, &k->rest, at_ms);
}

/* The last thing that a function does, because the counter may be freed. */
static void go_on(struct counter *k, bool knows_value)
{
    const uint64_t now = now_us();

    if (!list_empty(&k->waiting) && k->pace.next_us > now) {
        rest_until(k, client_now_ms() + (k->pace.next_us - now) / 1000 + 1);
        return;
    }
    fill_batch(k);
    if (list_empty(&k->batch))
        set_idle(k);
    else if (knows_value)
        swap(k);
    else
        read_and_swap(k);
}

/* --- one add ---------------------------------------------------------------------------------- */

/* If its swap is in flight, the add may still be applied. */
static void leave(struct orlop_stream *s)
{
    struct add *a = s->state;
    struct counter *k = a->counter;

    if (k == NULL)
        return;
    a->counter = NULL;
    list_remove(&a->link);
    if (!list_empty(&k->batch))
        return;
    if (k->part != NULL) {
        stop_part(k);
        rest_until(k, client_now_ms());
    }
    if (list_empty(&k->waiting))
        set_idle(k);
}

static void time_out(struct client_timer *t)
{
    struct orlop_stream *s = LIST_ENTRY(t, struct orlop_stream, timer);
    const struct add *a = s->state;
    const bool was_sent = a->in_batch && a->counter->is_swapping;

    /* The call ends at the same time, and its error has the cause. */
    if (a->in_batch && a->counter->part->deadline_ms == s->deadline_ms) {
        client_timer_set(s->client->loop, t, client_now_ms() + RECHECK_MS);
        return;
    }
    leave(s);
    run_end(s, was_sent ? reply_error(ORLOP_DEADLINE_EXCEEDED, BYTES_LIT(TEXT_DEADLINE)) : run_too_late());
}

static void start(struct orlop_stream *s)
{
    struct add *a = s->state;
    struct counter *k = take_counter(s->client, pb_bytes(s->request->m.add.key));

    a->stream = s;
    a->counter = k;
    list_add_tail(&k->waiting, &a->link);
    s->timer.due = time_out;
    if (s->deadline_ms != 0)
        client_timer_set(s->client->loop, &s->timer, s->deadline_ms);
    if (k->part != NULL || client_timer_is_set(&k->rest))
        return;
    /* A read on this thread takes no time, in which the other adds of the loop's iteration could join the swap. */
    if (s->client->own_loop && s->client->transport->get != NULL)
        rest_until(k, client_now_ms());
    else
        go_on(k, false);
}

const struct runner run_add = {.state_bytes = sizeof(struct add), .timed = true, .start = start, .stop = leave};
