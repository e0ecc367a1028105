/* The listeners for clients: opening them, and when they serve. */
#include "server/run/server_private.h"

#include "base/min.h"
#include "base/url.h"
#include "server/dashboard/slow_calls.h"
#include "server/drivers/http/server_http.h"
#include "server/drivers/io_loops.h"
#include "server/net/grpc/embedded_calls.h"
#include "server/rpc/request_log.h"
#include "server/rpc/rpc.h"
#include "server/tracing/tracing.h"

static void report_slow_call(void *ctx, const struct grpc_slow_call *call)
{
    const struct server *s = ctx;
    const struct request_part key = request_log_key(call->method, call->head);

    request_log_slow(s->logger, call);
    if (s->slow != NULL)
        slow_calls_note(s->slow, call, key.bytes, key.is_cut);
}

struct grpc_options server_grpc_options(struct server *s)
{
    const struct config *c = s->config;
    struct grpc_options o = {
        .ctx = s->rpc,
        .receive_bytes_max = clamp_size(c->max_request_bytes + 512 * 1024),
        .concurrent_streams_max = c->max_concurrent_streams,
        .keepalive_min_ms = (uint64_t)c->grpc_keepalive_min_time / 1000000,
        .keepalive_interval_ms = (uint64_t)c->grpc_keepalive_interval / 1000000,
        .keepalive_timeout_ms = (uint64_t)c->grpc_keepalive_timeout / 1000000,
        .slow_unary_ns = c->warning_unary_request_duration < 0 ? 1 : (uint64_t)c->warning_unary_request_duration,
        .histograms = strcmp(c->metrics, "extensive") == 0,
        .slow = report_slow_call,
        .slow_ctx = s,
        .ended = request_log_ended,
        .keeps_requests = s->audit != NULL,
        .tracer = tracing_tracer(s->tracing),
    };

    o.methods = rpc_methods(&o.method_count);
    return o;
}

err_t server_open_listener(struct server *s, struct server_port port, const int *socket, char *report, size_t size)
{
    struct listener_options o = server_port_options(&port, socket, s->config, s->o.tls);
    struct served *served = &s->served[s->served_count];
    err_t err;

    o.grpc = server_grpc_options(s);
    o.grpc.trusted = port.trusted;
    o.http = port.use == PORT_METRICS ? server_http_metrics(s->http, port.url) : server_http_client(s->http);
    err = listener_open(s->runtime, &o, report, size, &served->listener);
    if (err == OK && port.use != PORT_METRICS && s->node == NULL) /* later the I/O loops already run */
        err = io_loops_listen(s->loops, served->listener, &o, report, size);
    served->port = port;
    s->served_count += err == OK;
    return err;
}

static const char *serving_text(const struct server_port *port, bool secure)
{
    if (secure)
        return "serving client traffic securely";
    return port->own_user_only || url_is_unix(port->url)
               ? "serving client traffic on a local socket"
               : "serving client traffic insecurely; this is strongly discouraged!";
}

static void log_serving(const struct server *s, const struct server_port *port, bool secure)
{
    log_info(s->logger, serving_text(port, secure),
             F_STR("traffic", port->use == PORT_GRPC   ? "grpc"
                              : port->use == PORT_HTTP ? "http"
                                                       : "grpc+http"),
             F_STR("address", strstr(port->url, "://") + 3));
}

static void serve(const struct server *s, const struct served *served)
{
    listener_serve(served->listener);
    log_serving(s, &served->port, url_is_secure(served->port.url));
    if (served->port.also_secure)
        log_serving(s, &served->port, true);
}

/* While --auto-join or a full disk keeps the member from being ready. */
void server_serve_probes(void *ctx)
{
    struct server *s = ctx;

    for (size_t i = 0; i < s->served_count && !s->serving && !server_is_stopping(s); i++)
        if (s->served[i].port.use != PORT_METRICS)
            listener_serve_probes(s->served[i].listener,
                                  server_http_probes(s->http, s->served[i].port.use != PORT_GRPC));
}

/* A member that starts without space cannot store the entries that it has missed, and so does not become ready. */
void server_send_clients_away(struct server *s)
{
    if (!s->serving && s->end.needs_others && stage_disk(s->store.booted.stage).level == DISK_BLOCKED)
        server_serve_probes(s);
    client_accounts_send_away(s->accounts, node_sends_clients_away(s->node));
}

static void adopt_socket(struct runtime_task *t)
{
    struct server *s = LIST_ENTRY(t, struct server, adopt);
    const struct server_port port = {.url = s->adopted.url,
                                     .use = PORT_GRPC_AND_HTTP,
                                     .trusted = s->adopted.trusted,
                                     .own_user_only = !s->adopted.trusted};
    char report[256];
    err_t err = OK;

    if (!server_is_stopping(s)) {
        err = server_open_listener(s, port, &s->adopted.fd, report, sizeof report);
        if (err == OK && s->serving)
            serve(s, &s->served[s->served_count - 1]);
    }
    if (err_passes(err) && !s->serving) { /* the host passes the socket to the next run */
        server_end_in_shortage(s, err, report);
        err = OK;
    }
    s->adopted.done(s->adopted.ctx, err == OK ? NULL : report);
}

void server_adopt_socket(struct server *s, const struct server_socket *socket)
{
    s->adopted = *socket;
    s->adopt.run = adopt_socket;
    runtime_post(s->runtime, &s->adopt);
}

void server_serve_clients(struct server *s)
{
    s->serving = true;
    s->end.has_served = true;
    dropped_locks_delete_keys(s->rpc);
    for (size_t i = 0; i < s->served_count; i++)
        if (s->served[i].port.use != PORT_METRICS)
            log_info0(s->logger, "ready to serve client requests");
    for (size_t i = 0; i < s->served_count; i++)
        if (s->served[i].port.use != PORT_METRICS)
            serve(s, &s->served[i]);
    if (s->o.host.embedded != NULL) {
        s->ready_index = kv_view_applied_index(node_view(s->node));
        embedded_calls_open(s->o.host.embedded);
    }
    if (s->o.host.ready != NULL)
        s->o.host.ready(s->o.host.ctx);
    server_begin_preparing(s);
}

/* Nobody verifies the certificate of --auto-tls. */
static bool all_clients_verify(const struct server *s)
{
    for (size_t i = 0; i < s->served_count; i++) {
        const struct server_port *port = &s->served[i].port;

        if (port->use != PORT_METRICS && !port->trusted && (port->also_secure || strstr(port->url, "s://") == NULL))
            return false;
    }
    return !s->config->auto_tls;
}

const char *server_refuses_clients(void *ctx)
{
    const struct server *s = ctx;

    if (memory_is_over(&s->clients))
        return "open calls, watchers and leases have used up their share of --memory-budget";
    for (size_t i = 0; i < s->served_count && !server_is_stopping(s); i++)
        if (listener_refuses(s->served[i].listener))
            return "the connection limit is reached, which follows from --memory-budget and the open file limit";
    if (server_http_certificate_has_expired(s->http) && all_clients_verify(s))
        return "the server certificate (--cert-file) has expired; renew it";
    return NULL;
}
