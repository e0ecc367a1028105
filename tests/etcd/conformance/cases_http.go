// HTTP/1.1 endpoints and metrics (docs/etcd/http-and-ops.md 1 and 5).
package main

import (
	"fmt"
	"math"
	"sort"
	"strings"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
)

func init() {
	add("http-version", func(s *side) {
		s.http("GET", "/version", nil)
		for _, m := range []string{"POST", "HEAD", "PUT", "DELETE", "OPTIONS", "PATCH"} {
			s.http(m, "/version", nil)
		}
		s.http("GET", "/version/", nil)
		s.http("GET", "/version?x=1", nil)
	})
	add("http-health", func(s *side) {
		for _, q := range []string{"", "?serializable=true", "?serializable=false", "?exclude=NOSPACE", "?exclude=CORRUPT&exclude=NOSPACE", "?exclude=", "?exclude=nothing", "?serializable=x", "?%zz"} {
			s.http("GET", "/health"+q, nil)
		}
		for _, m := range []string{"POST", "HEAD", "PUT", "OPTIONS"} {
			s.http(m, "/health", nil)
		}
	})
	add("http-livez-readyz", func(s *side) {
		for _, p := range []string{"/livez", "/readyz"} {
			for _, q := range []string{"", "?verbose", "?verbose=true", "?verbose=false", "?exclude=serializable_read", "?verbose&exclude=serializable_read",
				"?verbose&exclude=data_corruption&exclude=linearizable_read", "?exclude=nothing", "?verbose&exclude=nothing", "?exclude=",
				"/serializable_read", "/serializable_read?verbose", "/serializable_read?exclude=serializable_read", "/serializable_read?verbose&exclude=serializable_read",
				"/linearizable_read", "/data_corruption", "/non_learner?verbose", "/nothing", "/"} {
				s.http("GET", p+q, nil)
			}
			for _, m := range []string{"POST", "HEAD", "OPTIONS"} {
				s.http(m, p, nil)
				s.http(m, p+"/serializable_read", nil)
			}
		}
		all := "?verbose&exclude=data_corruption&exclude=serializable_read&exclude=linearizable_read&exclude=non_learner"
		s.http("GET", "/readyz"+all, nil)
		s.http("GET", "/livez"+all, nil)
	})
	add("http-other-paths", func(s *side) {
		for _, p := range []string{"/", "/nothing", "/healthz", "/Health", "/health/", "/members", "/v2/keys", "/v3alpha/kv/range", "/raft"} {
			s.http("GET", p, nil)
			s.http("POST", p, nil)
		}
		s.http("OPTIONS", "/nothing", nil)
	})
	add("http-cors", func(s *side) {
		for _, p := range []string{"/version", "/health", "/nothing"} {
			s.http("GET", p, map[string]string{"Origin": "http://a.example:1"})
			s.http("OPTIONS", p, map[string]string{"Origin": "http://a.example:1", "Access-Control-Request-Method": "POST"})
		}
		s.http("GET", "/version", map[string]string{"Host": "any.example"})
	})
	add("http-metrics-listener", func(s *side) {
		for _, p := range []string{"/health", "/livez", "/livez?verbose", "/readyz", "/readyz/non_learner", "/version", "/", "/nothing", "/v3/kv/range"} {
			s.httpAt("metrics listener: ", s.srv.metrics, "GET", p, nil)
			s.httpAt("metrics listener: ", s.srv.metrics, "POST", p, nil)
		}
		s.httpAt("metrics listener: ", s.srv.metrics, "OPTIONS", "/health", map[string]string{"Origin": "http://a.example:1"})
	})
	add("metrics-headers", func(s *side) {
		for _, addr := range []string{s.srv.addr, s.srv.metrics} {
			for _, m := range []string{"GET", "POST", "HEAD"} {
				code, head, _, err := httpDo(addr, nil, m, "/metrics", nil)
				head.Del("Content-Length")
				s.note(fmt.Sprint(m, " /metrics on the metrics listener ", addr == s.srv.metrics), fmt.Sprintf("  status %d, error %v\n%s", code, err, headText(head)))
			}
		}
	})
	addFresh("metrics-names-types-labels", metricsShape)
	addFresh("metrics-histogram-buckets", func(s *side) {
		s.quiet(func() { exercise(s) })
		m := s.metrics()
		var b strings.Builder
		for _, name := range strings.Fields(requiredMetrics) {
			if f := m[name]; f != nil && f.kind == "histogram" {
				fmt.Fprintf(&b, "  %s: %s\n", name, strings.Join(f.buckets(), " "))
			}
		}
		s.note("buckets", b.String())
	})
	addFresh("metrics-count-what-happened", func(s *side) {
		before := s.metrics()
		s.quiet(func() { exercise(s) })
		after := s.metrics()
		for _, sample := range counted {
			s.notef(sample, "%v", after.value(sample)-before.value(sample))
		}
		for _, op := range timed {
			for _, success := range []string{"true", "false"} {
				for _, sample := range []string{
					fmt.Sprintf(`etcd_server_request_duration_seconds_count{success="%s",type="%s"}`, success, op),
					fmt.Sprintf(`etcd_server_apply_duration_seconds_count{op="%s",success="%s",version="v3"}`, op, success),
				} {
					s.notef(sample, "%v", after.value(sample)-before.value(sample))
				}
			}
		}
		s.notef("time of the compaction", "%v", math.Abs(after.value("etcd_debugging_mvcc_db_compaction_last")-float64(time.Now().Unix())) < 30)
		for _, sample := range []string{"etcd_disk_wal_write_duration_seconds", "etcd_debugging_mvcc_db_compaction_pause_duration_milliseconds"} {
			s.notef(sample, "counted %v", after.value(sample+"_count") > before.value(sample+"_count"))
		}
		for _, sample := range levels {
			s.notef(sample, "%v", after.value(sample))
		}
		for _, line := range after.lines("grpc_server_started_total", "grpc_server_handled_total", "grpc_server_msg_received_total", "grpc_server_msg_sent_total") {
			name, _, _ := strings.Cut(line, " ")
			// The end of the two kinds of stream races with reading the metrics.
			if d := after.value(name) - before.value(name); d != 0 && !strings.Contains(name, "LeaseKeepAlive") && !strings.Contains(name, `"Watch"`) {
				s.notef(name, "%v", d)
			}
		}
	})
}

// exercise does a little of everything.
func exercise(s *side) {
	for i := range 5 {
		s.put(fmt.Sprintf("m%d", i), "v")
	}
	s.get("m1")
	s.get("")
	s.Range(&pb.RangeRequest{Key: kb("m"), RangeEnd: kb("n"), Revision: 99})
	s.del("m1")
	s.Delete(&pb.DeleteRangeRequest{Key: kb("m2"), RangeEnd: kb("m4")})
	s.Txn(&pb.TxnRequest{Success: ops(opPut("t", "1"), opGet("t", ""), opDel("m0", ""))})
	s.Txn(&pb.TxnRequest{Success: ops(opGet("t", ""))})
	s.rangeStream(&pb.RangeRequest{Key: kb("m")})
	s.Grant(1000, 1)
	s.Grant(1000, 1)
	s.Grant(500, 2)
	s.keepAlive(2)
	s.Revoke(1)
	s.Revoke(1)
	w := s.watch()
	w.create(&pb.WatchCreateRequest{Key: kb("w")})
	w.recv("created", 1)
	s.put("w", "1")
	w.recv("event", 1)
	w.close()
	s.Compact(3, true)
	s.HashKV(0)
	s.members(true)
	s.Status()
	s.Alarm(alarmOn, 0, pb.AlarmType_NOSPACE)
	s.put("refused", "x")
	s.Alarm(alarmOff, 0, pb.AlarmType_NOSPACE)
	s.Defragment()
	s.call("/etcdserverpb.Maintenance/Hash", &pb.HashRequest{}, &pb.HashResponse{})
	s.health("")
	s.health("nobody")
	s.http("GET", "/health", nil)
	s.http("GET", "/readyz", nil)
	s.http("GET", "/livez", nil)
}

// counted are counters and gauges that must grow by the same amount for the same requests.
var counted = []string{
	"etcd_mvcc_put_total", "etcd_mvcc_delete_total", "etcd_mvcc_txn_total", "etcd_debugging_mvcc_events_total",
	"etcd_debugging_lease_granted_total", "etcd_debugging_lease_revoked_total", "etcd_debugging_lease_renewed_total",
	"etcd_server_leader_changes_seen_total", "etcd_server_proposals_failed_total", "etcd_server_slow_read_indexes_total", "etcd_server_read_indexes_failed_total",
	"etcd_debugging_server_lease_expired_total",
	`etcd_server_healthchecks_total{name="serializable_read",status="success",type="livez"}`,
	`etcd_server_healthchecks_total{name="linearizable_read",status="success",type="readyz"}`,
	"etcd_debugging_mvcc_total_put_size_in_bytes", "etcd_debugging_lease_ttl_total_count", "etcd_debugging_lease_ttl_total_sum",
	"etcd_debugging_mvcc_db_compaction_keys_total", "etcd_debugging_mvcc_db_compaction_total_duration_milliseconds_count",
	"etcd_disk_backend_defrag_duration_seconds_count", "etcd_mvcc_hash_rev_duration_seconds_count", "etcd_mvcc_hash_duration_seconds_count",
	`etcd_server_range_duration_seconds_count{success="true"}`, `etcd_server_range_duration_seconds_count{success="false"}`,
}

// timed are the types of the request and apply durations, whose counts must grow by the same amount, too.
var timed = []string{"Range", "ReadonlyTxn", "Put", "DeleteRange", "Txn", "Compaction", "LeaseGrant", "LeaseRevoke", "Alarm"}

// levels are gauges that must stand at the same value.
var levels = []string{
	"etcd_debugging_mvcc_current_revision", "etcd_debugging_mvcc_compact_revision", "etcd_debugging_mvcc_keys_total", "etcd_server_has_leader", "etcd_server_is_leader",
	"etcd_server_is_learner", "etcd_server_quota_backend_bytes", "etcd_server_proposals_pending", "etcd_disk_defrag_inflight",
	`etcd_server_version{server_version="3.7.5"}`, `etcd_cluster_version{cluster_version="3.7"}`,
	`etcd_debugging_server_alarms{alarm_type="NOSPACE",server_id="0"}`,
}

type family struct {
	kind    string
	samples map[string]float64 // name{labels} -> value
	order   []string
}

type metricSet map[string]*family

// metrics reads the client listener's /metrics.
func (s *side) metrics() metricSet {
	code, _, body, err := httpDo(s.srv.addr, nil, "GET", "/metrics", nil)
	if err != nil || code != 200 {
		s.fail("GET /metrics: status %d, %v", code, err)
	}
	m := metricSet{}
	var cur *family
	var name string
	for n, line := range strings.Split(body, "\n") {
		f := strings.Fields(line)
		switch {
		case strings.HasPrefix(line, "# TYPE ") && len(f) == 4:
			name = f[2]
			cur = &family{kind: f[3], samples: map[string]float64{}}
			m[name] = cur
		case line == "" || strings.HasPrefix(line, "#"):
		case cur == nil || !strings.HasPrefix(line, name):
			s.fail("line %d of /metrics is outside its family: %s", n+1, line)
		default:
			i := strings.LastIndexByte(line, ' ')
			var v float64
			if _, err := fmt.Sscan(strings.Replace(line[i+1:], "+Inf", "Inf", 1), &v); err != nil {
				s.fail("line %d of /metrics has no number: %s", n+1, line)
			}
			cur.samples[line[:i]] = v
			cur.order = append(cur.order, line[:i])
		}
	}
	return m
}

func (m metricSet) value(sample string) float64 {
	name, _, _ := strings.Cut(sample, "{")
	f := m[name]
	for _, part := range []string{"_count", "_sum"} { // of a histogram
		if whole, ok := strings.CutSuffix(name, part); ok && f == nil {
			f = m[whole]
		}
	}
	if f != nil {
		if v, ok := f.samples[sample]; ok {
			return v
		}
	}
	return 0
}

func (m metricSet) lines(names ...string) []string {
	var out []string
	for _, n := range names {
		if f := m[n]; f != nil {
			out = append(out, f.order...)
		}
	}
	sort.Strings(out)
	return out
}

// labelNames is the set of label names a family uses, without the le of buckets.
func (f *family) labelNames() string {
	seen := map[string]bool{}
	for s := range f.samples {
		_, l, ok := strings.Cut(s, "{")
		if !ok {
			continue
		}
		for _, p := range strings.Split(strings.TrimSuffix(l, "}"), ",") {
			if k, _, ok := strings.Cut(p, "="); ok && k != "le" {
				seen[k] = true
			}
		}
	}
	return strings.Join(sortedKeys(seen), ",")
}

func (f *family) buckets() []string {
	var out []string
	first := ""
	for _, s := range f.order {
		name, l, _ := strings.Cut(s, "{")
		if !strings.HasSuffix(name, "_bucket") {
			continue
		}
		i := strings.Index(l, `le="`)
		series := l[:i]
		if first == "" {
			first = series + "!"
		}
		if series+"!" == first {
			out = append(out, strings.TrimSuffix(l[i+4:], `"}`))
		}
	}
	return out
}

// metricsShape compares the type and the label names of every family that one member must have. More
// families than that are welcome.
func metricsShape(s *side) {
	s.quiet(func() { exercise(s) })
	m := s.metrics()
	var b strings.Builder
	for _, name := range strings.Fields(requiredMetrics) {
		if f := m[name]; f != nil {
			fmt.Fprintf(&b, "  %s: %s, labels %s\n", name, f.kind, f.labelNames())
		}
	}
	s.note("families", b.String())
}

// requiredMetrics leaves out what has a meaning only inside etcd (its backend's phases, the Go runtime,
// the gRPC proxy, the v2 store) and what needs several members.
const requiredMetrics = `
etcd_cluster_version etcd_debugging_auth_revision etcd_disk_backend_snapshot_duration_seconds etcd_network_known_peers
etcd_server_heartbeat_send_failures_total etcd_server_learner_promote_successes etcd_snap_fsync_duration_seconds
etcd_debugging_lease_granted_total etcd_debugging_lease_renewed_total etcd_debugging_lease_revoked_total etcd_debugging_lease_ttl_total
etcd_debugging_mvcc_compact_revision etcd_debugging_mvcc_current_revision etcd_debugging_mvcc_db_compaction_keys_total etcd_debugging_mvcc_db_compaction_last
etcd_debugging_mvcc_db_compaction_pause_duration_milliseconds etcd_debugging_mvcc_db_compaction_total_duration_milliseconds etcd_debugging_mvcc_events_total
etcd_debugging_mvcc_keys_total etcd_debugging_mvcc_pending_events_total etcd_debugging_mvcc_slow_watcher_total etcd_debugging_mvcc_total_put_size_in_bytes
etcd_debugging_mvcc_watch_stream_total etcd_debugging_mvcc_watcher_total etcd_debugging_server_alarms etcd_debugging_server_lease_expired_total
etcd_disk_backend_commit_duration_seconds etcd_disk_backend_defrag_duration_seconds etcd_disk_defrag_inflight
etcd_disk_wal_fsync_duration_seconds etcd_disk_wal_write_bytes_total etcd_disk_wal_write_duration_seconds
etcd_mvcc_db_total_size_in_bytes etcd_mvcc_db_total_size_in_use_in_bytes etcd_mvcc_delete_total etcd_mvcc_hash_duration_seconds etcd_mvcc_hash_rev_duration_seconds
etcd_mvcc_put_total etcd_mvcc_range_total etcd_mvcc_txn_total
etcd_network_client_grpc_received_bytes_total etcd_network_client_grpc_sent_bytes_total
etcd_server_apply_duration_seconds etcd_server_client_requests_total etcd_server_has_leader etcd_server_health_failures etcd_server_health_success
etcd_server_healthcheck etcd_server_healthchecks_total etcd_server_id etcd_server_is_leader etcd_server_is_learner
etcd_server_leader_changes_seen_total etcd_server_proposals_applied_total etcd_server_proposals_committed_total etcd_server_proposals_failed_total
etcd_server_proposals_pending etcd_server_quota_backend_bytes etcd_server_range_duration_seconds etcd_server_read_indexes_failed_total
etcd_server_request_duration_seconds etcd_server_slow_apply_total etcd_server_slow_read_indexes_total etcd_server_version
os_fd_limit os_fd_used
grpc_server_started_total grpc_server_handled_total grpc_server_msg_received_total grpc_server_msg_sent_total
process_resident_memory_bytes process_open_fds process_max_fds process_cpu_seconds_total process_start_time_seconds process_virtual_memory_bytes
process_network_receive_bytes_total process_network_transmit_bytes_total
`
