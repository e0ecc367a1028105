#include "server/pages/endpoints.h"

#include <assert.h>
#include <stdio.h>
#include <sys/resource.h>

#include "base/err.h"
#include "base/json/write.h"
#include "base/known_texts.h"
#include "base/mem.h"
#include "base/version.h"
#include "server/config/redact.h"

struct endpoints {
    struct endpoint_options options;
    struct metric_series *health_success, *health_failures;
};

static const char text_plain[] = "text/plain; charset=utf-8";
static const char nosniff[] = "X-Content-Type-Options: nosniff\r\n";

static bool path_is(const struct http_request *r, const char *path)
{
    return bytes_eq(r->path, bytes_str(path));
}

/* What Go's http.Error writes. */
static void reply_error(struct http_request *r, int status, const char *headers, struct bytes body)
{
    char all[128];

    snprintf(all, sizeof all, "%s%s", headers, nosniff);
    http_reply(r, status, text_plain, all, body);
}

static void reply_not_found(struct http_request *r)
{
    reply_error(r, 404, "", BYTES_LIT("404 page not found\n"));
}

static void reply_wrong_method(struct http_request *r, const char *allowed)
{
    char header[32];

    snprintf(header, sizeof header, "Allow: %s\r\n", allowed);
    reply_error(r, 405, header, BYTES_LIT("Method Not Allowed\n"));
}

/* --- /version, /metrics, /debug/vars --- */

static void version_page(struct endpoints *e, struct http_request *r)
{
    const struct endpoint_facts *f = &e->options.facts;
    const char *cluster = f->cluster_version(f->ctx), *storage = f->storage_version(f->ctx);
    struct buf body = {0};

    json_begin_object(&body, NULL);
    json_write_text(&body, "etcdserver", ETCD_VERSION);
    json_write_text(&body, "etcdcluster", cluster == NULL ? "not_decided" : cluster);
    json_write_text(&body, "storage", storage == NULL ? "unknown" : storage);
    json_end_object(&body);
    http_reply(r, 200, "application/json", "", buf_bytes(&body));
    buf_deinit(&body);
}

static void metrics_page(struct endpoints *e, struct http_request *r, bool client)
{
    struct buf body = {0};

    e->options.facts.metrics(e->options.facts.ctx, client, &body);
    http_reply(r, 200, "text/plain; version=0.0.4; charset=utf-8; escaping=underscores", "", buf_bytes(&body));
    buf_deinit(&body);
}

/* /proc/self/cmdline holds the arguments, each terminated by NUL. */
static void append_command_line(struct buf *b)
{
    char text[16384];
    struct arena arena = {0};
    const char **arguments, *const *shown;
    size_t len = 0, count = 0;
    FILE *f = fopen("/proc/self/cmdline", "re");

    if (f == NULL)
        return;
    len = fread(text, 1, sizeof text - 1, f);
    fclose(f);
    text[len] = '\0';
    arguments = arena_alloc(&arena, (len + 1) * sizeof *arguments);
    for (const char *p = text; p < text + len; p += strlen(p) + 1)
        arguments[count++] = p;
    shown = redact_arguments(&arena, arguments, count);
    for (size_t i = 0; i < count; i++)
        json_write_text(b, NULL, shown[i]);
    arena_deinit(&arena);
}

static void vars_page(struct endpoints *e, struct http_request *r)
{
    struct rlimit files = {0};
    struct buf body = {0};

    getrlimit(RLIMIT_NOFILE, &files);
    /* The line breaks and spaces are those of Go's expvar page. */
    buf_append_str(&body, "{\n\"cmdline\": [");
    append_command_line(&body);
    buf_printf(&body, "],\n\"file_descriptor_limit\": %lu,\n\"raft.status\": ", (unsigned long)files.rlim_cur);
    e->options.facts.raft_status(e->options.facts.ctx, &body);
    buf_append_str(&body, "\n}\n");
    http_reply(r, 200, "application/json; charset=utf-8", "", buf_bytes(&body));
    buf_deinit(&body);
}

/* --- pages that need a read --- */

enum check {
    CHECK_DATA_CORRUPTION,
    CHECK_SERIALIZABLE_READ,
    CHECK_LINEARIZABLE_READ,
    CHECK_NON_LEARNER,
    CHECK_PEERS,
    CHECK_COUNT
};

static const char *const check_names[CHECK_COUNT] = {"data_corruption", "serializable_read", "linearizable_read",
                                                     "non_learner", "peers"};
static const bool livez_checks[CHECK_COUNT] = {[CHECK_SERIALIZABLE_READ] = true};
static const bool readyz_checks[CHECK_COUNT] = {true, true, true, true};

struct endpoint_read {
    struct probe *probe;
    enum check check;
};

/* One request to /health, /livez or /readyz from its arrival to its answer. */
struct probe {
    struct endpoints *endpoints;
    struct http_request *request; /* NULL: the client went away */
    const char *type;             /* "livez", "readyz"; NULL: /health */
    bool verbose;
    struct {
        bool asked, failed;
        char error[160]; /* of a failure */
    } checks[CHECK_COUNT];
    struct endpoint_read reads[CHECK_COUNT];
    size_t pending; /* reads under way, and one more while they are being started */
};

static void reply_health(struct endpoints *e, struct http_request *r, const char *reason)
{
    const bool healthy = *reason == '\0';
    struct buf body = {0};

    json_begin_object(&body, NULL);
    json_write_text(&body, "health", healthy ? "true" : "false");
    json_write_text(&body, "reason", reason);
    json_end_object(&body);
    metric_add(healthy ? e->health_success : e->health_failures, 1);
    if (healthy) {
        http_reply(r, 200, text_plain, "", buf_bytes(&body));
    } else {
        buf_append_byte(&body, '\n');
        reply_error(r, 503, "", buf_bytes(&body));
    }
    buf_deinit(&body);
}

static void count_check(struct probe *p, enum check check)
{
    struct metrics *m = p->endpoints->options.metrics;
    char labels[128];

    snprintf(labels, sizeof labels, "name=\"%s\",type=\"%s\"", check_names[check], p->type);
    metrics_set(m, METRIC_HEALTHCHECK, labels, !p->checks[check].failed);
    snprintf(labels, sizeof labels, "name=\"%s\",status=\"%s\",type=\"%s\"", check_names[check],
             p->checks[check].failed ? "error" : "success", p->type);
    metric_add(metrics_series(m, METRIC_HEALTHCHECKS, labels), 1);
}

static void reply_checks(struct probe *p)
{
    struct buf body = {0};
    bool failed = false;

    for (enum check i = 0; i < CHECK_COUNT; i++) {
        if (!p->checks[i].asked)
            continue;
        count_check(p, i);
        failed |= p->checks[i].failed;
        if (p->checks[i].failed)
            buf_printf(&body, "[-]%s failed: %s\n", check_names[i], p->checks[i].error);
        else
            buf_printf(&body, "[+]%s ok\n", check_names[i]);
    }
    if (failed) {
        buf_append_str(&body, "\n");
    } else {
        if (!p->verbose)
            buf_clear(&body);
        buf_append_str(&body, "ok\n");
    }
    reply_error(p->request, failed ? 503 : 200, "", buf_bytes(&body));
    buf_deinit(&body);
}

static void answer(struct probe *p)
{
    char reason[192] = "";

    p->request->gone = NULL;
    if (p->type != NULL) {
        reply_checks(p);
        return;
    }
    for (enum check i = 0; i < CHECK_COUNT; i++)
        if (p->checks[i].asked && p->checks[i].failed)
            snprintf(reason, sizeof reason, "RANGE ERROR:%s", p->checks[i].error);
    reply_health(p->endpoints, p->request, reason);
}

static void release(struct probe *p)
{
    assert(p->pending > 0);
    if (--p->pending > 0)
        return;
    if (p->request != NULL)
        answer(p);
    mem_free(p);
}

void endpoint_read_done(struct endpoint_read *r, const char *error)
{
    struct probe *p = r->probe;

    p->checks[r->check].failed = error != NULL;
    if (error != NULL)
        snprintf(p->checks[r->check].error, sizeof p->checks[r->check].error, "%s", error);
    release(p);
}

static void client_gone(struct http_request *r)
{
    struct probe *p = r->handler_state;

    p->request = NULL; /* the pending reads still complete */
}

static void fail(struct probe *p, enum check check, const char *text)
{
    p->checks[check].failed = true;
    snprintf(p->checks[check].error, sizeof p->checks[check].error, "%s", text);
}

static void check_peers(struct probe *p)
{
    const struct endpoint_facts *f = &p->endpoints->options.facts;
    const char *peer = f->awaited_peer(f->ctx);
    char text[sizeof p->checks[0].error];

    if (peer == NULL)
        return;
    snprintf(text, sizeof text, "not yet connected with %s", peer);
    fail(p, CHECK_PEERS, text);
}

static void start_check(struct probe *p, enum check check)
{
    const struct endpoint_facts *f = &p->endpoints->options.facts;

    switch (check) {
    case CHECK_DATA_CORRUPTION:
        if (f->alarms(f->ctx) & ENDPOINT_ALARM_CORRUPT)
            fail(p, check, "alarm activated: CORRUPT");
        break;
    case CHECK_NON_LEARNER:
        if (f->is_learner(f->ctx))
            fail(p, check, "not supported for learner");
        break;
    case CHECK_PEERS:
        check_peers(p);
        break;
    case CHECK_SERIALIZABLE_READ:
    case CHECK_LINEARIZABLE_READ:
        p->reads[check] = (struct endpoint_read){p, check};
        p->pending++;
        f->read(f->ctx, check == CHECK_SERIALIZABLE_READ, &p->reads[check]);
        break;
    case CHECK_COUNT:
        break;
    }
}

static void start_probe(struct endpoints *e, struct http_request *r, const char *type, const bool checks[CHECK_COUNT],
                        bool verbose)
{
    struct probe *p = mem_zalloc(sizeof *p);

    p->endpoints = e;
    p->request = r;
    p->type = type;
    p->verbose = verbose;
    p->pending = 1;
    r->handler_state = p;
    r->gone = client_gone;
    for (enum check i = 0; i < CHECK_COUNT; i++)
        p->checks[i].asked = checks[i];
    for (enum check i = 0; i < CHECK_COUNT; i++)
        if (p->checks[i].asked)
            start_check(p, i);
    release(p);
}

static bool is_excluded(struct http_request *r, const char *name)
{
    struct bytes query = r->query;

    for (bool found = true; found;) {
        const struct bytes value = http_query_next(r->arena, &query, "exclude", &found);

        if (found && bytes_eq(value, bytes_str(name)))
            return true;
    }
    return false;
}

/* It must not fail for what a restart would not cure. */
static bool is_liveness_probe(struct http_request *r)
{
    bool found;

    return bytes_eq(http_query_value(r, "serializable", &found), BYTES_LIT("true"));
}

static void health_page(struct endpoints *e, struct http_request *r)
{
    const struct endpoint_facts *f = &e->options.facts;
    const bool serializable = is_liveness_probe(r);
    const unsigned alarms = serializable ? 0 : f->alarms(f->ctx);
    const bool checks[CHECK_COUNT] = {[CHECK_SERIALIZABLE_READ] = serializable,
                                      [CHECK_LINEARIZABLE_READ] = !serializable};

    if ((alarms & ENDPOINT_ALARM_NOSPACE) && !is_excluded(r, "NOSPACE"))
        reply_health(e, r, "ALARM NOSPACE");
    else if ((alarms & ENDPOINT_DISK_FULL) && !is_excluded(r, "NOSPACE"))
        reply_health(e, r, "DISK NOSPACE: no space left on the disk of this member");
    else if ((alarms & ENDPOINT_ALARM_CORRUPT) && !is_excluded(r, "CORRUPT"))
        reply_health(e, r, "ALARM CORRUPT");
    else if (alarms & ENDPOINT_ALARM_OTHER)
        reply_health(e, r, "ALARM UNKNOWN");
    else if (!serializable && !f->has_leader(f->ctx))
        reply_health(e, r, "RAFT NO LEADER");
    else
        start_probe(e, r, NULL, checks, false);
}

/* /livez, /livez/CHECK and the same for /readyz. False: no such page. */
static bool checks_page(struct endpoints *e, struct http_request *r, const char *root, const bool known[CHECK_COUNT])
{
    struct bytes rest = bytes_of(r->path.data + strlen(root), r->path.len - strlen(root));
    bool checks[CHECK_COUNT] = {false}, verbose, any = false;

    for (enum check i = 0; i < CHECK_COUNT; i++) {
        if (rest.len == 0)
            checks[i] = known[i] && !is_excluded(r, check_names[i]);
        else
            checks[i] = known[i] && rest.data[0] == '/' &&
                        bytes_eq(bytes_of(rest.data + 1, rest.len - 1), bytes_str(check_names[i]));
        any |= checks[i];
    }
    if (rest.len > 0 && !any)
        return false;
    if (!bytes_eq(r->method, BYTES_LIT("GET"))) {
        reply_wrong_method(r, "GET");
        return true;
    }
    if (path_is(r, "/readyz"))
        http_query_value(r, "peers", &checks[CHECK_PEERS]);
    http_query_value(r, "verbose", &verbose);
    start_probe(e, r, root + 1, checks, verbose);
    return true;
}

/* --- a member that waits --- */

static const char *waits_for(const struct endpoints *e)
{
    const struct endpoint_facts *f = &e->options.facts;

    return f->waits_for == NULL ? NULL : f->waits_for(f->ctx);
}

static void reply_not_ready(struct http_request *r, const char *reason)
{
    struct buf body = {0};

    buf_printf(&body, TEXT_AUTO_JOIN_WAITS "%s\n\n", reason);
    reply_error(r, 503, "", buf_bytes(&body));
    buf_deinit(&body);
}

/* As the JSON gateway reports UNAVAILABLE. */
static void reply_unavailable(struct http_request *r, const char *reason)
{
    struct buf body = {0};

    json_begin_object(&body, NULL);
    json_write_int(&body, "code", 14);
    json_write_text(&body, "message", reason);
    json_end_object(&body);
    http_reply(r, 503, "application/json", "", buf_bytes(&body));
    buf_deinit(&body);
}

static void handle_probe(void *ctx, struct http_request *r)
{
    struct endpoints *e = ctx;
    const char *reason = waits_for(e) != NULL ? waits_for(e) : "the member is starting";

    if (bytes_start_with(r->path, BYTES_LIT("/livez")))
        reply_error(r, 200, "", BYTES_LIT("ok\n"));
    else if (bytes_start_with(r->path, BYTES_LIT("/readyz")))
        reply_not_ready(r, reason);
    else if (path_is(r, "/health"))
        reply_health(e, r, is_liveness_probe(r) ? "" : reason);
    else
        reply_unavailable(r, reason);
}

struct http_options endpoints_probes(struct endpoints *e)
{
    return (struct http_options){.handle = handle_probe, .ctx = e};
}

/* --- which page --- */

/* False: this member has no such page. */
static bool serve(struct endpoints *e, enum route_id route, bool client, struct http_request *r)
{
    const struct endpoint_facts *f = &e->options.facts;

    switch (route) {
    case ROUTE_VERSION:
        version_page(e, r);
        return true;
    case ROUTE_HEALTH:
        health_page(e, r);
        return true;
    case ROUTE_LIVEZ:
        return checks_page(e, r, "/livez", livez_checks);
    case ROUTE_READYZ:
    case ROUTE_READYZ_CHECK:
        if (route == ROUTE_READYZ_CHECK || waits_for(e) == NULL || is_excluded(r, "auto_join"))
            return checks_page(e, r, "/readyz", readyz_checks);
        reply_not_ready(r, waits_for(e));
        return true;
    case ROUTE_METRICS:
    case ROUTE_GRPC_METRICS:
        metrics_page(e, r, client);
        return true;
    case ROUTE_VARS:
    case ROUTE_GRPC_VARS:
        vars_page(e, r);
        return true;
    case ROUTE_REVISION:
        f->revision(f->ctx, r);
        return true;
    case ROUTE_GATEWAY:
    case ROUTE_GATEWAY_BETA:
        if (e->options.gateway != NULL)
            e->options.gateway(e->options.gateway_ctx, r);
        return e->options.gateway != NULL;
    case ROUTE_UNKNOWN:
        return false;
    default:
        return f->own(f->ctx, route, r);
    }
}

static void handle(struct endpoints *e, unsigned ports, struct http_request *r)
{
    const struct endpoint_facts *f = &e->options.facts;
    const struct http_route *route = route_find(ports, r->method, r->path);
    const bool client = !(ports & ON_METRICS);

    if (!route_takes_method(route, r->method))
        reply_wrong_method(r, route->method);
    else if ((ports == ON_GRPC || f->admit(f->ctx, client, route, r)) && !serve(e, route->id, client, r))
        reply_not_found(r);
}

static void handle_metrics(void *ctx, struct http_request *r)
{
    handle(ctx, ON_METRICS, r);
}

static void handle_dashboard(void *ctx, struct http_request *r)
{
    handle(ctx, ON_METRICS | ON_DASHBOARD, r);
}

static void handle_client(void *ctx, struct http_request *r)
{
    handle(ctx, ON_CLIENT, r);
}

static void handle_grpc(void *ctx, struct http_request *r)
{
    handle(ctx, ON_GRPC, r);
}

static void handle_probe_or_metrics(void *ctx, struct http_request *r)
{
    if (path_is(r, "/metrics"))
        handle_client(ctx, r);
    else
        handle_probe(ctx, r);
}

struct http_options endpoints_probes_and_metrics(struct endpoints *e)
{
    return (struct http_options){.handle = handle_probe_or_metrics, .ctx = e};
}

struct http_options endpoints_grpc(struct endpoints *e)
{
    return (struct http_options){.handle = handle_grpc, .ctx = e};
}

struct http_options endpoints_client(struct endpoints *e)
{
    return (struct http_options){.handle = handle_client, .ctx = e};
}

struct http_options endpoints_metrics(struct endpoints *e, bool with_dashboard)
{
    return (struct http_options){.handle = with_dashboard ? handle_dashboard : handle_metrics, .ctx = e};
}

struct endpoints *endpoints_new(const struct endpoint_options *o)
{
    struct endpoints *e = mem_zalloc(sizeof *e);

    e->options = *o;
    e->health_success = metrics_series(o->metrics, METRIC_HEALTH_SUCCESS, "");
    e->health_failures = metrics_series(o->metrics, METRIC_HEALTH_FAILURES, "");
    return e;
}

void endpoints_free(struct endpoints *e)
{
    mem_free(e);
}
