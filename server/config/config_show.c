/* config_show -- the effective configuration as one log line, with the keys etcd uses. */
#include "server/config/config_private.h"

#include <stdio.h>
#include <unistd.h>

#include "base/duration.h"
#include "base/version.h"
#include "server/config/redact.h"

const char *config_duration_text(struct config *c, int64_t ns)
{
    char text[DURATION_TEXT_BYTES];

    return config_printf(c, "%s", duration_text(ns, text));
}

#define LIST(key, list)             F_STRS(key, (list).items, (list).count)
#define REDACTED(arena, key, value) F_STR(key, redact_value(arena, BYTES_LIT(key), value))

static const char *joined(struct arena *a, const struct config_list *list)
{
    struct buf b = {0};

    for (size_t i = 0; i < list->count; i++)
        buf_printf(&b, "%s%s", i == 0 ? "" : ",", list->items[i]);
    return arena_take_text(a, &b);
}

void config_log(const struct config *c, struct logger *logger, bool member_initialized)
{
    long cpus = sysconf(_SC_NPROCESSORS_ONLN);
    struct arena scratch = {0};
    char member_dir[4096];

    snprintf(member_dir, sizeof member_dir, "%s/member", c->data_dir);
    log_info(
        logger, "starting an etcd server", F_STR("etcd-version", ETCD_VERSION), F_STR("orlop-version", ORLOP_VERSION),
        F_STR("compiler", __VERSION__), F_INT("max-cpu-available", cpus),
        F_BOOL("member-initialized", member_initialized), F_STR("name", c->name), F_STR("data-dir", c->data_dir),
        F_STR("wal-dir", c->wal_dir), F_STR("wal-dir-dedicated", c->wal_dir), F_STR("member-dir", member_dir),
        F_BOOL("force-new-cluster", c->force_new_cluster),
        F_NS("heartbeat-interval", (int64_t)c->heartbeat_interval_ms * 1000000),
        F_NS("election-timeout", (int64_t)c->election_timeout_ms * 1000000),
        F_BOOL("initial-election-tick-advance", c->initial_election_tick_advance),
        F_UINT("snapshot-count", c->snapshot_count), F_UINT("max-wals", c->max_wals),
        F_UINT("max-snapshots", c->max_snapshots), F_UINT("snapshot-catchup-entries", c->snapshot_catchup_entries),
        LIST("initial-advertise-peer-urls", c->initial_advertise_peer_urls),
        LIST("listen-peer-urls", c->listen_peer_urls), LIST("advertise-client-urls", c->advertise_client_urls),
        LIST("listen-client-urls", c->listen_client_urls), LIST("listen-client-http-urls", c->listen_client_http_urls),
        LIST("listen-metrics-urls", c->listen_metrics_urls), F_STR("local-address", c->local_address),
        LIST("cors", c->cors), LIST("host-whitelist", c->host_whitelist), F_STR("initial-cluster", c->initial_cluster),
        F_STR("initial-cluster-state", c->initial_cluster_state),
        F_STR("initial-cluster-token", c->initial_cluster_token), F_INT("quota-backend-bytes", c->quota_backend_bytes),
        F_UINT("max-request-bytes", c->max_request_bytes), F_UINT("max-txn-ops", c->max_txn_ops),
        F_UINT("max-concurrent-streams", c->max_concurrent_streams),
        F_INT("memory-budget-bytes", c->memory_budget_bytes), F_UINT("io-threads", c->io_threads),
        F_STR("relaxed-prefix", joined(&scratch, &c->relaxed_prefix)), REDACTED(&scratch, "witness", c->witness),
        REDACTED(&scratch, "backup-target", c->backup_target), F_BOOL("auto-restore", c->auto_restore),
        F_STR("backup-key-file", c->backup_key_file), F_BOOL("backup-s3-instance-role", c->backup_s3_instance_role),
        F_BOOL("pre-vote", c->pre_vote), F_BOOL("auto-join", c->auto_join), F_STR("feature-gates", c->feature_gates),
        F_BOOL("initial-corrupt-check", c->gates[GATE_INITIAL_CORRUPT_CHECK]),
        F_NS("corrupt-check-time-interval", c->corrupt_check_time),
        F_NS("compact-check-time-interval", c->compact_hash_check_time),
        F_STR("auto-compaction-mode", c->auto_compaction_mode),
        F_BOOL("auto-compaction-at-quota", c->auto_compaction_at_quota),
        F_NS("auto-compaction-retention", c->auto_compaction_retention),
        F_NS("auto-compaction-interval", c->auto_compaction_retention), F_STR("discovery-token", c->discovery_token),
        REDACTED(&scratch, "discovery-endpoints", joined(&scratch, &c->discovery_endpoints)),
        F_NS("discovery-dial-timeout", c->discovery_dial_timeout),
        F_NS("discovery-request-timeout", c->discovery_request_timeout),
        F_NS("discovery-keepalive-time", c->discovery_keepalive_time),
        F_NS("discovery-keepalive-timeout", c->discovery_keepalive_timeout),
        F_BOOL("discovery-insecure-transport", c->discovery_insecure_transport),
        F_BOOL("discovery-insecure-skip-tls-verify", c->discovery_insecure_skip_tls_verify),
        F_STR("discovery-cert", c->discovery_cert), F_STR("discovery-key", c->discovery_key),
        F_STR("discovery-cacert", c->discovery_cacert), REDACTED(&scratch, "discovery-user", c->discovery_user),
        F_NS("downgrade-check-interval", c->downgrade_check_time), F_INT("max-learners", c->max_learners),
        F_STR("metrics", c->metrics), F_UINT("usage-prefix-depth", c->usage_prefix_depth),
        F_BOOL("enable-dashboard", c->enable_dashboard), F_BOOL("unsafe-no-fsync", c->unsafe_no_fsync),
        F_NS("watch-progress-notify-interval", c->watch_progress_notify_interval),
        F_STR("v2-deprecation", "write-only"));
    arena_deinit(&scratch);
}
