#include "server/drivers/http/server_http.h"
#include "server/drivers/server_installation.h"

#include <stdio.h>

#include "base/json/write.h"
#include "base/mem.h"
#include "base/os/clock.h"
#include "base/version.h"
#include "server/drivers/backup/server_backup.h"
#include "server/drivers/health/outcomes.h"
#include "server/drivers/health/outlook.h"
#include "server/drivers/health/server_scrub.h"
#include "server/drivers/http/clients_page.h"
#include "server/drivers/http/revision_page.h"
#include "server/drivers/http/server_dashboard.h"
#include "server/drivers/ignored_flags.h"
#include "server/drivers/io_loops.h"
#include "server/drivers/peers/server_auto_join.h"
#include "server/json_gateway/gateway.h"
#include "server/log/audit_log.h"
#include "server/metrics/metrics_peers.h"
#include "server/node/health/node_proofs.h"
#include "server/node/health/node_readiness.h"
#include "server/node/node_compare.h"
#include "server/node/node_pacer.h"
#include "server/node/witness/node_witness.h"
#include "server/pages/usage_pages.h"
#include "server/publisher/publisher.h"
#include "server/tracing/tracing.h"

enum { PEER_WAIT_MS = 60000 }; /* Kubernetes' DNS usually keeps a pod's old address for 30 s */

struct server_http {
    struct server_http_options o;
    struct node *node; /* NULL until attached */
    struct rpc_server *rpc;
    const struct server_store *store;
    struct peers *peers;                      /* NULL until attached */
    const struct server_backup *backup;       /* NULL: there is none */
    struct io_loops *loops;                   /* likewise */
    const struct server_auto_join *auto_join; /* likewise */
    struct metrics *metrics;
    struct endpoints *endpoints;
    struct gateway *gateway; /* NULL: there is none */
    struct server_dashboard *dashboard;
    uint64_t compactions_seen;
    int64_t compaction_unix_s; /* of the last one seen; 0: none since the start */
    uint64_t known_gets;       /* cache hits of publisher_get(), noted already */
    char version_shown[16];    /* of the cluster */
    struct revision_page revision_page;
    struct clients_page clients_page;
    struct outlook outlook;
    struct outcomes *outcomes; /* attached with the node, as are the next two */
    const struct scrub_status *scrub;
    const char *path_problem;
    const struct rivals *rivals;
    uint64_t peer_wait_ends_ms;
};

/* --- facts ----------------------------------------------------------------------------------------------------- */

static unsigned alarms(void *ctx)
{
    struct server_http *h = ctx;
    const struct cluster_info *cluster;
    unsigned all = 0;

    if (h->node == NULL)
        return 0;
    cluster = node_cluster(h->node);
    for (size_t i = 0; i < cluster->alarm_count; i++)
        all |= cluster->alarms[i].type == ALARM_NOSPACE   ? ENDPOINT_ALARM_NOSPACE
               : cluster->alarms[i].type == ALARM_CORRUPT ? ENDPOINT_ALARM_CORRUPT
                                                          : ENDPOINT_ALARM_OTHER;
    return all | (stage_disk(h->store->booted.stage).level >= DISK_FULL ? ENDPOINT_DISK_FULL : 0);
}

static bool has_leader(void *ctx)
{
    struct server_http *h = ctx;
    return h->node != NULL && node_has_leader(h->node);
}

static bool is_learner(void *ctx)
{
    struct server_http *h = ctx;
    return h->node != NULL && node_is_learner(h->node);
}

static const char *waits_for(void *ctx)
{
    const struct server_http *h = ctx;

    if (h->node != NULL && !node_is_ready(h->node) && stage_disk(h->store->booted.stage).level == DISK_BLOCKED)
        return "no space left on the disk of this member, so it cannot catch up";
    return server_auto_join_status(h->auto_join);
}

/* Each member dials the other one, so a stale DNS entry breaks one direction. */
static bool is_connected_both_ways(const struct server_http *h, uint64_t id)
{
    struct peer_stats peer;

    return h->peers != NULL && peers_stats_of(h->peers, id, &peer) && peer.active && peer.writable_message;
}

/* A rollout stops the next member when this one is ready, so by then this one must reach more than the leader.
 * A leader does not wait, so that a cluster with quorum always has a ready member. */
static const char *awaited_peer(void *ctx)
{
    struct server_http *h = ctx;
    const struct cluster_info *cluster;
    struct raft_status status;

    if (h->node == NULL || runtime_now_ms(h->o.runtime) >= h->peer_wait_ends_ms)
        return NULL;
    cluster = node_cluster(h->node);
    node_raft_status(h->node, &status);
    for (size_t i = 0; i < cluster->member_count && status.role != RAFT_LEADER; i++) {
        const struct member_info *m = &cluster->members[i];

        if (m->id != h->store->booted.member_id && !m->is_learner && !is_connected_both_ways(h, m->id))
            return m->name;
    }
    if (node_is_ready(h->node))
        h->peer_wait_ends_ms = 0; /* the next member's restart must not make this one unready */
    return NULL;
}

static const char *cluster_version(void *ctx)
{
    struct server_http *h = ctx;
    const char *version = h->node == NULL ? "" : node_cluster(h->node)->cluster_version;

    return version[0] == '\0' ? NULL : version;
}

static const char *storage_version(void *ctx)
{
    return cluster_version(ctx); /* the tables hold what every member can read */
}

static void revision(void *ctx, struct http_request *r)
{
    struct server_http *h = ctx;

    revision_page_serve(&h->revision_page, r);
}

struct health_read {
    struct node_read read;
    struct server_http *http;
    struct endpoint_read *page;
};

/* The key etcd's own health check reads; whether it exists does not matter. */
static void look(struct server_http *h, bool is_liveness, struct endpoint_read *page)
{
    struct arena arena = {0};
    struct kv_pair pair;
    uint64_t start = node_clock_ns(h->node);
    err_t err = kv_view_get(node_view(h->node), BYTES_LIT("health"), 0, &arena, &pair);

    arena_deinit(&arena);
    node_note_range(h->node, start, true, err == OK || err == ERR_NOT_FOUND);
    if (is_liveness && err_passes(err))
        err = OK;
    endpoint_read_done(page, err == OK || err == ERR_NOT_FOUND ? NULL : status_text(status_of_err(err)));
}

static void read_done(struct node_read *read, enum status status)
{
    struct health_read *r = LIST_ENTRY(read, struct health_read, read);

    if (status == STATUS_OK)
        look(r->http, false, r->page);
    else
        endpoint_read_done(r->page,
                           status_text(node_disk(r->http->node).level >= DISK_EXHAUSTED ? STATUS_DISK_FULL : status));
    mem_free(r);
}

static void read_key(void *ctx, bool serializable, struct endpoint_read *page)
{
    struct server_http *h = ctx;
    char why[READINESS_REASON_BYTES];
    struct health_read *r;

    if (h->node == NULL) {
        endpoint_read_done(page, status_text(STATUS_TIMEOUT));
        return;
    }
    if (!serializable && node_readiness_fails(h->node, why)) {
        endpoint_read_done(page, why);
        return;
    }
    if (serializable || node_reads_now(h->node)) {
        look(h, serializable, page);
        return;
    }
    r = mem_zalloc(sizeof *r);
    *r = (struct health_read){.read = {.done = read_done}, .http = h, .page = page};
    node_read(h->node, &r->read);
}

static void raft_status_json(void *ctx, struct buf *out)
{
    static const char *const roles[] = {"StateFollower", "StatePreCandidate", "StateCandidate", "StateLeader"};
    struct server_http *h = ctx;
    struct raft_status s = {0};

    if (h->node != NULL)
        node_raft_status(h->node, &s);
    json_begin_object(out, NULL);
    json_write_hex(out, "id", h->store == NULL ? 0 : h->store->booted.member_id);
    json_write_uint(out, "term", s.term);
    json_write_hex(out, "vote", s.vote);
    json_write_uint(out, "commit", s.commit);
    json_write_hex(out, "lead", s.leader);
    json_write_text(out, "raftState", roles[s.role]);
    json_write_uint(out, "applied", s.applied);
    json_end_object(out);
}

/* --- metrics ------------------------------------------------------------------------------------------------------ */

static void set(struct server_http *h, enum metric_id id, uint64_t value)
{
    metrics_set(h->metrics, id, "", (int64_t)value);
}

/* The node knows no time of day: the end of a compaction is dated when it is first asked for. */
static void set_compaction_time(struct server_http *h, const struct node_stats *s)
{
    if (s->compactions_finished != h->compactions_seen) {
        uint64_t ago_ms = runtime_now_ms(h->o.runtime) - s->compaction_finished_ms;

        h->compactions_seen = s->compactions_finished;
        h->compaction_unix_s = (int64_t)clock_unix_s() - (int64_t)(ago_ms / 1000);
    }
    metrics_set(h->metrics, METRIC_COMPACTION_LAST, "", h->compaction_unix_s);
}

/* Gets that never came to the loop. */
static uint64_t note_embedded_gets(struct server_http *h)
{
    struct publisher_stats gets = {0};

    if (h->o.publisher != NULL)
        gets = publisher_stats(h->o.publisher);
    node_note_quick_ranges(h->node, gets.cache_hits - h->known_gets);
    h->known_gets = gets.cache_hits;
    return gets.cache_hits + gets.lookups;
}

static void set_one_version(struct server_http *h, const char *version, int64_t value)
{
    size_t major = strcspn(version, "."), minor = version[major] == '.' ? 1 + strcspn(version + major + 1, ".") : 0;
    char label[48];

    snprintf(label, sizeof label, "cluster_version=\"%.*s\"", (int)(major + minor), version);
    metrics_set(h->metrics, METRIC_CLUSTER_VERSION, label, value);
}

/* Those that the cluster had before stay, with 0. */
static void set_cluster_version(struct server_http *h)
{
    const char *version = node_cluster(h->node)->cluster_version;

    if (version[0] == '\0')
        return;
    if (h->version_shown[0] != '\0')
        set_one_version(h, h->version_shown, 0);
    set_one_version(h, version, 1);
    snprintf(h->version_shown, sizeof h->version_shown, "%s", version);
}

static void set_consistency(struct server_http *h)
{
    static const char *const labels[CONSISTENCY_COUNT] = {
        [CONSISTENCY_UNKNOWN] = "result=\"unknown\"",
        [CONSISTENCY_PARTIAL] = "result=\"partial\"",
        [CONSISTENCY_VERIFIED] = "result=\"verified\"",
        [CONSISTENCY_DIFFERENT] = "result=\"different\"",
    };
    const struct cluster_info *cluster = node_cluster(h->node);
    int64_t counts[CONSISTENCY_COUNT] = {0};

    for (size_t i = 0; i < cluster->member_count; i++)
        if (cluster->members[i].id != node_header(h->node).member_id)
            counts[node_consistency(h->node, cluster->members[i].id)]++;
    for (size_t i = 0; i < CONSISTENCY_COUNT; i++)
        metrics_set(h->metrics, METRIC_CONSISTENCY, labels[i], counts[i]);
}

static void set_node(struct server_http *h)
{
    struct kv_view *view = node_view(h->node);
    struct watch_hub_stats hub;
    struct node_stats s;
    struct raft_status raft;
    int64_t keys;

    io_loops_count_reads(h->loops, h->rpc);
    node_stats(h->node, &s);
    node_raft_status(h->node, &raft);
    watch_hub_stats(node_watch_hub(h->node), &hub);
    set_cluster_version(h);
    set_consistency(h);
    set(h, METRIC_HAS_LEADER, raft.leader != 0);
    set(h, METRIC_IS_LEADER, raft.role == RAFT_LEADER);
    set(h, METRIC_IS_LEARNER, node_is_learner(h->node));
    set(h, METRIC_LEADER_CHANGES, s.leader_changes);
    set(h, METRIC_EARLY_ELECTIONS, raft.early_campaigns);
    set(h, METRIC_PROPOSALS_RESUBMITTED, s.proposals_resubmitted);
    set(h, METRIC_LEARNER_PROMOTIONS, s.learner_promotions);
    set(h, METRIC_AUTH_REVISION, node_auth(h->node)->revision);
    set(h, METRIC_PROPOSALS_APPLIED, s.proposals_applied);
    set(h, METRIC_PROPOSALS_COMMITTED, s.proposals_committed);
    set(h, METRIC_PROPOSALS_FAILED, s.proposals_failed);
    set(h, METRIC_PROPOSALS_PENDING, s.proposals_pending);
    set_compaction_time(h, &s);
    set(h, METRIC_READ_INDEXES_FAILED, s.read_indexes_failed);
    set(h, METRIC_SLOW_READ_INDEXES, s.slow_read_indexes);
    set(h, METRIC_PUTS, s.puts);
    set(h, METRIC_PUT_SIZE, s.put_bytes);
    set(h, METRIC_DELETES, s.deletes);
    set(h, METRIC_TXNS, s.txns);
    set(h, METRIC_RANGES, s.ranges + note_embedded_gets(h));
    set(h, METRIC_LEASE_GRANTED, s.leases_granted);
    set(h, METRIC_LEASE_REVOKED, s.leases_revoked);
    set(h, METRIC_LEASE_RENEWED, s.leases_renewed);
    set(h, METRIC_LEASE_EXPIRED, s.leases_expired);
    set(h, METRIC_LEASE_DATES_USED, s.uses_lease_dates);
    set(h, METRIC_CURRENT_REVISION, (uint64_t)kv_view_revision(view));
    set(h, METRIC_COMPACT_REVISION, (uint64_t)kv_view_compact_rev(view));
    set(h, METRIC_DB_SIZE, (uint64_t)kv_view_db_bytes(view));
    set(h, METRIC_DB_SIZE_IN_USE, (uint64_t)kv_view_db_bytes(view));
    set(h, METRIC_DB_LIVE_SIZE, (uint64_t)kv_view_db_bytes_in_use(view));
    set(h, METRIC_READ_BLOCK_BYTES, kv_view_work(view)->block_bytes);
    set(h, METRIC_READ_FALLBACKS, kv_view_work(view)->fallbacks);
    set(h, METRIC_READ_PREFETCHED, kv_view_work(view)->prefetched_records);
    set(h, METRIC_READ_ROWS, kv_view_work(view)->rows);
    set(h, METRIC_READ_VALUES, kv_view_work(view)->records);
    set(h, METRIC_QUOTA, (uint64_t)h->o.config->quota_backend_bytes);
    set(h, METRIC_WATCH_STREAMS, hub.streams);
    set(h, METRIC_WATCHERS, hub.watchers);
    set(h, METRIC_SLOW_WATCHERS, hub.slow_watchers);
    set(h, METRIC_PENDING_EVENTS, hub.pending_events);
    set(h, METRIC_EVENTS, hub.events_sent);
    if (kv_view_count(view, (struct kv_range){BYTES_LIT("\0"), BYTES_LIT("\0")}, 0, &keys) == OK)
        set(h, METRIC_KEYS, (uint64_t)keys);
}

static void set_stage(struct server_http *h)
{
    struct stage_stats *s = stage_stats(h->store->booted.stage);

    set(h, METRIC_WAL_WRITE_BYTES, atomic_load_explicit(&s->wal_bytes, memory_order_relaxed));
    set(h, METRIC_COMPACTION_KEYS, atomic_load_explicit(&s->compacted_keys, memory_order_relaxed));
    set(h, METRIC_SLOW_APPLY, atomic_load_explicit(&s->slow_applies, memory_order_relaxed));
    set(h, METRIC_DB_PHYSICAL_SIZE, h->store->booted.tables->ops->disk_bytes(h->store->booted.tables));
}

/* The disk counts as full before its last byte is used. */
static void set_disk(struct server_http *h)
{
    const struct member_disks disks = member_disks(h->store);

    set(h, METRIC_DISK_FULL, stage_disk(h->store->booted.stage).level >= DISK_FULL);
    if (disks.data_free_bytes != REPORT_UNKNOWN)
        set(h, METRIC_DISK_FREE, (uint64_t)disks.data_free_bytes);
    if (disks.wal_free_bytes != REPORT_UNKNOWN)
        set(h, METRIC_WAL_DISK_FREE, (uint64_t)disks.wal_free_bytes);
}

static void set_tracing(struct server_http *h)
{
    struct tracing_stats s = tracing_stats(h->o.tracing);

    if (h->o.tracing == NULL)
        return;
    set(h, METRIC_TRACE_SPANS_SENT, (int64_t)s.sent);
    set(h, METRIC_TRACE_SPANS_DROPPED, (int64_t)s.dropped);
}

static void set_backup(struct server_http *h)
{
    struct server_backup_stats s;

    server_backup_stats(h->backup, &s);
    if (s.age == BACKUP_AGE_KNOWN)
        set(h, METRIC_BACKUP_AGE, s.age_seconds);
    else
        metrics_set(h->metrics, METRIC_BACKUP_AGE, "", s.age == BACKUP_AGE_PENDING ? METRIC_NAN : METRIC_INFINITE);
    set(h, METRIC_BACKUP_FAILING, s.failing);
    set(h, METRIC_BACKUP_DELAY, s.delay_seconds);
    set(h, METRIC_BACKUP_COPIES, s.copies);
    set(h, METRIC_BACKUP_FAILURES, s.failures);
    set(h, METRIC_BACKUP_PUT_BYTES, s.put_bytes);
    set(h, METRIC_BASE_BACKLOG, s.base_left_bytes);
    set(h, METRIC_BACKUP_VERIFIED, s.verified_unix_s);
    set(h, METRIC_BACKUP_VERIFY_INTERVAL, s.verify_seconds);
}

static void set_alarm(struct server_http *h, uint64_t member_id, const char *type, int64_t value)
{
    char labels[96];

    snprintf(labels, sizeof labels, "server_id=\"%llx\",alarm_type=\"%s\"", (unsigned long long)member_id, type);
    metrics_set(h->metrics, METRIC_ALARMS, labels, value);
}

static void set_alarms(struct server_http *h)
{
    const struct cluster_info *cluster = node_cluster(h->node);

    metrics_clear(h->metrics, METRIC_ALARMS); /* those that are over */
    set_alarm(h, h->store->booted.member_id, "NOSPACE", 0);
    set_alarm(h, h->store->booted.member_id, "CORRUPT", 0);
    for (size_t i = 0; i < cluster->alarm_count; i++)
        set_alarm(h, cluster->alarms[i].member_id,
                  cluster->alarms[i].type == ALARM_NOSPACE   ? "NOSPACE"
                  : cluster->alarms[i].type == ALARM_CORRUPT ? "CORRUPT"
                                                             : "UNKNOWN",
                  1);
}

static void set_client_requests(struct server_http *h, const char *version, const char *type, uint64_t count)
{
    struct buf labels = {0};

    if (count == 0)
        return;
    metric_label(&labels, "client_api_version", bytes_str(version));
    metric_label(&labels, "type", bytes_str(type));
    buf_append_byte(&labels, 0);
    metrics_set(h->metrics, METRIC_CLIENT_REQUESTS, (const char *)labels.data, (int64_t)count);
    buf_deinit(&labels);
}

static void set_rpc(struct server_http *h)
{
    struct rpc_stats s;

    set(h, METRIC_DEFRAG_INFLIGHT,
        atomic_load_explicit(&rpc_server_times(h->rpc)->defragmenting, memory_order_relaxed));
    rpc_server_stats(h->rpc, &s);
    io_loops_add_rpc_stats(h->loops, &s);
    for (size_t i = 0; i < s.version_count; i++) {
        set_client_requests(h, s.versions[i].name, "stream", s.versions[i].stream);
        set_client_requests(h, s.versions[i].name, "unary", s.versions[i].unary);
    }
}

/* A series appears once there is something in it, as in etcd. */
static void show(struct server_http *h, enum metric_id id, const char *labels, const struct histogram *histogram)
{
    if (histogram_used(histogram))
        metrics_attach(h->metrics, id, labels, histogram);
}

static void show_times(struct server_http *h)
{
    static const char *const success[] = {"success=\"false\"", "success=\"true\""};
    const struct request_times *apply = stage_apply_times(h->store->booted.stage);
    const struct node_times *node = node_times(h->node);
    char labels[96];

    for (enum request_op op = 0; op < REQUEST_OP_COUNT; op++) {
        for (int i = 0; i < 2; i++) {
            snprintf(labels, sizeof labels, "%s,type=\"%s\"", success[i], request_op_name(op));
            show(h, METRIC_REQUEST_DURATION, labels, &node->requests.seconds[op][i]);
            snprintf(labels, sizeof labels, "op=\"%s\",%s,version=\"v3\"", request_op_name(op), success[i]);
            show(h, METRIC_APPLY_DURATION, labels, &apply->seconds[op][i]);
        }
    }
    for (int i = 0; i < 2; i++)
        show(h, METRIC_RANGE_DURATION, success[i], &node->range_seconds[i]);
    set(h, METRIC_DISK_FETCHES, atomic_load_explicit(&node->disk_fetches, memory_order_relaxed));
}

static void set_witness(struct server_http *h)
{
    struct raft_status raft;

    node_raft_status(h->node, &raft);
    set(h, METRIC_WITNESS_FAILING, node_witness_problem(h->node) != NULL);
    set(h, METRIC_WITNESS_ONE_COPY, raft.witness.one_copy);
}

static void set_upkeep(struct server_http *h)
{
    const struct node_slowdown *s = node_slowdown(h->node);
    const struct kv_view *view = node_view(h->node);

    set(h, METRIC_LEVEL0_FILES, s->tables.level0_files);
    set(h, METRIC_COMPACTION_BACKLOG, s->tables.percent);
    set(h, METRIC_PENDING_BYTES, s->tables.pending_bytes);
    set(h, METRIC_WRITES_STALLED, s->tables.stalled_ms);
    set(h, METRIC_WRITES_THROTTLED, s->throttled_ms);
    set(h, METRIC_PRESSURE, node_pacer(h->node)->pressure);
    set(h, METRIC_REMOVAL_BACKLOG, (uint64_t)(kv_view_compact_rev(view) - kv_view_removed_rev(view)));
}

static void set_proof(struct server_http *h, const char *name, bool fails)
{
    char label[32];

    snprintf(label, sizeof label, "proof=\"%s\"", name);
    metrics_set(h->metrics, METRIC_PROOF_FAILING, label, fails);
}

/* A member that is down, and a missing leader, have their own metrics. */
static void set_proofs(struct server_http *h)
{
    const struct cluster_info *c = node_cluster(h->node);

    for (enum report_own_proof which = 0; which < REPORT_OWN_PROOFS; which++)
        set_proof(h, report_own_proof_names[which],
                  node_has_leader(h->node) && node_own_proof(h->node, which).error[0] != '\0');
    for (enum report_link_proof which = 0; which < REPORT_LINK_PROOFS; which++) {
        bool fails = false;

        for (const struct member_info *m = c->members; m < c->members + c->member_count; m++)
            fails |= node_connected_ms(h->node, m->id) > 0 && node_link_proof(h->node, m->id, which).error[0] != '\0';
        set_proof(h, report_link_proof_names[which], fails);
    }
}

static void set_certificates(struct server_http *h)
{
    char label[48];

    outlook_read_certificates(&h->outlook);
    for (size_t i = 0; i < REPORT_CERTIFICATES; i++) {
        const struct trust_period *p = &h->outlook.periods[i];

        if (p->until == 0)
            continue;
        snprintf(label, sizeof label, "flag=\"%s\"", report_certificate_flags[i]);
        metrics_set(h->metrics, METRIC_CERTIFICATE_EXPIRY, label, p->until);
        metrics_set(h->metrics, METRIC_CERTIFICATE_LIFETIME, label, p->until - p->from);
    }
    set(h, METRIC_EXPIRING_CLIENTS, (uint64_t)h->outcomes->expiring.count);
}

static void set_peers(struct server_http *h)
{
    enum { PEERS_MAX = 64 };
    struct peer_stats stats[PEERS_MAX];
    size_t count = peers_stats(h->peers, stats, PEERS_MAX);

    metrics_set_peers(h->metrics, h->store->booted.member_id, stats, count < PEERS_MAX ? count : PEERS_MAX);
    metrics_set_snapshots(h->metrics, h->o.snapshots);
    set(h, METRIC_FORCE_SET, h->o.config->force_new_cluster);
    set(h, METRIC_FORCE_UNKNOWN, ignored_flags_force_names_nobody(h->o.config, node_cluster(h->node)));
    set(h, METRIC_OTHER_HISTORY, peers_strangers(h->peers));
    set_witness(h);
    if (h->auto_join != NULL) {
        set(h, METRIC_AUTO_JOIN_SPLIT, server_auto_join_split_members(h->auto_join));
        set(h, METRIC_AUTO_JOIN_URLS_PENDING, server_auto_join_urls_pending(h->auto_join));
    }
}

static bool auth_enabled(void *ctx)
{
    const struct server_http *h = ctx;
    return h->node != NULL && node_auth(h->node)->enabled;
}

static void render(void *ctx, bool client, struct buf *out)
{
    struct server_http *h = ctx;
    struct metrics_grpc grpc = {.histograms = strcmp(h->o.config->metrics, "extensive") == 0};
    struct grpc_method_stats *calls;
    struct net_stats net;
    size_t count;

    io_loops_net_stats(h->loops, h->o.runtime, &net);
    set(h, METRIC_CLIENT_RECEIVED, net.client_received_bytes);
    set(h, METRIC_CLIENT_SENT, net.client_sent_bytes);
    if (h->node != NULL) {
        set_node(h);
        set_stage(h);
        set_upkeep(h);
        set_disk(h);
        set_tracing(h);
        set_alarms(h);
        set_proofs(h);
        set_certificates(h);
        set_rpc(h);
        set(h, METRIC_CONNECTIONS_PERCENT, (uint64_t)h->outcomes->load.percent);
        set(h, METRIC_TABLES_VERIFIED, (uint64_t)h->scrub->verified_unix_s);
        set_proof(h, "tables", h->scrub->problem[0] != '\0');
        set(h, METRIC_AUDIT_LINES_LOST, audit_log_lost(h->o.audit));
        set(h, METRIC_PREFIX_QUOTA_PERCENT, prefix_quotas_summary(h->o.quotas).fullest_percent);
        show_times(h);
        if (h->peers != NULL)
            set_peers(h);
        if (h->backup != NULL)
            set_backup(h);
    }
    grpc.methods = rpc_methods(&count);
    (void)runtime_grpc_stats(h->o.runtime, &grpc.count);
    calls = mem_zalloc((grpc.count + 1) * sizeof *calls);
    io_loops_grpc_stats(h->loops, h->o.runtime, calls);
    grpc.stats = calls;
    metrics_render(h->metrics, &grpc, out);
    if (h->o.usage != NULL && !(client && auth_enabled(h))) /* prefixes are parts of keys */
        usage_metrics(h->o.usage, out);
    mem_free(calls);
}

/* --- pages of our own ------------------------------------------------------------------------------------------------ */

static bool refuse(struct http_request *r, int status, const char *why)
{
    http_reply(r, status, "text/plain; charset=utf-8", "X-Content-Type-Options: nosniff\r\n", bytes_str(why));
    return false;
}

/* With --cors, the pages that are open to anyone respond as etcd's do. The dashboard's scripts are fetched with an
 * Origin, and must load under any host name, because they show why the other requests fail. */
static bool serves_any_origin(const struct server_http *h, const struct http_route *route)
{
    return route->rule == FOR_ANYONE && (h->o.config->cors.count > 0 || route->id == ROUTE_DASHBOARD_FILE);
}

/* A browser sends no Origin with a page's GET to its own name, which may have been rebound. But it sends Accept-Language,
 * and orlopctl and curl, which may dial any name, do not. A page can replace User-Agent in some browsers. */
static bool needs_own_host(bool client, const struct http_route *route, const struct http_request *r)
{
    if (!client)
        return route->rule != FOR_ANYONE;
    return r->headers[HTTP_ACCEPT_LANGUAGE].data != NULL && bytes_start_with(r->path, BYTES_LIT("/orlop/"));
}

static bool admit(void *ctx, bool client, const struct http_route *route, struct http_request *r)
{
    const struct server_http *h = ctx;

    if (needs_own_host(client, route, r) && !http_host_is_own(r))
        return refuse(r, 421,
                      "this host name is not allowed: use an IP address or https, or add it to --host-whitelist");
    /* A page needs no preflight to post a form or to open a WebSocket, so missing CORS headers do not stop it
     * (CVE-2018-1098). */
    if (!http_origin_allowed(r) && !serves_any_origin(h, route))
        return refuse(r, 403,
                      client ? "requests from this origin are not allowed: add it to --cors, or add this member's own "
                               "host name to --host-whitelist"
                             : "requests from this origin are not allowed, and --cors applies only to client URLs");
    if (h->node == NULL)
        return route->rule == FOR_ANYONE || refuse(r, 503, "this member is starting");
    return rpc_admit_route(h->rpc, route, r, NULL);
}

static struct member_facts facts(struct server_http *h)
{
    return (struct member_facts){
        .config = h->o.config,
        .runtime = h->o.runtime,
        .node = h->node,
        .store = h->store,
        .peers = h->peers,
        .backup = h->backup,
        .usage = h->o.usage,
        .auto_join = h->auto_join,
        .shared_ca = h->o.shared_ca,
        .outlook = &h->outlook,
        .outcomes = h->outcomes,
        .scrub = h->scrub,
        .path_problem = h->path_problem,
        .rivals = h->rivals,
        .quotas = h->o.quotas,
        .installation = server_installation(h->o.config, h->o.is_embedded),
    };
}

static void status_page(struct server_http *h, struct http_request *r, struct buf *body)
{
    struct member_facts f = facts(h);
    const struct auth_user *user;

    f.names_clients = rpc_http_user(h->rpc, r, &user) == STATUS_OK &&
                      (user == NULL || auth_user_may(user, AUTH_READ, BYTES_LIT("\0"), BYTES_LIT("\0")));
    server_dashboard_report(h->dashboard, &f, true, body);
}

static bool own_page(void *ctx, enum route_id route, struct http_request *r)
{
    struct server_http *h = ctx;
    const struct member_facts f = facts(h);
    struct buf body = {0};

    switch (route) {
    case ROUTE_CLIENTS:
    case ROUTE_DASHBOARD_CLIENTS:
        if (route == ROUTE_DASHBOARD_CLIENTS && !server_dashboard_shows_keys(h->o.config))
            return false;
        clients_page_serve(&h->clients_page, &f, r);
        return true;
    case ROUTE_STATUS:
        if (h->node == NULL)
            return false;
        status_page(h, r, &body);
        break;
    case ROUTE_QUOTAS:
        quotas_json(h->o.quotas, &body);
        break;
    case ROUTE_USAGE:
    case ROUTE_METRICS_USAGE:
        if (h->o.usage == NULL)
            return false;
        usage_json(h->o.usage, &body);
        break;
    default:
        return server_dashboard_page(h->dashboard, &f, h->rpc, route, r);
    }
    http_reply(r, 200, "application/json", "Cache-Control: no-store\r\n", buf_bytes(&body));
    buf_deinit(&body);
    return true;
}

static void set_constants(struct server_http *h)
{
    char id[48], label[96];

    metrics_set(h->metrics, METRIC_GO_VERSION, "server_go_version=\"none\"", 1);
    metrics_set(h->metrics, METRIC_SERVER_VERSION, "server_version=\"" ETCD_VERSION "\"", 1);
    snprintf(id, sizeof id, "server_id=\"%llx\"", (unsigned long long)h->store->booted.member_id);
    metrics_set(h->metrics, METRIC_SERVER_ID, id, 1);
    for (enum config_gate i = 0; i < GATE_COUNT; i++) {
        snprintf(label, sizeof label, "name=\"%s\",stage=\"%s\"", config_gate_name(i), config_gate_stage(i));
        metrics_set(h->metrics, METRIC_FEATURE_ENABLED, label, h->o.config->gates[i]);
    }
    metrics_set(h->metrics, METRIC_FEATURE_ENABLED, "name=\"AllAlpha\",stage=\"ALPHA\"", h->o.config->all_alpha);
    metrics_set(h->metrics, METRIC_FEATURE_ENABLED, "name=\"AllBeta\",stage=\"BETA\"", h->o.config->all_beta);
}

void server_http_sample(struct server_http *h)
{
    const struct member_facts f = facts(h);

    outlook_sample(&h->outlook, &f);
    server_dashboard_sample(h->dashboard, &f);
}

void server_http_check(struct server_http *h, struct logger *logger, struct buf *problems)
{
    const struct member_facts f = facts(h);

    server_dashboard_check(h->dashboard, &f, logger, problems);
}

bool server_http_certificate_has_expired(struct server_http *h)
{
    const struct trust_period *period = &h->outlook.periods[REPORT_SERVER_CERTIFICATE];

    outlook_read_certificates(&h->outlook);
    return period->until != 0 && period->until < clock_unix_s();
}

bool server_http_peer_page(void *ctx, enum route_id route, struct buf *out)
{
    struct server_http *h = ctx;
    const struct member_facts f = facts(h);

    if (route == ROUTE_PEER_STATUS)
        server_dashboard_report(h->dashboard, &f, false, out);
    else if (route == ROUTE_PEER_LOAD)
        server_dashboard_load(h->dashboard, out);
    else if (route == ROUTE_PEER_CLIENTS)
        clients_page_for_peer(&h->clients_page, &f, out);
    else
        return false;
    return true;
}

/* --- life ------------------------------------------------------------------------------------------------------------ */

struct server_http *server_http_new(const struct server_http_options *o)
{
    struct server_http *h = mem_zalloc(sizeof *h);
    struct endpoint_options endpoints = {
        .facts = {.alarms = alarms,
                  .has_leader = has_leader,
                  .is_learner = is_learner,
                  .cluster_version = cluster_version,
                  .storage_version = storage_version,
                  .read = read_key,
                  .raft_status = raft_status_json,
                  .revision = revision,
                  .metrics = render,
                  .admit = admit,
                  .own = own_page,
                  .waits_for = waits_for,
                  .awaited_peer = awaited_peer,
                  .ctx = h},
    };

    h->o = *o;
    h->revision_page.runtime = o->runtime;
    h->clients_page.accounts = o->accounts;
    h->outlook = (struct outlook){.tls = o->tls, .jwt = o->jwt};
    outlook_read_certificates(&h->outlook);
    if (o->config->enable_grpc_gateway) {
        h->gateway = gateway_new(&(struct gateway_options){.runtime = o->runtime,
                                                           .grpc = o->grpc,
                                                           .passes_certificate = *o->config->managed_dir != '\0',
                                                           .auth_enabled = auth_enabled,
                                                           .ctx = h});
        endpoints.gateway = gateway_handle;
        endpoints.gateway_ctx = h->gateway;
    }
    h->dashboard = server_dashboard_new(&(struct server_dashboard_options){o->config, o->runtime, o->grpc, o->slow});
    h->metrics = metrics_new();
    endpoints.metrics = h->metrics;
    h->endpoints = endpoints_new(&endpoints);
    return h;
}

void server_http_attach_peers(struct server_http *h, struct peers *peers)
{
    h->peers = peers;
    h->revision_page.peers = peers;
}

void server_http_attach_auto_join(struct server_http *h, const struct server_auto_join *a)
{
    h->auto_join = a;
}

void server_http_attach_health(struct server_http *h, struct outcomes *outcomes, const struct scrub_status *scrub,
                               const char *path_problem, const struct rivals *rivals)
{
    h->outcomes = outcomes;
    h->scrub = scrub;
    h->path_problem = path_problem;
    h->rivals = rivals;
}

void server_http_attach_backup(struct server_http *h, const struct server_backup *backup)
{
    h->backup = backup;
}

void server_http_attach(struct server_http *h, struct node *node, struct rpc_server *rpc,
                        const struct server_store *store)
{
    struct stage_stats *stats;
    struct node_times *times;
    struct rpc_times *maintenance;

    h->node = h->revision_page.node = node;
    h->rpc = rpc;
    h->store = store;
    h->peer_wait_ends_ms = runtime_now_ms(h->o.runtime) + PEER_WAIT_MS;
    rpc_server_attach_pages(rpc, endpoints_grpc(h->endpoints));
    set_constants(h);
    stats = stage_stats(store->booted.stage);
    times = node_times(node);
    maintenance = rpc_server_times(rpc);
    metrics_attach(h->metrics, METRIC_WAL_WRITE, "", &stats->wal_write_seconds);
    metrics_attach(h->metrics, METRIC_WAL_FSYNC, "", &stats->fsync_seconds);
    metrics_attach(h->metrics, METRIC_COMPACTION_PAUSE, "", &stats->compaction_step_ms);
    metrics_attach(h->metrics, METRIC_COMPACTION_TOTAL, "", &times->compaction_ms);
    metrics_attach(h->metrics, METRIC_LEASE_TTL, "", &times->lease_ttl_seconds);
    metrics_attach(h->metrics, METRIC_BACKEND_DEFRAG, "", &maintenance->defragment_seconds);
    metrics_attach(h->metrics, METRIC_BACKEND_SNAPSHOT, "", &maintenance->snapshot_seconds);
    metrics_attach(h->metrics, METRIC_HASH, "", &maintenance->hash_seconds);
    metrics_attach(h->metrics, METRIC_HASH_REV, "", &maintenance->hash_kv_seconds);
    metrics_attach(h->metrics, METRIC_BACKEND_COMMIT, "", &stats->backend_commit_seconds);
}

void server_http_attach_loops(struct server_http *h, struct io_loops *loops)
{
    h->loops = loops;
}

void server_http_free(struct server_http *h)
{
    if (h == NULL)
        return;
    endpoints_free(h->endpoints);
    gateway_free(h->gateway);
    server_dashboard_free(h->dashboard);
    metrics_free(h->metrics);
    mem_free(h);
}

struct http_options server_http_client(struct server_http *h)
{
    struct http_options o = endpoints_client(h->endpoints);

    if (h->gateway != NULL)
        o.body_bytes_max = gateway_body_bytes_max(h->o.grpc.receive_bytes_max);
    return o;
}

struct http_options server_http_probes(struct server_http *h, bool with_metrics)
{
    return with_metrics ? endpoints_probes_and_metrics(h->endpoints) : endpoints_probes(h->endpoints);
}

struct http_options server_http_metrics(struct server_http *h, const char *url)
{
    return endpoints_metrics(h->endpoints, server_dashboard_is_at(h->o.config, url));
}
