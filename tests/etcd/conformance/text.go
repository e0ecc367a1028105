// Messages as text that two servers must agree on.
//
// Everything is printed, one scalar per line, so that a difference reads as a line. What the two
// servers cannot agree on is replaced by a word that still tells whether it was there:
//   - the raft term and raft indexes: "set"; database sizes: nothing;
//   - lease ids chosen by the server: L1, L2, ... in the order of their grants;
//   - the remaining time of a lease granted a moment ago: "fresh";
//   - in the cluster mode, ids of the cluster and its members: "of this cluster";
//   - the backend checksum of Hash: "set" (HashKV is compared).
package main

import (
	"fmt"
	"sort"
	"strconv"
	"strings"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
)

var setAside = map[protoreflect.FullName]bool{
	"etcdserverpb.ResponseHeader.raft_term":        true,
	"etcdserverpb.StatusResponse.raftIndex":        true,
	"etcdserverpb.StatusResponse.raftTerm":         true,
	"etcdserverpb.StatusResponse.raftAppliedIndex": true,
	"etcdserverpb.HashResponse.hash":               true,
}

// sizes are not even asked to be above zero: one server counts files, the other logical bytes.
var sizes = map[protoreflect.FullName]bool{
	"etcdserverpb.StatusResponse.dbSize":      true,
	"etcdserverpb.StatusResponse.dbSizeInUse": true,
}

var leaseFields = map[protoreflect.FullName]bool{
	"mvccpb.KeyValue.lease":                   true,
	"etcdserverpb.PutRequest.lease":           true,
	"etcdserverpb.Compare.lease":              true,
	"etcdserverpb.LeaseStatus.ID":             true,
	"etcdserverpb.LeaseGrantRequest.ID":       true,
	"etcdserverpb.LeaseGrantResponse.ID":      true,
	"etcdserverpb.LeaseRevokeRequest.ID":      true,
	"etcdserverpb.LeaseKeepAliveRequest.ID":   true,
	"etcdserverpb.LeaseKeepAliveResponse.ID":  true,
	"etcdserverpb.LeaseTimeToLiveRequest.ID":  true,
	"etcdserverpb.LeaseTimeToLiveResponse.ID": true,
	"etcdserverpb.LeaseCheckpoint.ID":         true,
}

var idFields = map[protoreflect.FullName]bool{
	"etcdserverpb.ResponseHeader.cluster_id": true,
	"etcdserverpb.ResponseHeader.member_id":  true,
	"etcdserverpb.StatusResponse.leader":     true,
	"etcdserverpb.AlarmMember.memberID":      true,
	"etcdserverpb.AlarmRequest.memberID":     true,
}

// printer holds what the text of one server's answers depends on.
type printer struct {
	leases       map[int64]string // server-chosen ids
	members      map[uint64]bool  // ids of a cluster and of its members, which no other cluster has; else nil
	hideRevision bool             // for cases whose number of writes may differ
}

func newPrinter() *printer { return &printer{leases: map[int64]string{}} }

func (p *printer) nameLease(id int64) {
	if _, ok := p.leases[id]; !ok {
		p.leases[id] = fmt.Sprintf("L%d", len(p.leases)+1)
	}
}

// message prints m as indented lines.
func (p *printer) message(m proto.Message) string {
	var b strings.Builder
	p.write(&b, m.ProtoReflect(), "  ")
	if b.Len() == 0 {
		return "  (empty message)\n"
	}
	return b.String()
}

// oneLine prints m on a single line, for step labels.
func (p *printer) oneLine(m proto.Message) string {
	t := strings.ReplaceAll(strings.TrimSpace(p.messageOrNothing(m)), "\n", " ")
	if len(t) > 300 {
		t = t[:300] + "..."
	}
	return string(m.ProtoReflect().Descriptor().Name()) + "{" + strings.Join(strings.Fields(t), " ") + "}"
}

func (p *printer) messageOrNothing(m proto.Message) string {
	var b strings.Builder
	p.write(&b, m.ProtoReflect(), "")
	return b.String()
}

func (p *printer) write(b *strings.Builder, m protoreflect.Message, indent string) {
	fields := m.Descriptor().Fields()
	for i := 0; i < fields.Len(); i++ {
		f := fields.Get(i)
		if !m.Has(f) || sizes[f.FullName()] {
			continue
		}
		v := m.Get(f)
		switch {
		case f.IsMap():
			p.writeMap(b, f, v.Map(), indent)
		case f.IsList():
			for j := 0; j < v.List().Len(); j++ {
				p.field(b, m, f, v.List().Get(j), indent)
			}
		default:
			p.field(b, m, f, v, indent)
		}
	}
	if u := m.GetUnknown(); len(u) > 0 {
		fmt.Fprintf(b, "%sunknown fields %x\n", indent, []byte(u))
	}
}

func (p *printer) writeMap(b *strings.Builder, f protoreflect.FieldDescriptor, m protoreflect.Map, indent string) {
	var lines []string
	m.Range(func(k protoreflect.MapKey, v protoreflect.Value) bool {
		var e strings.Builder
		p.field(&e, nil, f.MapValue(), v, indent+"  ")
		lines = append(lines, fmt.Sprintf("%s%s[%q]\n%s", indent, f.Name(), k.String(), e.String()))
		return true
	})
	sort.Strings(lines)
	b.WriteString(strings.Join(lines, ""))
}

func (p *printer) field(b *strings.Builder, m protoreflect.Message, f protoreflect.FieldDescriptor, v protoreflect.Value, indent string) {
	if f.Kind() == protoreflect.MessageKind {
		var in strings.Builder
		p.write(&in, v.Message(), indent+"  ")
		if n := f.Message().Name(); n == "KeyValue" || n == "ResponseHeader" || n == "Member" || n == "AlarmMember" || n == "LeaseStatus" {
			fmt.Fprintf(b, "%s%s {%s}\n", indent, f.Name(), strings.Join(strings.Fields(in.String()), " "))
			return
		}
		fmt.Fprintf(b, "%s%s {\n%s%s}\n", indent, f.Name(), in.String(), indent)
		return
	}
	fmt.Fprintf(b, "%s%s:%s\n", indent, f.Name(), p.scalar(m, f, v))
}

func (p *printer) scalar(m protoreflect.Message, f protoreflect.FieldDescriptor, v protoreflect.Value) string {
	name := f.FullName()
	if setAside[name] || p.hideRevision && (name == "etcdserverpb.ResponseHeader.revision" ||
		name == "mvccpb.KeyValue.mod_revision" || name == "mvccpb.KeyValue.create_revision") {
		return "set"
	}
	if leaseFields[name] {
		if l, ok := p.leases[v.Int()]; ok {
			return l
		}
	}
	if name == "etcdserverpb.LeaseTimeToLiveResponse.TTL" {
		granted := m.Get(m.Descriptor().Fields().ByName("grantedTTL")).Int()
		if left := v.Int(); left < granted && left >= granted-max(3, granted/20) { // a long random sequence takes some seconds
			return "fresh"
		}
	}
	if idFields[name] && p.members[v.Uint()] {
		return "of this cluster" // the spread has made sure that it is that of the member asked
	}
	// Go's protobuf library writes one or two spaces between the fields of an alarm, chosen per build.
	if name == "etcdserverpb.StatusResponse.errors" {
		return strconv.Quote(strings.Replace(v.String(), "  alarm:", " alarm:", 1))
	}
	switch f.Kind() {
	case protoreflect.BytesKind:
		return blob(v.Bytes())
	case protoreflect.StringKind:
		return strconv.Quote(v.String())
	case protoreflect.EnumKind:
		if d := f.Enum().Values().ByNumber(v.Enum()); d != nil {
			return string(d.Name())
		}
		return fmt.Sprint(int32(v.Enum()))
	}
	return fmt.Sprint(v.Interface())
}

// blob quotes bytes; long ones by length and ends, which is enough to see what differs.
func blob(v []byte) string {
	if len(v) <= 80 {
		return strconv.Quote(string(v))
	}
	return fmt.Sprintf("%q..%q (%d bytes, sum %08x)", v[:16], v[len(v)-16:], len(v), sum(v))
}

func sum(v []byte) uint32 {
	h := uint32(2166136261)
	for _, c := range v {
		h = (h ^ uint32(c)) * 16777619
	}
	return h
}

// errText prints a status: code, exact text, and how many details it carries. The protobuf library of
// the reference writes a blank or a no-break space in its messages, chosen per build.
func errText(err error) string {
	s, _ := status.FromError(err)
	t := fmt.Sprintf("  error %s %q\n", s.Code(), strings.ReplaceAll(s.Message(), "\u00a0", " "))
	if n := len(s.Details()); n > 0 {
		t += fmt.Sprintf("  details: %d\n", n)
	}
	return t
}

// sortKeys orders the keys of a TimeToLive answer: their order is unspecified.
func sortKeys(r *pb.LeaseTimeToLiveResponse) {
	sort.Slice(r.Keys, func(i, j int) bool { return string(r.Keys[i]) < string(r.Keys[j]) })
}
