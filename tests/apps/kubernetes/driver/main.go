// A real Kubernetes control plane on the server under test.
//
// A group is one control plane on one datastore: its tests run beside each other, each in a namespace of its
// own; then come the faults, one after another, on everything the tests left; and at last the count of
// differences that the API server found between its caches and the datastore. Beside the groups stand tests
// that build what they need themselves.
package main

import (
	"flag"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"runtime"
	"runtime/debug"
	"slices"
	"strings"
	"syscall"
	"time"

	"orlop/testlib/suite"
)

var options struct {
	server  string // the program that must behave as etcd
	clients string // folder with etcdctl
	tests   string // the folder of these tests, with build and quickstart.sh
	long    bool
	keep    bool
	names   []string
}

type test struct {
	name  string
	run   func(*T)
	short bool // also part of the smaller set
}

// Beside each other; those that mostly wait come first.
var features = []test{
	{"cronjobs", testCronJobs, false},
	{"events-expire", testEventsExpire, true},
	{"paged-lists", testPagedLists, true},
	{"leader-election", testLeaderElection, true},
	{"namespaces", testNamespaces, false},
	{"deployments", testDeployments, true},
	{"statefulsets", testStatefulSets, false},
	{"pods", testPods, true},
	{"daemonsets", testDaemonSets, false},
	{"jobs", testJobs, false},
	{"autoscalers", testAutoscalers, false},
	{"services", testServices, true},
	{"ingress", testIngress, false},
	{"network-policies", testNetworkPolicies, false},
	{"configmaps", testConfigMaps, true},
	{"concurrent-writers", testConcurrentWriters, true},
	{"secrets", testSecrets, true},
	{"volumes", testVolumes, false},
	{"resource-quotas", testResourceQuotas, false},
	{"limit-ranges", testLimitRanges, false},
	{"rbac", testRBAC, false},
	{"custom-resources", testCustomResources, true},
	{"watches", testWatches, true},
}

// Only where the datastore is one member that is reached over TLS.
var tlsFeatures = []test{{"mutual-tls", testMutualTLS, true}}

// One after another, after all features.
var faults = []test{
	{"stored-objects", testStoredObjects, false},
	{"apiserver-restart", testAPIServerRestart, false},
	{"datastore-restart", testDatastoreRestart, false},
	{"datastore-kill", testDatastoreKill, true},
	{"consistency", testConsistency, true},
}

// What runs on a datastore of several members, beside the one that kills them: it comes first. The tests that count
// refusals, or say when exactly an event goes, are not among them: an outage blurs both.
var clusterFeatures = []test{
	{"members-killed", testMembersKilled, true},
	{"events-kept", testEventsKept, true},
	{"paged-lists", testPagedLists, true},
	{"leader-election", testLeaderElection, true},
	{"deployments", whileKilled(testDeployments), true},
	{"jobs", whileKilled(testJobs), true},
	{"configmaps", whileKilled(testConfigMaps), true},
	{"watches", whileKilled(testWatches), true},
	{"secrets", whileKilled(testSecrets), false},
	{"statefulsets", whileKilled(testStatefulSets), false},
	{"daemonsets", testDaemonSets, false},
	{"pods", testPods, false},
	{"services", testServices, false},
	{"custom-resources", testCustomResources, false},
}

var clusterFaults = []test{
	{"objects-survive-kills", testObjectsSurviveKills, true},
	{"members-equal", testMembersEqual, true},
	{"consistency", testConsistency, true},
	{"events-gone", testEventsGone, true}, // last: after the kills they have their whole time again
}

// group is one control plane and the tests that share it.
type group struct {
	name    string
	version string // of Kubernetes
	members int    // of the datastore; with more than one they are killed in turns while the tests run
	tls     bool   // mutual TLS to the datastore and between its members, and Secrets encrypted from the start
	small   bool   // without --long only the smaller set
	long    bool   // only with --long, or when named
}

var groups = []group{
	{name: "http", version: "1.38", members: 1},
	{name: "tls", version: "1.38", members: 1, tls: true, small: true},
	{name: "cluster", version: "1.38", members: 3, tls: true, small: true},
	{name: "1.36-http", version: "1.36", members: 1, long: true},
	{name: "1.36-tls", version: "1.36", members: 1, tls: true, long: true},
	{name: "1.36-cluster", version: "1.36", members: 3, tls: true, long: true},
}

var alone = []test{
	{"quickstart", testQuickstart, true},
	{"random-objects", testRandomObjects("1.38"), true},
	{"random-objects-1.36", testRandomObjects("1.36"), false},
	{"k3s-http", testK3sHTTP, true},
	{"k3s-https", testK3sHTTPS, true},
	{"from-kine", testFromKine, true},
	{"full-quota", testFullQuota, true},
	{"undo", testUndo, true},
	{"undo-all-encrypted", testUndoAllEncrypted, false},
	{"undo-from-snapshot", testUndoFromSnapshot, true},
	{"undo-random", testUndoRandom, true},
	{"undo-reinstalled", testUndoReinstalled, false},
	{"undo-stuck", testUndoStuck, false},
}

// Six tests at a time keep two cores busy: most of a test is waiting for a controller.
const testsAtOnce = 6

// After an outage of the API server, the backoff of a controller alone can take a minute.
const controllerPatience = 3 * time.Minute

func main() {
	flag.StringVar(&options.server, "server", "", "the server under test")
	flag.StringVar(&options.clients, "clients", "", "folder with etcdctl")
	flag.StringVar(&options.tests, "tests", "", "folder of these tests")
	flag.BoolVar(&options.long, "long", false, "everything, on both versions of Kubernetes")
	flag.BoolVar(&options.keep, "keep", false, "keep the logs and data")
	flag.Parse()
	options.names = flag.Args()

	signals := make(chan os.Signal, 1)
	signal.Notify(signals, syscall.SIGINT, syscall.SIGTERM)
	go func() {
		<-signals
		os.Exit(130) // every process we started dies with us
	}()
	os.Exit(runAll())
}

func runAll() int {
	dir, err := os.MkdirTemp("", "orlop-kubernetes-")
	if err != nil {
		fmt.Fprintln(os.Stderr, "kubernetes:", err)
		return 1
	}
	r := &report{Report: suite.Report{Part: "kubernetes"}, dir: dir}
	for _, g := range groups {
		r.runGroup(g)
	}
	for _, one := range alone {
		if selected(one.name) && (one.short || options.long || slices.Contains(options.names, one.name)) {
			r.runTest(one.name, one, nil)
		}
	}
	passed, failed := r.Counts()
	if passed+failed == 0 {
		fmt.Printf("kubernetes: no test is named %s\n", strings.Join(options.names, " or "))
	}
	if !options.keep {
		os.RemoveAll(dir)
	} else {
		fmt.Printf("kubernetes: logs and data are in %s\n", dir)
	}
	return r.Finish()
}

// selected tells whether the names on the command line mean this test: its full name, its group, or what
// follows the group.
func selected(name string) bool {
	return len(options.names) == 0 || slices.ContainsFunc(options.names, func(n string) bool {
		return n == name || strings.HasPrefix(name, n+"/") || strings.HasSuffix(name, "/"+n)
	})
}

// part is those of the tests that the command line and the length of the run ask for.
func (g group) part(tests []test) []test {
	named := slices.ContainsFunc(options.names, func(n string) bool { return strings.HasPrefix(n, g.name) })
	var part []test
	for _, one := range tests {
		wanted := options.long || named || !g.long && (one.short || !g.small)
		if wanted && selected(g.name+"/"+one.name) {
			part = append(part, one)
		}
	}
	return part
}

// report counts and prints results.
type report struct {
	suite.Report
	dir string
}

func (r *report) result(name string, start time.Time, err error, note string) {
	if err == nil && note != "" {
		fmt.Printf("kubernetes: %s: %s\n", name, note)
	}
	r.Result(name, start, err)
}

func (r *report) runGroup(g group) {
	beside, serial := g.part(features), g.part(faults)
	if g.members > 1 {
		beside, serial = g.part(clusterFeatures), g.part(clusterFaults)
	} else if g.tls {
		beside = append(beside, g.part(tlsFeatures)...)
	}
	if len(beside)+len(serial) == 0 && !slices.Contains(options.names, g.name+"/start") {
		return
	}
	start := time.Now()
	c, err := openGroup(g, filepath.Join(r.dir, g.name))
	defer c.stop()
	r.result(g.name+"/start", start, err, "")
	if err != nil {
		return
	}

	slots := make(chan struct{}, testsAtOnce)
	if g.members > 1 {
		slots = make(chan struct{}, len(beside)) // they last as long as members are killed, and must not wait for that
		c.killing = make(chan struct{})
		if !slices.ContainsFunc(beside, func(one test) bool { return one.name == "members-killed" }) {
			close(c.killing)
		}
	}
	inParallel(len(beside), func(i int) {
		slots <- struct{}{}
		defer func() { <-slots }()
		r.runTest(g.name+"/"+beside[i].name, beside[i], c)
	})
	if len(beside) > 0 {
		fmt.Printf("kubernetes: %s: the datastore took %s\n", g.name, c.store.usage())
	}
	for _, one := range serial {
		r.runTest(g.name+"/"+one.name, one, c)
	}
}

// openGroup may give a half-started cluster beside an error; stop takes it.
func openGroup(g group, dir string) (*cluster, error) {
	bin, err := build("controlplane", g.version)
	if err != nil {
		return nil, err
	}
	c, err := openCluster(dir, bin, g.tls, g.members)
	if err != nil {
		return c, err
	}
	c.encrypted = g.tls
	c.version = g.version
	c.streams = g.version != "1.36"
	c.admin.rides = g.members > 1
	return c, c.start()
}

// openCluster starts a datastore and prepares a control plane for it.
func openCluster(dir, bin string, tls bool, members int) (*cluster, error) {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return nil, err
	}
	var certs *certificates
	if tls {
		made, err := makeCertificates(dir)
		if err != nil {
			return nil, err
		}
		certs = &made
	}
	c, err := newCluster(dir, bin, newDatastore(dir, certs, members))
	if err != nil {
		return c, err
	}
	return c, c.store.start()
}

// runTest runs one test; c is nil for a test that stands alone.
func (r *report) runTest(name string, one test, c *cluster) {
	start := time.Now()
	t := &T{cluster: c, name: name, namespace: strings.ReplaceAll(one.name, "/", "-"), patience: controllerPatience}
	err := t.catch(func() {
		if c == nil {
			t.own = filepath.Join(r.dir, name)
			t.must(os.MkdirAll(t.own, 0o755))
		} else {
			t.must(t.check())
			t.makeNamespace()
		}
		one.run(t)
	})
	r.result(name, start, err, t.note)
}

// catch runs a function and turns the panic of fail into an error.
func (t *T) catch(run func()) (err error) {
	defer func() {
		switch p := recover().(type) {
		case nil:
		case failed:
			err = fmt.Errorf("%s", p.why)
		default:
			if _, ok := p.(runtime.Error); ok {
				debug.PrintStack()
			}
			err = fmt.Errorf("the test itself broke: %v", p)
		}
	}()
	run()
	return nil
}

// makeNamespace waits for what the controllers put into every namespace.
func (t *T) makeNamespace() {
	_, err := t.admin.create("/api/v1/namespaces", object{
		"kind": "Namespace", "apiVersion": "v1", "metadata": object{"name": t.namespace}})
	t.must(err)
	for _, path := range []string{t.path("v1", "serviceaccounts", "default"), t.path("v1", "configmaps", "kube-root-ca.crt")} {
		t.eventually(path, func() string {
			if _, err := t.admin.get(path); err != nil {
				return err.Error()
			}
			return ""
		})
	}
}
