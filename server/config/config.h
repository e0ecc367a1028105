/* config -- what a member is told: command line, ETCD_* environment, configuration file.
 *
 * One table (config_table.c) has a row for every flag of etcd 3.7 and our own: name, type,
 * default, key in the file, help, and why a flag has no effect. Everything else in config_*.c
 * walks that table:
 *
 *   config_load        config.c        flags as Go's parser takes them, then the file, else the environment
 *                      config_file.c   YAML or JSON
 *                      config_value.c  text to typed value     config_url.c  the rules for URLs
 *                      config_check.c  what the values must fulfil together, derived values
 *   config_help        config_help.c   usage, --help, --help-all, --version
 *   config_log         config_show.c   the effective configuration as one log line
 *
 * Precedence is etcd's: with a file, flags and environment are checked for syntax and then
 * ignored; without, a flag wins over its default, a variable too, and both for the same flag is
 * an error. Nothing is silently ignored: a flag without effect says so in a warning.
 *
 * Fields are named like the flags. Times are nanoseconds unless the name says _ms. Everything is
 * owned by the config and constant after config_load(). */
#ifndef ORLOP_SERVER_CONFIG_CONFIG_H
#define ORLOP_SERVER_CONFIG_CONFIG_H

#include "base/arena.h"
#include "base/err.h"
#include "base/logger.h"
#include "server/config/memory_budget.h"
#include "server/log/log.h"

struct config_list {
    const char *const *items;
    size_t count;
};

/* One name of --initial-cluster, with all URLs it is given. */
struct config_peer {
    const char *name;
    struct config_list urls; /* sorted */
};

enum config_gate {
    GATE_COMPACT_HASH_CHECK,
    GATE_FAST_LEASE_KEEP_ALIVE,
    GATE_INITIAL_CORRUPT_CHECK,
    GATE_LEASE_CHECKPOINT,
    GATE_LEASE_CHECKPOINT_PERSIST,
    GATE_NON_BLOCKING_DEFRAG,
    GATE_PRIORITY_REQUEST,
    GATE_RESPONSE_HEADERS_V38,
    GATE_SET_MEMBER_LOCAL_ADDR,
    GATE_STOP_GRPC_SERVICE_ON_DEFRAG,
    GATE_TXN_MODE_WRITE_WITH_SHARED_BUFFER,
    GATE_COUNT
};

struct config {
    /* member */
    /* data_dir is never empty; wal_dir "" = inside data_dir */
    const char *name, *data_dir, *wal_dir;
    uint64_t snapshot_count, snapshot_catchup_entries;
    uint64_t max_snapshots, max_wals;
    uint64_t heartbeat_interval_ms, election_timeout_ms;
    bool initial_election_tick_advance;
    struct config_list listen_peer_urls, listen_client_urls, listen_client_http_urls, listen_metrics_urls;
    int64_t quota_backend_bytes; /* never 0; negative = unlimited */
    uint64_t max_txn_ops, max_request_bytes;
    uint32_t max_concurrent_streams; /* never 0: UINT32_MAX = no limit */
    int64_t grpc_keepalive_min_time, grpc_keepalive_interval, grpc_keepalive_timeout; /* > 0 */
    bool socket_reuse_port, socket_reuse_address;
    int64_t raft_read_timeout, raft_write_timeout;
    /* our own: caches, memtables, log tail and streams together; > 0 */
    int64_t memory_budget_bytes;
    uint64_t cache_basis_bytes, page_cache_bytes; /* no flags: server/config/memory_budget.h */
    uint64_t io_threads;                          /* our own; 1 to 64 once loaded */
    struct config_list relaxed_prefix;            /* our own: of keys whose writes a sole voter need not sync at once */
    bool memory_mlock;
    const char *backend_bbolt_freelist_type;
    int64_t backend_batch_interval, backend_batch_limit;
    uint64_t bootstrap_defrag_threshold_megabytes;

    /* cluster */
    struct config_list initial_advertise_peer_urls, advertise_client_urls; /* sorted */
    /* of connections to other members; "": any (SetMemberLocalAddr) */
    const char *local_address;
    const char *initial_cluster;               /* "name=url,name=url", as given or derived */
    const struct config_peer *initial_members; /* the same, by name */
    size_t initial_member_count;
    const char *initial_cluster_state; /* "new" or "existing" */
    const char *initial_cluster_token;
    bool strict_reconfig_check, pre_vote;
    int64_t max_learners;
    const char *discovery_token, *discovery_cert, *discovery_key, *discovery_cacert, *discovery_user,
        *discovery_password, *discovery_srv, *discovery_srv_name, *discovery_fallback;
    struct config_list discovery_endpoints;
    int64_t discovery_dial_timeout, discovery_request_timeout, discovery_keepalive_time, discovery_keepalive_timeout;
    bool discovery_insecure_transport, discovery_insecure_skip_tls_verify;
    const char *auto_compaction_mode; /* "periodic" or "revision" */
    bool auto_compaction_at_quota;
    const char *auto_compaction_retention_text;
    int64_t auto_compaction_retention; /* periodic: ns; revision: revisions; <= 0: off */
    int64_t compaction_batch_limit;    /* > 0 */
    int64_t compaction_sleep_interval; /* 0: the pacer decides */
    bool force_new_cluster;            /* also if force_new_cluster_on is this member's name */
    const char *force_new_cluster_on;
    bool auto_join; /* our own */
    const char *storage_format_text;
    unsigned storage_format; /* 0: auto */

    /* security */
    const char *cert_file, *key_file, *client_cert_file, *client_key_file, *trusted_ca_file, *client_crl_file;
    struct config_list client_cert_allowed_cn /* in the file alone */, client_cert_allowed_hostname;
    bool client_cert_auth, auto_tls;
    const char *peer_cert_file, *peer_key_file, *peer_client_cert_file, *peer_client_key_file, *peer_trusted_ca_file,
        *peer_crl_file;
    struct config_list peer_cert_allowed_cn, peer_cert_allowed_hostname;
    bool peer_client_cert_auth, peer_auto_tls, peer_skip_client_san_verification;
    uint64_t self_signed_cert_validity;
    struct config_list cipher_suites; /* known names; empty: the defaults */
    const char *tls_min_version, *tls_max_version;
    struct config_list cors, host_whitelist; /* sorted; "*" allows all */
    const char *auth_token;
    uint64_t bcrypt_cost, auth_token_ttl;

    /* operation */
    bool enable_grpc_gateway, enable_pprof;
    bool enable_dashboard;       /* our own */
    uint64_t usage_prefix_depth; /* our own; 0: usage by prefix is not counted */
    const char *metrics;         /* "extensive" adds histograms */
    const char *logger, *log_level_text, *log_format, *log_rotation_config_json;
    enum log_level log_level;
    struct config_list log_outputs;
    const char *audit_log; /* our own; "": there is none */
    bool enable_log_rotation;
    bool enable_distributed_tracing;
    const char *distributed_tracing_address, *distributed_tracing_service_name, *distributed_tracing_instance_id;
    int64_t distributed_tracing_sampling_rate;
    int64_t corrupt_check_time, compact_hash_check_time;
    int64_t watch_progress_notify_interval; /* >= 100 ms */
    int64_t warning_apply_duration, warning_unary_request_duration, downgrade_check_time;
    const char *v2_deprecation;
    const char *witness;         /* our own; "": none */
    const char *backup_target;   /* our own; "": none */
    const char *backup_key_file; /* "": none */
    bool backup_s3_instance_role, auto_restore;
    int64_t backup_delay, backup_copy_interval, backup_retention, backup_verify_interval; /* verify: 0: never */
    uint64_t backup_retention_ms;                                                         /* in effect */
    bool backup_retention_is_invalid;      /* too short to be meant; then everything is kept */
    int64_t backup_retention_bare_minutes; /* it is written as 1m to 24m, which may be meant as months; or 0 */
    const char *backup_local_dir;          /* "": none, or there is another target; else `backup_target` names it */
    const char *managed_dir;               /* "": none */
    bool unsafe_no_fsync;
    bool gates[GATE_COUNT];
    bool all_alpha, all_beta;      /* what their groups were set to */
    const char *feature_gates;     /* those set, as "Name=bool,...", sorted */
    struct gate_state *gate_state; /* config_value.c's */

    const char *config_file;
    const char *ignored_data_dir; /* a --data-dir beside --config-file; NULL: none */
    bool has_null_data_dir;       /* the file has that key without a value */
    bool version;

    /* Something to say once there is a logger: variables used, flags without effect. */
    struct config_note {
        enum log_level level;
        const char *msg, *key, *value; /* key NULL: no field */
        const char *key2, *value2;
    } *notes;
    size_t note_count, note_cap;

    bool *given; /* by row of the table: set by flag, variable or file */
    struct arena arena;
};

enum config_outcome { CONFIG_OK, CONFIG_EXIT };

/* What to do when there is nothing to run. */
struct config_exit {
    int status;
    const char *out; /* for stdout, or NULL */
    const char *err; /* for stderr, or NULL: a malformed command line */
    /* A log line in the default format instead of `err`, or NULL. */
    const char *log_msg, *log_key, *log_value;
    enum log_level log_level;
};

/* Reads argv[1..], `env` ("NAME=value", NULL-terminated) and the file they name. *out is set in
 * both cases and owns the texts of *exit. */
enum config_outcome config_load(int argc, char *const *argv, char *const *env, struct config **out,
                                struct config_exit *exit);
void config_free(struct config *c); /* NULL is fine */
/* For a member inside another program, which nobody reaches uninvited: takes back the listeners
 * that no flag asked for. ERR_CONFIG when it needs one. */
MUST_CHECK err_t config_close_listeners(struct config *c, char *report, size_t report_size);

/* Was the flag of this name set by flag, variable or file? */
bool config_given(const struct config *c, const char *flag);
/* One line "--flag=value" for each flag that was set, without passwords, and without those that name the data directory or
 * configure the log. Valid until config_free(). */
const char *config_settings(struct config *c);
bool config_lists_member(const struct config *c, const char *name); /* in --initial-cluster */

/* Every peer listener demands a certificate of a trusted CA. */
bool config_authenticates_peers(const struct config *c);

bool config_gate_given(const struct config *c, enum config_gate gate); /* by its name or its group */
const char *config_gate_name(enum config_gate gate);
const char *config_gate_stage(enum config_gate gate); /* "ALPHA" or "BETA" */
const char *config_gate_why(enum config_gate gate);   /* it changes nothing here, or NULL */

/* What each part of a member may take of --memory-budget. */
struct memory_shares config_memory(const struct config *c);

/* Is the initial cluster one that a new data directory can begin with: does it name this member,
 * with the URLs that it advertises? Not asked when there is data. May wait for DNS. On
 * ERR_CONFIG `report` is etcd's sentence. */
MUST_CHECK err_t config_check_bootstrap(const struct config *c, char *report, size_t report_size);
/* `c` with another initial cluster, "name=url,name=url", and token, as discovery has found them.
 * `out` borrows from `c`; what is its own goes with config_forget_cluster(), also after an
 * error. */
MUST_CHECK err_t config_use_cluster(const struct config *c, const char *cluster, const char *token, char *report,
                                    size_t report_size, struct config *out);
void config_forget_cluster(struct config *out); /* zeroed is fine */
/* "scheme://address:port" with the first address of the URL's host. May wait for DNS. False: it
 * has none. */
bool config_url_resolve(const char *url, char *out, size_t size);
/* The same URLs, or ones whose hosts have the same addresses. May wait for DNS. */
bool config_same_urls(const char *const *a, size_t a_count, const char *const *b, size_t b_count);

/* `starting an etcd server` with every value, named like the flags. */
void config_log(const struct config *c, struct logger *logger, bool member_initialized);
/* The notes, in order. */
void config_log_notes(const struct config *c, struct logger *logger);
/* what the flags say about the log */
struct log_options config_log_options(const struct config *c);

#endif
