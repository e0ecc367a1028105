/* config_table -- every flag, once.
 *
 * A row without effect says why; that text goes into the log when somebody sets it. */
#include "server/config/config_private.h"

#define AT(field) offsetof(struct config, field)

/* The rows read as: name, type and field, default, section, shown by --help, help text, then
 * what is special. */
#define ROW(n, t, f, d, s, com, h, ...)                                                                                \
    {.name = (n), .type = (t), .offset = AT(f), .initial = (d), .section = (s), .common = (com), .help = (h), ##__VA_ARGS__}
#define MEMBER(n, t, f, d, com, h, ...)    ROW(n, t, f, d, SECTION_MEMBER, com, h, ##__VA_ARGS__)
#define CLUSTER(n, t, f, d, com, h, ...)   ROW(n, t, f, d, SECTION_CLUSTER, com, h, ##__VA_ARGS__)
#define SECURITY(n, t, f, d, com, h, ...)  ROW(n, t, f, d, SECTION_SECURITY, com, h, ##__VA_ARGS__)
#define OPERATION(n, t, f, d, com, h, ...) ROW(n, t, f, d, SECTION_OPERATION, com, h, ##__VA_ARGS__)
#define UNSAFE(n, t, f, d, com, h, ...)    ROW(n, t, f, d, SECTION_UNSAFE, com, h, ##__VA_ARGS__)
#define IGNORED(n)                                                                                                     \
    {.name = (n),                                                                                                      \
     .type = TYPE_IGNORED,                                                                                             \
     .initial = "",                                                                                                    \
     .section = SECTION_OLD,                                                                                           \
     .key = "",                                                                                                        \
     .help = "Accepted and ignored, as etcd does."}

#define NONE(reason)     .effect = EFFECT_NONE, .why = (reason)
#define KEY(k)           .key = (k)
#define CLIENT_TLS       "client-transport-security."
#define PEER_TLS         "peer-transport-security."
#define DISCOVERY        "discovery-config."
#define DISCOVERY_CLIENT DISCOVERY "client."

const struct config_flag config_table[] = {
    MEMBER("name", TYPE_STR, name, "default", true, "Name of this member."),
    MEMBER("data-dir", TYPE_STR, data_dir, "", true, "Path to the data directory; default: '<name>.etcd'."),
    MEMBER("wal-dir", TYPE_STR, wal_dir, "", true,
           "Path to a separate WAL directory; default: inside the data directory. A copy of the WAL from before the "
           "member's last start or clean stop is refused."),
    MEMBER("listen-client-urls", TYPE_URLS, listen_client_urls, "http://localhost:2379", true,
           "Comma-separated URLs to listen on for clients: http://, https://, unix:// or unixs://."),
    MEMBER("listen-client-http-urls", TYPE_URLS, listen_client_http_urls, "", false,
           "URLs to listen on for HTTP requests; --listen-client-urls then serves only gRPC."),
    MEMBER("listen-peer-urls", TYPE_URLS, listen_peer_urls, "http://localhost:2380", true,
           "Comma-separated URLs to listen on for peer traffic."),
    MEMBER("heartbeat-interval", TYPE_UINT, heartbeat_interval_ms, "100", true,
           "Interval between the leader's heartbeats, in milliseconds. After orlopctl init or join, the default is "
           "200 unless --election-timeout is set.",
           .unit = UNIT_MILLISECONDS),
    MEMBER("election-timeout", TYPE_UINT, election_timeout_ms, "1000", true,
           "Milliseconds without a leader before a member starts an election; at least five heartbeat intervals.",
           .unit = UNIT_MILLISECONDS),
    MEMBER("initial-election-tick-advance", TYPE_BOOL, initial_election_tick_advance, "true", false,
           "Shorten the first election timeout after startup.", NONE("the first election is fast without it")),
    MEMBER("snapshot-count", TYPE_UINT, snapshot_count, "10000", false,
           "Number of applied entries after which the Raft log is compacted."),
    MEMBER("snapshot-catchup-entries", TYPE_UINT, snapshot_catchup_entries, "5000", false,
           "Number of Raft log entries kept after a snapshot so that slow followers can catch up, at most 256 MiB. "
           "Without this flag, a cluster of one member keeps none."),
    MEMBER("max-snapshots", TYPE_UINT, max_snapshots, "5", false, "Number of snapshot files to keep.",
           NONE("only the newest snapshot record is kept"),
           .warning = "--max-snapshots is deprecated in 3.6 and will be decommissioned in 3.8."),
    MEMBER("max-wals", TYPE_UINT, max_wals, "5", false,
           "WAL segments to keep; 0 = all. If not set, only those needed for recovery. A segment has 0.5 to 64 MB."),
    MEMBER("quota-backend-bytes", TYPE_INT, quota_backend_bytes, "0", true,
           "Database size in bytes above which writes are rejected; 0 = 2 GiB, negative = no limit.",
           .unit = UNIT_BYTES),
    MEMBER("max-txn-ops", TYPE_UINT, max_txn_ops, "128", true, "Maximum number of operations in a transaction."),
    MEMBER("max-request-bytes", TYPE_UINT, max_request_bytes, "1572864", true,
           "Maximum size of a write request, in bytes.", .unit = UNIT_BYTES),
    MEMBER("max-concurrent-streams", TYPE_UINT32, max_concurrent_streams, "4294967295", false,
           "Maximum number of concurrent streams per client connection."),
    MEMBER("memory-budget", TYPE_SIZE, memory_budget_bytes, "0", true,
           "orlop: limit for the memory of the whole process, such as 512MiB; 0 = three quarters of the cgroup's "
           "limit, or half of the machine's memory."),
    MEMBER("memory-budget-bytes", TYPE_SIZE, memory_budget_bytes, "0", false,
           "orlop: another name for --memory-budget."),
    MEMBER("storage-format", TYPE_STR, storage_format_text, "auto", false,
           "orlop: 2 stores large values once, as soon as all members accept it; 1 keeps the present format; "
           "auto = 2 for new data directories, and no change for others."),
    MEMBER("io-threads", TYPE_UINT, io_threads, "0", false,
           "orlop: number of I/O threads that serve clients; the first also runs the member. 0 = half of the cores "
           "minus one, from 1 to 4. gRPC connections are spread over the threads, which handle TLS, HTTP/2, gets, "
           "lists and watches in parallel. The first thread handles all other requests, the first four connections, "
           "the HTTP endpoints and the JSON gateway."),
    MEMBER("relaxed-prefix", TYPE_WORDS, relaxed_prefix, "", false,
           "orlop: comma-separated key prefixes whose writes are acknowledged before fsync; applies only with a "
           "single voting member. May be repeated. These writes are synced with the next normal write, or after 50 "
           "ms, and learners lag by as much. A transaction is relaxed only if every key that either branch could "
           "write is under such a prefix. Spaces around a prefix are dropped, and an empty prefix is ignored.",
           .adds = true),
    MEMBER("grpc-keepalive-min-time", TYPE_DURATION, grpc_keepalive_min_time, "5s", false,
           "Minimum interval that a client must leave between keepalive pings."),
    MEMBER("grpc-keepalive-interval", TYPE_DURATION, grpc_keepalive_interval, "2h", false,
           "Idle time after which the server pings a client."),
    MEMBER("grpc-keepalive-timeout", TYPE_DURATION, grpc_keepalive_timeout, "20s", false,
           "Time to wait for a ping response before closing the connection."),
    MEMBER("socket-reuse-port", TYPE_BOOL, socket_reuse_port, "false", false, "Set SO_REUSEPORT on listeners.",
           KEY("socket-options.reuse-port")),
    MEMBER("socket-reuse-address", TYPE_BOOL, socket_reuse_address, "false", false, "Set SO_REUSEADDR on listeners.",
           KEY("socket-options.reuse-address")),
    MEMBER("raft-read-timeout", TYPE_DURATION, raft_read_timeout, "5s", false, "Read timeout for peer connections.",
           KEY("")),
    MEMBER("raft-write-timeout", TYPE_DURATION, raft_write_timeout, "5s", false, "Write timeout for peer connections.",
           KEY("")),
    MEMBER("memory-mlock", TYPE_BOOL, memory_mlock, "false", false, "Lock the process's memory in RAM."),
    MEMBER("backend-bbolt-freelist-type", TYPE_STR, backend_bbolt_freelist_type, "map", false,
           "A setting of etcd's storage engine.", NONE("the storage engine is not bbolt")),
    MEMBER("backend-batch-interval", TYPE_DURATION, backend_batch_interval, "0s", false,
           "A setting of etcd's storage engine.", NONE("the storage engine is not bbolt")),
    MEMBER("backend-batch-limit", TYPE_INT, backend_batch_limit, "0", false, "A setting of etcd's storage engine.",
           NONE("the storage engine is not bbolt")),
    MEMBER("bootstrap-defrag-threshold-megabytes", TYPE_UINT, bootstrap_defrag_threshold_megabytes, "0", false,
           "Defragment at startup if at least this much space can be freed.",
           NONE("disk space is reclaimed without defragmentation")),
    MEMBER("feature-gates", TYPE_GATES, gates, "", false,
           "Comma-separated Name=true|false pairs for alpha and beta features: AllAlpha, AllBeta, CompactHashCheck, "
           "FastLeaseKeepAlive, InitialCorruptCheck, LeaseCheckpoint, LeaseCheckpointPersist, NonBlockingDefrag, "
           "PriorityRequest, ResponseHeadersV38, SetMemberLocalAddr, StopGRPCServiceOnDefrag, "
           "TxnModeWriteWithSharedBuffer. Stages and defaults are etcd's. ResponseHeadersV38 is orlop's own alpha "
           "gate: as in etcd 3.8, gRPC response headers have leader_id, and Defragment, Snapshot and MoveLeader "
           "responses have a header. "
           "CompactHashCheck reads all data after every compaction, up to three times while a member cannot "
           "be compared. With InitialCorruptCheck, a member whose data differs from another's exits before it "
           "serves. LeaseCheckpoint replicates the remaining TTL of long leases that have no date, every five "
           "minutes; see docs/concepts/ttl.md. SetMemberLocalAddr connects to peers from the first "
           "advertised peer URL that is an IP address. FastLeaseKeepAlive, PriorityRequest and "
           "LeaseCheckpointPersist are always on. The other gates have no effect; defragmentation never blocks."),
    MEMBER("config-file", TYPE_STR, config_file, "", true,
           "Path to a YAML or JSON configuration file; other flags and environment variables are then ignored.",
           KEY("")),
    MEMBER("version", TYPE_BOOL, version, "false", true, "Print the version and exit.", KEY("")),

    CLUSTER("initial-advertise-peer-urls", TYPE_URLS, initial_advertise_peer_urls, "http://localhost:2380", true,
            "This member's peer URLs, as advertised to the other members."),
    CLUSTER("advertise-client-urls", TYPE_URLS, advertise_client_urls, "http://localhost:2379", true,
            "This member's client URLs, as advertised to clients; required with --listen-client-urls."),
    CLUSTER("initial-cluster", TYPE_STR, initial_cluster, "default=http://localhost:2380", true,
            "Initial members of a new cluster, as comma-separated name=peerURL pairs."),
    CLUSTER("initial-cluster-state", TYPE_CHOICE, initial_cluster_state, "new", true,
            "'new', or 'existing' to join a running cluster.", .choices = "new|existing"),
    CLUSTER("initial-cluster-token", TYPE_STR, initial_cluster_token, "etcd-cluster", true,
            "Token that gives a new cluster its own cluster and member IDs."),
    CLUSTER("auto-join", TYPE_BOOL, auto_join, "false", true,
            "orlop: form, join or rejoin the cluster without an operator, also after a lost disk, a corrupt WAL or a "
            "change of address. Set it on every member. Several members may start at once, and --max-learners of them "
            "catch up at a time. Members compare their --initial-cluster-token, so give each cluster its own. A "
            "member registers its peer URLs at each start, which overrides a member update. One whose "
            "--initial-cluster lists only itself waits to be dialled before it forms a cluster: for the election "
            "timeout, plus --raft-read-timeout and 2 seconds unless its peer URL is a loopback address."),
    CLUSTER("strict-reconfig-check", TYPE_BOOL, strict_reconfig_check, "true", false,
            "Reject membership changes that would cause quorum loss."),
    CLUSTER("pre-vote", TYPE_BOOL, pre_vote, "true", false,
            "Use Raft's pre-vote phase, so that a rejoining member does not disrupt the leader."),
    CLUSTER("max-learners", TYPE_INT, max_learners, "1", false, "Maximum number of learners in the cluster."),
    CLUSTER("auto-compaction-mode", TYPE_STR, auto_compaction_mode, "periodic", true,
            "How to interpret --auto-compaction-retention: 'periodic' or 'revision'."),
    CLUSTER("auto-compaction-retention", TYPE_STR, auto_compaction_retention_text, "0", true,
            "History that automatic compaction keeps: a duration (hours if no unit is given) or a number of revisions; "
            "0 = disabled."),
    CLUSTER("auto-compaction-at-quota", TYPE_BOOL, auto_compaction_at_quota, "false", false,
            "orlop: compact the oldest history when the quota is nearly reached, whatever the retention, so that only "
            "live data can fill it. The older half of the revisions is compacted until the database is below 75% of "
            "the quota, or below the midpoint between the live data and the quota if that is higher. Writes that "
            "outrun the compaction wait for up to a second, so the database can briefly reach twice the quota. Set it "
            "on every member. It also compacts when the disk is nearly full. An embedded server has it on by default."),
    CLUSTER(
        "compaction-batch-limit", TYPE_INT, compaction_batch_limit, "0", false,
        "Revisions removed per compaction batch; 0 = 1000. Without --compaction-sleep-interval, it adapts to writes."),
    CLUSTER("compaction-sleep-interval", TYPE_DURATION, compaction_sleep_interval, "0s", false,
            "Pause between compaction batches; 0 = adapt to the load."),
    CLUSTER("discovery-token", TYPE_STR, discovery_token, "", false,
            "Discovery: token that identifies the new cluster at the discovery service. Use a new one for each "
            "cluster, and write the cluster size to /_etcd/registry/TOKEN/_config/size there. Members wait until all "
            "have registered.",
            KEY(DISCOVERY "token")),
    CLUSTER("discovery-endpoints", TYPE_WORDS, discovery_endpoints, "", false,
            "Discovery: endpoints of the discovery service. A member exits if its first five attempts to reach them "
            "fail. After the first response it waits through any outage.",
            KEY(DISCOVERY_CLIENT "endpoints")),
    CLUSTER("discovery-dial-timeout", TYPE_DURATION, discovery_dial_timeout, "2s", false, "Discovery: dial timeout.",
            KEY(DISCOVERY_CLIENT "dial-timeout")),
    CLUSTER("discovery-request-timeout", TYPE_DURATION, discovery_request_timeout, "5s", false,
            "Discovery: request timeout.", KEY(DISCOVERY_CLIENT "request-timeout")),
    CLUSTER("discovery-keepalive-time", TYPE_DURATION, discovery_keepalive_time, "2s", false,
            "Discovery: idle time before a keepalive ping.", KEY(DISCOVERY_CLIENT "keepalive-time")),
    CLUSTER("discovery-keepalive-timeout", TYPE_DURATION, discovery_keepalive_timeout, "6s", false,
            "Discovery: keepalive ping timeout.", KEY(DISCOVERY_CLIENT "keepalive-timeout")),
    CLUSTER("discovery-insecure-transport", TYPE_BOOL, discovery_insecure_transport, "true", false,
            "Discovery: disable TLS for endpoints without https://.",
            KEY(DISCOVERY_CLIENT "secure.insecure-transport")),
    CLUSTER("discovery-insecure-skip-tls-verify", TYPE_BOOL, discovery_insecure_skip_tls_verify, "false", false,
            "Discovery: do not verify certificates.", KEY(DISCOVERY_CLIENT "secure.insecure-skip-tls-verify")),
    CLUSTER("discovery-cert", TYPE_STR, discovery_cert, "", false, "Discovery: client certificate.",
            KEY(DISCOVERY_CLIENT "secure.cert")),
    CLUSTER("discovery-key", TYPE_STR, discovery_key, "", false, "Discovery: client key.",
            KEY(DISCOVERY_CLIENT "secure.key")),
    CLUSTER("discovery-cacert", TYPE_STR, discovery_cacert, "", false, "Discovery: CA bundle.",
            KEY(DISCOVERY_CLIENT "secure.cacert")),
    CLUSTER("discovery-user", TYPE_STR, discovery_user, "", false, "Discovery: user, or user:password.",
            KEY(DISCOVERY_CLIENT "auth.username")),
    CLUSTER("discovery-password", TYPE_STR, discovery_password, "", false, "Discovery: password.",
            KEY(DISCOVERY_CLIENT "auth.password")),
    CLUSTER("discovery-srv", TYPE_STR, discovery_srv, "", false,
            "DNS domain whose SRV records list the initial members of a new cluster. Each record of "
            "_etcd-server-ssl._tcp.DOMAIN and _etcd-server._tcp.DOMAIN is one member, and one must resolve to "
            "--initial-advertise-peer-urls. If any host has no address, the member exits, so that a part of a cluster "
            "never starts alone."),
    CLUSTER("discovery-srv-name", TYPE_STR, discovery_srv_name, "", false,
            "Suffix of the service name in the SRV records."),
    CLUSTER("discovery-fallback", TYPE_CHOICE, discovery_fallback, "exit", false,
            "What to do when discovery fails: 'exit'.", NONE("'exit' is the only behavior"), .choices = "exit|proxy"),
    CLUSTER("v2-deprecation", TYPE_CHOICE, v2_deprecation, "write-only", false, "Has no effect in etcd either.",
            NONE("there is no v2 store"), .choices = "write-only|write-only-drop-data|gone", .repeats = true,
            .warning = "--v2-deprecation is deprecated and scheduled for removal in v3.8. The default value is "
                       "enforced, ignoring user input."),

    SECURITY("cert-file", TYPE_STR, cert_file, "", true, "TLS certificate file for client listeners.",
             KEY(CLIENT_TLS "cert-file")),
    SECURITY("key-file", TYPE_STR, key_file, "", true, "TLS key file for client listeners.",
             KEY(CLIENT_TLS "key-file")),
    SECURITY("trusted-ca-file", TYPE_STR, trusted_ca_file, "", true,
             "CA file for verifying client certificates; setting it makes them required.",
             KEY(CLIENT_TLS "trusted-ca-file")),
    SECURITY("client-cert-auth", TYPE_BOOL, client_cert_auth, "false", true, "Require client certificates.",
             KEY(CLIENT_TLS "client-cert-auth")),
    SECURITY("client-crl-file", TYPE_STR, client_crl_file, "", false,
             "Certificate revocation list (CRL) file for client certificates.", KEY("")),
    SECURITY("client-cert-allowed-hostname", TYPE_WORDS, client_cert_allowed_hostname, "", false,
             "Host names, of which a client certificate must be valid for at least one.",
             KEY(CLIENT_TLS "allowed-hostname")),
    SECURITY("client-cert-file", TYPE_STR, client_cert_file, "", false,
             "Certificate that the server uses to connect to itself.", NONE("the server does not connect to itself"),
             KEY(CLIENT_TLS "client-cert-file")),
    SECURITY("client-key-file", TYPE_STR, client_key_file, "", false, "Key that the server uses to connect to itself.",
             NONE("the server does not connect to itself"), KEY(CLIENT_TLS "client-key-file")),
    SECURITY("auto-tls", TYPE_BOOL, auto_tls, "false", false,
             "Generate self-signed certificates for client listeners, in <data-dir>/fixtures. They encrypt traffic but "
             "authenticate nobody.",
             KEY(CLIENT_TLS "auto-tls")),
    SECURITY("peer-cert-file", TYPE_STR, peer_cert_file, "", false, "TLS certificate file for peer listeners.",
             KEY(PEER_TLS "cert-file")),
    SECURITY("peer-key-file", TYPE_STR, peer_key_file, "", false, "TLS key file for peer listeners.",
             KEY(PEER_TLS "key-file")),
    SECURITY("peer-trusted-ca-file", TYPE_STR, peer_trusted_ca_file, "", false,
             "CA file for verifying peer certificates.", KEY(PEER_TLS "trusted-ca-file")),
    SECURITY("peer-client-cert-auth", TYPE_BOOL, peer_client_cert_auth, "false", false,
             "Require client certificates from peers.", KEY(PEER_TLS "client-cert-auth")),
    SECURITY("peer-client-cert-file", TYPE_STR, peer_client_cert_file, "", false,
             "Client certificate for connections to peers; default: --peer-cert-file.",
             KEY(PEER_TLS "client-cert-file")),
    SECURITY("peer-client-key-file", TYPE_STR, peer_client_key_file, "", false,
             "Client key for connections to peers; default: --peer-key-file.", KEY(PEER_TLS "client-key-file")),
    SECURITY("peer-crl-file", TYPE_STR, peer_crl_file, "", false,
             "Certificate revocation list (CRL) file for peer certificates.", KEY("")),
    SECURITY("peer-cert-allowed-cn", TYPE_WORDS, peer_cert_allowed_cn, "", false,
             "Allowed common names (CN) in peer certificates.", KEY(PEER_TLS "allowed-cn")),
    SECURITY("peer-cert-allowed-hostname", TYPE_WORDS, peer_cert_allowed_hostname, "", false,
             "Host names, of which a peer certificate must be valid for at least one. A member that is dialled must "
             "also have the dialled name.",
             KEY(PEER_TLS "allowed-hostname")),
    SECURITY("peer-skip-client-san-verification", TYPE_BOOL, peer_skip_client_san_verification, "false", false,
             "Skip verification of the subject alternative names in peers' client certificates.",
             KEY(PEER_TLS "skip-client-san-verification")),
    SECURITY("peer-auto-tls", TYPE_BOOL, peer_auto_tls, "false", false, "Like --auto-tls, for peer listeners.",
             KEY(PEER_TLS "auto-tls")),
    SECURITY("self-signed-cert-validity", TYPE_UINT, self_signed_cert_validity, "1", false,
             "Validity of self-signed certificates, in years."),
    SECURITY("cipher-suites", TYPE_WORDS, cipher_suites, "", false,
             "Cipher suites for every TLS version, by their IANA names. A list without a TLS 1.2 suite disables TLS "
             "1.2. Suites that OpenSSL lacks are skipped with a warning."),
    SECURITY("tls-min-version", TYPE_STR, tls_min_version, "TLS1.2", false, "Minimum TLS version: TLS1.2 or TLS1.3."),
    SECURITY("tls-max-version", TYPE_STR, tls_max_version, "", false, "Maximum TLS version: TLS1.2 or TLS1.3."),
    SECURITY("cors", TYPE_ORIGINS, cors, "", false,
             "Origins whose web pages may use the client URLs (CORS), as https://HOST:PORT, or * for all. etcd's "
             "default is *."),
    SECURITY("host-whitelist", TYPE_SET, host_whitelist, "*", false,
             "Host names accepted in HTTP requests without TLS. A list protects against DNS rebinding."),
    SECURITY("auth-token", TYPE_STR, auth_token, "simple", false,
             "Authentication token type: 'simple', or "
             "'jwt,sign-method=<algorithm>,priv-key=<file>,pub-key=<file>,ttl=<duration>'. Use the same value on all "
             "members. Simple tokens are kept in memory, and a member accepts none that was issued before it started. "
             "JWTs can be issued outside the cluster, and their key files are reloaded when they change. Keys that do "
             "not match stop the start; on a reload the old keys stay."),
    SECURITY("bcrypt-cost", TYPE_UINT, bcrypt_cost, "10", false,
             "bcrypt cost for hashing passwords, 4 to 31. A login takes about 60 ms at cost 10, and each step doubles "
             "that. A few logins run at a time, and up to 1,000 wait."),
    SECURITY("auth-token-ttl", TYPE_UINT, auth_token_ttl, "300", false,
             "Seconds after which an unused simple token expires.", .unit = UNIT_SECONDS),

    OPERATION("listen-metrics-urls", TYPE_URLS, listen_metrics_urls, "", true,
              "Additional URLs that serve /metrics, /health, /livez and /readyz."),
    OPERATION("metrics", TYPE_STR, metrics, "basic", true, "'extensive' adds gRPC latency histograms."),
    OPERATION("log-level", TYPE_STR, log_level_text, "info", true,
              "Log level: debug, info, warn, error, panic or fatal."),
    OPERATION("log-format", TYPE_STR, log_format, "json", true, "Log format: json or console."),
    OPERATION("log-outputs", TYPE_WORDS, log_outputs, "default", true,
              "Comma-separated log destinations: default (stderr), stderr, stdout, systemd/journal or file paths."),
    OPERATION("logger", TYPE_STR, logger, "zap", false, "Only 'zap' is supported."),
    OPERATION("enable-log-rotation", TYPE_BOOL, enable_log_rotation, "false", false,
              "Rotate the log file; --log-outputs must name exactly one file. logrotate also works, and needs no "
              "signal: a file that is renamed or deleted is recreated for the next line."),
    OPERATION("log-rotation-config-json", TYPE_STR, log_rotation_config_json,
              "{\"maxsize\": 100, \"maxage\": 0, \"maxbackups\": 0, \"localtime\": false, \"compress\": false}", false,
              "Log rotation settings as JSON: maxsize in MB, maxage in days, maxbackups, localtime, compress."),
    OPERATION("audit-log", TYPE_STR, audit_log, "", false,
              "orlop: append a JSON line to this file for each write, denial and administrative call. A file that is "
              "renamed is recreated."),
    OPERATION("enable-grpc-gateway", TYPE_BOOL, enable_grpc_gateway, "true", false,
              "Serve the JSON gateway under /v3/."),
    OPERATION("enable-pprof", TYPE_BOOL, enable_pprof, "false", false, "Serve Go runtime profiles.",
              NONE("there is no Go runtime to profile")),
    OPERATION("watch-progress-notify-interval", TYPE_DURATION, watch_progress_notify_interval, "0s", false,
              "Interval between progress notifications on an idle watch; 0 = 10 minutes."),
    OPERATION("warning-apply-duration", TYPE_DURATION, warning_apply_duration, "100ms", false,
              "Log a warning for requests that take longer than this to apply."),
    OPERATION("warning-unary-request-duration", TYPE_DURATION, warning_unary_request_duration, "300ms", false,
              "Log a warning for unary requests that take longer than this."),
    OPERATION("corrupt-check-time", TYPE_DURATION, corrupt_check_time, "0s", false,
              "Interval between etcd's corruption checks across all members, each of which reads all data; 0 = "
              "disabled. orlop members also check each other continuously."),
    OPERATION(
        "compact-hash-check-time", TYPE_DURATION, compact_hash_check_time, "1m", false,
        "Interval between comparisons of the members' compaction hashes; requires the feature gate CompactHashCheck."),
    OPERATION("downgrade-check-time", TYPE_DURATION, downgrade_check_time, "5s", false,
              "Interval between checks of whether a downgrade has finished."),
    OPERATION("enable-distributed-tracing", TYPE_BOOL, enable_distributed_tracing, "false", false,
              "Send traces with etcd's span names to an OpenTelemetry collector over gRPC. A slow collector does not "
              "delay requests: up to 2,048 spans are queued, and orlop_trace_spans_dropped_total counts the rest."),
    OPERATION("distributed-tracing-address", TYPE_STR, distributed_tracing_address, "localhost:4317", false,
              "Tracing: collector address."),
    OPERATION("distributed-tracing-service-name", TYPE_STR, distributed_tracing_service_name, "etcd", false,
              "Tracing: service name."),
    OPERATION("distributed-tracing-instance-id", TYPE_STR, distributed_tracing_instance_id, "", false,
              "Tracing: service instance ID."),
    OPERATION("distributed-tracing-sampling-rate", TYPE_INT, distributed_tracing_sampling_rate, "0", false,
              "Tracing: requests sampled per million; a client's own sampling decision takes precedence."),
    OPERATION("enable-dashboard", TYPE_BOOL, enable_dashboard, "false", true,
              "orlop: serve a web dashboard of the cluster and its keys at --listen-metrics-urls."),
    OPERATION(
        "usage-prefix-depth", TYPE_UINT, usage_prefix_depth, "0", false,
        "orlop: count keys, bytes, writes and reads per key prefix of this many path segments (2 for /a/b/key); 0 "
        "= disabled. The counts appear after a scan at startup, which takes a few seconds per 100,000 keys. Key "
        "and byte counts are exact and cover live keys. Reads are the Range requests that this member served. The "
        "256 largest prefixes are named; the rest, and requests that span prefixes, count as 'other'. When a "
        "prefix outgrows 'other', the member scans again."),
    OPERATION("managed-dir", TYPE_STR, managed_dir, "", false,
              "orlop: run from the directory that `orlopctl init` or `join` wrote: read its settings, renew its "
              "certificates, "
              "and accept join tokens on the peer port. Other flags and variables override its member.env."),
    OPERATION("witness", TYPE_STR, witness, "", false,
              "orlop: the store that casts the deciding vote while the cluster has two voting members: file:///DIR on "
              "a network share with hard links, or s3://BUCKET/PREFIX with conditional writes. Set the same store on "
              "every member. S3 is configured as for --backup-target."),
    OPERATION("backup-target", TYPE_STR, backup_target, "", true,
              "orlop: destination of the leader's continuous backup: file:///DIR or s3://BUCKET/PREFIX."),
    OPERATION("backup-local-dir", TYPE_STR, backup_local_dir, "", false,
              "orlop: without --backup-target, this member keeps a backup of its own in this directory, whether it "
              "leads or not. "
              "The delay then defaults to 25s, base backups to one a day, and test restores to one a week. "
              "When disk space is short, it keeps less than --backup-retention, and then pauses."),
    OPERATION("backup-key-file", TYPE_STR, backup_key_file, "", true,
              "orlop: file of keys for encrypted backups, from `orloputl backup keygen`; the first key encrypts."),
    OPERATION("backup-s3-instance-role", TYPE_BOOL, backup_s3_instance_role, "false", false,
              "orlop: use the credentials of this EC2 instance's role (IMDSv2) for an s3:// backup target. They are "
              "renewed five minutes before they expire, and no other credentials are used. Set AWS_REGION too. A "
              "container needs a hop limit of at least 2. AWS_EC2_METADATA_SERVICE_ENDPOINT and "
              "AWS_EC2_METADATA_SERVICE_ENDPOINT_MODE choose another address. Without the flag, orlop never contacts "
              "the metadata service."),
    OPERATION(
        "auto-restore", TYPE_BOOL, auto_restore, "false", true,
        "orlop: when all initial members are empty, restore the newest point of --backup-target; implies "
        "--auto-join. Each member restores into orloputl.part/ in its data directory, and the cluster forms, under "
        "a new ID, when all have the same point. A member that crashes meanwhile starts over, or receives the "
        "data from another."),
    OPERATION(
        "backup-retention", TYPE_DURATION, backup_retention, "168h", false,
        "orlop: how far back point-in-time recovery is possible, such as 7d. 0 keeps only the newest base backup. Any "
        "other value below 1s, or from 1m to 24m, deletes nothing, and is reported as a problem. Occasional outages "
        "and jumps of the clock do not count towards it. "
        "Nothing is deleted from the newest verified base backup on, "
        "so the target grows while verification fails.",
        .is_own = true),
    OPERATION("backup-delay", TYPE_DURATION, backup_delay, "2s", false,
              "orlop: how long new writes wait for their upload to the backup, from 1s to 1m. A longer delay takes "
              "fewer requests, and loses more writes when all members are lost. Use the same value on all members.",
              .is_own = true),
    OPERATION("backup-copy-interval", TYPE_DURATION, backup_copy_interval, "1h", false,
              "orlop: longest interval between base backups. A leader starts one earlier when it has seen 512 MiB of "
              "log, and half of the database's size. Only files that the target lacks, and files of up to 256 "
              "KiB, are uploaded.",
              .is_own = true),
    OPERATION("backup-verify-interval", TYPE_DURATION, backup_verify_interval, "24h", false,
              "orlop: interval between test restores, which verify the next base backup; 0 = never. It is at most "
              "--backup-retention. The leader restores into member/backup-trial, compares the hash with its own, and "
              "records a success in orlop_backup_verified_timestamp_seconds. "
              "A failure is recorded in the target; until the next success, each base backup uploads all "
              "files and is verified.",
              .is_own = true),

    UNSAFE("unsafe-no-fsync", TYPE_BOOL, unsafe_no_fsync, "false", true,
           "Disable fsync. Unsafe: a machine crash loses data."),
    UNSAFE("force-new-cluster", TYPE_BOOL, force_new_cluster, "false", false,
           "Force a new single-member cluster from this member's data. Prefer orlopctl recover, which chooses the "
           "best survivor and bumps the revision. With this flag, a follower may lack acknowledged writes: force the "
           "survivor whose log line 'recovered the WAL' has the highest last-entry-term, then last-entry-index, and "
           "restart clients that cache data. Remove it after one start, or a restart drops the other members again. "
           "With --auto-join it is refused on an empty or unlisted member, and ignored if a quorum responds within "
           "5 seconds or the member has not started without it since it was forced or restored."),
    UNSAFE("force-new-cluster-on", TYPE_STR, force_new_cluster_on, "", false,
           "orlop: --force-new-cluster only for the member of this name, where all members share their settings."),

    IGNORED("cluster-active-size"),
    IGNORED("cluster-remove-delay"),
    IGNORED("cluster-sync-interval"),
    IGNORED("config"),
    IGNORED("force"),
    IGNORED("max-result-buffer"),
    IGNORED("max-retry-attempts"),
    IGNORED("peer-heartbeat-interval"),
    IGNORED("peer-election-timeout"),
    IGNORED("retry-interval"),
    IGNORED("snapshot"),
    IGNORED("v"),
    IGNORED("vv"),
};
const size_t config_table_count = ARRAY_LEN(config_table);

const struct config_flag *config_table_find(struct bytes name)
{
    for (size_t i = 0; i < config_table_count; i++)
        if (bytes_eq(bytes_str(config_table[i].name), name))
            return &config_table[i];
    return NULL;
}
