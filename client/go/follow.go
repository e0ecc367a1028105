package orlop

/*
#include <orlop.h>

#define BORROW(s) ((struct orlop_bytes){_GoStringPtr(s), _GoStringLen(s)})

static const struct orlop_kv *find(const struct orlop_reply *r, _GoString_ key) { return orlop_find(r, BORROW(key)); }
static struct orlop_request *follow(struct orlop_client *c, _GoString_ key) { return orlop_follow(c, BORROW(key)); }
static struct orlop_reply *view_prefix(const struct orlop_reply *r, _GoString_ prefix) { return orlop_view_prefix(r, BORROW(prefix)); }
static struct orlop_reply *view_range(const struct orlop_reply *r, _GoString_ key, _GoString_ end)
{
	return orlop_view_range(r, BORROW(key), BORROW(end));
}
*/
import "C"

import (
	"context"
	"runtime"
	"time"
)

// Follow is a watch cache: a copy of a prefix in memory, which a watch keeps current. All, Chan and Changes report its changes,
// beginning with every key. Unlike a Watch, it survives a compaction or a restore, and merges the changes that were not read in time.
type Follow struct {
	eventStream
}

// Follow starts a watch cache of a prefix. Once it has read the keys, it outlasts any outage. Before that it is retried only as
// a request is, for Options.Timeout. Every error but the timeout of a View is final: start another cache.
func (c *Client) Follow(prefix string) *Follow {
	return c.FollowContext(context.Background(), Prefix(prefix))
}

// FollowContext is Follow for a key or range, which it keeps in memory until ctx ends or the result is closed.
func (c *Client) FollowContext(ctx context.Context, keys Keys) *Follow {
	f := &Follow{newEventStream(open(ctx, c.h, keys.bound(C.follow(c.h.c, keys.key))))}
	f.merges = true
	return f
}

// Changes returns the changes since the last call; the first call lists every key. The result is empty after wait, or if the
// changes cancel out. A negative wait is for ever.
func (f *Follow) Changes(wait time.Duration) ([]Event, error) {
	response := f.response(wait)
	return response.Events, response.Err
}

// View returns the contents at a revision, such as that of a put, or later. 0 accepts stale data.
func (f *Follow) View(revision int64, wait time.Duration) (*View, error) {
	return f.view(context.Background(), revision, wait)
}

// ViewContext is View with a context, which limits the wait.
func (f *Follow) ViewContext(ctx context.Context, revision int64) (*View, error) {
	return f.view(ctx, revision, -1)
}

func (f *Follow) view(ctx context.Context, revision int64, wait time.Duration) (*View, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	if f.refused != nil {
		return nil, f.refused
	}
	var r reply
	var err error
	done := f.h.await(ctx, wait, func(ms C.int64_t) bool {
		r, err = checked(C.orlop_view(f.h.s, C.int64_t(revision), ms))
		return err == nil || err.(*Error).Reason() != "VIEW_BEHIND" // else the stream has ended, whatever the code
	})
	runtime.KeepAlive(f.h)
	if !done && ctx.Err() != nil {
		return nil, ctx.Err()
	}
	if err != nil {
		return nil, cause(f.ctx, err)
	}
	h := &viewHandle{r: r}
	freeWhenForgotten(h, func(h *viewHandle) { h.r.free() })
	return &View{h}, nil
}

// View is the contents of a watch cache at one revision. It is immutable, and copies pairs only on request.
// The garbage collector frees it.
type View struct {
	h *viewHandle
}

type viewHandle struct {
	r reply
}

// Get returns nil when there is no such key.
func (v *View) Get(key string) *Pair {
	defer runtime.KeepAlive(v.h)
	found := C.find(v.h.r.r, key)
	if found == nil {
		return nil
	}
	var pair Pair
	new(pairCopier).copy(&pair, found, 1)
	return &pair
}

// Pairs are sorted by their keys.
func (v *View) Pairs() []Pair {
	return v.Select(Prefix(""))
}

// Select returns the pairs of a prefix or range, sorted by their keys. Its time depends on their number, not on the view's size.
func (v *View) Select(keys Keys) []Pair {
	defer runtime.KeepAlive(v.h)
	var found reply
	switch {
	case keys.prefix:
		found.r = C.view_prefix(v.h.r.r, keys.key)
	case keys.key == "" && keys.end == "": // no key is empty
		return nil
	case keys.end == "":
		found.r = C.view_range(v.h.r.r, keys.key, keys.key+"\x00")
	default:
		found.r = C.view_range(v.h.r.r, keys.key, keys.end)
	}
	defer found.free()
	return found.pairs()
}

// Len returns the number of pairs.
func (v *View) Len() int {
	defer runtime.KeepAlive(v.h)
	return int(v.h.r.count())
}

// Revision returns the revision of the contents.
func (v *View) Revision() int64 {
	defer runtime.KeepAlive(v.h)
	return v.h.r.revision()
}
