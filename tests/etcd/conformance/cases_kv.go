// KV: Range, RangeStream, Put, DeleteRange, Compact (docs/etcd/behaviour.md 0 and 1, docs/etcd/errors.md 1).
package main

import (
	"context"
	"fmt"
	"io"
	"math"
	"strings"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/protobuf/proto"
)

// seedSort writes keys whose order differs for each sort target, without ties.
func seedSort(s *side) {
	s.quiet(func() {
		l := s.Grant(1000, 77).ID
		for _, w := range []struct{ k, v string }{
			{"s/d", "4"}, {"s/b", "x"}, {"s/a", "x"}, {"s/e", "9"}, {"s/b", "y"}, {"s/b", "bb"}, {"s/c", "x"}, {"s/e", "9"}, {"s/e", "0"},
			{"s/a", "6"}, {"s/d", "x"}, {"s/b", "a"}, {"s/d", "x"}, {"s/a", "x"}, {"s/d", "x"}, {"s/a", "5"}, {"s/d", "1"},
			{"s/c", "zz"}, {"s/a", "55"}, {"s/a", "555"},
		} {
			s.Put(&pb.PutRequest{Key: kb(w.k), Value: kb(w.v)})
		}
		s.Put(&pb.PutRequest{Key: kb("s/f"), Value: kb("8"), Lease: l})
		s.put("t", "outside")
	})
}

func init() {
	for target := pb.RangeRequest_KEY; target <= pb.RangeRequest_VALUE; target++ {
		for order := pb.RangeRequest_NONE; order <= pb.RangeRequest_DESCEND; order++ {
			add(fmt.Sprintf("range-sort-%s-%s", strings.ToLower(target.String()), strings.ToLower(order.String())), func(s *side) {
				seedSort(s)
				for _, limit := range []int64{0, 1, 2, 5, 6, 7} {
					for _, keysOnly := range []bool{false, true} {
						s.Range(&pb.RangeRequest{Key: kb("s/"), RangeEnd: kb("s0"), SortTarget: target, SortOrder: order, Limit: limit, KeysOnly: keysOnly})
					}
				}
				s.Range(&pb.RangeRequest{Key: kb("s/"), RangeEnd: kb("s0"), SortTarget: target, SortOrder: order, Limit: 2, MinModRevision: s.base + 10})
				s.Range(&pb.RangeRequest{Key: kb("s/"), RangeEnd: kb("s0"), SortTarget: target, SortOrder: order, Revision: s.base + 20})
				s.Range(&pb.RangeRequest{Key: kb("s/"), RangeEnd: kb("s0"), SortTarget: target, SortOrder: order, CountOnly: true, Limit: 1})
			})
		}
	}
	// With more than a dozen keys etcd's sort gives no order among equals.
	add("range-sort-of-equals", func(s *side) {
		for _, k := range []string{"e/d", "e/a", "e/c", "e/b", "e/a", "e/e", "e/d", "e/f"} {
			s.put(k, "v")
		}
		for target := pb.RangeRequest_KEY; target <= pb.RangeRequest_VALUE; target++ {
			for order := pb.RangeRequest_NONE; order <= pb.RangeRequest_DESCEND; order++ {
				for _, limit := range []int64{0, 3} {
					s.Range(&pb.RangeRequest{Key: kb("e/"), RangeEnd: kb("e0"), SortTarget: target, SortOrder: order, Limit: limit})
				}
			}
		}
	})
	add("range-sort-invalid-numbers", func(s *side) {
		for _, o := range []int32{3, -1, 100} {
			s.Range(&pb.RangeRequest{Key: kb("a"), SortOrder: pb.RangeRequest_SortOrder(o)})
			s.Range(&pb.RangeRequest{Key: kb("a"), SortTarget: pb.RangeRequest_SortTarget(o + 2)})
			s.Range(&pb.RangeRequest{Key: kb("a"), SortOrder: pb.RangeRequest_SortOrder(o), Revision: math.MaxInt64})
			s.Range(&pb.RangeRequest{SortOrder: pb.RangeRequest_SortOrder(o)})
			s.Txn(&pb.TxnRequest{Success: ops(opRange(&pb.RangeRequest{Key: kb("a"), SortOrder: pb.RangeRequest_SortOrder(o)}))})
			s.Txn(&pb.TxnRequest{Failure: ops(opRange(&pb.RangeRequest{Key: kb("a"), SortTarget: pb.RangeRequest_SortTarget(9)}))})
		}
	})
	add("range-empty-key", func(s *side) {
		s.Range(&pb.RangeRequest{})
		s.Range(&pb.RangeRequest{RangeEnd: kb("z")})
		s.Range(&pb.RangeRequest{RangeEnd: []byte{0}, Serializable: true, CountOnly: true})
	})
	add("range-conventions", func(s *side) {
		s.quiet(func() {
			for _, k := range []string{"\x00", "\x00\x00", "a", "a\x00", "aa", "ab", "b", "\xfe\xff", "\xff", "\xff\xff", "\xff\xff\x01"} {
				s.put(k, "v"+k)
			}
		})
		for _, r := range [][2]string{
			{"a", ""}, {"a", "b"}, {"a", "a\x00"}, {"a", "aa"}, {"a", "a"}, {"b", "a"}, {"\x00", "\x00"}, {"a", "\x00"}, {"\xff", "\x00"},
			{"\xff\xff", "\x00"}, {"zz", "zzz"}, {"\x00", "a"}, {"\x00", "\x00\x00"}, {"\x00", "\xff"}, {"c", "\x00\x00"}, {"a", "\xff\xff\xff"}, {"missing", ""},
		} {
			s.Range(&pb.RangeRequest{Key: kb(r[0]), RangeEnd: kb(r[1])})
			s.Range(&pb.RangeRequest{Key: kb(r[0]), RangeEnd: kb(r[1]), CountOnly: true})
			s.Range(&pb.RangeRequest{Key: kb(r[0]), RangeEnd: kb(r[1]), Limit: 2})
		}
	})
	add("range-limit-more-count", func(s *side) {
		s.quiet(func() {
			for i := range 20 {
				s.put(fmt.Sprintf("p/%02d", i), "v")
			}
		})
		for _, l := range []int64{-5, -1, 0, 1, 19, 20, 21, math.MaxInt64} {
			s.Range(&pb.RangeRequest{Key: kb("p/"), RangeEnd: kb("p0"), Limit: l})
		}
		// Pages as kube-apiserver reads them: the count is "this page and everything after it".
		key, rev := kb("p/"), int64(0)
		for range 5 {
			r := s.Range(&pb.RangeRequest{Key: key, RangeEnd: kb("p0"), Limit: 7, Revision: rev})
			if len(r.Kvs) == 0 {
				break
			}
			rev = r.Header.Revision
			key = append(append([]byte{}, r.Kvs[len(r.Kvs)-1].Key...), 0)
			s.quiet(func() { s.put("p/05x", "later"); s.del("p/19") })
		}
	})
	add("range-keys-only", func(s *side) {
		s.quiet(func() {
			s.Grant(1000, 5)
			s.Put(&pb.PutRequest{Key: kb("k1"), Value: kb("v1"), Lease: 5})
			s.Put(&pb.PutRequest{Key: kb("k2"), Value: kb("v2")})
			s.Put(&pb.PutRequest{Key: kb("k1"), Value: kb("v3"), Lease: 5})
		})
		for _, t := range []pb.RangeRequest_SortTarget{0, 1, 2, 3, 4} {
			s.Range(&pb.RangeRequest{Key: kb("k"), RangeEnd: kb("l"), KeysOnly: true, SortTarget: t})
			s.Range(&pb.RangeRequest{Key: kb("k1"), KeysOnly: true, SortTarget: t, SortOrder: pb.RangeRequest_DESCEND})
		}
		s.Range(&pb.RangeRequest{Key: kb("k"), RangeEnd: kb("l"), KeysOnly: true, Revision: s.base + 1})
		s.Range(&pb.RangeRequest{Key: kb("k"), RangeEnd: kb("l"), KeysOnly: true, MaxModRevision: s.base + 2})
		s.Range(&pb.RangeRequest{Key: kb("k"), RangeEnd: kb("l"), KeysOnly: true, CountOnly: true})
		s.Txn(&pb.TxnRequest{Success: ops(opRange(&pb.RangeRequest{Key: kb("k"), RangeEnd: kb("l"), KeysOnly: true}), opPut("x", ""))})
	})
	add("range-count-only-ignores-options", func(s *side) {
		seedSort(s)
		s.Range(&pb.RangeRequest{Key: kb("s/"), RangeEnd: kb("s0"), CountOnly: true, Limit: 2, KeysOnly: true, MinModRevision: s.base + 15, MaxCreateRevision: s.base + 1, SortOrder: pb.RangeRequest_DESCEND, SortTarget: pb.RangeRequest_MOD})
		s.Range(&pb.RangeRequest{Key: kb("s/"), RangeEnd: kb("s0"), CountOnly: true, Revision: s.base + 3})
		s.Range(&pb.RangeRequest{Key: kb("s/a"), CountOnly: true})
		s.Range(&pb.RangeRequest{Key: kb("s/zz"), CountOnly: true})
		s.Range(&pb.RangeRequest{Key: kb("s/"), RangeEnd: kb("s0"), CountOnly: true, Revision: s.base + 1000})
		s.Range(&pb.RangeRequest{Key: kb("s/"), RangeEnd: kb("s0"), CountOnly: true, Serializable: true})
	})
	add("range-revision-filters", func(s *side) {
		seedSort(s)
		for _, d := range []int64{1, 5, 10, 15, 20, 25} {
			b := s.base + d
			for _, r := range []*pb.RangeRequest{
				{MinModRevision: b}, {MaxModRevision: b}, {MinCreateRevision: b}, {MaxCreateRevision: b},
				{MinModRevision: b, MaxModRevision: b + 4}, {MinModRevision: b, MaxCreateRevision: b, Limit: 1},
				{MinCreateRevision: s.base + 2, MaxModRevision: b, Limit: 2}, {MinModRevision: b + 4, MaxModRevision: b},
			} {
				r.Key, r.RangeEnd = kb("s/"), kb("s0")
				s.Range(r)
			}
		}
		s.Range(&pb.RangeRequest{Key: kb("s/"), RangeEnd: kb("s0"), MaxModRevision: -1})
		s.Range(&pb.RangeRequest{Key: kb("s/"), RangeEnd: kb("s0"), MinModRevision: -1, Limit: 2})
		s.Range(&pb.RangeRequest{Key: kb("s/a"), MaxModRevision: s.base + 1})
	})
	add("range-revisions", func(s *side) {
		s.quiet(func() { s.put("k", "1"); s.put("k", "2"); s.del("k"); s.put("k", "4"); s.put("other", "5") })
		for d := int64(-1); d <= 7; d++ {
			s.Range(&pb.RangeRequest{Key: kb("k"), Revision: s.base + d})
			s.Range(&pb.RangeRequest{Key: kb("k"), RangeEnd: kb("z"), Revision: s.base + d, Serializable: true})
		}
		s.Range(&pb.RangeRequest{Key: kb("k"), Revision: -1})
		s.Range(&pb.RangeRequest{Key: kb("k"), Revision: math.MinInt64})
		s.Range(&pb.RangeRequest{Key: kb("k"), Revision: math.MaxInt64})
		s.Range(&pb.RangeRequest{Key: kb("k"), Revision: math.MaxInt64, Serializable: true, Limit: 1})
	})
	add("range-serializable", func(s *side) {
		s.quiet(func() { s.put("k", "1") })
		s.Range(&pb.RangeRequest{Key: kb("k"), Serializable: true})
		s.Range(&pb.RangeRequest{Key: kb("none"), Serializable: true})
	})
	addFresh("range-fresh-store", func(s *side) {
		s.get("k")
		s.all()
		s.Range(&pb.RangeRequest{Key: kb("k"), Revision: 1})
		s.Range(&pb.RangeRequest{Key: kb("k"), Revision: 2})
		s.del("k")
		s.Txn(&pb.TxnRequest{Success: ops(opGet("k", ""), opDel("k", ""))})
		s.Grant(100, 1)
		s.Revoke(1)
		s.put("k", "v")
		s.get("k")
	})
	addStream()
	addPut()
	addDelete()
	addCompact()
}

// rangeStream records the shape of the chunks and the merged answer.
func (s *side) rangeStream(r *pb.RangeRequest) { s.rangeStreamWith(r, nil) }

// rangeStreamWith calls pause after the first chunk; the server can go on only as far as the windows let it.
func (s *side) rangeStreamWith(r *pb.RangeRequest, pause func()) (ended error) {
	ctx, cancel := context.WithTimeout(context.Background(), callWait)
	defer cancel()
	label := "RangeStream " + s.p.oneLine(r)
	st, err := pb.NewKVClient(s.conn).RangeStream(ctx, r)
	if err != nil {
		s.note(label, errText(err))
		return err
	}
	merged := &pb.RangeResponse{}
	var shape, ends strings.Builder
	for {
		m, err := st.Recv()
		if err == io.EOF {
			break
		}
		if err != nil {
			s.note(label, shape.String()+errText(err))
			return err
		}
		c := m.RangeResponse
		fmt.Fprintf(&shape, "  chunk of %d, header %v, more %v, count %v\n", len(c.GetKvs()), c.GetHeader() != nil, c.GetMore(), c.GetCount())
		if c.GetHeader() != nil || c.GetMore() || c.GetCount() != 0 {
			fmt.Fprintf(&ends, "  after %d keys, header %v, more %v, count %v\n", len(merged.Kvs)+len(c.GetKvs()), c.GetHeader() != nil, c.GetMore(), c.GetCount())
		}
		if c != nil {
			proto.Merge(merged, c)
		}
		if pause != nil {
			pause()
			pause = nil
		}
	}
	if proto.Size(merged) >= 900_000 { // orlop ends a chunk at this size, and etcd does not
		shape.Reset()
		shape.WriteString(ends.String())
	}
	if len(merged.Kvs) > 60 { // long lists: keys and a sum are enough to see a difference
		var all strings.Builder
		for _, kv := range merged.Kvs {
			b, _ := proto.MarshalOptions{Deterministic: true}.Marshal(kv)
			all.Write(b)
		}
		fmt.Fprintf(&shape, "  %d keys, sum %08x, first %q, last %q\n", len(merged.Kvs), sum([]byte(all.String())), merged.Kvs[0].Key, merged.Kvs[len(merged.Kvs)-1].Key)
		merged.Kvs = nil
	}
	s.note(label, shape.String()+s.p.message(merged))
	return nil
}

func addStream() {
	add("range-stream-refusals", func(s *side) {
		s.rangeStream(&pb.RangeRequest{})
		s.rangeStream(&pb.RangeRequest{SortOrder: 7})
		s.rangeStream(&pb.RangeRequest{Key: kb("a"), SortOrder: 7})
		s.rangeStream(&pb.RangeRequest{Key: kb("a"), SortTarget: 7, MinModRevision: 1})
		for o := pb.RangeRequest_NONE; o <= pb.RangeRequest_DESCEND; o++ {
			for t := pb.RangeRequest_KEY; t <= pb.RangeRequest_VALUE; t++ {
				s.rangeStream(&pb.RangeRequest{Key: kb("a"), SortOrder: o, SortTarget: t})
			}
		}
		s.rangeStream(&pb.RangeRequest{Key: kb("a"), SortOrder: pb.RangeRequest_DESCEND, MinModRevision: 1})
		s.rangeStream(&pb.RangeRequest{Key: kb("a"), MinModRevision: 1})
		s.rangeStream(&pb.RangeRequest{Key: kb("a"), MaxModRevision: 1})
		s.rangeStream(&pb.RangeRequest{Key: kb("a"), MinCreateRevision: 1})
		s.rangeStream(&pb.RangeRequest{Key: kb("a"), MaxCreateRevision: 1})
		s.rangeStream(&pb.RangeRequest{Key: kb("a"), MaxCreateRevision: -1})
		s.rangeStream(&pb.RangeRequest{Key: kb("a"), Revision: s.base + 10})
		s.rangeStream(&pb.RangeRequest{Key: kb("a"), Revision: -3})
		s.rangeStream(&pb.RangeRequest{Key: kb("a"), MinModRevision: 1, CountOnly: true})
		s.rangeStream(&pb.RangeRequest{Key: kb("a"), MinModRevision: 1, Revision: s.base + 10})
	})
	add("range-stream-chunks", func(s *side) {
		s.quiet(func() {
			for i := range 200 {
				s.put(fmt.Sprintf("c/%03d", i), fmt.Sprintf("value %d", i))
			}
			s.put("c/000", "newer")
			s.del("c/001")
		})
		for _, l := range []int64{0, 1, 9, 10, 11, 29, 30, 31, 150, 199, 200, 1000, -1} {
			s.rangeStream(&pb.RangeRequest{Key: kb("c/"), RangeEnd: kb("c0"), Limit: l})
		}
		s.rangeStream(&pb.RangeRequest{Key: kb("c/"), RangeEnd: kb("c0"), Revision: s.base + 50})
		s.rangeStream(&pb.RangeRequest{Key: kb("c/"), RangeEnd: kb("c0"), KeysOnly: true})
		s.rangeStream(&pb.RangeRequest{Key: kb("c/"), RangeEnd: kb("c0"), CountOnly: true})
		s.rangeStream(&pb.RangeRequest{Key: kb("c/"), RangeEnd: kb("c0"), CountOnly: true, Limit: 3, KeysOnly: true})
		s.rangeStream(&pb.RangeRequest{Key: kb("c/"), RangeEnd: kb("c0"), Serializable: true, Limit: 15})
		s.rangeStream(&pb.RangeRequest{Key: kb("c/005")})
		s.rangeStream(&pb.RangeRequest{Key: kb("c/5x"), RangeEnd: kb("c/5x")})
		s.rangeStream(&pb.RangeRequest{Key: kb("zz"), RangeEnd: []byte{0}})
		s.rangeStream(&pb.RangeRequest{Key: []byte{0}, RangeEnd: []byte{0}})
		s.rangeStream(&pb.RangeRequest{Key: kb("none"), CountOnly: true})
	})
	add("range-stream-big-values", func(s *side) {
		s.quiet(func() {
			for i := range 24 {
				s.put(fmt.Sprintf("big/%02d", i), strings.Repeat(string(rune('a'+i)), 400_000))
			}
			for i := range 40 {
				s.put(fmt.Sprintf("big/x%02d", i), strings.Repeat("y", 60_000))
			}
		})
		s.rangeStream(&pb.RangeRequest{Key: kb("big/"), RangeEnd: kb("big0")})
		s.rangeStream(&pb.RangeRequest{Key: kb("big/"), RangeEnd: kb("big0"), Limit: 23})
		s.rangeStream(&pb.RangeRequest{Key: kb("big/"), RangeEnd: kb("big0"), KeysOnly: true})
	})
	add("range-stream-is-pinned", func(s *side) {
		s.quiet(func() {
			for i := range 60 {
				s.put(fmt.Sprintf("pin/%02d", i), strings.Repeat(string(rune('a'+i%26)), 400_000))
			}
		})
		for _, rev := range []int64{0, s.base + 50} {
			s.rangeStreamWith(&pb.RangeRequest{Key: kb("pin/"), RangeEnd: kb("pin0"), Revision: rev}, func() {
				s.quiet(func() { s.put("pin/59", "newer"); s.del("pin/58"); s.put("pin/595", "more"); s.put("pin/58", "back") })
			})
		}
		s.rangeStream(&pb.RangeRequest{Key: kb("pin/"), RangeEnd: kb("pin0"), KeysOnly: true})
	})
	add("range-stream-and-compaction", func(s *side) {
		s.quiet(func() {
			for i := range 80 {
				s.put(fmt.Sprintf("pin/%02d", i), strings.Repeat("x", 700_000))
			}
		})
		var err error
		s.quiet(func() {
			err = s.rangeStreamWith(&pb.RangeRequest{Key: kb("pin/"), RangeEnd: kb("pin0")}, func() {
				s.del("pin/79")
				s.Compact(s.rev(), true)
			})
		})
		// A server may keep the old state for the stream or end it.
		if err != nil {
			if !contains(errText(err), `OutOfRange "etcdserver: mvcc: required revision has been compacted"`) {
				s.note("the stream ended with", errText(err))
			}
		}
		s.Range(&pb.RangeRequest{Key: kb("pin/"), RangeEnd: kb("pin0"), CountOnly: true})
	})
	add("range-stream-compacted", func(s *side) {
		s.quiet(func() { s.put("k", "1"); s.put("k", "2"); s.put("k", "3"); s.Compact(s.base+2, true) })
		s.rangeStream(&pb.RangeRequest{Key: kb("k"), Revision: s.base + 1})
		s.rangeStream(&pb.RangeRequest{Key: kb("k"), Revision: s.base + 2})
		s.rangeStream(&pb.RangeRequest{Key: kb("k"), Revision: s.base + 1, CountOnly: true})
	})
}

func addPut() {
	add("put-basic", func(s *side) {
		s.put("k", "v1")
		s.get("k")
		s.put("k", "v1")
		s.put("k", "")
		s.Put(&pb.PutRequest{Key: kb("k")})
		s.put("\x00", "\x00\xff")
		s.del("k")
		s.put("k", "again")
		s.get("k")
		s.all()
	})
	add("put-prev-kv", func(s *side) {
		s.Put(&pb.PutRequest{Key: kb("k"), Value: kb("1"), PrevKv: true})
		s.Put(&pb.PutRequest{Key: kb("k"), Value: kb("2"), PrevKv: true})
		s.Grant(1000, 9)
		s.Put(&pb.PutRequest{Key: kb("k"), Value: kb("3"), PrevKv: true, Lease: 9})
		s.Put(&pb.PutRequest{Key: kb("k"), PrevKv: true})
		s.del("k")
		s.Put(&pb.PutRequest{Key: kb("k"), Value: kb("4"), PrevKv: true})
	})
	add("put-validation", func(s *side) {
		s.Put(&pb.PutRequest{})
		s.Put(&pb.PutRequest{Value: kb("v")})
		s.Put(&pb.PutRequest{IgnoreValue: true, Value: kb("v")})
		s.Put(&pb.PutRequest{Key: kb("k"), IgnoreValue: true, Value: kb("v")})
		s.Put(&pb.PutRequest{Key: kb("k"), IgnoreLease: true, Lease: 1})
		s.Put(&pb.PutRequest{Key: kb("k"), IgnoreLease: true, Lease: -1})
		s.Put(&pb.PutRequest{Key: kb("k"), IgnoreLease: true, Lease: 1, IgnoreValue: true, Value: kb("v")})
		s.Put(&pb.PutRequest{Key: kb("k"), IgnoreValue: true})
		s.Put(&pb.PutRequest{Key: kb("k"), IgnoreLease: true})
		s.Put(&pb.PutRequest{Key: kb("k"), IgnoreLease: true, Value: kb("v"), PrevKv: true})
		s.Put(&pb.PutRequest{Key: kb("k"), IgnoreLease: true, IgnoreValue: true})
		s.Put(&pb.PutRequest{Key: kb("k"), Value: kb("v"), Lease: 424242})
		s.Put(&pb.PutRequest{Key: kb("k"), Lease: -7})
		s.Put(&pb.PutRequest{Key: kb("k"), Lease: 424242, IgnoreValue: true})
		s.all()
	})
	add("put-ignore-value", func(s *side) {
		s.put("k", "keep")
		s.Grant(1000, 3)
		s.Put(&pb.PutRequest{Key: kb("k"), IgnoreValue: true, PrevKv: true})
		s.get("k")
		s.Put(&pb.PutRequest{Key: kb("k"), IgnoreValue: true, Lease: 3})
		s.get("k")
		s.Put(&pb.PutRequest{Key: kb("k"), IgnoreValue: true})
		s.get("k")
		s.Put(&pb.PutRequest{Key: kb("k"), IgnoreValue: true, Lease: 99})
		s.del("k")
		s.Put(&pb.PutRequest{Key: kb("k"), IgnoreValue: true})
	})
	add("put-ignore-lease", func(s *side) {
		s.Grant(1000, 3)
		s.Put(&pb.PutRequest{Key: kb("k"), Value: kb("1"), Lease: 3})
		s.Put(&pb.PutRequest{Key: kb("k"), Value: kb("2"), IgnoreLease: true, PrevKv: true})
		s.get("k")
		s.TimeToLive(3, true)
		s.Put(&pb.PutRequest{Key: kb("k"), IgnoreLease: true, IgnoreValue: true})
		s.get("k")
		s.put("k", "3")
		s.Put(&pb.PutRequest{Key: kb("k"), Value: kb("4"), IgnoreLease: true})
		s.get("k")
		s.TimeToLive(3, true)
	})
	add("put-size-limit", func(s *side) {
		const limit = 1572864
		for _, d := range []int{-60, -40, -28, -27, -26, -25, -20, 0, 1, 1000} {
			s.Put(&pb.PutRequest{Key: kb("big"), Value: kb(strings.Repeat("x", limit+d))})
		}
		s.Range(&pb.RangeRequest{Key: kb("big"), KeysOnly: true})
		s.Txn(&pb.TxnRequest{Success: ops(opPut("big", strings.Repeat("y", limit-100)))})
		s.Txn(&pb.TxnRequest{Success: ops(opPut("big", strings.Repeat("y", limit-20)))})
		s.Txn(&pb.TxnRequest{Compare: cmps(cmpValue("big", pb.Compare_EQUAL, strings.Repeat("z", limit)))})
		s.Txn(&pb.TxnRequest{Compare: cmps(cmpValue("big", pb.Compare_EQUAL, strings.Repeat("z", limit))), Failure: ops(opGet("a", ""))})
		s.Delete(&pb.DeleteRangeRequest{Key: kb(strings.Repeat("k", limit))})
		s.Range(&pb.RangeRequest{Key: kb(strings.Repeat("k", limit))})
		s.Range(&pb.RangeRequest{Key: kb(strings.Repeat("k", limit+524288-10))})
		s.Range(&pb.RangeRequest{Key: kb(strings.Repeat("k", limit+524288))})
		s.Put(&pb.PutRequest{Key: kb("big"), Value: kb(strings.Repeat("x", 2*limit))})
	})
	add("put-long-keys", func(s *side) {
		long := strings.Repeat("k", 200_000)
		s.put(long, "v")
		s.put(long+"a", "w")
		s.Range(&pb.RangeRequest{Key: kb(long), RangeEnd: kb(long + "z"), CountOnly: true})
		s.Range(&pb.RangeRequest{Key: kb(long), RangeEnd: kb(long + "z")})
		s.Delete(&pb.DeleteRangeRequest{Key: kb(long), RangeEnd: []byte{0}, PrevKv: true})
		s.HashKV(0)
	})
	addFresh("put-max-request-bytes-flag", func(s *side) {
		for _, n := range []int{3900, 4069, 4070, 4071, 4096, 5000, 520_000, 528_000, 530_000} {
			s.Put(&pb.PutRequest{Key: kb("big"), Value: kb(strings.Repeat("x", n))})
		}
	}, "--max-request-bytes=4096")
}

func addDelete() {
	add("delete-basic", func(s *side) {
		s.quiet(func() {
			for _, k := range []string{"a", "b", "c", "d", "e", "f", "\xff"} {
				s.put(k, "v"+k)
			}
		})
		s.Delete(&pb.DeleteRangeRequest{})
		s.Delete(&pb.DeleteRangeRequest{RangeEnd: []byte{0}})
		s.del("none")
		s.Delete(&pb.DeleteRangeRequest{Key: kb("c"), RangeEnd: kb("a"), PrevKv: true})
		s.Delete(&pb.DeleteRangeRequest{Key: kb("c"), RangeEnd: kb("c"), PrevKv: true})
		s.del("a")
		s.del("a")
		s.Delete(&pb.DeleteRangeRequest{Key: kb("a"), PrevKv: true})
		s.Delete(&pb.DeleteRangeRequest{Key: kb("b"), PrevKv: true})
		s.Delete(&pb.DeleteRangeRequest{Key: kb("c"), RangeEnd: kb("e"), PrevKv: true})
		s.Delete(&pb.DeleteRangeRequest{Key: kb("e"), RangeEnd: []byte{0}})
		s.all()
		s.get("none")
	})
	add("delete-detaches-lease", func(s *side) {
		s.Grant(1000, 4)
		s.Put(&pb.PutRequest{Key: kb("a"), Lease: 4})
		s.Put(&pb.PutRequest{Key: kb("b"), Lease: 4})
		s.Delete(&pb.DeleteRangeRequest{Key: kb("a"), PrevKv: true})
		s.TimeToLive(4, true)
		s.put("a", "without")
		s.Revoke(4)
		s.all()
	})
	add("delete-many-keys", func(s *side) {
		s.quiet(func() {
			for i := 0; i < 300; i += 100 {
				var o []*pb.RequestOp
				for j := range 100 {
					o = append(o, opPut(fmt.Sprintf("m/%03d", i+j), fmt.Sprint(i+j)))
				}
				s.Txn(&pb.TxnRequest{Success: o})
			}
		})
		s.Delete(&pb.DeleteRangeRequest{Key: kb("m/"), RangeEnd: kb("m0"), PrevKv: true})
		s.Range(&pb.RangeRequest{Key: kb("m/"), RangeEnd: kb("m0"), Revision: s.base + 2, KeysOnly: true})
		s.HashKV(0)
	})
}

func addCompact() {
	addFresh("compact-first", func(s *side) {
		s.HashKV(0)
		s.Compact(2, false)
		s.Compact(-1, false)
		s.Compact(math.MinInt64, false)
		s.Compact(0, false)
		s.Compact(0, false)
		s.Compact(-1, true)
		s.HashKV(0)
		s.put("k", "1")
		s.put("k", "2")
		s.Compact(1, true)
		s.Compact(1, true)
		s.Compact(0, true)
		s.Compact(4, true)
		s.Compact(3, true)
		s.HashKV(0)
		s.get("k")
	})
	add("compact-reads", func(s *side) {
		s.quiet(func() {
			s.put("a", "1")
			s.put("b", "2")
			s.put("a", "3")
			s.del("b")
			s.put("c", "5")
			s.put("a", "6")
		})
		s.Compact(s.base+4, false)
		for d := int64(0); d <= 7; d++ {
			s.Range(&pb.RangeRequest{Key: kb("a"), RangeEnd: kb("z"), Revision: s.base + d})
			s.Txn(&pb.TxnRequest{Success: ops(opRange(&pb.RangeRequest{Key: kb("a"), Revision: s.base + d}), opPut("t", ""))})
		}
		s.Compact(s.base+4, true)
		s.Compact(s.base+3, true)
		s.Compact(s.base+5, true)
		s.Range(&pb.RangeRequest{Key: kb("a"), RangeEnd: kb("z"), Revision: s.base + 4})
		s.Range(&pb.RangeRequest{Key: kb("a"), RangeEnd: kb("z"), Revision: s.base + 5})
		s.Range(&pb.RangeRequest{Key: kb("a"), RangeEnd: kb("z"), Revision: s.base + 5, CountOnly: true})
		s.Compact(s.base+1000, false)
		s.Compact(math.MaxInt64, true)
		s.HashKV(0)
	})
	add("compact-at-current-with-tombstones", func(s *side) {
		s.quiet(func() { s.put("a", "1"); s.put("b", "1"); s.del("a"); s.Delete(&pb.DeleteRangeRequest{Key: kb("b")}) })
		s.Compact(s.base+4, true)
		s.HashKV(0)
		s.Range(&pb.RangeRequest{Key: kb("a"), RangeEnd: kb("z"), Revision: s.base + 4})
		s.put("a", "2")
		s.get("a")
		s.Compact(s.base+5, true)
		s.HashKV(0)
	})
	addFresh("compact-in-batches", func(s *side) {
		s.quiet(func() {
			for i := range 60 {
				s.put(fmt.Sprintf("k%d", i%7), fmt.Sprint(i))
			}
		})
		s.Compact(55, true)
		s.HashKV(0)
		s.HashKV(55)
		s.HashKV(57)
		s.Range(&pb.RangeRequest{Key: kb("k"), RangeEnd: kb("l"), Revision: 55})
	}, "--compaction-batch-limit=10", "--compaction-sleep-interval=1ms")
}
