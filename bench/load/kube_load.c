/* kube_load -- a synthetic model of the load that a Kubernetes 1.38 API server puts on its store: the number and
 * size of objects, the watches, and the write rates. It uses no recorded data.
 *
 *   kube_load fill --url U [--nodes N]   creates the objects, once
 *   kube_load run --url U [--nodes N] [--seconds S] [--speed N]
 *
 * `run` starts as an API server does: it lists every kind in pages of 500, and watches it from that revision. Then it
 * updates each kind at its rate, with a transaction that compares the revision. Events get a one-hour lease, one for
 * every thousand events. Gets, lists and counts are consistent reads from the watch cache: the store sees a get of the
 * current revision, and up to ten progress requests a second on that kind's watch. Every five minutes, each kind is
 * listed as for the check of its cache, and older history is compacted.
 *
 * --speed multiplies all rates by N, and divides lease TTLs by N. The rates do not depend on the server's latency, so
 * the CPU time of two servers is comparable. --nodes scales objects and rates down from 1000 nodes. The number of
 * watches and all intervals stay the same.
 *
 * Prints one line of JSON: operations, seconds, errors, events watched, and operation latencies in microseconds. */
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/mem.h"
#include "base/prng.h"
#include "bench/load/calls.h"
#include "bench/load/die.h"
#include "bench/load/latency.h"
#include "bench/load/values.h"

/* A cluster of 1000 nodes, each of which renews its lease every ten seconds; 14,000 objects. */
static const struct kind {
    const char *name;
    uint32_t objects, bytes;
    double updates; /* per second */
} kinds[] = {
    {"pods", 5000, 3500, 20},
    {"leases", 1000, 420, 100},
    {"minions", 1000, 6000, 3.3},
    {"replicasets", 1200, 1800, 2},
    {"secrets", 800, 2500, 0.1},
    {"configmaps", 800, 1500, 0.5},
    {"endpointslices", 800, 1200, 2},
    {"deployments", 600, 2200, 2},
    {"serviceaccounts", 700, 250, 0},
    {"services", 500, 900, 0.1},
    {"persistentvolumes", 300, 1500, 0.1},
    {"roles", 200, 700, 0},
};
enum {
    KINDS = ARRAY_LEN(kinds),
    NODES_MAX = 1000,
    QUIET_KINDS = 37, /* each with a watch, and 30 objects that never change */
    QUIET_OBJECTS = 30,
    QUIET_BYTES = 800,
    WATCHERS = KINDS + 1 /* events */ + QUIET_KINDS,
    EVENT_BYTES = 900,
    EVENTS_PER_LEASE = 1000,
    EVENT_LEASE_S = 3600,
    PAGE = 500,
    COMPACTION_S = 300,
    CACHE_CHECK_S = 300,
    CACHE_CHECK_PAGE = 10000,
    PROGRESS_PER_S = 10,
    OBJECTS_MAX = 16384,
    SLOTS = 1024,
    CONNECTIONS = 4,
    KEY_BYTES_MAX = 128,
    VALUE_BYTES_MAX = 8192,
};

struct load;
struct slot { /* one call */
    struct load *l;
    struct client_call *call;
    uint64_t started_ns;
    uint32_t object; /* OBJECTS_MAX: none */
    struct buf answer;
};

struct load {
    struct client_loop *loop;
    struct client *connections[CONNECTIONS];
    struct slot slots[SLOTS], watchers[WATCHERS];
    struct arena arena;
    struct prng random;
    struct latency latency;
    int64_t mod_revs[OBJECTS_MAX], revision, compact_next, lease;
    uint64_t done, errors, running, watched, events, lagging, checks;
    bool awaited[WATCHERS]; /* a read waits for the progress of this watch */
    const char *list_path;
    struct values values;
    const char *url;
    double seconds, speed;
    uint32_t nodes;
};

/* --- keys ------------------------------------------------------------------------------------------------------------- */

static ProtobufCBinaryData text(struct load *l, const char *format, ...) __attribute__((format(printf, 2, 3)));
static ProtobufCBinaryData text(struct load *l, const char *format, ...)
{
    char *key = arena_alloc(&l->arena, KEY_BYTES_MAX);
    va_list args;
    int len;

    va_start(args, format);
    len = vsnprintf(key, KEY_BYTES_MAX, format, args);
    va_end(args);
    return (ProtobufCBinaryData){.len = (size_t)len, .data = (uint8_t *)key};
}

static const char *kind_name(struct load *l, uint32_t kind)
{
    if (kind < KINDS)
        return kinds[kind].name;
    return kind == KINDS ? "events" : (const char *)text(l, "quiet%u", kind).data;
}

static ProtobufCBinaryData prefix(struct load *l, uint32_t kind, char end)
{
    ProtobufCBinaryData key = text(l, "/registry/%s/", kind_name(l, kind));

    key.data[key.len - 1] = (uint8_t)end; /* '/' or the next byte value */
    return key;
}

static ProtobufCBinaryData key_of(struct load *l, uint32_t kind, uint64_t object)
{
    return text(l, "/registry/%s/default/%08llu", kind_name(l, kind), (unsigned long long)object);
}

/* Objects are numbered consecutively across all kinds. */
static uint32_t first_of(uint32_t kind)
{
    uint32_t first = 0;

    for (uint32_t k = 0; k < kind && k < KINDS; k++)
        first += kinds[k].objects;
    return first + (kind > KINDS ? (kind - KINDS - 1) * QUIET_OBJECTS : 0);
}

static uint32_t scaled_objects(const struct load *l, uint32_t kind)
{
    return (kinds[kind].objects * l->nodes + NODES_MAX - 1) / NODES_MAX;
}

static uint32_t objects_of(const struct load *l, uint32_t kind)
{
    return kind < KINDS ? scaled_objects(l, kind) : kind == KINDS ? 0 : QUIET_OBJECTS;
}

/* --- calls ------------------------------------------------------------------------------------------------------------- */

static void on_message(void *ctx, struct client_call *call, struct bytes message)
{
    struct slot *s = ctx;

    (void)call;
    buf_clear(&s->answer);
    buf_append_bytes(&s->answer, message);
}

static void on_closed(void *ctx, struct client_call *call, const struct client_status *status)
{
    struct slot *s = ctx;
    struct load *l = s->l;

    (void)call;
    s->call = NULL;
    l->running--;
    if (!call_succeeded(status, "request", &l->errors))
        return;
    l->done++;
    latency_add(&l->latency, now_ns() - s->started_ns);
    if (s->object < OBJECTS_MAX)
        l->errors += !call_learn(buf_bytes(&s->answer), &l->arena, &l->mod_revs[s->object], &l->revision);
}

static struct slot *free_slot(struct load *l)
{
    for (int i = 0; i < SLOTS; i++)
        if (l->slots[i].call == NULL)
            return &l->slots[i];
    return NULL;
}

static void start(struct load *l, uint32_t object, const char *path, const ProtobufCMessage *request)
{
    struct slot *s = free_slot(l);
    struct client_call_options o = {.path = path, .message = on_message, .closed = on_closed, .ctx = s};

    while (s == NULL) { /* the server does not keep up */
        l->lagging++;
        client_loop_step(l->loop, 10);
        s = free_slot(l);
        o.ctx = s;
    }
    s->object = object;
    s->started_ns = now_ns();
    l->running++;
    s->call = client_call_start(l->connections[(size_t)(s - l->slots) % CONNECTIONS], &o);
    client_call_send(s->call, pb_encode_arena(request, &l->arena), true);
    arena_reset(&l->arena);
}

static void unary(struct load *l, const char *path, const ProtobufCMessage *request, struct buf *reply)
{
    call_unary(l->connections[0], path, request, &l->arena, reply);
}

/* --- requests ----------------------------------------------------------------------------------------------------- */

static void write_object(struct load *l, ProtobufCBinaryData key, uint32_t object, size_t bytes, int64_t lease)
{
    struct call_update u;

    call_update_init(&u, key, object < OBJECTS_MAX ? l->mod_revs[object] : 0);
    u.put.value = values_next(&l->values, bytes, &l->random);
    u.put.lease = lease;
    start(l, object, "/etcdserverpb.KV/Txn", &u.txn.base);
}

static void update(struct load *l, uint32_t kind)
{
    uint32_t object = first_of(kind) + (uint32_t)prng_below(&l->random, scaled_objects(l, kind));

    write_object(l, key_of(l, kind, object), object, kinds[kind].bytes, 0);
}

static void grant_lease(struct load *l)
{
    Etcdserverpb__LeaseGrantRequest q = ETCDSERVERPB__LEASE_GRANT_REQUEST__INIT;
    Etcdserverpb__LeaseGrantResponse *r;
    struct buf reply = {0};

    q.ttl = (int64_t)(EVENT_LEASE_S / l->speed);
    unary(l, "/etcdserverpb.Lease/LeaseGrant", &q.base, &reply);
    r = (Etcdserverpb__LeaseGrantResponse *)pb_decode(&etcdserverpb__lease_grant_response__descriptor, &l->arena,
                                                      buf_bytes(&reply));
    if (r == NULL)
        die("lease", "undecodable answer");
    l->lease = r->id;
    buf_deinit(&reply);
    arena_reset(&l->arena);
}

static void event(struct load *l, uint32_t unused)
{
    (void)unused;
    if (l->events++ % EVENTS_PER_LEASE == 0)
        grant_lease(l);
    write_object(l, key_of(l, KINDS, now_ns()), OBJECTS_MAX, EVENT_BYTES, l->lease);
}

/* The key does not exist: only the revision in the header is of use. */
static void read_cache(struct load *l, uint32_t kind)
{
    Etcdserverpb__RangeRequest q = ETCDSERVERPB__RANGE_REQUEST__INIT;

    q.key = text(l, "/registry/%s", kind_name(l, kind));
    q.limit = 1;
    l->awaited[kind] = true;
    start(l, OBJECTS_MAX, "/etcdserverpb.KV/Range", &q.base);
}

static void read_any_cache(struct load *l, uint32_t kind_count)
{
    read_cache(l, (uint32_t)prng_below(&l->random, kind_count));
}

static void request_progress(struct load *l, uint32_t unused)
{
    Etcdserverpb__WatchRequest q = ETCDSERVERPB__WATCH_REQUEST__INIT;
    Etcdserverpb__WatchProgressRequest progress = ETCDSERVERPB__WATCH_PROGRESS_REQUEST__INIT;

    (void)unused;
    q.request_union_case = ETCDSERVERPB__WATCH_REQUEST__REQUEST_UNION_PROGRESS_REQUEST;
    q.progress_request = &progress;
    for (uint32_t kind = 0; kind < WATCHERS; kind++) {
        if (l->awaited[kind] && l->watchers[kind].call != NULL)
            client_call_send(l->watchers[kind].call, pb_encode_arena(&q.base, &l->arena), false);
        l->awaited[kind] = false;
    }
    arena_reset(&l->arena);
}

static void check_cache(struct load *l, uint32_t unused)
{
    Etcdserverpb__RangeRequest q = ETCDSERVERPB__RANGE_REQUEST__INIT;
    const uint32_t kind = (uint32_t)(l->checks++ % WATCHERS);

    (void)unused;
    q.key = prefix(l, kind, '/');
    q.range_end = prefix(l, kind, '/' + 1);
    q.limit = CACHE_CHECK_PAGE;
    start(l, OBJECTS_MAX, l->list_path, &q.base);
}

static void compact(struct load *l, uint32_t unused)
{
    Etcdserverpb__CompactionRequest q = ETCDSERVERPB__COMPACTION_REQUEST__INIT;

    (void)unused;
    q.revision = l->compact_next;
    l->compact_next = l->revision;
    if (q.revision > 0)
        start(l, OBJECTS_MAX, "/etcdserverpb.KV/Compact", &q.base);
}

/* The load in addition to the updates of each kind. */
static const struct flow {
    void (*begin)(struct load *l, uint32_t kind);
    uint32_t kind;
    double per_second;
    bool scales; /* with the number of nodes */
} others[] = {
    {event, 0, 10, true},
    {read_cache, 1, 20, true},
    {read_cache, 0, 10, true},
    {read_any_cache, KINDS, 0.5, true},   /* lists */
    {read_any_cache, WATCHERS, 1, false}, /* counts */
    {request_progress, 0, PROGRESS_PER_S, false},
    {check_cache, 0, (double)WATCHERS / CACHE_CHECK_S, false},
    {compact, 0, 1.0 / COMPACTION_S, false},
};

/* --- watches --------------------------------------------------------------------------------------------------------------- */

static void on_event(void *ctx, struct client_call *call, struct bytes message)
{
    struct slot *s = ctx;

    (void)call;
    s->l->watched += message.len > 64; /* shorter responses confirm the watch or report progress */
}

static void on_watch_closed(void *ctx, struct client_call *call, const struct client_status *status)
{
    struct slot *s = ctx;

    (void)call, (void)status;
    s->call = NULL;
}

static void watch(struct load *l, uint32_t kind, int64_t revision)
{
    Etcdserverpb__WatchRequest q = ETCDSERVERPB__WATCH_REQUEST__INIT;
    Etcdserverpb__WatchCreateRequest create = ETCDSERVERPB__WATCH_CREATE_REQUEST__INIT;
    struct slot *s = &l->watchers[kind];
    struct client_call_options o = {
        .path = "/etcdserverpb.Watch/Watch", .message = on_event, .closed = on_watch_closed, .ctx = s};

    create.key = prefix(l, kind, '/');
    create.range_end = prefix(l, kind, '/' + 1);
    create.start_revision = revision + 1;
    create.progress_notify = true;
    q.request_union_case = ETCDSERVERPB__WATCH_REQUEST__REQUEST_UNION_CREATE_REQUEST;
    q.create_request = &create;
    s->l = l;
    s->call = client_call_start(l->connections[kind % CONNECTIONS], &o);
    client_call_send(s->call, pb_encode_arena(&q.base, &l->arena), false);
    arena_reset(&l->arena);
}

static void remember(struct load *l, const Etcdserverpb__RangeResponse *r, uint32_t kind)
{
    for (size_t i = 0; kind < KINDS && i < r->n_kvs; i++) {
        const ProtobufCBinaryData *key = &r->kvs[i]->key;
        char digits[9] = {0};

        memcpy(digits, key->data + key->len - 8, 8);
        l->mod_revs[strtoul(digits, NULL, 10) % OBJECTS_MAX] = r->kvs[i]->mod_revision;
    }
}

/* Returns the revision of the first page, at which all other pages are read. */
static int64_t list_kind(struct load *l, uint32_t kind)
{
    struct buf reply = {0}, next = {0};
    int64_t revision = 0;
    bool more = true;

    buf_append_bytes(&next, pb_bytes(prefix(l, kind, '/')));
    while (more) {
        Etcdserverpb__RangeRequest q = ETCDSERVERPB__RANGE_REQUEST__INIT;
        Etcdserverpb__RangeResponse *r;

        q.key = pb_binary(buf_bytes(&next));
        q.range_end = prefix(l, kind, '/' + 1);
        q.limit = PAGE;
        q.revision = revision;
        unary(l, "/etcdserverpb.KV/Range", &q.base, &reply);
        r = (Etcdserverpb__RangeResponse *)pb_decode(&etcdserverpb__range_response__descriptor, &l->arena,
                                                     buf_bytes(&reply));
        if (r == NULL || r->header == NULL)
            die("list", "undecodable answer");
        revision = revision == 0 ? r->header->revision : revision;
        remember(l, r, kind);
        more = r->more;
        if (more) {
            buf_clear(&next);
            buf_append_bytes(&next, pb_bytes(r->kvs[r->n_kvs - 1]->key));
            buf_append_byte(&next, 0);
        }
        arena_reset(&l->arena);
    }
    buf_deinit(&reply);
    buf_deinit(&next);
    return revision;
}

/* --- runs -------------------------------------------------------------------------------------------------------------------- */

static void drain(struct load *l)
{
    while (l->running > 0)
        client_loop_step(l->loop, 1000);
}

static void fill(struct load *l)
{
    for (uint32_t kind = 0; kind < WATCHERS; kind++) {
        size_t bytes = kind < KINDS ? kinds[kind].bytes : QUIET_BYTES;

        for (uint32_t i = 0; i < objects_of(l, kind); i++) {
            write_object(l, key_of(l, kind, first_of(kind) + i), OBJECTS_MAX, bytes, 0);
            client_loop_step(l->loop, 0);
        }
    }
    drain(l);
}

static void begin_due(struct load *l, const struct flow *f, uint64_t *begun, double passed)
{
    double share = f->scales ? (double)l->nodes / NODES_MAX : 1;

    for (; (double)*begun < passed * f->per_second * share * l->speed; (*begun)++)
        f->begin(l, f->kind);
}

/* Like an API server, it uses RangeStream where the store has it. */
static const char *list_path(struct load *l)
{
    static const char stream[] = "/etcdserverpb.KV/RangeStream";
    Etcdserverpb__RangeRequest q = ETCDSERVERPB__RANGE_REQUEST__INIT;
    struct buf reply = {0};
    uint32_t code;

    q.key = prefix(l, 0, '/');
    code = client_unary(l->connections[0], stream, pb_encode_arena(&q.base, &l->arena), 0, &reply, NULL);
    buf_deinit(&reply);
    return code == GRPC_UNIMPLEMENTED ? "/etcdserverpb.KV/Range" : stream;
}

static void run(struct load *l)
{
    struct flow updates[KINDS];
    uint64_t begun[KINDS + ARRAY_LEN(others)] = {0}, start_ns;
    double passed = 0;

    l->list_path = list_path(l);
    for (uint32_t kind = 0; kind < WATCHERS; kind++)
        watch(l, kind, list_kind(l, kind));
    for (uint32_t kind = 0; kind < KINDS; kind++)
        updates[kind] = (struct flow){update, kind, kinds[kind].updates, true};
    start_ns = now_ns();
    do { /* however long it takes: the last round starts everything that was due by the end */
        const double elapsed = (double)(now_ns() - start_ns) / 1e9, step_end = passed + 1 / l->speed;

        /* One simulated second at most, so that a server that lags still gets the requests in their order. */
        passed = elapsed < step_end ? elapsed : step_end;
        if (passed > l->seconds)
            passed = l->seconds;
        for (size_t i = 0; i < KINDS; i++)
            begin_due(l, &updates[i], &begun[i], passed);
        for (size_t i = 0; i < ARRAY_LEN(others); i++)
            begin_due(l, &others[i], &begun[KINDS + i], passed);
        client_loop_step(l->loop, 1);
    } while (passed < l->seconds);
    drain(l);
}

static void connect_all(struct load *l)
{
    char report[256];

    l->loop = client_loop_new();
    for (int i = 0; i < CONNECTIONS; i++)
        if (client_connect(l->loop, &(struct client_options){.url = l->url}, report, sizeof report,
                           &l->connections[i]) != OK)
            die(l->url, report);
    for (int i = 0; i < SLOTS; i++)
        l->slots[i].l = l;
}

int main(int argc, char **argv)
{
    static struct load l = {.url = "http://127.0.0.1:2379", .seconds = 10, .speed = 10, .nodes = NODES_MAX};
    uint64_t start_ns;

    for (int i = 2; i + 1 < argc; i += 2) {
        if (strcmp(argv[i], "--url") == 0)
            l.url = argv[i + 1];
        else if (strcmp(argv[i], "--seconds") == 0)
            l.seconds = atof(argv[i + 1]);
        else if (strcmp(argv[i], "--speed") == 0)
            l.speed = atof(argv[i + 1]);
        else if (strcmp(argv[i], "--nodes") == 0)
            l.nodes = (uint32_t)strtoul(argv[i + 1], NULL, 10);
        else
            die(argv[i], "no such flag");
    }
    if (l.nodes < 1 || l.nodes > NODES_MAX)
        die("--nodes", "must be between 1 and 1000");
    if (argc < 2 || (strcmp(argv[1], "fill") != 0 && strcmp(argv[1], "run") != 0))
        die("usage", "kube_load fill|run [--url U] [--nodes N] [--seconds S] [--speed N]");
    prng_init(&l.random, load_seed());
    values_init(&l.values, VALUES_COMPRESSIBLE, VALUE_BYTES_MAX, &l.random);
    connect_all(&l);
    start_ns = now_ns();
    if (strcmp(argv[1], "fill") == 0)
        fill(&l);
    else
        run(&l);
    printf("{\"ops\":%llu,\"seconds\":%.3f,\"per_second\":%.1f,\"errors\":%llu,\"watched\":%llu,\"lagging\":%llu,"
           "\"p50_us\":%.1f,\"p99_us\":%.1f}\n",
           (unsigned long long)l.done, (double)(now_ns() - start_ns) / 1e9,
           (double)l.done * 1e9 / (double)(now_ns() - start_ns), (unsigned long long)l.errors,
           (unsigned long long)l.watched, (unsigned long long)l.lagging,
           (double)latency_percentile(&l.latency, 50) / 1e3, (double)latency_percentile(&l.latency, 99) / 1e3);
    return l.errors == 0 ? 0 : 1;
}
