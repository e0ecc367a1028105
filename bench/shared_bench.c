/* shared_bench -- a get and a put from a second process: on a shared store, and on SQLite in WAL mode with full syncs.
 *
 *   shared_bench DIR SECONDS
 *
 * The first process opens both, and so runs orlop's member. The second has one caller, with a thousand keys and values of
 * 256 bytes. Then eight more processes write at once.
 * At last the first process is killed, and the second times its next get. Prints one JSON object. */
#include <pthread.h>
#include <signal.h>
#include <sqlite3.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include "bench/die.h"
#include "bench/latency.h"
#include "client/orlop.h"

enum { KEYS = 1000, VALUE_BYTES = 256, WRITERS = 8 };

static const char value[VALUE_BYTES];

struct stores {
    struct orlop_server *server;
    struct orlop_client *client;
    sqlite3 *db;
    sqlite3_stmt *select, *insert;
};

static void open_stores(struct stores *s)
{
    static const char *const flags[] = {"--log-level=error", NULL};
    static const char setup[] = "PRAGMA busy_timeout = 600000; PRAGMA journal_mode = WAL; PRAGMA synchronous = FULL; "
                                "CREATE TABLE IF NOT EXISTS kv (key TEXT PRIMARY KEY, value BLOB)";
    char why[512];

    s->server = orlop_server_start(
        &(struct orlop_server_options){ORLOP_SERVER_OPTIONS, .data_dir = "orlop", .flags = flags, .shared = true}, why,
        sizeof why);
    if (s->server == NULL)
        die("start", why);
    s->client = orlop_server_client(s->server);
    if (sqlite3_open("sqlite", &s->db) != SQLITE_OK || sqlite3_exec(s->db, setup, NULL, NULL, NULL) != SQLITE_OK ||
        sqlite3_prepare_v2(s->db, "SELECT value FROM kv WHERE key = ?", -1, &s->select, NULL) != SQLITE_OK ||
        sqlite3_prepare_v2(s->db, "REPLACE INTO kv VALUES (?, ?)", -1, &s->insert, NULL) != SQLITE_OK)
        die("sqlite", sqlite3_errmsg(s->db));
}

static void call(struct orlop_request *request)
{
    struct orlop_reply *r = orlop_call(request);

    if (orlop_code(r) != ORLOP_OK)
        die("orlop", orlop_text(r));
    orlop_reply_free(r);
}

static void get(struct stores *s, const char *key)
{
    call(orlop_get(s->client, orlop_str(key)));
}

static void put(struct stores *s, const char *key)
{
    call(orlop_put(s->client, orlop_str(key), (struct orlop_bytes){value, sizeof value}));
}

static void select_row(struct stores *s, const char *key)
{
    sqlite3_bind_text(s->select, 1, key, -1, NULL);
    if (sqlite3_step(s->select) != SQLITE_ROW || sqlite3_column_blob(s->select, 0) == NULL)
        die("select", sqlite3_errmsg(s->db));
    sqlite3_reset(s->select);
}

static void insert_row(struct stores *s, const char *key)
{
    sqlite3_bind_text(s->insert, 1, key, -1, NULL);
    sqlite3_bind_blob(s->insert, 2, value, sizeof value, NULL);
    if (sqlite3_step(s->insert) != SQLITE_DONE)
        die("insert", sqlite3_errmsg(s->db));
    sqlite3_reset(s->insert);
}

typedef void call_fn(struct stores *s, const char *key);

/* Returns the time of its end. */
static uint64_t timed_call(struct stores *s, call_fn *once, uint64_t number, struct latency *latency)
{
    uint64_t began, ended;
    char key[64];

    snprintf(key, sizeof key, "/registry/bench/%032u", (unsigned)(number % KEYS));
    began = now_ns();
    once(s, key);
    ended = now_ns();
    latency_add(latency, ended - began);
    return ended;
}

static void repeat(struct stores *s, call_fn *once, uint64_t first, double seconds, struct latency *latency)
{
    const uint64_t until = now_ns() + (uint64_t)(seconds * 1e9);

    while (timed_call(s, once, first++, latency) < until)
        continue;
}

static void print(const char *name, const struct latency *latency, double seconds)
{
    printf("\"%s\": {\"per_second\": %.0f, \"p50_us\": %.2f, \"p99_us\": %.2f}, ", name,
           (double)latency->total / seconds, (double)latency_percentile(latency, 50) / 1e3,
           (double)latency_percentile(latency, 99) / 1e3);
}

/* The first round through the keys is not measured. */
static void measure(struct stores *s, const char *name, call_fn *once, double seconds)
{
    static struct latency latency;

    for (uint64_t i = 0; i < KEYS; i++)
        timed_call(s, once, i, &latency);
    latency = (struct latency){0};
    repeat(s, once, 0, seconds, &latency);
    print(name, &latency, seconds);
}

/* In shared memory. */
struct writers {
    pthread_barrier_t start, phase; /* the first includes the second process */
    struct latency orlop[WRITERS], sqlite[WRITERS];
};

static void run_writer(struct writers *w, unsigned i, double seconds)
{
    struct stores s;

    prctl(PR_SET_PDEATHSIG, SIGKILL);
    pthread_barrier_wait(&w->start);
    open_stores(&s);
    pthread_barrier_wait(&w->phase);
    repeat(&s, put, i * KEYS / WRITERS, seconds, &w->orlop[i]);
    pthread_barrier_wait(&w->phase);
    repeat(&s, insert_row, i * KEYS / WRITERS, seconds, &w->sqlite[i]);
    _exit(0);
}

/* Before this process opens SQLite, whose connections must not cross a fork. */
static struct writers *fork_writers(double seconds)
{
    struct writers *w = mmap(NULL, sizeof *w, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    pthread_barrierattr_t shared;

    if (w == MAP_FAILED)
        die("mmap", "failed");
    pthread_barrierattr_init(&shared);
    pthread_barrierattr_setpshared(&shared, PTHREAD_PROCESS_SHARED);
    pthread_barrier_init(&w->start, &shared, WRITERS + 1);
    pthread_barrier_init(&w->phase, &shared, WRITERS);
    for (unsigned i = 0; i < WRITERS; i++) {
        const pid_t pid = fork();

        if (pid < 0)
            die("fork", "failed");
        if (pid == 0)
            run_writer(w, i, seconds);
    }
    return w;
}

static void measure_writers(struct writers *w, double seconds)
{
    int status;

    pthread_barrier_wait(&w->start);
    for (unsigned i = 0; i < WRITERS; i++)
        if (wait(&status) < 0 || status != 0)
            die("a writer", "has failed");
    for (unsigned i = 1; i < WRITERS; i++) {
        latency_join(&w->orlop[0], &w->orlop[i]);
        latency_join(&w->sqlite[0], &w->sqlite[i]);
    }
    print("orlop puts", &w->orlop[0], seconds);
    print("SQLite puts", &w->sqlite[0], seconds);
}

/* Returns once it has opened the stores. It ends with this process. */
static pid_t start_first_process(struct stores *s)
{
    int channel[2];
    char byte = 0;
    pid_t pid;

    if (socketpair(AF_UNIX, SOCK_STREAM, 0, channel) != 0 || (pid = fork()) < 0)
        die("fork", "failed");
    close(channel[pid == 0]);
    if (pid == 0) {
        setpgid(0, 0); /* so that one signal also kills the process of its member */
        open_stores(s);
        _exit(write(channel[0], &byte, 1) != 1 || read(channel[0], &byte, 1) != 0);
    }
    if (read(channel[1], &byte, 1) != 1)
        die("the first process", "has ended");
    return pid;
}

int main(int argc, char **argv)
{
    const double seconds = argc == 3 ? atof(argv[2]) : 0;
    struct stores s;
    struct writers *writers;
    uint64_t killed;
    pid_t first;

    if (seconds <= 0 || chdir(argv[1]) != 0)
        die("usage", "shared_bench DIR SECONDS");
    writers = fork_writers(seconds);
    first = start_first_process(&s);
    open_stores(&s);
    printf("{");
    measure(&s, "orlop put", put, seconds);
    measure(&s, "SQLite put", insert_row, seconds);
    measure(&s, "orlop get", get, seconds);
    measure(&s, "SQLite get", select_row, seconds);
    measure_writers(writers, seconds);
    killed = now_ns();
    kill(-first, SIGKILL);
    waitpid(first, NULL, 0);
    get(&s, "any");
    printf("\"takeover_ms\": %.1f}\n", (double)(now_ns() - killed) / 1e6);
    orlop_client_free(s.client);
    orlop_server_stop(s.server);
    return 0;
}
