package orlop

/*
#include <orlop.h>

#define BORROW(s) ((struct orlop_bytes){_GoStringPtr(s), _GoStringLen(s)})

static const struct orlop_kv *find(const struct orlop_reply *r, _GoString_ key) { return orlop_find(r, BORROW(key)); }
static struct orlop_request *watch(struct orlop_client *c, _GoString_ key) { return orlop_watch(c, BORROW(key)); }
static struct orlop_request *follow(struct orlop_client *c, _GoString_ key) { return orlop_follow(c, BORROW(key)); }
*/
import "C"

import (
	"context"
	"runtime"
	"strings"
	"sync"
	"time"
)

// stream may be closed by any goroutine. After an error, every read returns that error.
type stream struct {
	h   *streamHandle
	ctx context.Context // ends it
}

func open(client *clientHandle, request *C.struct_orlop_request) stream {
	s := stream{ctx: context.Background()}
	client.enter(func() { s.h = ownStream(client, C.orlop_open(request, nil, nil)) })
	return s
}

// Close ends it, and wakes the goroutines that wait for it.
func (s *stream) Close() {
	if s.h == nil {
		return
	}
	s.h.cancel()
	s.h.closed.set()
	pinned.Delete(s.h)
}

// timeout is in milliseconds, rounded up because 0 means none.
func timeout(d time.Duration) int64 {
	if d <= 0 {
		return 0
	}
	return (d - 1).Milliseconds() + 1
}

// next has no reply when nothing came in time.
func (s *stream) next(wait time.Duration) (reply, error) {
	return s.nextUntil(context.Background(), wait)
}

// nextUntil also has no reply when ctx has ended.
func (s *stream) nextUntil(ctx context.Context, wait time.Duration) (reply, error) {
	if err := s.ctx.Err(); err != nil {
		return reply{}, err
	}
	if err := s.h.client.refused; err != nil {
		return reply{}, err
	}
	var r *C.struct_orlop_reply
	s.h.await(ctx, wait, s.h.reading(&r))
	runtime.KeepAlive(s.h)
	if r == nil {
		return reply{}, nil
	}
	if revision := (reply{r}).number(C.ORLOP_COMPACT_REVISION); revision != 0 {
		s.h.compacted.Store(revision)
	}
	read, err := checked(r)
	return read, cause(s.ctx, err)
}

func (s *stream) nextEvents(wait time.Duration) ([]Event, error) {
	r, err := s.next(wait)
	if err != nil || r.r == nil {
		return nil, err
	}
	defer r.free()
	return r.events(), nil
}

// Watch reports every change in order, also across lost connections.
type Watch struct {
	stream
}

// Watch reports every change below a prefix from a revision on; 0: every write after Watch has returned.
// If the watch could not be created, Next returns the error at once.
func (c *Client) Watch(prefix string, revision int64) *Watch {
	return c.WatchContext(context.Background(), Prefix(prefix), WatchOptions{Revision: revision})
}

// WatchOptions are the options of WatchContext.
type WatchOptions struct {
	Revision int64 // the first revision to report; 0: every write after WatchContext has returned
	Previous bool  // fill Event.Previous
}

// WatchContext watches a key or range until ctx ends or the watch is closed.
// If the watch could not be created, Next returns the error at once.
func (c *Client) WatchContext(ctx context.Context, keys Keys, o WatchOptions) *Watch {
	request := with(keys.bound(C.watch(c.h.c, keys.key)), C.ORLOP_REVISION, o.Revision)
	s := openUntil(ctx, c.h, withFlag(request, C.ORLOP_PREV_KV, o.Previous))
	const checkTimeout = 50 * time.Millisecond // the library checks the client's timeout only while it is asked
	for ready := false; !ready; {
		ready = s.h.await(context.Background(), checkTimeout, func(ms C.int64_t) bool { return bool(C.orlop_wait_ready(s.h.s, ms)) })
	}
	return &Watch{s}
}

// Next returns the events of one or more whole revisions, in order; none: nothing came in time. A negative time is for ever.
func (w *Watch) Next(wait time.Duration) ([]Event, error) {
	return w.nextEvents(wait)
}

// CompactRevision is the oldest revision from which a new watch can start, after Next has reported a compaction. Otherwise it is 0.
func (w *Watch) CompactRevision() int64 {
	return w.h.compacted.Load()
}

// Follow is a watch cache: a copy of a prefix in memory, which a watch keeps current.
type Follow struct {
	stream
}

// Follow starts a watch cache of a prefix.
func (c *Client) Follow(prefix string) *Follow {
	return c.FollowContext(context.Background(), Prefix(prefix))
}

// FollowContext keeps a key or range in memory until ctx ends or the result is closed.
func (c *Client) FollowContext(ctx context.Context, keys Keys) *Follow {
	return &Follow{openUntil(ctx, c.h, keys.bound(C.follow(c.h.c, keys.key)))}
}

// Changes returns the changes since the last call; the first call lists every key. The result is empty after wait, or if the
// changes cancel out. A negative wait is for ever.
func (f *Follow) Changes(wait time.Duration) ([]Event, error) {
	return f.nextEvents(wait)
}

// View returns the contents at a revision, such as that of a put, or later. 0 accepts stale data.
func (f *Follow) View(revision int64, wait time.Duration) (*View, error) {
	if err := f.h.client.refused; err != nil {
		return nil, err
	}
	var r reply
	var err error
	f.h.await(context.Background(), wait, func(ms C.int64_t) bool {
		r, err = checked(C.orlop_view(f.h.s, C.int64_t(revision), ms))
		return err == nil || !strings.Contains(err.Error(), "the view has not come") // else the stream has ended, whatever the code
	})
	runtime.KeepAlive(f.h)
	if err != nil {
		return nil, cause(f.ctx, err)
	}
	h := &viewHandle{r: r}
	runtime.SetFinalizer(h, func(h *viewHandle) { h.r.free() })
	return &View{h}, nil
}

// View is the contents of a watch cache at one revision. It is immutable, and copies pairs only on request.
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

// Len returns the number of pairs.
func (v *View) Len() int {
	defer runtime.KeepAlive(v.h)
	return int(v.h.r.count())
}
