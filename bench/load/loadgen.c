/* loadgen -- load for one server of the etcd API, from one thread on the C client.
 *
 * Closed loop: every client has one request under way and sends the next when the answer is there.
 * Prints one line of JSON: operations, seconds, errors, latencies in microseconds. Cheap enough
 * (about 2 us per call) not to be the bottleneck.
 *
 *   fill      puts --keys keys once
 *   put       sequential keys from --first on; --uniform: over --keys keys; --rate N: so many a second
 *   get       linearizable, uniform over --keys
 *   watch     --clients watchers on one key, and one writer; operations = events, latencies = those of the puts
 *
 * --varied: each value is another one, and does not compress; without it a store of any size is a small one. */
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/mem.h"
#include "base/min.h"
#include "base/prng.h"
#include "bench/load/calls.h"
#include "bench/load/die.h"
#include "bench/load/latency.h"
#include "bench/load/values.h"

enum { KEY_BYTES = 48, CLIENTS_MAX = 10000, PATIENCE_S = 600, PRINTED_LATENCIES_MAX = 10000 };

struct bench;
struct slot { /* one client */
    struct bench *b;
    struct client *conn;
    struct client_call *call;
    uint64_t started_ns;
};

struct bench {
    const char *workload, *url, *ca, *cert, *key_file;
    int conns, clients;
    uint64_t keys, total, rate;
    size_t value_bytes;
    enum values_kind values_kind;
    double seconds;
    bool uniform;

    struct client_loop *loop;
    struct client *connections[1024];
    struct slot *slots;
    struct prng random;
    struct latency latency;
    uint64_t next_key, started, done, errors, running, events;
    uint64_t start_ns, stop_ns;
    struct arena arena;
    struct values values;
    void (*begin)(struct slot *s);
    bool stopping;
};

static ProtobufCBinaryData key_of(struct bench *b, uint64_t n)
{
    char *key = arena_alloc(&b->arena, KEY_BYTES + 1);
    snprintf(key, KEY_BYTES + 1, "/registry/bench/%032llu", (unsigned long long)n);
    return (ProtobufCBinaryData){.len = KEY_BYTES, .data = (uint8_t *)key};
}

static ProtobufCBinaryData value_of(struct bench *b)
{
    return values_next(&b->values, b->value_bytes, &b->random);
}

/* --- calls --------------------------------------------------------------------------------------------------------- */

static void ignore_message(void *ctx, struct client_call *call, struct bytes message)
{
    (void)ctx;
    (void)call;
    (void)message;
}

static bool more(const struct bench *b)
{
    if (b->stopping)
        return false;
    return b->total > 0 ? b->started < b->total : now_ns() < b->stop_ns;
}

static void on_closed(void *ctx, struct client_call *call, const struct client_status *status)
{
    struct slot *s = ctx;
    struct bench *b = s->b;

    (void)call;
    b->running--;
    s->call = NULL;
    if (call_succeeded(status, b->workload, &b->errors)) {
        latency_add(&b->latency, now_ns() - s->started_ns);
        b->done++;
    }
    if (b->errors > 1000)
        b->stopping = true;
    if (b->begin != NULL && more(b))
        b->begin(s);
}

static void start(struct slot *s, const char *path, const ProtobufCMessage *request)
{
    struct bench *b = s->b;
    struct client_call_options o = {.path = path, .message = ignore_message, .closed = on_closed, .ctx = s};
    struct bytes body = pb_encode_arena(request, &b->arena);

    s->started_ns = now_ns();
    b->started++;
    b->running++;
    s->call = client_call_start(s->conn, &o);
    client_call_send(s->call, body, true);
    arena_reset(&b->arena);
}

static void begin_put(struct slot *s)
{
    Etcdserverpb__PutRequest q = ETCDSERVERPB__PUT_REQUEST__INIT;
    struct bench *b = s->b;
    uint64_t n = b->uniform ? prng_below(&b->random, b->keys) : b->next_key++;

    q.key = key_of(b, n);
    q.value = value_of(b);
    start(s, "/etcdserverpb.KV/Put", &q.base);
}

static void begin_get(struct slot *s)
{
    Etcdserverpb__RangeRequest q = ETCDSERVERPB__RANGE_REQUEST__INIT;

    q.key = key_of(s->b, prng_below(&s->b->random, s->b->keys));
    start(s, "/etcdserverpb.KV/Range", &q.base);
}

/* --- streams ------------------------------------------------------------------------------------------------------------ */

static void on_stream_closed(void *ctx, struct client_call *call, const struct client_status *status)
{
    struct slot *s = ctx;

    (void)call;
    if (status->code != GRPC_OK && !s->b->stopping)
        s->b->errors++;
    s->call = NULL;
    s->b->running--;
}

/* Events of one response: its field 11 entries, counted without decoding them. */
static uint64_t count_events(struct bytes m)
{
    uint64_t events = 0;
    size_t at = 0;

    while (at < m.len) {
        uint64_t tag = m.data[at++], len = 0;
        int shift = 0;
        if ((tag & 7) == 0) {
            while (at < m.len && (m.data[at++] & 0x80) != 0)
                continue;
            continue;
        }
        while (at < m.len) {
            uint8_t byte = m.data[at++];
            len |= (uint64_t)(byte & 0x7f) << shift;
            shift += 7;
            if ((byte & 0x80) == 0)
                break;
        }
        events += tag >> 3 == 11;
        at += len;
    }
    return events;
}

static void on_watch_message(void *ctx, struct client_call *call, struct bytes message)
{
    struct slot *s = ctx;
    uint64_t events = count_events(message);

    (void)call;
    if (events == 0)
        s->b->started++; /* created */
    s->b->events += events;
}

static void begin_watch(struct slot *s)
{
    Etcdserverpb__WatchRequest q = ETCDSERVERPB__WATCH_REQUEST__INIT;
    Etcdserverpb__WatchCreateRequest create = ETCDSERVERPB__WATCH_CREATE_REQUEST__INIT;
    struct client_call_options o = {
        .path = "/etcdserverpb.Watch/Watch", .message = on_watch_message, .closed = on_stream_closed, .ctx = s};
    struct bench *b = s->b;

    create.key = key_of(b, 0);
    q.request_union_case = ETCDSERVERPB__WATCH_REQUEST__REQUEST_UNION_CREATE_REQUEST;
    q.create_request = &create;
    b->running++;
    s->call = client_call_start(s->conn, &o);
    client_call_send(s->call, pb_encode_arena(&q.base, &b->arena), false);
    arena_reset(&b->arena);
}

/* --- runs ---------------------------------------------------------------------------------------------------------------- */

static void connect_all(struct bench *b)
{
    char report[256];

    b->loop = client_loop_new();
    for (int i = 0; i < b->conns; i++) {
        struct client_options o = {.url = b->url, .ca_file = b->ca, .cert_file = b->cert, .key_file = b->key_file};
        if (client_connect(b->loop, &o, report, sizeof report, &b->connections[i]) != OK)
            die(b->url, report);
    }
    b->slots = mem_zalloc((size_t)(b->clients + 1) * sizeof *b->slots);
    for (int i = 0; i < b->clients + 1; i++) {
        b->slots[i].b = b;
        b->slots[i].conn = b->connections[i % b->conns];
    }
}

static void set_clock(struct bench *b)
{
    b->start_ns = now_ns();
    b->stop_ns = b->start_ns + (uint64_t)(b->seconds * 1e9);
}

/* The next one is not due yet. */
static void wait_for_turn(struct bench *b, uint64_t begun)
{
    const uint64_t due_ns = b->start_ns + begun * 1000000000u / b->rate;

    while (now_ns() < due_ns)
        client_loop_step(b->loop, 1);
}

static void run_at_rate(struct bench *b)
{
    void (*begin)(struct slot *s) = b->begin;

    b->begin = NULL; /* an answer calls for no next one */
    set_clock(b);
    for (int i = 0; more(b); i = (i + 1) % b->clients) {
        wait_for_turn(b, b->started);
        while (b->slots[i].call != NULL)
            client_loop_step(b->loop, 1000);
        begin(&b->slots[i]);
    }
}

static void run_closed_loop(struct bench *b)
{
    if (b->rate > 0)
        run_at_rate(b);
    else
        set_clock(b);
    for (int i = 0; i < b->clients && more(b); i++)
        b->begin(&b->slots[i]);
    while (b->running > 0)
        client_loop_step(b->loop, 1000);
    b->stop_ns = now_ns();
}

static void cancel_streams(struct bench *b)
{
    b->stopping = true;
    for (int i = 0; i < b->clients; i++)
        if (b->slots[i].call != NULL)
            client_call_cancel(b->slots[i].call);
    while (b->running > 0)
        client_loop_step(b->loop, 1000);
}

/* The writer runs in a closed loop; all of its events must arrive before the clock stops. */
static void run_watch(struct bench *b)
{
    struct slot *writer = &b->slots[b->clients];
    uint64_t puts = 0, per_put = (uint64_t)b->clients;

    for (int i = 0; i < b->clients; i++)
        begin_watch(&b->slots[i]);
    while (b->started < (uint64_t)b->clients && b->running == (uint64_t)b->clients)
        client_loop_step(b->loop, 1000);
    b->begin = NULL;
    set_clock(b);
    while (now_ns() < b->stop_ns && b->errors == 0) {
        Etcdserverpb__PutRequest q = ETCDSERVERPB__PUT_REQUEST__INIT;
        q.key = key_of(b, 0);
        q.value = value_of(b);
        start(writer, "/etcdserverpb.KV/Put", &q.base);
        puts++;
        /* Many puts may be under way towards watchers, but not without end. */
        while (writer->call != NULL || b->events + 64 * per_put < puts * per_put)
            client_loop_step(b->loop, 1000);
    }
    while (b->events < puts * per_put && now_ns() < b->stop_ns + 20000000000u)
        client_loop_step(b->loop, 100);
    b->stop_ns = now_ns();
    if (b->events != puts * per_put)
        b->errors++;
    b->done = b->events;
    cancel_streams(b);
}

static const struct {
    const char *name;
    void (*run)(struct bench *b);
    void (*begin)(struct slot *s);
} workloads[] = {
    {"fill", run_closed_loop, begin_put},
    {"put", run_closed_loop, begin_put},
    {"get", run_closed_loop, begin_get},
    {"watch", run_watch, NULL},
};

static void report(struct bench *b)
{
    double seconds = (double)(b->stop_ns - b->start_ns) / 1e9;
    const uint64_t count = min_u64(b->latency.total, PRINTED_LATENCIES_MAX);

    printf("{\"workload\":\"%s\",\"ops\":%llu,\"seconds\":%.3f,\"per_second\":%.1f,\"errors\":%llu,"
           "\"latencies_us\":[",
           b->workload, (unsigned long long)b->done, seconds, (double)b->done / seconds, (unsigned long long)b->errors);
    /* All of them, or as many as are printed at even ranks. */
    for (uint64_t i = 0; i < count; i++)
        printf("%s%.1f", i > 0 ? "," : "",
               (double)latency_percentile(&b->latency, 100 * ((double)i + 0.5) / (double)count) / 1e3);
    puts("]}");
}

static void give_up(int signal)
{
    static const char text[] = "loadgen: timed out\n";

    (void)signal;
    _exit(write(STDERR_FILENO, text, sizeof text - 1) < 0 ? 2 : 1);
}

static const char usage[] =
    "usage: loadgen WORKLOAD [--url U] [--ca F] [--cert F] [--key F] [--conns N] [--clients N] [--keys N]\n"
    "               [--value BYTES] [--seconds S | --total N] [--rate N] [--uniform] [--varied]\n"
    "               [--seed N] [--first N]\n";

static void parse(struct bench *b, int argc, char **argv)
{
    uint64_t seed = load_seed();

    for (int i = 2; i < argc; i++) {
        const char *flag = argv[i], *value = i + 1 < argc ? argv[i + 1] : "";
        if (strcmp(flag, "--uniform") == 0) {
            b->uniform = true;
            continue;
        }
        if (strcmp(flag, "--varied") == 0) {
            b->values_kind = VALUES_RANDOM;
            continue;
        }
        i++;
        if (strcmp(flag, "--url") == 0)
            b->url = value;
        else if (strcmp(flag, "--ca") == 0)
            b->ca = value;
        else if (strcmp(flag, "--cert") == 0)
            b->cert = value;
        else if (strcmp(flag, "--key") == 0)
            b->key_file = value;
        else if (strcmp(flag, "--conns") == 0)
            b->conns = atoi(value);
        else if (strcmp(flag, "--clients") == 0)
            b->clients = atoi(value);
        else if (strcmp(flag, "--keys") == 0)
            b->keys = strtoull(value, NULL, 10);
        else if (strcmp(flag, "--value") == 0)
            b->value_bytes = strtoull(value, NULL, 10);
        else if (strcmp(flag, "--seconds") == 0)
            b->seconds = atof(value);
        else if (strcmp(flag, "--total") == 0)
            b->total = strtoull(value, NULL, 10);
        else if (strcmp(flag, "--rate") == 0)
            b->rate = strtoull(value, NULL, 10);
        else if (strcmp(flag, "--seed") == 0)
            seed = strtoull(value, NULL, 10);
        else if (strcmp(flag, "--first") == 0)
            b->next_key = strtoull(value, NULL, 10);
        else
            die(flag, "no such flag");
    }
    prng_init(&b->random, seed);
    if (b->conns < 1 || b->conns > (int)ARRAY_LEN(b->connections) || b->clients < 1 || b->clients > CLIENTS_MAX ||
        b->keys < 1)
        die("flags", "out of range");
}

int main(int argc, char **argv)
{
    static struct bench b = {
        .url = "http://127.0.0.1:2379", .conns = 1, .clients = 1, .keys = 100000, .value_bytes = 256, .seconds = 5};
    size_t w;

    for (w = 0; argc > 1 && w < ARRAY_LEN(workloads) && strcmp(argv[1], workloads[w].name) != 0; w++)
        continue;
    if (argc < 2 || w == ARRAY_LEN(workloads)) {
        fputs(usage, stderr);
        return 2;
    }
    b.workload = workloads[w].name;
    b.begin = workloads[w].begin;
    parse(&b, argc, argv);
    signal(SIGALRM, give_up);
    alarm((unsigned)b.seconds + PATIENCE_S);
    if (strcmp(b.workload, "fill") == 0 && b.total == 0)
        b.total = b.keys;
    values_init(&b.values, b.values_kind, b.value_bytes, &b.random);
    connect_all(&b);
    workloads[w].run(&b);
    report(&b);
    client_loop_free(b.loop);
    return b.errors == 0 ? 0 : 1;
}
