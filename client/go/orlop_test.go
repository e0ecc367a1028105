package orlop

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"runtime"
	"runtime/pprof"
	"strconv"
	"strings"
	"testing"
	"time"
)

func TestWhatIsPutIsThereAndStays(t *testing.T) {
	folder := "--data-dir=" + t.TempDir()
	for round := range 2 {
		s, err := Start(folder)
		if err != nil {
			t.Fatal(err)
		}
		value, err := s.Get("a\x00b")
		if round == 0 && !errors.Is(err, ErrNotFound) || round == 1 && string(value) != "v" {
			t.Errorf("round %d: %q, %v", round, value, err)
		}
		if _, err = s.Put("a\x00b", "v"); err != nil {
			t.Error(err)
		}
		if _, err = s.Put("", ""); err == nil || !strings.HasPrefix(err.Error(), "INVALID_ARGUMENT") {
			t.Error(err)
		}
		if err = s.Close(); err != nil {
			t.Error(err)
		}
	}
}

func TestOthersReachItByItsEndpoint(t *testing.T) {
	etcdctl, err := exec.LookPath("etcdctl")
	if err != nil {
		t.Skip("there is no etcdctl")
	}
	s, err := Start()
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	if said, err := exec.Command(etcdctl, "--endpoints", s.Endpoint(), "put", "k", "v").CombinedOutput(); err != nil {
		t.Errorf("%v: %s", err, said)
	}
	if value, err := s.Get("k"); string(value) != "v" {
		t.Errorf("%q, %v", value, err)
	}
}

func TestWrongFlagsAreExplained(t *testing.T) {
	if _, err := Start("--no-such-flag"); err == nil || !strings.Contains(err.Error(), "no-such-flag") {
		t.Error(err)
	}
}

func TestAFullStoreIsRepaired(t *testing.T) {
	manual := []string{"--quota-backend-bytes=1000000", "--auto-compaction-at-quota=false"}
	s := must(StartWith(ServerOptions{DataDir: t.TempDir(), Name: "small", Flags: manual}))
	defer s.Close()
	for i := 0; errorOf(s.Put(strconv.Itoa(i), strings.Repeat("v", 400000))) == nil; i++ {
	}
	for len(must(s.Alarms(background))) == 0 { // the member raises it after the refusal
	}
	member := must(s.Members(background))[0]
	equal(t, []string{member.Name, member.ClientURLs[0]}, []string{"small", s.Endpoint()})
	equal(t, must(s.Alarms(background)), []Alarm{{member.ID, NoSpace}})
	equal(t, strings.Contains(must(s.Status(background)).Errors[0], NoSpace.String()), true)
	equal(t, s.CompactPhysical(background, must(s.Do(background, Delete{Keys: Prefix("")})).Revision), nil)
	equal(t, s.Disarm(background, Alarm{member.ID, NoSpace}), nil)
	equal(t, len(must(s.Alarms(background))), 0)
	must(s.Put("k", "v"))
}

func TestServerOptionsReachTheLibrary(t *testing.T) {
	for text, o := range map[string]ServerOptions{
		"not use TLS":       {Name: "a", Peers: map[string]string{"a": "http://127.0.0.1:1"}, CAFile: "ca", CertFile: "cert", KeyFile: "key"},
		"nowhere":           {Temporary: true, BackupTarget: "nowhere"},
		"--memory-budget":   {Temporary: true, MemoryBudget: 1},
		"zero byte":         {DataDir: "a\x00b"},
		"data_dir is empty": {},
		"remove one":        {Temporary: true, DataDir: "data"},
		"needs data_dir":    {Temporary: true, Name: "a", Peers: map[string]string{"a": "unix://a:1"}},
	} {
		if _, err := StartWith(o); err == nil || !strings.Contains(err.Error(), text) {
			t.Errorf("expected %q, got %v", text, err)
		}
	}
}

func TestCloseReportsAnIncompleteBackup(t *testing.T) {
	data, share := t.TempDir(), t.TempDir()
	options := ServerOptions{DataDir: data, BackupTarget: "file://" + share, Flags: []string{"--log-level=fatal"}}
	first := must(StartWith(options))
	must(first.Put("k", "old"))
	is(t, first.Close(), nil)
	s := must(StartWith(options))
	is(t, os.Rename(share, share+".away"), nil)
	must(s.Put("k", "v"))
	expectError(t, "DATA_LOSS", s.Close())
}

func TestAMemberWaitsForItsPeer(t *testing.T) {
	peers := map[string]string{"a": "unix://" + t.TempDir() + "/a", "b": "unix://" + t.TempDir() + "/b"}
	a := must(StartWith(ServerOptions{DataDir: t.TempDir(), Name: "a", Peers: peers}))
	defer a.Close()
	ctx, cancel := context.WithTimeout(background, time.Millisecond)
	defer cancel()
	is(t, a.Wait(ctx), context.DeadlineExceeded)
	b := must(StartWith(ServerOptions{DataDir: t.TempDir(), Name: "b", Peers: peers}))
	defer b.Close()
	equal(t, []error{a.Wait(background), b.Wait(background)}, []error{nil, nil})
	equal(t, len(must(a.Members(background))), 2)
}

func BenchmarkGet(b *testing.B) {
	s, err := Start()
	if err != nil {
		b.Fatal(err)
	}
	defer s.Close()
	if _, err = s.Put("k", "v"); err != nil {
		b.Fatal(err)
	}
	for i := 0; i < b.N; i++ {
		if _, err = s.Get("k"); err != nil {
			b.Fatal(err)
		}
	}
}

func TestTheSocketWorksUnderAnyTMPDIR(t *testing.T) {
	top := t.TempDir()
	for _, name := range []string{strings.Repeat("long", 30), "a,b"} {
		if err := os.Mkdir(top+"/"+name, 0o700); err != nil {
			t.Fatal(err)
		}
		t.Setenv("TMPDIR", top+"/"+name)
		store, err := Start()
		if err != nil {
			t.Fatal(err)
		}
		path := strings.TrimPrefix(store.Endpoint(), "unix://")
		if info, err := os.Stat(path); err != nil || info.Mode().Type() != os.ModeSocket {
			t.Errorf("%s is no socket: %v", path, err)
		}
		store.Close()
		if _, err := os.Stat(path); err == nil {
			t.Errorf("%s is left behind", path)
		}
	}
}

func TestASharedStoreIsTakenOver(t *testing.T) {
	options := ServerOptions{DataDir: t.TempDir(), Shared: true}
	first, second := must(StartWith(options)), must(StartWith(options))
	defer second.Close()
	watch := second.Watch("k", 0)
	must(first.Put("k", "v"))
	first.Close()
	if value := must(second.Get("k")); string(value) != "v" || len(must(watch.Next(-1))) != 1 {
		t.Errorf("%q", value)
	}
	if _, err := second.TCPEndpoint(); err == nil || !strings.HasSuffix(second.Endpoint(), "/orlop.sock") {
		t.Errorf("%v, %s", err, second.Endpoint())
	}
}

func TestWaitingGoroutinesShareThreads(t *testing.T) {
	const goroutines = 1000
	peers := map[string]string{"a": "unix://" + t.TempDir() + "/a", "b": "unix://" + t.TempDir() + "/b"}
	s := must(StartWith(ServerOptions{DataDir: t.TempDir(), Name: "a", Peers: peers}))
	threads := pprof.Lookup("threadcreate")
	before := threads.Count()
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	follow := s.Follow("k")
	waits := []func() error{
		func() error { _, err := s.PutContext(ctx, "k", "v"); return err },
		func() error { _, err := s.Acquire(ctx, "lock", 10); return err },
		func() error { _, err := s.WatchContext(ctx, Key("k"), WatchOptions{}).Next(-1); return err },
		func() error { _, err := follow.View(1, time.Second); return err },
		func() error { return s.Wait(ctx) },
	}
	results := make(chan error)
	for i := range goroutines {
		go func(wait func() error) { results <- wait() }(waits[i%len(waits)])
	}
	for range goroutines {
		if <-results == nil {
			t.Error("a call succeeded without a quorum")
		}
	}
	s.Close()
	if created := threads.Count() - before; created > 2*threadsMax+2*runtime.GOMAXPROCS(0) {
		t.Errorf("%d threads were created", created)
	}
}

func TestAConfigurationFileKeepsTheDataAndTheEndpoint(t *testing.T) {
	top := t.TempDir()
	for i, settings := range []string{"", "listen-client-urls: http://127.0.0.1:0"} {
		equal(t, os.WriteFile(top+"/config", []byte("log-level: error\n"+settings), 0o600), nil)
		s := must(Start("--data-dir="+top+"/data", "--config-file="+top+"/config"))
		equal(t, strings.HasPrefix(s.Endpoint(), "unix:"), settings == "")
		c := Connect(Options{Endpoints: s.Endpoint()})
		equal(t, must(c.Put("k", "v")), int64(i+2))
		c.Close()
		equal(t, s.Err(), nil)
		s.Close()
		<-s.Done()
		expectError(t, "CANCELLED", s.Err())
	}
}
