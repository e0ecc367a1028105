package orlop

/*
#include <orlop.h>
*/
import "C"

import (
	"context"
	"iter"
)

// Scan reads a range of any size at one revision, sorted by key, in bounded memory. Use it in a range loop with All, or like
// sql.Rows with Next, Pair, Err and Close. One goroutine reads it, and any may close it. The loop may write to the store.
//
// It resumes after a lost connection. It fails with ErrCompacted if its revision is gone by then, and with a timeout if a page
// takes longer than Options.Timeout. It never ends short without an error.
type Scan struct {
	stream   stream
	freed    bool // the stream in C; it never changes after start
	page     []Pair
	taken    int // of the page
	more     bool
	revision int64
	err      error
}

// Scan starts a scan, which lives until its end, Close, or the end of ctx. It waits for the first pairs, so the scan misses every
// later write. It takes any Get without Order and CountOnly. If it could not start, Err has the error at once.
func (c *Client) Scan(ctx context.Context, get Get) *Scan {
	s := &Scan{err: get.check()}
	if get.Order != ByKey || get.CountOnly {
		s.err = invalid("a scan returns pairs in the order of their keys: use Do for Order and CountOnly")
	}
	if s.err == nil {
		s.start(ctx, c.h, get.request(c.h.c))
	}
	return s
}

// start reads the first page. If that is the last, it frees the stream at once, which costs less than a finalizer.
// That is safe because no other goroutine has the scan yet.
func (s *Scan) start(ctx context.Context, client *clientHandle, request *C.struct_orlop_request) {
	h := newStream(client, nil)
	client.enter(func() { h.s = C.orlop_retain(C.orlop_open(request, nil, nil)) })
	h.leaveContext = cancelWith(ctx, client, h.s)
	s.stream = stream{h: h, ctx: ctx, refused: client.refused}
	s.readPage()
	if s.more {
		freeWhenForgotten(h, (*streamHandle).free)
		return
	}
	h.free()
	s.freed = true
}

func (s *Scan) readPage() {
	r, err := s.stream.next(-1)
	defer r.free()
	if err == nil {
		err = s.stream.interruption() // Close may have dropped the page before this one
	}
	if err != nil {
		s.fail(err)
		return
	}
	s.page, s.taken, s.more, s.revision = r.pairsIn(s.page), 0, r.more(), r.revision()
}

func (s *Scan) fail(err error) {
	s.page, s.taken, s.more, s.err = nil, 0, false, err
	s.Close()
}

// Next advances to the next pair. It returns false, and closes the scan, at the end or after an error: see Err.
func (s *Scan) Next() bool {
	for s.taken == len(s.page) && s.more {
		s.readPage()
	}
	if s.taken == len(s.page) {
		s.Close()
		return false
	}
	if err := s.stream.interruption(); err != nil {
		s.fail(err)
		return false
	}
	s.taken++
	return true
}

// Pair returns the pair that Next has advanced to. The caller may keep it.
func (s *Scan) Pair() Pair {
	if s.taken == 0 {
		return Pair{}
	}
	return s.page[s.taken-1]
}

// Err returns the error that made Next return false. It is nil at the end of the range, and after the caller has left it early.
func (s *Scan) Err() error {
	return s.err
}

// Revision is the revision of all the pairs. A watch from the next one reports every later change.
func (s *Scan) Revision() int64 {
	return s.revision
}

// Close ends the scan early, and frees the pages that were not read.
func (s *Scan) Close() {
	if s.freed {
		s.stream.h.closed.set()
		return
	}
	s.stream.Close()
	s.stream.dropUnread()
}

// All iterates over the remaining pairs. An error is its last item. Leaving the loop closes the scan.
func (s *Scan) All() iter.Seq2[Pair, error] {
	return func(yield func(Pair, error) bool) {
		defer s.Close()
		for s.Next() {
			if !yield(s.Pair(), nil) {
				return
			}
		}
		if s.err != nil {
			yield(Pair{}, s.err)
		}
	}
}
