package orlop

/*
#include <orlop.h>

#define BORROW(s) ((struct orlop_bytes){_GoStringPtr(s), _GoStringLen(s)})

static struct orlop_request *lock(struct orlop_client *c, _GoString_ name, int64_t lease)
{
	return orlop_lock(c, BORROW(name), lease);
}
static struct orlop_request *hold_lock(struct orlop_client *c, _GoString_ name, int64_t ttl)
{
	return orlop_hold_lock(c, BORROW(name), ttl);
}
static struct orlop_request *hold_leadership(struct orlop_client *c, _GoString_ name, int64_t ttl, _GoString_ value)
{
	return orlop_hold_leadership(c, BORROW(name), ttl, BORROW(value));
}
static struct orlop_request *release(struct orlop_client *c, _GoString_ key, int64_t revision)
{
	return orlop_release(c, BORROW(key), revision);
}
static struct orlop_request *proclaim(struct orlop_client *c, _GoString_ key, int64_t revision, _GoString_ value)
{
	return orlop_proclaim(c, BORROW(key), revision, BORROW(value));
}
static struct orlop_request *leader(struct orlop_client *c, _GoString_ name) { return orlop_leader(c, BORROW(name)); }
*/
import "C"

import (
	"context"
	"errors"
	"iter"
	"sync"
	"sync/atomic"
	"time"
)

// Lock waits for it, at most so long (0: for ever), and returns the key that stands for it. Delete that one, or close the session, to give it up.
// Callers that share a session share the lock, and one place in its queue: if one gives up, the others get ErrLost.
// Most programs should use Acquire.
func (c *Client) Lock(name string, s *Session, wait time.Duration) (string, error) {
	return c.lock(context.Background(), name, s, wait)
}

// LockContext is Lock with a context, which limits the wait.
func (c *Client) LockContext(ctx context.Context, name string, s *Session) (string, error) {
	return c.lock(ctx, name, s, 0)
}

func (c *Client) lock(ctx context.Context, name string, s *Session, wait time.Duration) (string, error) {
	request := with(C.lock(c.h.c, name, C.int64_t(s.lease)), C.ORLOP_TIMEOUT_MS, timeout(wait))
	pairs, err := ask(ctx, c.h, request, reply.pairs)
	if err != nil {
		return "", err
	}
	return string(pairs[0].Key), nil
}

// Lock is a held lock with its own lease. Any goroutine may use it.
type Lock struct {
	session  *Session
	owner    Pair
	once     sync.Once
	released error
	givenUp  atomic.Bool // Release is deleting the key, or has done so
}

func (c *Client) hold(ctx context.Context, request *C.struct_orlop_request) (*Lock, error) {
	l := &Lock{}
	var err error
	l.session, err = c.session(ctx, request, func(r reply) int64 {
		l.owner = r.pairs()[0]
		return l.owner.Lease
	})
	if err != nil {
		return nil, err
	}
	return l, nil
}

// Acquire waits for a lock. If the process dies, the lock is released after ttl seconds.
// ctx limits only the wait, and a cancelled wait gives up its place in the queue.
func (c *Client) Acquire(ctx context.Context, name string, ttl int64) (*Lock, error) {
	return c.hold(ctx, C.hold_lock(c.h.c, name, C.int64_t(ttl)))
}

// TryAcquire is like Acquire, but returns ErrLocked if the lock has another holder.
func (c *Client) TryAcquire(ctx context.Context, name string, ttl int64) (*Lock, error) {
	return c.hold(ctx, with(C.hold_lock(c.h.c, name, C.int64_t(ttl)), C.ORLOP_NO_WAIT, 1))
}

// Key returns the key that exists while the lock is held.
func (l *Lock) Key() string {
	return string(l.owner.Key)
}

// Revision returns a fencing token: each later holder has a higher one.
func (l *Lock) Revision() int64 {
	return l.owner.CreateRevision
}

// Lease returns the lock's lease. Keys that are put with it are deleted after the release.
func (l *Lock) Lease() int64 {
	return l.owner.Lease
}

// Guard returns a comparison that is true only while the lock is held.
func (l *Lock) Guard() Compare {
	return Key(l.Key()).CreateRevision(Equal, l.Revision())
}

// Done returns a channel that is closed when the lock is released, or may be lost.
func (l *Lock) Done() <-chan struct{} {
	return l.session.Done()
}

// Err is nil while the lock is held. Then it tells why it ended: ErrLost, or ErrClosed after Release.
func (l *Lock) Err() error {
	err := l.session.Err()
	if err != nil && l.givenUp.Load() {
		return newError(C.ORLOP_CANCELLED, "the lock or leadership was released")
	}
	return err
}

// Release returns when the lock is released, or ErrLost if it was lost before. Later calls return the same result.
// It takes no context, so that it works in a defer after a cancellation; it gives up after the client's Timeout, or 10 seconds.
func (l *Lock) Release() error {
	l.once.Do(func() {
		defer l.session.Close()
		if l.released = l.Err(); l.released == nil {
			client := l.session.h.client
			l.givenUp.Store(true)
			_, l.released = ask(context.Background(), client, C.release(client.c, l.Key(), C.int64_t(l.Revision())), reply.revision)
			l.givenUp.Store(l.released == nil)
		}
	})
	return l.released
}

// Leadership is a won election.
type Leadership struct {
	*Lock
}

// Campaign waits until this candidate leads the election. ctx and ttl are those of Acquire.
func (c *Client) Campaign(ctx context.Context, name, value string, ttl int64) (*Leadership, error) {
	l, err := c.hold(ctx, C.hold_leadership(c.h.c, name, C.int64_t(ttl), value))
	if err != nil {
		return nil, err
	}
	return &Leadership{l}, nil
}

// Proclaim changes the leader's value, or returns ErrLost.
func (l *Leadership) Proclaim(ctx context.Context, value string) error {
	client := l.session.h.client
	_, err := ask(ctx, client, C.proclaim(client.c, l.Key(), C.int64_t(l.Revision()), value), reply.revision)
	return err
}

// Resign releases the leadership.
func (l *Leadership) Resign() error {
	return l.Release()
}

// Leader returns the key and value of an election's leader, or ErrNoLeader.
func (c *Client) Leader(ctx context.Context, name string) (Pair, error) {
	pair, err := ask(ctx, c.h, C.leader(c.h.c, name), func(r reply) Pair { return r.pairs()[0] })
	if errors.Is(err, ErrLost) {
		err = ErrNoLeader
	}
	return pair, err
}

// Observer reports the leader of an election, then every new leader or value.
type Observer struct {
	stream
}

// Observe follows an election until ctx ends or the observer is closed.
func (c *Client) Observe(ctx context.Context, name string) *Observer {
	return &Observer{open(ctx, c.h, C.leader(c.h.c, name))}
}

// Next waits for the next leader or value.
func (o *Observer) Next() (Pair, error) {
	r, err := o.next(-1)
	if err != nil {
		return Pair{}, err
	}
	defer r.free()
	return r.pairs()[0], nil
}

// All iterates over the leaders and values. An error, also that of the context, is its last item. After Close it ends
// without one. Leaving the loop closes the observer.
func (o *Observer) All() iter.Seq2[Pair, error] {
	return each(&o.stream, func() ([]Pair, error) {
		leader, err := o.Next()
		return []Pair{leader}, err
	})
}
