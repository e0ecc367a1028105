/* counter_loads sqlite|threads|clients ADDS -- 64 threads add to one counter, each so many times, in the working directory.
 *
 * With orlop, they share a client, or have one each. With SQLite, they share a connection, which is its cheapest way. It
 * prints the process's CPU microseconds and the log entries for one add, and the longest add in milliseconds. */
#include <orlop.h>
#include <pthread.h>
#include <sqlite3.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/os/clock.h"

enum { THREADS = 64, TTL = 86400 };

struct worker {
    pthread_t thread;
    struct orlop_client *client; /* NULL: it uses `update` */
    sqlite3_stmt *update;
    uint64_t longest_ns;
    int64_t last_sum;
};

static long adds;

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

static int64_t add_sqlite(sqlite3_stmt *update)
{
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

    for (long i = 0; i < adds; i++) {
        const uint64_t began_ns = clock_monotonic_ns();
        uint64_t took_ns;

        w->last_sum = w->client == NULL
                          ? add_sqlite(w->update)
                          : ask(orlop_with(orlop_add(w->client, orlop_str("n"), 1), ORLOP_PUT_TTL, TTL), ORLOP_SUM);
        took_ns = clock_monotonic_ns() - began_ns;
        if (took_ns > w->longest_ns)
            w->longest_ns = took_ns;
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
    const double count = (double)(THREADS * adds);
    uint64_t longest_ns = 0, cpu_ns;
    bool has_total = false;

    for (struct worker *w = all; w < all + THREADS; w++)
        check(pthread_create(&w->thread, NULL, work, w) == 0, "no thread");
    for (struct worker *w = all; w < all + THREADS; w++) {
        pthread_join(w->thread, NULL);
        has_total |= w->last_sum == THREADS * adds;
        longest_ns = w->longest_ns > longest_ns ? w->longest_ns : longest_ns;
    }
    cpu_ns = clock_read_ns(CLOCK_PROCESS_CPUTIME_ID) - cpu_before_ns;
    check(has_total, "the counter is wrong");
    printf("%f %f %f\n", (double)cpu_ns / 1e3 / count, (double)(entries(all) - entries_before) / count,
           (double)longest_ns / 1e6);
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
    for (size_t i = 1; i < THREADS; i++)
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
    for (size_t i = 0; i < THREADS; i++)
        all[i].client = i < clients ? orlop_server_client(server) : all->client;
    measure(all);
    for (size_t i = 0; i < clients; i++)
        orlop_client_free(all[i].client);
    orlop_server_stop(server);
}

int main(int argc, char **argv)
{
    struct worker all[THREADS] = {0};

    check(argc == 3 && (adds = strtol(argv[2], NULL, 10)) > 0, "usage: counter_loads sqlite|threads|clients ADDS");
    if (strcmp(argv[1], "sqlite") == 0)
        on_sqlite(all);
    else
        on_orlop(all, strcmp(argv[1], "clients") == 0 ? THREADS : 1);
    return 0;
}
