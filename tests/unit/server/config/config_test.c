#include <criterion/criterion.h>

#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/duration.h"
#include "base/mem.h"
#include "server/config/config_private.h"
#include "tests/unit/support/leak_check.h"

TestSuite(config, .fini = leak_check);

#define ARGS_MAX 12
#define SAY(...) ((const char *const[ARGS_MAX]){__VA_ARGS__})

struct loaded {
    struct config *c;
    struct config_exit exit;
    enum config_outcome outcome;
};

static struct loaded load(const char *const args[ARGS_MAX], const char *const env[ARGS_MAX])
{
    char *argv[ARGS_MAX + 2] = {(char *)"orlop"}, *environment[ARGS_MAX + 1] = {0};
    struct loaded l = {0};
    int argc = 1;

    for (size_t i = 0; args != NULL && i < ARGS_MAX && args[i] != NULL; i++)
        argv[argc++] = (char *)args[i];
    for (size_t i = 0; env != NULL && i < ARGS_MAX && env[i] != NULL; i++)
        environment[i] = (char *)env[i];
    l.outcome = config_load(argc, argv, environment, &l.c, &l.exit);
    return l;
}

/* What a person reads when the start is refused. */
static const char *words(const struct loaded *l)
{
    return l->exit.err != NULL ? l->exit.err : l->exit.log_value != NULL ? l->exit.log_value : "";
}

static const char *joined(const struct config_list *list)
{
    static char text[512];
    size_t n = 0;

    text[0] = '\0';
    for (size_t i = 0; i < list->count; i++)
        n += (size_t)snprintf(text + n, sizeof text - n, "%s%s", i == 0 ? "" : ",", list->items[i]);
    return text;
}

/* --- the table --- */

Test(config, every_flag_has_help_and_a_default_that_parses)
{
    struct config *c = config_new();

    for (size_t i = 0; i < config_table_count; i++) {
        const struct config_flag *f = &config_table[i];

        cr_expect(f->help != NULL && *f->help != '\0', "%s", f->name);
        cr_expect_eq(config_table_find(bytes_str(f->name)), f, "%s is there twice", f->name);
        if (f->effect == EFFECT_NONE)
            cr_expect(f->why != NULL, "%s gives no reason", f->name);
        cr_expect_eq(f->choices != NULL, f->type == TYPE_CHOICE, "%s", f->name);
    }
    config_free(c);
}

Test(config, without_a_word_everything_is_at_its_default)
{
    struct loaded l = load(NULL, NULL);

    cr_assert_eq(l.outcome, CONFIG_OK);
    cr_expect_str_eq(l.c->name, "default");
    cr_expect_str_eq(l.c->data_dir, "default.etcd");
    cr_expect_eq(l.c->heartbeat_interval_ms, 100);
    cr_expect_eq(l.c->election_timeout_ms, 1000);
    cr_expect_str_eq(joined(&l.c->listen_client_urls), "http://localhost:2379");
    cr_expect_str_eq(l.c->initial_cluster, "default=http://localhost:2380");
    cr_expect_eq(l.c->quota_backend_bytes, 2147483648);
    cr_expect_eq(l.c->max_concurrent_streams, UINT32_MAX);
    cr_expect_eq(l.c->grpc_keepalive_interval, 7200000000000);
    cr_expect_eq(l.c->watch_progress_notify_interval, 600000000000);
    cr_expect_eq(l.c->compaction_batch_limit, 1000);
    cr_expect_eq(l.c->compaction_sleep_interval, 0);
    cr_expect_eq(l.c->auto_compaction_retention, 0);
    cr_expect_eq(l.c->cipher_suites.count, 0);
    cr_expect_eq(l.c->cors.count, 0);
    cr_expect(l.c->gates[GATE_FAST_LEASE_KEEP_ALIVE]);
    cr_expect(!l.c->gates[GATE_LEASE_CHECKPOINT]);
    cr_expect_eq(l.c->log_level, LOG_INFO);
    config_free(l.c);
}

/* --- what is refused, and how --- */

static const struct {
    const char *const args[4];
    int status;
    const char *says;
} refused[] = {
    {{"--nope"}, 2, "flag provided but not defined: -nope"},
    {{"-nope=1"}, 2, "flag provided but not defined: -nope"},
    {{"--listen-client-url=x"}, 2, "\t--listen-client-urls"},
    {{"--experimental-nope"}, 2, "flag provided but not defined: -experimental-nope"},
    {{"--experimental-max-learners=many"}, 2, "invalid value \"many\" for flag -max-learners"},
    {{"--experimental-max-learners"}, 2, "flag needs an argument: -max-learners"},
    {{"--experimental-initial-corrupt-check=maybe"}, 2, "invalid value of InitialCorruptCheck=maybe"},
    {{"--name"}, 2, "flag needs an argument: -name"},
    {{"---name=x"}, 2, "bad flag syntax: ---name=x"},
    {{"--=x"}, 2, "bad flag syntax: --=x"},
    {{"--heartbeat-interval=abc"},
     2,
     "invalid value \"abc\" for flag -heartbeat-interval: parse error: expected an integer"},
    {{"--heartbeat-interval=18446744073709551616"}, 2, "value out of range"},
    {{"--quota-backend-bytes=9223372036854775808"}, 2, "-quota-backend-bytes: value out of range"},
    {{"--max-concurrent-streams=4294967296"}, 2, "-max-concurrent-streams: value out of range"},
    {{"--grpc-keepalive-min-time=5"}, 2, "-grpc-keepalive-min-time: parse error"},
    {{"--pre-vote=maybe"}, 2, "invalid boolean value \"maybe\" for -pre-vote: parse error"},
    {{"--initial-cluster-state=old"},
     2,
     "invalid value \"old\" for flag -initial-cluster-state: invalid value: new|existing"},
    {{"--listen-client-urls=127.0.0.1:2379"}, 2, "first path segment in URL cannot contain colon"},
    {{"--listen-client-urls=http://127.0.0.1:2379/x"}, 2, "URL must not contain a path"},
    {{"--listen-client-urls=http://127.0.0.1"}, 2, "URL address does not have the form \"host:port\""},
    {{"--listen-client-urls=ftp://127.0.0.1:1"}, 2, "URL scheme must be http, https, unix, or unixs"},
    {{"--cors=nonsense"}, 2, "flag -cors"},
    {{"--feature-gates=Nope=true"}, 2, "unrecognized feature gate: Nope"},
    {{"--feature-gates=InitialCorruptCheck"}, 2, "missing bool value for InitialCorruptCheck"},
    {{"--v2-deprecation=not-yet"}, 2, "invalid value \"not-yet\" for flag -v2-deprecation: invalid value \"not-yet\""},
    {{"--log-level=loud"}, 2, "invalid value \"loud\" for flag -log-level"},
    {{"word"}, 1, "\"word\" is not a valid flag"},
    {{"--pre-vote", "false"}, 1, "\"false\" is not a valid flag"},
    {{"--", "--name=x"}, 1, "\"--name=x\" is not a valid flag"},
    {{"--heartbeat-interval=0"}, 1, "--heartbeat-interval must be >0"},
    {{"--heartbeat-interval=201"}, 1, "should be at least as 5 times"},
    {{"--heartbeat-interval=18446744073709551615"}, 1, "should be at least as 5 times"},
    {{"--election-timeout=50001"}, 1, "is too long"},
    {{"--compact-hash-check-time=0"}, 1, "--compact-hash-check-time must be >0 (set to 0s)"},
    {{"--auto-compaction-mode=never"}, 1, "unknown auto-compaction-mode \"never\""},
    {{"--auto-compaction-retention=soon"}, 1, "invalid duration \"soon\""},
    {{"--auto-compaction-retention=-1"}, 1, "invalid duration \"-1\""},
    {{"--auto-compaction-retention=9999999999"}, 1, "--auto-compaction-retention=9999999999 is too long"},
    {{"--listen-client-urls=http://127.0.0.1:1"}, 1, "--advertise-client-urls is required"},
    {{"--listen-peer-urls=http://example.com:1"},
     1,
     "--listen-peer-urls: expected IP in URL for binding (http://example.com:1)"},
    {{"--listen-peer-urls=http://:1"}, 1, "expected IP in URL for binding"},
    {{"--listen-peer-urls=http://127.0.0.1:65536"}, 1, "invalid port"},
    {{"--listen-client-http-urls=http://localhost:2379"}, 1, "cannot bind both"},
    {{"--listen-metrics-urls=https://127.0.0.1:1"}, 1, "TLS key/cert (--cert-file, --key-file) must be provided"},
    {{"--tls-min-version=TLS1.1"}, 1, "unexpected TLS version \"TLS1.1\""},
    {{"--tls-min-version=TLS1.3", "--tls-max-version=TLS1.2"}, 1, "is greater than max version"},
    {{"--cipher-suites=ROT13"}, 1, "unexpected TLS cipher suite \"ROT13\""},
    {{"--logger=other"}, 1, "unknown logger option \"other\""},
    {{"--log-format=xml"}, 1, "unknown log format: xml"},
    {{"--log-outputs=default,stderr"}, 1, "multi logoutput"},
    {{"--initial-cluster=default"}, 1, "error setting up initial cluster"},
    {{"--name=m\xfc"}, 1, "--name must be valid UTF-8"},
    {{"--advertise-client-urls=http://a:1,http://h\xfc:1"}, 1, "--advertise-client-urls must be valid UTF-8"},
    {{"--discovery-token=x"}, 1, "both --discovery-token and --discovery-endpoints must be set"},
    {{"--config-file=/nonexistent/file"}, 1, "open /nonexistent/file: No such file or directory"},
    {{"--memory-budget=1MiB"}, 1, "--memory-budget must be at least 16MiB"},
    {{"--memory-budget-bytes=1"}, 1, "--memory-budget must be at least 16MiB"},
    {{"--memory-budget=1GiB", "--memory-budget-bytes=1073741824"}, 1, "are the same setting; set only one"},
    {{"--listen-peer-urls=https://127.0.0.1:1"},
     1,
     "cannot listen on TLS for 127.0.0.1:1: KeyFile and CertFile are not presented"},
    {{"--peer-cert-file=c"}, 1, "KeyFile and CertFile must both be present[key: , cert: c]"},
    {{"--peer-key-file=k"}, 1, "KeyFile and CertFile must both be present[key: k, cert: ]"},
    {{"--peer-cert-file=c", "--peer-key-file=k", "--peer-client-cert-file=c"},
     1,
     "--peer-client-cert-file and --peer-client-key-file must both be given"},
    {{"--peer-cert-file=c", "--peer-key-file=k", "--peer-cert-allowed-cn=a", "--peer-cert-allowed-hostname=b"},
     1,
     "cannot be given together"},
    {{"--peer-auto-tls", "--self-signed-cert-validity=0"}, 1, "selfSignedCertValidity is invalid"},
    {{"--auth-token=jws,sign-method=RS256"}, 1, "--auth-token=jws,sign-method=RS256: auth: invalid auth options"},
    {{"--initial-cluster=default=http://localhost:2380,b"}, 1, "error setting up initial cluster"},
    {{"--discovery-srv=example.com", "--initial-cluster=default=http://localhost:2380"}, 1, "multiple discovery"},
    {{"--discovery-srv=example.com", "--discovery-endpoints=http://a:1"}, 1, "multiple discovery"},
    {{"--listen-metrics-urls=https://127.0.0.1:1", "--auto-tls", "--self-signed-cert-validity=0"},
     1,
     "selfSignedCertValidity is invalid"},
};

Test(config, refuses_with_etcds_status_and_a_line_that_names_the_flag)
{
    for (size_t i = 0; i < ARRAY_LEN(refused); i++) {
        struct loaded l =
            load(SAY(refused[i].args[0], refused[i].args[1], refused[i].args[2], refused[i].args[3]), NULL);

        cr_expect_eq(l.outcome, CONFIG_EXIT, "%s", refused[i].args[0]);
        cr_expect_eq(l.exit.status, refused[i].status, "%s: %d", refused[i].args[0], l.exit.status);
        cr_expect_not_null(strstr(words(&l), refused[i].says), "%s: %s", refused[i].args[0], words(&l));
        cr_expect_null(l.exit.out, "%s: nothing on stdout", refused[i].args[0]);
        config_free(l.c);
    }
}

/* --- what is taken --- */

Test(config, numbers_and_durations_are_read_as_go_reads_them)
{
    static const struct {
        const char *text;
        int64_t want;
    } durations[] = {{"0", 0},
                     {"1h2m3.5s", 3723500000000},
                     {".5s", 500000000},
                     {"5.s", 5000000000},
                     {"-5s", -5000000000},
                     {"+5s", 5000000000},
                     {"100us", 100000},
                     {"100\xc2\xb5s", 100000},
                     {"1.5h", 5400000000000},
                     {"1s1s", 2000000000},
                     {"2562047h47m16.854775807s", INT64_MAX},
                     {"0.1ns", 0},
                     {"-2562047h47m16.854775808s", INT64_MIN}};
    static const char *const bad_durations[] = {"",
                                                "5",
                                                "s",
                                                ".s",
                                                "5 s",
                                                "5S",
                                                "1d",
                                                "-",
                                                "+",
                                                "1.5.s",
                                                "1e3s",
                                                "2562047h47m16.854775808s",
                                                "99999999999999999999s",
                                                "9223372036854775808ns"};
    static const struct {
        const char *text;
        uint64_t want;
    } numbers[] = {{"0", 0},     {"0x64", 100}, {"0b11", 3},
                   {"0o17", 15}, {"017", 15},   {"1_000", 1000},
                   {"0x_f", 15}, {"0_7", 7},    {"18446744073709551615", UINT64_MAX}};
    static const char *const bad_numbers[] = {"",
                                              "abc",
                                              "-1",
                                              "+1",
                                              "1.5",
                                              " 1",
                                              "1__0",
                                              "_1",
                                              "1_",
                                              "018",
                                              "0x",
                                              "0b2",
                                              "0x_",
                                              "18446744073709551616",
                                              "99999999999999999999999"};
    int64_t ns;
    uint64_t n;

    for (size_t i = 0; i < ARRAY_LEN(durations); i++) {
        cr_expect_null(value_parse_duration(durations[i].text, &ns), "%s", durations[i].text);
        cr_expect_eq(ns, durations[i].want, "%s: %ld", durations[i].text, ns);
    }
    for (size_t i = 0; i < ARRAY_LEN(bad_durations); i++)
        cr_expect_not_null(value_parse_duration(bad_durations[i], &ns), "%s", bad_durations[i]);
    for (size_t i = 0; i < ARRAY_LEN(numbers); i++) {
        cr_expect_null(value_parse_uint(numbers[i].text, UINT64_MAX, &n), "%s", numbers[i].text);
        cr_expect_eq(n, numbers[i].want, "%s: %lu", numbers[i].text, n);
    }
    for (size_t i = 0; i < ARRAY_LEN(bad_numbers); i++)
        cr_expect_not_null(value_parse_uint(bad_numbers[i], UINT64_MAX, &n), "%s", bad_numbers[i]);
}

Test(config, durations_are_written_as_go_writes_them)
{
    static const struct {
        int64_t ns;
        const char *want;
    } rows[] = {{0, "0s"},
                {1, "1ns"},
                {1500, "1.5\xc2\xb5s"},
                {100000000, "100ms"},
                {1500000000, "1.5s"},
                {60000000000, "1m0s"},
                {7200000000000, "2h0m0s"},
                {3723500000000, "1h2m3.5s"},
                {-1000000000, "-1s"},
                {INT64_MAX, "2562047h47m16.854775807s"},
                {INT64_MIN, "-2562047h47m16.854775808s"},
                {999999999, "999.999999ms"}};
    char text[DURATION_TEXT_BYTES];

    for (size_t i = 0; i < ARRAY_LEN(rows); i++)
        cr_expect_str_eq(duration_text(rows[i].ns, text), rows[i].want);
}

Test(config, both_spellings_and_the_last_one_wins)
{
    struct loaded l =
        load(SAY("-name", "a", "--name=b", "--max-txn-ops", "7", "-pre-vote=F", "--unsafe-no-fsync"), NULL);

    cr_assert_eq(l.outcome, CONFIG_OK);
    cr_expect_str_eq(l.c->name, "b");
    cr_expect_eq(l.c->max_txn_ops, 7);
    cr_expect(!l.c->pre_vote);
    cr_expect(l.c->unsafe_no_fsync);
    cr_expect(config_given(l.c, "name"));
    cr_expect(!config_given(l.c, "data-dir"));
    config_free(l.c);
}

Test(config, urls_are_sorted_each_once_and_cut_to_where_to_listen)
{
    struct loaded l =
        load(SAY("--listen-client-urls=HTTP://127.0.0.1:2,http://u:p@127.0.0.1:1?q#f, http://127.0.0.1:2",
                 "--advertise-client-urls=http://b:1,http://a:1", "--listen-metrics-urls=unix:///tmp/x:y/z"),
             NULL);

    cr_assert_eq(l.outcome, CONFIG_OK, "%s", words(&l));
    cr_expect_str_eq(joined(&l.c->listen_client_urls), "http://127.0.0.1:1,http://127.0.0.1:2");
    cr_expect_str_eq(joined(&l.c->advertise_client_urls), "http://a:1,http://b:1");
    cr_expect_str_eq(joined(&l.c->listen_metrics_urls), "unix:///tmp/x:y/z");
    config_free(l.c);
}

Test(config, the_initial_cluster_follows_another_name_but_not_the_default_one)
{
    struct loaded l = load(SAY("--name=m", "--initial-advertise-peer-urls=http://b:1,http://a:2"), NULL);

    cr_assert_eq(l.outcome, CONFIG_OK);
    cr_expect_str_eq(l.c->initial_cluster, "m=http://a:2,m=http://b:1");
    cr_expect_str_eq(l.c->data_dir, "m.etcd");
    config_free(l.c);
    l = load(SAY("--initial-advertise-peer-urls=http://a:2"), NULL);
    cr_expect_str_eq(l.c->initial_cluster,
                     "default=http://localhost:2380"); /* etcd's trap, and theirs who rely on it */
    config_free(l.c);
}

Test(config, the_initial_cluster_is_a_list_of_members_with_their_urls)
{
    struct loaded l = load(SAY("--name=b", "--initial-advertise-peer-urls=http://b:2,http://b:1",
                               "--initial-cluster=b=http://b:2,a=http://a:1,,b=http://b:1,c=https://c:1"),
                           NULL);
    const struct config_peer *m = l.c->initial_members;
    char report[256];

    cr_assert_eq(l.outcome, CONFIG_OK, "%s", words(&l));
    cr_assert_eq(l.c->initial_member_count, 3);
    cr_expect_str_eq(m[0].name, "a");
    cr_expect_str_eq(joined(&m[0].urls), "http://a:1");
    cr_expect_str_eq(m[1].name, "b");
    cr_expect_str_eq(joined(&m[1].urls), "http://b:1,http://b:2");
    cr_expect_str_eq(m[2].name, "c");
    cr_expect_str_eq(joined(&m[2].urls), "https://c:1");
    cr_expect_eq(config_check_bootstrap(l.c, report, sizeof report), OK);
    config_free(l.c);
}

static const struct {
    const char *const args[4];
    const char *says; /* NULL: fine */
} bootstraps[] = {
    {{NULL}, NULL},
    {{"--name=m"}, NULL},
    {{"--name=m", "--initial-advertise-peer-urls=http://b:1,http://a:2"}, NULL},
    {{"--initial-cluster=default=http://localhost:2380,"}, NULL},
    {{"--initial-advertise-peer-urls=http://a:2"},
     "--initial-cluster has default=http://localhost:2380 but missing from"},
    {{"--initial-cluster="}, "couldn't find local name \"default\""},
    {{"--initial-cluster=x=http://localhost:2380"}, "couldn't find local name \"default\""},
    {{"--initial-cluster=default=http://localhost:2380,default=http://a:1"}, "missing from"},
    {{"--initial-cluster=default=http://localhost:2380,b=http://localhost:1"}, NULL},
    {{"--initial-cluster-state=existing"}, NULL},
    {{"--initial-advertise-peer-urls=http://[::1]:2380", "--initial-cluster=default=http://[0::1]:2380"}, NULL},
    {{"--initial-advertise-peer-urls=http://127.0.0.1:1,http://127.0.0.1:2",
      "--initial-cluster=default=http://127.0.0.1:1"},
     "--initial-advertise-peer-urls has http://127.0.0.1:2 but missing from "
     "--initial-cluster=default=http://127.0.0.1:1,default=http://127.0.0.1:2"},
    {{"--initial-advertise-peer-urls=http://127.0.0.1:1", "--initial-cluster=default=http://127.0.0.1:3"},
     "--initial-cluster has default=http://127.0.0.1:3 but missing from "
     "--initial-advertise-peer-urls=http://127.0.0.1:1"},
};

Test(config, a_new_data_directory_needs_a_cluster_of_this_member)
{
    char report[512];

    for (size_t i = 0; i < ARRAY_LEN(bootstraps); i++) {
        struct loaded l = load(SAY(bootstraps[i].args[0], bootstraps[i].args[1]), NULL);
        err_t err;

        cr_assert_eq(l.outcome, CONFIG_OK, "row %zu: %s", i, words(&l));
        err = config_check_bootstrap(l.c, report, sizeof report);
        cr_expect_eq(err, bootstraps[i].says == NULL ? OK : ERR_CONFIG, "row %zu", i);
        if (bootstraps[i].says != NULL)
            cr_expect_not_null(strstr(report, bootstraps[i].says), "row %zu: %s", i, report);
        config_free(l.c);
    }
}

Test(config, retention_is_hours_or_revisions_or_a_time)
{
    static const struct {
        const char *mode, *retention;
        int64_t want;
    } rows[] = {{"periodic", "1", 3600000000000},
                {"periodic", "90m", 5400000000000},
                {"periodic", "0", 0},
                {"revision", "1000", 1000},
                {"periodic", "", 0},
                {"periodic", "1ns", 100000000},
                {"revision", "1us", 1000}};
    char mode[64], retention[64];

    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        struct loaded l;

        snprintf(mode, sizeof mode, "--auto-compaction-mode=%s", rows[i].mode);
        snprintf(retention, sizeof retention, "--auto-compaction-retention=%s", rows[i].retention);
        l = load(SAY(mode, retention), NULL);
        cr_expect_eq(l.c->auto_compaction_retention, rows[i].want, "row %zu: %ld", i, l.c->auto_compaction_retention);
        config_free(l.c);
    }
}

Test(config, a_named_gate_wins_over_its_group)
{
    struct loaded l = load(SAY("--feature-gates=AllBeta=false, FastLeaseKeepAlive = true ,CompactHashCheck=1,"), NULL);

    cr_assert_eq(l.outcome, CONFIG_OK, "%s", words(&l));
    cr_expect(l.c->gates[GATE_FAST_LEASE_KEEP_ALIVE]);
    cr_expect(!l.c->gates[GATE_TXN_MODE_WRITE_WITH_SHARED_BUFFER]);
    cr_expect(l.c->gates[GATE_COMPACT_HASH_CHECK]);
    cr_expect_str_eq(l.c->feature_gates,
                     "AllBeta=false,CompactHashCheck=true,FastLeaseKeepAlive=true,NonBlockingDefrag=false,"
                     "TxnModeWriteWithSharedBuffer=false");
    config_free(l.c);
}

Test(config, gates_given_one_after_the_other_add_up)
{
    struct loaded l = load(SAY("--feature-gates=CompactHashCheck=false", "--feature-gates=AllAlpha=true",
                               "--feature-gates=PriorityRequest=false"),
                           NULL);

    cr_assert_eq(l.outcome, CONFIG_OK, "%s", words(&l));
    cr_expect(!l.c->gates[GATE_COMPACT_HASH_CHECK], "a group leaves alone what was given before");
    cr_expect(l.c->gates[GATE_INITIAL_CORRUPT_CHECK]);
    cr_expect(!l.c->gates[GATE_PRIORITY_REQUEST]);
    config_free(l.c);
}

static bool has_note(const struct config *c, const char *msg, const char *value)
{
    for (size_t i = 0; i < c->note_count; i++)
        if (strcmp(c->notes[i].msg, msg) == 0 && strcmp(c->notes[i].value, value) == 0)
            return true;
    return false;
}

/* With what an installer of Kubernetes wrote for etcd 3.5. */
Test(config, flags_of_older_etcds_are_taken_under_their_old_names)
{
    struct loaded l =
        load(SAY("--experimental-initial-corrupt-check=true", "--experimental-watch-progress-notify-interval=5s",
                 "--experimental-max-learners", "2", "--experimental-enable-lease-checkpoint"),
             NULL);

    cr_assert_eq(l.outcome, CONFIG_OK, "%s", words(&l));
    cr_expect(l.c->gates[GATE_INITIAL_CORRUPT_CHECK]);
    cr_expect(l.c->gates[GATE_LEASE_CHECKPOINT]);
    cr_expect_eq(l.c->watch_progress_notify_interval, 5000000000);
    cr_expect_eq(l.c->max_learners, 2);
    cr_expect(has_note(l.c, "this setting was renamed in etcd 3.7", "experimental-initial-corrupt-check"));
    config_free(l.c);
}

Test(config, old_variables_count_where_the_new_name_says_nothing)
{
    struct loaded l = load(SAY("--feature-gates=InitialCorruptCheck=false"),
                           SAY("ETCD_EXPERIMENTAL_INITIAL_CORRUPT_CHECK=true", "ETCD_EXPERIMENTAL_MAX_LEARNERS=3",
                               "ETCD_EXPERIMENTAL_COMPACT_HASH_CHECK_ENABLED=true"));

    cr_assert_eq(l.outcome, CONFIG_OK, "%s", words(&l));
    cr_expect(!l.c->gates[GATE_INITIAL_CORRUPT_CHECK]);
    cr_expect(l.c->gates[GATE_COMPACT_HASH_CHECK]);
    cr_expect_eq(l.c->max_learners, 3);
    config_free(l.c);
}

Test(config, a_flag_without_effect_says_so_unless_it_is_at_its_default)
{
    struct loaded l = load(SAY("--enable-pprof", "--max-wals=5", "--backend-batch-limit=7", "-snapshot",
                               "--listen-peer-urls=http://localhost:2380", "--initial-election-tick-advance=false",
                               "--max-snapshots=5"),
                           NULL);

    cr_assert_eq(l.outcome, CONFIG_OK);
    cr_expect(has_note(l.c, "flag has no effect", "--enable-pprof"));
    cr_expect(has_note(l.c, "flag has no effect", "--backend-batch-limit"));
    cr_expect(has_note(l.c, "flag has no effect", "--initial-election-tick-advance"));
    cr_expect(!has_note(l.c, "flag has no effect", "--max-wals"));
    cr_expect(!has_note(l.c, "flag has no effect", "--listen-peer-urls"));
    cr_expect(has_note(l.c, "flag is no longer supported and ignored", "--snapshot"));
    cr_expect(
        has_note(l.c, "--max-snapshots is deprecated in 3.6 and will be decommissioned in 3.8.", "--max-snapshots"));
    config_free(l.c);
}

/* --- the environment --- */

Test(config, a_variable_sets_its_flag_and_an_unknown_one_only_warns)
{
    struct loaded l =
        load(NULL, SAY("ETCD_MAX_TXN_OPS=9", "ETCD_NAME=", "ETCD_NOPE=1", "ETCD_VERSION=true", "OTHER=1"));

    cr_assert_eq(l.outcome, CONFIG_OK);
    cr_expect_eq(l.c->max_txn_ops, 9);
    cr_expect_str_eq(l.c->name, "default"); /* empty is unset */
    cr_expect(!l.c->version);
    cr_expect(has_note(l.c, "unrecognized environment variable", "ETCD_NOPE=1"));
    cr_expect(has_note(l.c, "recognized and used environment variable", "ETCD_MAX_TXN_OPS"));
    config_free(l.c);
}

Test(config, a_flag_and_its_variable_together_are_an_error)
{
    struct loaded l = load(SAY("--name=a"), SAY("ETCD_NAME=a"));

    cr_expect_eq(l.exit.status, 1);
    cr_expect_not_null(strstr(l.exit.log_msg, "conflicting environment variable is shadowed"));
    cr_expect_str_eq(l.exit.log_value, "ETCD_NAME");
    config_free(l.c);
}

Test(config, a_malformed_variable_is_named)
{
    struct loaded l = load(NULL, SAY("ETCD_PRE_VOTE=maybe"));

    cr_expect_eq(l.exit.status, 1);
    cr_expect_str_eq(words(&l), "invalid value \"maybe\" for ETCD_PRE_VOTE: parse error");
    config_free(l.c);
}

/* --- the file --- */

static struct loaded load_file(const char *text, const char *flag, const char *variable)
{
    char path[] = "/tmp/orlop-config-XXXXXX", arg[64];
    struct loaded l;
    int fd = mkstemp(path);

    cr_assert_geq(fd, 0);
    cr_assert_eq(write(fd, text, strlen(text)), (ssize_t)strlen(text));
    close(fd);
    snprintf(arg, sizeof arg, "--config-file=%s", path);
    l = load(SAY(arg, flag), SAY(variable));
    unlink(path);
    return l;
}

Test(config, a_file_makes_flags_and_variables_void)
{
    struct loaded l = load_file("max-txn-ops: 5\nElection-Timeout: 2000\n", "--max-txn-ops=6", "ETCD_NAME=other");

    cr_assert_eq(l.outcome, CONFIG_OK, "%s", words(&l));
    cr_expect_eq(l.c->max_txn_ops, 5);
    cr_expect_eq(l.c->election_timeout_ms, 2000);
    cr_expect_str_eq(l.c->name, "default");
    config_free(l.c);
}

Test(config, a_file_may_have_old_names)
{
    struct loaded l = load_file("experimental-compact-hash-check-enabled: true\n"
                                "experimental-initial-corrupt-check: true\n"
                                "feature-gates: InitialCorruptCheck=false\n"
                                "experimental-watch-progress-notify-interval: 5000000000\n",
                                NULL, NULL);

    cr_assert_eq(l.outcome, CONFIG_OK, "%s", words(&l));
    cr_expect(l.c->gates[GATE_COMPACT_HASH_CHECK]);
    cr_expect(!l.c->gates[GATE_INITIAL_CORRUPT_CHECK]);
    cr_expect_eq(l.c->watch_progress_notify_interval, 5000000000);
    config_free(l.c);
    l = load_file("experimental-initial-corrupt-check: 1\n", NULL, NULL);
    cr_expect_not_null(strstr(words(&l), "line 1: experimental-initial-corrupt-check must be true or false"));
    config_free(l.c);
}

Test(config, a_file_has_numbers_lists_and_maps_of_its_own_kind)
{
    struct loaded l = load_file("grpc-keepalive-min-time: 7000000000\n"
                                "heartbeat-interval: 2e1\n"
                                "quota-backend-bytes: -1\n"
                                "pre-vote: off\n"
                                "log-outputs: [stdout, /tmp/x]\n"
                                "listen-metrics-urls: http://127.0.0.1:2,http://127.0.0.1:1\n"
                                "client-transport-security:\n  client-cert-auth: true\n  trusted-ca-file: ca\n"
                                "socket-options: {reuse-port: true}\n"
                                "feature-gates: CompactHashCheck=true\n"
                                "unknown: {deep: [1, 2]}\n"
                                "name: ~\n",
                                NULL, NULL);

    cr_assert_eq(l.outcome, CONFIG_OK, "%s", words(&l));
    cr_expect_eq(l.c->grpc_keepalive_min_time, 7000000000);
    cr_expect_eq(l.c->heartbeat_interval_ms, 20);
    cr_expect_eq(l.c->quota_backend_bytes, -1);
    cr_expect(!l.c->pre_vote);
    cr_expect_str_eq(joined(&l.c->log_outputs), "stdout,/tmp/x");
    cr_expect_str_eq(joined(&l.c->listen_metrics_urls), "http://127.0.0.1:1,http://127.0.0.1:2");
    cr_expect(l.c->client_cert_auth);
    cr_expect_str_eq(l.c->trusted_ca_file, "ca");
    cr_expect(l.c->socket_reuse_port);
    cr_expect(l.c->gates[GATE_COMPACT_HASH_CHECK]);
    cr_expect_str_eq(l.c->name, "default");
    config_free(l.c);
}

static const struct {
    const char *text, *says;
} bad_files[] = {
    {"name: 5\n", "line 1: name must be a string"},
    {"\npre-vote: 1\n", "line 2: pre-vote must be true or false"},
    {"pre-vote: \"true\"\n", "pre-vote must be true or false"},
    {"heartbeat-interval: \"100\"\n", "heartbeat-interval must be an integer"},
    {"heartbeat-interval: 1.5\n", "heartbeat-interval must be an integer"},
    {"heartbeat-interval: -1\n", "heartbeat-interval must be a number within the flag's range"},
    {"max-concurrent-streams: 4294967296\n", "flag's range"},
    {"grpc-keepalive-min-time: 5s\n",
     "grpc-keepalive-min-time must be an integer number of nanoseconds; write 5000000000"},
    {"quota-backend-bytes: 8GiB\n", "quota-backend-bytes must be an integer; write 8589934592"},
    {"election-timeout: 2s\n", "election-timeout must be an integer; write 2000"},
    {"auth-token-ttl: 5m\n", "auth-token-ttl must be an integer; write 300"},
    {"auto-compaction-retention: 7d\n", "invalid duration \"7d\"; write 168h"},
    {"backup-retention: a week\n", "expected a duration such as 30s, 12h or 7d"},
    {"backup-retention: 1.5\n", "backup-retention must be a duration such as"},
    {"backup-copy-interval: 3600\n", "a number counts as nanoseconds, so add a unit"},
    {"log-outputs: stderr\n", "log-outputs must be a list of strings"},
    {"log-outputs: [1]\n", "log-outputs must be a list of strings"},
    {"client-transport-security: 5\n", "client-transport-security must be a map"},
    {"client-transport-security: {allowed-cn: a}\n", "allowed-cn must be a list of strings"},
    {"client-transport-security: {allowed-cn: [a], allowed-hostname: [b]}\n", "are mutually exclusive"},
    {"listen-client-urls: nonsense\n", "invalid value \"nonsense\" for listen-client-urls"},
    {"- a\n", "the file must be a map"},
    {"name: [\n", "line 2: "},
    {"\tname: x\n", "found character that cannot start any token"},
    {"<<: {name: m}\n", "merge key"},
    {"peer-transport-security: {cert-file: c}\n", "KeyFile and CertFile must both be present"},
    {"# one\n# two\nsnapshot-count: 5\nname: n1\ninitial-cluster-token: 'b\xfcro'\n", "line 5: "},
    {"\xef\xbb\xbfname: a\r\n# \xe4\r\n", "line 2: "},
    {"name: a\n\n# \x01\n", "line 3: "},
    {"name: a\nwal-dir: \"x\nheartbeat-interval: 100\n", "starting at line 2"},
    {"listen-client-urls: http://127.0.0.1:2379/\n", "line 1: invalid value"},
};

Test(config, a_retention_takes_units_and_keeps_everything_without_one)
{
    static const uint64_t week_ms = 7 * 24 * 3600 * 1000, for_ever_ms = INT64_MAX / 1000000;
    const struct {
        const char *text;
        uint64_t ms;
    } rows[] = {{"backup-retention: 168h\n", week_ms},
                {"backup-retention: 7d\n", week_ms},
                {"backup-retention: \"1w\"\n", week_ms},
                {"backup-retention: 6.5d12h\n", week_ms},
                {"backup-retention: 604800000000000\n", week_ms},
                {"backup-retention: 0\n", 0},
                {"backup-retention: 1s\n", 1000},
                {"backup-retention: 604800\n", for_ever_ms},
                {"backup-retention: 2592000000\n", for_ever_ms},
                {"backup-retention: 60000000000\n", 60000},
                {"backup-retention: 999ms\n", for_ever_ms}};

    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        struct loaded l = load_file(rows[i].text, NULL, NULL);

        cr_expect_eq(l.outcome, CONFIG_OK, "%s: %s", rows[i].text, words(&l));
        cr_expect_eq(l.c->backup_retention_ms, rows[i].ms, "%s", rows[i].text);
        cr_expect_eq(l.c->backup_retention_is_invalid, rows[i].ms == for_ever_ms, "%s", rows[i].text);
        config_free(l.c);
    }
}

Test(config, a_retention_that_may_be_meant_as_months_is_noted)
{
    static const struct {
        const char *text;
        int64_t minutes;
    } rows[] = {{"backup-retention: 1m\n", 1},   {"backup-retention: 24m\n", 24}, {"backup-retention: 25m\n", 0},
                {"backup-retention: 0m\n", 0},   {"backup-retention: 360s\n", 0}, {"backup-retention: 6m0s\n", 0},
                {"backup-retention: 1.5m\n", 0}, {"backup-retention: 1h6m\n", 0}, {"backup-copy-interval: 6m\n", 0}};

    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        struct loaded l = load_file(rows[i].text, NULL, NULL);

        cr_expect_eq(l.outcome, CONFIG_OK, "%s: %s", rows[i].text, words(&l));
        cr_expect_eq(l.c->backup_retention_bare_minutes, rows[i].minutes, "%s", rows[i].text);
        cr_expect(rows[i].minutes == 0 || l.c->backup_retention_ms == INT64_MAX / 1000000, "%s", rows[i].text);
        config_free(l.c);
    }
}

Test(config, a_file_that_cannot_be_used_is_refused_with_the_line)
{
    for (size_t i = 0; i < ARRAY_LEN(bad_files); i++) {
        struct loaded l = load_file(bad_files[i].text, NULL, NULL);

        cr_expect_eq(l.exit.status, 1, "%s", bad_files[i].text);
        cr_expect_not_null(strstr(words(&l), bad_files[i].says), "%s: %s", bad_files[i].text, words(&l));
        config_free(l.c);
    }
}

Test(config, what_has_no_effect_in_a_file_is_named_with_its_line)
{
    struct loaded l =
        load_file("name: a\nlisten-client-url: x\nname: b\npeer-transport-security:\n  cert-fil: c\n", NULL, NULL);
    const char *lines[8] = {NULL};
    size_t count = 0;

    cr_assert_eq(l.outcome, CONFIG_OK, "%s", words(&l));
    cr_expect_str_eq(l.c->name, "b");
    for (size_t i = 0; i < l.c->note_count && count < ARRAY_LEN(lines); i++)
        if (strstr(l.c->notes[i].msg, "configuration file") != NULL)
            lines[count++] = l.c->notes[i].value2;
    cr_assert_eq(count, 3u);
    cr_expect_str_eq(lines[0], "1");
    cr_expect_str_eq(lines[1], "2");
    cr_expect_str_eq(lines[2], "5");
    config_free(l.c);
}

Test(config, a_flag_is_checked_even_when_the_file_makes_it_void)
{
    struct loaded l = load_file("name: m\n", "--nope", NULL);

    cr_expect_eq(l.exit.status, 2);
    config_free(l.c);
}

/* --- what it says about itself --- */

Test(config, version_and_help_go_to_stdout)
{
    struct loaded l = load(SAY("--version"), SAY("ETCD_HEARTBEAT_INTERVAL=abc"));

    cr_expect_eq(l.exit.status, 0);
    cr_expect_eq(strncmp(l.exit.out, "etcd Version: 3.7.5\nGit SHA: ", 29), 0);
    cr_expect_not_null(strstr(l.exit.out, "\nCompiler: "));
    cr_expect_not_null(strstr(l.exit.out, "\nOS/Arch: linux/"));
    config_free(l.c);
    l = load(SAY("-h"), NULL);
    cr_expect_eq(l.exit.status, 0);
    cr_expect_not_null(strstr(l.exit.out, "--unsafe-no-fsync"));
    config_free(l.c);
}

Test(config, help_all_names_every_flag)
{
    struct loaded l = load(SAY("--help-all"), NULL);
    char name[64];

    for (size_t i = 0; i < config_table_count; i++) {
        snprintf(name, sizeof name, "--%s '", config_table[i].name);
        cr_expect_not_null(strstr(l.exit.out, name), "%s", config_table[i].name);
    }
    config_free(l.c);
}

Test(config, the_default_of_io_threads_is_half_of_the_cores_minus_one)
{
    static const unsigned rows[][2] = {{1, 1}, {2, 1}, {4, 1}, {5, 1}, {6, 2}, {8, 3}, {10, 4}, {256, 4}};

    for (size_t i = 0; i < ARRAY_LEN(rows); i++)
        cr_expect_eq(config_default_io_threads(rows[i][0]), rows[i][1], "%u cores", rows[i][0]);
}
