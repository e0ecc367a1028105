// Reads that etcd 3.7.5 answers wrongly (docs/reference/differences.md). etcd stays the reference for them: it gets an
// equivalent request that it answers correctly, while the server under test gets the original.
package main

import (
	"context"
	"fmt"
	"slices"
	"strings"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"
)

// correctRanges is an interceptor for connections to etcd.
func correctRanges(ctx context.Context, method string, req, resp any, conn *grpc.ClientConn, invoke grpc.UnaryInvoker, options ...grpc.CallOption) error {
	sent := req
	switch req.(type) {
	case *pb.RangeRequest, *pb.TxnRequest:
		sent = proto.Clone(req.(proto.Message))
		avoidQuirks(sent)
	}
	err := invoke(ctx, method, sent, resp, conn, options...)
	stripValues(req, resp)
	return err
}

func avoidQuirks(req any) {
	switch r := req.(type) {
	case *pb.RangeRequest:
		if r == nil {
			return
		}
		r.KeysOnly = false
		if r.SortOrder == pb.RangeRequest_NONE && r.SortTarget != pb.RangeRequest_KEY {
			r.SortOrder = pb.RangeRequest_ASCEND
		}
	case *pb.TxnRequest:
		for _, op := range slices.Concat(r.GetSuccess(), r.GetFailure()) {
			avoidQuirks(op.GetRequestRange())
			avoidQuirks(op.GetRequestTxn())
		}
	}
}

// stripValues applies the keys_only of the original request.
func stripValues(req, resp any) {
	switch r := req.(type) {
	case *pb.RangeRequest:
		if got, _ := resp.(*pb.RangeResponse); r.GetKeysOnly() {
			for _, kv := range got.GetKvs() {
				kv.Value = nil
			}
		}
	case *pb.TxnRequest:
		got, _ := resp.(*pb.TxnResponse)
		branch := r.GetFailure()
		if got.GetSucceeded() {
			branch = r.GetSuccess()
		}
		for i, op := range got.GetResponses() {
			stripValues(branch[i].GetRequestRange(), op.GetResponseRange())
			stripValues(branch[i].GetRequestTxn(), op.GetResponseTxn())
		}
	}
}

func init() {
	addOnly("range-stream-equals-range", func(s *side) string {
		s.reset()
		s.Grant(1000, 5)
		for i := range 40 { // several chunks, and a response that is sent in parts
			s.Put(&pb.PutRequest{Key: kb(fmt.Sprint("s/", i*7%40)), Value: kb(strings.Repeat(fmt.Sprint(99-i), 20000)), Lease: 5})
		}
		p := &player{s: s}
		for target := pb.RangeRequest_KEY; target <= pb.RangeRequest_VALUE; target++ {
			for _, r := range []*pb.RangeRequest{{}, {Limit: 3}, {KeysOnly: true}, {CountOnly: true}} {
				r.Key, r.RangeEnd, r.SortTarget = kb("s/"), kb("s0"), target
				want := p.level(r, s.Range(r))
				if got := p.rangeStream(r); !proto.Equal(got.msg, want.msg) {
					return fmt.Sprintf("RangeStream differs from Range for %v (error: %v)", r, got.err)
				}
			}
		}
		return ""
	})
}
