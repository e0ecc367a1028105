package orlop

import (
	"context"
	"testing"
	"time"
)

func TestAPIWatchFilters(t *testing.T) {
	c := emptied(t)
	puts := c.WatchContext(background, Key("k"), WatchOptions{NoDelete: true})
	deletions := c.WatchContext(background, Key("k"), WatchOptions{NoPut: true})
	for range 2 {
		must(c.Put("k", "v"))
		must(c.Delete("k"))
	}
	for watch, deleted := range map[*Watch]bool{puts: false, deletions: true} {
		events := must(collected(watch.All(), 2))
		equal(t, []bool{events[0].Deleted, events[1].Deleted}, []bool{deleted, deleted})
		is(t, errorOf(watch.Next(-1)), ErrClosed)
	}
}

func TestAPIAChannelDeliversEventsAndProgress(t *testing.T) {
	c := emptied(t)
	asked := c.Watch("k", 0)
	periodic := c.WatchContext(background, Key("idle"), WatchOptions{Progress: time.Microsecond})
	changed, other := must(c.Put("k", "v")), must(c.Put("other", "v"))
	response := <-asked.Chan()
	equal(t, []any{string(response.Events[0].Key), response.Revision, response.Err}, []any{"k", changed, nil})
	for response = range periodic.Chan() {
		if len(response.Events) > 0 || response.Revision >= other {
			break
		}
	}
	equal(t, response, WatchResponse{Events: []Event{}, Revision: other})
	asked.RequestProgress()
	equal(t, <-asked.Chan(), response)
}

func TestAPIAChannelEndsWithItsWatch(t *testing.T) {
	c := emptied(t)
	revision := fill(c, 3, 1)
	for _, how := range []string{"watch", "context", "client"} {
		ctx, cancel := context.WithCancel(background)
		reader := connectedLike(t, c)
		watch := reader.WatchContext(ctx, Prefix("k/"), WatchOptions{Revision: revision})
		responses := watch.Chan()
		map[string]func(){"watch": watch.Close, "context": cancel, "client": reader.Close}[how]()
		for response := range responses {
			is(t, response.Err, nil)
		}
		cancel()
	}
	is(t, c.Compact(revision), nil)
	late := c.Watch("k/", revision-1)
	is(t, (<-late.Chan()).Err, ErrCompacted)
	_, isOpen := <-late.Chan()
	equal(t, []any{isOpen, late.CompactRevision()}, []any{false, revision})
}

func TestAPIAnInvalidWatchReportsItsCause(t *testing.T) {
	c := emptied(t)
	for keys, revision := range map[Keys]int64{{}: 0, Key("k"): -1} {
		expectError(t, "INVALID_ARGUMENT", errorOf(collected(c.WatchContext(background, keys, WatchOptions{Revision: revision}).All(), -1)))
		expectError(t, "INVALID_ARGUMENT", (<-c.WatchContext(background, keys, WatchOptions{Revision: revision}).Chan()).Err)
	}
}

func TestAPIALoopEndsSilentlyOnlyAfterClose(t *testing.T) {
	c := emptied(t)
	ctx, cancel := context.WithCancel(background)
	closed, cancelled := c.Watch("k", 0), c.WatchContext(ctx, Key("k"), WatchOptions{})
	time.AfterFunc(time.Millisecond, func() { closed.Close(); cancel() })
	is(t, errorOf(collected(closed.All(), -1)), nil)
	is(t, errorOf(collected(cancelled.All(), -1)), context.Canceled)
}

func TestAPIWatchCachesAndObserversAreIterable(t *testing.T) {
	c := emptied(t)
	must(c.Put("k/b", "old"))
	revision, follow := must(c.Put("k/a", "new")), c.Follow("k/")
	must(c.Put("k/b", "newer"))
	equal(t, must(follow.ViewContext(background, revision+1)).Revision(), revision+1)
	first := <-follow.Chan()
	equal(t, []any{len(first.Events), first.Revision}, []any{2, revision + 1})
	revision = must(c.Put("k/a", "newest"))
	equal(t, (<-c.Follow("k/").Chan()).Revision, revision)
	equal(t, string(must(collected(c.Follow("k/").All(), 1))[0].Value), "newest")
	must(c.Campaign(background, "e", "one", 600))
	equal(t, string(must(collected(c.Observe(background, "e").All(), 1))[0].Value), "one")
}
