package orlop

import (
	"context"
	"errors"
	"net"
	"strings"
	"testing"
	"time"
)

// isOnly checks that an error matches these sentinels, and no other.
func isOnly(t *testing.T, err error, wanted ...error) {
	t.Helper()
	var matched []error
	for _, sentinel := range []error{
		context.DeadlineExceeded, context.Canceled, ErrNotFound, ErrNoLeader, ErrLost, ErrLocked, ErrClosed, ErrCompacted, ErrFailed,
		ErrDiskFull, ErrUnavailable, ErrQuotaExceeded, ErrPermissionDenied, ErrDirectoryInUse,
	} {
		if errors.Is(err, sentinel) {
			matched = append(matched, sentinel)
		}
	}
	if err == nil || len(matched) != len(wanted) {
		t.Errorf("%v matches %v, expected %v", err, matched, wanted)
	}
	for _, sentinel := range wanted {
		is(t, err, sentinel)
	}
}

func TestATimeoutOrAMissingServerMatchesItsSentinel(t *testing.T) {
	silent := must(net.Listen("unix", t.TempDir()+"/s"))
	c := Connect(Options{Endpoints: "unix://" + silent.Addr().String(), Timeout: 20 * time.Millisecond})
	is(t, errorOf(c.Get("k")), context.DeadlineExceeded)
	is(t, c.Scan(background, Get{Keys: Prefix("k")}).Err(), context.DeadlineExceeded)
	ctx, cancel := context.WithTimeout(background, 4*time.Second) // less than a first renewal takes without Options.Timeout
	defer cancel()
	is(t, errorOf(c.KeepAlive(ctx, 1)), context.DeadlineExceeded)
	is(t, ctx.Err(), nil)
	c.Close()
	isOnly(t, errorOf(c.Get("k")), ErrClosed, context.Canceled)
	silent.(*net.UnixListener).SetUnlinkOnClose(false)
	silent.Close()
	c = Connect(Options{Endpoints: "unix://" + silent.Addr().String()})
	defer c.Close()
	isOnly(t, errorOf(c.Get("k")), ErrUnavailable)
	c = Connect(Options{Endpoints: "unix://" + silent.Addr().String(), Timeout: 500 * time.Millisecond})
	defer c.Close()
	err := errorOf(c.Watch("k", 0).Next(-1))
	is(t, err, ErrUnavailable)
	equal(t, err.(*Error).Reason(), "CONNECTION_REFUSED")
}

func TestARefusalMatchesItsSentinel(t *testing.T) {
	s := must(Start("--quota-backend-bytes=1000000", "--auto-compaction-at-quota=false", "--log-level=fatal"))
	defer s.Close()
	isOnly(t, s.RemoveMember(background, 1))
	isOnly(t, s.Revoke(1), ErrLost)
	isOnly(t, errorOf(s.Follow("k").View(1000, time.Millisecond)), context.DeadlineExceeded)
	var err error
	for i := 0; err == nil; i++ {
		_, err = s.Put(numbered(i), strings.Repeat("v", 400000))
	}
	isOnly(t, err, ErrQuotaExceeded)
}

func TestADirectoryInUseMatchesItsSentinel(t *testing.T) {
	for _, shared := range [][2]bool{{false, false}, {false, true}, {true, false}, {true, true}} {
		directory := t.TempDir()
		first := must(StartWith(ServerOptions{DataDir: directory, Shared: shared[0]}))
		_, err := StartWith(ServerOptions{DataDir: directory, Shared: shared[1], Name: "other", Flags: []string{"--log-level=fatal"}})
		isOnly(t, err, ErrDirectoryInUse)
		first.Close()
	}
	isOnly(t, errorOf(Start("--no-such-flag")))
}

func TestAPIAWrongPasswordMatchesItsSentinel(t *testing.T) {
	o := securedOptions()
	if o.Endpoints == "" {
		t.Skip("needs the server of tests/client, which has authentication")
	}
	o.Password = "wrong"
	c := Connect(o)
	defer c.Close()
	isOnly(t, errorOf(c.Get("k")), ErrPermissionDenied)
}
