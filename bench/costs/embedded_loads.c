/* embedded_loads orlop|sqlite -- the loads of embedded.py in C, on stores in the working directory.
 *
 * It prints one line for each load: its name, and the process's CPU time for one repetition, in microseconds. After the
 * large store's puts it prints an empty line and waits for one, so that the caller can look at the process. */
#include <orlop.h>
#include <sqlite3.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

#include "bench/load/values.h"

enum { KEYS = 100000, BATCH = 10000, KEY_BYTES = 10, PREFIX_BYTES = 4, VALUE_BYTES = 100, SESSIONS = 100, TTL = 86400 };

struct engine {
    void (*open)(const char *name);
    void (*close)(void);
    void (*put)(unsigned key);
    void (*put_ttl)(unsigned key);
    void (*load)(const unsigned *keys, unsigned count); /* in one transaction */
    size_t (*get)(unsigned key);                        /* the value's length */
    size_t (*list)(unsigned key, size_t prefix_bytes);  /* the values' lengths, added up */
    size_t (*scan)(void);                               /* the same for all keys, in bounded memory */
};

static void check(bool ok, const char *what)
{
    if (ok)
        return;
    fprintf(stderr, "embedded_loads: %s\n", what);
    exit(1);
}

static uint64_t draw_state;

static unsigned draw(void)
{
    draw_state = draw_state * 6364136223846793005u + 1442695040888963407u;
    return (unsigned)(draw_state >> 33);
}

static const char *key_text(unsigned key)
{
    static char text[16];

    snprintf(text, sizeof text, "key/%06u", key);
    return text;
}

/* Hexadecimal digits, which hardly compress with LZ4. */
static const char *new_value(void)
{
    static char text[VALUE_BYTES];

    for (size_t i = 0; i < sizeof text; i++)
        text[i] = "0123456789abcdef"[draw() % 16];
    return text;
}

/* --- orlop ---------------------------------------------------------------------------------------------------------- */

static struct orlop_server *server;
static struct orlop_client *client;

static void open_orlop(const char *name)
{
    const char *const flags[] = {"--log-level=error", NULL};
    char why[512] = "";

    server = orlop_server_start(&(struct orlop_server_options){ORLOP_SERVER_OPTIONS, .data_dir = name, .flags = flags},
                                why, sizeof why);
    check(server != NULL, why);
    client = orlop_server_client(server);
}

static void close_orlop(void)
{
    orlop_client_free(client);
    orlop_server_stop(server);
}

/* Returns the lengths of the response's values, added up. */
static size_t consume(struct orlop_reply *reply)
{
    size_t count, bytes = 0;
    const struct orlop_kv *pairs = orlop_kvs(reply, &count);

    check(orlop_code(reply) == ORLOP_OK, orlop_text(reply));
    for (size_t i = 0; i < count; i++)
        bytes += pairs[i].value.len;
    orlop_reply_free(reply);
    return bytes;
}

static size_t call(struct orlop_request *request)
{
    return consume(orlop_call(request));
}

static struct orlop_request *new_put(unsigned key)
{
    return orlop_put(client, orlop_str(key_text(key)), (struct orlop_bytes){new_value(), VALUE_BYTES});
}

static void put_orlop(unsigned key)
{
    call(new_put(key));
}

static void put_ttl_orlop(unsigned key)
{
    call(orlop_with(new_put(key), ORLOP_PUT_TTL, TTL));
}

static void load_orlop(const unsigned *keys, unsigned count)
{
    struct orlop_request *txn = orlop_txn(client);

    for (unsigned i = 0; i < count; i++)
        orlop_txn_then(txn, new_put(keys[i]));
    call(txn);
}

static size_t get_orlop(unsigned key)
{
    return call(orlop_get(client, orlop_str(key_text(key))));
}

static size_t list_orlop(unsigned key, size_t prefix_bytes)
{
    return call(orlop_with(orlop_get(client, (struct orlop_bytes){key_text(key), prefix_bytes}), ORLOP_PREFIX, 1));
}

static size_t scan_orlop(void)
{
    struct orlop_stream *s = orlop_open(orlop_with(orlop_get(client, orlop_str("key/")), ORLOP_PREFIX, 1), NULL, NULL);
    size_t bytes = 0;

    for (struct orlop_reply *page; (page = orlop_next(s, -1)) != NULL;)
        bytes += consume(page);
    orlop_close(s);
    return bytes;
}

/* --- SQLite --------------------------------------------------------------------------------------------------------- */

static sqlite3 *db;
static sqlite3_stmt *insert, *insert_ttl, *select_one, *select_range;

static void execute(const char *sql)
{
    check(sqlite3_exec(db, sql, NULL, NULL, NULL) == SQLITE_OK, sql);
}

static sqlite3_stmt *prepared(sqlite3_stmt **statement, const char *sql)
{
    check(*statement != NULL || sqlite3_prepare_v2(db, sql, -1, statement, NULL) == SQLITE_OK, sql);
    return *statement;
}

static void open_sqlite(const char *name)
{
    check(sqlite3_open(name, &db) == SQLITE_OK, name);
    execute("PRAGMA journal_mode=WAL; PRAGMA synchronous=FULL;"
            "CREATE TABLE IF NOT EXISTS kv (key BLOB PRIMARY KEY, value BLOB) WITHOUT ROWID");
}

static void close_sqlite(void)
{
    sqlite3_finalize(insert);
    sqlite3_finalize(insert_ttl);
    sqlite3_finalize(select_one);
    sqlite3_finalize(select_range);
    insert = insert_ttl = select_one = select_range = NULL;
    check(sqlite3_close(db) == SQLITE_OK, "cannot close the database");
}

/* Returns the lengths of the rows' values, added up. */
static size_t run(sqlite3_stmt *s)
{
    size_t bytes = 0;
    int status;

    while ((status = sqlite3_step(s)) == SQLITE_ROW)
        if (sqlite3_column_blob(s, 0) != NULL && sqlite3_column_blob(s, 1) != NULL)
            bytes += (size_t)sqlite3_column_bytes(s, 1);
    check(status == SQLITE_DONE, sqlite3_errstr(status));
    sqlite3_reset(s);
    return bytes;
}

static void put_sqlite(unsigned key)
{
    sqlite3_stmt *s = prepared(&insert, "INSERT OR REPLACE INTO kv VALUES (?, ?)");

    sqlite3_bind_blob(s, 1, key_text(key), KEY_BYTES, SQLITE_STATIC);
    sqlite3_bind_blob(s, 2, new_value(), VALUE_BYTES, SQLITE_STATIC);
    run(s);
}

static void put_ttl_sqlite(unsigned key)
{
    sqlite3_stmt *s;

    if (insert_ttl == NULL)
        execute("CREATE TABLE cache (key BLOB PRIMARY KEY, value BLOB, expires INTEGER) WITHOUT ROWID;"
                "CREATE INDEX by_expiry ON cache (expires)");
    s = prepared(&insert_ttl, "INSERT OR REPLACE INTO cache VALUES (?, ?, ?)");
    sqlite3_bind_blob(s, 1, key_text(key), KEY_BYTES, SQLITE_STATIC);
    sqlite3_bind_blob(s, 2, new_value(), VALUE_BYTES, SQLITE_STATIC);
    sqlite3_bind_int64(s, 3, time(NULL) + TTL);
    run(s);
}

static void load_sqlite(const unsigned *keys, unsigned count)
{
    execute("BEGIN");
    for (unsigned i = 0; i < count; i++)
        put_sqlite(keys[i]);
    execute("COMMIT");
}

static size_t get_sqlite(unsigned key)
{
    sqlite3_stmt *s = prepared(&select_one, "SELECT key, value FROM kv WHERE key = ?");

    sqlite3_bind_blob(s, 1, key_text(key), KEY_BYTES, SQLITE_STATIC);
    return run(s);
}

static size_t list_sqlite(unsigned key, size_t prefix_bytes)
{
    sqlite3_stmt *s = prepared(&select_range, "SELECT key, value FROM kv WHERE key >= ? AND key < ?");
    char end[KEY_BYTES];

    memcpy(end, key_text(key), sizeof end);
    end[prefix_bytes - 1]++;
    sqlite3_bind_blob(s, 1, key_text(key), (int)prefix_bytes, SQLITE_STATIC);
    sqlite3_bind_blob(s, 2, end, (int)prefix_bytes, SQLITE_STATIC);
    return run(s);
}

static size_t scan_sqlite(void)
{
    return list_sqlite(0, PREFIX_BYTES);
}

/* --- the loads ------------------------------------------------------------------------------------------------------ */

static const struct engine *engine;
static unsigned order[KEYS]; /* in which the keys are loaded */

static void shuffle_order(void)
{
    for (unsigned i = KEYS - 1; i > 0; i--) {
        const unsigned other = draw() % (i + 1), key = order[other];

        order[other] = order[i];
        order[i] = key;
    }
}

static void load_batch(unsigned i)
{
    engine->load(&order[(size_t)i * BATCH], BATCH);
}

static void get(unsigned i)
{
    (void)i;
    check(engine->get(draw() % KEYS) == VALUE_BYTES, "a get has not found its key");
}

static void list_10(unsigned i)
{
    (void)i;
    check(engine->list(draw() % KEYS, KEY_BYTES - 1) == (size_t)10 * VALUE_BYTES, "a list lacks keys");
}

static void list_1000(unsigned i)
{
    (void)i;
    check(engine->list(draw() % KEYS, KEY_BYTES - 3) == (size_t)1000 * VALUE_BYTES, "a list lacks keys");
}

static void list_all(unsigned i)
{
    (void)i;
    check(engine->list(0, PREFIX_BYTES) == (size_t)KEYS * VALUE_BYTES, "a list lacks keys");
}

static void scan_all(unsigned i)
{
    (void)i;
    check(engine->scan() == (size_t)KEYS * VALUE_BYTES, "a scan lacks keys");
}

static void put(unsigned i)
{
    (void)i;
    engine->put(draw() % KEYS);
}

static void put_ttl(unsigned i)
{
    engine->put_ttl(i % SESSIONS);
}

static void open_get_close(unsigned i)
{
    engine->open("small");
    check(engine->get(i) == VALUE_BYTES, "a get has not found its key");
    engine->close();
}

static double cpu_us(void)
{
    struct timespec t;

    clock_gettime(CLOCK_PROCESS_CPUTIME_ID, &t);
    return (double)t.tv_sec * 1e6 + (double)t.tv_nsec / 1e3;
}

static double time_of(void (*load)(unsigned i), unsigned count)
{
    const double began = cpu_us();

    for (unsigned i = 0; i < count; i++)
        load(i);
    return (cpu_us() - began) / count;
}

static void measure(const char *name, void (*load)(unsigned i), unsigned count)
{
    printf("%s %f\n", name, time_of(load, count));
}

/* In turns, so that both meet the same caches and the same background work. */
static void measure_all_keys(unsigned count)
{
    double scan_us = 0, list_us = 0;

    for (unsigned i = 0; i <= count; i++) {
        const double scan_once = time_of(scan_all, 1), list_once = time_of(list_all, 1);

        scan_us += i > 0 ? scan_once : 0; /* the first pass reads the files */
        list_us += i > 0 ? list_once : 0;
    }
    printf("scan_all %f\nlist_all %f\n", scan_us / count, list_us / count);
}

int main(int argc, char **argv)
{
    static const struct engine orlop = {open_orlop, close_orlop, put_orlop,  put_ttl_orlop,
                                        load_orlop, get_orlop,   list_orlop, scan_orlop},
                               sqlite = {open_sqlite, close_sqlite, put_sqlite,  put_ttl_sqlite,
                                         load_sqlite, get_sqlite,   list_sqlite, scan_sqlite};

    check(argc == 2, "usage: embedded_loads orlop|sqlite");
    draw_state = load_seed();
    engine = strcmp(argv[1], "orlop") == 0 ? &orlop : &sqlite;
    for (unsigned key = 0; key < KEYS; key++)
        order[key] = key;
    engine->open("large");
    measure("load", load_batch, KEYS / BATCH);
    engine->close();
    engine->open("large");
    measure("get", get, 30000);
    measure("list_10", list_10, 10000);
    measure("list_1000", list_1000, 300);
    measure("put", put, 1000);
    puts("");
    fflush(stdout);
    (void)getchar();
    measure("put_ttl", put_ttl, 1000);
    engine->close();
    engine->open("large");
    measure_all_keys(15);
    engine->close();
    engine->open("small");
    engine->load(order, 100);
    engine->close();
    measure("open", open_get_close, 30);
    shuffle_order();
    engine->open("shuffled");
    measure("load_random", load_batch, KEYS / BATCH);
    engine->close();
    return 0;
}
