package orlop

/*
#include <stdlib.h>
#include <orlop.h>
*/
import "C"

import (
	"context"
	"runtime"
	"sync"
	"sync/atomic"
	"unsafe"
)

// Close shuts a handle down, which releases everything but its memory. A finalizer frees the memory, so it is never freed
// under a goroutine that uses it. The library allows handles to be freed in any order.

// signal is a channel that may be closed more than once.
type signal struct {
	raised atomic.Bool
	done   chan struct{}
}

func newSignal() *signal {
	return &signal{done: make(chan struct{})}
}

func (s *signal) set() {
	if !s.raised.Swap(true) {
		close(s.done)
	}
}

func (s *signal) isSet() bool {
	return s.raised.Load()
}

type clientHandle struct {
	c        *C.struct_orlop_client
	refused  error // invalid options: the result of every request
	closed   *signal
	threads  chan struct{} // see enter
	blocking atomic.Int32
	groups   *groups // nil for an embedded store, whose gets run in parallel on their own threads
}

type streamHandle struct {
	s         *C.struct_orlop_stream
	client    *clientHandle
	compacted atomic.Int64 // the compact revision of the error that ended it
	closed    *signal
	notifier  *notifier // apart, because C's reference to it must not keep this handle alive
	notifying sync.Once

	leaveContext func() // see cancelWith
}

type serverHandle struct {
	s *C.struct_orlop_server
}

// pinned holds the handles of open sessions, locks and servers. Dropping the last reference to one must not release its locks or
// stop it: only Close does.
var pinned sync.Map

func ownClient(c *C.struct_orlop_client) *clientHandle {
	h := &clientHandle{c: c, closed: newSignal(), threads: make(chan struct{}, threadsMax)}
	freeWhenForgotten(h, func(h *clientHandle) { C.orlop_client_free(h.c) })
	return h
}

func newStream(client *clientHandle, s *C.struct_orlop_stream) *streamHandle {
	return &streamHandle{s: s, client: client, closed: newSignal(), notifier: &notifier{}, leaveContext: func() {}}
}

func ownStream(ctx context.Context, client *clientHandle, s *C.struct_orlop_stream) *streamHandle {
	h := newStream(client, C.orlop_retain(s))
	h.leaveContext = cancelWith(ctx, client, s)
	freeWhenForgotten(h, (*streamHandle).free)
	return h
}

func (h *streamHandle) cancel() {
	h.client.enter(func() { C.orlop_cancel(h.s) })
	runtime.KeepAlive(h)
}

func (h *streamHandle) free() {
	h.leaveContext()
	h.client.enter(func() { C.orlop_close(h.s) })
	if ctx := h.notifier.ctx; ctx != nil {
		ctx.Delete()
		C.free(unsafe.Pointer(ctx))
	}
}

func ownServer(s *C.struct_orlop_server) *serverHandle {
	h := &serverHandle{s}
	freeWhenForgotten(h, func(h *serverHandle) { C.orlop_server_stop(h.s) })
	pinned.Store(h, nil)
	return h
}

func unpinSessionsOf(client *clientHandle) {
	pinned.Range(func(handle, _ any) bool {
		if s, ok := handle.(*streamHandle); ok && s.client == client {
			pinned.Delete(s)
		}
		return true
	})
}
