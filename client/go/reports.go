package orlop

/*
#include <stdlib.h>
#include <orlop.h>

extern void orlopGoLog(void *ctx, int level, char *line);
extern void orlopGoFailed(void *ctx, char *why);
*/
import "C"

import (
	"runtime/cgo"
	"sync"
	"unsafe"
)

// Level is the severity of a log line. It converts to a slog.Level.
type Level int

// The levels of the log.
const (
	LevelDebug Level = 4 * (iota - 1)
	LevelInfo
	LevelWarn
	LevelError
	LevelFatal
)

// reports receives the log and the failure of an embedded server.
type reports struct {
	log             func(Level, string)
	ctx             *cgo.Handle // in C's memory
	ending, closing sync.Once
	done            chan struct{}
	err             error // set before done is closed
}

func newReports(log func(Level, string)) *reports {
	r := &reports{log: log, done: make(chan struct{})}
	r.ctx = (*cgo.Handle)(C.malloc(C.size_t(unsafe.Sizeof(*r.ctx))))
	*r.ctx = cgo.NewHandle(r)
	return r
}

func (r *reports) attach(options *C.struct_orlop_server_options) {
	options.ctx, options.failed = unsafe.Pointer(r.ctx), (*[0]byte)(C.orlopGoFailed)
	if r.log != nil {
		options.log = (*C.orlop_log_fn)(C.orlopGoLog)
	}
}

func (r *reports) end(err error) {
	r.ending.Do(func() {
		r.err = err
		close(r.done)
	})
}

// close is called after the server has stopped.
func (r *reports) close() {
	r.end(newError(C.ORLOP_CANCELLED, "the embedded server was stopped"))
	r.closing.Do(func() {
		r.ctx.Delete()
		C.free(unsafe.Pointer(r.ctx))
	})
}

//export orlopGoLog
func orlopGoLog(ctx unsafe.Pointer, level C.int, line *C.char) {
	levels := [...]Level{LevelDebug, LevelInfo, LevelWarn, LevelError, LevelFatal}
	(*cgo.Handle)(ctx).Value().(*reports).log(levels[level], C.GoString(line))
}

//export orlopGoFailed
func orlopGoFailed(ctx unsafe.Pointer, why *C.char) {
	(*cgo.Handle)(ctx).Value().(*reports).end(newError(C.ORLOP_UNAVAILABLE, ErrFailed.Error()+": "+C.GoString(why)))
}

// Done returns a channel that is closed when the member has stopped: after a disk error, its removal from the cluster, or Close.
func (s *Store) Done() <-chan struct{} {
	return s.reports.done
}

// Err is nil until Done is closed. Then it matches ErrFailed and names the cause, or matches ErrClosed.
func (s *Store) Err() error {
	select {
	case <-s.reports.done:
		return s.reports.err
	default:
		return nil
	}
}
