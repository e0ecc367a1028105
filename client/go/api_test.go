package orlop

import (
	"context"
	"errors"
	"net"
	"os"
	"reflect"
	"strings"
	"testing"
	"time"
)

var background = context.Background()

// securedOptions are for the server that tests/client has started. Without it, Endpoints is empty.
func securedOptions() Options {
	return Options{Endpoints: os.Getenv("TEST_ENDPOINT"), CAFile: os.Getenv("TEST_CA"), CertFile: os.Getenv("TEST_CERT"),
		KeyFile: os.Getenv("TEST_KEY"), User: "root", Password: "secret", Timeout: 2 * time.Minute, ServerName: "member.test",
		ConnectTimeout: time.Minute}
}

// connected is a client of that server, or else of an embedded one.
func connected(t *testing.T) *Client {
	if o := securedOptions(); o.Endpoints != "" {
		return Connect(o)
	}
	return Connect(Options{Endpoints: must(started(t).TCPEndpoint())})
}

// connectedLike is another client of the same server.
func connectedLike(t *testing.T, c *Client) *Client {
	o := securedOptions()
	if o.Endpoints == "" {
		o = Options{Endpoints: must(c.Members(background))[0].ClientURLs[0]}
	}
	other := Connect(o)
	t.Cleanup(other.Close)
	return other
}

func emptied(t *testing.T) *Client {
	c := connected(t)
	t.Cleanup(c.Close)
	must(c.Do(background, Delete{Keys: Prefix("")}))
	return c
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func errorOf[T any](_ T, err error) error {
	return err
}

func equal[T any](t *testing.T, got, wanted T) {
	t.Helper()
	if !reflect.DeepEqual(got, wanted) {
		t.Errorf("expected %v, got %v", wanted, got)
	}
}

func is(t *testing.T, err, wanted error) {
	t.Helper()
	if !errors.Is(err, wanted) {
		t.Errorf("expected %v, got %v", wanted, err)
	}
}

func keysOf(r Result) string {
	var keys []string
	for _, pair := range r.Pairs {
		keys = append(keys, string(pair.Key))
	}
	return strings.Join(keys, " ")
}

// awaitCount waits until a prefix has so many keys.
func awaitCount(c *Client, prefix string, count int) {
	f := c.Follow(prefix)
	defer f.Close()
	for revision := must(c.Revision()); must(f.View(revision, -1)).Len() != count; {
		must(f.Changes(-1))
	}
}

func TestAPITransactions(t *testing.T) {
	c := emptied(t)
	lease, created := must(c.Grant(background, 600)), must(c.PutContext(background, "a", "0"))
	changed := must(c.Do(background, Put{Key: "a", Value: "1", Lease: lease})).Revision
	equal(t, must(c.GetPair(background, "a")), Pair{[]byte("a"), []byte("1"), created, changed, 2, lease})
	is(t, errorOf(c.GetPair(background, "none")), ErrNotFound)
	must(c.Put("ab", "2"))
	a := Key("a")
	for compare, holds := range map[Compare]bool{
		a.Version(Equal, 2): true, a.Version(NotEqual, 2): false, a.CreateRevision(Less, changed): true, a.ModRevision(Less, changed): false,
		a.ModRevision(Greater, created): true, a.Lease(Equal, lease): true, a.Value(Equal, "1"): true, Prefix("a").Value(Equal, "1"): false,
		Between("a", "ab").Value(Equal, "1"): true, Between("a", "").Value(Equal, "1"): false,
	} {
		if must(c.Do(background, Txn{If: []Compare{compare}})).Succeeded != holds {
			t.Errorf("%+v should be %v", compare, holds)
		}
	}
	nested := Txn{If: []Compare{Key("new").Version(Equal, 0)}, Then: []Op{Get{Keys: Prefix("a"), Limit: 1}}}
	r := must(c.Do(background, Txn{If: []Compare{a.Version(Equal, 9)}, Then: []Op{Put{Key: "wrong"}},
		Else: []Op{Put{Key: "a", Value: "3", Previous: true}, nested, Delete{Keys: Key("ab"), Previous: true}}}))
	put, get, deleted := r.Results[0], r.Results[1].Results[0], r.Results[2]
	equal(t, []any{r.Succeeded, string(put.Pairs[0].Value), r.Results[1].Succeeded, keysOf(get), get.More, get.Count, keysOf(deleted)},
		[]any{false, "1", true, "a", true, int64(2), "ab"})
	for _, op := range []Op{nil, Txn{Else: []Op{nil}}, Get{Keys: a, Limit: -1}, Get{Keys: a, Order: -1}, Txn{If: []Compare{a.Version(7, 0)}}} {
		expectError(t, "INVALID_ARGUMENT", errorOf(c.Do(background, op)))
	}
}

func TestAPIRanges(t *testing.T) {
	c := emptied(t)
	before := must(c.PutAllContext(background, []Pair{{Key: []byte("a"), Value: []byte("2")}, {Key: []byte("b"), Value: []byte("1")}}))
	must(c.Put("c", "0"))
	all := Between("", "")
	for get, wanted := range map[Get][]any{
		{Keys: all, Serializable: true}:         {"a b c", false, int64(3)},
		{Keys: all, Limit: 2}:                   {"a b", true, int64(3)},
		{Keys: all, Limit: 1, Descending: true}: {"c", true, int64(3)},
		{Keys: all, Order: ByValue}:             {"c b a", false, int64(3)},
		{Keys: all, Revision: before}:           {"a b", false, int64(2)},
		{Keys: all, CountOnly: true}:            {"", false, int64(3)},
		{Keys: Between("", "\x00")}:             {"", false, int64(0)},
		{Keys: Between("b", "c")}:               {"b", false, int64(1)},
	} {
		r := must(c.Do(background, get))
		equal(t, []any{keysOf(r), r.More, r.Count}, wanted)
	}
	equal(t, must(c.Do(background, Get{Keys: Key("a"), KeysOnly: true})).Pairs[0].Value, []byte{})
	equal(t, must(c.Do(background, Delete{Keys: Between("a", "\x00")})).Count, 0)
	equal(t, must(c.DeleteContext(background, "a")), 1)
}

func TestAPILeases(t *testing.T) {
	c := emptied(t)
	lease := must(c.Grant(background, 600))
	must(c.PutWith("k", "v", lease))
	status := must(c.TimeToLive(background, lease, true))
	equal(t, []any{status.TTL > 0, status.GrantedTTL, status.Keys}, []any{true, int64(600), []string{"k"}})
	equal(t, must(c.Renew(background, lease)), 600)
	keeper := must(c.KeepAlive(background, lease))
	equal(t, keeper.Lost(time.Millisecond), false)
	keeper.Close()
	<-keeper.Done()
	is(t, keeper.Err(), ErrClosed)
	is(t, c.RevokeContext(background, lease), nil)
	is(t, errorOf(c.TimeToLive(background, lease, false)), ErrLost)
	is(t, errorOf(c.Renew(background, lease)), ErrLost)
	is(t, errorOf(c.KeepAlive(background, lease)), ErrLost)
}

func TestAPIAPutWithATTLHasItsOwnLease(t *testing.T) {
	c := emptied(t)
	must(c.Put("k", "old"))
	put := must(c.Do(background, Put{Key: "k", Value: "new", TTL: 600, Previous: true}))
	pair := must(c.GetPair(background, "k"))
	equal(t, []any{string(put.Pairs[0].Value), put.Revision}, []any{"old", pair.ModRevision})
	equal(t, must(c.TimeToLive(background, pair.Lease, false)).GrantedTTL, 600)
	for _, op := range []Op{Put{Key: "k", TTL: -1}, Put{Key: "k", TTL: 5, Lease: pair.Lease}, Put{Key: "k", TTL: 5, KeepTTL: true}} {
		expectError(t, "INVALID_ARGUMENT", errorOf(c.Do(background, op)))
	}
	equal(t, must(c.GetPair(background, "k")), pair)
	equal(t, must(c.GrantID(background, 600, 77)), 77)
	expectError(t, "FAILED_PRECONDITION", errorOf(c.GrantID(background, 600, 77)))
}

func TestAPIConditionalWritesAndCountersTakeATTL(t *testing.T) {
	c := emptied(t)
	ttl := func(key string) int64 {
		return must(c.TimeToLive(background, must(c.GetPair(background, key)).Lease, false)).GrantedTTL
	}
	equal(t, []any{must(c.CreateWithTTL(background, "k", "a", 600)), must(c.CreateWithTTL(background, "k", "b", 9))}, []any{true, false})
	equal(t, []any{must(c.ReplaceKeepingTTL(background, "k", "a", "b")), ttl("k")}, []any{true, int64(600)})
	equal(t, []any{must(c.ReplaceWithTTL(background, "k", "b", "c", 700)), ttl("k")}, []any{true, int64(700)})
	must(c.Do(background, Txn{Then: []Op{Put{Key: "k", KeepTTL: true}, Put{Key: "t", TTL: 800}}}))
	equal(t, []int64{must(c.Add(background, "n", 5, 900)), must(c.Add(background, "n", -7, 0))}, []int64{5, -2})
	equal(t, []int64{ttl("k"), ttl("t"), ttl("n")}, []int64{700, 800, 900})
	equal(t, errorOf(c.CreateWithTTL(background, "zero", "", 0)) != nil, true)
}

func TestAPIViewsHaveRangesAndADeleteHasParts(t *testing.T) {
	c := emptied(t)
	for _, key := range []string{"a", "b/1", "b/2", "c"} {
		must(c.Put(key, ""))
	}
	cache := c.Follow("")
	defer cache.Close()
	view := must(cache.View(must(c.Revision()), -1))
	for keys, wanted := range map[Keys]string{Prefix("b"): "b/1 b/2", Key("b"): "", Key("a"): "a", Key(""): "", Between("b/2", ""): "b/2 c"} {
		equal(t, keysOf(Result{Pairs: view.Select(keys)}), wanted)
	}
	equal(t, must(c.Do(background, Delete{Keys: Prefix("b"), InParts: true})).Count, 2)
	equal(t, errorOf(c.Do(background, Txn{Then: []Op{Delete{Keys: Key("a"), InParts: true}}})).(*Error).MayBeApplied(), false)
}

func TestAPIWatches(t *testing.T) {
	c := emptied(t)
	ctx, cancel := context.WithCancel(background)
	one, follow := c.WatchContext(ctx, Key("b"), WatchOptions{}), c.FollowContext(ctx, Key("b"))
	first := must(c.Put("bb", "1"))
	must(c.Put("b", "2"))
	last := must(c.Put("b", "3"))
	equal(t, string(must(one.Next(-1))[0].Value), "2")
	equal(t, must(follow.View(last, -1)).Len(), 1)
	span := c.WatchContext(background, Between("a", "c"), WatchOptions{Revision: last, Previous: true})
	equal(t, string(must(span.Next(-1))[0].Previous.Value), "2")
	is(t, c.CompactContext(background, last), nil)
	late := c.WatchContext(ctx, Key("b"), WatchOptions{Revision: first})
	is(t, errorOf(late.Next(-1)), ErrCompacted)
	equal(t, late.CompactRevision(), last)
	is(t, errorOf(c.GetAt("b", first)), ErrCompacted)
	equal(t, errorOf(c.GetAt("b", first)).(*Error).Reason(), "COMPACTED")
	for _, err := range []error{errorOf(c.GetAt("b", last+1000)), errorOf(c.Session(1 << 62))} {
		equal(t, err.(*Error).Name, "OUT_OF_RANGE")
		equal(t, errors.Is(err, ErrCompacted), false)
	}
	idle := c.WatchContext(ctx, Key("idle"), WatchOptions{})
	time.AfterFunc(time.Millisecond, cancel)
	is(t, errorOf(idle.Next(-1)), context.Canceled)
	is(t, errorOf(follow.View(last+100, -1)), context.Canceled)
}

func TestAPILocks(t *testing.T) {
	c := emptied(t)
	ctx, cancel := context.WithCancel(background)
	first := must(c.TryAcquire(ctx, "l", 600))
	is(t, errorOf(c.TryAcquire(ctx, "l", 600)), ErrLocked)
	awaitCount(c, "l/", 1)
	waiters := make(chan error)
	go func() { waiters <- errorOf(c.Acquire(ctx, "l", 600)) }()
	go func() { waiters <- errorOf(c.Campaign(ctx, "l", "me", 600)) }()
	awaitCount(c, "l/", 3)
	cancel()
	is(t, <-waiters, context.Canceled)
	is(t, <-waiters, context.Canceled)
	awaitCount(c, "l/", 1)
	equal(t, must(c.Do(background, Txn{If: []Compare{first.Guard()}})).Succeeded, true)
	equal(t, []error{first.Err(), first.Release(), first.Release()}, []error{nil, nil, nil})
	is(t, errorOf(c.Get(first.Key())), ErrNotFound)
	isOnly(t, first.Err(), ErrClosed, context.Canceled)

	second := must(c.Acquire(background, "l", 600))
	is(t, c.Revoke(second.Lease()), nil)
	<-second.Done()
	is(t, second.Release(), ErrLost)
	equal(t, []bool{second.Revision() > first.Revision(), must(c.Do(background, Txn{If: []Compare{second.Guard()}})).Succeeded}, []bool{true, false})
}

func TestAPIElections(t *testing.T) {
	c := emptied(t)
	is(t, errorOf(c.Leader(background, "e")), ErrNoLeader)
	ctx, cancel := context.WithCancel(background)
	one, observer, next := must(c.Campaign(ctx, "e", "one", 600)), c.Observe(ctx, "e"), make(chan *Leadership)
	equal(t, string(must(observer.Next()).Value), "one")
	go func() { next <- must(c.Campaign(ctx, "e", "two", 600)) }()
	awaitCount(c, "e/", 2)
	is(t, one.Proclaim(ctx, "again"), nil)
	equal(t, string(must(observer.Next()).Value), "again")
	equal(t, string(must(c.Leader(ctx, "e")).Value), "again")
	is(t, one.Resign(), nil)
	equal(t, string(must(observer.Next()).Key), (<-next).Key())
	is(t, one.Proclaim(ctx, "late"), ErrLost)
	cancel()
	is(t, errorOf(observer.Next()), context.Canceled)
}

func TestAPIAContextEndsCallsToAServerThatHangs(t *testing.T) {
	silent := must(net.Listen("tcp", "127.0.0.1:0"))
	defer silent.Close()
	c := Connect(Options{Endpoints: silent.Addr().String(), Timeout: time.Hour})
	defer c.Close()
	for _, use := range []func(context.Context) error{
		func(ctx context.Context) error { return errorOf(c.GetContext(ctx, "k")) },
		func(ctx context.Context) error { return errorOf(c.PutAllContext(ctx, []Pair{{Key: []byte("k")}})) },
		func(ctx context.Context) error { return errorOf(c.GetAtContext(ctx, "k", 1)) },
		func(ctx context.Context) error { return errorOf(c.ListContext(ctx, "k")) },
		func(ctx context.Context) error { return errorOf(c.CountContext(ctx, "k")) },
		func(ctx context.Context) error { return errorOf(c.RevisionContext(ctx)) },
		func(ctx context.Context) error { return errorOf(c.PutWithContext(ctx, "k", "v", 1)) },
		func(ctx context.Context) error { return errorOf(c.CreateContext(ctx, "k", "v")) },
		func(ctx context.Context) error { return errorOf(c.ReplaceContext(ctx, "k", "v", "w")) },
		func(ctx context.Context) error { return errorOf(c.Do(ctx, Put{Key: "k", TTL: 5})) },
		func(ctx context.Context) error { return errorOf(c.LockContext(ctx, "l", &Session{lease: 1})) },
		func(ctx context.Context) error { return errorOf(c.Follow("k").ViewContext(ctx, 0)) },
		func(ctx context.Context) error { return c.Scan(ctx, Get{Keys: Prefix("k")}).Err() },
		func(ctx context.Context) error { return errorOf(c.SessionContext(ctx, 5)) },
		func(ctx context.Context) error { return errorOf(c.Acquire(ctx, "l", 5)) },
		func(ctx context.Context) error {
			return errorOf(c.WatchContext(ctx, Key("k"), WatchOptions{}).Next(-1))
		},
	} {
		ctx, cancel := context.WithTimeout(background, 10*time.Millisecond)
		is(t, use(ctx), context.DeadlineExceeded)
		is(t, use(ctx), context.DeadlineExceeded)
		cancel()
	}
}

func TestAPIEndpoints(t *testing.T) {
	socket := "unix://" + t.TempDir() + "/s"
	s := must(Start("--listen-client-urls="+socket, "--advertise-client-urls="+socket))
	equal(t, s.Endpoint(), socket)
	c := Connect(Options{Endpoints: must(s.TCPEndpoint())})
	defer c.Close()
	must(c.Put("k", "v"))
	equal(t, must(s.Get("k")), []byte("v"))
	expectError(t, "INVALID_ARGUMENT", errorOf(Connect(Options{Endpoints: s.Endpoint(), Token: "a\nb"}).Get("k")))
	s.Close()
	is(t, errorOf(s.TCPEndpoint()), ErrClosed)
	is(t, s.Wait(context.Background()), ErrClosed)
}

func TestAPIRefusesTruncatedAndUnusedOptions(t *testing.T) {
	errs := []error{errorOf(Start("--data-dir=" + t.TempDir() + "\x00x"))}
	url := must(started(t).TCPEndpoint())
	for endpoint, name := range map[string]string{url + "\x00x": "", strings.TrimPrefix(url, "http://"): "db"} {
		c := Connect(Options{Endpoints: endpoint, ServerName: name})
		errs = append(errs, errorOf(c.Put("k", "v")), errorOf(c.Watch("k", 0).Next(0)), errorOf(c.Follow("k").View(0, -1)),
			errorOf(c.Session(600)))
		c.Close()
	}
	for i, err := range errs {
		if e, ok := err.(*Error); !ok || e.Name != "INVALID_ARGUMENT" {
			t.Errorf("call %d: %v", i, err)
		}
	}
}

func TestAPIClosesZeroValues(t *testing.T) {
	new(Client).Close()
	new(Watch).Close()
	new(Scan).Close()
}

func TestAPIStatusAndSnapshot(t *testing.T) {
	c := emptied(t)
	revision := must(c.Put("k", "v"))
	status, members := must(c.Status(background)), must(c.Members(background))
	equal(t, []uint64{status.MemberID, status.LeaderID}, []uint64{members[0].ID, members[0].ID})
	equal(t, []any{status.Revision, status.Version[:2], len(members), len(members[0].PeerURLs)}, []any{revision, "3.", 1, 1})

	path := t.TempDir() + "/saved.db"
	cancelled, cancel := context.WithCancel(background)
	cancel()
	is(t, errorOf(c.Snapshot(cancelled, path)), context.Canceled)
	is(t, errorOf(os.Stat(path)), os.ErrNotExist)
	size := must(c.Snapshot(background, path))
	equal(t, must(os.Stat(path)).Size(), size)
}
