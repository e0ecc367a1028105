/* scale_load -- the load of a large Kubernetes cluster: ten pods of 15 KB and one lease for each node.
 *
 *   scale_load NODES|steady RATE random|compressible CA CERT KEY URL...
 *
 * It first writes every object twice, as a rollout does. Then it prints a line, and waits for one on its input.
 * From there on, three API servers each have one connection for each resource. On it they send their third of the
 * updates, and watch the resource. RATE 1 is 500 pod and 10,000 lease updates a second.
 * With `steady`, one API server for each URL updates and watches 20,000 objects of 4 KiB, and RATE 1 is 1,000 a second.
 * It spreads the updates over 150 connections, of which all but one watch a quiet resource.
 *
 * Each line of input is a command, and its end ends the program:
 *   window       prints the figures since the last window as JSON
 *   phase RATE   likewise for the phase, drops the writes that could not be sent in it, and goes on at this rate
 *   list         one API server lists all objects with RangeStream, as after its restart
 *
 * Latencies count from when a write was due, and a failed one is repeated, so an outage shows in every write that it
 * delays. An API server that loses its member moves to the next URL. A watch that skips a version is fatal. */
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/mem.h"
#include "base/min.h"
#include "bench/load/calls.h"
#include "bench/load/die.h"
#include "bench/load/latency.h"
#include "bench/load/values.h"

enum {
    API_SERVERS = 3,
    STEADY_OBJECTS = 20000,
    STEADY_CONNECTIONS = 150, /* an API server has one for each resource */
    FILLED_VERSIONS = 2,
    SLOTS = 1000, /* writes in flight on one connection */
    FILL_SLOTS = 16,
    POOLS = 64, /* of values: more than the window of a compressor */
    VALUE_BYTES_MAX = 15000,
    KEY_BYTES_MAX = 96,
    DIGITS = 8,           /* of an object's number, which ends its key */
    SCATTER = 2147483647, /* a prime: the order of writes is not that of the keys */
    PAUSE_MS = 20,        /* after a failure */
    NS_PER_S = 1000000000,
};

static const struct resource {
    const char *prefix, *end;
    uint32_t per_node, namespaces, bytes;
    double per_second;
    bool in_turn; /* otherwise a random object is updated */
} resources[] = {
    {"/registry/pods/", "/registry/pods0", 10, 1000, VALUE_BYTES_MAX, 500, false},
    {"/registry/leases/", "/registry/leases0", 1, 1, 420, 10000, true},
};
enum { RESOURCES = ARRAY_LEN(resources) };
static const struct resource steady = {"/registry/pods/", "/registry/pods0", STEADY_OBJECTS, 100, 4096, 1000, false};

struct write {
    struct source *source;
    struct write *next; /* in `idle` or `failed` */
    uint32_t object;
    uint64_t due_ns;
};

struct source { /* one API server's connection for one resource */
    struct load *l;
    const struct resource *resource;
    struct client *connection;
    struct client *others[STEADY_CONNECTIONS - 1]; /* only with `steady` */
    uint32_t other_count;
    uint32_t api_server, url, objects, running;
    uint64_t begun, begun_before, listed_bytes, paused_until_ms;
    struct write writes[SLOTS], *idle, *failed;
    int64_t *mod_revs;  /* shared by the API servers */
    uint32_t *versions; /* that the watch has seen, beyond the filled ones */
    int64_t watched_rev;
    bool watching;
};

struct figures {
    struct latency writes, events;
    uint64_t failures, began_ns, write_max_ns, gap_max_ns;
};

struct load {
    struct client_loop *loop;
    struct client_options options;
    char **urls;
    uint32_t url_count, api_servers, source_count;
    double rate;
    struct source sources[RESOURCES * API_SERVERS];
    struct values pools[POOLS];
    struct prng random;
    struct arena arena;
    struct figures window, phase; /* the phase is without its last window */
    uint32_t lists;
    uint64_t written_ns;
    int64_t revision;
};

static void start(struct load *l, struct client *connection, const struct client_call_options *o,
                  const ProtobufCMessage *request, bool last)
{
    client_call_send(client_call_start(connection, o), pb_encode_arena(request, &l->arena), last);
    arena_reset(&l->arena);
}

static bool succeeded(struct source *s, const struct client_status *status, const char *what)
{
    if (call_succeeded(status, what, &s->l->window.failures))
        return true;
    s->paused_until_ms = client_now_ms() + PAUSE_MS;
    return false;
}

static ProtobufCBinaryData binary(const char *text)
{
    return pb_binary(bytes_of(text, strlen(text)));
}

/* --- writes -------------------------------------------------------------------------------------------- */

static void on_written(void *ctx, struct client_call *call, struct bytes message)
{
    const struct write *w = ctx;
    struct load *l = w->source->l;
    int64_t revision;

    (void)call;
    if (!call_learn(message, &l->arena, &w->source->mod_revs[w->object], &revision))
        die("write", "the response cannot be decoded");
    l->revision = revision > l->revision ? revision : l->revision;
    arena_reset(&l->arena);
}

static void note_write(struct load *l, uint64_t due_ns)
{
    const uint64_t now = now_ns();

    latency_add(&l->window.writes, now - due_ns);
    l->window.write_max_ns = max_u64(l->window.write_max_ns, now - due_ns);
    l->window.gap_max_ns = max_u64(l->window.gap_max_ns, now - l->written_ns);
    l->written_ns = now;
}

static void on_write_closed(void *ctx, struct client_call *call, const struct client_status *status)
{
    struct write *w = ctx;
    struct source *s = w->source;
    struct write **list = succeeded(s, status, "write") ? &s->idle : &s->failed;

    (void)call;
    w->next = *list;
    *list = w;
    if (list == &s->idle) {
        s->running--;
        note_write(s->l, w->due_ns);
    }
}

/* The value begins with the time at which the write was due, for the watches. */
static void send_write(struct source *s, struct write *w)
{
    struct load *l = s->l;
    const uint32_t way = w->object % (s->other_count + 1);
    struct call_update u;
    uint8_t value[VALUE_BYTES_MAX];
    char key[KEY_BYTES_MAX];

    snprintf(key, sizeof key, "%snamespace-%03u/workload-7d9f8b6c5d-%0*u", s->resource->prefix,
             w->object % s->resource->namespaces, DIGITS, w->object);
    call_update_init(&u, binary(key), s->mod_revs[w->object]);
    u.put.value = values_next(&l->pools[prng_below(&l->random, POOLS)], s->resource->bytes, &l->random);
    u.put.value.data = memcpy(value, u.put.value.data, u.put.value.len);
    be64_encode(value, w->due_ns);
    start(l, way == 0 ? s->connection : s->others[way - 1],
          &(struct client_call_options){
              .path = "/etcdserverpb.KV/Txn", .message = on_written, .closed = on_write_closed, .ctx = w},
          &u.txn.base, true);
}

/* Among the writes of all API servers to this resource. */
static uint64_t next_number(const struct source *s)
{
    return s->begun * s->l->api_servers + s->api_server;
}

static void begin_write(struct source *s, uint64_t due_ns, bool in_turn)
{
    struct write *w = s->idle;

    s->idle = w->next;
    w->object = (uint32_t)(in_turn ? next_number(s) * SCATTER % s->objects : prng_below(&s->l->random, s->objects));
    w->due_ns = due_ns;
    s->begun++;
    s->running++;
    send_write(s, w);
}

static uint64_t next_due_ns(const struct source *s)
{
    const uint64_t number = next_number(s) - s->begun_before * s->l->api_servers;

    return s->l->phase.began_ns + (uint64_t)((double)number / (s->resource->per_second * s->l->rate) * NS_PER_S);
}

static void begin_due_writes(struct source *s, uint64_t now)
{
    while (s->idle != NULL && next_due_ns(s) <= now)
        begin_write(s, next_due_ns(s), s->resource->in_turn);
}

/* --- watches and lists --------------------------------------------------------------------------------- */

static void note_event(struct source *s, const Mvccpb__KeyValue *kv, uint64_t now)
{
    char digits[DIGITS + 1] = {0};

    memcpy(digits, kv->key.data + kv->key.len - DIGITS, DIGITS);
    if (kv->version != FILLED_VERSIONS + ++s->versions[strtoul(digits, NULL, 10)])
        die("watch", "an event is missing or repeated");
    s->watched_rev = kv->mod_revision;
    latency_add(&s->l->window.events, now - be64_decode(kv->value.data));
}

static void on_events(void *ctx, struct client_call *call, struct bytes message)
{
    struct source *s = ctx;
    const Etcdserverpb__WatchResponse *r =
        (const void *)pb_decode(&etcdserverpb__watch_response__descriptor, &s->l->arena, message);
    const uint64_t now = now_ns();

    (void)call;
    if (r == NULL || r->canceled)
        die("watch", "it was cancelled, or its response cannot be decoded");
    for (size_t i = 0; i < r->n_events; i++)
        note_event(s, r->events[i]->kv, now);
    arena_reset(&s->l->arena);
}

static void on_watch_closed(void *ctx, struct client_call *call, const struct client_status *status)
{
    struct source *s = ctx;

    (void)call;
    (void)succeeded(s, status, "watch");
    s->watching = false;
}

static void watch(struct source *s)
{
    Etcdserverpb__WatchRequest q = ETCDSERVERPB__WATCH_REQUEST__INIT;
    Etcdserverpb__WatchCreateRequest create = ETCDSERVERPB__WATCH_CREATE_REQUEST__INIT;

    create.key = binary(s->resource->prefix);
    create.range_end = binary(s->resource->end);
    create.start_revision = s->watched_rev + 1;
    create.progress_notify = true;
    q.request_union_case = ETCDSERVERPB__WATCH_REQUEST__REQUEST_UNION_CREATE_REQUEST;
    q.create_request = &create;
    s->watching = true;
    start(s->l, s->connection,
          &(struct client_call_options){
              .path = "/etcdserverpb.Watch/Watch", .message = on_events, .closed = on_watch_closed, .ctx = s},
          &q.base, false);
}

static void on_quiet_watch_closed(void *ctx, struct client_call *call, const struct client_status *status)
{
    (void)ctx, (void)call, (void)status;
    die("watch", "that of a quiet resource has ended");
}

static void connect_quiet_resource(struct source *s)
{
    const struct client_call_options call = {
        .path = "/etcdserverpb.Watch/Watch", .message = on_events, .closed = on_quiet_watch_closed, .ctx = s};
    Etcdserverpb__WatchRequest q = ETCDSERVERPB__WATCH_REQUEST__INIT;
    Etcdserverpb__WatchCreateRequest create = ETCDSERVERPB__WATCH_CREATE_REQUEST__INIT;
    struct client_options o = s->l->options;
    char report[256], prefix[KEY_BYTES_MAX], end[KEY_BYTES_MAX];

    o.url = s->l->urls[s->api_server];
    if (client_connect(s->l->loop, &o, report, sizeof report, &s->others[s->other_count]) != OK)
        die(o.url, report);
    snprintf(prefix, sizeof prefix, "/registry/quiet%u/", s->other_count);
    snprintf(end, sizeof end, "/registry/quiet%u0", s->other_count);
    create.key = binary(prefix);
    create.range_end = binary(end);
    create.progress_notify = true;
    q.request_union_case = ETCDSERVERPB__WATCH_REQUEST__REQUEST_UNION_CREATE_REQUEST;
    q.create_request = &create;
    start(s->l, s->others[s->other_count++], &call, &q.base, false);
}

static void on_objects(void *ctx, struct client_call *call, struct bytes message)
{
    struct source *s = ctx;

    (void)call;
    s->listed_bytes += message.len;
}

static void on_list_closed(void *ctx, struct client_call *call, const struct client_status *status)
{
    struct source *s = ctx;

    (void)call;
    if (!succeeded(s, status, "list") || s->listed_bytes / s->objects < s->resource->bytes)
        die("list", "it failed, or objects are missing");
    s->l->lists--;
}

static void list(struct source *s)
{
    Etcdserverpb__RangeRequest q = ETCDSERVERPB__RANGE_REQUEST__INIT;
    const struct client_call_options o = {
        .path = "/etcdserverpb.KV/RangeStream", .message = on_objects, .closed = on_list_closed, .ctx = s};

    q.key = binary(s->resource->prefix);
    q.range_end = binary(s->resource->end);
    s->listed_bytes = 0;
    s->l->lists++;
    start(s->l, s->connection, &o, &q.base, true);
}

/* --- the run ------------------------------------------------------------------------------------------- */

/* Connects and repeats failed writes. False: the source must wait. */
static bool recover(struct source *s)
{
    struct client_options o = s->l->options;

    if (client_now_ms() < s->paused_until_ms)
        return false;
    if (s->connection == NULL || client_is_lost(s->connection)) {
        client_close(s->connection);
        o.url = s->l->urls[s->url++ % s->l->url_count];
        s->connection = client_open(s->l->loop, &o);
        s->paused_until_ms = client_now_ms() + PAUSE_MS;
    }
    if (!client_is_up(s->connection))
        return false;
    for (; s->failed != NULL; s->failed = s->failed->next)
        send_write(s, s->failed);
    return true;
}

static void fill_once(struct load *l)
{
    for (bool busy = true; busy; client_loop_step(l->loop, PAUSE_MS)) {
        busy = false;
        for (struct source *s = l->sources; s < l->sources + l->source_count; s++) {
            while (recover(s) && s->running < FILL_SLOTS && next_number(s) < s->objects)
                begin_write(s, now_ns(), true);
            busy |= s->running > 0 || next_number(s) < s->objects;
        }
    }
    for (size_t i = 0; i < l->source_count; i++)
        l->sources[i].begun = 0;
}

static double ms(const struct latency *of, double percent)
{
    return (double)latency_percentile(of, percent) / 1e6;
}

static void print_figures(const struct load *l, const struct figures *f)
{
    printf("{\"seconds\":%.3f,\"writes\":%llu,\"events\":%llu,\"failures\":%llu,\"write_p50_ms\":%.3f,"
           "\"write_p99_ms\":%.3f,\"write_max_ms\":%.1f,\"gap_ms\":%.1f,\"event_p99_ms\":%.1f,\"lists\":%u,"
           "\"revision\":%lld}\n",
           (double)(now_ns() - f->began_ns) / NS_PER_S, (unsigned long long)f->writes.total,
           (unsigned long long)f->events.total, (unsigned long long)f->failures, ms(&f->writes, 50), ms(&f->writes, 99),
           (double)f->write_max_ns / 1e6, (double)f->gap_max_ns / 1e6, ms(&f->events, 99), l->lists,
           (long long)l->revision);
    fflush(stdout);
}

static void end_window(struct load *l)
{
    latency_join(&l->phase.writes, &l->window.writes);
    latency_join(&l->phase.events, &l->window.events);
    l->phase.failures += l->window.failures;
    l->phase.write_max_ns = max_u64(l->phase.write_max_ns, l->window.write_max_ns);
    l->phase.gap_max_ns = max_u64(l->phase.gap_max_ns, l->window.gap_max_ns);
    l->window = (struct figures){.began_ns = now_ns()};
}

static void end_phase(struct load *l)
{
    end_window(l);
    print_figures(l, &l->phase);
    l->phase = (struct figures){.began_ns = now_ns()};
    for (size_t i = 0; i < l->source_count; i++)
        l->sources[i].begun_before = l->sources[i].begun;
}

/* False: the input has ended. */
static bool run_command(struct load *l)
{
    char line[64];

    if (fgets(line, sizeof line, stdin) == NULL)
        return false;
    if (strcmp(line, "window\n") == 0) {
        print_figures(l, &l->window);
        end_window(l);
    } else if (strcmp(line, "list\n") == 0) {
        for (size_t i = 0; i < l->source_count / l->api_servers; i++)
            list(&l->sources[i]);
    } else if (sscanf(line, "phase %lf", &l->rate) == 1 && l->rate > 0) {
        end_phase(l);
    } else {
        die("unknown command", line);
    }
    return true;
}

static void tend(struct source *s, uint64_t now)
{
    if (!recover(s))
        return;
    if (!s->watching)
        watch(s);
    begin_due_writes(s, now);
}

/* The loop's timeout has whole milliseconds, which would add to a latency, and send two writes together. */
static void await_work(struct load *l)
{
    uint64_t now = now_ns(), due_ns = now + PAUSE_MS * 1000000ull;
    bool polls = l->sources[0].resource != &steady;

    for (const struct source *s = l->sources; s < l->sources + l->source_count; s++) {
        polls |= s->running > 0;
        due_ns = min_u64(due_ns, next_due_ns(s));
    }
    client_loop_step(l->loop, polls ? 1 : 0);
    now = now_ns();
    if (!polls && due_ns > now)
        usleep((useconds_t)((due_ns - now) / 1000));
}

static void run(struct load *l)
{
    const size_t count = l->source_count;

    setbuf(stdin, NULL); /* poll() does not see buffered lines */
    if (!run_command(l))
        return;
    l->written_ns = now_ns();
    for (size_t i = 0; i < count; i++)
        l->sources[i].watched_rev = l->revision;
    for (;; await_work(l)) {
        if (poll(&(struct pollfd){.fd = STDIN_FILENO, .events = POLLIN}, 1, 0) > 0 && !run_command(l))
            return;
        for (size_t i = 0; i < count; i++)
            tend(&l->sources[i], now_ns());
    }
}

static void add_sources(struct load *l, const struct resource *r, uint32_t nodes)
{
    const uint32_t objects = nodes * r->per_node;
    int64_t *mod_revs = mem_zalloc(objects * sizeof *mod_revs);

    for (uint32_t i = 0; i < l->api_servers; i++, l->source_count++) {
        struct source *s = &l->sources[r == &steady ? i : i * RESOURCES + (uint32_t)(r - resources)];

        *s = (struct source){.l = l,
                             .resource = r,
                             .api_server = i,
                             .url = i,
                             .objects = objects,
                             .mod_revs = mod_revs,
                             .versions = mem_zalloc(objects * sizeof *s->versions)};
        for (struct write *w = s->writes; w < s->writes + SLOTS; s->idle = w++)
            *w = (struct write){.source = s, .next = s->idle};
        while (r == &steady && s->other_count < ARRAY_LEN(s->others))
            connect_quiet_resource(s);
    }
}

int main(int argc, char **argv)
{
    static struct load l;
    const bool is_steady = argc > 1 && strcmp(argv[1], "steady") == 0;

    if (argc < 8 || (!is_steady && atoi(argv[1]) < 1) || atof(argv[2]) <= 0)
        die("usage", "scale_load NODES|steady RATE random|compressible CA CERT KEY URL...");
    l.rate = atof(argv[2]);
    l.options = (struct client_options){.ca_file = argv[4], .cert_file = argv[5], .key_file = argv[6]};
    l.urls = argv + 7;
    l.url_count = (uint32_t)argc - 7;
    l.loop = client_loop_new();
    prng_init(&l.random, load_seed());
    for (int i = 0; i < POOLS; i++)
        values_init(&l.pools[i], strcmp(argv[3], "random") == 0 ? VALUES_RANDOM : VALUES_COMPRESSIBLE, VALUE_BYTES_MAX,
                    &l.random);
    l.api_servers = is_steady ? (uint32_t)min_u64(l.url_count, API_SERVERS) : API_SERVERS;
    if (is_steady)
        add_sources(&l, &steady, 1);
    for (uint32_t i = 0; i < RESOURCES && !is_steady; i++)
        add_sources(&l, &resources[i], (uint32_t)atoi(argv[1]));
    l.phase.began_ns = l.written_ns = now_ns();
    for (int i = 0; i < FILLED_VERSIONS; i++)
        fill_once(&l);
    end_phase(&l);
    run(&l);
    return 0;
}
