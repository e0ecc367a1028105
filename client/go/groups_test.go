package orlop

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

// inOneGroup runs the calls as one group, in their order, and returns their errors on a channel each.
func inOneGroup(c *Client, calls ...func() error) (results []chan error) {
	gs := c.h.groups
	gs.mutex.Lock()
	gs.callers++ // one that was woken, and has yet to run
	gs.waking++
	gs.mutex.Unlock()
	defer gs.leave(true)
	joined := func() int {
		gs.mutex.Lock()
		defer gs.mutex.Unlock()
		if gs.forming == nil {
			return 0
		}
		return len(gs.forming.members)
	}
	for _, call := range calls {
		result := make(chan error, 1)
		results = append(results, result)
		go func() { result <- call() }()
		for joined() < len(results) {
			time.Sleep(time.Millisecond)
		}
	}
	return results
}

type writerFunc func([]byte) (int, error)

func (f writerFunc) Write(b []byte) (int, error) {
	return f(b)
}

// proxied is a client behind a proxy, which passes each of its reads from that client to see.
func proxied(t *testing.T, see func([]byte)) *Client {
	target := strings.TrimPrefix(must(started(t).TCPEndpoint()), "http://")
	listener := must(net.Listen("tcp", "127.0.0.1:0"))
	t.Cleanup(func() { listener.Close() })
	relay := func(client net.Conn) {
		server := must(net.Dial("tcp", target))
		defer server.Close()
		defer client.Close()
		go io.Copy(client, server)
		io.Copy(writerFunc(func(b []byte) (int, error) { see(b); return server.Write(b) }), client)
	}
	go func() {
		for client, err := listener.Accept(); err == nil; client, err = listener.Accept() {
			go relay(client)
		}
	}()
	c := Connect(Options{Endpoints: listener.Addr().String(), Timeout: time.Minute, ConnectTimeout: time.Minute})
	t.Cleanup(c.Close)
	return c
}

func TestAGroupSharesOneWrite(t *testing.T) {
	const size = 8
	var whole atomic.Bool
	c := proxied(t, func(read []byte) {
		if bytes.Count(read, []byte("grouped")) == size {
			whole.Store(true)
		}
	})
	must(c.Revision()) // connects
	var gets []func() error
	for range size {
		gets = append(gets, func() error { return errorOf(c.Get("grouped")) })
	}
	for _, result := range inOneGroup(c, gets...) {
		is(t, <-result, ErrNotFound)
	}
	equal(t, whole.Load(), true)
}

func TestAPIACallThatWaitsHoldsUpNoOtherOfItsGroup(t *testing.T) {
	c := emptied(t)
	holder, waiter := must(c.Session(600)), must(c.Session(600))
	must(c.Lock("lock", holder, 0))
	for _, waiting := range []int{0, 1} {
		ctx, cancel := context.WithCancel(background)
		get := func() error { return errorOf(c.Get("missing")) }
		calls := []func() error{get, get, get}
		calls[waiting] = func() error { return errorOf(c.LockContext(ctx, "lock", waiter)) }
		results := inOneGroup(c, calls...)
		is(t, <-results[1-waiting], ErrNotFound)
		is(t, <-results[2], ErrNotFound)
		cancel()
		is(t, <-results[waiting], context.Canceled)
	}
}

func TestAPIConcurrentCallsGetTheirOwnRepliesUntilClose(t *testing.T) {
	const goroutines, rounds = 64, 20
	c := emptied(t)
	var checked, ended sync.WaitGroup
	checked.Add(goroutines)
	for i := range goroutines {
		ended.Go(func() {
			key := fmt.Sprint("k/", i)
			must(c.Put(key, key))
			for range rounds {
				if value := string(must(c.Get(key))); value != key {
					t.Errorf("%s has the value %s", key, value)
				}
			}
			checked.Done()
			var err error
			for err == nil {
				_, err = c.Get(key)
			}
			is(t, err, ErrClosed)
		})
	}
	checked.Wait()
	c.Close()
	ended.Wait()
}
