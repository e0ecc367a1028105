// The two servers of a comparison: the reference (etcd) and the server under test.
//
// Both get the same flags. The two things that go into member and cluster ids, the advertised
// peer URL and the cluster token, are equal too, so the ids in every header must be equal and are
// compared. Only the addresses that are really listened on differ.
package main

import (
	"context"
	"crypto/tls"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"orlop/testlib"
)

// These are only advertised: nobody listens there.
const (
	advertisedPeer   = "http://127.0.0.1:21199"
	advertisedClient = "http://127.0.0.1:21198"
)

// In a flag these stand for the server's own folder and client address.
const (
	srvDir  = "SRVDIR"
	srvAddr = "SRVADDR"
)

// server is one running process with its data directory.
type server struct {
	name    string // "etcd" or "orlop", for messages
	bin     string
	dir     string      // holds data/ and log
	addr    string      // host:port of the client listener
	metrics string      // host:port of the metrics listener
	tls     *tls.Config // nil for cleartext
	args    []string
	index   int       // for testlib.IOThreads
	cluster bool      // calls are spread over it and the others
	others  []*server // the further members of its cluster
	process *testlib.Server
}

// startServer starts one member, or a cluster.
func startServer(name, bin string, flags []string, members int) (*server, error) {
	if members > 1 {
		return startCluster(name, bin, flags, members)
	}
	return startSingle(name, bin, flags)
}

func startSingle(name, bin string, flags []string) (*server, error) {
	dir, err := os.MkdirTemp(workDir, "server-")
	if err != nil {
		return nil, err
	}
	s := &server{name: name, bin: bin, dir: dir, index: singleIndex}
	s.addr = fmt.Sprintf("127.0.0.1:%d", testlib.FreePort())
	s.metrics = fmt.Sprintf("127.0.0.1:%d", testlib.FreePort())
	peer := fmt.Sprintf("http://127.0.0.1:%d", testlib.FreePort())
	scheme := "http://"
	for _, f := range flags {
		if contains(f, tlsDir) && s.tls == nil {
			scheme = "https://"
			makeCertificates(filepath.Join(dir, "tls"))
			s.tls = clientTLS(filepath.Join(dir, "tls"), "client", "h2")
		}
	}
	s.args = append([]string{
		"--name=m1",
		"--data-dir=" + filepath.Join(dir, "data"),
		"--listen-client-urls=" + scheme + s.addr,
		"--advertise-client-urls=" + advertisedClient,
		"--listen-peer-urls=" + peer,
		"--initial-advertise-peer-urls=" + advertisedPeer,
		"--initial-cluster=m1=" + advertisedPeer,
		"--listen-metrics-urls=http://" + s.metrics,
		"--cors=*", // etcd's default
	}, flags...)
	for i, a := range s.args {
		s.args[i] = strings.NewReplacer(tlsDir, filepath.Join(dir, "tls"), srvDir, dir, srvAddr, s.addr).Replace(a)
	}
	if err := s.launch(); err != nil {
		s.kill()
		return nil, err
	}
	return s, nil
}

// launch starts the process on its (fresh or old) data directory and waits until it serves.
func (s *server) launch() error {
	if s.process == nil {
		s.process = testlib.NewServer(s.bin, s.args...)
		s.process.LogFile = filepath.Join(s.dir, "log")
		s.process.Environment = testlib.IOThreads(s.index)
		if s.index%2 == 0 {
			// Three threads divide the memory for watches that catch up. With the default of 1 GiB, a response ends before etcd's.
			s.process.Environment = append(s.process.Environment, "ETCD_MEMORY_BUDGET=3GiB")
		}
	}
	if err := s.process.Launch(); err != nil {
		return err
	}
	if err := s.process.WaitReadyBy(func() error { return testlib.Holds(s.healthy(), "it serves no read") }); err != nil {
		return fmt.Errorf("%s: %w", s.name, err)
	}
	// etcd may name an older storage version for a moment; a server that always does is compared so.
	testlib.Eventually(s.storageSettled)
	if s.bin == sideBins[0] { // etcd waits for idle connections when it stops
		return nil
	}
	return testlib.OccupyMainLoop(s.addr)
}

// healthy does a linearizable read over a connection of its own, so that no case inherits a used one.
func (s *server) healthy() bool {
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	probe, err := newSide(s)
	if err != nil {
		return false
	}
	defer probe.close()
	if err := probe.conn.Invoke(ctx, "/etcdserverpb.KV/Range", &pb.RangeRequest{Key: []byte("k")}, &pb.RangeResponse{}); err != nil {
		return false
	}
	// etcd sets its cluster version shortly after it serves.
	_, _, body, err := httpDo(s.addr, s.tls, "GET", "/version", nil)
	return err == nil && !contains(body, "not_decided")
}

func (s *server) storageSettled() bool {
	_, _, body, err := httpDo(s.addr, s.tls, "GET", "/version", nil)
	return err == nil && contains(body, `"storage":"3.7.0"`)
}

// startCluster starts members that know each other. They must reach each other, so unlike a single server they
// advertise where they listen, and no two clusters have the same ids.
func startCluster(name, bin string, flags []string, count int) (*server, error) {
	var all []*server
	var peers, initial []string
	for i := range count {
		dir, err := os.MkdirTemp(workDir, "server-")
		if err != nil {
			return nil, err
		}
		s := &server{name: name, bin: bin, dir: dir, index: i}
		s.addr = fmt.Sprintf("127.0.0.1:%d", testlib.FreePort())
		s.metrics = fmt.Sprintf("127.0.0.1:%d", testlib.FreePort())
		peers = append(peers, fmt.Sprintf("http://127.0.0.1:%d", testlib.FreePort()))
		initial = append(initial, fmt.Sprintf("m%d=%s", i+1, peers[i]))
		all = append(all, s)
	}
	errs := make([]error, count)
	var wg sync.WaitGroup
	for i, s := range all {
		s.args = append([]string{
			fmt.Sprintf("--name=m%d", i+1),
			"--data-dir=" + filepath.Join(s.dir, "data"),
			"--listen-client-urls=http://" + s.addr,
			"--advertise-client-urls=http://" + s.addr,
			"--listen-peer-urls=" + peers[i],
			"--initial-advertise-peer-urls=" + peers[i],
			"--initial-cluster=" + strings.Join(initial, ","),
			"--listen-metrics-urls=http://" + s.metrics,
			"--cors=*",
		}, flags...)
		wg.Go(func() { errs[i] = s.launch() })
	}
	wg.Wait()
	all[0].others = all[1:]
	for _, err := range errs {
		if err != nil {
			all[0].kill()
			return nil, err
		}
	}
	return all[0], nil
}

// members are all processes behind a server.
func (s *server) members() []*server { return append([]*server{s}, s.others...) }

// kill ends the process at once and removes its data.
func (s *server) kill() {
	for _, m := range s.members() {
		m.process.Kill()
		if !keepDirs {
			os.RemoveAll(m.dir)
		}
	}
}

// pair is the reference and the server under test, started with equal flags.
type pair struct {
	srv  [2]*server
	term uint64 // of raft, when a cluster was started
}

func startPair(flags []string) (*pair, error) { return startPairOf(sideNames, sideBins, flags) }

// clusterMembers is how many members a cluster of these tests has.
const clusterMembers = 3

// calmTiming keeps a busy machine from causing an election, after which a call in flight has no certain outcome. The
// minimum TTL of a lease follows from it: 5 s, so both sides get it.
var calmTiming = []string{"--election-timeout=3000"}

// startClusterPair compares a single reference with a cluster: spread calls must give what one server gives.
func startClusterPair(flags []string) (*pair, error) {
	p, err := startPairWith(sideNames, sideBins, slices.Concat(calmTiming, flags), [2]int{1, clusterMembers})
	if err != nil {
		return nil, err
	}
	for _, s := range p.srv {
		s.cluster = true
	}
	conn, err := dial(p.srv[1])
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	h, err := memberHeader(conn)
	p.term = h.GetRaftTerm()
	return p, err
}

func startPairOf(names, bins [2]string, flags []string) (*pair, error) {
	return startPairWith(names, bins, flags, [2]int{1, 1})
}

func startPairWith(names, bins [2]string, flags []string, members [2]int) (*pair, error) {
	p := &pair{}
	var errs [2]error
	var wg sync.WaitGroup
	for i := range p.srv {
		wg.Add(1)
		go func() {
			defer wg.Done()
			p.srv[i], errs[i] = startServer(names[i], bins[i], flags, members[i])
		}()
	}
	wg.Wait()
	for i := range errs {
		if errs[i] != nil {
			startFailures++
			p.kill()
			return nil, errs[i]
		}
	}
	startFailures = 0
	return p, nil
}

// finish ends both servers. The one under test is asked to stop: a sanitizer reports its leaks then, and
// it must end by the signal or with status 0.
func (p *pair) finish() string {
	why := ""
	for _, s := range p.srv[1].members() {
		if !s.process.IsRunning() {
			continue
		}
		s.process.Terminate(callWait) // a timeout shows in how it ended
		if !s.process.EndedBy(syscall.SIGTERM) && !s.process.State().Success() {
			why = fmt.Sprintf("%s did not stop cleanly (%v); end of its log:\n%s", s.name, s.process.State(), s.process.LogText())
		}
	}
	p.kill()
	return why
}

func (p *pair) kill() {
	for _, s := range p.srv {
		if s != nil {
			s.kill()
		}
	}
}

// death names a server that stopped by itself, with the end of its log.
func (p *pair) death() string {
	for _, s := range append(p.srv[0].members(), p.srv[1].members()...) {
		if !s.process.IsRunning() {
			return fmt.Sprintf("%s died; end of its log:\n%s", s.name, s.process.LogText())
		}
	}
	return ""
}
