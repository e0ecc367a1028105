package orlop

/*
#include <orlop.h>

// A result by value needs no allocation in Go, unlike an output parameter.
struct attempt {
	struct orlop_reply *reply;
	struct orlop_stream *pending;
	bool succeeded;
};

static struct attempt try_call(struct orlop_request *r, int64_t wait_ms)
{
	struct attempt a = {0};

	a.reply = orlop_try_call(r, wait_ms, &a.pending);
	a.succeeded = a.reply != NULL && orlop_code(a.reply) == ORLOP_OK;
	return a;
}
*/
import "C"

import (
	"context"
	"errors"
	"runtime"
	"sync"
)

// cancelWith cancels a stream when ctx ends. After stop has returned, it no longer touches the stream.
// It holds no handle of the stream, so that a forgotten one is freed although ctx lives on.
func cancelWith(ctx context.Context, client *clientHandle, s *C.struct_orlop_stream) (stop func()) {
	if ctx.Done() == nil {
		return func() {}
	}
	cancelled := make(chan struct{})
	prevent := context.AfterFunc(ctx, func() {
		defer close(cancelled)
		client.enter(func() { C.orlop_cancel(s) })
	})
	return sync.OnceFunc(func() {
		if !prevent() {
			<-cancelled
		}
	})
}

// cause replaces the error of a stream that ctx has cancelled with the context's own.
func cause(ctx context.Context, err error) error {
	if errors.Is(err, ErrClosed) && ctx.Err() != nil {
		return ctx.Err()
	}
	return err
}

// An attempt is the first moments of a call. It has a reply, or else the call goes on as a pending stream.
type attempt struct {
	reply     *C.struct_orlop_reply
	pending   *C.struct_orlop_stream
	succeeded bool
}

func attemptAlone(client *clientHandle, request *C.struct_orlop_request) attempt {
	var a C.struct_attempt
	client.enterBlocking(-1, func(ms C.int64_t) { a = C.try_call(request, ms) })
	return attempt{a.reply, a.pending, bool(a.succeeded)}
}

func call(ctx context.Context, client *clientHandle, request *C.struct_orlop_request) (reply, error) {
	if err := ctx.Err(); err != nil {
		C.orlop_request_free(request)
		return reply{}, err
	}
	var attempt attempt
	if client.groups != nil {
		attempt = client.groups.attempt(client, request)
	} else {
		attempt = attemptAlone(client, request)
	}
	if attempt.succeeded {
		return reply{attempt.reply}, nil
	}
	if attempt.reply != nil {
		return reply{}, failure(attempt.reply)
	}
	if client.groups == nil {
		// While many requests wait, the client's thread is running anyway, and a thread that blocks for one only adds a hand-over.
		client.blocking.Add(1)
		defer client.blocking.Add(-1)
	}
	h := newStream(client, attempt.pending)
	defer h.free()
	var r *C.struct_orlop_reply
	if !h.park(ctx, -1, h.reading(&r)) {
		return reply{}, ctx.Err()
	}
	return checked(r)
}

// ask runs a request and reads its reply.
func ask[T any](ctx context.Context, client *clientHandle, request *C.struct_orlop_request, read func(reply) T) (answer T, err error) {
	r, err := call(ctx, client, request)
	runtime.KeepAlive(client)
	if client.refused != nil {
		return answer, client.refused
	}
	if err == nil {
		answer = read(r)
		r.free()
	}
	return answer, err
}

// start opens a stream that lives until Close, and reads its first reply. ctx limits only that wait.
func start(ctx context.Context, client *clientHandle, request *C.struct_orlop_request, read func(reply)) (stream, error) {
	if err := ctx.Err(); err != nil {
		C.orlop_request_free(request)
		runtime.KeepAlive(client)
		return stream{}, err
	}
	s := open(context.Background(), client, request)
	r, err := s.nextUntil(ctx, -1)
	defer r.free()
	if err == nil {
		err = ctx.Err()
	}
	if err != nil {
		s.Close()
		return stream{}, cause(ctx, err)
	}
	read(r)
	pinned.Store(s.h, nil)
	return s, nil
}
