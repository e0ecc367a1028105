package main

import (
	"fmt"
	"math/rand/v2"
	"sync"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/protobuf/proto"
)

const (
	poolBytes  = 16 << 20
	fieldBytes = 64
	fieldName  = `{"metadata":{"annotations":{"example.com/hash":"`
)

// Values are slices of these pools. A quarter of a compressible value is random, as in bench/values.c.
var pools = map[string]func() []byte{
	"random":       sync.OnceValue(func() []byte { return newPool("") }),
	"compressible": sync.OnceValue(func() []byte { return newPool(fieldName) }),
}

func newPool(fixed string) []byte {
	pool := make([]byte, poolBytes)
	_, err := rand.NewChaCha8([32]byte{}).Read(pool)
	must(err)
	for i := 0; i < len(pool); i += fieldBytes {
		copy(pool[i:], fixed)
	}
	return pool
}

// fillValues replaces the value of each put, which is a description "POOL BYTES SEED", with the value described.
func fillValues(request proto.Message) {
	switch r := request.(type) {
	case *pb.PutRequest:
		if len(r.GetValue()) == 0 {
			return
		}
		var pool string
		var bytes, seed int
		_, err := fmt.Sscan(string(r.Value), &pool, &bytes, &seed)
		must(err)
		r.Value = pools[pool]()[seed%(poolBytes-bytes):][:bytes]
	case *pb.TxnRequest:
		for _, ops := range [][]*pb.RequestOp{r.GetSuccess(), r.GetFailure()} {
			for _, op := range ops {
				fillValues(op.GetRequestPut())
				fillValues(op.GetRequestTxn())
			}
		}
	}
}
