// conformance compares a server with etcd 3.7.5 answer by answer.
//
// Scripted cases come first, one per statement of the specification, then seeded random sequences.
// See README.md for how to read a difference.
package main

import (
	"errors"
	"flag"
	"fmt"
	"hash/crc32"
	"os"
	"os/exec"
	"os/signal"
	"slices"
	"sort"
	"strings"
	"sync"
	"syscall"
	"time"

	"orlop/testlib"
	"orlop/testlib/suite"
)

var (
	sideNames = [2]string{"etcd", "orlop"}
	sideBins  [2]string
	workDir   string
	keepDirs  bool
	selfTest  bool // etcd against itself

	startFailures int // in a row
	singleIndex   int // gives the single servers of the running case their number of I/O threads
)

// testCase is one named comparison. Either run is set, and the transcripts of both servers are
// compared, or single is set, which does the whole check itself and returns what is wrong.
type testCase struct {
	name   string
	flags  []string // other than none: on servers of its own
	fresh  bool     // on an empty store of its own
	spread bool     // the server under test is a cluster, and the calls are spread over its members
	costly bool     // runs only with -full, or when named
	run    func(*side)
	single func() string
	only   func(*side) string // asserts on the server under test alone
}

var cases []testCase

func add(name string, run func(*side)) { cases = append(cases, testCase{name: name, run: run}) }

func addFresh(name string, run func(*side), flags ...string) {
	cases = append(cases, testCase{name: name, fresh: true, flags: flags, run: run})
}

func addOnly(name string, only func(*side) string) {
	cases = append(cases, testCase{name: name, only: only})
}

func fatal(format string, a ...any) {
	fmt.Fprintf(os.Stderr, "conformance: "+format+"\n", a...)
	if workDir != "" && !keepDirs {
		os.RemoveAll(workDir)
	}
	os.Exit(2)
}

func contains(s, sub string) bool { return strings.Contains(s, sub) }

func main() {
	var (
		etcd    = flag.String("etcd", "", "the etcd 3.7.5 binary")
		orlop   = flag.String("orlop", "", "the server under test")
		self    = flag.Bool("self", false, "compare etcd with itself: every difference is a fault of this program")
		list    = flag.Bool("list", false, "print the case names")
		nOps    = flag.Int("ops", 12000, "operations of the random sequences")
		seed    = flag.Uint64("seed", 1, "seed of the random sequences, 0 for one from the clock")
		tmp     = flag.String("tmp", defaultTmp(), "folder for the data of the servers")
		full    = flag.Bool("full", false, "also the cases that are too costly for the gate")
		keep    = flag.Bool("keep", false, "keep the data of the servers")
		verbose = flag.Bool("v", false, "print the transcript of every case")
	)
	flag.Parse()
	registerRandom(*nOps, *seed)
	registerCluster()
	if *list {
		for _, c := range cases {
			fmt.Println(c.name)
		}
		return
	}
	sideBins[0], sideBins[1] = *etcd, *orlop
	selfTest = *self
	if selfTest {
		sideBins[1] = *etcd
		sideNames[1] = "etcd again"
	}
	for i, b := range sideBins {
		if _, err := exec.LookPath(b); err != nil {
			fatal("no %s to run: %v", sideNames[i], err)
		}
	}
	r := &runner{verbose: *verbose, full: *full, seed: *seed, filters: flag.Args(), shared: map[sharing]*pair{}, report: suite.Report{Part: "conformance"}}
	r.checkNames()
	if batches := r.batches(); len(batches) > 1 {
		os.Exit(suite.RunInChildren("conformance", os.Args[1:len(os.Args)-flag.NArg()], batches, batchesAtOnce))
	}
	keepDirs = *keep
	var err error
	if workDir, err = os.MkdirTemp(*tmp, "conformance-"); err != nil {
		fatal("%v", err)
	}
	cleanOnSignal()
	r.all()
	if !keepDirs {
		os.RemoveAll(workDir)
	}
	os.Exit(r.report.Finish())
}

// memoryWanted is what the data of a few pairs may grow to; a container's /dev/shm is often smaller.
const memoryWanted = 4 << 30

// defaultTmp prefers memory: a sync of the disk has no place in a comparison of answers.
func defaultTmp() string {
	var fs syscall.Statfs_t
	if syscall.Statfs("/dev/shm", &fs) == nil && fs.Bavail*uint64(fs.Bsize) >= memoryWanted && syscall.Access("/dev/shm", 2) == nil {
		return "/dev/shm"
	}
	return os.TempDir()
}

// cleanOnSignal leaves nothing behind in memory when the run is interrupted. The servers die with us.
func cleanOnSignal() {
	c := make(chan os.Signal, 1)
	signal.Notify(c, syscall.SIGINT, syscall.SIGTERM)
	go func() {
		fatal("stopped by signal %v", <-c)
	}()
}

// runner goes through the cases; those without flags share one pair of servers.
type runner struct {
	verbose bool
	full    bool
	filters []string
	seed    uint64
	shared  map[sharing]*pair
	report  suite.Report
}

// sharing is what cases on the same servers have in common.
type sharing struct {
	spread      bool
	singleIndex int
}

// Each batch of cases runs in a process of its own.
const batchSize, batchesAtOnce = 24, 4

func (r *runner) batches() [][]string {
	var names []string
	for _, c := range cases {
		if r.wants(c) {
			names = append(names, c.name)
		}
	}
	return slices.Collect(slices.Chunk(names, batchSize))
}

func (r *runner) wants(c testCase) bool {
	if len(r.filters) == 0 {
		return r.full || !c.costly
	}
	for _, f := range r.filters {
		if f == c.name || strings.HasPrefix(c.name, strings.TrimSuffix(f, "*")) && strings.HasSuffix(f, "*") {
			return true
		}
	}
	return false
}

func (r *runner) checkNames() {
	known := map[string]bool{}
	for _, c := range cases {
		if known[c.name] {
			fatal("two cases are named %s", c.name)
		}
		known[c.name] = true
	}
	for _, f := range r.filters {
		if !known[f] && !strings.HasSuffix(f, "*") {
			fatal("no case is named %s; -list prints them", f)
		}
	}
}

func (r *runner) all() {
	for _, c := range cases {
		if startFailures >= 3 {
			r.report.Result(c.name, time.Now(), errors.New("the servers do not start any more: this case and the remaining ones are not run"))
			break
		}
		if !r.wants(c) || selfTest && c.only != nil { // what etcd does not do
			continue
		}
		began := time.Now()
		why := r.one(c)
		r.report.Result(c.name, began, testlib.Holds(why == "", "%s", why))
		if why == "" {
			continue
		}
		r.dropShared() // the two stores may have parted; the next case begins with equal ones
	}
	r.dropShared()
}

func (r *runner) dropShared() {
	for _, p := range r.shared {
		if why := p.finish(); why != "" {
			r.report.Result("server-stops-cleanly", time.Now(), errors.New("after the cases before this line: "+why))
		}
	}
	clear(r.shared)
}

func (r *runner) one(c testCase) (why string) {
	singleIndex = 0
	if !c.spread { // by name, so that a case fails alone as it does among the others
		singleIndex = int((uint64(crc32.ChecksumIEEE([]byte(c.name))) + r.seed) % 2)
	}
	if c.single != nil {
		return c.single()
	}
	start := startPair
	if c.spread {
		start = startClusterPair
	}
	var p *pair
	var err error
	if c.fresh || len(c.flags) > 0 || c.only != nil { // what one side alone does would part the shared stores
		if p, err = start(c.flags); err != nil {
			return err.Error()
		}
		defer func() {
			if bad := p.finish(); bad != "" && why == "" {
				why = bad
			}
		}()
	} else {
		if p = r.shared[sharing{c.spread, singleIndex}]; p == nil {
			if p, err = start(nil); err != nil {
				return err.Error()
			}
			r.shared[sharing{c.spread, singleIndex}] = p
		}
	}
	why = runOn(c, p, r.verbose)
	if d := p.death(); d != "" {
		why = d + why
	}
	if why != "" {
		why += p.termNote()
	}
	return why
}

// runOn runs one case on both servers at once and compares.
func runOn(c testCase, p *pair, verbose bool) string {
	var sides [2]*side
	for i := range sides {
		s, err := newSide(p.srv[i])
		if err != nil {
			return err.Error()
		}
		defer func() { s.close() }()
		sides[i] = s
	}
	if c.only != nil {
		return c.only(sides[1])
	}
	var wg sync.WaitGroup
	for _, s := range sides {
		wg.Add(1)
		go func() {
			defer wg.Done()
			defer func() {
				if e := recover(); e != nil {
					stop, ok := e.(stopCase)
					if !ok {
						panic(e)
					}
					s.mute = 0
					s.notef("the case stopped", "%s", stop.why)
				}
			}()
			if !c.fresh {
				s.reset()
			} else {
				s.base = s.rev()
			}
			s.note("start", fmt.Sprintf("  revision %d\n", s.base))
			c.run(s)
		}()
	}
	wg.Wait()
	if verbose {
		for _, st := range sides[0].steps {
			fmt.Printf("  %s\n%s", st.label, st.answer)
		}
	}
	return compareSteps(sides[0].steps, sides[1].steps)
}

// differencesShown is how many differing steps of a case are printed; the first often causes the others.
const differencesShown = 8

// compareSteps returns "" or the differences, the first line of it short.
func compareSteps(a, b []step) string {
	var out []string
	n := 0
	for i := 0; i < len(a) && i < len(b); i++ {
		if a[i].answer == b[i].answer {
			continue
		}
		if n++; n > differencesShown {
			continue
		}
		label := a[i].label
		if b[i].label != label {
			label += "\n(second server: " + b[i].label + ")"
		}
		out = append(out, fmt.Sprintf("step %d differs: %s\n%s", i, label,
			textDiff(a[i].answer, b[i].answer, sideNames[0], sideNames[1])))
	}
	if len(a) != len(b) {
		n++
		at := min(len(a), len(b))
		longer, name := a, sideNames[0]
		if len(b) > len(a) {
			longer, name = b, sideNames[1]
		}
		out = append(out, fmt.Sprintf("%s has a step more: %s\n%s", name, longer[at].label, longer[at].answer))
	}
	if n > differencesShown {
		out = append(out, fmt.Sprintf("%d steps differ in all", n))
	}
	return strings.Join(out, "\n")
}

func sortedKeys[V any](m map[string]V) []string {
	var k []string
	for s := range m {
		k = append(k, s)
	}
	sort.Strings(k)
	return k
}
