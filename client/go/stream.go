package orlop

/*
#include <stdlib.h>
#include <orlop.h>

static const struct orlop_kv *find(const struct orlop_reply *r, _GoString_ key)
{
	return orlop_find(r, (struct orlop_bytes){_GoStringPtr(key), _GoStringLen(key)});
}
*/
import "C"

import (
	"runtime"
	"sync"
	"time"
)

// stream may be closed by any goroutine. After an error, every read returns that error.
type stream struct {
	h *streamHandle
}

func open(client *clientHandle, request *C.struct_orlop_request) stream {
	return stream{ownStream(client, C.orlop_open(request, nil, nil))}
}

// Close ends it, and wakes the goroutines that wait for it.
func (s *stream) Close() {
	C.orlop_cancel(s.h.s)
	pinned.Delete(s.h)
}

// timeout is in milliseconds, rounded up because 0 means none.
func timeout(d time.Duration) int64 {
	if d <= 0 {
		return 0
	}
	return (d - 1).Milliseconds() + 1
}

func milliseconds(wait time.Duration) C.int64_t {
	if wait < 0 {
		return -1
	}
	return C.int64_t(timeout(wait))
}

// next has no reply when nothing came in time.
func (s *stream) next(wait time.Duration) (reply, error) {
	r := C.orlop_read(s.h.s, milliseconds(wait))
	runtime.KeepAlive(s.h)
	if r == nil {
		return reply{}, nil
	}
	return checked(r)
}

func (s *stream) events(wait time.Duration) ([]Event, error) {
	r, err := s.next(wait)
	if err != nil || r.r == nil {
		return nil, err
	}
	defer r.free()
	return r.events(), nil
}

// Watch has changes, in order. It goes on over lost connections.
type Watch struct {
	stream
}

// Next returns the events of one revision; none: nothing came in time. A negative time is for ever.
func (w *Watch) Next(wait time.Duration) ([]Event, error) {
	return w.events(wait)
}

// Follow is a prefix that is kept in memory and always current.
type Follow struct {
	stream
}

// Changes returns what has changed since the last time, at first everything; none: nothing has, in time, or what had was undone. A negative time is for ever.
func (f *Follow) Changes(wait time.Duration) ([]Event, error) {
	return f.events(wait)
}

// View is everything, as of this revision, such as that of a put, or a later one; 0: whatever is there.
func (f *Follow) View(revision int64, wait time.Duration) (*View, error) {
	r, err := checked(C.orlop_view(f.h.s, C.int64_t(revision), milliseconds(wait)))
	runtime.KeepAlive(f.h)
	if err != nil {
		return nil, err
	}
	h := &viewHandle{r: r}
	runtime.SetFinalizer(h, func(h *viewHandle) { h.r.free() })
	return &View{h}, nil
}

// View is what a followed prefix holds, as of one revision. It does not change, and nothing is copied before somebody asks for it.
type View struct {
	h *viewHandle
}

type viewHandle struct {
	r      reply
	listed sync.Once // the library builds the list of pairs at the first request
}

// Get returns nil when there is no such key.
func (v *View) Get(key string) *Pair {
	defer runtime.KeepAlive(v.h)
	found := C.find(v.h.r.r, key)
	if found == nil {
		return nil
	}
	pair := pairOf(found)
	return &pair
}

// Pairs are sorted by their keys.
func (v *View) Pairs() []Pair {
	defer runtime.KeepAlive(v.h)
	v.h.listed.Do(func() { v.h.r.kvs() })
	return v.h.r.pairs()
}

// Len says how many there are.
func (v *View) Len() int {
	defer runtime.KeepAlive(v.h)
	return int(v.h.r.count())
}

// Session is a lease, renewed until this is closed.
type Session struct {
	stream
	lease int64
}

// Lease is for PutWith.
func (s *Session) Lease() int64 {
	return s.lease
}

// Lost is true as soon as the lease is lost, and with it what it stands for. It waits for that, at most so long.
func (s *Session) Lost(wait time.Duration) bool {
	r, err := s.next(wait)
	r.free()
	return err != nil || r.r != nil
}
