// Leases (docs/etcd/behaviour.md 3).
package main

import (
	"context"
	"fmt"
	"math"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"orlop/testlib"
)

// keepAlive sends the ids on one stream, half-closes and records every answer and the end.
func (s *side) keepAlive(ids ...int64) {
	ctx, cancel := context.WithTimeout(context.Background(), callWait)
	defer cancel()
	st, err := pb.NewLeaseClient(s.conn).LeaseKeepAlive(ctx)
	if err != nil {
		s.note("LeaseKeepAlive", errText(err))
		return
	}
	for _, id := range ids {
		req := &pb.LeaseKeepAliveRequest{ID: id}
		st.Send(req)
		r, err := st.Recv()
		if err != nil {
			s.note(s.p.oneLine(req), errText(err))
			return
		}
		s.note(s.p.oneLine(req), s.p.message(r))
	}
	st.CloseSend()
	r, err := st.Recv()
	if err == nil {
		s.note("after half-close", s.p.message(r))
		return
	}
	s.note("after half-close", "  "+err.Error()+"\n")
}

func init() {
	add("lease-grant", func(s *side) {
		s.Grant(100, 5)
		s.Grant(100, 5)
		s.Grant(200, 5)
		s.Grant(100, -5)
		s.Grant(100, math.MaxInt64)
		s.Grant(100, math.MinInt64)
		s.Grant(0, 6)
		s.Grant(-1, 7)
		s.Grant(math.MinInt64, 8)
		s.Grant(1, 9)
		s.Grant(2, 10)
		s.Grant(3, 11)
		s.Grant(9000000000, 12)
		s.Grant(9000000001, 13)
		s.Grant(math.MaxInt64, 14)
		s.Grant(9000000001, 5)
		s.get("none")
	})
	// On a store of its own: a chosen id inside a stored value changes HashKV for the cases that follow.
	addFresh("lease-grant-server-chosen-id", func(s *side) {
		a, b := s.Grant(100, 0), s.Grant(100, 0)
		s.notef("ids", "positive %v %v, different %v", a.ID > 0, b.ID > 0, a.ID != b.ID)
		s.Put(&pb.PutRequest{Key: kb("k"), Lease: a.ID})
		s.get("k")
		s.TimeToLive(a.ID, true)
		s.Revoke(a.ID)
		s.get("k")
	})
	addFresh("lease-minimum-ttl-follows-the-election-timeout", func(s *side) {
		for _, ttl := range []int64{0, 1, 3, 4, 5, 6, 9} {
			s.Grant(ttl, 100+ttl)
		}
	}, "--heartbeat-interval=300", "--election-timeout=3100")
	add("lease-revoke", func(s *side) {
		s.Revoke(1)
		s.Revoke(0)
		s.Revoke(-3)
		s.Grant(1000, 1)
		s.Revoke(1)
		s.Revoke(1)
		s.Grant(1000, 1)
		for _, k := range []string{"b", "a", "c"} {
			s.Put(&pb.PutRequest{Key: kb(k), Value: kb("v"), Lease: 1})
		}
		s.Revoke(1)
		s.all()
		s.Range(&pb.RangeRequest{Key: kb("a"), RangeEnd: kb("z"), Revision: s.base + 3})
		s.HashKV(0)
		s.Put(&pb.PutRequest{Key: kb("b"), Lease: 1})
	})
	add("lease-attachment", func(s *side) {
		s.Grant(1000, 1)
		s.Grant(1000, 2)
		s.Put(&pb.PutRequest{Key: kb("move"), Lease: 1})
		s.Put(&pb.PutRequest{Key: kb("stay"), Lease: 1})
		s.Put(&pb.PutRequest{Key: kb("leave"), Lease: 1})
		s.TimeToLive(1, true)
		s.Put(&pb.PutRequest{Key: kb("move"), Lease: 2})
		s.put("leave", "")
		s.TimeToLive(1, true)
		s.TimeToLive(2, true)
		s.Revoke(1)
		s.all()
		s.Txn(&pb.TxnRequest{Success: ops(opPutReq(&pb.PutRequest{Key: kb("t1"), Lease: 2}), opPutReq(&pb.PutRequest{Key: kb("t2"), Lease: 2}), opDel("move", ""))})
		s.TimeToLive(2, true)
		s.Put(&pb.PutRequest{Key: kb("t1"), Lease: 2})
		s.TimeToLive(2, true)
		s.Revoke(2)
		s.all()
	})
	add("lease-time-to-live", func(s *side) {
		s.TimeToLive(1, false)
		s.TimeToLive(0, true)
		s.TimeToLive(-1, true)
		s.Grant(100, 1)
		s.TimeToLive(1, false)
		s.TimeToLive(1, true)
		s.Put(&pb.PutRequest{Key: kb("k"), Lease: 1})
		s.TimeToLive(1, false)
		s.TimeToLive(1, true)
		s.Grant(9000000000, 2)
		s.TimeToLive(2, true)
		s.Revoke(1)
		s.TimeToLive(1, true)
	})
	add("lease-list-is-ordered-by-remaining-time", func(s *side) {
		s.Leases()
		for i, ttl := range []int64{500, 100, 900, 300} {
			s.Grant(ttl, int64(i+1))
		}
		s.Leases()
		s.Grant(50, 9)
		s.Revoke(2)
		s.Leases()
	})
	add("lease-keep-alive", func(s *side) {
		s.keepAlive()
		s.keepAlive(1)
		s.keepAlive(0, -4)
		s.Grant(100, 1)
		s.Grant(3000, 2)
		s.keepAlive(1, 2, 1, 99, 1)
		s.put("k", "revision moves on")
		s.keepAlive(1)
		s.Revoke(1)
		s.keepAlive(2, 1, 2)
	})
	add("lease-expiry", func(s *side) {
		w := s.watch()
		defer w.close()
		w.create(&pb.WatchCreateRequest{Key: kb("e"), RangeEnd: kb("f"), PrevKv: true})
		w.recv("created", 1)
		s.Grant(4, 1)
		began := time.Now()
		for _, k := range []string{"e3", "e1", "e2"} {
			s.Put(&pb.PutRequest{Key: kb(k), Value: kb("v"), Lease: 1})
		}
		w.recv("puts", 3)
		w.recv("expiry: one response, key order", 1)
		took := time.Since(began)
		s.notef("expired", "not before its time: %v, soon after it: %v", took >= 3900*time.Millisecond, took < 20*time.Second)
		s.TimeToLive(1, true)
		s.keepAlive(1)
		s.all()
		s.Put(&pb.PutRequest{Key: kb("e1"), Lease: 1})
		s.Grant(100, 1)
	})
	add("lease-keep-alive-postpones-expiry", func(s *side) {
		s.Grant(5, 1)
		s.Put(&pb.PutRequest{Key: kb("k"), Lease: 1})
		for range 3 {
			time.Sleep(2 * time.Second)
			s.quiet(func() { s.keepAlive(1) })
		}
		s.get("k")
		s.keepAlive(1)
	})
	// On a store of its own: leases that expire together are revoked in any order, and HashKV tells the histories apart.
	addFresh("lease-expiry-of-many-with-and-without-keys", func(s *side) {
		s.quiet(func() { // the first may end before the last is there
			for i := int64(1); i <= 40; i++ {
				s.Grant(2, i)
				if i%4 == 0 {
					s.Put(&pb.PutRequest{Key: kb(fmt.Sprintf("x%02d", i)), Lease: i})
				}
			}
			testlib.Eventually(func() bool { return len(s.Leases().Leases) == 0 })
		})
		s.Leases()
		s.all() // ten leases held a key each: ten revisions
	})
	addFresh("lease-survives-restart", func(s *side) {
		s.Grant(60, 1) // a longer TTL runs on in orlop, and starts again in etcd
		s.Grant(2000, 2)
		s.Grant(3000, 0)
		s.Put(&pb.PutRequest{Key: kb("a"), Value: kb("1"), Lease: 1})
		s.Put(&pb.PutRequest{Key: kb("b"), Value: kb("2"), Lease: 1})
		s.Revoke(2)
		s.restart(false)
		s.Leases()
		s.TimeToLive(1, true)
		s.restart(true)
		s.TimeToLive(1, true)
		s.TimeToLive(2, true)
		s.Grant(1000, 1)
		s.Revoke(1)
		s.all()
	})
}
