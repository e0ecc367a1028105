// Txn (docs/etcd/behaviour.md 1.5).
package main

import (
	"fmt"
	"math"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
)

var results = []pb.Compare_CompareResult{pb.Compare_EQUAL, pb.Compare_GREATER, pb.Compare_LESS, pb.Compare_NOT_EQUAL}

// outcome runs a read-only txn and records only which branch was taken.
func (s *side) outcome(label string, c ...*pb.Compare) {
	var r *pb.TxnResponse
	s.quiet(func() {
		r = s.Txn(&pb.TxnRequest{Compare: c, Success: ops(opGet("yes", "")), Failure: ops(opGet("no", ""))})
	})
	if r.Header == nil {
		s.note("compare "+label, "  refused\n")
		return
	}
	s.notef("compare "+label, "%v", r.Succeeded)
}

func init() {
	// One key with version 3, create base+1, mod base+4, lease 7, value "m".
	seed := func(s *side) {
		s.quiet(func() {
			s.Grant(1000, 7)
			s.put("k", "1")
			s.put("k", "2")
			s.put("gap", "")
			s.Put(&pb.PutRequest{Key: kb("k"), Value: kb("m"), Lease: 7})
			s.put("k2", "m")
		})
	}
	type target struct {
		name string
		t    pb.Compare_CompareTarget
		make func(s *side, k string, r pb.Compare_CompareResult, d int64) *pb.Compare
	}
	targets := []target{
		{"version", pb.Compare_VERSION, func(s *side, k string, r pb.Compare_CompareResult, d int64) *pb.Compare {
			return cmpVersion(k, r, 3+d)
		}},
		{"create", pb.Compare_CREATE, func(s *side, k string, r pb.Compare_CompareResult, d int64) *pb.Compare {
			return cmpCreate(k, r, s.base+1+d)
		}},
		{"mod", pb.Compare_MOD, func(s *side, k string, r pb.Compare_CompareResult, d int64) *pb.Compare {
			return cmpMod(k, r, s.base+4+d)
		}},
		{"value", pb.Compare_VALUE, func(s *side, k string, r pb.Compare_CompareResult, d int64) *pb.Compare {
			return cmpValue(k, r, string(rune('m'+d)))
		}},
		{"lease", pb.Compare_LEASE, func(s *side, k string, r pb.Compare_CompareResult, d int64) *pb.Compare { return cmpLease(k, r, 7+d) }},
	}
	for _, t := range targets {
		add("txn-compare-"+t.name, func(s *side) {
			seed(s)
			for _, r := range results {
				for d := int64(-1); d <= 1; d++ {
					s.outcome(fmt.Sprintf("%s %s %+d", t.name, r, d), t.make(s, "k", r, d))
				}
				s.outcome("range "+r.String(), ranged(t.make(s, "k", r, 0), "k3"))
				s.outcome("from key "+r.String(), ranged(t.make(s, "k", r, -1), "\x00"))
				s.outcome("range lower bound "+r.String(), ranged(t.make(s, "a", r, math.MinInt32), "z"))
			}
		})
		add("txn-compare-missing-"+t.name, func(s *side) {
			seed(s)
			for _, r := range results {
				for _, v := range []int64{-1, 0, 1} {
					c := &pb.Compare{Key: kb("missing"), Result: r, Target: t.t}
					switch t.t {
					case pb.Compare_VERSION:
						c.TargetUnion = &pb.Compare_Version{Version: v}
					case pb.Compare_CREATE:
						c.TargetUnion = &pb.Compare_CreateRevision{CreateRevision: v}
					case pb.Compare_MOD:
						c.TargetUnion = &pb.Compare_ModRevision{ModRevision: v}
					case pb.Compare_LEASE:
						c.TargetUnion = &pb.Compare_Lease{Lease: v}
					case pb.Compare_VALUE:
						c.TargetUnion = &pb.Compare_Value{Value: []byte{byte(v + 1)}}
					}
					s.outcome(fmt.Sprintf("missing %s %d", r, v), c)
					c.RangeEnd = kb("missing2")
					s.outcome(fmt.Sprintf("missing range %s %d", r, v), c)
					c.RangeEnd = kb("aa") // before the key
					s.outcome(fmt.Sprintf("empty range %s %d", r, v), c)
				}
				s.outcome("target left out "+r.String(), &pb.Compare{Key: kb("missing"), Result: r, Target: t.t})
				s.outcome("target left out, key there "+r.String(), &pb.Compare{Key: kb("k"), Result: r, Target: t.t})
				// Another member of the union than the target names.
				s.outcome("wrong arm "+r.String(), &pb.Compare{Key: kb("k"), Result: r, Target: t.t, TargetUnion: &pb.Compare_Version{Version: 3}})
				s.outcome("wrong arm value "+r.String(), &pb.Compare{Key: kb("k"), Result: r, Target: t.t, TargetUnion: &pb.Compare_Value{Value: kb("m")}})
			}
		})
	}
	add("txn-compare-unknown-numbers", func(s *side) {
		seed(s)
		for _, n := range []int32{4, 5, -1, 99} {
			s.outcome("result", &pb.Compare{Key: kb("k"), Result: pb.Compare_CompareResult(n), TargetUnion: &pb.Compare_Version{Version: 77}})
			s.outcome("result, missing", &pb.Compare{Key: kb("missing"), Result: pb.Compare_CompareResult(n), Target: pb.Compare_VALUE, TargetUnion: &pb.Compare_Value{Value: kb("m")}})
			for _, r := range results {
				s.outcome("target", &pb.Compare{Key: kb("k"), Result: r, Target: pb.Compare_CompareTarget(n + 1), TargetUnion: &pb.Compare_Version{Version: 77}})
			}
		}
	})
	add("txn-compare-conjunction", func(s *side) {
		seed(s)
		s.outcome("none")
		s.outcome("both true", cmpVersion("k", pb.Compare_EQUAL, 3), cmpValue("k2", pb.Compare_EQUAL, "m"))
		s.outcome("second false", cmpVersion("k", pb.Compare_EQUAL, 3), cmpValue("k2", pb.Compare_EQUAL, "x"))
		s.outcome("first false", cmpVersion("k", pb.Compare_EQUAL, 4), cmpValue("k2", pb.Compare_EQUAL, "m"))
		s.outcome("same key twice", cmpVersion("k", pb.Compare_GREATER, 2), cmpVersion("k", pb.Compare_LESS, 4))
	})
	add("txn-headers", func(s *side) {
		s.Txn(&pb.TxnRequest{})
		s.Txn(&pb.TxnRequest{Compare: cmps(cmpVersion("k", pb.Compare_EQUAL, 1))})
		s.Txn(&pb.TxnRequest{Success: ops(opGet("k", ""), opPut("k", "1"), opGet("k", ""), opDel("none", ""), opDel("k", ""), opGet("k", ""))})
		s.Txn(&pb.TxnRequest{Success: ops(opDel("none", ""), opGet("k", ""))})
		s.Txn(&pb.TxnRequest{Success: ops(opDel("none", ""), opPut("k", "2"), opDel("none", ""))})
		s.Txn(&pb.TxnRequest{Success: ops(opTxn(&pb.TxnRequest{Success: ops(opPut("n", ""), opGet("n", ""))}), opGet("k", ""))})
		s.Txn(&pb.TxnRequest{Success: ops(opTxn(&pb.TxnRequest{Success: ops(opGet("n", ""))}))})
		s.Txn(&pb.TxnRequest{Success: ops(opTxn(&pb.TxnRequest{}))})
		s.Txn(&pb.TxnRequest{Compare: cmps(cmpVersion("k", pb.Compare_EQUAL, 9)), Success: ops(opPut("k", "x")), Failure: ops(opGet("k", ""))})
		s.Txn(&pb.TxnRequest{Compare: cmps(cmpVersion("k", pb.Compare_EQUAL, 9)), Success: ops(opPut("k", "x"))})
		s.all()
	})
	add("txn-ops-see-earlier-ops", func(s *side) {
		s.Txn(&pb.TxnRequest{Success: ops(
			opPut("a", "1"), opPutReq(&pb.PutRequest{Key: kb("b"), Value: kb("2"), PrevKv: true}), opGet("a", "z"), opPut("c", "3"),
			opRange(&pb.RangeRequest{Key: kb("a"), RangeEnd: kb("z"), CountOnly: true}),
			opRange(&pb.RangeRequest{Key: kb("a"), RangeEnd: kb("z"), Limit: 1, SortOrder: pb.RangeRequest_DESCEND}),
			opRange(&pb.RangeRequest{Key: kb("a"), RangeEnd: kb("z"), KeysOnly: true}),
		)})
		s.Txn(&pb.TxnRequest{Success: ops(opDelPrev("a", "c"), opGet("a", "z"), opDelPrev("a", "z"), opGet("a", "z"))})
		s.Txn(&pb.TxnRequest{Success: ops(opPut("x", "1"), opRange(&pb.RangeRequest{Key: kb("x"), Revision: s.base + 1}), opRange(&pb.RangeRequest{Key: kb("x"), Revision: s.base + 2}), opDelPrev("y", ""))})
		s.Txn(&pb.TxnRequest{Success: ops(opPutReq(&pb.PutRequest{Key: kb("x"), Value: kb("2"), PrevKv: true}), opRange(&pb.RangeRequest{Key: kb("x"), MinModRevision: s.base + 4}))})
		s.HashKV(0)
	})
	add("txn-delete-then-put-by-quirk", func(s *side) {
		// A delete with range_end 0x00 escapes the overlap check, so one txn may delete and put a key.
		s.quiet(func() { s.put("k", "old"); s.put("k", "old2"); s.put("m", "x") })
		s.Txn(&pb.TxnRequest{Success: ops(opDelPrev("k", "\x00"), opPut("k", "new"), opGet("k", "\x00"))})
		s.get("k")
		s.Txn(&pb.TxnRequest{Success: ops(opPut("k", "newer"), opDelPrev("k", "\x00"), opGet("k", "\x00"))})
		s.get("k")
		s.Txn(&pb.TxnRequest{Success: ops(opPut("k", "again"), opDelPrev("a", "\x00"), opPut("m", "y"))})
		s.all()
		for d := int64(3); d <= 6; d++ {
			s.Range(&pb.RangeRequest{Key: kb("a"), RangeEnd: []byte{0}, Revision: s.base + d})
			if d != 4 { // etcd takes a key deleted and put again in revision r for dead at r
				s.HashKV(s.base + d)
			}
		}
	})
	// etcd 3.7.5 loses the key here and dies at the next read of it: it takes a key that was deleted and
	// put again in the compact revision for dead. So only the server under test is asked.
	addOnly("txn-delete-then-put-survives-compaction", func(s *side) string {
		s.reset()
		s.put("k", "old")
		r := s.Txn(&pb.TxnRequest{Success: ops(opDel("k", "\x00"), opPut("k", "new"))})
		s.Compact(r.GetHeader().GetRevision(), true)
		for range 2 {
			got := s.get("k")
			if len(got.Kvs) != 1 || string(got.Kvs[0].Value) != "new" || got.Kvs[0].Version != 1 {
				return "the key is not there after a compaction at its revision: " + s.p.message(got)
			}
			s.restart(true)
		}
		return ""
	})
	add("txn-overlap", func(s *side) {
		nest := func(then, els []*pb.RequestOp) *pb.RequestOp {
			return opTxn(&pb.TxnRequest{Success: then, Failure: els})
		}
		s.quiet(func() { s.put("k", "v") })
		for _, o := range [][]*pb.RequestOp{
			ops(opPut("k", "1"), opPut("k", "2")),
			ops(opPut("k", "1"), opPut("k2", "2")),
			ops(opPut("k", "1"), opDel("k", "")),
			ops(opDel("k", ""), opPut("k", "1")),
			ops(opDel("a", "z"), opPut("k", "1")),
			ops(opPut("k", "1"), opDel("a", "k")),
			ops(opPut("k", "1"), opDel("k", "k")),
			ops(opPut("k", "1"), opDel("k", "j")),
			ops(opPut("k", "1"), opDel("k\x00", "z")),
			ops(opDel("a", "z"), opDel("b", "y"), opDel("k", "")),
			ops(opGet("a", "z"), opPut("k", "1"), opGet("k", "")),
			ops(opPut("k", "1"), opDel("a", "\x00")),
			ops(opPut("k", "1"), opDel("\x00", "\x00")),
			ops(opPut("k", "1"), nest(ops(opPut("k", "2")), nil)),
			ops(opPut("k", "1"), nest(nil, ops(opPut("k", "2")))),
			ops(nest(ops(opPut("k", "1")), ops(opPut("k", "2")))),
			ops(nest(ops(opPut("k", "1")), nil), nest(nil, ops(opPut("k", "2")))),
			ops(nest(ops(opPut("k", "1")), nil), nest(ops(opPut("j", "1")), nil)),
			ops(nest(ops(opPut("k", "1")), nil), opDel("k", "")),
			ops(opDel("k", ""), nest(ops(opPut("k", "1")), nil)),
			ops(nest(ops(opDel("k", "")), nil), opPut("k", "1")),
			ops(opPut("k", "1"), nest(ops(opDel("k", "")), nil)),
			ops(nest(ops(opDel("k", "")), nil), nest(ops(opPut("k", "1")), nil)),
			ops(nest(ops(opPut("k", "1")), nil), nest(ops(opDel("k", "")), nil)),
			ops(nest(ops(opDel("k", "")), ops(opPut("k", "1")))),
			ops(nest(ops(opDel("k", ""), opPut("k", "1")), nil)),
			ops(nest(ops(nest(ops(opPut("k", "1")), nil)), nil), opPut("k", "2")),
			ops(nest(ops(nest(ops(opDel("k", "")), nil)), nil), opPut("k", "2")),
			ops(nest(ops(opDel("a", "z")), nil), nest(ops(opDel("a", "z")), nil)),
		} {
			s.Txn(&pb.TxnRequest{Success: o})
			s.Txn(&pb.TxnRequest{Failure: o})
		}
		s.Txn(&pb.TxnRequest{Success: ops(opPut("k", "1")), Failure: ops(opPut("k", "2"))})
		s.Txn(&pb.TxnRequest{Success: ops(opPut("k", "1")), Failure: ops(opDel("k", ""))})
		s.all()
	})
	add("txn-op-limit", func(s *side) {
		many := func(n int) (o []*pb.RequestOp) {
			for i := range n {
				o = append(o, opGet(fmt.Sprint("k", i), ""))
			}
			return
		}
		cmp := func(n int) (c []*pb.Compare) {
			for i := range n {
				c = append(c, cmpVersion(fmt.Sprint("k", i), pb.Compare_EQUAL, 0))
			}
			return
		}
		for _, n := range []int{127, 128, 129} {
			var got []*pb.TxnResponse
			s.quiet(func() {
				got = append(got, s.Txn(&pb.TxnRequest{Success: many(n)}), s.Txn(&pb.TxnRequest{Failure: many(n)}), s.Txn(&pb.TxnRequest{Compare: cmp(n)}))
			})
			for i, r := range got {
				s.notef(fmt.Sprint(n, " operations, form ", i), "%d responses, answered %v", len(r.Responses), r.Header != nil)
			}
		}
		s.Txn(&pb.TxnRequest{Success: many(129)})
		s.Txn(&pb.TxnRequest{Success: append(many(128), &pb.RequestOp{})}) // the limit is checked first
		nested := func(outer, inner int) *pb.TxnRequest {
			return &pb.TxnRequest{Success: append(many(outer-1), opTxn(&pb.TxnRequest{Failure: many(inner), Compare: cmp(1)}))}
		}
		for _, n := range [][2]int{{1, 127}, {1, 128}, {64, 64}, {64, 65}, {127, 1}, {128, 1}, {128, 0}} {
			var r *pb.TxnResponse
			s.quiet(func() { r = s.Txn(nested(n[0], n[1])) })
			s.notef(fmt.Sprint("nested ", n), "answered %v", r.Header != nil)
		}
		s.Txn(nested(128, 1))
		deep := &pb.TxnRequest{Success: ops(opPut("deep", "x"))}
		for range 100 {
			deep = &pb.TxnRequest{Success: ops(opTxn(deep))}
		}
		s.Txn(deep)
		for range 40 {
			deep = &pb.TxnRequest{Success: ops(opTxn(deep))}
		}
		s.Txn(deep)
		s.get("deep")
	})
	addFresh("txn-op-limit-flag", func(s *side) {
		s.Txn(&pb.TxnRequest{Success: ops(opGet("a", ""), opGet("b", ""))})
		s.Txn(&pb.TxnRequest{Success: ops(opGet("a", ""), opGet("b", ""), opGet("c", ""))})
		s.Txn(&pb.TxnRequest{Success: ops(opTxn(&pb.TxnRequest{Success: ops(opGet("a", ""))}))})
		s.Txn(&pb.TxnRequest{Success: ops(opTxn(&pb.TxnRequest{Success: ops(opGet("a", ""), opGet("b", ""))}))})
		s.Txn(&pb.TxnRequest{Success: ops(opTxn(&pb.TxnRequest{}), opGet("b", ""))})
	}, "--max-txn-ops=2")
	add("txn-validation", func(s *side) {
		bad := &pb.RequestOp{}
		for _, t := range []*pb.TxnRequest{
			{Success: ops(bad)}, {Failure: ops(bad)},
			{Success: ops(opPut("a", "1"), bad)},
			{Success: ops(opTxn(&pb.TxnRequest{Failure: ops(bad)}))},
			{Compare: cmps(&pb.Compare{})}, {Compare: cmps(cmpVersion("", pb.Compare_EQUAL, 0)), Success: ops(bad)},
			{Success: ops(opGet("", ""))}, {Success: ops(opPut("", "v"))}, {Failure: ops(opDel("", ""))},
			{Success: ops(opTxn(&pb.TxnRequest{Compare: cmps(&pb.Compare{})}))},
			{Success: ops(opPutReq(&pb.PutRequest{Key: kb("k"), Value: kb("v"), IgnoreValue: true}))},
			{Success: ops(opPutReq(&pb.PutRequest{Key: kb("k"), Lease: 5, IgnoreLease: true}))},
			{Failure: ops(opPutReq(&pb.PutRequest{Key: kb("k"), Lease: 5, IgnoreLease: true}))},
			{Success: ops(opPut("k", "1"), opPut("k", "2")), Failure: ops(bad)},
			{Success: ops(opRange(&pb.RangeRequest{Key: kb("k"), SortOrder: 5}), bad)},
			{Success: ops(opTxn(nil))}, {Success: ops(opRange(nil))}, {Success: ops(opPutReq(nil))},
		} {
			s.Txn(t)
		}
		s.all()
	})
	add("txn-pre-check-aborts", func(s *side) {
		s.quiet(func() { s.put("k", "v"); s.put("k", "w"); s.put("k", "x"); s.Compact(s.base+2, true) })
		for _, o := range []*pb.RequestOp{
			opRange(&pb.RangeRequest{Key: kb("k"), Revision: s.base + 10}),
			opRange(&pb.RangeRequest{Key: kb("k"), Revision: s.base + 4}), // what the txn itself will write
			opRange(&pb.RangeRequest{Key: kb("k"), Revision: s.base + 1}),
			opRange(&pb.RangeRequest{Key: kb("k"), Revision: s.base + 2}),
			opRange(&pb.RangeRequest{Key: kb("k"), Revision: -1}),
			opRange(&pb.RangeRequest{Key: kb("k"), Revision: s.base + 10, CountOnly: true}),
			opPutReq(&pb.PutRequest{Key: kb("j"), Lease: 999}),
			opPutReq(&pb.PutRequest{Key: kb("absent"), IgnoreValue: true}),
			opPutReq(&pb.PutRequest{Key: kb("absent"), IgnoreLease: true}),
			opPutReq(&pb.PutRequest{Key: kb("k"), IgnoreLease: true, IgnoreValue: true, PrevKv: true}),
			opTxn(&pb.TxnRequest{Success: ops(opPutReq(&pb.PutRequest{Key: kb("absent"), IgnoreLease: true}))}),
			opTxn(&pb.TxnRequest{Failure: ops(opPutReq(&pb.PutRequest{Key: kb("absent"), IgnoreLease: true}))}),
			opTxn(&pb.TxnRequest{Success: ops(opRange(&pb.RangeRequest{Key: kb("k"), Revision: s.base + 100}))}),
		} {
			s.Txn(&pb.TxnRequest{Success: ops(opPut("first", "1"), o)})
			s.Txn(&pb.TxnRequest{Failure: ops(opPut("first", "1"), o)})
			s.Txn(&pb.TxnRequest{Success: ops(o)})
			s.get("first")
			s.quiet(func() { s.del("first") })
		}
		s.Txn(&pb.TxnRequest{Success: ops(opPut("made", "1"), opTxn(&pb.TxnRequest{Success: ops(opPutReq(&pb.PutRequest{Key: kb("made2"), IgnoreValue: true}))}))})
		s.Txn(&pb.TxnRequest{Success: ops(opPut("now", "1"), opPutReq(&pb.PutRequest{Key: kb("now"), IgnoreValue: true}))})
		s.all()
	})
	// etcd 3.7.5 panics here: the pre-check sees the key, the delete (hidden from the overlap check by
	// range_end 0x00) removes it, and the put then finds no value to keep. So only the server under test
	// is asked, and it has to survive with a whole or an unchanged store.
	addOnly("txn-ignore-value-after-delete-survives", func(s *side) string {
		s.reset()
		s.put("k", "v")
		r := s.Txn(&pb.TxnRequest{Success: ops(opDel("k", "\x00"), opPutReq(&pb.PutRequest{Key: kb("k"), IgnoreValue: true}), opPut("other", "x"))})
		k, other := s.get("k"), s.get("other")
		if k.Header == nil || other.Header == nil {
			return "the server no longer answers"
		}
		if r.Header == nil && (other.Count != 0 || k.Count != 1 || string(k.Kvs[0].Value) != "v") {
			return "the txn was refused but changed the store: " + s.p.message(k)
		}
		if r.Header != nil && other.Count != 1 {
			return "the txn was answered but did not run whole"
		}
		return ""
	})
	add("txn-nested-compares-see-the-state-before", func(s *side) {
		s.Txn(&pb.TxnRequest{Success: ops(
			opPut("a", "1"),
			opTxn(&pb.TxnRequest{Compare: cmps(cmpVersion("a", pb.Compare_EQUAL, 0)), Success: ops(opPut("was", "absent")), Failure: ops(opPut("was", "present"))}),
			opTxn(&pb.TxnRequest{Compare: cmps(cmpValue("a", pb.Compare_EQUAL, "1")), Success: ops(opGet("a", "")), Failure: ops(opGet("was", ""), opTxn(&pb.TxnRequest{Compare: cmps(cmpCreate("was", pb.Compare_GREATER, 0)), Success: ops(opDel("a", "b"))}))}),
		)})
		s.all()
		s.Txn(&pb.TxnRequest{Compare: cmps(cmpVersion("a", pb.Compare_GREATER, 5)),
			Success: ops(opTxn(&pb.TxnRequest{Success: ops(opPut("never", "1"))})),
			Failure: ops(opTxn(&pb.TxnRequest{Compare: cmps(cmpVersion("a", pb.Compare_GREATER, 0)), Success: ops(opPut("b", "1")), Failure: ops(opPut("b", "2"))}))})
		s.all()
		s.HashKV(0)
	})
	add("txn-read-only", func(s *side) {
		s.quiet(func() { s.put("k", "1"); s.put("k", "2") })
		s.Txn(&pb.TxnRequest{Success: ops(opGet("k", ""), opRange(&pb.RangeRequest{Key: kb("k"), Revision: s.base + 1}))})
		s.Txn(&pb.TxnRequest{Success: ops(opRange(&pb.RangeRequest{Key: kb("k"), Serializable: true}))})
		s.Txn(&pb.TxnRequest{Success: ops(opRange(&pb.RangeRequest{Key: kb("k"), Serializable: true}), opGet("k", ""))})
		s.Txn(&pb.TxnRequest{Success: ops(opGet("k", "")), Failure: ops(opPut("k", "3"))})
		s.Txn(&pb.TxnRequest{Success: ops(opRange(&pb.RangeRequest{Key: kb("k"), Revision: s.base + 9}))})
		s.Txn(&pb.TxnRequest{Compare: cmps(cmpVersion("k", pb.Compare_EQUAL, 2))})
		s.get("k")
	})
	add("txn-put-options", func(s *side) {
		s.quiet(func() { s.Grant(1000, 8); s.Put(&pb.PutRequest{Key: kb("k"), Value: kb("1"), Lease: 8}) })
		s.Txn(&pb.TxnRequest{Success: ops(
			opPutReq(&pb.PutRequest{Key: kb("k"), IgnoreValue: true, PrevKv: true}),
			opPutReq(&pb.PutRequest{Key: kb("j"), Value: kb("2"), Lease: 8, PrevKv: true}),
			opGet("a", "z"))})
		s.TimeToLive(8, true)
		s.Txn(&pb.TxnRequest{Success: ops(opPutReq(&pb.PutRequest{Key: kb("j"), Value: kb("3"), IgnoreLease: true, PrevKv: true}), opDelPrev("k", ""))})
		s.TimeToLive(8, true)
		s.Revoke(8)
		s.all()
	})
	add("txn-apiserver-forms", func(s *side) {
		create := func(k, v string) { // W1
			s.Txn(&pb.TxnRequest{Compare: cmps(&pb.Compare{Key: kb(k), Target: pb.Compare_MOD, TargetUnion: &pb.Compare_ModRevision{}}), Success: ops(opPut(k, v))})
		}
		create("/registry/pods/a/b", "k8s\x00one")
		create("/registry/pods/a/b", "k8s\x00two")
		s.Txn(&pb.TxnRequest{Compare: cmps(&pb.Compare{Key: kb("/registry/pods/a/c"), Target: pb.Compare_MOD}), Success: ops(opPut("/registry/pods/a/c", "v"))})
		update := func(k, v string, rev int64) { // W2
			s.Txn(&pb.TxnRequest{Compare: cmps(cmpMod(k, pb.Compare_EQUAL, rev)), Success: ops(opPut(k, v)), Failure: ops(opGet(k, ""))})
		}
		update("/registry/pods/a/b", "v2", s.base+1)
		update("/registry/pods/a/b", "v3", s.base+1)
		update("/registry/none", "v3", s.base+1)
		update("/registry/none", "v3", 0)
		s.Txn(&pb.TxnRequest{Compare: cmps(cmpMod("/registry/none", pb.Compare_EQUAL, s.base)), Success: ops(opDel("/registry/none", "")), Failure: ops(opGet("/registry/none", ""))})
		s.Txn(&pb.TxnRequest{Compare: cmps(cmpMod("/registry/none", pb.Compare_EQUAL, s.base+4)), Success: ops(opDel("/registry/none", "")), Failure: ops(opGet("/registry/none", ""))})
		s.Txn(&pb.TxnRequest{Compare: cmps(cmpVersion("compact_rev_key", pb.Compare_EQUAL, 0)), Success: ops(opPut("compact_rev_key", "0")), Failure: ops(opGet("compact_rev_key", ""))})
		s.Txn(&pb.TxnRequest{Compare: cmps(cmpVersion("compact_rev_key", pb.Compare_EQUAL, 0)), Success: ops(opPut("compact_rev_key", "0")), Failure: ops(opGet("compact_rev_key", ""))})
		s.all()
	})
}
