/* Opens the services that need no node, and connects them with the node and with each other once it exists. */
#include "server/run/server_private.h"

#include "base/min.h"
#include "server/auth/password.h"
#include "server/dashboard/slow_calls.h"
#include "server/drivers/backup/server_backup.h"
#include "server/drivers/health/rivals.h"
#include "server/drivers/health/server_scrub.h"
#include "server/drivers/http/server_http.h"
#include "server/drivers/ignored_flags.h"
#include "server/drivers/io_loops.h"
#include "server/drivers/managed/server_managed.h"
#include "server/drivers/peers/server_auto_join.h"
#include "server/drivers/peers/server_peers.h"
#include "server/drivers/server_check.h"
#include "server/drivers/server_usage.h"
#include "server/log/audit_log.h"
#include "server/net/grpc/embedded_calls.h"
#include "server/node/witness/node_witness.h"
#include "server/rpc/rpc.h"
#include "server/tracing/tracing.h"
#include "server/witness/store.h"

enum { WITNESS_TIMEOUT_MS = 10000 }; /* of a call, which may be dozens of requests after a start */

/* An invalid cost means the default, as in etcd. */
static unsigned bcrypt_cost_of(const struct config *c)
{
    bool possible = c->bcrypt_cost >= PASSWORD_COST_MIN && c->bcrypt_cost <= PASSWORD_COST_MAX;

    return possible ? (unsigned)c->bcrypt_cost : PASSWORD_COST;
}

uint64_t server_leaderless_ms(const struct config *c)
{
    return 3 * c->election_timeout_ms;
}

static bool is_disk_full(const void *ctx)
{
    const struct server *s = ctx;

    return stage_disk(s->store.booted.stage).level >= DISK_FULL;
}

static struct rpc_options rpc_options_of(const struct server *s)
{
    const struct config *c = s->config;
    const struct memory_shares memory = config_memory(c);

    return (struct rpc_options){.txn_ops_max = clamp_size(c->max_txn_ops),
                                .held_answer_bytes_max = memory.held_answer,
                                /* A large write is its apply batch, so it has that share too. */
                                .write_bytes_max = memory.large_write + memory.run,
                                /* The rest is for writes that do not wait, such as those of locks. */
                                .writes_bytes_max = memory.proposals / 8 * 7,
                                .lease_bytes_max = memory.leases,
                                .key_bytes_max = memory.key_bytes,
                                .request_bytes_max = clamp_size(c->max_request_bytes),
                                .quota_shown = c->quota_backend_bytes,
                                .leaderless_ms = server_leaderless_ms(c),
                                .unreachable = c->listen_peer_urls.count == 0,
                                .bcrypt_cost = bcrypt_cost_of(c),
                                .token_ttl_ms = server_token_ttl_ms(c),
                                .simple_tokens = strncmp(c->auth_token, "simple", 6) == 0,
                                .certificate_users = c->client_cert_auth,
                                .managed_id = s->o.host.managed == NULL ? NULL : s->o.host.managed->started.shared.id,
                                .logger = s->logger,
                                .usage = s->usage,
                                .quotas = s->quotas,
                                .audit = s->audit == NULL ? NULL : audit_log_write,
                                .audit_ctx = s->audit,
                                .is_disk_full = is_disk_full,
                                .disk_ctx = s,
                                .dropped_locks = s->o.dropped_locks,
                                .jwt = s->jwt,
                                .runtime = s->runtime};
}

static err_t open_loops(struct server *s, const struct rpc_options *rpc)
{
    const struct io_loops_options o = {
        .count = (size_t)s->config->io_threads - 1,
        .main_loop = s->runtime,
        .pool = s->pool,
        .grpc = server_grpc_options(s),
        .http = server_http_client(s->http),
        .rpc = *rpc,
        .jwt = s->jwt == NULL ? NULL : s->config->auth_token + 3,
        .logger = s->logger,
        .memory = server_net_memory(s, s->config),
        .publisher = s->publisher,
    };
    err_t err = io_loops_new(&o, &s->loops);

    server_http_attach_loops(s->http, s->loops);
    return err;
}

static void witnessed(void *ctx, const struct witness_result *result, const char *error)
{
    struct server *s = ctx;

    node_witnessed(s->node, runtime_now_ms(s->runtime), result, error);
    runtime_wake(s->runtime);
}

static err_t open_witness(struct server *s, char *report, size_t size)
{
    const struct config *c = s->config;
    const struct witness_link_options o = {.access = witness_store_access(c->witness, c->backup_s3_instance_role),
                                           .runtime = s->runtime,
                                           .timeout_ms = WITNESS_TIMEOUT_MS,
                                           .opens_late = s->o.host.managed != NULL,
                                           .done = witnessed,
                                           .ctx = s};

    return *c->witness == '\0' ? OK : witness_link_open(&o, report, size, &s->witness);
}

err_t server_open_services(struct server *s, char *report, size_t size)
{
    const struct config *c = s->config;
    const struct server_ports *ports = s->o.ports;
    const struct server_peers_options peers = {
        c, s->o.tls, ports, s->runtime, s->logger, s->o.snapshots, server_removed, server_join_refused, s};
    struct rpc_options rpc;
    err_t err;

    s->slow = c->enable_dashboard ? slow_calls_new() : NULL;
    s->tracing = tracing_open(c, s->logger);
    s->usage = c->usage_prefix_depth > 0 ? usage_new((unsigned)c->usage_prefix_depth) : NULL;
    s->quotas = prefix_quotas_new(c->quota_backend_bytes < 0 ? QUOTA_NO_LIMIT : (uint64_t)c->quota_backend_bytes);
    rpc = rpc_options_of(s);
    s->rpc = rpc_server_new(&rpc);
    s->http = server_http_new(&(struct server_http_options){
        c, s->runtime, s->o.snapshots, s->o.host.publisher, server_grpc_options(s), s->tracing, s->usage, s->slow,
        &s->shared_ca, s->o.tls, s->jwt, s->accounts, s->quotas, s->audit, s->o.host.embedded != NULL});
    err = server_peers_open(&peers, report, size, &s->peers);
    if (err == OK)
        err = server_backup_open(c, s->runtime, s->logger, report, size, &s->backup);
    if (err == OK)
        err = open_witness(s, report, size);
    if (err == OK)
        err = open_loops(s, &rpc);
    for (size_t i = ports->peer_count; err == OK && i < ports->count; i++)
        err = server_open_listener(s, ports->ports[i], &ports->sockets[i], report, size);
    return err;
}

static void found_original(void *ctx)
{
    struct server *s = ctx;

    server_peers_found_original(s->peers);
}

static bool apply_settings(void *ctx, const struct shared_state *effective)
{
    struct server *s = ctx;

    if (s->witness != NULL)
        witness_link_set_variables(s->witness, settings_s3_variables(effective->arena, effective));
    return server_backup_reconfigure(s->backup, effective);
}

void server_start_services(struct server *s)
{
    struct peers *transport = server_peers_transport(s->peers);
    const struct grpc_options grpc = server_grpc_options(s);

    rpc_server_attach(s->rpc, s->node);
    server_http_attach(s->http, s->node, s->rpc, &s->store);
    s->outcomes = (struct outcomes){
        .accounts = s->accounts, .certificates = s->certificates, .audit = s->audit, .logger = s->logger};
    s->scrub = server_scrub_new(s->runtime, s->node, &s->store, s->backup, s->logger);
    s->outcomes.repairs = s->o.snapshots->repairs;
    s->rivals = rivals_new(&(struct rivals_options){s->config, s->node, transport, s->logger,
                                                    s->store.booted.cluster_id, s->o.host.embedded != NULL});
    s->paths = (struct path_check){s->runtime, s->store.dir, s->logger, server_found_other_store, .ctx = s};
    server_http_attach_health(s->http, &s->outcomes, server_scrub_status(s->scrub), s->paths.problem, s->rivals);
    server_http_attach_peers(s->http, transport);
    s->counting = server_usage_start(
        &(struct server_usage_options){s->usage, s->quotas, s->runtime, s->node, s->store.booted.store, s->logger});
    server_peers_start(s->peers, s->node, s->rpc, &s->store);
    s->recover = (struct server_recover){s->config,
                                         s->runtime,
                                         s->logger,
                                         s->node,
                                         &s->shared_ca,
                                         s->o.recover,
                                         &s->is_closed,
                                         server_restart_to_recover,
                                         s,
                                         transport};
    server_peers_attach_recover(s->peers, &s->recover);
    s->check = server_check_new(&(struct server_check_options){s->config, s->runtime, transport, s->node, s->logger});
    server_backup_start(s->backup, s->node, &s->store, transport, server_found_put_back, s);
    server_peers_attach_backup(s->peers, s->backup);
    server_peers_attach_pages(s->peers, server_http_peer_page, s->http);
    server_http_attach_backup(s->http, s->backup);
    if (s->o.host.embedded != NULL)
        embedded_calls_attach(s->o.host.embedded, s->runtime, &grpc);
    ignored_flags_warn_of_force(s->config, node_cluster(s->node), s->logger);
    s->managed = server_managed_new(&(struct server_managed_options){
        s->o.host.managed, s->config, s->o.tls, s->runtime, transport, s->logger, s->node, apply_settings,
        server_node_timer_fired, server_retired_by_restore, s});
    server_peers_attach_managed(s->peers, s->managed);
    s->auto_join = server_auto_join_new(&(struct server_auto_join_options){{.config = s->config,
                                                                            .process = s->o.auto_join,
                                                                            .runtime = s->runtime,
                                                                            .peers = transport,
                                                                            .logger = s->logger},
                                                                           s->node,
                                                                           &s->store,
                                                                           &s->shared_ca,
                                                                           server_serve_probes,
                                                                           found_original,
                                                                           s,
                                                                           s->managed});
    server_peers_attach_auto_join(s->peers, s->auto_join);
    server_http_attach_auto_join(s->http, s->auto_join);
    for (size_t i = 0; i < s->served_count; i++)
        if (s->served[i].port.use == PORT_METRICS)
            listener_serve(s->served[i].listener);
}
