#include <criterion/criterion.h>

#include <math.h>
#include <stdio.h>
#include <unistd.h>

#include "base/err.h"
#include "server/metrics/metrics_peers.h"
#include "server/metrics/metrics_text.h"
#include "tests/unit/support/leak_check.h"

TestSuite(metrics, .fini = leak_check);

static struct buf render(struct metrics *m, const struct metrics_grpc *grpc)
{
    struct buf b = {0};

    metrics_render(m, grpc, &b);
    buf_append_byte(&b, 0);
    return b;
}

static void expect_text(const struct buf *b, const char *text)
{
    cr_expect_not_null(strstr((const char *)b->data, text), "%s\nnot in:\n%.3000s", text, (const char *)b->data);
}

static void expect_no_text(const struct buf *b, const char *text)
{
    cr_expect_null(strstr((const char *)b->data, text), "%s", text);
}

Test(metrics, numbers_are_written_as_go_writes_them)
{
    static const struct {
        double v;
        const char *want;
    } rows[] = {{0, "0"},
                {1, "1"},
                {-1, "-1"},
                {0.001, "0.001"},
                {0.1, "0.1"},
                {52.4288, "52.4288"},
                {0.0001, "0.0001"},
                {524288, "524288"},
                {1048576, "1.048576e+06"},
                {2147483648, "2.147483648e+09"},
                {1e6, "1e+06"},
                {100000, "100000"},
                {0.00001, "1e-05"},
                {1.0 / 3, "0.3333333333333333"},
                {1e100, "1e+100"},
                {18446744073709551615.0, "1.8446744073709552e+19"}};
    char text[METRICS_NUMBER_BYTES];

    for (size_t i = 0; i < ARRAY_LEN(rows); i++)
        cr_expect_str_eq(metrics_number(rows[i].v, text), rows[i].want);
    cr_expect_str_eq(metrics_number(INFINITY, text), "+Inf");
    cr_expect_str_eq(metrics_number(-INFINITY, text), "-Inf");
    cr_expect_str_eq(metrics_number(NAN, text), "NaN");
}

Test(metrics, a_family_appears_when_it_is_claimed)
{
    struct metrics *m = metrics_new();
    struct buf b = render(m, NULL);

    expect_no_text(&b, "etcd_mvcc_put_total");
    /* these always, for who asks for the name */
    expect_text(&b, "# TYPE etcd_grpc_proxy_cache_hits_total gauge\netcd_grpc_proxy_cache_hits_total 0\n");
    expect_text(&b, "# TYPE go_goroutines gauge\n");
    buf_deinit(&b);
    metrics_series(m, METRIC_PUTS, "");
    b = render(m, NULL);
    expect_text(&b, "# TYPE etcd_mvcc_put_total counter\netcd_mvcc_put_total 0\n");
    buf_deinit(&b);
    metrics_free(m);
}

Test(metrics, series_are_kept_apart_by_labels_and_sorted)
{
    struct metrics *m = metrics_new();
    struct buf b;

    metrics_set(m, METRIC_ALARMS, "alarm_type=\"NOSPACE\",server_id=\"2\"", 1);
    metrics_set(m, METRIC_ALARMS, "alarm_type=\"CORRUPT\",server_id=\"1\"", 0);
    cr_expect_eq(metrics_series(m, METRIC_ALARMS, "alarm_type=\"CORRUPT\",server_id=\"1\""),
                 metrics_series(m, METRIC_ALARMS, "alarm_type=\"CORRUPT\",server_id=\"1\""));
    b = render(m, NULL);
    expect_text(&b, "# TYPE etcd_debugging_server_alarms gauge\n"
                    "etcd_debugging_server_alarms{alarm_type=\"CORRUPT\",server_id=\"1\"} 0\n"
                    "etcd_debugging_server_alarms{alarm_type=\"NOSPACE\",server_id=\"2\"} 1\n");
    buf_deinit(&b);
    metrics_free(m);
}

Test(metrics, a_histogram_kept_elsewhere_is_shown_in_its_own_unit)
{
    struct metrics *m = metrics_new();
    struct histogram ttl = {0}, step = {0};
    struct buf b;

    histogram_init(&ttl, 1, 24, HISTOGRAM_WHOLE);
    histogram_init(&step, 1000000, 13, HISTOGRAM_MILLISECONDS);
    cr_expect_not(histogram_used(&ttl));
    histogram_observe(&ttl, 60);
    /* the longest; three of them would not fit as nanoseconds */
    histogram_observe(&ttl, 9000000000);
    histogram_observe(&ttl, 9000000000);
    histogram_observe(&ttl, 9000000000);
    histogram_observe(&step, 2500000);
    cr_expect(histogram_used(&ttl) && histogram_used(&step));
    metrics_attach(m, METRIC_LEASE_TTL, "", &ttl);
    metrics_attach(m, METRIC_COMPACTION_PAUSE, "", &step);
    b = render(m, NULL);
    expect_text(
        &b, "etcd_debugging_lease_ttl_total_bucket{le=\"32\"} 0\netcd_debugging_lease_ttl_total_bucket{le=\"64\"} 1\n");
    expect_text(&b, "etcd_debugging_lease_ttl_total_bucket{le=\"8.388608e+06\"} "
                    "1\netcd_debugging_lease_ttl_total_bucket{le=\"+Inf\"} 4\n"
                    "etcd_debugging_lease_ttl_total_sum 2.700000006e+10\netcd_debugging_lease_ttl_total_count 4\n");
    expect_text(&b, "milliseconds_bucket{le=\"2\"} "
                    "0\netcd_debugging_mvcc_db_compaction_pause_duration_milliseconds_bucket{le=\"4\"} 1\n");
    expect_text(&b, "milliseconds_sum 2.5\netcd_debugging_mvcc_db_compaction_pause_duration_milliseconds_count 1\n");
    buf_deinit(&b);
    metrics_free(m);
}

Test(metrics, a_cleared_family_is_at_zero)
{
    struct metrics *m = metrics_new();
    struct buf b;

    metrics_set(m, METRIC_ALARMS, "a=\"1\"", 1);
    metrics_clear(m, METRIC_ALARMS);
    b = render(m, NULL);
    expect_text(&b, "etcd_debugging_server_alarms{a=\"1\"} 0\n");
    buf_deinit(&b);
    metrics_free(m);
}

Test(metrics, labels_are_escaped)
{
    struct buf b = {0};

    metric_label(&b, "a", BYTES_LIT("x\"\\\ny"));
    metric_label(&b, "b", BYTES_LIT("z"));
    buf_append_byte(&b, 0);
    cr_expect_str_eq((const char *)b.data, "a=\"x\\\"\\\\\\ny\",b=\"z\"");
    buf_deinit(&b);
}

Test(metrics, a_family_has_only_so_many_series)
{
    struct metrics *m = metrics_new();
    struct metric_series *first = metrics_series(m, METRIC_CLIENT_REQUESTS, "a=\"\"");
    char labels[32];

    for (int i = 0; i < 2 * METRIC_SERIES_MAX; i++) {
        snprintf(labels, sizeof labels, "a=\"%06d\"", i);
        metrics_series(m, METRIC_CLIENT_REQUESTS, labels);
    }
    cr_expect_eq(metrics_series(m, METRIC_CLIENT_REQUESTS, "a=\"999999\""), first);
    metrics_free(m);
}

Test(metrics, a_histogram_counts_into_every_bucket_above)
{
    struct metrics *m = metrics_new();
    struct histogram h = {0};
    struct buf b;

    histogram_init(&h, 1000000, 14, HISTOGRAM_SECONDS);
    histogram_observe(&h, 1000000); /* a bound belongs to its bucket */
    histogram_observe(&h, 3000000);
    histogram_observe(&h, 100000000000);
    histogram_observe(&h, 0);
    metrics_attach(m, METRIC_WAL_FSYNC, "", &h);
    b = render(m, NULL);
    expect_text(&b, "# TYPE etcd_disk_wal_fsync_duration_seconds histogram\n"
                    "etcd_disk_wal_fsync_duration_seconds_bucket{le=\"0.001\"} 2\n"
                    "etcd_disk_wal_fsync_duration_seconds_bucket{le=\"0.002\"} 2\n"
                    "etcd_disk_wal_fsync_duration_seconds_bucket{le=\"0.004\"} 3\n");
    expect_text(&b, "etcd_disk_wal_fsync_duration_seconds_bucket{le=\"8.192\"} 3\n"
                    "etcd_disk_wal_fsync_duration_seconds_bucket{le=\"+Inf\"} 4\n"
                    "etcd_disk_wal_fsync_duration_seconds_sum 100.004\n"
                    "etcd_disk_wal_fsync_duration_seconds_count 4\n");
    buf_deinit(&b);
    metrics_free(m);
}

Test(metrics, a_histogram_kept_elsewhere_is_shown)
{
    struct metrics *m = metrics_new();
    struct histogram h = {0};
    struct buf b;

    histogram_init(&h, 100000, 20, HISTOGRAM_SECONDS);
    histogram_observe(&h, 150000);
    metrics_attach(m, METRIC_APPLY_DURATION, "op=\"Put\",success=\"true\",version=\"v3\"", &h);
    b = render(m, NULL);
    expect_text(
        &b, "etcd_server_apply_duration_seconds_bucket{op=\"Put\",success=\"true\",version=\"v3\",le=\"0.0001\"} 0\n"
            "etcd_server_apply_duration_seconds_bucket{op=\"Put\",success=\"true\",version=\"v3\",le=\"0.0002\"} 1\n");
    expect_text(&b, "etcd_server_apply_duration_seconds_sum{op=\"Put\",success=\"true\",version=\"v3\"} 0.00015\n");
    buf_deinit(&b);
    metrics_free(m);
}

Test(metrics, grpc_methods_are_shown_with_every_code)
{
    static const struct grpc_method methods[] = {{.service = "etcdserverpb.KV", .name = "Put", .kind = GRPC_UNARY},
                                                 {.service = "etcdserverpb.Watch", .name = "Watch", .kind = GRPC_BIDI}};
    struct grpc_method_stats stats[2] = {{.started = 7, .received = 7, .sent = 6, .handled = {[GRPC_OK] = 5}}};
    struct metrics_grpc grpc = {methods, stats, 2, false};
    struct metrics *m = metrics_new();
    struct buf b;

    metrics_series(m, METRIC_HAS_LEADER, "");
    stats[0].seconds_buckets[0] = 2;
    stats[0].seconds_buckets[11] = 3;
    stats[0].seconds_sum = 12.5;
    b = render(m, &grpc);
    expect_text(&b, "grpc_server_handled_total{grpc_code=\"OK\",grpc_method=\"Put\",grpc_service=\"etcdserverpb.KV\","
                    "grpc_type=\"unary\"} 5\n");
    expect_text(&b, "grpc_server_handled_total{grpc_code=\"Unauthenticated\",grpc_method=\"Watch\",grpc_service="
                    "\"etcdserverpb.Watch\","
                    "grpc_type=\"bidi_stream\"} 0\n");
    expect_text(
        &b, "grpc_server_started_total{grpc_method=\"Put\",grpc_service=\"etcdserverpb.KV\",grpc_type=\"unary\"} 7\n");
    expect_no_text(&b, "grpc_server_handling_seconds");
    cr_expect_lt(strstr((char *)b.data, "etcd_server_has_leader"), strstr((char *)b.data, "grpc_server"));
    cr_expect_lt(strstr((char *)b.data, "grpc_server"), strstr((char *)b.data, "os_fd_limit"));
    buf_deinit(&b);
    grpc.histograms = true;
    b = render(m, &grpc);
    expect_text(&b, "grpc_server_handling_seconds_bucket{grpc_method=\"Put\",grpc_service=\"etcdserverpb.KV\",grpc_"
                    "type=\"unary\",le=\"0.005\"} 2\n");
    expect_text(&b, "grpc_server_handling_seconds_bucket{grpc_method=\"Put\",grpc_service=\"etcdserverpb.KV\",grpc_"
                    "type=\"unary\",le=\"+Inf\"} 3\n");
    expect_text(&b, "grpc_server_handling_seconds_sum{grpc_method=\"Put\",grpc_service=\"etcdserverpb.KV\",grpc_type="
                    "\"unary\"} 12.5\n");
    buf_deinit(&b);
    metrics_free(m);
}

Test(metrics, the_process_describes_itself)
{
    struct metrics *m = metrics_new();
    struct process_stats p;
    struct buf b = render(m, NULL);

    process_stats_read(&p);
    cr_expect_gt(p.resident_bytes, 100000);
    cr_expect_gt(p.fd_count, 2);
    cr_expect_geq(p.fd_limit, p.fd_count);
    cr_expect_gt(p.start_seconds, 1.6e9);
    expect_text(&b, "\nprocess_network_receive_bytes_total ");
    expect_text(&b, "\nprocess_network_transmit_bytes_total ");
    expect_text(&b, "# TYPE process_resident_memory_bytes gauge\n");
    expect_text(&b, "# TYPE process_cpu_seconds_total counter\n");
    buf_deinit(&b);
    metrics_free(m);
}

Test(metrics, peers_are_shown_by_id_and_those_that_left_at_zero)
{
    struct metrics *m = metrics_new();
    struct histogram round_trips = {0};
    struct peer_stats peers[] = {
        {.id = 0xab, .active = true, .sent_bytes = 7, .received_bytes = 9, .round_trips = &round_trips},
        {.id = 0xcd, .sent_failures = 3, .received_failures = 1, .disconnects = 2},
    };
    struct buf b;

    histogram_init(&round_trips, 100000, 16, HISTOGRAM_SECONDS);
    histogram_observe(&round_trips, 150000);
    metrics_set_peers(m, 0x12, peers, 2);
    b = render(m, NULL);
    expect_text(&b, "etcd_network_known_peers{Local=\"12\",Remote=\"ab\"} 1\n");
    expect_text(&b, "etcd_network_active_peers{Local=\"12\",Remote=\"ab\"} 1\n");
    expect_text(&b, "etcd_network_active_peers{Local=\"12\",Remote=\"cd\"} 0\n");
    expect_text(&b, "etcd_network_disconnected_peers_total{Local=\"12\",Remote=\"cd\"} 2\n");
    expect_text(&b, "etcd_network_peer_sent_bytes_total{To=\"ab\"} 7\n");
    expect_text(&b, "etcd_network_peer_received_bytes_total{From=\"ab\"} 9\n");
    expect_text(&b, "etcd_network_peer_sent_failures_total{To=\"cd\"} 3\n");
    expect_text(&b, "etcd_network_peer_received_failures_total{From=\"cd\"} 1\n");
    expect_text(&b, "etcd_network_peer_round_trip_time_seconds_bucket{To=\"ab\",le=\"0.0002\"} 1\n");
    buf_deinit(&b);
    metrics_set_peers(m, 0x12, peers, 1);
    b = render(m, NULL);
    expect_text(&b, "etcd_network_known_peers{Local=\"12\",Remote=\"cd\"} 0\n");
    buf_deinit(&b);
    metrics_free(m);
}

Test(metrics, snapshots_are_shown_by_peer_and_only_good_ones_are_timed)
{
    struct snapshot_stats stats = {0};
    struct snapshot_trip trips[3] = {0};
    struct metrics *m = metrics_new();
    struct buf b;

    for (size_t i = 0; i < 3; i++)
        snapshot_trip_begin(&trips[i], &stats, SNAPSHOT_SEND, 0xab, 0);
    snapshot_trip_end(&trips[0], SNAPSHOT_ARRIVED, 300000000);
    snapshot_trip_end(&trips[0], SNAPSHOT_ARRIVED, 300000000); /* has ended */
    snapshot_trip_end(&trips[1], SNAPSHOT_FAILED, 9000000000);
    snapshot_trip_begin(&trips[1], &stats, SNAPSHOT_RECEIVE, 0xcd, 0);
    snapshot_trip_end(&trips[1], SNAPSHOT_NOT_WANTED, 0);
    metrics_set_snapshots(m, &stats);
    b = render(m, NULL);
    expect_text(&b, "etcd_network_snapshot_send_inflights_total{To=\"ab\"} 1\n");
    expect_text(&b, "etcd_network_snapshot_send_success{To=\"ab\"} 1\n");
    expect_text(&b, "etcd_network_snapshot_send_failures{To=\"ab\"} 1\n");
    expect_text(&b, "etcd_network_snapshot_send_total_duration_seconds_bucket{To=\"ab\",le=\"0.2\"} 0\n");
    expect_text(&b, "etcd_network_snapshot_send_total_duration_seconds_bucket{To=\"ab\",le=\"0.4\"} 1\n");
    expect_text(&b, "etcd_network_snapshot_send_total_duration_seconds_sum{To=\"ab\"} 0.3\n");
    expect_text(&b, "etcd_network_snapshot_send_total_duration_seconds_count{To=\"ab\"} 1\n");
    expect_text(&b, "etcd_network_snapshot_receive_inflights_total{From=\"cd\"} 0\n");
    expect_no_text(&b, "etcd_network_snapshot_receive_success");
    expect_no_text(&b, "etcd_network_snapshot_receive_failures");
    buf_deinit(&b);
    metrics_free(m);
}

Test(metrics, snapshots_of_more_peers_than_there_are_rows_share_the_last)
{
    struct snapshot_stats stats = {0};
    struct snapshot_trip trip;

    for (uint64_t id = 1; id <= SNAPSHOT_PEERS_MAX + 5; id++) {
        snapshot_trip_begin(&trip, &stats, SNAPSHOT_SEND, id, 0);
        snapshot_trip_end(&trip, SNAPSHOT_ARRIVED, 1);
    }
    cr_expect_eq(stats.peers[SNAPSHOT_SEND][0].successes, 1u);
    cr_expect_eq(stats.peers[SNAPSHOT_SEND][SNAPSHOT_PEERS_MAX - 1].successes, 6u);
}
