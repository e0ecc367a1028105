package main

import (
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"path/filepath"
	"strings"
	"sync"

	"orlop/testlib"
)

// datastore is the server under test: one member or three, started with the flags kubeadm gives etcd.
type datastore struct {
	members []*member
	certs   *certificates // nil: plain HTTP
}

// member is one process of it, with a data directory of its own.
type member struct {
	mu      sync.Mutex
	process *testlib.Server
	name    string
	url     string
	http    string // where it serves /health and /metrics, always without TLS
	dir     string
	args    []string
	env     []string
	down    bool // killed by the test, which starts it again
}

func newDatastore(dir string, certs *certificates, count int) *datastore {
	scheme := "http"
	if certs != nil {
		scheme = "https"
	}
	d := &datastore{certs: certs}
	var peers, cluster []string
	for i := range count {
		m := &member{name: "control-plane", dir: dir, env: testlib.IOThreads(i)}
		if count > 1 {
			m.name = fmt.Sprintf("control-plane-%d", i)
		}
		m.url = fmt.Sprintf("%s://127.0.0.1:%d", scheme, testlib.FreePort())
		m.http = fmt.Sprintf("http://127.0.0.1:%d", testlib.FreePort())
		peers = append(peers, fmt.Sprintf("%s://127.0.0.1:%d", scheme, testlib.FreePort()))
		cluster = append(cluster, m.name+"="+peers[i])
		d.members = append(d.members, m)
	}
	for i, m := range d.members {
		m.args = append([]string{
			options.server,
			"--name=" + m.name,
			"--data-dir=" + filepath.Join(dir, "datastore-"+m.name),
			"--listen-client-urls=" + m.url,
			"--advertise-client-urls=" + m.url,
			"--listen-peer-urls=" + peers[i],
			"--initial-advertise-peer-urls=" + peers[i],
			"--initial-cluster=" + strings.Join(cluster, ","),
			"--listen-metrics-urls=" + m.http,
			"--snapshot-count=10000",
			"--feature-gates=InitialCorruptCheck=true",
			"--watch-progress-notify-interval=5s",
		}, certs.serverFlags()...)
	}
	return d
}

// start starts all members, or starts them again on the data they left, and waits until they are healthy.
func (d *datastore) start() error {
	errs := make([]error, len(d.members))
	inParallel(len(errs), func(i int) { errs[i] = d.members[i].start() })
	return errors.Join(errs...)
}

func (m *member) start() error {
	p, err := startProcess("datastore-"+m.name, m.dir, m.env, m.args...)
	if err != nil {
		return err
	}
	m.mu.Lock()
	m.process, m.down = p, false
	m.mu.Unlock()
	return p.WaitReadyBy(func() error {
		answer, err := http.Get(m.http + "/health")
		if err != nil {
			return err
		}
		answer.Body.Close()
		return testlib.Holds(answer.StatusCode == http.StatusOK, "/health answers %s", answer.Status)
	})
}

// running is its process, or nil while the test has taken it away.
func (m *member) running() *testlib.Server {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.down {
		return nil
	}
	return m.process
}

// kill ends it as a power cut would.
func (m *member) kill() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.down = true
	m.process.Kill()
}

func (d *datastore) kill() {
	for _, m := range d.members {
		m.kill()
	}
}

func (d *datastore) urls() string {
	var urls []string
	for _, m := range d.members {
		urls = append(urls, m.url)
	}
	return strings.Join(urls, ",")
}

func (d *datastore) usage() string {
	var each []string
	for _, m := range d.members {
		if p := m.running(); p.IsRunning() {
			each = append(each, usage(p))
		}
	}
	return strings.Join(each, "; ")
}

func (d *datastore) clientFlags() []string {
	flags := []string{"--endpoints=" + d.urls()}
	if d.certs != nil {
		flags = append(flags, "--cacert="+d.certs.ca, "--cert="+d.certs.clientCert, "--key="+d.certs.clientKey)
	}
	return flags
}

// etcdctl runs one command against the datastore and returns its output; when it fails, also what it complained of.
// With several members one may just have died under the command, which then says so: it is asked again.
func (d *datastore) etcdctl(args ...string) (string, error) {
	args = append(d.clientFlags(), args...)
	for tries := 1; ; tries++ {
		cmd := testlib.Command(filepath.Join(options.clients, "etcdctl"), args...)
		var stdout, stderr strings.Builder
		cmd.Stdout, cmd.Stderr = &stdout, &stderr
		err := cmd.Run()
		if err == nil {
			return stdout.String(), nil
		}
		if tries == 3 || len(d.members) == 1 || !isOutage(stderr.String()) {
			return stdout.String() + stderr.String(), err
		}
	}
}

// streamedLists is how many RangeStream calls its members answered well since they were started.
func (d *datastore) streamedLists() (int, error) {
	sum := 0
	for _, m := range d.members {
		count, err := m.streamedLists()
		if err != nil {
			return 0, err
		}
		sum += count
	}
	return sum, nil
}

func (m *member) streamedLists() (int, error) {
	answer, err := http.Get(m.http + "/metrics")
	if err != nil {
		return 0, err
	}
	defer answer.Body.Close()
	text, err := io.ReadAll(answer.Body)
	if err != nil {
		return 0, err
	}
	for _, line := range strings.Split(string(text), "\n") {
		if strings.HasPrefix(line, "grpc_server_handled_total{") && strings.Contains(line, `grpc_code="OK"`) &&
			strings.Contains(line, `grpc_method="RangeStream"`) {
			var count float64
			_, err := fmt.Sscan(line[strings.LastIndexByte(line, ' ')+1:], &count)
			return int(count), err
		}
	}
	return 0, fmt.Errorf("%s/metrics does not count RangeStream calls", m.http)
}

// keys lists every key under a prefix.
func (d *datastore) keys(prefix string) ([]string, error) {
	out, err := d.etcdctl("get", prefix, "--prefix", "--keys-only")
	if err != nil {
		return nil, fmt.Errorf("etcdctl get %s: %s", prefix, out)
	}
	return strings.Fields(out), nil
}

// stored returns the bytes under one key and the lease that holds it.
func (d *datastore) stored(key string) (value []byte, lease int64, err error) {
	out, err := d.etcdctl("get", key, "-w", "json")
	if err != nil {
		return nil, 0, fmt.Errorf("etcdctl get %s: %s", key, out)
	}
	var answer struct {
		Kvs []struct {
			Value string
			Lease int64
		}
	}
	if err := json.Unmarshal([]byte(out), &answer); err != nil {
		return nil, 0, fmt.Errorf("etcdctl get %s: %w in %q", key, err, out)
	}
	if len(answer.Kvs) != 1 {
		return nil, 0, fmt.Errorf("the datastore holds no key %s", key)
	}
	value, err = base64.StdEncoding.DecodeString(answer.Kvs[0].Value)
	return value, answer.Kvs[0].Lease, err
}

// compacted tells whether a revision can no longer be read.
func (d *datastore) compacted(revision string) (bool, error) {
	out, err := d.etcdctl("get", "any", "--rev="+revision)
	if err == nil {
		return false, nil
	}
	if strings.Contains(out, "required revision has been compacted") {
		return true, nil
	}
	return false, fmt.Errorf("etcdctl get --rev=%s: %s", revision, out)
}
