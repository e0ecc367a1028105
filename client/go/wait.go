package orlop

/*
#include <stdlib.h>
#include <orlop.h>

extern void orlopGoChanged(void *ctx);
*/
import "C"

import (
	"context"
	"runtime/cgo"
	"sync"
	"time"
	"unsafe"
)

// A goroutine inside C holds a thread. So only a few may be inside one client, and they block there only for a moment, which
// spares a quick response the detour through the client's thread. Longer waits are on a channel.
const (
	threadsMax  = 32
	blockingMax = 8
	blockingMs  = 5
)

// enter runs a call that takes the client's lock.
func (h *clientHandle) enter(call func()) {
	h.threads <- struct{}{}
	defer func() { <-h.threads }()
	call()
}

// enterBlocking is enter for a call that may block for as long as it is told, which is at most wait unless that is negative.
func (h *clientHandle) enterBlocking(wait time.Duration, call func(ms C.int64_t)) {
	ms := C.int64_t(blockingMs)
	if wait >= 0 && timeout(wait) < blockingMs {
		ms = C.int64_t(timeout(wait))
	}
	if h.blocking.Add(1) <= blockingMax {
		call(ms)
		h.blocking.Add(-1)
		return
	}
	h.blocking.Add(-1)
	h.enter(func() { call(0) })
}

// notifier tells the goroutines that wait for a stream of its changes.
type notifier struct {
	mutex   sync.Mutex
	changed chan struct{}
	ctx     *cgo.Handle // in C's memory; nil until a goroutine has waited
}

//export orlopGoChanged
func orlopGoChanged(ctx unsafe.Pointer) {
	n := (*cgo.Handle)(ctx).Value().(*notifier)
	n.mutex.Lock()
	defer n.mutex.Unlock()
	close(n.changed)
	n.changed = make(chan struct{})
}

// nextChange returns a channel that is closed at the stream's next change.
func (h *streamHandle) nextChange() <-chan struct{} {
	n := h.notifier
	h.notifying.Do(func() {
		n.changed = make(chan struct{})
		n.ctx = (*cgo.Handle)(C.malloc(C.size_t(unsafe.Sizeof(*n.ctx))))
		*n.ctx = cgo.NewHandle(n)
		h.client.enter(func() { C.orlop_notify(h.s, (*[0]byte)(C.orlopGoChanged), unsafe.Pointer(n.ctx)) })
	})
	n.mutex.Lock()
	defer n.mutex.Unlock()
	return n.changed
}

// park calls poll after each change of the stream until it is true, ctx ends or wait has passed. A negative wait is for ever.
func (h *streamHandle) park(ctx context.Context, wait time.Duration, poll func(ms C.int64_t) bool) (done bool) {
	var expired <-chan time.Time
	if wait >= 0 {
		timer := time.NewTimer(wait)
		defer timer.Stop()
		expired = timer.C
	}
	for last := false; ; {
		changed := h.nextChange()
		if h.client.enter(func() { done = poll(0) }); done || last {
			return done
		}
		select {
		case <-changed:
		case <-expired:
			last = true
		case <-ctx.Done():
			last = true
		}
	}
}

// await is park, after a first poll that may block.
func (h *streamHandle) await(ctx context.Context, wait time.Duration, poll func(ms C.int64_t) bool) (done bool) {
	began := time.Now()
	h.client.enterBlocking(wait, func(ms C.int64_t) { done = poll(ms) })
	if wait >= 0 {
		if wait -= time.Since(began); wait <= 0 {
			return done
		}
	}
	return done || h.park(ctx, wait, poll)
}

// reading polls for the next reply.
func (h *streamHandle) reading(r **C.struct_orlop_reply) func(ms C.int64_t) bool {
	return func(ms C.int64_t) bool {
		*r = C.orlop_read(h.s, ms)
		return *r != nil
	}
}
