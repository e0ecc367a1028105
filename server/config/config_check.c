/* config_check -- what the values must fulfil together, and what follows from them. */
#include "server/config/config_private.h"

#include <arpa/inet.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/mem.h"
#include "base/min.h"
#include "base/utf8.h"

#define MS(n)      ((int64_t)(n) * 1000000)
#define SECONDS(n) MS((n) * 1000LL)

enum {
    ELECTION_TIMEOUT_MAX_MS = 50000,
    TICKS_PER_ELECTION_MIN = 5,
    USAGE_PREFIX_DEPTH_MAX = 16,
    IO_THREADS_ENOUGH = 4
};
static const int64_t quota_default = 2147483648;
static const int64_t retention_min = MS(100); /* revisions are sampled ten times in it */

/* --- timing, numbers --- */

/* In the configuration file, a number of seconds or hours becomes such a duration. */
static bool lacks_unit(int64_t ns)
{
    return ns > 0 && ns < SECONDS(1);
}

static const char *unit_advice(const struct config *c, int64_t ns)
{
    return *c->config_file != '\0' && lacks_unit(ns) ? "; a number counts as nanoseconds, so add a unit, such as s or h"
                                                     : "";
}

static bool check_timing(struct config *c, struct config_exit *exit)
{
    if (c->heartbeat_interval_ms == 0)
        return config_refuse(c, exit, "--heartbeat-interval must be >0 (set to 0ms)");
    if (c->election_timeout_ms == 0)
        return config_refuse(c, exit, "--election-timeout must be >0 (set to 0ms)");
    if (c->heartbeat_interval_ms > c->election_timeout_ms / TICKS_PER_ELECTION_MIN)
        return config_refuse(c, exit,
                             "--election-timeout[%" PRIu64
                             "ms] should be at least as 5 times as --heartbeat-interval[%" PRIu64 "ms]",
                             c->election_timeout_ms, c->heartbeat_interval_ms);
    if (c->election_timeout_ms > ELECTION_TIMEOUT_MAX_MS)
        return config_refuse(c, exit, "--election-timeout[%" PRIu64 "ms] is too long, and should be set less than %dms",
                             c->election_timeout_ms, ELECTION_TIMEOUT_MAX_MS);
    if (c->compact_hash_check_time <= 0)
        return config_refuse(c, exit, "--compact-hash-check-time must be >0 (set to %s)",
                             config_duration_text(c, c->compact_hash_check_time));
    if (c->corrupt_check_time < 0)
        return config_refuse(c, exit, "--corrupt-check-time must not be negative");
    if (c->max_learners < 0)
        return config_refuse(c, exit, "--max-learners must not be negative");
    if (config_given(c, "memory-budget") && config_given(c, "memory-budget-bytes"))
        return config_refuse(c, exit, "--memory-budget and --memory-budget-bytes are the same setting; set only one");
    if (c->memory_budget_bytes != 0 && c->memory_budget_bytes < MEMORY_BUDGET_MIN)
        return config_refuse(c, exit, "--memory-budget must be at least 16MiB");
    if (MEMORY_IS_32_BIT &&
        (c->memory_budget_bytes > MEMORY_BUDGET_32_BIT_MAX || c->max_request_bytes > MEMORY_BUDGET_32_BIT_MAX))
        return config_refuse(c, exit,
                             "--memory-budget and --max-request-bytes must be at most 1GiB in a 32-bit process; lower "
                             "them, or use a 64-bit build");
    if (c->enable_dashboard && c->listen_metrics_urls.count == 0)
        return config_refuse(c, exit,
                             "--enable-dashboard requires --listen-metrics-urls, where the dashboard is served");
    if (c->usage_prefix_depth > USAGE_PREFIX_DEPTH_MAX)
        return config_refuse(c, exit, "--usage-prefix-depth must be at most %d", USAGE_PREFIX_DEPTH_MAX);
    if (c->io_threads > 64)
        return config_refuse(c, exit, "--io-threads must be at most 64");
    if (c->backup_delay < SECONDS(1) || c->backup_delay > SECONDS(60))
        return config_refuse(c, exit, "--backup-delay must be between 1s and 1m (set to %s)%s",
                             config_duration_text(c, c->backup_delay), unit_advice(c, c->backup_delay));
    if (c->backup_copy_interval < SECONDS(1))
        return config_refuse(c, exit, "--backup-copy-interval must be at least 1s (set to %s)%s",
                             config_duration_text(c, c->backup_copy_interval), unit_advice(c, c->backup_copy_interval));
    if (c->backup_retention < 0 || c->backup_verify_interval < 0)
        return config_refuse(c, exit, "--backup-retention and --backup-verify-interval must not be negative");
    return true;
}

static void default_if_not_positive(int64_t *value, int64_t initial)
{
    if (*value <= 0)
        *value = initial;
}

static int64_t raise_raft_timeout(struct config *c, const char *flag, int64_t given)
{
    if (given >= SECONDS(5))
        return given;
    config_note(c, LOG_INFO, "raft timeout is below the minimum; raised to 5s", "flag", flag, NULL, NULL);
    return SECONDS(5);
}

/* Each further loop costs CPU time at ordinary rates, and one is enough for the largest Kubernetes cluster. */
uint64_t config_default_io_threads(unsigned cores)
{
    return cores < 4 ? 1 : min_u64(cores / 2 - 1, IO_THREADS_ENOUGH);
}

/* A doubtful period is no reason to keep a member down: it keeps or verifies every backup, and doctor reports that. */
static void derive_backup_periods(struct config *c)
{
    c->backup_retention_is_invalid |= lacks_unit(c->backup_retention);
    c->backup_retention_ms = c->backup_retention_is_invalid || c->backup_retention_bare_minutes > 0
                                 ? INT64_MAX / MS(1)
                                 : (uint64_t)c->backup_retention / MS(1);
    if (c->backup_retention_is_invalid)
        config_note(c, LOG_WARN,
                    "--backup-retention is too short to be meant, so no backup is deleted; give it a unit, such as 7d",
                    "backup-retention", config_duration_text(c, c->backup_retention), NULL, NULL);
    if (c->backup_retention_bare_minutes > 0)
        config_note(c, LOG_WARN,
                    "--backup-retention may mean minutes or months, so no backup is deleted; give months in days, "
                    "and minutes in seconds",
                    "backup-retention", config_duration_text(c, c->backup_retention), NULL, NULL);
    if (lacks_unit(c->backup_verify_interval))
        config_note(c, LOG_WARN,
                    "--backup-verify-interval is below one second, so every base backup is verified; give it a unit, "
                    "such as 24h",
                    "backup-verify-interval", config_duration_text(c, c->backup_verify_interval), NULL, NULL);
}

static void derive_numbers(struct config *c)
{
    const struct memory_limit memory = memory_limit_of_process();
    const struct memory_budget budget = memory_budget_of(&memory, (uint64_t)c->memory_budget_bytes);

    derive_backup_periods(c);
    if (c->quota_backend_bytes == 0)
        c->quota_backend_bytes = quota_default;
    c->memory_budget_bytes = (int64_t)budget.bytes;
    c->cache_basis_bytes = budget.cache_basis;
    c->page_cache_bytes = memory_budget_page_cache(&memory, budget);
    if (c->io_threads == 0)
        c->io_threads = config_default_io_threads(cores_of_process());
    if (c->max_concurrent_streams == 0)
        c->max_concurrent_streams = UINT32_MAX;
    default_if_not_positive(&c->grpc_keepalive_min_time, SECONDS(300));
    default_if_not_positive(&c->grpc_keepalive_interval, SECONDS(7200));
    default_if_not_positive(&c->grpc_keepalive_timeout, SECONDS(20));
    default_if_not_positive(&c->compaction_batch_limit, 1000);
    default_if_not_positive(&c->compaction_sleep_interval, 0);
    if (c->warning_unary_request_duration == 0)
        c->warning_unary_request_duration = MS(300);
    if (c->watch_progress_notify_interval == 0)
        c->watch_progress_notify_interval = SECONDS(600);
    else if (c->watch_progress_notify_interval < MS(100))
        c->watch_progress_notify_interval = MS(100);
    c->raft_read_timeout = raise_raft_timeout(c, "--raft-read-timeout", c->raft_read_timeout);
    c->raft_write_timeout = raise_raft_timeout(c, "--raft-write-timeout", c->raft_write_timeout);
    if (c->max_request_bytes > 10 * 1024 * 1024)
        config_note(c, LOG_WARN, "exceeded recommended request limit", "max-request-bytes",
                    config_printf(c, "%" PRIu64, c->max_request_bytes), "recommended-request-bytes", "10485760");
}

/* A plain number means hours or revisions; anything else is a duration, in both modes. */
static bool check_compaction(struct config *c, struct config_exit *exit)
{
    bool periodic = strcmp(c->auto_compaction_mode, "periodic") == 0;
    const char *text = c->auto_compaction_retention_text;
    int64_t number;

    if (*c->auto_compaction_mode == '\0')
        return config_refuse(c, exit, "undefined auto-compaction-mode");
    if (!periodic && strcmp(c->auto_compaction_mode, "revision") != 0)
        return config_refuse(c, exit, "unknown auto-compaction-mode \"%s\"", c->auto_compaction_mode);
    if (*text == '\0')
        text = "0";
    if (value_parse_int(text, &number) == NULL && number >= 0) {
        if (periodic && __builtin_mul_overflow(number, SECONDS(3600), &number))
            return config_refuse(c, exit, "--auto-compaction-retention=%s is too long", text);
        c->auto_compaction_retention = number;
        return true;
    }
    if (value_parse_duration(text, &number) != NULL)
        return config_refuse(c, exit, "error parsing CompactionRetention: time: invalid duration \"%s\"%s", text,
                             config_value_period_advice(c, text));
    c->auto_compaction_retention = periodic && number > 0 && number < retention_min ? retention_min : number;
    return true;
}

/* --- log --- */

static bool check_log(struct config *c, struct config_exit *exit)
{
    static const struct {
        const char *name;
        enum log_level level;
    } levels[] = {{"debug", LOG_DEBUG},  {"info", LOG_INFO},    {"", LOG_INFO},
                  {"warn", LOG_WARN},    {"warning", LOG_WARN}, {"error", LOG_ERROR},
                  {"dpanic", LOG_PANIC}, {"panic", LOG_PANIC},  {"fatal", LOG_FATAL}};
    bool known = false;

    for (size_t i = 0; i < ARRAY_LEN(levels) && !known; i++) {
        known = strcasecmp(c->log_level_text, levels[i].name) == 0;
        c->log_level = levels[i].level;
    }
    if (!known) {
        *exit =
            (struct config_exit){.status = 2,
                                 .err = config_printf(c,
                                                      "invalid value \"%s\" for flag -log-level: "
                                                      "unrecognized level: debug, info, warn, error, panic or fatal\n",
                                                      c->log_level_text)};
        return false;
    }
    if (strcmp(c->logger, "capnslog") == 0)
        return config_refuse(c, exit, "--logger=capnslog is removed in v3.5");
    if (strcmp(c->logger, "zap") != 0)
        return config_refuse(c, exit, "unknown logger option \"%s\"", c->logger);
    if (*c->log_format == '\0')
        c->log_format = "json";
    if (strcmp(c->log_format, "json") != 0 && strcmp(c->log_format, "console") != 0)
        return config_refuse(c, exit, "unknown log format: %s, supported values json, console", c->log_format);
    for (size_t i = 0; i < c->log_outputs.count; i++)
        if (c->log_outputs.count > 1 && strcmp(c->log_outputs.items[i], "default") == 0)
            return config_refuse(c, exit, "multi logoutput for \"default\" is not supported yet");
    return true;
}

/* --- URLs --- */

static bool check_listen(struct config *c, const char *flag, struct config_list *list, struct config_exit *exit)
{
    const char **plain = arena_alloc(&c->arena, (list->count + 1) * sizeof *plain);

    for (size_t i = 0; i < list->count; i++) {
        const char *url = list->items[i], *why = config_url_check_listen(c, url);
        struct bytes authority = config_url_authority(url);
        bool no_port = !url_is_unix(url) && config_url_port(url).len == 0;

        if (why != NULL)
            return config_refuse(c, exit, "--%s: %s", flag, why);
        /* What is behind the port says nothing about where to listen. */
        plain[i] = config_printf(c, "%.*s%.*s%s", (int)(strstr(url, "://") + 3 - url), url, (int)authority.len,
                                 authority.data, no_port ? "0" : "");
    }
    *list = config_value_list(c, plain, list->count, true);
    return true;
}

static bool contains(const struct config_list *list, const char *word)
{
    for (size_t i = 0; i < list->count; i++)
        if (strcmp(list->items[i], word) == 0)
            return true;
    return false;
}

static bool check_tls_files(struct config *c, const struct config_list *list, const char *what,
                            struct config_exit *exit)
{
    bool some = *c->cert_file != '\0' || *c->key_file != '\0';

    for (size_t i = 0; i < list->count; i++) {
        const char *url = list->items[i];

        if (!url_is_secure(url)) {
            if (some && list != &c->listen_metrics_urls)
                config_note(c, LOG_WARN,
                            "scheme is http or unix while key and cert files are present; ignoring key and cert files",
                            "client-url", url, NULL, NULL);
            continue;
        }
        if (!some && c->auto_tls && c->self_signed_cert_validity == 0)
            return config_refuse(c, exit, "selfSignedCertValidity is invalid,it should be greater than 0");
        if (!some && c->auto_tls)
            continue; /* made at the start */
        if (!some && list == &c->listen_metrics_urls)
            return config_refuse(c, exit,
                                 "client TLS key/cert (--cert-file, --key-file) must be provided for metrics secure "
                                 "url %s",
                                 url);
        if (!some)
            return config_refuse(c, exit,
                                 "TLS key/cert (--cert-file, --key-file) must be provided for %s url %s with "
                                 "HTTPS scheme",
                                 what, url);
        if (*c->cert_file == '\0' || *c->key_file == '\0')
            return config_refuse(c, exit, "KeyFile and CertFile must both be present[key: %s, cert: %s]", c->key_file,
                                 c->cert_file);
    }
    return true;
}

/* One pair of files, or certificates made at start, serve all peer URLs. */
static bool check_peer_tls(struct config *c, struct config_exit *exit)
{
    bool some = *c->peer_cert_file != '\0' || *c->peer_key_file != '\0';

    if (some && (*c->peer_cert_file == '\0' || *c->peer_key_file == '\0')) {
        config_refuse(c, exit, "KeyFile and CertFile must both be present[key: %s, cert: %s]", c->peer_key_file,
                      c->peer_cert_file);
        /* etcd finds out a moment later, and says so in these words */
        exit->log_msg = "discovery failed";
        exit->log_level = LOG_FATAL;
        return false;
    }
    if (some && (*c->peer_client_cert_file == '\0') != (*c->peer_client_key_file == '\0'))
        return config_refuse(c, exit, "--peer-client-cert-file and --peer-client-key-file must both be given");
    if (some && c->peer_cert_allowed_cn.count > 0 && c->peer_cert_allowed_hostname.count > 0)
        return config_refuse(c, exit,
                             "--peer-cert-allowed-cn and --peer-cert-allowed-hostname cannot be given together");
    if (!some && c->peer_auto_tls && c->self_signed_cert_validity == 0)
        return config_refuse(c, exit, "selfSignedCertValidity is invalid,it should be greater than 0");
    for (size_t i = 0; i < c->listen_peer_urls.count; i++) {
        const char *url = c->listen_peer_urls.items[i];
        if (url_is_secure(url) && !some && !c->peer_auto_tls)
            return config_refuse(c, exit, "cannot listen on TLS for %s: KeyFile and CertFile are not presented",
                                 strstr(url, "://") + 3);
        if (!url_is_secure(url) && some)
            config_note(c, LOG_WARN,
                        "scheme is http while peer key and cert files are present; ignoring key and cert files",
                        "peer-url", url, NULL, NULL);
    }
    return true;
}

static bool check_urls(struct config *c, struct config_exit *exit)
{
    if (!check_listen(c, "listen-peer-urls", &c->listen_peer_urls, exit) ||
        !check_listen(c, "listen-client-urls", &c->listen_client_urls, exit) ||
        !check_listen(c, "listen-client-http-urls", &c->listen_client_http_urls, exit) ||
        !check_listen(c, "listen-metrics-urls", &c->listen_metrics_urls, exit))
        return false;
    for (size_t i = 0; i < c->listen_client_http_urls.count; i++)
        if (contains(&c->listen_client_urls, c->listen_client_http_urls.items[i]))
            return config_refuse(
                c, exit, "cannot bind both --listen-client-urls and --listen-client-http-urls on the same url %s",
                c->listen_client_http_urls.items[i]);
    if (*c->config_file == '\0' && config_given(c, "listen-client-urls") && !config_given(c, "advertise-client-urls"))
        return config_refuse(c, exit,
                             "--advertise-client-urls is required when --listen-client-urls is set explicitly");
    return check_tls_files(c, &c->listen_client_urls, "client", exit) &&
           check_tls_files(c, &c->listen_client_http_urls, "client", exit) &&
           check_tls_files(c, &c->listen_metrics_urls, "metrics", exit) && check_peer_tls(c, exit);
}

/* It goes into the log, and no member could read that entry. */
static bool check_published(struct config *const c, struct config_exit *const exit)
{
    if (!utf8_is_valid(bytes_str(c->name)))
        return config_refuse(c, exit, "--name must be valid UTF-8");
    for (size_t i = 0; i < c->advertise_client_urls.count; i++)
        if (!utf8_is_valid(bytes_str(c->advertise_client_urls.items[i])))
            return config_refuse(c, exit, "--advertise-client-urls must be valid UTF-8");
    return true;
}

/* The address other machines reach us at: that of the interface with the default route. Nothing
 * is sent. */
static const char *default_host(struct config *c)
{
    struct sockaddr_in there = {.sin_family = AF_INET, .sin_port = htons(53), .sin_addr.s_addr = htonl(0x08080808)},
                       here;
    socklen_t len = sizeof here;
    char text[INET_ADDRSTRLEN];
    const char *found = NULL;
    int fd = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);

    if (fd < 0)
        return NULL;
    if (connect(fd, (struct sockaddr *)&there, sizeof there) == 0 &&
        getsockname(fd, (struct sockaddr *)&here, &len) == 0 &&
        inet_ntop(AF_INET, &here.sin_addr, text, sizeof text) != NULL)
        found = config_printf(c, "%s", text);
    close(fd);
    return found;
}

/* etcd: who listens on every address and advertises the default, localhost, means the machine's
 * own address. */
static void derive_advertised(struct config *c, const struct config_list *listen, struct config_list *advertised,
                              const char *initial)
{
    const char *url, *host;
    struct bytes listen_host;

    if (listen->count != 1 || advertised->count != 1 || strcmp(advertised->items[0], initial) != 0)
        return;
    listen_host = config_url_host(listen->items[0]);
    if (!bytes_eq(listen_host, BYTES_LIT("0.0.0.0")) && !bytes_eq(listen_host, BYTES_LIT("::")))
        return;
    host = default_host(c);
    if (host == NULL)
        return;
    url = config_printf(c, "%s://%s:%.*s", url_is_secure(listen->items[0]) ? "https" : "http", host,
                        (int)config_url_port(listen->items[0]).len, config_url_port(listen->items[0]).data);
    *advertised = config_value_list(c, &url, 1, true);
}

/* The first one advertised that names an address of the machine, and not of its loopback. */
static const char *find_local_address(struct config *c)
{
    const struct config_list *urls = &c->initial_advertise_peer_urls;

    for (size_t i = 0; i < urls->count; i++) {
        struct bytes host = config_url_host(urls->items[i]);
        const char *text = config_printf(c, "%.*s", (int)host.len, host.data);
        struct in6_addr six;
        struct in_addr four;

        if (inet_pton(AF_INET, text, &four) == 1 && four.s_addr != INADDR_ANY && ntohl(four.s_addr) >> 24 != 127)
            return text;
        if (inet_pton(AF_INET6, text, &six) == 1 && !IN6_IS_ADDR_UNSPECIFIED(&six) && !IN6_IS_ADDR_LOOPBACK(&six))
            return text;
    }
    config_note(c, LOG_WARN, "unable to set a member local address due to lack of suitable local addresses",
                "advertise-peer-urls", urls->count > 0 ? urls->items[0] : "", NULL, NULL);
    return "";
}

static void derive_names(struct config *c)
{
    derive_advertised(c, &c->listen_peer_urls, &c->initial_advertise_peer_urls, "http://localhost:2380");
    derive_advertised(c, &c->listen_client_urls, &c->advertise_client_urls, "http://localhost:2379");
    c->local_address = c->gates[GATE_SET_MEMBER_LOCAL_ADDR] ? find_local_address(c) : "";
    if (*c->data_dir == '\0')
        c->data_dir = config_printf(c, "%s.etcd", c->name);
    if (strcmp(c->name, "default") == 0)
        config_note(c, LOG_WARN,
                    "it isn't recommended to use default name, please set a value for --name. Note that etcd "
                    "might run into issue when multiple members have the same default name",
                    "name", c->name, NULL, NULL);
    if (config_given(c, "initial-cluster") || *c->name == '\0' || strcmp(c->name, "default") == 0)
        return;
    /* The default names the member `default`; with another name it is that one. */
    c->initial_cluster = "";
    for (size_t i = 0; i < c->initial_advertise_peer_urls.count; i++)
        c->initial_cluster = config_printf(c, "%s%s%s=%s", c->initial_cluster, i == 0 ? "" : ",", c->name,
                                           c->initial_advertise_peer_urls.items[i]);
}

/* --- TLS --- */

/* Every suite that etcd knows by name; those of TLS 1.3 are always on. */
static const char *const suites[] = {
    "TLS_RSA_WITH_AES_128_CBC_SHA",
    "TLS_RSA_WITH_AES_256_CBC_SHA",
    "TLS_RSA_WITH_AES_128_GCM_SHA256",
    "TLS_RSA_WITH_AES_256_GCM_SHA384",
    "TLS_RSA_WITH_RC4_128_SHA",
    "TLS_RSA_WITH_3DES_EDE_CBC_SHA",
    "TLS_RSA_WITH_AES_128_CBC_SHA256",
    "TLS_AES_128_GCM_SHA256",
    "TLS_AES_256_GCM_SHA384",
    "TLS_CHACHA20_POLY1305_SHA256",
    "TLS_ECDHE_ECDSA_WITH_AES_128_CBC_SHA",
    "TLS_ECDHE_ECDSA_WITH_AES_256_CBC_SHA",
    "TLS_ECDHE_RSA_WITH_AES_128_CBC_SHA",
    "TLS_ECDHE_RSA_WITH_AES_256_CBC_SHA",
    "TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256",
    "TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384",
    "TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256",
    "TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384",
    "TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305_SHA256",
    "TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305_SHA256",
    "TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305",
    "TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305",
    "TLS_ECDHE_ECDSA_WITH_RC4_128_SHA",
    "TLS_ECDHE_RSA_WITH_RC4_128_SHA",
    "TLS_ECDHE_RSA_WITH_3DES_EDE_CBC_SHA",
    "TLS_ECDHE_ECDSA_WITH_AES_128_CBC_SHA256",
    "TLS_ECDHE_RSA_WITH_AES_128_CBC_SHA256",
};

static bool check_tls_version(struct config *c, const char *text, struct config_exit *exit)
{
    if (*text == '\0' || strcmp(text, "TLS1.2") == 0 || strcmp(text, "TLS1.3") == 0)
        return true;
    return config_refuse(c, exit, "unexpected TLS version \"%s\" (must be one of: TLS1.2, TLS1.3)", text);
}

static bool check_tls(struct config *c, struct config_exit *exit)
{
    if (!check_tls_version(c, c->tls_min_version, exit) || !check_tls_version(c, c->tls_max_version, exit))
        return false;
    if (strcmp(c->tls_min_version, "TLS1.3") == 0 && strcmp(c->tls_max_version, "TLS1.2") == 0)
        return config_refuse(c, exit, "min version (TLS1.3) is greater than max version (TLS1.2)");
    if (strcmp(c->tls_min_version, "TLS1.3") == 0 && c->cipher_suites.count > 0)
        return config_refuse(c, exit, "cipher suites cannot be configured when only TLS1.3 is enabled");
    for (size_t i = 0; i < c->cipher_suites.count; i++) {
        size_t k = 0;

        while (k < ARRAY_LEN(suites) && strcmp(suites[k], c->cipher_suites.items[i]) != 0)
            k++;
        if (k == ARRAY_LEN(suites))
            return config_refuse(c, exit, "unexpected TLS cipher suite \"%s\"", c->cipher_suites.items[i]);
    }
    if (c->client_cert_allowed_cn.count > 0 && c->client_cert_allowed_hostname.count > 0)
        return config_refuse(c, exit, "allowed common names and allowed host names for clients are mutually exclusive");
    return true;
}

/* --- what parts of the server want --- */

static bool check_tracing(struct config *c, struct config_exit *exit)
{
    if (!c->enable_distributed_tracing)
        return true;
    if (c->distributed_tracing_sampling_rate < 0)
        return config_refuse(c, exit,
                             "distributed tracing configuration is not valid: (tracing sampling rate must be "
                             "positive)");
    if (c->distributed_tracing_sampling_rate > 1000000)
        return config_refuse(c, exit,
                             "distributed tracing configuration is not valid: (tracing sampling rate must be "
                             "less than 1000000)");
    return true;
}

static bool check_discovery(struct config *c, struct config_exit *exit)
{
    bool token = *c->discovery_token != '\0', endpoints = c->discovery_endpoints.count > 0;
    bool srv = *c->discovery_srv != '\0';

    /* etcd passes over it in a file, and its sample of one has it. */
    if (*c->config_file == '\0' && strcmp(c->discovery_fallback, "proxy") == 0)
        return config_refuse(c, exit,
                             "v2 proxy is deprecated, and --discovery-fallback can't be configured as \"proxy\"");
    if (endpoints + srv + config_given(c, "initial-cluster") > 1)
        return config_refuse(c, exit,
                             "multiple discovery or bootstrap flags are set. Choose one of \"initial-cluster\", "
                             "\"discovery-endpoints\" or \"discovery-srv\"");
    if (token != endpoints)
        return config_refuse(c, exit, "both --discovery-token and --discovery-endpoints must be set");
    if ((*c->discovery_cert == '\0') != (*c->discovery_key == '\0') && endpoints)
        return config_refuse(c, exit, "--discovery-cert and --discovery-key must both be given");
    return true;
}

static bool check_auth_token(struct config *c, struct config_exit *exit)
{
    size_t kind = strcspn(c->auth_token, ",");

    bool known = kind == 0 || (kind == 6 && memcmp(c->auth_token, "simple", 6) == 0) ||
                 /* whose options are looked at with the keys */
                 (kind == 3 && memcmp(c->auth_token, "jwt", 3) == 0);

    if (!known)
        return config_refuse(c, exit, "--auth-token=%s: auth: invalid auth options", c->auth_token);
    return true;
}

static bool check_gates(struct config *c, struct config_exit *exit)
{
    if (c->gates[GATE_LEASE_CHECKPOINT_PERSIST] && !c->gates[GATE_LEASE_CHECKPOINT])
        return config_refuse(
            c, exit, "enabling feature gate LeaseCheckpointPersist requires enabling feature gate LeaseCheckpoint");
    return true;
}

static bool lists_differ(const struct config_list *a, const struct config_list *b)
{
    if (a->count != b->count)
        return true;
    for (size_t i = 0; i < a->count; i++)
        if (strcmp(a->items[i], b->items[i]) != 0)
            return true;
    return false;
}

static bool differs(const struct config *c, const struct config *other, const struct config_flag *f)
{
    const void *ours = (const char *)c + f->offset, *theirs = (const char *)other + f->offset;

    switch (f->type) {
    case TYPE_BOOL:
        return *(const bool *)ours != *(const bool *)theirs;
    case TYPE_UINT:
    case TYPE_INT:
    case TYPE_SIZE:
    case TYPE_DURATION:
        return *(const uint64_t *)ours != *(const uint64_t *)theirs;
    case TYPE_STR:
    case TYPE_CHOICE:
        return strcmp(*(const char *const *)ours, *(const char *const *)theirs) != 0;
    case TYPE_URLS:
    case TYPE_ORIGINS:
    case TYPE_SET:
    case TYPE_WORDS:
        return lists_differ(ours, theirs);
    case TYPE_UINT32:
    case TYPE_GATES:
    case TYPE_IGNORED:
        break;
    }
    return true;
}

/* A gate that was set to what it is not: says why that changes nothing. */
static void note_gates(struct config *c, const struct config *defaults)
{
    for (enum config_gate i = 0; i < GATE_COUNT; i++)
        if (c->gates[i] != defaults->gates[i] && config_gate_why(i) != NULL)
            config_note(c, LOG_WARN, "feature gate has no effect", "feature-gate", config_gate_name(i), "reason",
                        config_gate_why(i));
}

/* Before values are derived, so that "set to the default" can be told. */
static void note_effects(struct config *c, const struct config *defaults)
{
    for (size_t i = 0; i < config_table_count; i++) {
        const struct config_flag *f = &config_table[i];

        if (!c->given[i])
            continue;
        if (f->type == TYPE_IGNORED)
            config_note(c, LOG_WARN, "flag is no longer supported and ignored", "flag",
                        config_printf(c, "--%s", f->name), NULL, NULL);
        if (f->warning != NULL)
            config_note(c, LOG_WARN, f->warning, "flag", config_printf(c, "--%s", f->name), NULL, NULL);
        if (f->effect == EFFECT_NONE && differs(c, defaults, f))
            config_note(c, LOG_WARN, "flag has no effect", "flag", config_printf(c, "--%s", f->name), "reason", f->why);
    }
}

static bool check_values(struct config *c, struct config_exit *exit)
{
    struct config *defaults;

    if (!check_log(c, exit) || !check_timing(c, exit) || !check_compaction(c, exit) || !check_tls(c, exit) ||
        !check_urls(c, exit) || !check_published(c, exit) || !check_tracing(c, exit) || !check_discovery(c, exit) ||
        !check_auth_token(c, exit) || !check_gates(c, exit))
        return false;
    defaults = config_new();
    note_effects(c, defaults);
    note_gates(c, defaults);
    config_free(defaults);
    return true;
}

/* An empty prefix would match every key. It comes from an unset variable or a stray comma. */
static void drop_empty_prefixes(struct config *c)
{
    const struct config_list given = c->relaxed_prefix;
    const char **kept = arena_alloc(&c->arena, (given.count + 1) * sizeof *kept);
    size_t count = 0;

    for (size_t i = 0; i < given.count; i++)
        if (given.items[i][strspn(given.items[i], " \t")] != '\0')
            kept[count++] = given.items[i];
    if (count < given.count)
        config_note(c, LOG_WARN, "ignoring an empty prefix", "flag", "--relaxed-prefix", NULL, NULL);
    c->relaxed_prefix = (struct config_list){kept, count};
}

bool config_authenticates_peers(const struct config *c)
{
    for (size_t i = 0; i < c->listen_peer_urls.count; i++)
        if (!url_is_secure(c->listen_peer_urls.items[i]))
            return false;
    /* Without a CA file, any certificate of a public CA would pass. */
    return *c->peer_trusted_ca_file != '\0';
}

static bool check_storage_format(struct config *c, struct config_exit *exit)
{
    static const char *const names[] = {"auto", "1", "2"};

    for (c->storage_format = 0; c->storage_format < ARRAY_LEN(names); c->storage_format++)
        if (strcmp(c->storage_format_text, names[c->storage_format]) == 0)
            return true;
    return config_refuse(c, exit, "--storage-format must be auto, 1 or 2, not \"%s\"", c->storage_format_text);
}

static bool check_witness(struct config *c, struct config_exit *exit)
{
    if (*c->witness == '\0' || strncmp(c->witness, "file:///", 8) == 0 ||
        (strncmp(c->witness, "s3://", 5) == 0 && strcspn(c->witness + 5, "/") > 0))
        return true;
    return config_refuse(c, exit, "--witness must be file:///DIR or s3://BUCKET/PREFIX");
}

static bool check_local_backup(struct config *c, struct config_exit *exit)
{
    if (*c->backup_target != '\0')
        c->backup_local_dir = "";
    if (*c->backup_local_dir == '\0')
        return true;
    if (*c->backup_local_dir != '/')
        return config_refuse(c, exit, "--backup-local-dir must be an absolute path");
    c->backup_target = config_printf(c, "file://%s", c->backup_local_dir);
    return true;
}

static bool check_auto_restore(struct config *c, struct config_exit *exit)
{
    if (!c->auto_restore)
        return true;
    if (*c->backup_target == '\0')
        return config_refuse(c, exit, "--auto-restore requires --backup-target");
    if (!c->auto_join && config_given(c, "auto-join"))
        return config_refuse(c, exit, "--auto-restore cannot be used with --auto-join=false");
    c->auto_join = true;
    return true;
}

static bool check_auto_join(struct config *c, struct config_exit *exit)
{
    static const char needs[] = "https peer URLs, --peer-client-cert-auth and --peer-trusted-ca-file";

    if (!c->auto_join)
        return true;
    if (*c->discovery_srv != '\0' || *c->discovery_token != '\0')
        return config_refuse(c, exit,
                             "--auto-join cannot be used with discovery; list the members in --initial-cluster");
    if (config_authenticates_peers(c))
        return true;
    if (c->client_cert_auth || *c->trusted_ca_file != '\0')
        return config_refuse(
            c, exit, "--auto-join without peer certificates would bypass client authentication; it requires %s", needs);
    config_note(c, LOG_WARN,
                "--auto-join without peer certificates: any process that reaches a peer URL can join the cluster and "
                "read all data",
                "needs", needs, NULL, NULL);
    return true;
}

bool config_check(struct config *c, struct config_exit *exit)
{
    static const char *const star[] = {"*"};

    if (!check_values(c, exit) || !check_storage_format(c, exit))
        return false;
    if (c->host_whitelist.count == 1 && *c->host_whitelist.items[0] == '\0')
        c->host_whitelist = config_value_list(c, star, 1, true);
    drop_empty_prefixes(c);
    derive_numbers(c);
    derive_names(c);
    c->force_new_cluster |= *c->force_new_cluster_on != '\0' && strcmp(c->force_new_cluster_on, c->name) == 0;
    return config_check_cluster(c, exit) && check_auto_restore(c, exit) && check_auto_join(c, exit) &&
           check_witness(c, exit) && check_local_backup(c, exit);
}
