// Proof that this program sees differences: etcd against etcd behind a proxy that falsifies answers.
//
// Each falsification is a small thing a server could get wrong. The case named with it must fail while it
// is active and pass while it is not; some must be found by the random sequences as well.
package main

import (
	"context"
	"fmt"
	"io"
	"net"
	"strings"
	"sync/atomic"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"orlop/testlib"
)

type falsification struct {
	name   string
	cases  []string
	random bool // the random sequences must find it too
	alter  func(m proto.Message)
	errors func(code codes.Code, text string) (codes.Code, string)
}

var falsifications = []falsification{
	{name: "a count that ends at the limit", cases: []string{"range-limit-more-count"}, random: true, alter: func(m proto.Message) {
		if r, ok := m.(*pb.RangeResponse); ok && r.More {
			r.Count = int64(len(r.Kvs))
		}
	}},
	{name: "prev_kv forgotten by put", cases: []string{"put-prev-kv"}, random: true, alter: func(m proto.Message) {
		if r, ok := m.(*pb.PutResponse); ok {
			r.PrevKv = nil
		}
	}},
	{name: "a full header inside a txn", cases: []string{"txn-headers"}, random: true, alter: func(m proto.Message) {
		if r, ok := m.(*pb.TxnResponse); ok {
			for _, o := range r.Responses {
				if p := o.GetResponsePut(); p != nil {
					p.Header = proto.Clone(r.Header).(*pb.ResponseHeader)
				}
			}
		}
	}},
	{name: "two events swapped", cases: []string{"watch-txn-is-one-response"}, random: true, alter: func(m proto.Message) {
		if r, ok := m.(*pb.WatchResponse); ok && len(r.Events) > 1 {
			r.Events[0], r.Events[1] = r.Events[1], r.Events[0]
		}
	}},
	{name: "the last of several events lost", cases: []string{"watch-filters"}, random: true, alter: func(m proto.Message) {
		if r, ok := m.(*pb.WatchResponse); ok && len(r.Events) > 1 {
			r.Events = r.Events[:len(r.Events)-1]
		}
	}},
	{name: "a created response without its revision", cases: []string{"watch-live-events"}, random: true, alter: func(m proto.Message) {
		if r, ok := m.(*pb.WatchResponse); ok && r.Created {
			r.Header.Revision = 0
		}
	}},
	{name: "another checksum", cases: []string{"hashkv-life-of-a-store"}, random: true, alter: func(m proto.Message) {
		if r, ok := m.(*pb.HashKVResponse); ok {
			r.Hash ^= 1
		}
	}},
	{name: "a stream that ends with an empty chunk", cases: []string{"range-stream-chunks"}, alter: func(m proto.Message) {
		if r, ok := m.(*pb.RangeStreamResponse); ok && r.RangeResponse.Header != nil {
			r.RangeResponse.Kvs = nil
		}
	}},
	{name: "a lease that lives a second longer", cases: []string{"lease-grant"}, alter: func(m proto.Message) {
		if r, ok := m.(*pb.LeaseGrantResponse); ok && r.ID != 0 {
			r.TTL++
		}
	}},
	{name: "an error text without its prefix", cases: []string{"range-empty-key", "txn-overlap"}, random: true, errors: func(c codes.Code, t string) (codes.Code, string) {
		return c, strings.TrimPrefix(t, "etcdserver: ")
	}},
	{name: "another error code", cases: []string{"put-validation"}, random: true, errors: func(c codes.Code, t string) (codes.Code, string) {
		return codes.FailedPrecondition, t
	}},
}

func init() {
	cases = append(cases, testCase{name: "harness-sees-differences", costly: true, single: provesItself})
}

func provesItself() string {
	p, err := startPairOf([2]string{"etcd", "etcd behind a falsifying proxy"}, [2]string{sideBins[0], sideBins[0]}, randomFlags)
	if err != nil {
		return err.Error()
	}
	defer p.kill()
	x, err := startProxy(p.srv[1].addr)
	if err != nil {
		return err.Error()
	}
	defer x.stop()
	p.srv[1].addr = x.addr
	byName := map[string]testCase{}
	for _, c := range cases {
		byName[c.name] = c
	}
	for i := range falsifications {
		f := &falsifications[i]
		for _, n := range f.cases {
			c, ok := byName[n]
			if !ok {
				return "no case is named " + n
			}
			c.fresh = false
			x.active.Store(nil)
			if why := runOn(c, p, false); why != "" {
				return fmt.Sprintf("%s fails through an honest proxy: %s", n, why)
			}
			x.active.Store(f)
			if runOn(c, p, false) == "" {
				return fmt.Sprintf("%s does not notice: %s", n, f.name)
			}
		}
		if !f.random {
			continue
		}
		x.active.Store(f)
		if _, d := playGenerated(p, newGenerator(uint64(i)), 1500); d == nil {
			return "random sequences do not notice: " + f.name
		}
		x.active.Store(nil)
		// The run above ended at its difference, on both stores alike; it must not have parted them.
		if why := runOn(byName["put-basic"], p, false); why != "" {
			return "the stores parted: " + why
		}
	}
	return ""
}

// proxy forwards every call and stream as bytes, unless a falsification is active.
type proxy struct {
	addr   string
	active atomic.Pointer[falsification]
	srv    *grpc.Server
	to     *grpc.ClientConn
}

type rawMessage struct{ b []byte }

// rawCodec passes messages through unread. It names itself proto, so content types stay as they are.
type rawCodec struct{}

func (rawCodec) Marshal(v any) ([]byte, error) { return v.(*rawMessage).b, nil }
func (rawCodec) Unmarshal(data []byte, v any) error {
	v.(*rawMessage).b = append([]byte{}, data...)
	return nil
}
func (rawCodec) Name() string { return "proto" }

func startProxy(backend string) (*proxy, error) {
	x := &proxy{}
	var err error
	s, err := newSide(&server{addr: backend})
	if err != nil {
		return nil, err
	}
	x.to = s.conn.(*grpc.ClientConn)
	x.addr = fmt.Sprintf("127.0.0.1:%d", testlib.FreePort())
	l, err := net.Listen("tcp", x.addr)
	if err != nil {
		return nil, err
	}
	x.srv = grpc.NewServer(grpc.ForceServerCodec(rawCodec{}), grpc.UnknownServiceHandler(x.forward), grpc.MaxRecvMsgSize(1<<30))
	go x.srv.Serve(l)
	return x, nil
}

func (x *proxy) stop() {
	x.srv.Stop()
	x.to.Close()
}

func (x *proxy) forward(_ any, in grpc.ServerStream) error {
	method, _ := grpc.MethodFromServerStream(in)
	md, _ := metadata.FromIncomingContext(in.Context())
	md = md.Copy()
	for _, k := range []string{":authority", "content-type", "user-agent"} {
		md.Delete(k)
	}
	ctx, cancel := context.WithCancel(metadata.NewOutgoingContext(in.Context(), md))
	defer cancel()
	out, err := x.to.NewStream(ctx, &grpc.StreamDesc{ServerStreams: true, ClientStreams: true}, method, grpc.ForceCodec(rawCodec{}))
	if err != nil {
		return err
	}
	go func() {
		for {
			m := &rawMessage{}
			if err := in.RecvMsg(m); err != nil {
				out.CloseSend()
				return
			}
			if out.SendMsg(m) != nil {
				return
			}
		}
	}()
	for {
		m := &rawMessage{}
		if err := out.RecvMsg(m); err == io.EOF {
			return nil
		} else if err != nil {
			return x.falsifyError(err)
		}
		x.falsify(method, m)
		if err := in.SendMsg(m); err != nil {
			return err
		}
	}
}

func (x *proxy) falsify(method string, m *rawMessage) {
	f := x.active.Load()
	if f == nil || f.alter == nil {
		return
	}
	var msg proto.Message
	switch method {
	case "/etcdserverpb.KV/RangeStream":
		msg = &pb.RangeStreamResponse{}
	case "/etcdserverpb.Watch/Watch":
		msg = &pb.WatchResponse{}
	default:
		if newResponse[method] == nil {
			return
		}
		msg = newResponse[method]()
	}
	if proto.Unmarshal(m.b, msg) != nil {
		return
	}
	f.alter(msg)
	m.b, _ = proto.Marshal(msg)
}

func (x *proxy) falsifyError(err error) error {
	f := x.active.Load()
	if f == nil || f.errors == nil {
		return err
	}
	s, _ := status.FromError(err)
	return status.Error(f.errors(s.Code(), s.Message()))
}
