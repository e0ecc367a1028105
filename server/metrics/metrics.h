/* metrics -- a member's Prometheus metrics, under etcd's names.
 *
 * One table lists every family with its type, buckets and help text. A family is exported once one of its series has
 * been registered with metrics_series(). Registering takes a lock and allocates, so do it at startup and keep the
 * pointer. An update is a relaxed atomic operation, on any thread. Values that are kept elsewhere (the node's counters,
 * the store's sizes) are set just before rendering.
 *
 * Label cardinality is bounded, because some values come from clients: a family has at most METRIC_SERIES_MAX series,
 * and further label sets share the first series. */
#ifndef ORLOP_SERVER_METRICS_H
#define ORLOP_SERVER_METRICS_H

#include "base/buf.h"
#include "base/histogram.h"
#include "server/net/grpc/grpc.h"

enum metric_type { METRIC_COUNTER, METRIC_GAUGE, METRIC_HISTOGRAM };

/* id, name, type, histogram: bound of the first bucket, number of buckets (each twice the one
 * before); help */
#define METRIC_LIST(X)                                                                                                 \
    X(CLUSTER_VERSION, "etcd_cluster_version", GAUGE, 0, 0, "Cluster version, as a label.")                            \
    X(AUTH_REVISION, "etcd_debugging_auth_revision", GAUGE, 0, 0, "Current auth revision.")                            \
    X(COMPACT_REVISION, "etcd_debugging_mvcc_compact_revision", GAUGE, 0, 0, "Revision of the last compaction.")       \
    X(CURRENT_REVISION, "etcd_debugging_mvcc_current_revision", GAUGE, 0, 0, "Current revision.")                      \
    X(LEASE_GRANTED, "etcd_debugging_lease_granted_total", COUNTER, 0, 0, "Leases granted.")                           \
    X(LEASE_RENEWED, "etcd_debugging_lease_renewed_total", COUNTER, 0, 0, "Lease renewals by the leader.")             \
    X(LEASE_REVOKED, "etcd_debugging_lease_revoked_total", COUNTER, 0, 0, "Leases revoked.")                           \
    X(LEASE_TTL, "etcd_debugging_lease_ttl_total", HISTOGRAM, 1, 24, "TTLs of granted leases, in seconds.")            \
    X(COMPACTION_KEYS, "etcd_debugging_mvcc_db_compaction_keys_total", COUNTER, 0, 0,                                  \
      "Records removed by compaction.")                                                                                \
    X(COMPACTION_LAST, "etcd_debugging_mvcc_db_compaction_last", GAUGE, 0, 0, "Unix time of the last compaction.")     \
    X(COMPACTION_PAUSE, "etcd_debugging_mvcc_db_compaction_pause_duration_milliseconds", HISTOGRAM, 1, 13,             \
      "Duration of a compaction batch, in milliseconds.")                                                              \
    X(COMPACTION_TOTAL, "etcd_debugging_mvcc_db_compaction_total_duration_milliseconds", HISTOGRAM, 100, 14,           \
      "Total duration of a compaction, in milliseconds.")                                                              \
    X(EVENTS, "etcd_debugging_mvcc_events_total", COUNTER, 0, 0, "Events sent by watches.")                            \
    X(KEYS, "etcd_debugging_mvcc_keys_total", GAUGE, 0, 0, "Number of keys.")                                          \
    X(PENDING_EVENTS, "etcd_debugging_mvcc_pending_events_total", GAUGE, 0, 0, "Watch events waiting to be sent.")     \
    X(SLOW_WATCHERS, "etcd_debugging_mvcc_slow_watcher_total", GAUGE, 0, 0, "Slow (unsynced) watchers.")               \
    X(PUT_SIZE, "etcd_debugging_mvcc_total_put_size_in_bytes", GAUGE, 0, 0, "Bytes put since startup.")                \
    X(WATCH_STREAMS, "etcd_debugging_mvcc_watch_stream_total", GAUGE, 0, 0, "Watch streams.")                          \
    X(WATCHERS, "etcd_debugging_mvcc_watcher_total", GAUGE, 0, 0, "Watches.")                                          \
    X(ALARMS, "etcd_debugging_server_alarms", GAUGE, 0, 0, "Alarms by member and type.")                               \
    X(LEASE_EXPIRED, "etcd_debugging_server_lease_expired_total", COUNTER, 0, 0, "Leases that expired.")               \
    X(BACKEND_COMMIT, "etcd_disk_backend_commit_duration_seconds", HISTOGRAM, 0.001, 14,                               \
      "Latency of database commits, in seconds.")                                                                      \
    X(BACKEND_DEFRAG, "etcd_disk_backend_defrag_duration_seconds", HISTOGRAM, .1, 13,                                  \
      "Duration of Defragment, in seconds.")                                                                           \
    X(BACKEND_SNAPSHOT, "etcd_disk_backend_snapshot_duration_seconds", HISTOGRAM, .01, 17,                             \
      "Duration of snapshot streaming, in seconds.")                                                                   \
    X(DEFRAG_INFLIGHT, "etcd_disk_defrag_inflight", GAUGE, 0, 0, "1 while Defragment runs.")                           \
    X(WAL_FSYNC, "etcd_disk_wal_fsync_duration_seconds", HISTOGRAM, 0.001, 14, "WAL fsync latency, in seconds.")       \
    X(WAL_WRITE_BYTES, "etcd_disk_wal_write_bytes_total", GAUGE, 0, 0, "Bytes written to the WAL.")                    \
    X(WAL_WRITE, "etcd_disk_wal_write_duration_seconds", HISTOGRAM, 0.001, 14, "WAL write latency, in seconds.")       \
    X(DB_SIZE, "etcd_mvcc_db_total_size_in_bytes", GAUGE, 0, 0, "Database size counted against the quota, in bytes.")  \
    X(DB_SIZE_IN_USE, "etcd_mvcc_db_total_size_in_use_in_bytes", GAUGE, 0, 0,                                          \
      "Database size without free space, in bytes. Equals the total size, because there is no fragmentation.")         \
    X(DELETES, "etcd_mvcc_delete_total", COUNTER, 0, 0, "Delete operations applied.")                                  \
    X(HASH, "etcd_mvcc_hash_duration_seconds", HISTOGRAM, .01, 15, "Duration of Hash, in seconds.")                    \
    X(HASH_REV, "etcd_mvcc_hash_rev_duration_seconds", HISTOGRAM, .01, 15, "Duration of HashKV, in seconds.")          \
    X(PUTS, "etcd_mvcc_put_total", COUNTER, 0, 0, "Put operations applied.")                                           \
    X(RANGES, "etcd_mvcc_range_total", COUNTER, 0, 0, "Range operations.")                                             \
    X(TXNS, "etcd_mvcc_txn_total", COUNTER, 0, 0, "Transactions applied.")                                             \
    X(ACTIVE_PEERS, "etcd_network_active_peers", GAUGE, 0, 0, "1 while the peer is connected.")                        \
    X(CLIENT_RECEIVED, "etcd_network_client_grpc_received_bytes_total", COUNTER, 0, 0, "Bytes received from clients.") \
    X(CLIENT_SENT, "etcd_network_client_grpc_sent_bytes_total", COUNTER, 0, 0, "Bytes sent to clients.")               \
    X(DISCONNECTED_PEERS, "etcd_network_disconnected_peers_total", COUNTER, 0, 0, "Disconnections from the peer.")     \
    X(KNOWN_PEERS, "etcd_network_known_peers", GAUGE, 0, 0, "1 for each peer of the cluster.")                         \
    X(PEER_RECEIVED, "etcd_network_peer_received_bytes_total", COUNTER, 0, 0, "Bytes received from the peer.")         \
    X(PEER_RECEIVED_FAILURES, "etcd_network_peer_received_failures_total", COUNTER, 0, 0,                              \
      "Invalid messages received from the peer.")                                                                      \
    X(PEER_ROUND_TRIP, "etcd_network_peer_round_trip_time_seconds", HISTOGRAM, 0.0001, 16,                             \
      "Round-trip time to the peer, in seconds.")                                                                      \
    X(PEER_SENT, "etcd_network_peer_sent_bytes_total", COUNTER, 0, 0, "Bytes sent to the peer.")                       \
    X(PEER_SENT_FAILURES, "etcd_network_peer_sent_failures_total", COUNTER, 0, 0,                                      \
      "Messages that could not be sent to the peer.")                                                                  \
    X(SNAPSHOT_RECEIVE_FAILURES, "etcd_network_snapshot_receive_failures", COUNTER, 0, 0,                              \
      "Failed snapshot transfers from the peer.")                                                                      \
    X(SNAPSHOT_RECEIVE_INFLIGHTS, "etcd_network_snapshot_receive_inflights_total", GAUGE, 0, 0,                        \
      "Snapshots being received from the peer.")                                                                       \
    X(SNAPSHOT_RECEIVE_SUCCESS, "etcd_network_snapshot_receive_success", COUNTER, 0, 0,                                \
      "Snapshots received from the peer.")                                                                             \
    X(SNAPSHOT_RECEIVE_DURATION, "etcd_network_snapshot_receive_total_duration_seconds", HISTOGRAM, 0.1, 10,           \
      "Time to receive a snapshot, in seconds.")                                                                       \
    X(SNAPSHOT_SEND_FAILURES, "etcd_network_snapshot_send_failures", COUNTER, 0, 0,                                    \
      "Failed snapshot transfers to the peer.")                                                                        \
    X(SNAPSHOT_SEND_INFLIGHTS, "etcd_network_snapshot_send_inflights_total", GAUGE, 0, 0,                              \
      "Snapshots being sent to the peer.")                                                                             \
    X(SNAPSHOT_SEND_SUCCESS, "etcd_network_snapshot_send_success", COUNTER, 0, 0,                                      \
      "Snapshots sent to the peer successfully.")                                                                      \
    X(SNAPSHOT_SEND_DURATION, "etcd_network_snapshot_send_total_duration_seconds", HISTOGRAM, 0.1, 10,                 \
      "Time to send a snapshot, in seconds.")                                                                          \
    X(STREAM_FAILURES, "etcd_network_server_stream_failures_total", COUNTER, 0, 0, "Streams that failed.")             \
    X(APPLY_DURATION, "etcd_server_apply_duration_seconds", HISTOGRAM, 0.0001, 20, "Apply latency, in seconds.")       \
    X(CLIENT_REQUESTS, "etcd_server_client_requests_total", COUNTER, 0, 0,                                             \
      "Client requests by type and client API version.")                                                               \
    X(FEATURE_ENABLED, "etcd_server_feature_enabled", GAUGE, 0, 0, "1 if the feature gate is enabled.")                \
    X(GO_VERSION, "etcd_server_go_version", GAUGE, 0, 0,                                                               \
      "For compatibility: etcd reports its Go version here, as a label.")                                              \
    X(HAS_LEADER, "etcd_server_has_leader", GAUGE, 0, 0, "1 if this member has a leader.")                             \
    X(HEALTH_FAILURES, "etcd_server_health_failures", COUNTER, 0, 0, "Failed /health requests.")                       \
    X(HEALTH_SUCCESS, "etcd_server_health_success", COUNTER, 0, 0, "Successful /health requests.")                     \
    X(HEALTHCHECK, "etcd_server_healthcheck", GAUGE, 0, 0, "Result of the last check of /livez and /readyz.")          \
    X(HEALTHCHECKS, "etcd_server_healthchecks_total", COUNTER, 0, 0, "Checks of /livez and /readyz by result.")        \
    X(SERVER_ID, "etcd_server_id", GAUGE, 0, 0, "ID of this member, as a label.")                                      \
    X(IS_LEADER, "etcd_server_is_leader", GAUGE, 0, 0, "1 if this member is the leader.")                              \
    X(IS_LEARNER, "etcd_server_is_learner", GAUGE, 0, 0, "1 if this member is a learner.")                             \
    X(LEADER_CHANGES, "etcd_server_leader_changes_seen_total", COUNTER, 0, 0, "Leader changes seen.")                  \
    X(LEARNER_PROMOTIONS, "etcd_server_learner_promote_successes", COUNTER, 0, 0,                                      \
      "Learners that this leader promoted.")                                                                           \
    X(PROPOSALS_APPLIED, "etcd_server_proposals_applied_total", GAUGE, 0, 0, "Last applied index.")                    \
    X(PROPOSALS_COMMITTED, "etcd_server_proposals_committed_total", GAUGE, 0, 0, "Last committed index.")              \
    X(PROPOSALS_FAILED, "etcd_server_proposals_failed_total", COUNTER, 0, 0, "Failed proposals.")                      \
    X(PROPOSALS_PENDING, "etcd_server_proposals_pending", GAUGE, 0, 0, "Pending proposals.")                           \
    X(QUOTA, "etcd_server_quota_backend_bytes", GAUGE, 0, 0, "Storage quota, in bytes.")                               \
    X(RANGE_DURATION, "etcd_server_range_duration_seconds", HISTOGRAM, 0.0001, 20, "Range latency, in seconds.")       \
    X(READ_INDEXES_FAILED, "etcd_server_read_indexes_failed_total", COUNTER, 0, 0, "Failed ReadIndex requests.")       \
    X(REQUEST_DURATION, "etcd_server_request_duration_seconds", HISTOGRAM, 0.001, 14, "Request latency, in seconds.")  \
    X(SLOW_APPLY, "etcd_server_slow_apply_total", COUNTER, 0, 0, "Slow applies.")                                      \
    X(SLOW_READ_INDEXES, "etcd_server_slow_read_indexes_total", COUNTER, 0, 0, "Slow ReadIndex requests.")             \
    X(SERVER_VERSION, "etcd_server_version", GAUGE, 0, 0, "Version of this server, as a label.")                       \
    X(FD_LIMIT, "os_fd_limit", GAUGE, 0, 0, "Limit on open file descriptors.")                                         \
    X(FD_USED, "os_fd_used", GAUGE, 0, 0, "Open file descriptors.")                                                    \
    X(BACKUP_AGE, "orlop_backup_age_seconds", GAUGE, 0, 0,                                                             \
      "Age of the newest restorable point, in seconds. NaN while unknown; +Inf once unknown for a minute.")            \
    X(BACKUP_FAILING, "orlop_backup_failing", GAUGE, 0, 0,                                                             \
      "1 while the backup target is unavailable or the backup cannot be restored.")                                    \
    X(BACKUP_DELAY, "orlop_backup_delay_seconds", GAUGE, 0, 0, "The value of --backup-delay.")                         \
    X(BACKUP_COPIES, "orlop_backup_copies_total", COUNTER, 0, 0, "Base backups completed.")                            \
    X(AUTO_JOIN_SPLIT, "orlop_auto_join_split_members", GAUGE, 0, 0,                                                   \
      "Size of this member's --initial-cluster if it omits voters and could form a second cluster, else 0.")           \
    X(AUTO_JOIN_URLS_PENDING, "orlop_auto_join_urls_pending", GAUGE, 0, 0,                                             \
      "1 while this member waits for the leader to register its peer URLs.")                                           \
    X(BACKUP_FAILURES, "orlop_backup_failures_total", COUNTER, 0, 0, "Failed backup operations.")                      \
    X(BACKUP_PUT_BYTES, "orlop_backup_put_bytes_total", COUNTER, 0, 0, "Bytes written to the backup target.")          \
    X(BACKUP_VERIFY_INTERVAL, "orlop_backup_verify_interval_seconds", GAUGE, 0, 0,                                     \
      "The value of --backup-verify-interval; 0 = never.")                                                             \
    X(BACKUP_VERIFIED, "orlop_backup_verified_timestamp_seconds", GAUGE, 0, 0,                                         \
      "Unix time of the last successful backup verification (test restore).")                                          \
    X(CONNECTIONS_PERCENT, "orlop_connections_used_percent", GAUGE, 0, 0,                                              \
      "Client connections, as a percentage of their limit.")                                                           \
    X(TABLES_VERIFIED, "orlop_tables_verified_timestamp_seconds", GAUGE, 0, 0,                                         \
      "Unix time at which the last full verification of the table files began, or 0.")                                 \
    X(LEVEL0_FILES, "orlop_level0_files", GAUGE, 0, 0, "Level-0 files of the RocksDB column family that has most.")    \
    X(COMPACTION_BACKLOG, "orlop_rocksdb_backlog_percent", GAUGE, 0, 0,                                                \
      "How close level 0 is to a write stall. Above 40, the member throttles its own clients.")                        \
    X(PENDING_BYTES, "orlop_rocksdb_pending_compaction_bytes", GAUGE, 0, 0,                                            \
      "Estimate of the bytes that RocksDB's compactions must still rewrite.")                                          \
    X(WRITES_STALLED, "orlop_writes_stalled_milliseconds_total", COUNTER, 0, 0,                                        \
      "Time in which RocksDB has stopped writes, to wait for a flush or a compaction.")                                \
    X(WRITES_THROTTLED, "orlop_writes_throttled_milliseconds_total", COUNTER, 0, 0,                                    \
      "Time in which writes were admitted more slowly, so that RocksDB could catch up.")                               \
    X(PRESSURE, "orlop_upkeep_pressure_percent", GAUGE, 0, 0,                                                          \
      "How far background work is slowed down for writes: scrubs and backups first, and above 50 compaction.")         \
    X(REMOVAL_BACKLOG, "orlop_compaction_backlog_revisions", GAUGE, 0, 0,                                              \
      "Compacted revisions whose removal has not ended.")                                                              \
    X(BASE_BACKLOG, "orlop_backup_base_backlog_bytes", GAUGE, 0, 0,                                                    \
      "Upper bound of the bytes that a running base backup must still upload.")                                        \
    X(EXPIRING_CLIENTS, "orlop_client_certificates_expiring", GAUGE, 0, 0,                                             \
      "Recent clients whose certificates have expired or soon will.")                                                  \
    X(CERTIFICATE_LIFETIME, "orlop_certificate_lifetime_seconds", GAUGE, 0, 0,                                         \
      "Lifetime of the first certificate to expire in a TLS file, by flag.")                                           \
    X(CERTIFICATE_EXPIRY, "orlop_certificate_expiry_timestamp_seconds", GAUGE, 0, 0,                                   \
      "Unix time at which the first certificate in a TLS file expires, by the flag that names the file.")              \
    X(CONSISTENCY, "orlop_consistency_members", GAUGE, 0, 0, "Other members, by the result of the consistency check.") \
    X(DB_LIVE_SIZE, "orlop_db_live_size_bytes", GAUGE, 0, 0, "Database size without the history, in bytes.")           \
    X(DB_PHYSICAL_SIZE, "orlop_db_physical_size_bytes", GAUGE, 0, 0, "Size of the database files on disk, in bytes.")  \
    X(DISK_FETCHES, "orlop_disk_fetches_total", COUNTER, 0, 0,                                                         \
      "Key reads that missed every cache, including the page cache.")                                                  \
    X(DISK_FREE, "orlop_disk_free_bytes", GAUGE, 0, 0, "Free space on the data directory's disk, in bytes.")           \
    X(WAL_DISK_FREE, "orlop_wal_disk_free_bytes", GAUGE, 0, 0, "Free space on the WAL's disk (--wal-dir), in bytes.")  \
    X(DISK_FULL, "orlop_disk_full", GAUGE, 0, 0, "1 while this member's disk is full.")                                \
    X(EARLY_ELECTIONS, "orlop_early_elections_total", COUNTER, 0, 0,                                                   \
      "Elections that this member started before the election timeout, because the leader seemed down.")               \
    X(FORCE_SET, "orlop_force_new_cluster_set", GAUGE, 0, 0,                                                           \
      "1 if this member runs with --force-new-cluster, or is named by --force-new-cluster-on.")                        \
    X(FORCE_UNKNOWN, "orlop_force_new_cluster_unknown_name", GAUGE, 0, 0,                                              \
      "1 if this member's --force-new-cluster-on names no member.")                                                    \
    X(OTHER_HISTORY, "orlop_other_history_peers", GAUGE, 0, 0,                                                         \
      "Members that dial this one with the same cluster ID but another history.")                                      \
    X(LEASE_DATES_USED, "orlop_lease_dates_used", GAUGE, 0, 0,                                                         \
      "1 if TTLs would run on with this member as the new leader; 0 if a wrong clock or an etcd member would restart " \
      "them.")                                                                                                         \
    X(PROPOSALS_RESUBMITTED, "orlop_proposals_resubmitted_total", COUNTER, 0, 0,                                       \
      "Proposals that were lost in a leader change and submitted again.")                                              \
    X(READ_BLOCK_BYTES, "orlop_read_block_bytes_total", COUNTER, 0, 0,                                                 \
      "Compressed bytes of the SST blocks that scans and value reads have loaded.")                                    \
    X(AUDIT_LINES_LOST, "orlop_audit_lines_lost_total", COUNTER, 0, 0,                                                 \
      "Lines of --audit-log that were lost to a slow or full disk.")                                                   \
    X(PREFIX_QUOTA_PERCENT, "orlop_prefix_quota_used_percent", GAUGE, 0, 0,                                            \
      "How much of its quota the fullest prefix has used; 0 without quota rules.")                                     \
    X(PROOF_FAILING, "orlop_proof_failing", GAUGE, 0, 0,                                                               \
      "1 while a proof of health fails: writes, reads, leases, calls, tables, or messages or dial to a connected "     \
      "peer.")                                                                                                         \
    X(READ_FALLBACKS, "orlop_read_fallbacks_total", COUNTER, 0, 0,                                                     \
      "Value lookups that fell back to RocksDB: the value was not flushed yet, or its SST file could not be read "     \
      "directly.")                                                                                                     \
    X(READ_PREFETCHED, "orlop_read_prefetched_values_total", COUNTER, 0, 0,                                            \
      "Values that prefetches have read. The other orlop_read metrics leave prefetches out.")                          \
    X(READ_ROWS, "orlop_read_rows_total", COUNTER, 0, 0, "Rows that scans have stepped over, deleted ones included.")  \
    X(READ_VALUES, "orlop_read_values_total", COUNTER, 0, 0, "Values read from the history.")                          \
    X(WITNESS_FAILING, "orlop_witness_failing", GAUGE, 0, 0,                                                           \
      "1 while this member's witness is unreachable, lost or not set up.")                                             \
    X(WITNESS_ONE_COPY, "orlop_witness_one_copy", GAUGE, 0, 0,                                                         \
      "1 while this member leads with the witness's vote, and alone stores the writes.")                               \
    X(TRACE_SPANS_SENT, "orlop_trace_spans_sent_total", COUNTER, 0, 0, "Trace spans accepted by the collector.")       \
    X(TRACE_SPANS_DROPPED, "orlop_trace_spans_dropped_total", COUNTER, 0, 0,                                           \
      "Trace spans dropped because the collector was slow or unreachable.")

/* Families for things that orlop does not do, or does not measure separately: bbolt's commit steps, the gRPC proxy, the
 * v2 store, and heartbeats delayed by the disk. They are always zero, and exist because checks and dashboards expect
 * the names. */
#define METRIC_IDLE_LIST(X)                                                                                            \
    X(COMMIT_REBALANCE, "etcd_debugging_disk_backend_commit_rebalance_duration_seconds", HISTOGRAM, 0.001, 14, IDLE)   \
    X(COMMIT_SPILL, "etcd_debugging_disk_backend_commit_spill_duration_seconds", HISTOGRAM, 0.001, 14, IDLE)           \
    X(COMMIT_WRITE, "etcd_debugging_disk_backend_commit_write_duration_seconds", HISTOGRAM, 0.001, 14, IDLE)           \
    X(INDEX_COMPACTION, "etcd_debugging_mvcc_index_compaction_pause_duration_milliseconds", HISTOGRAM, 0.5, 14, IDLE)  \
    X(LOOP_CONTROL, "etcd_debugging_server_watch_send_loop_control_stream_duration_seconds", HISTOGRAM, 0.001, 14,     \
      IDLE)                                                                                                            \
    X(LOOP_PROGRESS, "etcd_debugging_server_watch_send_loop_progress_duration_seconds", HISTOGRAM, 0.001, 14, IDLE)    \
    X(LOOP_WATCH, "etcd_debugging_server_watch_send_loop_watch_stream_duration_seconds", HISTOGRAM, 0.001, 14, IDLE)   \
    X(LOOP_EVENT, "etcd_debugging_server_watch_send_loop_watch_stream_duration_per_event_seconds", HISTOGRAM, 0.001,   \
      14, IDLE)                                                                                                        \
    X(SNAP_MARSHALLING, "etcd_debugging_snap_save_marshalling_duration_seconds", HISTOGRAM, 0.001, 14, IDLE)           \
    X(SNAP_SAVE, "etcd_debugging_snap_save_total_duration_seconds", HISTOGRAM, 0.001, 14, IDLE)                        \
    X(V2_EXPIRES, "etcd_debugging_store_expires_total", COUNTER, 0, 0, IDLE)                                           \
    X(V2_WATCH_REQUESTS, "etcd_debugging_store_watch_requests_total", COUNTER, 0, 0, IDLE)                             \
    X(V2_WATCHERS, "etcd_debugging_store_watchers", GAUGE, 0, 0, IDLE)                                                 \
    X(PROXY_HITS, "etcd_grpc_proxy_cache_hits_total", GAUGE, 0, 0, IDLE)                                               \
    X(PROXY_KEYS, "etcd_grpc_proxy_cache_keys_total", GAUGE, 0, 0, IDLE)                                               \
    X(PROXY_MISSES, "etcd_grpc_proxy_cache_misses_total", GAUGE, 0, 0, IDLE)                                           \
    X(PROXY_EVENTS, "etcd_grpc_proxy_events_coalescing_total", COUNTER, 0, 0, IDLE)                                    \
    X(PROXY_WATCHERS, "etcd_grpc_proxy_watchers_coalescing_total", GAUGE, 0, 0, IDLE)                                  \
    X(DB_OPEN_READS, "etcd_mvcc_db_open_read_transactions", GAUGE, 0, 0, IDLE)                                         \
    X(HEARTBEAT_FAILURES, "etcd_server_heartbeat_send_failures_total", COUNTER, 0, 0, IDLE)                            \
    X(SNAPSHOT_APPLYING, "etcd_server_snapshot_apply_in_progress_total", GAUGE, 0, 0, IDLE)                            \
    X(SNAP_DB_FSYNC, "etcd_snap_db_fsync_duration_seconds", HISTOGRAM, 0.001, 14, IDLE)                                \
    X(SNAP_DB_SAVE, "etcd_snap_db_save_total_duration_seconds", HISTOGRAM, 0.1, 10, IDLE)                              \
    X(SNAP_FSYNC, "etcd_snap_fsync_duration_seconds", HISTOGRAM, 0.001, 14, IDLE)

enum metric_id {
#define METRIC_ENUM(id, name, type, first, count, help) METRIC_##id,
    METRIC_LIST(METRIC_ENUM) METRIC_IDLE_LIST(METRIC_ENUM)
#undef METRIC_ENUM
        METRIC_ID_COUNT,
    METRIC_IDLE_FIRST = METRIC_COMMIT_REBALANCE
};

enum { METRIC_SERIES_MAX = 256 };

struct metrics;
struct metric_series;

struct metrics *metrics_new(void);
void metrics_free(struct metrics *m);

/* The series with these labels, rendered as `a="x",b="y"` or "" (see metric_label()). Made on first
 * use; lives as long as `m`. Any thread. */
struct metric_series *metrics_series(struct metrics *m, enum metric_id id, const char *labels);

/* Values of a gauge that are shown as NaN and +Inf. */
#define METRIC_NAN      INT64_MIN
#define METRIC_INFINITE (INT64_MIN + 1)
void metric_set(struct metric_series *s, int64_t value); /* a gauge, or a counter kept elsewhere */
void metric_add(struct metric_series *s, uint64_t n);

/* Exports a histogram that is kept elsewhere. It is borrowed as long as `m` lives. */
void metrics_attach(struct metrics *m, enum metric_id id, const char *labels, const struct histogram *histogram);

/* metrics_series() and metric_set() in one call, for values that are rarely set. */
void metrics_set(struct metrics *m, enum metric_id id, const char *labels, int64_t value);

/* Sets every series of a family to 0. */
void metrics_clear(struct metrics *m, enum metric_id id);

/* Appends `name="value"` with the value escaped, after a comma unless `labels` is empty. */
void metric_label(struct buf *labels, const char *name, struct bytes value);

/* gRPC counters as server/net keeps them. */
struct metrics_grpc {
    const struct grpc_method *methods;
    const struct grpc_method_stats *stats;
    size_t count;
    bool histograms; /* --metrics=extensive */
};

/* Appends everything in Prometheus' text format, families in order of name; process_* and os_fd_*
 * are read here. `grpc` may be NULL. */
void metrics_render(struct metrics *m, const struct metrics_grpc *grpc, struct buf *out);

#endif
