// What orlop's responses have from etcd 3.8, and the reference lacks (docs/reference/differences.md). It is left out of
// the comparison; the test `headers` of the part `cluster` checks its values.
package main

import (
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
)

const leaderIDField = 5

var addedHeaders = map[protoreflect.FullName]bool{
	"etcdserverpb.DefragmentResponse.header": true,
	"etcdserverpb.MoveLeaderResponse.header": true,
	"etcdserverpb.SnapshotResponse.header":   true,
}

// unknownFields returns those of m, except a header's leader_id.
func unknownFields(m protoreflect.Message) []byte {
	unknown := m.GetUnknown()
	number, kind, length := protowire.ConsumeField(unknown)
	if m.Descriptor().FullName() == "etcdserverpb.ResponseHeader" && number == leaderIDField && kind == protowire.VarintType {
		return unknown[length:]
	}
	return unknown
}

func dropLeaderID(h *pb.ResponseHeader) { h.ProtoReflect().SetUnknown(unknownFields(h.ProtoReflect())) }

// sizeWithoutLeaderID takes an encoded response of any method.
func sizeWithoutLeaderID(response []byte) int {
	var chunk pb.RangeStreamResponse // its header is one level deeper
	if proto.Unmarshal(response, &chunk) == nil && chunk.GetRangeResponse().GetHeader() != nil {
		dropLeaderID(chunk.RangeResponse.Header)
		return proto.Size(&chunk)
	}
	var m pb.CompactionResponse // it has only the header, and keeps the rest as unknown fields
	if proto.Unmarshal(response, &m) != nil || m.Header == nil {
		return len(response)
	}
	dropLeaderID(m.Header)
	return proto.Size(&m)
}
