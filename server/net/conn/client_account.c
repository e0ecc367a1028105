#include "server/net/conn/client_account.h"

#include <assert.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/fnv.h"
#include "base/mem.h"
#include "base/min.h"
#include "server/net/conn/client_history.h"
#include "server/net/loop/runtime.h"

enum {
    CLOSED_ROWS_MAX = 64, /* further clients share one more row */
    REQUEST_US = 5,       /* the work of the transport */
    BYTES_PER_US = 1000,
    IDLE_SAMPLES = 2,
    BUSY_PERCENT = 25,      /* of one CPU, as CLIENT_WORK_US counts it */
    RANKING_MS = 20,        /* the holders are ranked at most so often */
    HELD_BYTES_MIN = 16384, /* a newcomer counts as holding this much, so that equals do not evict each other */
};

struct client_account {
    _Atomic int64_t counters[CLIENT_COUNTERS];
    _Atomic uint64_t client;                      /* the hash of the name */
    _Atomic uint64_t open_writes, settled_writes; /* both only grow */
    _Atomic uint64_t delays_stop_until_ms;
    atomic_bool wants_example;
    atomic_uint refs;
    uint64_t id;
    struct client_accounts *all;
    struct runtime_task task;
    struct client_reserve reserve;
    /* Under the table's lock: */
    struct list link;
    struct client_account_options o; /* zeroed when it is closed */
    unsigned orders;                 /* not 0: the task is posted */
    int64_t sampled[CLIENT_RATES];
    uint64_t idle_samples; /* in a row without a request */
    struct client_line line;

    struct client_unread unread; /* needs no lock; away from the counters, which the main loop writes */
};

struct client_accounts {
    _Atomic uint64_t overloads;
    atomic_bool are_sent_away;
    pthread_mutex_t lock;
    struct list open, closed;
    size_t count, closed_count;
    uint64_t last_id, sampled_ms, interval_ms;
    struct client_history *history;
    struct log_limit busy_log; /* of the thread that samples */
    struct {
        uint64_t at_ms;
        struct u64_map by_client;          /* held bytes, plus 1 */
        struct client_account *connection; /* the largest one of the largest client; NULL: rank again */
    } ranking;
};

static struct client_account *account_of(struct list *link)
{
    return LIST_ENTRY(link, struct client_account, link);
}

struct client_accounts *client_accounts_new(void)
{
    struct client_accounts *all = mem_zalloc(sizeof *all);

    pthread_mutex_init(&all->lock, NULL);
    list_init(&all->open);
    list_init(&all->closed);
    all->history = client_history_new();
    return all;
}

void client_accounts_free(struct client_accounts *all)
{
    if (all == NULL)
        return;
    assert(list_empty(&all->open));
    LIST_EACH_SAFE(it, next, &all->closed)
        mem_free(account_of(it));
    u64_map_deinit(&all->ranking.by_client);
    client_history_free(all->history);
    pthread_mutex_destroy(&all->lock);
    mem_free(all);
}

/* --- one account ---------------------------------------------------------------------------------------------- */

static uint64_t hash_of(struct bytes name)
{
    return fnv_hash(name) ?: 1;
}

static struct bytes host_of(const char *address)
{
    const char *port = strrchr(address, ':');

    return port == NULL ? bytes_str(address) : bytes_of(address, (size_t)(port - address));
}

static void copy_text(char *to, size_t size, struct bytes from)
{
    snprintf(to, size, "%.*s", (int)min_size(from.len, size), (const char *)from.data);
}

static void set_name(struct client_account *a, struct bytes name)
{
    copy_text(a->line.name, sizeof a->line.name, name);
    atomic_store_explicit(&a->client, hash_of(name), memory_order_relaxed);
}

struct client_account *client_account_open(struct client_accounts *all, const struct client_account_options *o)
{
    struct client_account *a = mem_zalloc(sizeof *a);
    const struct bytes host = strcmp(o->address, "@") == 0 ? BYTES_LIT("unix-socket") : host_of(o->address);

    a->all = all;
    a->o = *o;
    a->refs = 1;
    a->wants_example = true;
    copy_text(a->line.address, sizeof a->line.address, bytes_str(o->address));
    set_name(a, o->name.len > 0 ? o->name : host);
    pthread_mutex_lock(&all->lock);
    a->id = ++all->last_id;
    list_add_tail(&all->open, &a->link);
    all->count++;
    pthread_mutex_unlock(&all->lock);
    return a;
}

struct client_account *client_account_ref(struct client_account *a)
{
    if (a != NULL)
        atomic_fetch_add_explicit(&a->refs, 1, memory_order_relaxed);
    return a;
}

void client_account_unref(struct client_account *a)
{
    if (a == NULL || atomic_fetch_sub(&a->refs, 1) != 1)
        return;
    buf_deinit(&a->reserve.grants);
    mem_free(a);
}

/* The row for the closed connections of the account's client and host. */
static struct client_account *closed_row(struct client_accounts *all, const struct client_account *a)
{
    const bool is_full = all->closed_count >= CLOSED_ROWS_MAX;
    const struct bytes host = host_of(a->line.address);
    struct client_account *row, *others = NULL;

    LIST_EACH(it, &all->closed) {
        row = account_of(it);
        if (row->client == a->client && bytes_eq(bytes_str(row->line.address), host))
            return row;
        others = row->client == 0 ? row : others;
    }
    if (is_full && others != NULL)
        return others;
    row = mem_zalloc(sizeof *row);
    row->line.is_closed = true;
    strcpy(row->line.name, is_full ? "(others)" : a->line.name);
    copy_text(row->line.address, sizeof row->line.address, is_full ? BYTES_LIT("") : host);
    row->client = is_full ? 0 : a->client;
    list_add_tail(&all->closed, &row->link);
    all->count++;
    all->closed_count++;
    return row;
}

void client_account_close(struct client_account *a)
{
    struct client_accounts *all = a->all;

    pthread_mutex_lock(&all->lock);
    if (client_account_get(a, CLIENT_REQUESTS) > a->sampled[CLIENT_REQUESTS]) {
        struct client_account *row = closed_row(all, a);

        for (enum client_counter i = 0; i <= CLIENT_LEASES; i++)
            client_account_add(row, i, client_account_get(a, i) - (i < CLIENT_RATES ? a->sampled[i] : 0));
        strcpy(row->line.example, a->line.example);
    }
    list_remove(&a->link);
    all->count--;
    a->o = (struct client_account_options){0};
    if (all->ranking.connection == a)
        all->ranking.connection = NULL;
    pthread_mutex_unlock(&all->lock);
    client_account_unref(a);
}

struct client_unread *client_account_unread(struct client_account *a)
{
    return &a->unread;
}

struct client_reserve *client_account_reserve(struct client_account *a)
{
    return &a->reserve;
}

void client_account_add(struct client_account *a, enum client_counter which, int64_t amount)
{
    atomic_fetch_add_explicit(&a->counters[which], amount, memory_order_relaxed);
}

int64_t client_account_get(const struct client_account *a, enum client_counter which)
{
    return atomic_load_explicit(&a->counters[which], memory_order_relaxed);
}

void client_account_set_user(struct client_account *a, struct bytes name)
{
    if (hash_of(name) == atomic_load_explicit(&a->client, memory_order_relaxed))
        return;
    pthread_mutex_lock(&a->all->lock);
    set_name(a, name);
    pthread_mutex_unlock(&a->all->lock);
}

const char *client_account_name(const struct client_account *a, char out[CLIENT_NAME_BYTES])
{
    pthread_mutex_lock(&a->all->lock);
    strcpy(out, a->line.name);
    pthread_mutex_unlock(&a->all->lock);
    return out;
}

const char *client_account_address(const struct client_account *a)
{
    return a->line.address;
}

struct fair_key client_account_key(const struct client_account *a)
{
    return (struct fair_key){atomic_load_explicit(&a->client, memory_order_relaxed), a->id};
}

void client_account_note_overload(struct client_account *a)
{
    a->all->overloads++;
}

uint64_t client_accounts_overloads(const struct client_accounts *all)
{
    return all->overloads;
}

void client_account_note_open_write(struct client_account *a)
{
    a->open_writes++;
}

uint64_t client_account_open_writes(const struct client_account *a)
{
    const uint64_t mark = a->open_writes;

    return mark > a->settled_writes ? mark : 0;
}

void client_account_settle_writes(struct client_account *a, uint64_t mark)
{
    if (mark > a->settled_writes)
        a->settled_writes = mark;
}

bool client_account_wants_example(const struct client_account *a)
{
    return atomic_load_explicit(&a->wants_example, memory_order_relaxed);
}

void client_account_set_example(struct client_account *a, const char *text)
{
    pthread_mutex_lock(&a->all->lock);
    a->wants_example = false;
    copy_text(a->line.example, sizeof a->line.example, bytes_str(text));
    pthread_mutex_unlock(&a->all->lock);
}

/* --- orders to a connection ----------------------------------------------------------------------------------- */

static void carry_out(struct runtime_task *t)
{
    struct client_account *a = LIST_ENTRY(t, struct client_account, task);
    unsigned orders;

    pthread_mutex_lock(&a->all->lock);
    orders = a->orders;
    a->orders = 0;
    pthread_mutex_unlock(&a->all->lock);
    if (a->o.obey != NULL)
        a->o.obey(a->o.ctx, orders);
    client_account_unref(a);
}

/* Needs the lock. False: the client is inside the process. */
static bool give_order(struct client_account *a, enum client_order order)
{
    if (a->o.runtime == NULL)
        return false;
    if (a->orders == 0) {
        client_account_ref(a)->task.run = carry_out;
        runtime_post(a->o.runtime, &a->task);
    }
    a->orders |= order;
    return true;
}

size_t client_account_disconnect_others(const struct client_account *caller, const char *which)
{
    size_t count = 0;

    pthread_mutex_lock(&caller->all->lock);
    LIST_EACH(it, &caller->all->open) {
        struct client_account *a = account_of(it);

        if (a != caller && (strcmp(a->line.name, which) == 0 || strcmp(a->line.address, which) == 0 ||
                            bytes_eq(host_of(a->line.address), bytes_str(which))))
            count += give_order(a, CLIENT_DISCONNECT);
    }
    pthread_mutex_unlock(&caller->all->lock);
    return count;
}

void client_account_drain_ports(const struct client_account *caller, const uint32_t *ports, size_t count)
{
    const struct bytes host = host_of(caller->line.address);
    struct u64_map named = {0};

    for (size_t i = 0; i < count; i++)
        if (ports[i] > 0 && ports[i] <= UINT16_MAX)
            u64_map_set_number(&named, ports[i], 1);
    pthread_mutex_lock(&caller->all->lock);
    LIST_EACH(it, &caller->all->open) {
        struct client_account *a = account_of(it);
        const char *colon = strrchr(a->line.address, ':');

        if (colon != NULL && bytes_eq(host_of(a->line.address), host) &&
            u64_map_get_number(&named, strtoul(colon + 1, NULL, 10)) != 0)
            (void)give_order(a, CLIENT_DRAIN);
    }
    pthread_mutex_unlock(&caller->all->lock);
    u64_map_deinit(&named);
}

void client_account_delay_stop(struct client_account *a, uint64_t until_ms)
{
    a->delays_stop_until_ms = until_ms;
}

bool client_accounts_delay_stop(struct client_accounts *all, uint64_t now_ms)
{
    bool any = false;

    pthread_mutex_lock(&all->lock);
    for (struct list *it = all->open.next; it != &all->open && !any; it = it->next)
        any = now_ms < account_of(it)->delays_stop_until_ms;
    pthread_mutex_unlock(&all->lock);
    return any;
}

void client_accounts_send_away(struct client_accounts *all, bool on)
{
    if (all->are_sent_away == on)
        return;
    all->are_sent_away = on;
    if (!on)
        return;
    pthread_mutex_lock(&all->lock);
    LIST_EACH(it, &all->open)
        (void)give_order(account_of(it), CLIENT_SEND_AWAY);
    pthread_mutex_unlock(&all->lock);
}

bool client_accounts_are_sent_away(const struct client_accounts *all)
{
    return all->are_sent_away;
}

/* --- the largest holder --------------------------------------------------------------------------------------- */

static uint64_t held_by(const struct client_account *a)
{
    return (uint64_t)(client_account_get(a, CLIENT_HELD_BYTES) + (a->o.calls == NULL ? 0 : memory_used(a->o.calls)));
}

void client_accounts_drain_idle(struct client_accounts *all)
{
    size_t left;

    pthread_mutex_lock(&all->lock);
    left = all->count / 8 + 1;
    for (struct list *it = all->open.prev; it != &all->open && left > 0; it = it->prev) {
        struct client_account *a = account_of(it);

        if (a->idle_samples >= IDLE_SAMPLES && held_by(a) == 0 &&
            client_account_get(a, CLIENT_REQUESTS) == a->sampled[CLIENT_REQUESTS])
            left -= give_order(a, CLIENT_DRAIN);
    }
    pthread_mutex_unlock(&all->lock);
}

static uint64_t held_by_client_of(const struct client_account *a)
{
    return u64_map_get_number(&a->all->ranking.by_client, a->client);
}

static void rank(struct client_accounts *all, uint64_t now_ms)
{
    struct client_account *largest = NULL;

    u64_map_deinit(&all->ranking.by_client);
    LIST_EACH(it, &all->open) {
        const struct client_account *a = account_of(it);

        u64_map_set_number(&all->ranking.by_client, a->client, held_by_client_of(a) + held_by(a) + 1);
    }
    LIST_EACH(it, &all->open) {
        struct client_account *a = account_of(it);

        if (largest == NULL || (a->client == largest->client ? held_by(a) > held_by(largest)
                                                             : held_by_client_of(a) > held_by_client_of(largest)))
            largest = a;
    }
    all->ranking.connection = largest;
    all->ranking.at_ms = now_ms;
}

static bool is_less_than_half(uint64_t own, uint64_t other)
{
    return 2 * (own + HELD_BYTES_MIN) < other;
}

bool client_account_holds_most(struct client_account *a, uint64_t now_ms, bool shed)
{
    struct client_accounts *all = a->all;
    struct client_account *largest;
    bool holds_less;

    pthread_mutex_lock(&all->lock);
    if (all->ranking.connection == NULL || now_ms >= all->ranking.at_ms + RANKING_MS)
        rank(all, now_ms);
    largest = all->ranking.connection;
    holds_less = largest != NULL && (is_less_than_half(held_by(a), held_by(largest)) ||
                                     is_less_than_half(held_by_client_of(a), held_by_client_of(largest)));
    if (holds_less && shed) {
        (void)give_order(largest, CLIENT_SHED);
        all->ranking.connection = NULL;
    }
    pthread_mutex_unlock(&all->lock);
    return !holds_less;
}

/* --- reports -------------------------------------------------------------------------------------------------- */

struct load {
    struct client_history *history;
    uint64_t work_us;
    struct client_line busiest;
};

static void sample(struct client_account *a, struct load *load)
{
    uint64_t *values = a->line.values;

    for (enum client_counter i = 0; i < CLIENT_RATES; i++) {
        const int64_t now = client_account_get(a, i);

        values[i] = (uint64_t)(now - a->sampled[i]);
        a->sampled[i] = now;
    }
    values[CLIENT_WORK_US] += values[CLIENT_REQUESTS] * REQUEST_US +
                              (values[CLIENT_RECEIVED_BYTES] + values[CLIENT_SENT_BYTES]) / BYTES_PER_US;
    a->idle_samples = values[CLIENT_REQUESTS] == 0 ? a->idle_samples + 1 : 0;
    a->wants_example = true;
    client_history_add(load->history, &a->line,
                       a->line.is_closed ? bytes_str(a->line.address) : host_of(a->line.address));
    load->work_us += values[CLIENT_WORK_US];
    if (values[CLIENT_WORK_US] > load->busiest.values[CLIENT_WORK_US])
        load->busiest = a->line;
}

static void log_load(struct client_accounts *all, const struct load *load, struct logger *logger)
{
    const uint64_t percent_us = 10 * all->interval_ms;

    if (percent_us > 0 && load->work_us >= BUSY_PERCENT * percent_us && log_limit_take(&all->busy_log, all->sampled_ms))
        log_info(logger, "busiest connection under load", F_STR("client", load->busiest.name),
                 F_STR("remote", load->busiest.address), F_STR("example", load->busiest.example),
                 F_UINT("work-percent", load->busiest.values[CLIENT_WORK_US] / percent_us),
                 F_UINT("all-work-percent", load->work_us / percent_us));
}

void client_accounts_sample(struct client_accounts *all, uint64_t now_ms, struct logger *logger)
{
    struct load load = {.history = all->history};

    pthread_mutex_lock(&all->lock);
    all->interval_ms = all->sampled_ms == 0 ? 0 : now_ms - all->sampled_ms;
    all->sampled_ms = now_ms;
    client_history_advance(all->history, now_ms);
    LIST_EACH(it, &all->open)
        sample(account_of(it), &load);
    LIST_EACH_SAFE(it, next, &all->closed) {
        struct client_account *row = account_of(it);

        sample(row, &load);
        if (row->line.values[CLIENT_REQUESTS] > 0)
            continue;
        list_remove(it);
        all->count--;
        all->closed_count--;
        mem_free(row);
    }
    pthread_mutex_unlock(&all->lock);
    log_load(all, &load, logger);
}

static void add_lines(const struct list *accounts, struct client_lines *out)
{
    LIST_EACH(it, accounts) {
        const struct client_account *a = account_of(it);
        struct client_line *line = &out->items[out->count++];

        *line = a->line;
        line->values[CLIENT_LEASES] = (uint64_t)client_account_get(a, CLIENT_LEASES);
        line->values[CLIENT_WATCHES] = (uint64_t)client_account_get(a, CLIENT_WATCHES);
        line->values[CLIENT_HELD_BYTES] = held_by(a);
    }
}

struct client_lines client_accounts_read(struct client_accounts *all, struct arena *arena)
{
    struct client_lines out;

    pthread_mutex_lock(&all->lock);
    out = (struct client_lines){arena_alloc(arena, (all->count + 1) * sizeof *out.items), 0, all->interval_ms};
    add_lines(&all->open, &out);
    add_lines(&all->closed, &out);
    pthread_mutex_unlock(&all->lock);
    return out;
}

struct client_lines client_accounts_read_recent(struct client_accounts *all, struct arena *arena)
{
    struct client_lines out;

    pthread_mutex_lock(&all->lock);
    out = client_history_read(all->history, arena);
    pthread_mutex_unlock(&all->lock);
    return out;
}
