// Random sequences, part 1: what is done.
//
// The generator knows the current revision and the compact revision from etcd's answers, so it can aim
// at the edges: one below, at, and above each of them. Its choices depend on the seed and on etcd's
// answers alone, so a seed gives the same sequence again. Leases live far longer than a run: their
// expiry is a matter of timing, which the scripted cases look at.
package main

import (
	"fmt"
	"math/rand/v2"
	"sort"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/protobuf/proto"
)

type opKind int

const (
	opUnary   opKind = iota // one call, see method
	opStream                // RangeStream
	opWatch                 // create a watcher, wait for its created response
	opCancel                // cancel a watcher
	opSettle                // wait until every watcher is caught up, compare their events
	opKeep                  // keep-alive of one lease
	opRestart               // stop both servers, hard or softly, and start them again
)

// op is one step; it holds everything, so that a list of ops can be replayed without the generator.
type op struct {
	kind   opKind
	method string
	req    proto.Message
	id     int64 // watcher or lease
	stream int   // which of the watch streams
	hard   bool
	reads  bool // changes nothing: may run beside its neighbours
}

func (o op) String() string {
	p := newPrinter()
	switch o.kind {
	case opUnary:
		return p.oneLine(o.req)
	case opStream:
		return "RangeStream of " + p.oneLine(o.req)
	case opWatch:
		return fmt.Sprintf("watch on stream %d: %s", o.stream, p.oneLine(o.req))
	case opCancel:
		return fmt.Sprintf("cancel watcher %d", o.id)
	case opSettle:
		return "events of all watchers"
	case opKeep:
		return fmt.Sprintf("keep lease %d alive", o.id)
	}
	return fmt.Sprintf("restart, kill -9: %v", o.hard)
}

const (
	randomStreams  = 2
	watchersMax    = 14
	randomMaxBytes = 20000 // --max-request-bytes of these runs; fragments then begin at 544288 bytes
)

type generator struct {
	r          *rand.Rand
	keys       []string
	rev        int64 // newest revision seen
	compacted  int64
	leases     map[int64]bool
	leaseMax   int64
	watchers   map[int64]int // id -> stream
	watchID    int64
	farStart   int64 // highest start revision of a watcher
	sinceStart int   // operations since the last restart
	sinceSet   int   // and since the last pause
	bigValues  bool
	noRestart  bool // a cluster is not restarted: that is for the tests of faults
	// The cache of compaction hashes is in memory. What it holds after kill -9 depends on how much of the log
	// is replayed, so revisions compacted before a restart, and the first one after it, are not asked by number.
	unhashed   bool
	compacted0 int64
	hidden     bool // the txn being made may delete with range_end 0x00, which the overlap check does not
	// see; then it has no ignore_value or ignore_lease, on which etcd 3.7.5 would panic
}

func newGenerator(seed uint64) *generator {
	g := &generator{r: rand.New(rand.NewPCG(seed, 0x0e7cd)), rev: 1, compacted: -1, compacted0: -1 << 62, leases: map[int64]bool{}, watchers: map[int64]int{}}
	// Few keys make long histories, many make wide ranges; prefixes and odd bytes make edges.
	n := []int{4, 12, 40, 150, 1500}[g.r.IntN(5)]
	for i := range n {
		switch g.r.IntN(6) {
		case 0:
			g.keys = append(g.keys, string([]byte{byte(g.r.IntN(256)), byte(g.r.IntN(3))}))
		case 1:
			g.keys = append(g.keys, fmt.Sprintf("k\x00%d", i))
		default:
			g.keys = append(g.keys, fmt.Sprintf("k/%04d", i))
		}
	}
	g.keys = append(g.keys, "k", "\xff\xff", "\x00")
	g.leaseMax = 12
	g.bigValues = g.r.IntN(3) == 0
	return g
}

func (g *generator) one(n int) bool { return g.r.IntN(n) == 0 } // true once in n

func (g *generator) key() []byte { return []byte(g.keys[g.r.IntN(len(g.keys))]) }

func (g *generator) end(key []byte) []byte {
	switch g.r.IntN(10) {
	case 0, 1, 2:
		return nil
	case 3:
		return []byte{0}
	case 4:
		return append(append([]byte{}, key...), 0)
	case 5:
		return []byte("l")
	default:
		return g.key()
	}
}

func (g *generator) value() []byte {
	n := g.r.IntN(60)
	if g.one(12) {
		n = g.r.IntN(900)
	}
	if g.bigValues && g.one(6) {
		n = g.r.IntN(9000)
	}
	if g.one(400) {
		n = randomMaxBytes - 200 + g.r.IntN(400)
	}
	v := make([]byte, n)
	for i := range v {
		v[i] = byte('a' + g.r.IntN(26))
	}
	return v
}

// revision picks one around the interesting places.
func (g *generator) revision() int64 {
	low := max(g.compacted, 1)
	switch g.r.IntN(12) {
	case 0:
		return g.rev + int64(g.r.IntN(4))
	case 1:
		return g.compacted + int64(g.r.IntN(4)) - 2
	case 2:
		return g.rev - int64(g.r.IntN(3))
	case 3:
		return int64(g.r.IntN(3)) - 1
	}
	return low + g.r.Int64N(max(g.rev-low, 0)+1)
}

// stored picks a revision that can be read, for txns that should not be refused every time.
func (g *generator) stored() int64 {
	low := max(g.compacted, 1)
	return low + g.r.Int64N(max(g.rev-low, 0)+1)
}

func (g *generator) lease() int64 {
	if len(g.leases) == 0 || g.one(20) {
		return 1 + g.r.Int64N(g.leaseMax)
	}
	for {
		if id := 1 + g.r.Int64N(g.leaseMax); g.leases[id] {
			return id
		}
	}
}

func (g *generator) rangeReq() *pb.RangeRequest {
	k := g.key()
	r := &pb.RangeRequest{Key: k, RangeEnd: g.end(k)}
	if g.one(2) {
		r.Revision = g.revision()
	}
	if g.one(3) {
		r.Limit = int64(g.r.IntN(9)) - 1
	}
	r.Serializable = g.one(6)
	r.KeysOnly = g.one(7)
	r.CountOnly = g.one(8)
	if g.one(4) {
		r.SortOrder = pb.RangeRequest_SortOrder(g.r.IntN(3))
		r.SortTarget = pb.RangeRequest_SortTarget(g.r.IntN(5))
		if r.SortTarget == pb.RangeRequest_VALUE {
			r.KeysOnly = false // ties could not be told any more
		}
	}
	if g.one(6) {
		for _, f := range []*int64{&r.MinModRevision, &r.MaxModRevision, &r.MinCreateRevision, &r.MaxCreateRevision} {
			if g.one(3) {
				*f = g.revision()
			}
		}
	}
	if g.one(300) {
		r.SortOrder = 3
	}
	if g.one(300) {
		r.Key = nil
	}
	return r
}

func (g *generator) putReq() *pb.PutRequest {
	p := &pb.PutRequest{Key: g.key(), Value: g.value(), PrevKv: g.one(4)}
	if g.one(5) {
		p.Lease = g.lease()
	}
	if g.one(15) {
		p.IgnoreValue = true
		if !g.one(8) {
			p.Value = nil
		}
	}
	if g.one(15) {
		p.IgnoreLease = true
		if !g.one(8) {
			p.Lease = 0
		}
	}
	return p
}

func (g *generator) deleteReq() *pb.DeleteRangeRequest {
	k := g.key()
	d := &pb.DeleteRangeRequest{Key: k, PrevKv: g.one(2)}
	if g.one(3) {
		d.RangeEnd = g.end(k)
		if len(d.RangeEnd) == 1 && d.RangeEnd[0] == 0 && !g.one(6) {
			d.RangeEnd = nil // seldom empty the store
		}
	}
	return d
}

func (g *generator) compare() *pb.Compare {
	c := &pb.Compare{Key: g.key(), Result: pb.Compare_CompareResult(g.r.IntN(4)), Target: pb.Compare_CompareTarget(g.r.IntN(5))}
	switch c.Target {
	case pb.Compare_VERSION:
		c.TargetUnion = &pb.Compare_Version{Version: int64(g.r.IntN(5))}
	case pb.Compare_CREATE:
		c.TargetUnion = &pb.Compare_CreateRevision{CreateRevision: g.revision()}
	case pb.Compare_MOD:
		c.TargetUnion = &pb.Compare_ModRevision{ModRevision: g.revision()}
	case pb.Compare_VALUE:
		c.TargetUnion = &pb.Compare_Value{Value: g.value()}
	case pb.Compare_LEASE:
		c.TargetUnion = &pb.Compare_Lease{Lease: g.r.Int64N(g.leaseMax)}
	}
	if g.one(5) {
		c.RangeEnd = g.end(c.Key)
	}
	if g.one(40) {
		c.TargetUnion = nil
	}
	return c
}

func (g *generator) txnReq(depth int) *pb.TxnRequest {
	t := &pb.TxnRequest{}
	if depth == 0 {
		g.hidden = g.one(8)
	}
	for range g.r.IntN(3) {
		t.Compare = append(t.Compare, g.compare())
	}
	for range g.r.IntN(5) {
		t.Success = append(t.Success, g.txnOp(depth))
	}
	for range g.r.IntN(4) {
		t.Failure = append(t.Failure, g.txnOp(depth))
	}
	if g.hidden {
		deletesLast(t.Success)
		deletesLast(t.Failure)
	}
	return t
}

// deletesLast moves deletes behind the puts. A key deleted and put again in one revision is lost by etcd
// 3.7.5 when a compaction stops at that revision, and the next read of it is fatal.
func deletesLast(o []*pb.RequestOp) {
	sort.SliceStable(o, func(i, j int) bool { return o[i].GetRequestDeleteRange() == nil && o[j].GetRequestDeleteRange() != nil })
}

func (g *generator) txnOp(depth int) *pb.RequestOp {
	switch n := g.r.IntN(20); {
	case n < 8:
		p := g.putReq()
		if g.hidden || !g.one(30) { // a refused option aborts the whole txn: keep that rare
			p.IgnoreValue, p.IgnoreLease = false, false
		}
		return opPutReq(p)
	case n < 12:
		d := g.deleteReq()
		if g.hidden && g.one(3) {
			d.RangeEnd = []byte{0}
		} else if len(d.RangeEnd) == 1 && d.RangeEnd[0] == 0 {
			d.RangeEnd = nil
		}
		return &pb.RequestOp{Request: &pb.RequestOp_RequestDeleteRange{RequestDeleteRange: d}}
	case n < 18 || depth >= 3 || g.hidden:
		r := g.rangeReq()
		r.SortTarget = pb.RangeRequest_KEY
		if r.Revision != 0 && !g.one(20) {
			r.Revision = g.stored()
		}
		return opRange(r)
	}
	return opTxn(g.txnReq(depth + 1))
}

func unary(method string, req proto.Message, reads bool) op {
	return op{kind: opUnary, method: method, req: req, reads: reads}
}

// next makes one op, sometimes several that belong together.
func (g *generator) next() []op {
	g.sinceStart, g.sinceSet = g.sinceStart+1, g.sinceSet+1
	if g.sinceStart > 4000 && !g.noRestart && g.one(2000) {
		g.sinceStart = 0
		g.watchers = map[int64]int{} // their streams end
		g.unhashed, g.compacted0 = true, g.compacted
		return append(g.settle(), op{kind: opRestart, hard: g.one(2)})
	}
	if g.sinceSet > 450 {
		return g.rest()
	}
	switch n := g.r.IntN(1000); {
	case n < 330:
		return []op{unary("/etcdserverpb.KV/Put", g.putReq(), false)}
	case n < 410:
		return []op{unary("/etcdserverpb.KV/DeleteRange", g.deleteReq(), false)}
	case n < 560:
		return []op{unary("/etcdserverpb.KV/Txn", g.txnReq(0), false)}
	case n < 860:
		return []op{unary("/etcdserverpb.KV/Range", g.rangeReq(), true)}
	case n < 890:
		r := g.rangeReq()
		if !g.one(10) {
			r.SortOrder = 0
			r.MinModRevision, r.MaxModRevision, r.MinCreateRevision, r.MaxCreateRevision = 0, 0, 0, 0
		}
		if r.SortOrder == 0 {
			r.SortTarget = 0 // with another target etcd sorts inside each chunk and continues behind its last key
		}
		r.KeysOnly = false // etcd leaves the leases out: see range-stream-equals-range
		return []op{{kind: opStream, req: r, reads: true}}
	case n < 910:
		id := g.r.Int64N(g.leaseMax) + 1
		g.leases[id] = true
		return []op{unary("/etcdserverpb.Lease/LeaseGrant", &pb.LeaseGrantRequest{ID: id, TTL: 100000 + g.r.Int64N(1000)}, false)}
	case n < 920:
		id := g.lease()
		delete(g.leases, id)
		return []op{unary("/etcdserverpb.Lease/LeaseRevoke", &pb.LeaseRevokeRequest{ID: id}, false)}
	case n < 940:
		return []op{unary("/etcdserverpb.Lease/LeaseTimeToLive", &pb.LeaseTimeToLiveRequest{ID: g.lease(), Keys: !g.one(4)}, true)}
	case n < 945:
		return []op{unary("/etcdserverpb.Lease/LeaseLeases", &pb.LeaseLeasesRequest{}, true)}
	case n < 950:
		return []op{{kind: opKeep, id: g.lease(), reads: true}}
	case n < 960:
		rev := g.revision()
		if rev <= g.compacted0 {
			rev = 0
		}
		return []op{unary("/etcdserverpb.Maintenance/HashKV", &pb.HashKVRequest{Revision: rev}, true)}
	case n < 963:
		return []op{unary("/etcdserverpb.Maintenance/Status", &pb.StatusRequest{}, true)}
	case n < 964:
		return []op{unary("/etcdserverpb.Maintenance/Defragment", &pb.DefragmentRequest{}, false)}
	case n < 990 && len(g.keys) > 1000:
		return []op{g.bulk()}
	default:
		return g.watch()
	}
}

// bulk writes a run of neighbouring keys, so that a wide key space fills within a run.
func (g *generator) bulk() op {
	t := &pb.TxnRequest{}
	from := g.r.IntN(len(g.keys))
	seen := map[string]bool{}
	for _, k := range g.keys[from:min(from+100, len(g.keys))] {
		if !seen[k] {
			seen[k] = true
			t.Success = append(t.Success, opPutReq(&pb.PutRequest{Key: []byte(k), Value: []byte(fmt.Sprint(from))}))
		}
	}
	return unary("/etcdserverpb.KV/Txn", t, false)
}

// rest is a pause in which everything that needs caught-up watchers is done at once: etcd catches up
// every 100 ms, so a pause per cancel or compaction would take most of the time.
func (g *generator) rest() []op {
	o := g.settle()
	if g.one(4) { // nothing is live: HashKV then hashes whatever compaction has left
		o = append(o, unary("/etcdserverpb.KV/DeleteRange", &pb.DeleteRangeRequest{Key: []byte{0}, RangeEnd: []byte{0}}, false),
			unary("/etcdserverpb.Maintenance/HashKV", &pb.HashKVRequest{}, true))
	}
	for range g.r.IntN(4) {
		o = append(o, g.cancel()...)
	}
	if g.one(2) {
		rev := g.stored()
		if g.one(8) {
			rev = g.revision()
		}
		if rev == 0 {
			rev = -1 // an accepted Compact(0) changes every later HashKV(0) until a restart
		}
		if rev > g.compacted && rev <= g.rev {
			g.compacted = rev
		}
		o = append(o, unary("/etcdserverpb.KV/Compact", &pb.CompactionRequest{Revision: rev, Physical: !g.one(3)}, false))
		if !g.unhashed {
			o = append(o, unary("/etcdserverpb.Maintenance/HashKV", &pb.HashKVRequest{Revision: rev}, true))
		} else if rev > g.compacted0 {
			g.unhashed, g.compacted0 = false, max(g.compacted0, rev)
		}
	}
	return append(o, unary("/etcdserverpb.Maintenance/Status", &pb.StatusRequest{}, true),
		unary("/etcdserverpb.Maintenance/HashKV", &pb.HashKVRequest{}, true))
}

func (g *generator) watch() []op {
	if len(g.watchers) >= watchersMax {
		return []op{unary("/etcdserverpb.KV/Put", g.putReq(), false)}
	}
	k := g.key()
	g.watchID++
	r := &pb.WatchCreateRequest{Key: k, RangeEnd: g.end(k), WatchId: 1000 + g.watchID, PrevKv: g.one(2), Fragment: g.one(3), ProgressNotify: g.one(4)}
	switch g.r.IntN(8) {
	case 0, 1:
	case 2:
		r.StartRevision = g.revision()
	default:
		r.StartRevision = g.stored()
	}
	if r.StartRevision > g.rev+3 {
		r.StartRevision = g.rev + 3
	}
	for f := pb.WatchCreateRequest_FilterType(0); f < 2; f++ {
		if g.one(5) {
			r.Filters = append(r.Filters, f)
		}
	}
	g.farStart = max(g.farStart, r.StartRevision)
	st := g.r.IntN(randomStreams)
	g.watchers[r.WatchId] = st
	return []op{{kind: opWatch, req: r, id: r.WatchId, stream: st}}
}

func (g *generator) cancel() []op {
	ids := make([]int64, 0, len(g.watchers))
	for id := int64(1000); id <= 1000+g.watchID; id++ {
		if _, ok := g.watchers[id]; ok {
			ids = append(ids, id)
		}
	}
	if len(ids) == 0 {
		return nil
	}
	id := ids[g.r.IntN(len(ids))]
	st := g.watchers[id]
	delete(g.watchers, id)
	return []op{{kind: opCancel, id: id, stream: st}}
}

// settle is preceded by puts that bring the store past every start revision: a watcher that starts in
// the future holds back the progress answer by which settling ends.
func (g *generator) settle() []op {
	g.sinceSet = 0
	var o []op
	for r := g.rev; r < g.farStart+1; r++ {
		o = append(o, unary("/etcdserverpb.KV/Put", &pb.PutRequest{Key: []byte("k"), Value: []byte("fill")}, false))
	}
	return append(o, op{kind: opSettle})
}

// learn takes in what etcd answered.
func (g *generator) learn(rev int64) { g.rev = max(g.rev, rev) }
