package orlop

/*
#include <orlop.h>
*/
import "C"

import (
	"context"
	"sync"
	"time"
)

// Grant creates a lease of ttl seconds and returns its ID. For the TTL of a single key, use Put.TTL instead.
func (c *Client) Grant(ctx context.Context, ttl int64) (int64, error) {
	return c.GrantID(ctx, ttl, 0)
}

// GrantID is Grant with an ID of the caller's choice; 0: the server chooses. It fails if that lease exists.
func (c *Client) GrantID(ctx context.Context, ttl, id int64) (int64, error) {
	return ask(ctx, c.h, C.orlop_lease_grant(c.h.c, C.int64_t(ttl), C.int64_t(id)), reply.lease)
}

// Renew renews a lease once and returns its TTL, or ErrLost.
func (c *Client) Renew(ctx context.Context, lease int64) (int64, error) {
	return ask(ctx, c.h, C.orlop_lease_keep(c.h.c, C.int64_t(lease)), func(r reply) int64 { return r.number(C.ORLOP_TTL) })
}

// LeaseStatus describes a lease. Times are in seconds.
type LeaseStatus struct {
	TTL, GrantedTTL int64
	Keys            []string // only if requested
}

// TimeToLive describes a lease, or returns ErrLost.
func (c *Client) TimeToLive(ctx context.Context, lease int64, keys bool) (LeaseStatus, error) {
	request := withFlag(C.orlop_lease_ttl(c.h.c, C.int64_t(lease)), C.ORLOP_KEYS, keys)
	status, err := ask(ctx, c.h, request, func(r reply) LeaseStatus {
		status := LeaseStatus{TTL: r.number(C.ORLOP_TTL), GrantedTTL: r.number(C.ORLOP_GRANTED_TTL)}
		for _, pair := range r.pairs() {
			status.Keys = append(status.Keys, string(pair.Key))
		}
		return status
	})
	if err == nil && status.TTL < 0 {
		return LeaseStatus{}, newError(C.ORLOP_NOT_FOUND, "etcdserver: requested lease not found")
	}
	return status, err
}

// Revoke ends a lease.
func (c *Client) Revoke(lease int64) error {
	return c.RevokeContext(context.Background(), lease)
}

// RevokeContext is Revoke with a context.
func (c *Client) RevokeContext(ctx context.Context, lease int64) error {
	_, err := ask(ctx, c.h, C.orlop_lease_revoke(c.h.c, C.int64_t(lease)), reply.revision)
	return err
}

// Session is a lease, renewed until this is closed.
type Session struct {
	stream
	lease int64
	end   *ending
}

// ending is the channel of Session.Done. Its goroutine starts only on demand.
type ending struct {
	once sync.Once
	done chan struct{}
}

func (c *Client) session(ctx context.Context, request *C.struct_orlop_request, read func(reply) int64) (*Session, error) {
	s := &Session{end: &ending{done: make(chan struct{})}}
	var err error
	if s.stream, err = start(ctx, c.h, request, func(r reply) { s.lease = read(r) }); err != nil {
		return nil, err
	}
	return s, nil
}

// Session creates a lease of ttl seconds and renews it. Close revokes it.
func (c *Client) Session(ttl int64) (*Session, error) {
	return c.SessionContext(context.Background(), ttl)
}

// SessionContext is Session with a context, which limits only its start.
func (c *Client) SessionContext(ctx context.Context, ttl int64) (*Session, error) {
	return c.session(ctx, C.orlop_session(c.h.c, C.int64_t(ttl)), reply.lease)
}

// KeepAlive renews an existing lease until Close, which does not revoke it. ctx limits only the first renewal.
func (c *Client) KeepAlive(ctx context.Context, lease int64) (*Session, error) {
	return c.session(ctx, C.orlop_lease_keep(c.h.c, C.int64_t(lease)), reply.lease)
}

// Lease returns the ID of the lease.
func (s *Session) Lease() int64 {
	return s.lease
}

// wait skips renewals until the stream ends or the time is up.
func (s *Session) wait(wait time.Duration) error {
	for deadline := time.Now().Add(wait); ; {
		r, err := s.next(wait)
		if r.r == nil {
			return err
		}
		r.free()
		if wait > 0 {
			wait = time.Duration(timeout(time.Until(deadline))) * time.Millisecond
		}
	}
}

// Lost is true as soon as the lease may have expired. It waits for that, at most so long; a negative time is for ever.
func (s *Session) Lost(wait time.Duration) bool {
	return s.wait(wait) != nil
}

// Err is nil while the lease lives. Then it tells why it ended, such as ErrLost or ErrClosed.
func (s *Session) Err() error {
	return s.wait(0)
}

// Done returns a channel that is closed when Err is no longer nil.
func (s *Session) Done() <-chan struct{} {
	s.end.once.Do(func() {
		go func() {
			s.Lost(-1)
			close(s.end.done)
		}()
	})
	return s.end.done
}
