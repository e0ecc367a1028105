/* The node's options, and the callbacks through which it reaches the peers, the witness and the disk. */
#include "server/run/server_private.h"

#include <sys/random.h>

#include "base/crc32c.h"
#include "base/min.h"
#include "base/os/boot_id.h"
#include "base/os/clock.h"
#include "base/version.h"
#include "server/backup/notes.h"
#include "server/drivers/ignored_flags.h"
#include "server/drivers/managed/server_managed.h"
#include "server/drivers/peers/server_auto_join.h"
#include "server/drivers/peers/server_peers.h"
#include "server/drivers/server_check.h"
#include "server/drivers/server_installation.h"
#include "server/drivers/server_usage.h"
#include "server/rpc/rpc.h"
#include "storage/kv/kv_origin.h"

enum { TOKEN_TTL_S = 300 }; /* for --auth-token-ttl=0 */

static err_t probe_disk(void *ctx, bool syncs)
{
    const struct server *s = ctx;

    return data_dir_probe(s->store.dir, syncs);
}

static bool measure_disk(void *ctx, uint64_t *free_bytes, uint64_t *file_bytes)
{
    const struct server *s = ctx;
    struct disk *disk = data_dir_disk(s->store.dir);

    if (disk->ops->free_bytes(disk, free_bytes) != OK)
        return false;
    *file_bytes = s->store.booted.tables->ops->disk_bytes(s->store.booted.tables);
    return true;
}

static uint64_t apply_cpu_ms(void *ctx)
{
    const struct server *s = ctx;

    return runtime_worker_cpu_ms(s->runtime);
}

static void checked(void *ctx, bool differs)
{
    struct server *s = ctx;

    if (server_is_stopping(s)) /* stopped meanwhile */
        return;
    if (differs)
        server_end_with_error(s, OK, "checkInitialHashKV failed: found data inconsistency with peers");
    else
        server_serve_clients(s);
}

static void users_changed(void *const ctx)
{
    const struct server *s = ctx;

    rpc_server_users_changed(s->rpc);
    server_usage_read_rules(s->counting);
}

static void node_ready(void *ctx)
{
    struct server *s = ctx;

    ignored_flags_warn(s->config, node_cluster(s->node), s->store.booted.member_id, s->logger);
    server_check_first(s->check, checked, s);
}

static void send_messages(void *ctx, struct raft_messages *messages)
{
    struct server *s = ctx;
    server_peers_send(s->peers, messages);
}

static void ask_member(void *ctx, uint64_t to, uint64_t ask_id, enum node_question kind, struct bytes body,
                       uint64_t timeout_ms)
{
    struct server *s = ctx;
    server_peers_ask(s->peers, to, ask_id, kind, body, timeout_ms);
}

static void send_database(void *ctx, uint64_t to, uint64_t ask_id, struct kv_view *view, struct bytes message)
{
    struct server *s = ctx;
    server_peers_send_db(s->peers, to, ask_id, view, message);
}

/* `init` also builds a new cluster's first data by a restore, so on a managed member only the shared state tells. */
struct witness_identity server_witness_identity_of(const struct server *s)
{
    struct witness_identity self = {.cluster_id = s->store.booted.cluster_id,
                                    .incarnation = data_dir_incarnation(s->store.dir)};
    struct kv_origin origin;

    if (kv_origin_get(s->store.booted.first->view, &origin) == OK) {
        self.source_id = origin.cluster;
        self.is_restored = origin.kind == KV_ORIGIN_RESTORED;
    }
    if (s->o.host.managed != NULL) {
        const struct shared_state *state = &s->o.host.managed->started.shared;

        self.site = backup_token_hash(state->cluster_token);
        self.is_restored = shared_find(state->entries, SHARED_REPLACES) != NULL;
    }
    return self;
}

static void call_witness(void *ctx, const struct witness_call *call)
{
    struct server *s = ctx;

    if (!s->is_closed)
        witness_link_call(s->witness, &s->witness_self, call);
}

static uint64_t connected_ms(void *ctx, uint64_t peer)
{
    struct server *s = ctx;
    return server_peers_connected_ms(s->peers, peer);
}

static bool member_knows(void *ctx, uint64_t peer, const char *capability)
{
    struct server *s = ctx;
    return server_peers_knows(s->peers, peer, capability);
}

static void members_changed(void *ctx, const struct cluster_info *c)
{
    struct server *s = ctx;
    server_peers_members(s->peers, c);
}

static uint64_t wall_ms(void *ctx)
{
    (void)ctx;
    return clock_unix_ms();
}

static uint64_t hash_boot_id(void)
{
    enum { HALF = BOOT_ID_BYTES / 2 };
    char id[BOOT_ID_BYTES];

    return boot_id_read(id) ? (uint64_t)crc32c_update(0, id, HALF) << 32 | crc32c_update(0, id + HALF, HALF) : 0;
}

/* A computer without a battery starts in 1970, or at the build date of its system. */
static struct clock_reading read_clocks(void *ctx)
{
    const struct server *s = ctx;
    const uint64_t unix_ms = clock_unix_ms();

    return (struct clock_reading){s->boot, clock_uptime_ms(), unix_ms / 1000 >= ORLOP_RELEASE_UNIX_S ? unix_ms : 0};
}

static bool peer_clock(void *ctx, uint64_t peer, struct peer_clock *out)
{
    const struct server *s = ctx;

    return server_peers_clock(s->peers, peer, out);
}

static uint64_t fresh_ms(void *ctx)
{
    (void)ctx;
    return runtime_fresh_ns() / 1000000;
}

static bool may_be_copy(void *ctx)
{
    const struct server *s = ctx;

    return server_peers_refuse_us(s->peers) || server_auto_join_may_be_copy(s->auto_join);
}

static bool may_be_replaced(void *ctx)
{
    const struct server *s = ctx;

    return s->o.host.managed != NULL && !s->o.host.managed->is_vetted;
}

uint64_t server_token_ttl_ms(const struct config *c)
{
    return (c->auth_token_ttl == 0 ? TOKEN_TTL_S : c->auth_token_ttl) * 1000;
}

err_t server_start_node(struct server *s, bool reopened)
{
    const struct config *c = s->config;
    bool revisions = strcmp(c->auto_compaction_mode, "revision") == 0;
    struct node_options o = {
        .member_id = s->store.booted.member_id,
        .cluster_id = s->store.booted.cluster_id,
        .incarnation = data_dir_incarnation(s->store.dir),
        .name = c->name,
        .unique_name = c->auto_join,
        .client_urls = c->advertise_client_urls.items,
        .client_url_count = c->advertise_client_urls.count,
        .unix_ms = clock_unix_ms(),
        .now_ms = runtime_now_ms(s->runtime),
        .request_bytes_max = clamp_size(c->max_request_bytes),
        .watch_fragment_bytes = clamp_size(c->max_request_bytes + 512 * 1024),
        .watch_catch_up_bytes = config_memory(c).catch_up / (size_t)c->io_threads, /* each loop has a hub */
        .inflight_bytes_max = config_memory(c).proposals,
        .quota_bytes = c->quota_backend_bytes < 0 ? INT64_MAX : c->quota_backend_bytes,
        .compact_at_quota = c->auto_compaction_at_quota,
        .lease_bytes_max = config_memory(c).leases,
        .clients = &s->clients,
        .strict_reconfig_check = c->strict_reconfig_check,
        .max_learners = c->max_learners,
        .token_ttl_ms = server_token_ttl_ms(c),
        .is_embedded = s->o.host.embedded != NULL,
        .keeps_ttls = s->o.host.keeps_ttls,
        .lease_checkpoints = c->gates[GATE_LEASE_CHECKPOINT],
        .headers_v38 = c->gates[GATE_RESPONSE_HEADERS_V38],
        .downgrade_check_ms = c->downgrade_check_time < 100000000 ? 100 : (uint64_t)c->downgrade_check_time / 1000000,
        .request_timeout_ms = 5000 + 2 * c->election_timeout_ms,
        .watch_progress_ms = (uint64_t)c->watch_progress_notify_interval / 1000000,
        .compaction_batch = clamp_size((uint64_t)c->compaction_batch_limit),
        .compaction_pause_ms = (uint64_t)c->compaction_sleep_interval / 1000000,
        .auto_compact = c->auto_compaction_retention <= 0 ? AUTO_COMPACT_OFF
                        : revisions                       ? AUTO_COMPACT_REVISION
                                                          : AUTO_COMPACT_PERIODIC,
        .auto_compact_ms = (uint64_t)c->auto_compaction_retention / 1000000,
        .auto_compact_revisions = c->auto_compaction_retention,
        .raft = s->store.booted.raft,
        .untrusted = s->store.booted.untrusted,
        .stage = s->store.booted.stage,
        .post = server_post_work,
        .post_aside = server_post_to_pool,
        .send = send_messages,
        .ask = ask_member,
        .send_db = send_database,
        .call_witness = s->witness == NULL ? NULL : call_witness,
        .connected_ms = connected_ms,
        .members = members_changed,
        .knows = member_knows,
        .may_be_copy = may_be_copy,
        .may_be_replaced = may_be_replaced,
        .refuses_clients = server_refuses_clients,
        .probe_disk = probe_disk,
        .measure_disk = measure_disk,
        .apply_cpu_ms = apply_cpu_ms,
        .fresh_ms = fresh_ms,
        .wall_ms = wall_ms,
        .read_clocks = read_clocks,
        .peer_clock = peer_clock,
        .can_rejoin = c->auto_join,
        .installation = server_installation(c, s->o.host.embedded != NULL),
        .has_unique_cluster_id = *c->managed_dir != '\0',
        .repairing = s->store.booted.repairing,
        .reopened = reopened,
        .users_changed = users_changed,
        .ready = node_ready,
        .ended = server_node_ended,
        .ctx = s,
        .now_ns = runtime_fresh_ns,
        .logger = s->logger,
    };
    err_t err;

    s->boot = hash_boot_id();
    if (getrandom(&o.seed, sizeof o.seed, 0) != sizeof o.seed)
        return ERR_IO;
    err = node_new(&o, s->store.booted.first, &s->node);
    if (err == OK) { /* both were taken */
        s->end.flushes = true;
        s->untrusted = s->store.booted.untrusted;
        s->store.booted.first = NULL;
        s->store.booted.raft.entries = (struct raft_entries){0};
    }
    return err;
}
