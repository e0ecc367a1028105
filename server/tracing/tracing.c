#include "server/tracing/tracing_private.h"

#include <arpa/inet.h>
#include <pthread.h>
#include <stdio.h>
#include <sys/random.h>
#include <sys/socket.h>

#include "base/mem.h"
#include "base/os/clock.h"
#include "base/prng.h"

enum {
    TRACE_ID_BYTES = 16,
    SPAN_ID_BYTES = 8,
    MILLION = 1000000,
    KIND_INTERNAL = 1,
    KIND_SERVER = 2,
    STATUS_ERROR = 2,
    FLAGS_SAMPLED = 0x101, /* sampled, and it is known whether the parent is remote, */
    FLAGS_REMOTE = 0x200,  /* which a call's parent always is */
};

struct tracing {
    struct grpc_tracer tracer;
    struct exporter *exporter;
    pthread_mutex_t lock; /* guards `prng`: calls may be on several loops */
    struct prng prng;
    uint64_t per_million;
};

/* A sampled call; allocated in its arena. */
struct span {
    struct tracing *tracing;
    struct grpc_call *call;
    uint8_t trace_id[TRACE_ID_BYTES], id[SPAN_ID_BYTES], parent[SPAN_ID_BYTES], inner_id[SPAN_ID_BYTES];
    ProtobufCBinaryData state; /* the client's tracestate */
    bool has_parent, proposes;
    uint64_t began_ns, inner_began_ns;
    const char *inner; /* the name of the member's operation; NULL: it has no span */
    struct tracing_attributes inner_attributes;
};

static void random_id(struct tracing *t, uint8_t *out, size_t size)
{
    pthread_mutex_lock(&t->lock);
    for (size_t i = 0; i < size; i += sizeof(uint64_t)) {
        uint64_t n = prng_next(&t->prng) | 1; /* never all zeros, which is an invalid ID */
        memcpy(out + i, &n, sizeof n);
    }
    pthread_mutex_unlock(&t->lock);
}

static bool is_sampled(struct tracing *t)
{
    uint64_t drawn;

    if (t->per_million == 0)
        return false;
    pthread_mutex_lock(&t->lock);
    drawn = prng_below(&t->prng, MILLION);
    pthread_mutex_unlock(&t->lock);
    return drawn < t->per_million;
}

/* --- the client's own trace: 00-TRACE-SPAN-FLAGS in hex --------------------------------------- */

static bool read_hex(const uint8_t *text, uint8_t *out, size_t size)
{
    static const char digits[] = "0123456789abcdef";
    bool any = false;

    for (size_t i = 0; i < 2 * size; i++) {
        const char *d = text[i] == 0 ? NULL : strchr(digits, text[i]);
        if (d == NULL)
            return false;
        out[i / 2] = (uint8_t)(out[i / 2] << 4 | (d - digits));
        any = any || text[i] != '0';
    }
    return any || size == 1;
}

static bool read_parent(struct bytes text, struct span *s, bool *sampled)
{
    enum { TRACE_AT = 3, SPAN_AT = 36, FLAGS_AT = 53, LENGTH = 55 };
    uint8_t flags = 0;

    if (text.len != LENGTH || memcmp(text.data, "00-", 3) != 0 || text.data[SPAN_AT - 1] != '-' ||
        text.data[FLAGS_AT - 1] != '-' || !read_hex(text.data + TRACE_AT, s->trace_id, TRACE_ID_BYTES) ||
        !read_hex(text.data + SPAN_AT, s->parent, SPAN_ID_BYTES) || !read_hex(text.data + FLAGS_AT, &flags, 1))
        return false;
    *sampled = (flags & 1) != 0;
    return true;
}

/* --- a call ----------------------------------------------------------------------------------- */

static void *begin(void *ctx, struct grpc_call *call)
{
    struct tracing *t = ctx;
    struct span *s, first = {.tracing = t, .call = call};
    struct bytes state;
    bool sampled = false;

    first.has_parent = read_parent(grpc_call_metadata(call, "traceparent"), &first, &sampled);
    if (first.has_parent ? !sampled : !is_sampled(t))
        return NULL;
    state = grpc_call_metadata(call, "tracestate");
    if (!first.has_parent)
        random_id(t, first.trace_id, sizeof first.trace_id);
    else if (state.len <= TRACING_TEXT_BYTES_MAX) /* a truncated one would be wrong */
        first.state = tracing_utf8(grpc_call_arena(call), state);
    random_id(t, first.id, sizeof first.id);
    first.began_ns = clock_unix_ns();
    s = arena_alloc(grpc_call_arena(call), sizeof *s);
    *s = first;
    return s;
}

static void message(void *span, struct grpc_call *call, struct bytes message)
{
    struct span *s = span;

    if (s->inner_began_ns != 0)
        return; /* only a stream's first message is described */
    s->inner_began_ns = clock_unix_ns();
    random_id(s->tracing, s->inner_id, sizeof s->inner_id);
    s->inner =
        tracing_request(grpc_call_method(call), grpc_call_arena(call), message, &s->inner_attributes, &s->proposes);
}

static ProtobufCBinaryData id_bytes(const uint8_t *id, size_t size)
{
    return (ProtobufCBinaryData){size, (uint8_t *)(uintptr_t)id};
}

static Otlp__Span describe(const struct span *s, const uint8_t *id, const char *name, uint64_t began_ns,
                           uint64_t ended_ns, struct tracing_attributes *a)
{
    Otlp__Span out = OTLP__SPAN__INIT;

    out.trace_id = id_bytes(s->trace_id, sizeof s->trace_id);
    out.span_id = id_bytes(id, SPAN_ID_BYTES);
    out.trace_state = s->state;
    out.name = (char *)(uintptr_t)name;
    out.start_time_unix_nano = began_ns;
    out.end_time_unix_nano = ended_ns;
    out.attributes = a->list;
    out.n_attributes = a->count;
    out.flags = FLAGS_SAMPLED;
    return out;
}

/* A write counts as waiting for Raft from its arrival until its response. Writes with other codes were rejected before
 * they were proposed. */
static void add_inner(struct span *s, uint64_t ended_ns, enum grpc_code code)
{
    static char *const names[] = {(char *)"Send raft proposal", (char *)"Receive raft result"};
    const uint64_t times[] = {s->inner_began_ns, ended_ns};
    bool logged = s->proposes && (code == GRPC_OK || code == GRPC_NOT_FOUND);
    Otlp__Event events[ARRAY_LEN(names)], *list[ARRAY_LEN(names)];
    Otlp__Span out = describe(s, s->inner_id, s->inner, s->inner_began_ns, ended_ns, &s->inner_attributes);

    out.kind = KIND_INTERNAL;
    out.parent_span_id = id_bytes(s->id, sizeof s->id);
    for (size_t i = 0; i < ARRAY_LEN(events) && logged; i++) {
        otlp__event__init(&events[i]);
        events[i].name = names[i];
        events[i].time_unix_nano = times[i];
        list[out.n_events++] = &events[i];
    }
    out.events = list;
    exporter_add(s->tracing->exporter, &out);
}

static void add_address(struct tracing_attributes *a, struct arena *arena, int fd)
{
    struct sockaddr_storage storage = {0};
    const struct sockaddr_in *in = (const struct sockaddr_in *)(const void *)&storage;
    const struct sockaddr_in6 *in6 = (const struct sockaddr_in6 *)(const void *)&storage;
    socklen_t len = sizeof storage;
    char host[INET6_ADDRSTRLEN];
    bool old;

    if (fd < 0 || getsockname(fd, (struct sockaddr *)&storage, &len) != 0 ||
        (storage.ss_family != AF_INET && storage.ss_family != AF_INET6))
        return;
    old = storage.ss_family == AF_INET6 && IN6_IS_ADDR_V4MAPPED(&in6->sin6_addr);
    if (storage.ss_family == AF_INET)
        inet_ntop(AF_INET, &in->sin_addr, host, sizeof host);
    else
        inet_ntop(old ? AF_INET : AF_INET6, in6->sin6_addr.s6_addr + (old ? 12 : 0), host, sizeof host);
    tracing_text(a, arena, "server.address", bytes_str(host));
    tracing_number(a, "server.port", ntohs(storage.ss_family == AF_INET ? in->sin_port : in6->sin6_port));
}

static const char *const code_names[GRPC_CODE_COUNT] = {
    "OK",        "CANCELLED",       "UNKNOWN",           "INVALID_ARGUMENT",   "DEADLINE_EXCEEDED",
    "NOT_FOUND", "ALREADY_EXISTS",  "PERMISSION_DENIED", "RESOURCE_EXHAUSTED", "FAILED_PRECONDITION",
    "ABORTED",   "OUT_OF_RANGE",    "UNIMPLEMENTED",     "INTERNAL",           "UNAVAILABLE",
    "DATA_LOSS", "UNAUTHENTICATED",
};

/* By OpenTelemetry's conventions the other codes are client errors. */
static bool is_server_error(enum grpc_code code)
{
    return code == GRPC_UNKNOWN || code == GRPC_DEADLINE_EXCEEDED || code == GRPC_UNIMPLEMENTED ||
           code == GRPC_INTERNAL || code == GRPC_UNAVAILABLE || code == GRPC_DATA_LOSS;
}

static void end(void *span, enum grpc_code code, const char *text)
{
    struct span *s = span;
    struct arena *arena = grpc_call_arena(s->call);
    const struct grpc_method *m = grpc_call_method(s->call);
    struct tracing_attributes a = {0};
    Otlp__Status status = OTLP__STATUS__INIT;
    uint64_t now_ns = clock_unix_ns();
    char name[128];
    Otlp__Span out;

    if (s->inner != NULL)
        add_inner(s, now_ns, code);
    snprintf(name, sizeof name, "%s/%s", m->service, m->name);
    tracing_text(&a, arena, "rpc.method", bytes_str(name));
    tracing_text(&a, arena, "rpc.system.name", BYTES_LIT("grpc"));
    add_address(&a, arena, grpc_call_fd(s->call));
    tracing_text(&a, arena, "rpc.response.status_code", bytes_str(code_names[code]));
    out = describe(s, s->id, name, s->began_ns, now_ns, &a);
    out.kind = KIND_SERVER;
    out.flags |= FLAGS_REMOTE;
    if (s->has_parent)
        out.parent_span_id = id_bytes(s->parent, sizeof s->parent);
    if (is_server_error(code)) {
        status.code = STATUS_ERROR;
        status.message = (char *)(uintptr_t)text;
        out.status = &status;
    }
    exporter_add(s->tracing->exporter, &out);
}

/* --- open and close --------------------------------------------------------------------------- */

struct tracing *tracing_open(const struct config *c, struct logger *logger)
{
    struct tracing *t;
    uint64_t seed = clock_unix_ns();

    if (!c->enable_distributed_tracing)
        return NULL;
    t = mem_zalloc(sizeof *t);
    if (getrandom(&seed, sizeof seed, 0) < 0)
        seed ^= (uintptr_t)t; /* predictable IDs do no harm */
    pthread_mutex_init(&t->lock, NULL);
    prng_init(&t->prng, seed);
    t->tracer = (struct grpc_tracer){t, begin, message, end};
    t->per_million = (uint64_t)c->distributed_tracing_sampling_rate;
    t->exporter = exporter_new(c, logger);
    log_info(logger, "distributed tracing setup enabled", F_STR("address", c->distributed_tracing_address));
    return t;
}

const struct grpc_tracer *tracing_tracer(const struct tracing *t)
{
    return t == NULL ? NULL : &t->tracer;
}

struct tracing_stats tracing_stats(struct tracing *t)
{
    return t == NULL ? (struct tracing_stats){0} : exporter_stats(t->exporter);
}

void tracing_close(struct tracing *t)
{
    if (t == NULL)
        return;
    exporter_free(t->exporter);
    pthread_mutex_destroy(&t->lock);
    mem_free(t);
}
