/* shared_bench -- a get and a put from a second process: on a shared store, and on SQLite in WAL mode with full syncs.
 *
 *   shared_bench DIR SECONDS
 *
 * The first process opens both, and so runs orlop's member. The second has one caller, with a thousand keys and values of
 * 256 bytes. At last the first process is killed, and the second times its next get. Prints one JSON object. */
#include <signal.h>
#include <sqlite3.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include "bench/die.h"
#include "bench/latency.h"
#include "client/orlop.h"

enum { KEYS = 1000, VALUE_BYTES = 256 };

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
    static const char setup[] = "PRAGMA journal_mode = WAL; PRAGMA synchronous = FULL; "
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

/* The first round through the keys is not measured. */
static void measure(struct stores *s, const char *name, void (*once)(struct stores *s, const char *key), double seconds)
{
    static struct latency latency;
    uint64_t until = UINT64_MAX;
    char key[64];

    latency = (struct latency){0};
    for (uint64_t i = 0; now_ns() < until; i++) {
        uint64_t began;

        snprintf(key, sizeof key, "/registry/bench/%032u", (unsigned)(i % KEYS));
        began = now_ns();
        once(s, key);
        if (i == KEYS)
            until = began + (uint64_t)(seconds * 1e9);
        if (i >= KEYS)
            latency_add(&latency, now_ns() - began);
    }
    printf("\"%s\": {\"per_second\": %.0f, \"p50_us\": %.2f, \"p99_us\": %.2f}, ", name,
           (double)latency.total / seconds, (double)latency_percentile(&latency, 50) / 1e3,
           (double)latency_percentile(&latency, 99) / 1e3);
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
    uint64_t killed;
    pid_t first;

    if (seconds <= 0 || chdir(argv[1]) != 0)
        die("usage", "shared_bench DIR SECONDS");
    first = start_first_process(&s);
    open_stores(&s);
    printf("{");
    measure(&s, "orlop put", put, seconds);
    measure(&s, "SQLite put", insert_row, seconds);
    measure(&s, "orlop get", get, seconds);
    measure(&s, "SQLite get", select_row, seconds);
    killed = now_ns();
    kill(first, SIGKILL);
    waitpid(first, NULL, 0);
    get(&s, "any");
    printf("\"takeover_ms\": %.1f}\n", (double)(now_ns() - killed) / 1e6);
    orlop_client_free(s.client);
    orlop_server_stop(s.server);
    return 0;
}
