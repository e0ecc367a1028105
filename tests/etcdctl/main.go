// The etcdctl comparison: every command of etcdctl 3.7.1 that applies to one member is given to etcd 3.7.1 and to
// the server under test, and what it printed, on both streams, and its exit code are compared.
//
// A test is a script (cases.go). Each server runs it from an empty data directory, one after the other on the same
// two ports, so that member and cluster ids must come out equal; what may differ (raft term and index, sizes,
// durations, generated lease ids) is set aside in normalise.go, everything else counts.
//
// orlopctl gets each script as well, on a server beside the others, and must say what etcdctl said (tools.go).
//
// `self_check` gives both sides different scripts and wants every difference to be found, so that a harness that cannot
// fail is noticed.
package main

import (
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"orlop/tests/member"
)

type setup struct {
	etcd, orlop       string
	etcdctl, orlopctl string
	place             place // where one server after the other runs
	besides           place // where orlopctl has its own, at the same time
	show              bool  // --show: print what every command printed, as compared
}

// place is what a server is known by.
type place struct {
	clientPort, peerPort int
	dataDir              string
	cluster, member      uint64 // ids, which come from the peer port
}

// takeInterrupts makes SIGINT do in the programs started here what it should. A shell that starts something in the background has
// it ignored, and that is inherited.
func takeInterrupts() {
	interrupts := make(chan os.Signal, 1)
	signal.Notify(interrupts, os.Interrupt)
	go func() {
		<-interrupts
		os.Exit(130)
	}()
}

func main() {
	takeInterrupts()
	var names []string
	for _, argument := range os.Args[1:] {
		if !strings.HasPrefix(argument, "--") {
			names = append(names, argument)
		}
	}
	workDir, err := os.MkdirTemp("", "etcdctl-test-")
	if err != nil {
		fatal(err)
	}
	if slices.Contains(os.Args, ownNetwork) {
		if err := settle(workDir); err != nil {
			fatal(err)
		}
	}
	clients := os.Getenv("CLIENTS")
	s := &setup{
		etcd:     filepath.Join(clients, "etcd"),
		etcdctl:  filepath.Join(clients, "etcdctl"),
		orlop:    os.Getenv("ORLOP"),
		orlopctl: filepath.Join(os.Getenv("BUILD"), "orlopctl"),
		show:     slices.Contains(os.Args, "--show"),
	}
	for _, p := range []*place{&s.place, &s.besides} {
		if p.clientPort, p.peerPort, err = member.FreePorts(21000, 21050); err != nil {
			fatal(err)
		}
		p.dataDir = filepath.Join(workDir, fmt.Sprint(p.clientPort))
	}
	passed, failed := runAll(s, names)
	os.RemoveAll(workDir)
	fmt.Printf("%d passed, %d failed\n", passed, failed)
	if failed > 0 || passed == 0 {
		os.Exit(1)
	}
}

func fatal(err error) {
	fmt.Fprintln(os.Stderr, "etcdctl test:", err)
	os.Exit(1)
}

func runAll(s *setup, names []string) (passed, failed int) {
	report := func(name string, run func() error) {
		if len(names) > 0 && !slices.Contains(names, name) {
			return
		}
		began := time.Now()
		if err := run(); err != nil {
			why, details, _ := strings.Cut(err.Error(), "\n")
			fmt.Println(details)
			fmt.Printf("FAIL %s: %s -- run alone: ./dev test etcdctl %s\n", name, why, name)
			failed++
			return
		}
		fmt.Printf("ok %s (%.1fs)\n", name, time.Since(began).Seconds())
		passed++
	}
	report("self_check", func() error { return selfCheck(s) })
	for _, c := range cases {
		report(c.name, func() error { return compare(s, c) })
	}
	report(discovery.name, func() error { return compareDiscovery(s) })
	report("checks", func() error { return checks(s) })
	report("unseen_password", func() error { return unseenPassword(s) })
	report("terminals", func() error { return beside(s, terminals) })
	report("screens", func() error { return beside(s, screens) })
	report("meanwhile", func() error { return beside(s, meanwhile) })
	report("own_commands", func() error { return runOwnCommands(s) })
	report("times", func() error { return beside(s, times) })
	report("doctor", func() error { return doctorFinds(s) })
	report("doctor_leaves_the_dead", func() error { return doctorLeavesTheDead(s) })
	report("kubeadm_host", func() error { return kubeadmHost(s) })
	report("help_pages", func() error { return helpPages(s) })
	report("completions", func() error { return beside(s, completions) })
	report("failed_snapshot", func() error { return failedSnapshot(s) })
	return passed, failed
}

// compare runs one script on both servers and says what differs, and between the tools, too.
func compare(s *setup, c testCase) error {
	besides := s.startBesides(c)
	want, err := s.runScript(s.etcd, s.etcdctl, &s.place, c.serverFlags, c.script)
	got := want
	if err == nil && !c.needsEtcd {
		got, err = s.runScript(s.orlop, s.etcdctl, &s.place, c.serverFlags, c.script)
	}
	own := <-besides
	if err == nil && own.err != nil {
		err = fmt.Errorf("orlopctl: %w", own.err)
	}
	if err != nil {
		return err
	}
	if c.ownRevision {
		setRevisionsAside(want)
		setRevisionsAside(got)
		setRevisionsAside(own.steps)
	}
	differences := diff(want, got)
	if !c.etcdctlOnly {
		differences = append(differences, diff(s.ofAnyTool(want, s.place), s.ofAnyTool(own.steps, s.besides))...)
	}
	if len(differences) > 0 {
		for _, d := range differences {
			fmt.Print(d)
		}
		return fmt.Errorf("%d of %d commands answer differently", len(differences), len(want))
	}
	return nil
}

type besidesResult struct {
	steps []step
	err   error
}

// startBesides gives the script to orlopctl, on a server of its own.
func (s *setup) startBesides(c testCase) <-chan besidesResult {
	server, done := s.orlop, make(chan besidesResult, 1)
	if c.needsEtcd {
		server = s.etcd
	}
	if c.etcdctlOnly {
		done <- besidesResult{}
		return done
	}
	go func() {
		steps, err := s.runScript(server, s.orlopctl, &s.besides, c.serverFlags, c.script)
		done <- besidesResult{steps, err}
	}()
	return done
}
