package orlop

/*
#include <orlop.h>

static struct orlop_request *watch(struct orlop_client *c, _GoString_ key)
{
	return orlop_watch(c, (struct orlop_bytes){_GoStringPtr(key), _GoStringLen(key)});
}
*/
import "C"

import (
	"context"
	"runtime"
	"time"
)

// Watch reports every change in order, also across lost connections. Read it with one of All, Chan and Next.
// Its creation is retried only as a request is, for Options.Timeout. Every error is final: start another watch.
type Watch struct {
	eventStream
}

// WatchOptions are the options of WatchContext. Use field names in its literals, because it may gain fields.
type WatchOptions struct {
	Revision        int64 // the first revision to report; 0: every write after WatchContext has returned
	Previous        bool  // fill Event.Previous
	NoPut, NoDelete bool  // leave out these events

	// Progress is the interval of progress notifications, which Chan delivers; 0: none.
	Progress time.Duration
}

func (o WatchOptions) apply(request *C.struct_orlop_request) *C.struct_orlop_request {
	progressMs := timeout(o.Progress)
	if progressMs == 1 {
		progressMs = 2 // 1 stands for the library's default interval
	}
	with(request, C.ORLOP_PROGRESS, progressMs)
	withFlag(request, C.ORLOP_PREV_KV, o.Previous)
	withFlag(request, C.ORLOP_NO_PUT, o.NoPut)
	withFlag(request, C.ORLOP_NO_DELETE, o.NoDelete)
	return with(request, C.ORLOP_REVISION, o.Revision)
}

// Watch reports every change below a prefix from a revision on; 0: every write after Watch has returned.
// If the watch could not be created, its first read returns the error at once.
func (c *Client) Watch(prefix string, revision int64) *Watch {
	return c.WatchContext(context.Background(), Prefix(prefix), WatchOptions{Revision: revision})
}

// WatchContext watches a key or range until ctx ends or the watch is closed.
// If the watch could not be created, its first read returns the error at once.
func (c *Client) WatchContext(ctx context.Context, keys Keys, o WatchOptions) *Watch {
	s := open(ctx, c.h, o.apply(keys.bound(C.watch(c.h.c, keys.key))))
	const checkTimeout = 50 * time.Millisecond // the library checks the client's timeout only while it is asked
	for ready := false; !ready; {
		ready = s.h.await(context.Background(), checkTimeout, func(ms C.int64_t) bool { return bool(C.orlop_wait_ready(s.h.s, ms)) })
	}
	return &Watch{newEventStream(s)}
}

// Next returns the events of one or more whole revisions, in order; none: nothing came in time, or a progress notification.
// A negative time is for ever.
func (w *Watch) Next(wait time.Duration) ([]Event, error) {
	response := w.response(wait)
	return response.Events, response.Err
}

// RequestProgress asks for one progress notification, which Chan delivers.
func (w *Watch) RequestProgress() {
	w.h.client.enter(func() { C.orlop_progress(w.h.s) })
	runtime.KeepAlive(w.h)
}

// CompactRevision is the oldest revision from which a new watch can start, after a read has reported a compaction. Otherwise it is 0.
func (w *Watch) CompactRevision() int64 {
	return w.h.compacted.Load()
}
