package orlop

/*
#include <orlop.h>
*/
import "C"

import (
	"context"
	"iter"
	"runtime"
	"time"
)

// stream may be closed by any goroutine. After an error, every read returns that error.
type stream struct {
	h       *streamHandle
	ctx     context.Context // ends it
	refused error           // the client's invalid options: the result of every read
}

// open opens a stream that ends with ctx.
func open(ctx context.Context, client *clientHandle, request *C.struct_orlop_request) stream {
	s := stream{ctx: ctx, refused: client.refused}
	client.enter(func() { s.h = ownStream(ctx, client, C.orlop_open(request, nil, nil)) })
	return s
}

// Close ends it, and wakes the goroutines that wait for it.
func (s *stream) Close() {
	if s.h == nil {
		return
	}
	s.h.closed.set() // first, so that a woken reader knows the cause
	s.h.cancel()
	s.h.leaveContext()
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
	if s.refused != nil {
		return reply{}, s.refused
	}
	var r *C.struct_orlop_reply
	s.h.await(ctx, wait, s.h.reading(&r))
	runtime.KeepAlive(s.h)
	if r == nil {
		return reply{}, nil
	}
	if C.orlop_code(r) == C.ORLOP_OK {
		return reply{r}, nil
	}
	if revision := (reply{r}).number(C.ORLOP_COMPACT_REVISION); revision != 0 {
		s.h.compacted.Store(revision)
	}
	return reply{}, cause(s.ctx, failure(r))
}

// interruption is the error of a stream that the program has ended, through its context, Close, or the client's Close.
func (s *stream) interruption() error {
	if s.h.closed.isSet() || s.h.client.closed.isSet() {
		return cause(s.ctx, newError(C.ORLOP_CANCELLED, "the stream or its client was closed"))
	}
	return s.ctx.Err()
}

// dropUnread frees the replies that Close leaves: those of a stream that was complete before.
func (s *stream) dropUnread() {
	if s.h == nil {
		return
	}
	s.h.client.enter(func() {
		for r := C.orlop_next(s.h.s, 0); r != nil; r = C.orlop_next(s.h.s, 0) {
			C.orlop_reply_free(r)
		}
	})
	runtime.KeepAlive(s.h)
}

// each is the iter.Seq2 of a stream without an end of its own. read waits for its next items.
func each[T any](s *stream, read func() ([]T, error)) iter.Seq2[T, error] {
	return func(yield func(T, error) bool) {
		defer s.Close()
		for !s.h.closed.isSet() {
			items, err := read()
			if err != nil && !s.h.closed.isSet() {
				var none T
				yield(none, err)
				return
			}
			for _, item := range items {
				if s.h.closed.isSet() || !yield(item, nil) {
					return
				}
			}
		}
	}
}
