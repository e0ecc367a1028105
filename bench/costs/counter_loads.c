/* counter_loads sqlite|add|loop THREADS CLIENTS PAUSE_MS SECONDS -- threads add to one counter, in the working directory.
 *
 * With orlop, they share so many clients, and use orlop_add() or a loop of compare-and-swap. With SQLite, they share a
 * connection, which is its cheapest way. Every thread but the first pauses between its adds. It prints the adds per second,
 * the process's CPU microseconds and the log entries for one add, and the longest add in milliseconds. */
#include <inttypes.h>
#include <orlop.h>
#include <pthread.h>
#include <sqlite3.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/min.h"
#include "base/os/clock.h"

enum { THREADS_MAX = 64, TTL = 86400 };

struct worker {
    pthread_t thread;
    struct orlop_client *client; /* NULL: it uses `update` */
    sqlite3_stmt *update;
    unsigned pause_ms;
    uint64_t longest_ns;
    int64_t adds, last_sum;
};

static int64_t (*add)(const struct worker *w); /* returns the sum */
static size_t threads;
static uint64_t run_ns, end_ns;

static void check(bool ok, const char *what)
{
    if (ok)
        return;
    fprintf(stderr, "counter_loads: %s\n", what);
    exit(1);
}

static int64_t ask(struct orlop_request *request, enum orlop_number which)
{
    struct orlop_reply *reply = orlop_call(request);
    const int64_t number = orlop_number(reply, which);

    check(orlop_code(reply) == ORLOP_OK, orlop_text(reply));
    orlop_reply_free(reply);
    return number;
}

static int64_t add_orlop(const struct worker *w)
{
    return ask(orlop_with(orlop_add(w->client, orlop_str("n"), 1), ORLOP_PUT_TTL, TTL), ORLOP_SUM);
}

/* 0: another thread was first. */
static int64_t try_swap(struct orlop_client *c)
{
    struct orlop_reply *read = orlop_call(orlop_get(c, orlop_str("n"))), *swap;
    size_t count;
    const struct orlop_kv *old = orlop_kvs(read, &count);
    char text[24];
    int64_t sum;

    check(count == 1, orlop_text(read));
    snprintf(text, sizeof text, "%.*s", (int)old->value.len, (const char *)old->value.data);
    sum = strtoll(text, NULL, 10) + 1;
    snprintf(text, sizeof text, "%" PRId64, sum);
    swap = orlop_call(orlop_with(orlop_replace(c, old->key, old->value, orlop_str(text)), ORLOP_IGNORE_LEASE, 1));
    check(orlop_code(swap) == ORLOP_OK, orlop_text(swap));
    sum = orlop_succeeded(swap) ? sum : 0;
    orlop_reply_free(swap);
    orlop_reply_free(read);
    return sum;
}

static int64_t add_by_loop(const struct worker *w)
{
    int64_t sum;

    while ((sum = try_swap(w->client)) == 0)
        continue;
    return sum;
}

static int64_t add_sqlite(const struct worker *w)
{
    sqlite3_stmt *update = w->update;
    sqlite3_mutex *mutex = sqlite3_db_mutex(sqlite3_db_handle(update));
    int64_t sum;

    sqlite3_mutex_enter(mutex);
    check(sqlite3_step(update) == SQLITE_ROW, "the update has failed");
    sum = sqlite3_column_int64(update, 0);
    check(sqlite3_reset(update) == SQLITE_OK, "the commit has failed");
    sqlite3_mutex_leave(mutex);
    return sum;
}

static void *work(void *ctx)
{
    struct worker *w = ctx;

    for (uint64_t began_ns; (began_ns = clock_monotonic_ns()) < end_ns; w->adds++) {
        w->last_sum = add(w);
        w->longest_ns = max_u64(w->longest_ns, clock_monotonic_ns() - began_ns);
        if (w->pause_ms > 0)
            usleep(w->pause_ms * 1000);
    }
    return NULL;
}

static int64_t entries(const struct worker *w)
{
    return w->client == NULL ? 0 : ask(orlop_status(w->client), ORLOP_RAFT_INDEX);
}

static void measure(struct worker *all)
{
    const int64_t entries_before = entries(all);
    const uint64_t cpu_before_ns = clock_read_ns(CLOCK_PROCESS_CPUTIME_ID);
    const uint64_t began_ns = clock_monotonic_ns();
    uint64_t longest_ns = 0, highest_sum = 0, cpu_ns, took_ns;
    double count = 0;

    end_ns = began_ns + run_ns;
    for (struct worker *w = all; w < all + threads; w++)
        check(pthread_create(&w->thread, NULL, work, w) == 0, "no thread");
    for (struct worker *w = all; w < all + threads; w++) {
        pthread_join(w->thread, NULL);
        count += (double)w->adds;
        highest_sum = max_u64(highest_sum, (uint64_t)w->last_sum);
        longest_ns = max_u64(longest_ns, w->longest_ns);
    }
    took_ns = clock_monotonic_ns() - began_ns;
    cpu_ns = clock_read_ns(CLOCK_PROCESS_CPUTIME_ID) - cpu_before_ns;
    check(highest_sum == (uint64_t)count, "the counter is wrong");
    printf("%f %f %f %f\n", count * 1e9 / (double)took_ns, (double)cpu_ns / 1e3 / count,
           (double)(entries(all) - entries_before) / count, (double)longest_ns / 1e6);
}

static void on_sqlite(struct worker *all)
{
    sqlite3 *db;

    check(sqlite3_open("counter", &db) == SQLITE_OK &&
              sqlite3_exec(db,
                           "PRAGMA journal_mode=WAL; PRAGMA synchronous=FULL;"
                           "CREATE TABLE kv (key TEXT PRIMARY KEY, value INTEGER) WITHOUT ROWID;"
                           "INSERT INTO kv VALUES ('n', 0)",
                           NULL, NULL, NULL) == SQLITE_OK &&
              sqlite3_prepare_v2(db, "UPDATE kv SET value = value + 1 WHERE key = 'n' RETURNING value", -1,
                                 &all->update, NULL) == SQLITE_OK,
          "cannot set SQLite up");
    for (size_t i = 1; i < threads; i++)
        all[i].update = all->update;
    measure(all);
    sqlite3_finalize(all->update);
    sqlite3_close(db);
}

static void on_orlop(struct worker *all, size_t clients)
{
    const char *const flags[] = {"--log-level=error", NULL};
    char why[512] = "";
    struct orlop_server *server = orlop_server_start(
        &(struct orlop_server_options){ORLOP_SERVER_OPTIONS, .data_dir = "counter", .flags = flags}, why, sizeof why);

    check(server != NULL, why);
    for (size_t i = 0; i < threads; i++)
        all[i].client = i < clients ? orlop_server_client(server) : all[i % clients].client;
    ask(orlop_with(orlop_put(all->client, orlop_str("n"), orlop_str("0")), ORLOP_PUT_TTL, TTL), ORLOP_HEADER_REVISION);
    measure(all);
    for (size_t i = 0; i < clients; i++)
        orlop_client_free(all[i].client);
    orlop_server_stop(server);
}

int main(int argc, char **argv)
{
    struct worker all[THREADS_MAX] = {0};
    size_t clients;

    check(argc == 6, "usage: counter_loads sqlite|add|loop THREADS CLIENTS PAUSE_MS SECONDS");
    threads = strtoul(argv[2], NULL, 10);
    clients = strtoul(argv[3], NULL, 10);
    run_ns = strtoul(argv[5], NULL, 10) * UINT64_C(1000000000);
    check(clients > 0 && clients <= threads && threads <= THREADS_MAX && run_ns > 0, "a number is out of range");
    for (size_t i = 1; i < threads; i++)
        all[i].pause_ms = (unsigned)strtoul(argv[4], NULL, 10);
    add = strcmp(argv[1], "sqlite") == 0 ? add_sqlite : strcmp(argv[1], "loop") == 0 ? add_by_loop : add_orlop;
    if (add == add_sqlite)
        on_sqlite(all);
    else
        on_orlop(all, clients);
    return 0;
}
