// The etcdctl comparison: every command of etcdctl 3.7.5 that applies to one member is given to etcd 3.7.5 and to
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

	"orlop/testlib"
	"orlop/testlib/suite"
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
		p.clientPort, p.peerPort = testlib.FreePort(), testlib.FreePort()
		p.dataDir = filepath.Join(workDir, fmt.Sprint(p.clientPort))
	}
	status := suite.RunParallel("etcdctl", s, tests(), 4)
	os.RemoveAll(workDir)
	os.Exit(status)
}

func fatal(err error) {
	fmt.Fprintln(os.Stderr, "etcdctl test:", err)
	os.Exit(1)
}

func tests() []suite.Test[*setup] {
	all := []suite.Test[*setup]{{Name: "self_check", Run: selfCheck}}
	for _, c := range cases {
		all = append(all, suite.Test[*setup]{Name: c.name, Run: func(s *setup) error { return compare(s, c) }})
	}
	return append(all, []suite.Test[*setup]{
		{Name: discovery.name, Run: compareDiscovery},
		{Name: "checks", Run: checks},
		{Name: "every_code_point", Run: everyCodePoint},
		{Name: "unseen_password", Run: unseenPassword},
		{Name: "terminals", Run: beside(terminals)},
		{Name: "screens", Run: beside(screens)},
		{Name: "meanwhile", Run: beside(meanwhile)},
		{Name: "own_commands", Run: runOwnCommands},
		{Name: "times", Run: beside(times)},
		{Name: "doctor", Run: doctorFinds},
		{Name: "doctor_leaves_the_dead", Run: doctorLeavesTheDead},
		{Name: "kubeadm_host", Run: kubeadmHost},
		{Name: "help_pages", Run: helpPages},
		{Name: "completions", Run: beside(completions)},
		{Name: "failed_snapshot", Run: failedSnapshot},
	}...)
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
