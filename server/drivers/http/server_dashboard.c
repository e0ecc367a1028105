#include "server/drivers/http/server_dashboard.h"

#include <stdio.h>

#include "base/mem.h"
#include "base/url.h"
#include "base/version.h"
#include "server/dashboard/page.h"
#include "server/drivers/health/kept_survey.h"
#include "server/drivers/health/self_check.h"
#include "server/json_gateway/gateway.h"
#include "server/metrics/process_stats.h"
#include "server/net/listen_socket.h"
#include "server/node/health/node_proofs.h"

enum {
    VIEWED_MS = 30000,     /* after the last request for the state */
    WARM_UP_MS_MAX = 4000, /* a link's proof has failed by then */
    WARM_UP_POLL_MS = 50,
    KEPT_AGE_MS = 30000, /* for dashboards, which poll often */
};

struct reader { /* in its request's arena */
    struct http_request *request;
    struct server_dashboard *d;
    struct member_facts facts;
    struct rpc_server *rpc;
    struct runtime_timer *timer;
};

struct server_dashboard {
    struct server_dashboard_options o;
    struct gateway *gateway; /* NULL: the pages are off */
    uint64_t started_ms;
    uint64_t viewed_until_ms, warm_ms; /* before the second, the reports may still be on their way */
    struct hour hour, cluster_hour;
    struct dashboard_cluster cluster;
    struct self_check self_check;
    struct kept_survey kept;
};

struct server_dashboard *server_dashboard_new(const struct server_dashboard_options *o)
{
    struct server_dashboard *d = mem_zalloc(sizeof *d);

    d->o = *o;
    d->started_ms = runtime_now_ms(o->runtime);
    dashboard_cluster_init(&d->cluster);
    if (!o->config->enable_dashboard)
        return d;
    d->gateway =
        gateway_new(&(struct gateway_options){.runtime = o->runtime, .grpc = o->grpc, .passes_certificate = true});
    return d;
}

void server_dashboard_free(struct server_dashboard *d)
{
    if (d == NULL)
        return;
    gateway_free(d->gateway);
    dashboard_cluster_deinit(&d->cluster);
    mem_free(d);
}

/* --- the last hour ---------------------------------------------------------------------------- */

static void sample_load(struct server_dashboard *d, const struct member_facts *f)
{
    static const enum request_op writes[] = {REQUEST_OP_PUT, REQUEST_OP_DELETE_RANGE, REQUEST_OP_TXN};
    uint64_t now_ms = runtime_now_ms(d->o.runtime);
    const struct node_times *times = node_times(f->node);
    struct hour_counts now = {.db_bytes = kv_view_db_bytes(node_view(f->node))};
    struct watch_hub_stats hub;
    struct node_stats s;

    node_stats(f->node, &s);
    watch_hub_stats(node_watch_hub(f->node), &hub);
    now.counters[HOUR_WRITES] = s.puts + s.deletes;
    now.counters[HOUR_READS] = s.ranges;
    now.counters[HOUR_EVENTS] = hub.events_sent;
    for (size_t i = 0; i < ARRAY_LEN(writes); i++)
        hour_add(&now.times[HOUR_WRITE], &times->requests.seconds[writes[i]][true]);
    hour_add(&now.times[HOUR_READ], &times->range_seconds[true]);
    hour_add(&now.times[HOUR_SYNC], &stage_stats(f->store->booted.stage)->fsync_seconds);
    hour_note(&d->hour, now_ms, &now);
}

static struct member_facts complete(const struct server_dashboard *d, const struct member_facts *facts)
{
    struct member_facts f = *facts;

    f.started_ms = d->started_ms;
    f.hour = &d->hour;
    f.kept = &d->kept;
    return f;
}

static void poll_reports(struct server_dashboard *d, const struct member_facts *f)
{
    node_keep_proofs_fresh(f->node);
    runtime_wake(d->o.runtime);
    kept_survey_refresh(&d->kept, d->o.runtime, f->store->dir, KEPT_AGE_MS);
    dashboard_cluster_poll(&d->cluster, f, DASHBOARD_REPORTS);
}

void server_dashboard_sample(struct server_dashboard *d, const struct member_facts *facts)
{
    const struct member_facts f = complete(d, facts);
    const bool is_due = hour_is_due(&d->hour, runtime_now_ms(d->o.runtime));

    if (is_due)
        sample_load(d, &f);
    if (!d->o.config->enable_dashboard)
        return;
    if (is_due && d->hour.count > 0) {
        const struct hour_sample load = dashboard_cluster_load(&d->cluster, &f);

        hour_push(&d->cluster_hour, &load);
    }
    if (runtime_now_ms(d->o.runtime) < d->viewed_until_ms)
        poll_reports(d, &f);
    else if (is_due)
        dashboard_cluster_poll(&d->cluster, &f, DASHBOARD_LOADS);
}

void server_dashboard_check(struct server_dashboard *d, const struct member_facts *facts, struct logger *logger,
                            struct buf *problems)
{
    const struct member_facts f = complete(d, facts);

    self_check_run(&d->self_check, &f, logger, problems);
}

void server_dashboard_load(const struct server_dashboard *d, struct buf *out)
{
    struct report report;

    report_init(&report);
    snprintf(report.version, sizeof report.version, "%s", ORLOP_VERSION);
    report.has_sample = hour_newest(&d->hour, &report.sample);
    report_encode(&report, out);
}

/* One with TLS is preferred, because it shows the keys. "": there is none. */
static const char *url_of_dashboard(const struct config *c)
{
    const char *found = "";

    for (size_t i = 0; i < c->listen_metrics_urls.count && !url_is_secure(found); i++)
        if (!url_is_unix(c->listen_metrics_urls.items[i]) && server_dashboard_is_at(c, c->listen_metrics_urls.items[i]))
            found = c->listen_metrics_urls.items[i];
    return found;
}

void server_dashboard_report(struct server_dashboard *d, const struct member_facts *facts, bool for_client,
                             struct buf *out)
{
    const struct member_facts f = complete(d, facts);
    struct process_stats process;
    struct report report;

    member_report(&f, &report);
    kept_survey_refresh(&d->kept, d->o.runtime, f.store->dir, for_client ? 0 : KEPT_AGE_MS);
    node_keep_proofs_fresh(f.node);
    runtime_wake(d->o.runtime);
    if (for_client) {
        node_prove_again(f.node);
        process_stats_read(&process);
        report.open_files = (int64_t)process.fd_count;
        report.open_files_max = (int64_t)process.fd_limit;
        snprintf(report.dashboard_url, sizeof report.dashboard_url, "%s", url_of_dashboard(f.config));
        report.advertises_foreign_address = false;
        for (size_t i = 0; i < f.config->advertise_client_urls.count; i++)
            report.advertises_foreign_address |= listen_socket_is_foreign(f.config->advertise_client_urls.items[i]);
    }
    report_encode(&report, out);
}

/* --- access control --------------------------------------------------------------------------- */

static void refuse(struct http_request *r, int status, const char *why)
{
    http_reply(r, status, "text/plain; charset=utf-8", "X-Content-Type-Options: nosniff\r\n", bytes_str(why));
}

static bool all_secure(const struct config_list *urls)
{
    for (size_t i = 0; i < urls->count; i++)
        if (!url_is_secure(urls->items[i]) && !url_is_unix(urls->items[i]))
            return false;
    return true;
}

static bool needs_tls(const struct config *c)
{
    for (size_t i = 0; i < c->listen_metrics_urls.count; i++)
        if (url_is_secure(c->listen_metrics_urls.items[i]))
            return *c->managed_dir != '\0';
    return false;
}

bool server_dashboard_is_at(const struct config *c, const char *url)
{
    return c->enable_dashboard && (url_is_secure(url) || url_is_unix(url) || !needs_tls(c));
}

bool server_dashboard_shows_keys(const struct config *c)
{
    return all_secure(&c->listen_metrics_urls) || needs_tls(c) || (!c->client_cert_auth && *c->trusted_ca_file == '\0');
}

/* --- pages ------------------------------------------------------------------------------------ */

static void state_page(const struct server_dashboard *d, const struct member_facts *facts, struct rpc_server *rpc,
                       struct http_request *r)
{
    const struct dashboard_sources page = {.cluster = &d->cluster,
                                           .cluster_hour = &d->cluster_hour,
                                           .slow = d->o.slow,
                                           .shows_keys = server_dashboard_shows_keys(d->o.config)};
    const struct auth_user *user;
    struct buf body = {0};
    const enum status status = rpc_http_user(rpc, r, &user);

    if (status != STATUS_OK) { /* the token has just expired */
        refuse(r, 401, status_text(status));
        return;
    }
    dashboard_state(facts, &page, user, &body);
    http_reply(r, 200, "application/json", "Cache-Control: no-store\r\n", buf_bytes(&body));
    buf_deinit(&body);
}

static bool awaits_reports(const struct server_dashboard *d, const struct member_facts *f)
{
    return runtime_now_ms(d->o.runtime) < d->warm_ms && !dashboard_cluster_is_complete(&d->cluster, f);
}

static void reader_gone(struct http_request *r)
{
    runtime_timer_free(((struct reader *)r->handler_state)->timer);
}

static void serve_reader(void *ctx)
{
    const struct reader *reader = ctx;
    struct server_dashboard *d = reader->d;

    if (awaits_reports(d, &reader->facts)) {
        poll_reports(d, &reader->facts);
        runtime_timer_set(reader->timer, runtime_now_ms(d->o.runtime) + WARM_UP_POLL_MS);
        return;
    }
    d->warm_ms = 0;
    runtime_timer_free(reader->timer);
    reader->request->gone = NULL;
    state_page(d, &reader->facts, reader->rpc, reader->request);
}

static void add_reader(struct server_dashboard *d, const struct member_facts *facts, struct rpc_server *rpc,
                       struct http_request *r)
{
    const uint64_t now_ms = runtime_now_ms(d->o.runtime);
    struct reader *reader = arena_alloc(r->arena, sizeof *reader);

    if (now_ms >= d->viewed_until_ms)
        d->warm_ms = now_ms + WARM_UP_MS_MAX;
    d->viewed_until_ms = now_ms + VIEWED_MS;
    *reader = (struct reader){r, d, complete(d, facts), rpc, runtime_timer_new(d->o.runtime, serve_reader, reader)};
    r->handler_state = reader;
    r->gone = reader_gone;
    serve_reader(reader);
}

static void key_page(const struct server_dashboard *d, struct http_request *r)
{
    if (server_dashboard_shows_keys(d->o.config))
        gateway_handle(d->gateway, r);
    else
        refuse(r, 403, "keys are hidden because clients need a certificate: use https in every --listen-metrics-urls");
}

bool server_dashboard_page(struct server_dashboard *d, const struct member_facts *facts, struct rpc_server *rpc,
                           enum route_id route, struct http_request *r)
{
    if (route == ROUTE_DASHBOARD_STATE)
        add_reader(d, facts, rpc, r);
    else if (route == ROUTE_DASHBOARD_RANGE)
        key_page(d, r);
    else if (route == ROUTE_DASHBOARD_LOGIN)
        gateway_handle(d->gateway, r);
    else
        return dashboard_page(r);
    return true;
}
