#include "server/server.h"

#include "admin/managed/managed_dir.h"
#include "base/mem.h"
#include "server/auth/jwt.h"
#include "server/dashboard/slow_calls.h"
#include "server/drivers/backup/server_backup.h"
#include "server/drivers/health/rivals.h"
#include "server/drivers/health/server_scrub.h"
#include "server/drivers/http/server_http.h"
#include "server/drivers/io_loops.h"
#include "server/drivers/managed/server_managed.h"
#include "server/drivers/peers/server_auto_join.h"
#include "server/drivers/peers/server_peers.h"
#include "server/drivers/server_check.h"
#include "server/drivers/server_usage.h"
#include "server/log/audit_log.h"
#include "server/metrics/process_stats.h"
#include "server/net/grpc/embedded_calls.h"
#include "server/net/loop/thread_pool.h"
#include "server/rpc/rpc.h"
#include "server/run/server_private.h"
#include "server/tracing/tracing.h"

/* An embedding program brings its own publisher, which outlives restarts of the member. */
static void open_publisher(struct server *s)
{
    publisher_init(&s->own_publisher);
    s->publisher = s->o.host.publisher;
    if (s->publisher == NULL && s->config->io_threads > 1)
        s->publisher = &s->own_publisher;
}

err_t server_open(const struct server_options *o, char *report, size_t report_size, struct server **out)
{
    struct server *s = mem_zalloc(sizeof *s);
    const struct config *c = o->host.config;
    err_t err;

    s->o = *o;
    s->config = c;
    s->logger = o->host.logger;
    s->shared_ca = (struct shared_ca){.config = c, .logger = s->logger};
    s->clients.limit = (int64_t)config_memory(c).clients;
    s->accounts = client_accounts_new();
    s->connections = (struct connection_memory){.guaranteed_bytes = (int64_t)config_memory(c).connections,
                                                .budget_bytes = c->memory_budget_bytes,
                                                .resident_bytes = process_stats_resident_bytes};
    s->certificates = client_certificates_new(s->logger, *c->managed_dir == '\0' ? NULL : managed_renews);
    open_publisher(s);
    /* The loop comes first, because its error names a lack of descriptors, and that of a key file does not. */
    err = server_open_loop(s);
    if (err == OK && strncmp(c->auth_token, "jwt", 3) == 0)
        err = jwt_open(c->auth_token + 3, s->logger, report, report_size, &s->jwt);
    if (err == OK && *c->audit_log != '\0')
        err = audit_log_open(c->audit_log, s->logger, report, report_size, &s->audit);
    if (err == OK)
        err = server_open_services(s, report, report_size);
    if (err == OK)
        *out = s;
    else
        server_close(s);
    return err;
}

err_t server_start(struct server *s, const struct server_store *store, bool reopened)
{
    err_t err;

    s->store = *store;
    /* Before its first flush, the node learns its members only by replaying the WAL. The boot has read them there. */
    s->end = (struct server_end){.has_served = s->o.has_served, .needs_others = store->booted.untrusted};
    runtime_update_time(s->runtime);
    s->started_ms = runtime_now_ms(s->runtime);
    if (reopened)
        log_info0(s->logger, "reopened the database");
    else
        config_log(s->config, s->logger, !s->store.booted.fresh);
    if (s->witness != NULL)
        s->witness_self = server_witness_identity_of(s);
    err = server_start_node(s, reopened);
    if (err == OK && s->publisher != NULL)
        publisher_attach(s->publisher,
                         &(struct publisher_source){s->node, server_leaderless_ms(s->config), server_publish, s});
    if (err == OK)
        err = io_loops_start(s->loops, s->node);
    if (err != OK)
        return err;
    s->timer = runtime_timer_new(s->runtime, server_node_timer_fired, s);
    s->prepare_timer = runtime_timer_new(s->runtime, server_prepare_next, s);
    s->stop_timer = runtime_timer_new(s->runtime, server_stop_timer_fired, s);
    s->sample_timer = runtime_timer_new(s->runtime, server_sample, s);
    s->shortage_timer = runtime_timer_new(s->runtime, server_report_shortage, s);
    server_start_services(s);
    s->has_services = true;
    server_sample(s);
    server_report_shortage(s);
    server_set_node_timer(s);
    return OK;
}

bool server_needs_others(const struct server *s)
{
    return s->end.needs_others;
}

struct server_end server_run(struct server *s)
{
    runtime_run(s->runtime);
    if (s->end.reason == SERVER_REOPEN || s->end.reason == SERVER_SHORT)
        log_info0(s->logger, "closing all connections to reopen the database; the process keeps running");
    if (s->end.reason == SERVER_STOPPED || s->end.reason == SERVER_FATAL)
        log_info(s->logger, "closed etcd server", F_STR("name", s->config->name),
                 F_STR("data-dir", s->config->data_dir));
    return s->end;
}

/* No part takes new work after this, and the other loops' threads have ended. */
static void stop_parts(struct server *s)
{
    s->stop_phase = STOP_LOOP_ENDS;
    s->is_closed = true;
    if (s->o.host.embedded != NULL)
        embedded_calls_detach(s->o.host.embedded);
    io_loops_stop(s->loops);
    if (s->publisher != NULL)
        publisher_detach(s->publisher);
    server_check_stop(s->check);
    server_auto_join_stop(s->auto_join);
    server_managed_stop(s->managed);
    server_peers_stop(s->peers);
    server_backup_stop(s->backup);
    witness_link_close(s->witness);
}

/* Runs every callback that is still due. The other loops and the node may post to the main loop. */
static void drain_loops(struct server *s)
{
    runtime_drain(s->runtime);
    io_loops_drain(s->loops);
    if (s->node != NULL)
        node_stop(s->node);
    runtime_drain(s->runtime);
}

static void record_end(struct server *s)
{
    if ((s->end.flushes || s->end.reason == SERVER_CORRUPT) && node_is_alone(s->node))
        server_store_record_end(&s->store);
    server_plan_last_maintenance(s);
}

/* Each part goes before those that it borrows. runtime_free() asserts that no callback has become due meanwhile. */
static void free_parts(struct server *s)
{
    runtime_timer_free(s->timer);
    runtime_timer_free(s->prepare_timer);
    runtime_timer_free(s->stop_timer);
    runtime_timer_free(s->sample_timer);
    runtime_timer_free(s->shortage_timer);
    io_loops_free(s->loops);
    server_usage_free(s->counting);
    server_scrub_free(s->scrub);
    rivals_free(s->rivals);
    server_check_free(s->check);
    server_auto_join_free(s->auto_join);
    server_managed_free(s->managed);
    server_http_free(s->http);
    tracing_close(s->tracing);
    rpc_server_free(s->rpc);
    jwt_free(s->jwt);
    node_free(s->node);
    server_peers_free(s->peers);
    server_backup_free(s->backup);
    runtime_free(s->runtime);
    thread_pool_free(s->pool);
    server_store_close(&s->store, s->end.flushes);
    usage_free(s->usage);
    prefix_quotas_free(s->quotas);
    client_certificates_free(s->certificates);
    client_accounts_free(s->accounts);
    audit_log_close(s->audit);
    slow_calls_free(s->slow);
    shared_ca_deinit(&s->shared_ca);
    publisher_deinit(&s->own_publisher);
    mem_free(s);
}

/* Nothing is freed until every loop has drained, so a callback may use any part. */
void server_close(struct server *s)
{
    if (s == NULL)
        return;
    stop_parts(s);
    drain_loops(s);
    record_end(s);
    free_parts(s);
}
